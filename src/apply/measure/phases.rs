//! Divides a write outage into detection, promotion, routing and reconnection.

use super::recording::{GAP_MS, Recording, overlaps, steady_periods};
use crate::cluster::NodeName;
use crate::health::drill::{OutagePhases, Span};
use crate::protocol::SampledMember;

/// Returns the parts of an outage. Each boundary is kept between the previous one and the end, so the parts add up to the outage.
pub(super) fn split(outage: Span, recordings: &[Recording]) -> OutagePhases {
    let Span { from_ms: start, to_ms: end } = outage;
    // If two nodes are writable, the one that was promoted last is the leader.
    let primary = recordings.iter().filter_map(|one| Some((one, writable_since(one, end)?))).max_by_key(|(_, at)| *at);
    let (reacted, promoted) = match primary {
        // The primary could commit all the time, so the fault was on the way to it.
        Some((_, since)) if since <= start => {
            let moved = first_vip_change(recordings, outage).unwrap_or(start);
            (moved, moved)
        }
        Some((node, since)) => {
            // Without a promotion or a restart, commits waited for a synchronous standby, or stalled briefly before the VIP moved.
            let resumed = first_vip_change(recordings, outage).map_or(since, |moved| moved.max(since));
            reaction(node, start).map_or((resumed, resumed), |reacted| (reacted.min(since), since))
        }
        None => (recordings.iter().filter_map(|one| reaction(one, start)).min().unwrap_or(end), end),
    };
    let routed = primary.and_then(|(one, _)| routed_since(recordings, &one.node, end)).unwrap_or(end);
    let mut position = start;
    let mut until = |boundary: i64| {
        let from_ms = position;
        position = boundary.min(end).max(from_ms);
        position.abs_diff(from_ms)
    };
    OutagePhases {
        detection_ms: until(reacted),
        promotion_ms: until(promoted),
        routing_ms: until(routed),
        reconnection_ms: until(end),
    }
}

/// Returns the start of the first period that includes `time`. A sampler sees a change later than the client, and may have been
/// stopped just before it.
fn since(periods: &[Span], time: i64) -> Option<i64> {
    let includes = |period: &&Span| period.from_ms <= time + GAP_MS && period.to_ms >= time - GAP_MS;
    let exact = periods.iter().filter(includes).find(|period| period.to_ms >= time);
    exact.or_else(|| periods.iter().rfind(includes)).map(|period| period.from_ms)
}

/// Returns since when a node has acknowledged commits without an outage, if it does so at `time`.
fn writable_since(recording: &Recording, time: i64) -> Option<i64> {
    since(&steady_periods(recording.samples.commits.iter().map(|(_, acknowledged)| *acknowledged)), time)
}

/// Returns when a node's Patroni first took the leader lock, or began to restart the primary, after `start`.
fn reaction(recording: &Recording, start: i64) -> Option<i64> {
    let known = recording.samples.member.iter().filter(|(_, state)| *state != SampledMember::Unknown);
    let mut changes = known.clone().zip(known.skip(1));
    changes.find_map(|((_, before), (time, after))| {
        (*time >= start && before != after && *after != SampledMember::Follower).then_some(*time)
    })
}

/// Returns when the VIP was first released or taken during the outage. An isolated node may never release it.
fn first_vip_change(recordings: &[Recording], outage: Span) -> Option<i64> {
    let changes = recordings.iter().flat_map(|one| one.samples.vip.iter().skip(1)).map(|(time, _)| *time);
    changes.filter(|time| (outage.from_ms..=outage.to_ms).contains(time)).min()
}

/// Returns since when the entry address has routed to the primary and to no other node, if it does so at `time`.
fn routed_since(recordings: &[Recording], primary: &NodeName, time: i64) -> Option<i64> {
    let routing = |one: &Recording| {
        one.periods(&one.samples.routes, |servers| matches!(servers.as_slice(), [only] if only == primary.as_str()))
    };
    if recordings.iter().all(|one| one.samples.vip.is_empty()) {
        // A client or a balancer can use any proxy.
        return recordings.iter().filter_map(|one| since(&routing(one), time)).min();
    }
    // If an isolated node still holds the VIP, the clients reach the node that took it last.
    recordings.iter().filter_map(|one| since(&overlaps(&routing(one), &one.vip_periods()), time)).max()
}
