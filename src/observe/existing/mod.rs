//! Reads the hosts of a cluster that runs without quorate. It writes nothing on them.

use std::time::Duration;

use futures_util::future::join_all;
use serde_json::json;

use super::ObserveError;
use super::source::{self, run};
use crate::cluster::{
    Cluster, FileOrigin, Node, NodeName, REPLICATION_ROLE, REWIND_ROLE, SUPERUSER, Secret, SecretName, Secrets,
};
use crate::existing::{Existing, ExistingHost, OldPostgresql, Program};
use crate::host::{Command, Fleet, Host, HostError};
use crate::message::{Message, msg};

/// How long a host may take to accept the login.
const CONNECT_LIMIT: Duration = Duration::from_secs(10);

/// How long one script may take. A busy host has thousands of processes, and each etcd member that is down takes a timeout.
const READ_LIMIT: Duration = Duration::from_secs(120);

/// Asks the local Patroni, with the interpreter and as the user that it runs with. A host may have neither curl nor another Python.
async fn read_api(host: &Host, found: &mut ExistingHost) -> Result<(), Message> {
    let Some(service) = found.service(Program::Patroni).cloned() else { return Ok(()) };
    let Some(member) = &mut found.member else { return Ok(()) };
    let script = r#"runuser -u "$1" -- "$2" -I -B -c "$3""#;
    let command = Command::new("existing-patroni", msg!("reading Patroni's REST API"), script)
        .args([&service.user, &service.executable, include_str!("api.py")])
        .stdin(json!({"url": member.api_url(), "configuration": member.configuration}).to_string())
        .timeout(READ_LIMIT);
    let failed = |error: Message| msg!("could not read Patroni's REST API: {error}");
    let output = run(host, command).await.map_err(failed)?;
    member.add_responses(&serde_json::from_str(&output).map_err(|error| failed(Message::verbatim(error)))?);
    Ok(())
}

async fn read_server(host: &Host, found: &mut ExistingHost, password: Option<&Secret>) -> Result<(), Message> {
    let member = found.member.as_ref();
    let listen = member.and_then(|member| member.get("/postgresql/listen"));
    let own = listen
        .and_then(|listen| crate::existing::host_and_port(&listen).1)
        .filter(|port| found.server_ports.contains(port));
    let Some(port) = own.or(found.server_ports.first().copied()) else { return Ok(()) };
    let password = member.and_then(|member| member.password("superuser")).or_else(|| password.cloned());
    let mut command = Command::new("existing-server", msg!("reading the settings of PostgreSQL"), source::QUERY_SCRIPT)
        .args([&port.to_string(), include_str!("server.sql"), ""])
        .timeout(READ_LIMIT);
    if let Some(password) = &password {
        command = command.variable("PGPASSWORD", password.expose());
    }
    let failed = |error: Message| msg!("could not read the settings of PostgreSQL: {error}");
    let output = run(host, command).await.map_err(failed)?;
    let mut server: OldPostgresql = serde_json::from_str(&output).map_err(|error| failed(Message::verbatim(error)))?;
    let link = Command::new(
        "existing-wal",
        msg!("reading the settings of PostgreSQL"),
        r#"[ ! -L "$1" ] || readlink -f "$1""#,
    );
    let link = run(host, link.arg(format!("{}/pg_wal", server.data_dir))).await.map_err(failed)?;
    server.wal_link = link.lines().next().map(str::to_owned);
    if server.is_primary {
        server.catalog = Some(source::catalog(host, port, password.as_ref()).await.map_err(|finding| finding.text)?);
    }
    found.postgresql = Some(server);
    Ok(())
}

/// Resolves the DNS names in the host's configuration on the host itself, which may have them only in `/etc/hosts`.
async fn resolve(host: &Host, found: &mut ExistingHost) -> Result<(), Message> {
    let names = found.dns_names();
    if names.is_empty() {
        return Ok(());
    }
    let script = r#"for name; do getent ahosts -- "$name" | awk 'NR == 1 { first = $1 } END { print first }'; done"#;
    let command = Command::new("existing-names", msg!("resolving the names of the hosts"), script);
    let output = run(host, command.args(&names).timeout(READ_LIMIT)).await?;
    found.resolved =
        names.into_iter().zip(output.lines()).filter_map(|(name, line)| Some((name, line.parse().ok()?))).collect();
    Ok(())
}

