//! The statements that the terminal summary and the HTML page have in common.

use crate::cluster::Durability;
use crate::health::drill::{Drill, DrillReport, DrillResult, Measurement, OutagePhases, UnfinishedDrill};
use crate::health::{Finding, Level};
use crate::message::{Message, Phrase, msg, phrase, plural};
use crate::report::findings::rows;

/// The cases that no drill covers.
pub(super) const LIMITS: [Phrase; 5] = [
    phrase!("the application's own drivers and connection pools"),
    phrase!("power loss"),
    phrase!("disk faults"),
    phrase!("several faults at once"),
    phrase!("restores from backups"),
];

/// Formats a measured time to the millisecond, so that the phases add up and a missed budget is never rounded away.
pub(super) fn seconds(ms: u64) -> Message {
    msg!("{number} s", number = format!("{}.{:03}", ms / 1000, ms % 1000))
}

/// Formats a time without trailing zeros, such as a budget or a mark on an axis.
pub(super) fn short_seconds(ms: i128) -> Message {
    let sign = if ms < 0 { "-" } else { "" };
    let exact = format!("{sign}{}.{:03}", ms.unsigned_abs() / 1000, ms.unsigned_abs() % 1000);
    msg!("{number} s", number = exact.trim_end_matches('0').trim_end_matches('.'))
}

/// Formats a time that was found by polling, to a tenth of a second.
pub(super) fn rough_seconds(ms: u64) -> Message {
    let tenths = ms.saturating_add(50) / 100;
    msg!("{number} s", number = format!("{}.{}", tenths / 10, tenths % 10))
}

/// Returns the level and the headline of a whole run.
pub(super) fn verdict(report: &DrillReport) -> (Level, Message) {
    let (cluster, total) = (&report.cluster, report.results.len());
    let failed = report.results.iter().filter(|result| !result.passed(report.max_outage_ms)).count();
    if let Some(UnfinishedDrill { drill, .. }) = &report.unfinished {
        let (passed, total) = (total - failed, total + 1);
        (Level::Down, msg!("{drill} did not finish on {cluster}; drills passed: {passed} of {total}"))
    } else if total == 0 {
        (Level::Degraded, msg!("No drill was run on {cluster}"))
    } else if failed == 0 && report.stopped.is_some() {
        (Level::Degraded, msg!("The run on {cluster} stopped early; drills passed until then: {total}"))
    } else if failed == 0 {
        (Level::Ok, plural!(total, "{cluster} passed {count} drill", "{cluster} passed {count} drills"))
    } else {
        let headline =
            plural!(total, "{cluster} failed {failed} of {count} drill", "{cluster} failed {failed} of {count} drills");
        (Level::Down, headline)
    }
}

/// Returns the level of one drill, and the word for it.
pub(super) fn outcome(report: &DrillReport, result: &DrillResult) -> (Level, Message) {
    if result.passed(report.max_outage_ms) { (Level::Ok, msg!("passed")) } else { (Level::Down, msg!("FAILED")) }
}

/// States the budget.
pub(super) fn budget(report: &DrillReport) -> Message {
    report.max_outage_ms.map_or_else(
        || msg!("No budget was set for the write outage."),
        |ms| msg!("The budget for each write outage was {budget}.", budget = short_seconds(ms.into())),
    )
}

pub(super) fn read_outage(result: &DrillResult) -> Message {
    result.measurement.read_outage_ms.map_or_else(|| msg!("not measured"), seconds)
}

/// Describes what the client of PgBouncer noticed.
pub(super) fn pooled(pooled: &crate::health::drill::WriterMeasurement) -> Message {
    plural!(
        pooled.errors,
        "through PgBouncer: {count} error, longest wait {wait}",
        "through PgBouncer: {count} errors, longest wait {wait}",
        wait = seconds(pooled.write_outage_ms)
    )
}

/// Describes what the client without a proxy noticed.
pub(super) fn direct(direct: &crate::health::drill::WriterMeasurement) -> Message {
    msg!("without a proxy: write outage {outage}", outage = seconds(direct.write_outage_ms))
}

pub(super) fn redundancy(result: &DrillResult) -> Message {
    result.redundancy_ms.map_or_else(|| msg!("not restored"), rough_seconds)
}

