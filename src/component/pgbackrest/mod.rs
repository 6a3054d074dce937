//! pgBackRest: backups and archived WAL, made by whoever leads. Nothing of it runs between two of them but a timer.

mod health;
mod rules;

pub use health::{CORRUPT, LAST, age_of_last, backup_findings};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde::Serialize;

use crate::cluster::{
    Backup, Cluster, ComponentName, Endpoint, NodeName, POSTGRESQL_SOCKET_FOLDER, Repository, SecretName, Server,
    sha256,
};
use crate::component::certificates;
use crate::component::desired::{self, Activation, DesiredNode, File, Service};
use crate::component::inputs::{NodeInputs, RenderError};
use crate::component::parts::{self, directory};
use crate::component::templates::{Templates, embedded};
use crate::component::traits::{Health, Render, Rollout};
use crate::component::{Component, Gate, Moment};
use crate::health::{Evidence, Finding, Scope};
use crate::message::phrase;
use crate::platform::Archive;

/// What it reads.
pub const CONFIGURATION: &str = "/etc/pgbackrest/pgbackrest.conf";
/// The key with which it logs in at an SFTP server.
const KEY: &str = "/etc/pgbackrest/sftp.key";
/// What makes a backup, if the node leads.
pub const PROGRAM: &str = "/usr/local/sbin/quorate-backup";
/// What brings an earlier state back.
pub const RESTORE: &str = "/usr/local/sbin/quorate-restore";
/// The unit that runs it.
const SERVICE: &str = "/etc/systemd/system/quorate-backup.service";
/// The unit that says when.
const TIMER: &str = "/etc/systemd/system/quorate-backup.timer";
/// Where it keeps what it has not sent yet.
const STATE: &str = "/var/lib/pgbackrest";
/// A day, in seconds.
const DAY: u32 = 86_400;

/// The backup tool. Backups are optional, and a timer starts them.
pub(super) static COMPONENT: Component = Component {
    health: Some(&Pgbackrest),
    templates: embedded![
        "pgbackrest/pgbackrest.conf",
        "pgbackrest/quorate-backup",
        "pgbackrest/quorate-backup.service",
        "pgbackrest/quorate-backup.timer",
        "pgbackrest/quorate-restore"
    ],
    rules: rules::RULES,
    finding_kinds: health::KINDS,
    ..Component::new(ComponentName::Pgbackrest, &Pgbackrest)
};

struct Pgbackrest;

impl Render for Pgbackrest {
    fn desired(&self, node: &NodeInputs<'_>, templates: &Templates) -> Result<DesiredNode, RenderError> {
        desired(node, templates)
    }
}

impl Rollout for Pgbackrest {
    fn gate_after_start(&self) -> Option<Gate> {
        Some(Gate::new(phrase!("the first backup to start"), Scope::Everything, &["backup.last"], 60))
    }

    fn gate_after_change(&self, _: Moment) -> Gate {
        Gate::new(phrase!("the leader to be ready for backups"), Scope::Everything, &["postgresql.primary"], 30)
    }
}

impl Health for Pgbackrest {
    fn findings(&self, evidence: &Evidence<'_>) -> Vec<Finding> {
        health::findings(evidence)
    }
}

/// Returns what the leader is asked of its backups, behind PostgreSQL's own question; nothing where none are made.
pub fn question(cluster: &Cluster) -> &'static str {
    if cluster.backup.is_some() { include_str!("backup.sql") } else { "" }
}

/// Returns the command that archives a segment of WAL, if there are backups. One that hangs is ended: PostgreSQL can't stop before it.
/// pgBackRest makes no backup where its own name is not in the command.
pub fn archive_command(cluster: &Cluster) -> Option<String> {
    cluster.backup.as_ref().map(|_| format!("timeout -k 5 60 {PROGRAM} pgbackrest-push \"%p\""))
}

#[derive(Serialize)]
struct Context<'a> {
    cluster: &'a str,
    node: &'a NodeName,
    /// Where backups are, as people call it.
    place: String,
    /// The file by which every node knows that it sees the same folder, and not its own disk below the mount point.
    mark: Option<String>,
    /// Where backups begin in the repository.
    path: String,
    bucket: Option<BucketContext<'a>>,
    server: Option<ServerContext<'a>>,
    passphrase: &'a str,
    days: u32,
    at: &'a str,
    state: &'static str,
    configuration: &'static str,
    data_dir: String,
    port: u16,
    socket_dir: &'static str,
    bin_dir: String,
    program: &'static str,
    restore: &'static str,
    #[serde(flatten)]
    protection: parts::Protection<'a>,
}

