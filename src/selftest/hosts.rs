//! The scripts that the self-test runs on the hosts, apart from its client.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use futures_util::future::try_join_all;

use super::Error;
use crate::cluster::{Cluster, ComponentName, NodeName, NodeRole};
use crate::host::{Command, Fleet, Held, Host, Output, split_answers};
use crate::message::{Message, msg};

/// How long the search of all local disks may take.
const SEARCH_LIMIT: Duration = Duration::from_mins(15);

/// Connections to all nodes that stay open while a long command runs on the control machine.
pub(super) struct Connections {
    /// One session on each node, because ssh closes a connection that has had none for a minute.
    _sessions: Vec<Box<dyn Held>>,
    fleet: Fleet,
}

impl std::ops::Deref for Connections {
    type Target = Fleet;

    fn deref(&self) -> &Fleet {
        &self.fleet
    }
}

/// Connects to all nodes, and fails if one is unreachable.
pub(super) async fn connect(cluster: &Cluster) -> Result<Connections, Error> {
    let (fleet, unreachable) = Fleet::connect(cluster).await?;
    if !unreachable.is_empty() {
        return Err(Error::Hosts(unreachable.into_values().collect()));
    }
    let command = Command::new("self-test-session", msg!("opening an SSH session"), "keep");
    let sessions = try_join_all(fleet.hosts().map(|host| host.hold(&command))).await?;
    Ok(Connections { _sessions: sessions.into_iter().filter_map(|(_, session)| session).collect(), fleet })
}

/// Runs a script that must succeed, and returns its standard output.
pub(super) async fn run(host: &Host, command: &Command) -> Result<String, Error> {
    require_success(host, command, &host.run(command).await?)
}

pub(super) fn require_success(host: &Host, command: &Command, output: &Output) -> Result<String, Error> {
    if output.success() {
        return Ok(output.text());
    }
    let output = format!("{}(exit code {})", output.errors(), output.code);
    Err(Error::Script { node: host.name.clone(), step: command.step.clone(), output })
}

/// Runs a script on all nodes at once. It must succeed on each of them.
async fn run_everywhere(fleet: &Fleet, command: &Command) -> Result<BTreeMap<NodeName, String>, Error> {
    run_on(fleet, |_| true, command).await
}

/// Runs a script on the selected nodes at once. It must succeed on each of them.
async fn run_on(
    fleet: &Fleet,
    is_selected: impl Fn(&NodeName) -> bool,
    command: &Command,
) -> Result<BTreeMap<NodeName, String>, Error> {
    let answers = fleet.ask_some(|host| is_selected(&host.name).then(|| command.clone())).await;
    let (outputs, unreachable) = split_answers(answers);
    if !unreachable.is_empty() {
        return Err(Error::Hosts(unreachable.into_values().collect()));
    }
    let text = |host: &Host| {
        let missing = || Error::Script { node: host.name.clone(), step: command.step.clone(), output: String::new() };
        Ok((host.name.clone(), require_success(host, command, outputs.get(&host.name).ok_or_else(missing)?)?))
    };
    fleet.hosts().filter(|host| is_selected(&host.name)).map(text).collect()
}

/// Returns one message for each cluster, database process or data directory on the hosts.
pub(super) async fn signs_of_use(fleet: &Fleet) -> Result<Vec<Message>, Error> {
    let step = msg!("searching the hosts for PostgreSQL and etcd data");
    let command = Command::new("self-test-in-use", step, include_str!("in-use.sh")).timeout(SEARCH_LIMIT);
    let mut signs = Vec::new();
    for (node, text) in run_everywhere(fleet, &command).await? {
        signs.extend(text.lines().collect::<BTreeSet<_>>().into_iter().map(|line| match line.split_once(' ') {
            Some(("cluster", name)) => msg!("{node} belongs to the cluster {name}"),
            Some(("process", name)) => msg!("{name} is running on {node}"),
            Some(("data", path)) => msg!("{node} has PostgreSQL or etcd data in {path}"),
            Some(("file", path)) => msg!("{node} has the configuration file {path}"),
            other => {
                let path = other.map_or(line, |(_, path)| path);
                msg!("could not search all of {path} on {node} for data")
            }
        }));
    }
    Ok(signs)
}

/// Returns the operating system, the security settings and the package versions of each node that responds.
pub(super) async fn facts(fleet: &Fleet) -> BTreeMap<NodeName, String> {
    let step = msg!("collecting the versions for the report");
    let command = Command::new("self-test-facts", step, include_str!("facts.sh"))
        .arg(ComponentName::ALL.iter().map(|component| component.program()).collect::<Vec<_>>().join("|"))
        .timeout(Duration::from_secs(120));
    let (outputs, _) = split_answers(fleet.ask_all(|_| command.clone()).await);
    outputs.into_iter().map(|(node, output)| (node, output.text())).collect()
}

/// Returns one line for each service and file of the cluster. A line changes when the service restarts or the file is written.
pub(super) async fn fingerprint(fleet: &Fleet) -> Result<BTreeSet<String>, Error> {
    let step = msg!("listing the services and files");
    let texts = run_everywhere(
        fleet,
        &Command::new("self-test-files", step, include_str!("fingerprint.sh"))
            .args(ComponentName::services().map(ComponentName::as_str)),
    )
    .await?;
    Ok(texts.iter().flat_map(|(node, text)| text.lines().map(move |line| format!("{node}: {line}"))).collect())
}

/// Returns the nodes that hold the VIP.
pub(super) async fn vip_holders(fleet: &Fleet, cluster: &Cluster) -> Result<Vec<NodeName>, Error> {
    let Some(vip) = cluster.vip() else { return Ok(Vec::new()) };
    let step = msg!("listing the IP addresses");
    let texts = run_everywhere(fleet, &Command::new("self-test-vip", step, "ip -o addr show")).await?;
    let vip = format!(" {}/", vip.address);
    Ok(texts.into_iter().filter(|(_, text)| text.contains(&vip)).map(|(node, _)| node).collect())
}

/// Mounts or removes the temporary backup repository on the database nodes. `action` is the first argument of `repository.sh`.
pub(super) async fn temporary_repository(
    fleet: &Fleet,
    cluster: &Cluster,
    action: &str,
    path: &str,
) -> Result<(), Error> {
    let step = msg!("mounting or unmounting {path}");
    let command = Command::new("self-test-repository", step, include_str!("repository.sh")).args([action, path]);
    run_on(fleet, |name| cluster.has_role(name, NodeRole::Database), &command).await.map(drop)
}
