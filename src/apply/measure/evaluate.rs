//! Computes the figures of a drill from the samples of all nodes.

use std::collections::BTreeSet;

use super::phases::split;
use super::recording::{GAP_MS, Recording, join, overlap, overlaps, steady_periods};
use crate::health::drill::{Measurement, NodeSpan, Span, Timeline, WriterMeasurement};
use crate::protocol::SampledServer;

/// A node whose test commits are further apart does not count as writable in between.
const HANG_MS: i64 = 1000;

/// Evaluates a drill. `client` is the one of `recordings` that ran the client, and `stored` has the numbers of the client's rows on
/// the leader.
pub(super) fn evaluate(client: &Recording, recordings: &[Recording], stored: &BTreeSet<u64>) -> Measurement {
    let samples = &client.samples;
    let writes: Vec<i64> = samples.writes.iter().map(|(time, _)| *time).collect();
    let successes = || writes.iter().chain(&samples.reads).copied();
    let span = Span { from_ms: successes().fold(0, i64::min), to_ms: successes().fold(samples.ended_ms, i64::max) };
    let outage = longest_gap(&writes, span.to_ms);
    let of_nodes = |periods: &dyn Fn(&Recording) -> Vec<Span>| {
        let mut all = Vec::new();
        for recording in recordings {
            let inside = periods(recording).into_iter().filter_map(|period| overlap(period, span));
            all.extend(inside.map(|span| NodeSpan { node: recording.node.clone(), span }));
        }
        all.sort_by_key(|one| one.span.from_ms);
        all
    };
    let running_as = |role: SampledServer| of_nodes(&|one| one.periods(&one.samples.server, |state| *state == role));
    let rows = || samples.writes.iter().chain(&samples.pooled_writes).chain(&samples.direct_writes);
    Measurement {
        client: client.node.clone(),
        write_outage_ms: outage.length_ms(),
        // The recorder does not start before a read has succeeded, unless the replica port is not measured.
        read_outage_ms: (!samples.reads.is_empty()).then(|| longest_gap(&samples.reads, span.to_ms).length_ms()),
        pooled: further_writer(&samples.pooled_writes, &samples.pooled_errors, span),
        direct: further_writer(&samples.direct_writes, &samples.direct_errors, span),
        acknowledged_rows: rows().count() as u64,
        lost_rows: rows().filter(|(_, number)| !stored.contains(number)).count() as u64,
        two_writable: two_writable(recordings),
        phases: (outage.length_ms() > GAP_MS.unsigned_abs()).then(|| split(outage, recordings)),
        timeline: Timeline {
            span,
            writes: steady_periods(writes.iter().copied()),
            reads: steady_periods(samples.reads.iter().copied()),
            primaries: running_as(SampledServer::Primary),
            standbys: running_as(SampledServer::Standby),
            vip_holders: of_nodes(&Recording::vip_periods),
        },
    }
}

/// Evaluates the session through PgBouncer or the one without a proxy. Returns `None` if the client had no such session.
fn further_writer(writes: &[(i64, u64)], errors: &[i64], span: Span) -> Option<WriterMeasurement> {
    let times: Vec<i64> = writes.iter().map(|(time, _)| *time).collect();
    (!times.is_empty()).then(|| WriterMeasurement {
        write_outage_ms: longest_gap(&times, span.to_ms).length_ms(),
        errors: errors.iter().filter(|time| **time >= 0).count() as u64,
        writes: steady_periods(times.iter().copied()).into_iter().filter_map(|period| overlap(period, span)).collect(),
    })
}

/// Returns the longest time without a success that ends after the fault. The last one lasts until `end_ms`.
fn longest_gap(times: &[i64], end_ms: i64) -> Span {
    let ends = times.iter().skip(1).copied().chain([end_ms]);
    let gaps = times.iter().zip(ends).map(|(from_ms, to_ms)| Span { from_ms: *from_ms, to_ms });
    let longest = gaps.filter(|gap| gap.to_ms > 0).max_by_key(|gap| gap.length_ms());
    longest.unwrap_or(Span { from_ms: 0, to_ms: end_ms.max(0) })
}

/// Returns the periods in which a node was certainly writable: from an acknowledgement until a later commit was sent that was
/// acknowledged too.
fn writable_periods(recording: &Recording) -> Vec<Span> {
    let series = recording.samples.commits.chunk_by(|earlier, later| later.1.saturating_sub(earlier.1) <= HANG_MS);
    let periods = series.filter_map(|commits| Some(Span { from_ms: commits.first()?.1, to_ms: commits.last()?.0 }));
    periods.filter(|period| period.from_ms < period.to_ms).collect()
}

/// Returns the periods in which two nodes were writable for longer than the errors of their clocks can explain.
fn two_writable(recordings: &[Recording]) -> Vec<Span> {
    let writable: Vec<(Vec<Span>, i64)> = recordings.iter().map(|one| (writable_periods(one), one.error_ms)).collect();
    let mut found = Vec::new();
    for (index, (periods, error_ms)) in writable.iter().enumerate() {
        for (others, other_error_ms) in writable.iter().skip(index + 1) {
            let uncertain_ms = (error_ms + other_error_ms).unsigned_abs();
            found.extend(overlaps(periods, others).into_iter().filter(|both| both.length_ms() > uncertain_ms));
        }
    }
    found.sort_by_key(|span| span.from_ms);
    join(found, 0)
}
