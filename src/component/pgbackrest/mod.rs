//! pgBackRest: backups and archived WAL, made by whoever leads. Nothing of it runs between two of them but a timer.

mod backlog;
mod configuration;
mod health;
mod program;
mod readiness;
mod rehearsal;
mod repository;
mod rules;
mod switchover;

pub use backlog::archive_status;
pub(super) use configuration::KEY as SFTP_KEY;
pub use health::{CORRUPT, EXPIRE, LAST, age_of_last, backup_findings};
pub use readiness::restore_space;
pub use repository::{describe_fault, repository_findings};
pub use switchover::{UNARCHIVED, long_backup, needs_wal, unarchived_wal};

use crate::cluster::{Cluster, ComponentName, NodeRole, OsFamily, Repository};
use crate::component::desired::{self, Activation, DesiredNode, File, Service};
use crate::component::inputs::{NodeInputs, RenderError};
use crate::component::parts::{self, directory};
use crate::component::templates::{Templates, embedded};
use crate::component::traits::{Health, Render, Rollout};
use crate::component::{ChangeKind, Component, HealthWait};
use crate::health::{Evidence, Finding, Scope};
use crate::message::{Phrase, msg, phrase};
use crate::platform::{Archive, LibraryUser};

/// What it reads.
pub const CONFIGURATION: &str = "/etc/pgbackrest/pgbackrest.conf";
/// The file that tells the node program about `backup.read_only`.
pub const READ_ONLY: &str = "/etc/pgbackrest/read-only";
/// What makes a backup, if the node leads.
pub const PROGRAM: &str = "/usr/local/sbin/quorate-backup";
/// The value of the template variable `restore`. Earlier releases installed a script at this path.
const RESTORE: &str = "/usr/local/sbin/quorate-restore";
/// The unit that runs it.
const SERVICE: &str = "/etc/systemd/system/quorate-backup.service";
/// The unit that says when.
const TIMER: &str = "/etc/systemd/system/quorate-backup.timer";
/// The drop-in with which a restore in place keeps Patroni stopped.
pub const HOLD: &str = "/etc/systemd/system/patroni.service.d/quorate-restore.conf";
/// The hint for a node that has [`HOLD`].
pub const FINISH_RESTORE: Phrase = phrase!(
    "Wait for the restore to finish. If it was interrupted, run the same `quorate restore` command again, or run `quorate restore --cancel`."
);
/// Where it keeps what it has not sent yet.
const STATE: &str = "/var/lib/pgbackrest";

/// The backup tool. Backups are optional, and a timer starts them.
pub(super) static COMPONENT: Component = Component {
    health: Some(&Pgbackrest),
    templates: embedded![
        "pgbackrest/pgbackrest.conf",
        "pgbackrest/quorate-backup.service",
        "pgbackrest/quorate-backup.timer",
        "pgbackrest/quorate-rehearsal.service",
        "pgbackrest/quorate-rehearsal.timer",
        "pgbackrest/rehearsal.conf",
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

    fn traces(&self, _: &dyn crate::platform::Platform) -> Vec<desired::LeftoverFile> {
        let names = [
            "archive-checked.json",
            "drop-through",
            "dropped",
            "not-owner",
            "owner-lease",
            "owner-silent-after",
            "spool-origin",
        ];
        let state = names.map(|name| desired::LeftoverFile::File(format!("{STATE}/{name}")));
        state.into_iter().chain([desired::LeftoverFile::WithFolders(HOLD.to_owned())]).collect()
    }
}

impl Rollout for Pgbackrest {
    fn gate_after_start(&self) -> Option<HealthWait> {
        Some(HealthWait::new(phrase!("the first backup to start"), Scope::Everything, &["backup.last"], 60))
    }

    fn gate_after_change(&self, _: ChangeKind) -> HealthWait {
        HealthWait::new(phrase!("the leader to be ready for backups"), Scope::Everything, &["postgresql.primary"], 30)
    }
}

impl Health for Pgbackrest {
    fn findings(&self, evidence: &Evidence<'_>) -> Vec<Finding> {
        let answers = &evidence.answers_of(NodeRole::Database);
        health::findings(&Evidence { answers, ..*evidence })
    }
}

/// Returns the notice for a cluster that has no backups although its inventory does not say so. It changes no exit code.
pub fn missing_backups(cluster: &Cluster) -> Option<Finding> {
    cluster.lacks_backups().then(|| {
        let text = msg!("the cluster has no backups, and its replicas repeat every mistake at once");
        Finding::degraded("backup.none", "cluster", text).remedy(msg!(
            "Add `backup: {{repository: /mnt/backup}}` to the inventory, or `backup: none` if this is intended."
        ))
    })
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

/// What a node shall hold for backups: nothing where none are asked for.
fn desired(node: &NodeInputs, templates: &Templates) -> Result<DesiredNode, RenderError> {
    let cluster = node.inputs.cluster;
    let Some(backup) = cluster.repository() else { return Ok(DesiredNode::default()) };
    let context = configuration::context(node, backup)?;
    let file = |path: &str, template: &str, mode, activation| {
        let text = templates.render(&format!("pgbackrest/{template}"), &context)?;
        Ok::<_, RenderError>(File { mode, ..parts::file(ComponentName::Pgbackrest, path, text, None, activation) })
    };
    let program = parts::file(ComponentName::Pgbackrest, PROGRAM, program::text(node, backup), None, Activation::None);
    let mut files = configuration::files(node, backup, templates)?;
    if backup.read_only {
        let text = "# Managed by quorate. While this file exists, quorate does not write to the backup repository.\n";
        let marker = parts::file(ComponentName::Pgbackrest, READ_ONLY, text.to_owned(), None, Activation::None);
        files.push(File { mode: 0o644, ..marker });
    } else {
        files.extend([
            File { mode: 0o755, ..program },
            // These units need only `systemctl daemon-reload`, because neither runs a daemon.
            file(SERVICE, "quorate-backup.service", 0o644, Activation::None)?,
            file(TIMER, "quorate-backup.timer", 0o644, Activation::None)?,
        ]);
    }
    let is_sftp = matches!(backup.repository, Repository::Server(_));
    let library_user = if is_sftp { LibraryUser::PgbackrestWithSftp } else { LibraryUser::Pgbackrest };
    let service = |is_wanted: bool| is_wanted.then(|| Service::of(ComponentName::Pgbackrest)).into_iter().collect();
    let desired = DesiredNode {
        packages: node.platform.backup_packages().iter().map(|&name| name.to_owned()).collect(),
        repositories: node.platform.library_archive(library_user).map(repository).into_iter().collect(),
        directories: vec![
            directory("/etc/pgbackrest", "root", "root", 0o755),
            // An upgrade of the package restores its own mode.
            directory(
                STATE,
                "postgres",
                "postgres",
                if node.facts.os.family == OsFamily::Rhel { 0o700 } else { 0o750 },
            ),
        ],
        files,
        services: service(!backup.read_only),
        // A copy has files but no timer.
        reload_only_services: service(backup.read_only),
        ..DesiredNode::default()
    };
    rehearsal::add_units(desired, node, backup, templates)
}

/// An archive that has to offer a package.
fn repository((archive, package): (Archive, &str)) -> desired::Repository {
    let args = vec![archive.base.to_owned(), package.to_owned()];
    desired::Repository { name: archive.name, mark: archive.mark, script: archive.script, args }
}