/// Returns the total time with two writable nodes, or `None` if there never were two.
pub(super) fn two_writable(measurement: &Measurement) -> Option<Message> {
    measurement.two_writable.iter().map(|span| span.length_ms()).reduce(u64::saturating_add).map(seconds)
}

/// Describes the lost rows and the time with two writable nodes, if there were any.
fn data_failures(report: &DrillReport, measurement: &Measurement) -> Vec<Message> {
    let mut reasons = Vec::new();
    if measurement.lost_rows > 0 {
        let lost = plural!(
            measurement.lost_rows,
            "{count} of {total} acknowledged rows was lost.",
            "{count} of {total} acknowledged rows were lost.",
            total = measurement.acknowledged_rows
        );
        let cause = (report.durability == Durability::Async)
            .then(|| msg!("With `durability: async`, a commit does not wait for a standby."));
        reasons.push(Message::sentences([lost].into_iter().chain(cause)));
    }
    if let Some(time) = two_writable(measurement) {
        reasons.push(msg!("Two nodes acknowledged commits at the same time, for {time}."));
    }
    reasons
}

/// Returns what is known about a drill that did not finish.
pub(super) fn unfinished(report: &DrillReport, drill: &UnfinishedDrill) -> Vec<Message> {
    let mut facts = vec![msg!(
        "The fault began on {node} at {time}, and the run stopped before the recovery was confirmed.",
        node = drill.node,
        time = drill.started
    )];
    match &drill.measurement {
        Some(measurement) => facts.extend(data_failures(report, measurement)),
        None => facts.push(msg!("It is unknown whether acknowledged rows were lost.")),
    }
    facts.push(msg!("Run `quorate verify` to check the cluster."));
    facts
}

/// Returns the reasons why a drill failed, the most serious one first. A drill that passed has none.
pub(super) fn failures(report: &DrillReport, result: &DrillResult) -> Vec<Message> {
    let measurement = &result.measurement;
    let mut reasons = data_failures(report, measurement);
    if let Some(ms) = report.max_outage_ms.filter(|_| result.exceeds(report.max_outage_ms)) {
        reasons.push(msg!(
            "The write outage of {outage} exceeded the budget of {budget}.",
            outage = seconds(measurement.longest_write_outage_ms()),
            budget = short_seconds(ms.into())
        ));
    }
    if !result.has_reacted() {
        reasons.push(msg!("The cluster did not recover in time while the fault was in place."));
    }
    if result.redundancy_ms.is_none() {
        reasons.push(msg!("The cluster did not become healthy again."));
    }
    reasons
}

/// Returns the findings that remained after a drill, each with a line that describes it.
pub(super) fn remaining(findings: &[Finding]) -> Vec<(&Finding, Message)> {
    let mut found = rows(findings.iter().filter(|finding| finding.level != Level::Ok));
    for (finding, line) in &mut found {
        *line = msg!("{id} ({subjects}): {text}", id = finding.id, subjects = *line, text = finding.text);
    }
    found
}

/// One of the four parts of a write outage.
pub(super) struct Part {
    pub(super) name: Message,
    pub(super) meaning: Message,
    pub(super) ms: u64,
}

/// Returns the parts of a write outage in the order of time.
pub(super) fn parts(phases: OutagePhases) -> [Part; 4] {
    [
        (msg!("detection"), msg!("until the cluster reacted to the fault"), phases.detection_ms),
        (msg!("promotion"), msg!("until a primary could commit"), phases.promotion_ms),
        (msg!("routing"), msg!("until the entry address routed to that primary"), phases.routing_ms),
        (msg!("reconnection"), msg!("until the client's next write was acknowledged"), phases.reconnection_ms),
    ]
    .map(|(name, meaning, ms)| Part { name, meaning, ms })
}

/// Returns the drills that did not run. Drills with the same reason are grouped.
pub(super) fn untested(report: &DrillReport) -> Vec<(Vec<Drill>, &Message)> {
    let mut groups: Vec<(Vec<Drill>, &Message)> = Vec::new();
    for skipped in &report.untested {
        match groups.iter_mut().find(|(_, reason)| **reason == skipped.reason) {
            Some((drills, _)) => drills.push(skipped.drill),
            None => groups.push((vec![skipped.drill], &skipped.reason)),
        }
    }
    groups
}