/// A bucket, as pgBackRest is told of it.
#[derive(Serialize)]
struct BucketContext<'a> {
    name: &'a str,
    endpoint: &'a str,
    port: u16,
    region: &'a str,
    style: &'static str,
    key: &'a str,
    secret: &'a str,
}

/// A folder of an SFTP server, as pgBackRest is told of it.
#[derive(Serialize)]
struct ServerContext<'a> {
    #[serde(flatten)]
    server: &'a Server,
    key: &'static str,
    /// The sum of the key that it shows, in hexadecimal digits.
    fingerprint: String,
}

/// The sum of a server's key; nothing where there is none, which is refused with the inventory.
fn fingerprint(backup: &Backup) -> String {
    let key = backup.host_key.as_ref().and_then(|key| STANDARD.decode(key.split(' ').nth(1)?).ok());
    key.map_or_else(String::new, |key| sha256(&key))
}

/// What a node shall hold for backups: nothing where none are asked for.
fn desired(node: &NodeInputs, templates: &Templates) -> Result<DesiredNode, RenderError> {
    let cluster = node.inputs.cluster;
    let Some(backup) = &cluster.backup else { return Ok(DesiredNode::default()) };
    let (path, mark, bucket, server) = match &backup.repository {
        Repository::Folder(folder) => {
            let folder = folder.display();
            (folder.to_string(), Some(format!("{folder}/quorate-{}", cluster.name)), None, None)
        }
        Repository::Bucket(bucket) => {
            let (key, secret) = node.inputs.secret(&SecretName::BackupLogin)?.split_once(':').unwrap_or_default();
            let context = BucketContext {
                name: &bucket.name,
                endpoint: &bucket.endpoint,
                port: bucket.port,
                region: bucket.region(),
                style: if bucket.is_virtual_hosted() { "host" } else { "path" },
                key,
                secret,
            };
            (bucket.path.clone(), None, Some(context), None)
        }
        Repository::Server(server) => {
            let context = ServerContext { server, key: KEY, fingerprint: fingerprint(backup) };
            (server.path.clone(), None, None, Some(context))
        }
    };
    let context = Context {
        cluster: cluster.name.as_str(),
        node: &node.node.name,
        place: backup.repository.to_string(),
        mark,
        path,
        bucket,
        server,
        passphrase: node.inputs.secret(&SecretName::Backup)?,
        days: backup.keep / DAY,
        at: &backup.at,
        state: STATE,
        configuration: CONFIGURATION,
        data_dir: node.postgresql_data_dir(),
        port: cluster.port(Endpoint::Postgresql),
        socket_dir: POSTGRESQL_SOCKET_FOLDER,
        bin_dir: node.postgresql_bin_dir(),
        program: PROGRAM,
        restore: RESTORE,
        // It reads what PostgreSQL writes, so what is open to that is open to it.
        protection: parts::protection(node, ComponentName::Patroni, &cluster.patroni.unit),
    };
    let file = |path: &str, template: &str, mode, activation| {
        let text = templates.render(&format!("pgbackrest/{template}"), &context)?;
        Ok::<_, RenderError>(File { mode, ..parts::file(ComponentName::Pgbackrest, path, text, None, activation) })
    };
    let settings = file(CONFIGURATION, "pgbackrest.conf", 0o640, Activation::None)?;
    let mut files = vec![
        File { group: "postgres".to_owned(), ..settings },
        file(PROGRAM, "quorate-backup", 0o755, Activation::None)?,
        file(RESTORE, "quorate-restore", 0o755, Activation::None)?,
        // systemd reads both anew, and neither has a process of its own.
        file(SERVICE, "quorate-backup.service", 0o644, Activation::None)?,
        file(TIMER, "quorate-backup.timer", 0o644, Activation::None)?,
    ];
    if context.server.is_some() {
        let text = certificates::backup_key(node.inputs.secrets)?;
        let key = parts::file(ComponentName::Pgbackrest, KEY, text, None, Activation::None);
        files.push(File { mode: 0o640, group: "postgres".to_owned(), ..key });
    }
    Ok(DesiredNode {
        packages: node.platform.backup_packages().iter().map(|&name| name.to_owned()).collect(),
        repositories: node.platform.backup_archive().map(repository).into_iter().collect(),
        directories: vec![
            directory("/etc/pgbackrest", "root", "root", 0o755),
            directory(STATE, "postgres", "postgres", 0o750),
        ],
        files,
        services: vec![Service::of(ComponentName::Pgbackrest)],
        ..DesiredNode::default()
    })
}

/// An archive that has to offer a package.
fn repository((archive, package): (Archive, &str)) -> desired::Repository {
    let args = vec![archive.base.to_owned(), package.to_owned()];
    desired::Repository { name: archive.name, mark: archive.mark, script: archive.script, args }
}
