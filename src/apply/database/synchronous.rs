//! Makes the candidate of a switchover a synchronous standby, because Patroni promotes no other replica.
//!
//! Patroni has no request for choosing a synchronous standby, and the tags `nosync` and `sync_priority` would take the role away from
//! the current one first. A higher `synchronous_node_count` only adds standbys: Patroni records a new one in the DCS after it has
//! every commit. If the run is killed, the higher count remains, `verify` reports it, and `apply` resets it.

use std::time::Duration;

use serde_json::{Value, json};

use crate::apply::call;
use crate::apply::error::ApplyError;
use crate::apply::run::Run;
use crate::apply::step::waiting_for;
use crate::apply::wait::state;
use crate::cluster::{Cluster, Node, NodeName, NodeRole};
use crate::component::patroni;
use crate::health::{ClusterState, Finding};
use crate::message::msg;
use crate::protocol::PatroniOperation;

const COUNT: &str = "synchronous_node_count";

/// Runs `switch` while `candidate` is a synchronous standby. A count that was raised for it is reset, whatever the result is.
pub(super) async fn while_synchronous<T>(
    run: &Run<'_>,
    leader: &NodeName,
    candidate: &NodeName,
    switch: impl Future<Output = Result<T, ApplyError>>,
) -> Result<T, ApplyError> {
    let cluster = run.context.cluster;
    let state = state::query(run).await;
    if state.synchronous.is_empty() || state.synchronous.contains(candidate) {
        return switch.await;
    }
    // In quorum mode, Patroni adds every eligible replica without a change of the count.
    if state.durability(cluster).is_quorum() {
        wait_until_synchronous(run, leader, candidate).await?;
        return switch.await;
    }
    let current = state.settings.as_ref().and_then(|settings| settings.get(COUNT)).cloned();
    let former = current.unwrap_or_else(|| cluster.patroni.synchronous_node_count.into());
    let result = async {
        set_count(run, leader, &count_with(cluster, &state, candidate).into()).await?;
        wait_until_synchronous(run, leader, candidate).await?;
        switch.await
    }
    .await;
    let reset = reset_count(run, candidate, &former).await;
    result.and_then(|value| reset.map(|()| value))
}

/// Returns the count at which Patroni chooses `candidate`. It keeps the current standbys, and then prefers replicas without
/// `nofailover` that have the most WAL. A lagging replica is not counted, because commits would wait for it.
fn count_with(cluster: &Cluster, state: &ClusterState, candidate: &NodeName) -> usize {
    let is_rival = |node: &Node| {
        let is_near = state.lacks.get(&node.name).is_none_or(|lag| *lag <= patroni::NEAR);
        let may_lead = !node.tags.nofailover && !state.releases.restricts(&node.name);
        state.streaming.contains(&node.name) && !node.tags.nosync && may_lead && is_near
    };
    let is_chosen = |node: &&Node| node.name == *candidate || state.synchronous.contains(&node.name) || is_rival(node);
    cluster.database_nodes().filter(is_chosen).count()
}

async fn set_count(run: &Run<'_>, node: &NodeName, count: &Value) -> Result<(), ApplyError> {
    let title = msg!("setting synchronous_node_count to {count}", count = count.to_string());
    let operation = PatroniOperation::PatchConfig { patch: json!({ COUNT: count }) };
    call::patroni(run, node, title, operation, Duration::from_secs(10)).await
}

/// Sets the former count through the first Patroni that responds, beginning with that of the candidate.
async fn reset_count(run: &Run<'_>, candidate: &NodeName, former: &Value) -> Result<(), ApplyError> {
    let others = run.hosts_with(NodeRole::Database).map(|host| &host.name).filter(|name| *name != candidate);
    for node in std::iter::once(candidate).chain(others) {
        if set_count(run, node, former).await.is_ok() {
            return Ok(());
        }
    }
    Err(ApplyError::ServiceDefect {
        problem: msg!("{candidate} is the leader, but synchronous_node_count could not be reset"),
        hint: msg!("Run `quorate apply` to reset synchronous_node_count to the inventory's value."),
    })
}

/// Waits until Patroni lists `candidate` as a synchronous standby. If the leader changes instead, Patroni declines the switchover.
async fn wait_until_synchronous(run: &Run<'_>, leader: &NodeName, candidate: &NodeName) -> Result<(), ApplyError> {
    let until = msg!("{candidate} to become a synchronous standby");
    let wait = state::wait_until_clear(run, until.clone(), Some(leader), async || {
        let state = state::query(run).await;
        if state.synchronous.contains(candidate) || state.leader.is_some_and(|now| now != *leader) {
            return Ok(());
        }
        Err(vec![Finding::degraded("patroni.sync", candidate, msg!("{candidate} is not a synchronous standby yet"))])
    });
    run.events.step("", waiting_for(&until), Box::pin(wait)).await
}
