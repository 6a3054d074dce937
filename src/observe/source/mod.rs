//! Reads the source of a migration over SSH. These are shell scripts, because its hosts may have no recent Python, and they write nothing.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use futures_util::future::join_all;

use super::ObserveError;
use crate::cluster::{Catalog, Cluster, ComponentName, FileOrigin, Secret, Secrets, SourceContents};
use crate::component::postgresql;
use crate::health::{Finding, MigrationHosts, ServerHost, ServerHosts, Verifier};
use crate::host::{Command, Fleet, Host, HostError};
use crate::message::{Message, ToMessage, msg};
use crate::plan::Hosts;
use crate::plan::migration::{Inspection, SOURCE};

/// Runs a query on a server, and optionally another one in each of its databases.
pub(super) const QUERY_SCRIPT: &str = include_str!("catalog.sh");

/// The exit code of `catalog.sh` if no server has the port.
const NOT_RUNNING: i32 = 3;

/// The open connections to the hosts of a source.
pub struct Source {
    fleet: Fleet,
    data_dir: String,
}

pub(super) async fn run(host: &Host, command: Command) -> Result<String, Message> {
    let output = host.run(&command).await.map_err(|error| error.to_message())?;
    if output.success() { Ok(output.text()) } else { Err(Message::verbatim(output.errors())) }
}

/// Reads a host and a data directory on it. If `data_dir` is empty, that is the one in the configuration of its Patroni.
pub async fn server_host(host: &Host, data_dir: &str) -> Result<ServerHost, Message> {
    let command = Command::new("server-host", msg!("checking PostgreSQL and its manager"), include_str!("host.sh"));
    run(host, command.arg(data_dir)).await.map(|output| ServerHost::parse(&output))
}

async fn server_hosts<'a>(hosts: impl Iterator<Item = &'a Host>, data_dir: &str) -> ServerHosts {
    join_all(hosts.map(async |host| (host.name.to_string(), server_host(host, data_dir).await)))
        .await
        .into_iter()
        .collect()
}

impl Source {
    /// Connects to the hosts in `migrate.source` that can be reached.
    pub async fn connect(cluster: &Cluster) -> Result<Self, HostError> {
        let (mut fleet, unreachable) = Fleet::connect(&cluster.with_source_hosts()).await?;
        fleet.leave_out(unreachable);
        Ok(Self::on(fleet, cluster))
    }

    /// Returns the source of a cluster's migration on these hosts.
    pub fn on(fleet: Fleet, cluster: &Cluster) -> Self {
        let data_dir = cluster.migrate.as_ref().map(|migration| migration.data_dir.display().to_string());
        Self { fleet, data_dir: data_dir.unwrap_or_default() }
    }

    /// Reads all hosts.
    pub async fn hosts(&self) -> ServerHosts {
        let mut hosts = server_hosts(self.fleet.hosts(), &self.data_dir).await;
        hosts.extend(self.fleet.left_out().iter().map(|(name, error)| (name.to_string(), Err(error.to_message()))));
        hosts
    }

    /// Closes the connections.
    pub async fn close(self) {
        self.fleet.close().await;
    }

    /// Returns the host of the primary, and its catalog.
    async fn primary(&self, port: u16, password: Option<&Secret>) -> Result<(&Host, Catalog), ObserveError> {
        let mut problems = Vec::new();
        for host in self.fleet.hosts() {
            match catalog(host, port, password).await {
                Ok(catalog) => return Ok((host, catalog)),
                Err(problem) => problems.push(*problem),
            }
        }
        let unreachable: Vec<HostError> = self.fleet.left_out().values().cloned().collect();
        Err(if problems.is_empty() { ObserveError::Hosts(unreachable) } else { ObserveError::Refused(problems) })
    }
}

pub(super) async fn catalog(host: &Host, port: u16, password: Option<&Secret>) -> Result<Catalog, Box<Finding>> {
    let fail = |text: Message, hint: Message| Box::new(Finding::down(SOURCE, &host.name, text).remedy(hint));
    let unreadable = |error: Message| {
        let hint = msg!(
            "quorate logs in through the socket, as the owner of the data directory. If that needs a password, add `--password-file FILE`."
        );
        fail(msg!("could not read the catalog: {error}"), hint)
    };
    let mut command = Command::new("source-catalog", msg!("reading the catalog of the source"), QUERY_SCRIPT)
        .args([&port.to_string(), include_str!("catalog.sql"), include_str!("contents.sql")])
        .timeout(Duration::from_mins(30));
    if let Some(password) = password {
        command = command.variable("PGPASSWORD", password.expose());
    }
    let output = host.run(&command).await.map_err(|error| unreadable(error.to_message()))?;
    if output.code == NOT_RUNNING {
        let hint = msg!("Name the host of the running primary. If it has another port, add `--port`.");
        return Err(fail(msg!("no PostgreSQL server runs with the port {port}"), hint));
    } else if !output.success() {
        return Err(unreadable(Message::verbatim(output.errors().trim())));
    }
    let text = output.text();
    let (first, others) = text.split_once('\n').unwrap_or((&text, ""));
    let invalid = |error: serde_json::Error| unreadable(Message::verbatim(error));
    let mut catalog: Catalog = serde_json::from_str(first).map_err(invalid)?;
    if catalog.in_recovery {
        return Err(fail(msg!("this server is a standby"), msg!("Name the host of the primary.")));
    }
    for line in others.lines() {
        let contents: SourceContents = serde_json::from_str(line).map_err(invalid)?;
        catalog.contents.insert(contents.database.clone(), contents);
    }
    let paths = catalog
        .files()
        .into_iter()
        .map(|(path, _)| path)
        .chain(catalog.search_files())
        .chain([catalog.program()])
        .collect();
    catalog.origins = origins(host, paths).await.map_err(unreadable)?;
    let search =
        Command::new("unreadable-files", msg!("reading the catalog of the source"), include_str!("unreadable.sh"));
    let files = run(host, search.arg(&catalog.data_dir).timeout(Duration::from_mins(30))).await.map_err(unreadable)?;
    catalog.unreadable = files.lines().map(str::to_owned).collect();
    Ok(catalog)
}

