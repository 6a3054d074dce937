//! Waits until a replica is ready for a switchover.

use std::time::Duration;

use crate::apply::error::ApplyError;
use crate::apply::poll::{Attempt, Pace, poll};
use crate::apply::run::Run;
use crate::apply::wait::state;
use crate::cluster::NodeName;
use crate::component::postgresql;
use crate::health::{ClusterState, Finding};
use crate::message::msg;
use crate::observe::probe::{self, Depth};
use crate::plan::{self, Action, Origin};
use crate::verify;

/// How long the candidate may stay unready without reducing its lag.
const STALLED: Duration = Duration::from_secs(120);

/// The interval between progress messages.
const REPORT: Duration = Duration::from_secs(5);

/// Returns the replica to switch over to, once it has caught up and has the permanent slots. In the synchronous modes Patroni accepts
/// any lag, but clients cannot write until the new leader has replayed its backlog.
pub(super) async fn wait_until_ready(
    run: &Run<'_>,
    action: &Action,
    leader: &NodeName,
    requested: Option<&NodeName>,
    state: ClusterState,
) -> Result<NodeName, ApplyError> {
    let cluster = run.context.cluster;
    let until = msg!("a replica to be ready for the switchover");
    let obstacles = state.obstacles.clone();
    // The caller's state has neither the slots nor the collations, on which the choice of a candidate for the routes depends.
    let observed = run.observation.cluster_state.databases.get(leader);
    let has_slots = !cluster.postgresql.slots.is_empty()
        || observed.is_some_and(|database| !postgresql::undeclared_slots(cluster, database).is_empty());
    let mut first_state = (!has_slots && cluster.haproxy.routes.is_empty()).then_some(state);
    let mut least_lag = u64::MAX;
    let last = poll(STALLED, Pace::Adaptive, async |timer| {
        let mut state = match first_state.take() {
            Some(state) => state,
            None => state_with_slots(run).await,
        };
        // The polled state has neither of these. `apply` has cleared the runtime state that it observed.
        state.obstacles.clone_from(&obstacles);
        if action.origin == Origin::Operator {
            state.runtime.clone_from(&run.observation.cluster_state.runtime);
        }
        if state.leader.as_ref().is_some_and(|now| now != leader) {
            return Err(ApplyError::Moved(msg!("{leader} is no longer the leader")));
        }
        let candidate = requested
            .or_else(|| plan::named_candidate(cluster, &state, action))
            .or_else(|| plan::candidate_for_routes(cluster, &state, leader))
            .or_else(|| plan::candidate(cluster, &state, leader));
        let mut missing: Vec<Finding> = match candidate {
            Some(candidate) => {
                [plan::not_ready(cluster, &state, leader, candidate), plan::promotion_refusals(&state, candidate)]
                    .concat()
            }
            None => vec![plan::no_candidate(leader)],
        };
        missing.retain(|finding| candidate.is_none() || !run.context.ignored.contains(finding.id));
        if let Some(candidate) = candidate.filter(|_| missing.is_empty()) {
            return Ok(Attempt::Done(Ok(candidate.clone())));
        }
        if let Some(lag) = candidate.and_then(|name| state.lag.get(name)).filter(|lag| **lag < least_lag) {
            least_lag = *lag;
            timer.reset();
        }
        if timer.report_due(REPORT) {
            timer.report(run.events, &until, &missing);
        }
        state::wake_patroni(run, None).await;
        Ok(Attempt::Pending(Err(missing)))
    });
    last.await?.map_err(|missing| ApplyError::HealthWait {
        until,
        seconds: STALLED.as_secs(),
        missing,
        journal: String::new(),
    })
}

async fn state_with_slots(run: &Run<'_>) -> ClusterState {
    let probes = probe::ask(run.context, run.fleet, Depth::Database).await;
    verify::cluster_state(run.context.cluster, &probes)
}
