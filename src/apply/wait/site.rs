//! Waits until a standby site follows the active one.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use tokio::time::Instant;

use super::progress::Progress;
use super::{causes, state};
use crate::apply::error::ApplyError;
use crate::apply::poll::{Attempt, Pace, ensure_hosts_held, poll};
use crate::apply::run::Run;
use crate::apply::step::waiting_for;
use crate::cluster::{NodeName, NodeRole};
use crate::component::checks::site::{REPLICATION, replication};
use crate::health::{ClusterState, Finding, Level, WalPosition};
use crate::message::msg;
use crate::observe::probe::{self, Depth};
use crate::verify;

/// Waits until the members on all connected hosts of a standby site stream. It fails only if the leader does not, because a health check
/// says more about a replica. `restart` is called at most once for each member; see [`Stalls`].
pub(crate) async fn streaming(
    run: &Run<'_>,
    restart: impl AsyncFn(&NodeName) -> Result<(), ApplyError>,
) -> Result<(), ApplyError> {
    let cluster = run.context.cluster;
    let until = msg!("{site} to stream from the active site", site = cluster.site_name());
    let (limit, mut progress) = (2 * state::loop_limit(run), SiteProgress::new());
    let mut stalls = Stalls::new(2 * state::loop_wait(run) + Duration::from_secs(10));
    let last = poll(limit, Pace::Adaptive, async |timer| {
        let state = query(run).await;
        if site_streams(&state, run.fleet.with_role(NodeRole::Database).map(|host| &host.name)) {
            return Ok(Attempt::Done(state.sites));
        }
        ensure_hosts_held(run.fleet, &until)?;
        if let Some(node) = stalls.next(&state, Instant::now()) {
            restart(&node).await?;
            timer.reset();
        }
        let sites = state.sites.clone();
        if progress.update(state) {
            timer.extend();
        } else {
            state::wake_patroni(run, None).await;
        }
        Ok(Attempt::Pending(sites))
    });
    let wait = async {
        let sites = last.await?;
        if sites.as_ref().is_some_and(|sites| sites.own.is_streaming) {
            return Ok(());
        }
        let (until, missing) = (until.clone(), sites.as_ref().and_then(replication).into_iter().collect());
        let error = ApplyError::HealthWait { until, seconds: limit.as_secs(), missing, journal: String::new() };
        Err(Box::pin(causes::explain(run, error)).await)
    };
    run.events.step("", waiting_for(&until), Box::pin(wait)).await
}

/// Waits for the standby site if it streamed before the run and `findings` say that it no longer does, as after a change of the leader.
/// Returns whether it streams again, so that these findings are out of date.
pub(super) async fn has_reconnected(run: &Run<'_>, findings: &[Finding]) -> Result<bool, ApplyError> {
    let is_good = |finding: &Finding| finding.level == Level::Ok;
    let of_stream = |findings: &[Finding]| findings.iter().find(|finding| finding.id == REPLICATION).map(is_good);
    if of_stream(&run.observation.health) != Some(true) || of_stream(findings) != Some(false) {
        return Ok(false);
    }
    poll(state::loop_limit(run), Pace::Adaptive, async |_| {
        let is_back = query(run).await.sites.as_ref().and_then(replication).as_ref().is_some_and(is_good);
        Ok(Attempt::done_if(is_back, is_back))
    })
    .await
}

/// Returns the state of the cluster with that of both sites, which the frequent queries leave out.
async fn query(run: &Run<'_>) -> ClusterState {
    verify::cluster_state(run.context.cluster, &probe::ask(run.context, run.fleet, Depth::Database).await)
}

/// Returns whether the standby leader and these members stream. Until one of them is elected, all of them can stream from the other site.
fn site_streams<'a>(state: &ClusterState, mut members: impl Iterator<Item = &'a NodeName>) -> bool {
    leader_streams(state) && members.all(|node| streams(state, node))
}

fn leader_streams(state: &ClusterState) -> bool {
    state.sites.as_ref().is_some_and(|sites| sites.own.is_streaming)
}

fn streams(state: &ClusterState, node: &NodeName) -> bool {
    if state.leader.as_ref() == Some(node) { leader_streams(state) } else { state.streaming.contains(node) }
}

/// Finds the members that have replayed all their WAL and do not stream.
///
/// Patroni decides on a rewind when it starts, from the position in `pg_control`. After a crash that position is old, so a member can replay
/// past the fork without Patroni noticing. A clean restart corrects the position, and Patroni then rewinds the member.
struct Stalls {
    patience: Duration,
    /// The position of each member that runs without streaming, and the time at which it reached that position.
    idle: BTreeMap<NodeName, (WalPosition, Instant)>,
    restarted: BTreeSet<NodeName>,
}

