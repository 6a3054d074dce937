//! Compares the libraries of the database nodes during a change of release, and adapts their target state.

use std::time::Duration;

use super::{Events, ObserveError, RunContext};
use crate::cluster::{Cluster, ComponentName, Libraries, NodeRole};
use crate::component::{Desired, Inputs, patroni};
use crate::health::{ClusterState, Dependents};
use crate::host::{Command, Fleet, Host, task_command};
use crate::message::msg;
use crate::plan::{Hosts, releases};
use crate::protocol::{ReleaseStep, TaskRequest, TaskResult};

/// The time limit for reading the catalogs of all databases.
const CATALOG_LIMIT: Duration = Duration::from_mins(15);

/// Decides the standing of each node, if a change of release is in progress.
pub(super) async fn decide(
    context: &RunContext<'_>,
    fleet: &Fleet,
    events: &Events,
    hosts: &mut Hosts,
    state: &mut ClusterState,
    desired: &mut Desired,
) -> Result<(), ObserveError> {
    let cluster = context.cluster;
    // A new node has no Patroni, so its health queries do not report the release.
    let system = |name| hosts.get(name)?.survey.as_ref()?.os.clone();
    state.releases.systems =
        cluster.database_nodes().filter_map(|node| Some((node.name.clone(), system(&node.name)?))).collect();
    if !releases::is_changing(cluster, hosts, &state.releases) {
        return Ok(());
    }
    compare(cluster, fleet, events, hosts, state).await?;
    for (name, standing) in &state.releases.decided {
        if let Some(facts) = hosts.get_mut(name).and_then(|host| host.facts.as_mut()) {
            facts.standing = standing.clone();
        }
    }
    let facts = hosts.iter().filter_map(|(name, host)| Some((name.clone(), host.facts.clone()?))).collect();
    Ok(patroni::reconfigure(desired, Inputs { cluster, facts: &facts, secrets: context.secrets }, context.templates)?)
}

/// Adds the libraries of the nodes, the objects that depend on them, and the standings that follow.
pub(crate) async fn compare(
    cluster: &Cluster,
    fleet: &Fleet,
    events: &Events,
    hosts: &Hosts,
    state: &mut ClusterState,
) -> Result<(), ObserveError> {
    let title = msg!("comparing the collations of the database nodes");
    let query = |host: &Host| {
        let view = hosts.get(&host.name).filter(|_| cluster.has_role(&host.name, NodeRole::Database))?;
        let arguments = [view.programs.as_str(), view.folder(ComponentName::Postgresql)];
        Some(Command::new("libraries", title.clone(), releases::LIBRARIES_SCRIPT).args(arguments))
    };
    let queries = async { Ok::<_, ObserveError>(tokio::join!(fleet.ask_some(query), dependents(fleet, state))) };
    let (answers, dependents) = events.step("", title.clone(), Box::pin(queries)).await?;
    let found = &mut state.releases;
    found.dependents = dependents;
    for (name, os) in &found.systems {
        let text = answers.get(name).and_then(|answer| answer.as_ref().ok()).map(crate::host::Output::text);
        let mut lines = text.as_deref().unwrap_or_default().lines();
        let unknown = || Libraries { release: os.to_string(), ..Libraries::default() };
        let libraries = lines.next().and_then(|versions| Libraries::parse(&format!("{os} {versions}")));
        found.libraries.insert(name.clone(), libraries.unwrap_or_else(unknown));
        found.restart_due.extend(lines.next().map(|_| name.clone()));
    }
    state.releases.decided = releases::standings(cluster, hosts, state);
    Ok(())
}

/// Reads the catalogs on the leader. Without one, the first server that responds can name the indexes that a failover risks.
async fn dependents(fleet: &Fleet, state: &ClusterState) -> Option<Dependents> {
    let servers = state.members.iter().filter(|name| state.leader.as_ref().is_none_or(|leader| leader == *name));
    for host in servers.filter_map(|name| fleet.host(name)) {
        let title = msg!("listing the objects that depend on collations");
        let command = task_command(&host.name, title, &TaskRequest::Release(ReleaseStep::ListDependents));
        let output = host.run(&command.timeout(CATALOG_LIMIT)).await.ok();
        if let Some(TaskResult::Done(found)) = output.and_then(|output| serde_json::from_slice(&output.stdout).ok()) {
            return Some(found);
        }
    }
    None
}
