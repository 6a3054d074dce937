//! Restarts one PostgreSQL server through Patroni.

use std::time::Duration;

use super::{promotion, sql};
use crate::apply::error::ApplyError;
use crate::apply::run::Run;
use crate::apply::wait::progress::LONGEST_START;
use crate::apply::wait::state;
use crate::apply::{call, client_hold};
use crate::cluster::NodeName;
use crate::component::checks::startup;
use crate::health::{ClusterState, NodeEvent};
use crate::message::msg;
use crate::protocol::PatroniOperation;

/// How long the leader's PostgreSQL may take to start again before Patroni fails over.
const LEADER_START_LIMIT: Duration = Duration::from_secs(300);

/// Fails if a node's PostgreSQL would not start again. Earlier actions of the run may have changed its files or its packages.
pub(super) fn ensure_can_start(run: &Run<'_>, state: &ClusterState, node: &NodeName) -> Result<(), ApplyError> {
    match startup::refusal_of(state, node, NodeEvent::Start) {
        Some(refusal) if !run.context.ignored.contains(refusal.id) => {
            let problem = msg!("PostgreSQL was not stopped: {reason}", reason = refusal.text);
            Err(ApplyError::ServiceDefect { problem, hint: refusal.remedy })
        }
        _ => Ok(()),
    }
}

/// Restarts PostgreSQL with Patroni's `POST /restart`.
pub(super) async fn restart(run: &Run<'_>, node: &NodeName) -> Result<(), ApplyError> {
    let leader = state::query(run).await.leader;
    let is_leader = leader.as_ref() == Some(node);
    // A replica may take long to replay its WAL, and no client depends on it. The checkpoint shortens the shutdown.
    let start_limit = if is_leader { LEADER_START_LIMIT } else { LONGEST_START };
    if is_leader {
        Box::pin(client_hold::prepare_pause(run, node)).await?;
    }
    let _ = sql::checkpoint(run, node).await;
    let operation = PatroniOperation::Restart { start_seconds: start_limit.as_secs() };
    // Patroni runs another checkpoint and the shutdown before its start timeout begins.
    let restart =
        call::patroni(run, node, msg!("restarting PostgreSQL"), operation, sql::CHECKPOINT_LIMIT + start_limit);
    if is_leader {
        let restarted = Box::pin(async {
            restart.await?;
            // HAProxy's own health checks would need seconds to route to the leader again.
            promotion::route_when_writable(run, node, None).await
        });
        return Box::pin(async { client_hold::pause(run, node).await?.during(restarted).await }).await;
    }
    // While a synchronous standby is down, commits wait until the leader's Patroni has chosen another one.
    let restarted = async {
        tokio::select! {
            result = restart => result.map(drop),
            () = keep_waking_patroni(run, leader.as_ref()) => Ok(()),
        }
    };
    Box::pin(client_hold::drained(run, node, restarted)).await
}

/// Keeps triggering the HA loop of the leader's Patroni, or of every Patroni if the leader is unknown. It never
/// returns.
pub(crate) async fn keep_waking_patroni(run: &Run<'_>, leader: Option<&NodeName>) {
    loop {
        tokio::time::sleep(Duration::from_millis(150)).await;
        state::wake_patroni(run, leader).await;
    }
}

/// Waits until Patroni on the node reports a pending restart, which shows that it has the new parameters. Returns false on timeout.
/// That is no error: Patroni sees no difference between two spellings of the same value.
pub(super) async fn wait_for_pending_restart(run: &Run<'_>, node: &NodeName) -> Result<bool, ApplyError> {
    state::wait_for_patroni(run, Duration::from_secs(30), Some(node), |state| state.pending.contains(node)).await
}
