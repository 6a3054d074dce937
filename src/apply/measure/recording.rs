//! The samples of one node on the drill's time axis, and the periods that they show.

use super::clock::Offset;
use crate::cluster::NodeName;
use crate::health::drill::Span;
use crate::protocol::Samples;

/// A longer time between two successes is an outage.
pub(super) const GAP_MS: i64 = 250;

/// The samples of one node. All times are milliseconds after the fault.
#[derive(Debug, Clone)]
pub(super) struct Recording {
    pub(super) node: NodeName,
    /// The largest possible error of the times.
    pub(super) error_ms: i64,
    pub(super) samples: Samples,
}

impl Recording {
    /// Converts the times of a host. `fault_ms` is the time of the fault on the control machine's clock.
    pub(super) fn new(node: NodeName, mut samples: Samples, offset: Offset, fault_ms: i64) -> Self {
        let Samples {
            ended_ms,
            writes,
            reads,
            pooled_writes,
            pooled_errors,
            direct_writes,
            direct_errors,
            commits,
            server,
            member,
            routes,
            vip,
        } = &mut samples;
        let times = std::iter::once(ended_ms)
            .chain(writes.iter_mut().chain(pooled_writes).chain(direct_writes).map(|(time, _)| time))
            .chain(reads.iter_mut().chain(pooled_errors).chain(direct_errors))
            .chain(commits.iter_mut().flat_map(|(sent, acknowledged)| [sent, acknowledged]))
            .chain(server.iter_mut().map(|(time, _)| time))
            .chain(member.iter_mut().map(|(time, _)| time))
            .chain(routes.iter_mut().map(|(time, _)| time))
            .chain(vip.iter_mut().map(|(time, _)| time));
        for time in times {
            *time = time.saturating_sub(offset.ahead_ms + fault_ms);
        }
        Self { node, error_ms: offset.error_ms, samples }
    }

    /// Returns the periods in which one of this node's lists of states had a wanted state.
    pub(super) fn periods<T>(&self, states: &[(i64, T)], is_wanted: impl Fn(&T) -> bool) -> Vec<Span> {
        let ends = states.iter().skip(1).map(|(time, _)| *time).chain([self.samples.ended_ms]);
        let wanted = states.iter().zip(ends).filter(|((_, state), _)| is_wanted(state));
        join(wanted.map(|((from_ms, _), end)| Span { from_ms: *from_ms, to_ms: end.max(*from_ms) }), 0)
    }

    /// Returns the periods in which the node held the VIP.
    pub(super) fn vip_periods(&self) -> Vec<Span> {
        self.periods(&self.samples.vip, |holds| *holds)
    }
}

/// Joins the periods that are at most `gap_ms` apart. They must be ordered by their start.
pub(super) fn join(spans: impl IntoIterator<Item = Span>, gap_ms: i64) -> Vec<Span> {
    let mut joined: Vec<Span> = Vec::new();
    for span in spans {
        match joined.last_mut() {
            Some(last) if span.from_ms.saturating_sub(last.to_ms) <= gap_ms => last.to_ms = last.to_ms.max(span.to_ms),
            _ => joined.push(span),
        }
    }
    joined
}

/// Returns the periods in which successes followed each other without an outage.
pub(super) fn steady_periods(times: impl IntoIterator<Item = i64>) -> Vec<Span> {
    join(times.into_iter().map(|time| Span { from_ms: time, to_ms: time }), GAP_MS)
}

/// Returns the time that two periods have in common.
pub(super) fn overlap(one: Span, other: Span) -> Option<Span> {
    let (from_ms, to_ms) = (one.from_ms.max(other.from_ms), one.to_ms.min(other.to_ms));
    (from_ms <= to_ms).then_some(Span { from_ms, to_ms })
}

/// Returns the times that two lists of periods have in common.
pub(super) fn overlaps(some: &[Span], others: &[Span]) -> Vec<Span> {
    some.iter().flat_map(|one| others.iter().filter_map(|other| overlap(*one, *other))).collect()
}