impl Stalls {
    const fn new(patience: Duration) -> Self {
        Self { patience, idle: BTreeMap::new(), restarted: BTreeSet::new() }
    }

    /// Records the current state, and returns a member that needs its restart now.
    fn next(&mut self, state: &ClusterState, now: Instant) -> Option<NodeName> {
        let is_busy = |node| state.starting.contains(node) || state.copying.contains(node) || streams(state, node);
        let idle = state.wal_end.iter().filter(|(node, _)| !is_busy(node) && !self.restarted.contains(*node));
        let idle = idle.map(|(node, position)| {
            let unchanged = self.idle.get(node).filter(|(earlier, _)| earlier == position);
            (node.clone(), unchanged.copied().unwrap_or((*position, now)))
        });
        self.idle = idle.collect();
        let (node, _) = self.idle.iter().find(|(_, (_, since))| now - *since > self.patience)?;
        self.restarted.insert(node.clone());
        Some(node.clone())
    }
}

/// The progress of a site that does not stream yet.
struct SiteProgress {
    members: Progress,
    least_lag: u64,
}

impl SiteProgress {
    fn new() -> Self {
        Self { members: Progress::new(), least_lag: u64::MAX }
    }

    /// Returns whether a member is being rewound, copied or started, or the site is closer to the active one than ever before.
    fn update(&mut self, mut state: ClusterState) -> bool {
        let lag = state.sites.as_ref().and_then(|sites| sites.lag_bytes).unwrap_or(u64::MAX);
        let is_closer = lag < self.least_lag;
        self.least_lag = self.least_lag.min(lag);
        // A site that cannot stream replays the archive forever, so replay alone is not progress.
        state.replaying.clear();
        self.members.update(&state, |_| true) || is_closer
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::health::{SiteState, Sites};

    #[test]
    fn a_site_does_not_stream_before_it_has_a_standby_leader() {
        let members = ["db01", "db02"].map(|name| NodeName::new(name).unwrap());
        let sites = |is_streaming| {
            Some(Sites::new(SiteState { is_streaming, ..SiteState::default() }, SiteState::default(), 0))
        };
        let electing = ClusterState { streaming: members.clone().into(), sites: sites(false), ..Default::default() };
        assert!(!site_streams(&electing, members.iter()));
        let elected = ClusterState { leader: Some(members[1].clone()), sites: sites(true), ..electing };
        assert!(site_streams(&elected, members.iter()));
    }

    #[test]
    fn a_member_is_restarted_once_when_it_neither_streams_nor_replays() {
        let node = NodeName::new("db04").unwrap();
        let only = || BTreeSet::from([node.clone()]);
        let at = |lsn| ClusterState {
            wal_end: [(node.clone(), WalPosition { timeline: 1, lsn })].into(),
            ..ClusterState::default()
        };
        let (mut stalls, mut now) = (Stalls::new(Duration::from_secs(15)), Instant::now());
        for (state, is_restarted) in [
            (at(1), false),
            (at(2), false),
            (ClusterState { streaming: only(), ..at(2) }, false),
            (at(2), false),
            (ClusterState { starting: only(), ..at(2) }, false),
            (at(2), false),
            (ClusterState { leader: Some(node.clone()), ..at(2) }, true),
            (at(2), false),
            (at(2), false),
        ] {
            now += Duration::from_secs(20);
            assert_eq!(stalls.next(&state, now).is_some(), is_restarted, "{state:?}");
        }
    }

    #[test]
    fn a_rewind_or_a_shrinking_lag_is_progress_and_endless_replay_is_not() {
        let node = NodeName::new("db04").unwrap();
        let replaying = |lsn, lag| {
            let mut sites = Sites::new(SiteState::default(), SiteState::default(), 0);
            sites.lag_bytes = Some(lag);
            let replaying = [(node.clone(), WalPosition { timeline: 1, lsn })].into();
            ClusterState { sites: Some(sites), replaying, ..ClusterState::default() }
        };
        let mut progress = SiteProgress::new();
        for (state, progressed) in [
            (ClusterState::default(), false),
            (ClusterState { starting: [node.clone()].into(), ..ClusterState::default() }, true),
            (replaying(10, 900), true),
            (replaying(20, 100), true),
            (replaying(30, 500), false),
            (replaying(40, 100), false),
        ] {
            assert_eq!(progress.update(state.clone()), progressed, "{state:?}");
        }
    }
}