/// Reads one host. `password` is the superuser's, for a server without Patroni whose socket requires it.
async fn read_host(host: &Host, password: Option<&Secret>) -> Result<ExistingHost, HostError> {
    let command = Command::new("existing-host", msg!("finding the running services"), include_str!("host.sh"));
    let output = host.run(&command.timeout(READ_LIMIT)).await?;
    let mut found = ExistingHost::parse(host.name.clone(), &output.text());
    let results = [
        if output.success() { Ok(()) } else { Err(Message::verbatim(output.errors())) },
        read_api(host, &mut found).await,
        Box::pin(read_server(host, &mut found, password)).await,
        resolve(host, &mut found).await,
    ];
    found.errors.extend(results.into_iter().filter_map(Result::err));
    Ok(found)
}

/// Reads hosts that are in no inventory yet. [`Existing::missing_hosts`] names the further hosts of their cluster.
pub async fn read_nodes(nodes: &[Node], password: Option<&Secret>) -> Result<Vec<ExistingHost>, ObserveError> {
    let read = async |node: &Node| {
        let fleet = Fleet::new([Host::connect(node, CONNECT_LIMIT).await?]);
        let found = join_all(fleet.hosts().map(|host| read_host(host, password))).await;
        fleet.close().await;
        found.into_iter().collect::<Result<Vec<_>, _>>()
    };
    Ok(all_hosts(join_all(nodes.iter().map(read)).await)?.concat())
}

fn all_hosts<T>(results: Vec<Result<T, HostError>>) -> Result<Vec<T>, ObserveError> {
    let errors: Vec<HostError> = results.iter().filter_map(|result| result.as_ref().err().cloned()).collect();
    if errors.is_empty() { Ok(results.into_iter().flatten().collect()) } else { Err(ObserveError::Hosts(errors)) }
}

/// Returns the files that the primary uses and that no package provides.
fn local_files(existing: &Existing) -> Vec<String> {
    let origins = existing.catalog().into_iter().flat_map(|catalog| &catalog.origins);
    origins.filter(|(_, origin)| **origin == FileOrigin::Local).map(|(path, _)| path.clone()).collect()
}

/// Reads the hosts of an inventory. A node that is not in `fleet` is missing from the result.
pub async fn read(fleet: &Fleet, cluster: &Cluster, secrets: &Secrets) -> Result<Existing, ObserveError> {
    let password = secrets.get(&SecretName::Superuser);
    let hosts = cluster.nodes.iter().filter_map(|node| fleet.host(&node.name));
    let mut existing = Existing::of(all_hosts(join_all(hosts.map(|host| read_host(host, password))).await)?);
    let mut foreign = Vec::new();
    if let Some((host, server)) = existing.primary().and_then(|(host, server)| Some((fleet.host(&host.name)?, server)))
    {
        let roles = [
            (SUPERUSER, SecretName::Superuser),
            (REPLICATION_ROLE, SecretName::Replication),
            (REWIND_ROLE, SecretName::Rewind),
        ];
        for (role, name) in roles {
            if let Some((stored, secret)) = server.verifiers.get(role).zip(secrets.get(&name))
                && !source::has_password(host, role, stored, secret).await
            {
                foreign.push((role, name));
            }
        }
    }
    existing.foreign_passwords = foreign;
    let files = local_files(&existing);
    let is_database = |name: &NodeName| cluster.database_nodes().any(|node| node.name == *name);
    for found in existing.hosts.iter_mut().filter(|found| found.server_ports.is_empty() && is_database(&found.name)) {
        let Some(host) = fleet.host(&found.name).filter(|_| !files.is_empty()) else { continue };
        match source::origins(host, files.clone()).await {
            Ok(origins) => found
                .missing_files
                .extend(origins.into_iter().filter(|(_, origin)| *origin == FileOrigin::Missing).map(|(path, _)| path)),
            Err(error) => found.errors.push(error),
        }
    }
    Ok(existing)
}