pub(super) async fn origins(host: &Host, paths: Vec<String>) -> Result<BTreeMap<String, FileOrigin>, Message> {
    let command =
        Command::new("file-origins", msg!("finding the packages of the extensions"), include_str!("origins.sh"));
    let output = run(host, command.args(&paths).timeout(Duration::from_secs(300))).await?;
    let origin = |line: &str| match line.strip_prefix("package ") {
        Some(package) => FileOrigin::Package(package.to_owned()),
        None if line == "local" => FileOrigin::Local,
        None => FileOrigin::Missing,
    };
    Ok(paths.into_iter().zip(output.lines().map(origin)).collect())
}

/// Returns whether a role's stored password is this one. The host computes the MD5 hash.
pub(super) async fn has_password(host: &Host, role: &str, stored: &str, password: &Secret) -> bool {
    let Some(hash) = stored.strip_prefix("md5") else {
        return Verifier::new(stored.to_owned()).accepts(password.expose());
    };
    let command =
        Command::new("md5", msg!("comparing a password"), "md5sum").stdin(format!("{}{role}", password.expose()));
    run(host, command).await.is_ok_and(|output| output.split(' ').next() == Some(hash))
}

/// Reads the source's primary and the new cluster's database nodes. `migrate.data_dir` is not used.
pub async fn inspect(
    cluster: &Cluster,
    secrets: &Secrets,
    password: Option<&Secret>,
) -> Result<Inspection, ObserveError> {
    let mut source = Source::connect(cluster).await?;
    let port = cluster.migrate.as_ref().map_or(0, |migration| migration.port);
    let (primary, catalog) = Box::pin(source.primary(port, password)).await?;
    let mut foreign_roles = BTreeSet::new();
    for (name, secret) in postgresql::standby_roles(cluster) {
        let stored = catalog.role(name).and_then(|role| role.verifier.as_deref());
        let is_same = match stored.zip(secrets.get(&secret)) {
            Some((stored, secret)) => has_password(primary, name, stored, secret).await,
            // Without a password, the role logs in by another method, which a new password does not affect.
            None => true,
        };
        foreign_roles.extend((!is_same).then_some(name));
    }
    source.data_dir.clone_from(&catalog.data_dir);
    let (fleet, unreachable) = Fleet::connect_database_nodes(cluster).await?;
    let mut hosts = MigrationHosts { source: source.hosts().await, nodes: server_hosts(fleet.hosts(), "/").await };
    hosts.nodes.extend(unreachable.iter().map(|(name, error)| (name.to_string(), Err(error.to_message()))));
    let local =
        catalog.origins.iter().filter(|(path, origin)| **origin == FileOrigin::Local && **path != catalog.program());
    let local: Vec<String> = local.map(|(path, _)| path.clone()).collect();
    let mut missing_files: BTreeMap<String, Vec<String>> = BTreeMap::new();
    for host in fleet.hosts().filter(|_| !local.is_empty()) {
        let found = origins(host, local.clone()).await.unwrap_or_default();
        for path in local.iter().filter(|path| found.get(*path).is_none_or(|origin| *origin == FileOrigin::Missing)) {
            missing_files.entry(path.clone()).or_default().push(host.name.to_string());
        }
    }
    tokio::join!(fleet.close(), source.close());
    Ok(Inspection { catalog, hosts, foreign_roles, missing_files })
}

/// Returns the hosts of a migration if the cluster has no data yet.
pub(super) async fn before_installation(cluster: &Cluster, fleet: &Fleet, hosts: &Hosts) -> Option<MigrationHosts> {
    cluster.migrate.as_ref()?;
    let mut own_hosts = cluster.database_nodes().filter_map(|node| hosts.get(&node.name));
    if !own_hosts.all(|host| host.has_data(ComponentName::Postgresql) == Some(false)) {
        return None;
    }
    let nodes = server_hosts(cluster.database_nodes().filter_map(|node| fleet.host(&node.name)), "/").await;
    let Ok(source) = Source::connect(cluster).await else {
        return Some(MigrationHosts { nodes, ..MigrationHosts::default() });
    };
    let hosts = MigrationHosts { source: source.hosts().await, nodes };
    source.close().await;
    Some(hosts)
}
