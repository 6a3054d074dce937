//! Removes a node or one of its roles from a running cluster: stops and disables its services, and removes its etcd member.

use super::membership;
use crate::apply::client_hold;
use crate::apply::error::ApplyError;
use crate::apply::run::Run;
use crate::apply::service::STOP_LIMIT;
use crate::apply::step::step;
use crate::cluster::{ComponentName, NodeName, NodeRole};
use crate::component::parts;
use crate::host::{Command, Host};
use crate::message::msg;
use crate::observe::Observation;
use crate::plan::Verb;

/// Removes a node, or only one of its roles. The services of a reachable host are stopped first, or it could take the VIP.
pub(crate) async fn leave(run: &Run<'_>, node: &NodeName, only: Option<NodeRole>) -> Result<(), ApplyError> {
    let cluster = run.context.cluster;
    let goes = |role| only.is_none_or(|only| only == role);
    if let Some(host) = run.fleet.host(node) {
        let stops_database = goes(NodeRole::Database) && cluster.has_role(node, NodeRole::Database);
        if stops_database && cluster.backup.is_some() {
            let data = data_directory(run.observation, host);
            let send = Command::new("send-wal", msg!("archiving the remaining WAL"), include_str!("send-wal.sh"));
            step(run.events, host, send.arg(data).timeout(STOP_LIMIT)).await?;
        }
        let stop = Box::pin(step(run.events, host, stop_and_disable(run, host, only, stops_database)));
        if stops_database { Box::pin(client_hold::drained(run, node, stop)).await } else { stop.await }?;
    }
    let voters = &run.observation.cluster_state.voters;
    let may_be_member =
        cluster.node(node).is_none_or(|node| node.has_role(NodeRole::Voter)) || voters.others.contains(node.as_str());
    if !goes(NodeRole::Voter) || !may_be_member {
        return Ok(());
    }
    let leaves = |name: &NodeName| {
        let mut actions = run.observation.plan.actions.iter();
        actions.any(|action| action.verb() == Verb::Leave && action.node() == Some(name))
    };
    let stays = voters.serving.iter().find(|name| !leaves(name));
    let other =
        stays.ok_or_else(|| ApplyError::Bug(msg!("no healthy etcd voting member would remain without {node}")))?;
    membership::remove_member(run, other, node).await
}

fn data_directory(observation: &Observation, host: &Host) -> String {
    let seen = observation.hosts.get(&host.name);
    seen.map_or_default(|seen| seen.folder(ComponentName::Postgresql).to_owned())
}

/// Returns the command that stops and disables the services of a host or of one role, those for clients first and etcd last.
fn stop_and_disable(run: &Run<'_>, host: &Host, only: Option<NodeRole>, stops_database: bool) -> Command {
    let (cluster, observation) = (run.context.cluster, run.observation);
    let wanted = observation.desired.nodes.get(&host.name);
    let services = wanted.into_iter().flat_map(|wanted| wanted.services.iter().rev());
    let services = services.filter(|service| only.is_none() || service.component.role() == only);
    let units: Vec<String> = services.map(|service| service.unit.clone()).collect();
    let vip = cluster.vip().filter(|_| only.is_none()).map(|vip| vip.address.to_string());
    let seen = observation.hosts.get(&host.name).filter(|_| stops_database);
    let (programs, data) = seen.map_or_default(|seen| (seen.programs.clone(), data_directory(observation, host)));
    let title = match only {
        Some(role) => msg!("stopping and disabling the services of the role {role}", role = role.as_str()),
        None => msg!("stopping and disabling all services"),
    };
    // This script would keep the node's Patroni and keepalived from starting once it is no longer an etcd member.
    let files: &[&str] = if only == Some(NodeRole::Voter) { &[parts::MEMBER] } else { &[] };
    Command::new("retire", title, include_str!("../retire.sh"))
        .args([units.len(), files.len(), 0].map(|count| count.to_string()))
        .args([vip.unwrap_or_default(), programs, data])
        .args(units)
        .args(files.iter().copied())
        .timeout(STOP_LIMIT)
}
