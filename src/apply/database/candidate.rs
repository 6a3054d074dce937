//! Waits until a replica is ready for a switchover.

use std::time::Duration;

use tokio::time::Instant;

use crate::apply::{ApplyError, Run};
use crate::cluster::NodeName;
use crate::health::{ClusterState, Finding};
use crate::message::msg;
use crate::observe::probe::{self, Depth};
use crate::observe::{Event, millis, pause_after};
use crate::{plan, verify};

/// How long the candidate may stay unready without reducing its lag.
const STALLED: Duration = Duration::from_secs(120);
/// The interval between progress messages.
const REPORT: Duration = Duration::from_secs(5);

impl Run<'_> {
    /// Returns the replica to switch over to, once it has caught up and has the permanent slots. In the synchronous modes Patroni accepts
    /// any lag, but clients cannot write until the new leader has replayed its backlog.
    pub(crate) async fn ready_candidate(
        &self,
        leader: &NodeName,
        requested: Option<&NodeName>,
        mut state: ClusterState,
    ) -> Result<NodeName, ApplyError> {
        let cluster = self.context.cluster;
        let began = Instant::now();
        let (mut progressed, mut reported, mut least_lag) = (began, began, u64::MAX);
        if !cluster.postgresql.slots.is_empty() {
            state = self.state_with_slots().await;
        }
        loop {
            let asked = Instant::now();
            if state.leader.as_ref().is_some_and(|now| now != leader) {
                return Err(ApplyError::Moved(msg!("{leader} is no longer the leader")));
            }
            let candidate = requested.or_else(|| plan::candidate(cluster, &state, leader));
            let mut missing: Vec<Finding> = match candidate {
                Some(candidate) => plan::not_ready(cluster, &state, leader, candidate),
                None => vec![plan::no_candidate(leader)],
            };
            missing.retain(|finding| candidate.is_none() || !self.context.ignored.contains(finding.id));
            if let Some(candidate) = candidate.filter(|_| missing.is_empty()) {
                return Ok(candidate.clone());
            }
            if let Some(lag) = candidate.and_then(|name| state.lag.get(name)).filter(|lag| **lag < least_lag) {
                (progressed, least_lag) = (asked, *lag);
            }
            let until = msg!("a replica to be ready for the switchover");
            if progressed.elapsed() > STALLED {
                return Err(ApplyError::Gate { until, seconds: STALLED.as_secs(), missing, journal: String::new() });
            }
            if reported.elapsed() > REPORT {
                reported = asked;
                let missing = missing.into_iter().map(|finding| finding.text).collect();
                self.events.send(Event::Waiting { until, missing, ms: millis(began.elapsed()) });
            }
            self.nudge(None).await;
            pause_after(asked).await;
            state = self.state_with_slots().await;
        }
    }

    async fn state_with_slots(&self) -> ClusterState {
        let probes = probe::ask(self.context, self.fleet, &self.observation.hosts, Depth::Database).await;
        verify::cluster_state(self.context.cluster, &probes)
    }
}
