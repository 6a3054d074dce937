//! Predicts whether Patroni would promote a replica. The conditions follow `is_healthiest_node` in Patroni's `ha.py`.

use serde_json::Value;

use super::own::{LocalStatus, NEAR, own};
use super::view;
use crate::cluster::{Cluster, Durability, NodeName};
use crate::health::{Answers, ClusterState, Probe, Role};
use crate::message::{Phrase, phrase};

/// Returns `maximum_lag_on_failover` for the dynamic configuration.
///
/// Patroni applies this limit in every mode. A synchronous standby has every acknowledged commit, but a bulk load can put it far
/// behind the primary's WAL position. So the limit is disabled in the synchronous modes.
pub(super) fn maximum_lag(cluster: &Cluster) -> u64 {
    if cluster.durability == Durability::Async { cluster.patroni.maximum_lag_on_failover } else { 1 << 50 }
}

/// Returns how many nodes can fail before no node can become the leader, and the reason for that limit.
pub(super) fn failures_left(cluster: &Cluster, answers: &Answers<'_>, state: &ClusterState) -> (i64, Phrase) {
    const NO_CANDIDATE: Phrase = phrase!("no replica is eligible for promotion");
    let durability = state.durability(cluster);
    let synchronous = durability != Durability::Async;
    let members: Vec<(&NodeName, &Probe, LocalStatus)> =
        answers.iter().filter_map(|(name, probe)| Some((*name, *probe, own(probe)?))).collect();
    let has_leader = members.iter().any(|(.., own)| own.role == Role::Leader && own.works());
    let none = if has_leader { 0 } else { -1 };
    if state.leader.as_ref().is_some_and(|leader| state.blocked_apis.contains(leader)) {
        return (none, phrase!("the leader's REST API is blocked, and NO FAILOVER will happen"));
    }
    if state.paused {
        return (none, phrase!("automatic failover is disabled while the cluster is paused"));
    }
    // Without a leader, no replica streams.
    let is_running = |own: &LocalStatus| matches!(own.state.as_str(), "running" | "streaming" | "in archive recovery");
    let standbys = members.iter().filter(|(.., own)| {
        own.role != Role::Leader
            && (own.works() || (!has_leader && is_running(own)))
            && (!synchronous || own.role != Role::Replica)
    });
    let timeline = members.iter().filter_map(|(.., own)| own.timeline).max().max(state.last_timeline.map(Into::into));
    let candidates = standbys.clone().filter(|(name, probe, own)| {
        let lacks_watchdog = probe.patroni.ok().is_some_and(|http| http.body.get("watchdog_failed").is_some());
        !lacks_watchdog
            && own.timeline.is_none_or(|own| Some(own) == timeline)
            && cluster.node(name).is_some_and(|node| !node.tags.nofailover)
            && !exceeds_maximum_lag(cluster, answers, state, name)
    });
    let most = if synchronous { i64::from(cluster.patroni.synchronous_node_count) } else { i64::MAX };
    match i64::try_from(candidates.count()).unwrap_or(i64::MAX).min(most) {
        0 => (none, NO_CANDIDATE),
        _ if !has_leader && durability.is_quorum() && standbys.count() < votes_needed(cluster) => (
            none,
            phrase!(
                "the cluster has no leader, and Patroni may be unable to promote a replica until more quorum standbys are running"
            ),
        ),
        _ if !has_leader => {
            (none, phrase!("the cluster has no leader; Patroni should promote a replica within a minute"))
        }
        // The new leader needs a standby too.
        _ if durability.is_strict() && state.sync_candidates(cluster).count() < 2 => {
            (0, phrase!("commits would be blocked for lack of a synchronous standby"))
        }
        candidates => (candidates, NO_CANDIDATE),
    }
}

/// Returns how many quorum standbys must respond so that one of them is certain to have every commit.
fn votes_needed(cluster: &Cluster) -> usize {
    let voters = cluster.database_nodes().filter(|node| !node.tags.nosync).count().saturating_sub(1);
    (voters + 1).saturating_sub(usize::try_from(cluster.patroni.synchronous_node_count).unwrap_or(usize::MAX))
}

/// Returns whether Patroni would reject a replica for its lag. The limit in the DCS counts, because it may differ from the inventory.
fn exceeds_maximum_lag(cluster: &Cluster, answers: &Answers<'_>, state: &ClusterState, name: &NodeName) -> bool {
    let live = state.settings.as_ref().and_then(|settings| settings.get("maximum_lag_on_failover"));
    let limit = live.and_then(Value::as_u64).unwrap_or_else(|| maximum_lag(cluster));
    // Patroni compares the replica with the position that the leader published last.
    let published = view::published_position(answers).zip(state.wal_end.get(name));
    let lag = published.map(|(leader, replica)| leader.saturating_sub(replica.lsn));
    // The leader will publish its current position soon. The nodes are not queried at the same instant, hence the margin.
    let current = state.lacks.get(name);
    let lag = lag.max(view::listed_lag(answers, name).filter(|_| current.is_none()));
    lag.is_some_and(|lag| lag > limit) || current.is_some_and(|lag| *lag > limit.saturating_add(NEAR))
}
