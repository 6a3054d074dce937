//! Removes a node from a running cluster: stops and disables its services, and removes its etcd member.

use super::membership;
use crate::apply::error::ApplyError;
use crate::apply::run::Run;
use crate::apply::service::STOP_LIMIT;
use crate::apply::step::step;
use crate::cluster::{ComponentName, NodeName};
use crate::host::{Command, Host};
use crate::message::msg;
use crate::observe::{Observation, RunContext};
use crate::plan::Verb;

/// Removes one node. The services of a reachable host are stopped first, or it could take the VIP.
pub(crate) async fn leave(run: &Run<'_>, node: &NodeName) -> Result<(), ApplyError> {
    if let Some(host) = run.fleet.host(node) {
        if run.context.cluster.backup.is_some() {
            let data = data_directory(run.observation, host);
            let send = Command::new("send-wal", msg!("archiving the remaining WAL"), include_str!("send-wal.sh"));
            step(run.events, host, send.arg(data).timeout(STOP_LIMIT)).await?;
        }
        step(run.events, host, stop_and_disable(run.context, run.observation, host)).await?;
    }
    let leaves = |name: &NodeName| {
        let mut actions = run.observation.plan.actions.iter();
        actions.any(|action| action.verb() == Verb::Leave && action.node() == Some(name))
    };
    let stays = run.observation.cluster_state.voters.serving.iter().find(|name| !leaves(name));
    let other =
        stays.ok_or_else(|| ApplyError::Bug(msg!("no healthy etcd voting member would remain without {node}")))?;
    membership::remove_member(run, other, node).await
}

fn data_directory(observation: &Observation, host: &Host) -> String {
    let seen = observation.hosts.get(&host.name);
    seen.map(|seen| seen.folder(ComponentName::Postgresql).to_owned()).unwrap_or_default()
}

/// Returns the command that stops and disables all services of a host, those for clients first and etcd last.
fn stop_and_disable(context: &RunContext<'_>, observation: &Observation, host: &Host) -> Command {
    let wanted = observation.desired.nodes.get(&host.name);
    let services = wanted.into_iter().flat_map(|wanted| wanted.services.iter().rev());
    let units: Vec<String> = services.map(|service| service.unit.clone()).collect();
    let seen = observation.hosts.get(&host.name);
    let programs = seen.map(|seen| seen.programs.clone()).unwrap_or_default();
    Command::new("retire", msg!("stopping and disabling all services"), include_str!("../retire.sh"))
        .args([units.len().to_string(), "0".to_owned(), "0".to_owned()])
        .args([context.cluster.vip.address.to_string(), programs, data_directory(observation, host)])
        .args(units)
        .timeout(STOP_LIMIT)
}
