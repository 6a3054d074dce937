//! The results of drills as a table for the terminal.

use std::fmt::Write as _;

use super::text;
use crate::health::drill::{Drill, DrillReport, DrillResult};
use crate::health::{Finding, Level};
use crate::message::{Message, Phrase, ToMessage, msg, phrase};
use crate::report::columns::Table;
use crate::report::findings::to_do;
use crate::report::style::NO_BREAK;
use crate::report::{Style, plain};

/// The headings of the columns. The node is below its row, because its name can have 63 characters.
const HEAD: [Phrase; 6] = [
    phrase!("DRILL"),
    phrase!("RESULT"),
    phrase!("WRITE OUTAGE"),
    phrase!("READ OUTAGE"),
    phrase!("ROWS LOST"),
    phrase!("REDUNDANCY"),
];

/// Returns a table of the drills with the reasons of each failure, the cases that were not tested, and the verdict.
pub fn drill_summary(report: &DrillReport, style: Style) -> String {
    let mut out = String::new();
    if !report.results.is_empty() {
        out.push_str(&table(report, style));
        out.push('\n');
    }
    if let Some(unfinished) = &report.unfinished {
        let heading = msg!("{drill} did not finish", drill = unfinished.drill);
        out.push_str(&paragraph(0, &heading, style, |line| style.bad(line)));
        for fact in text::unfinished(report, unfinished) {
            out.push_str(&paragraph(2, &fact, style, |line| line));
        }
        out.push_str(&remaining(&unfinished.findings, style));
        out.push('\n');
    }
    let _ = writeln!(out, "{}", style.strong(style.translate(msg!("Not tested:"))));
    let skipped = text::untested(report).into_iter().map(|(drills, reason)| {
        // The Japanese comma has no space after it, so a list of ASCII names could not be wrapped.
        let names: Vec<&str> = drills.into_iter().map(Drill::as_str).collect();
        msg!("{drills}: {reason}", drills = names.join(", "))
    });
    for item in skipped.chain([Message::list(text::LIMITS.iter().map(ToMessage::to_message))]) {
        let _ = writeln!(out, "{}", style.hanging(4, &format!("  - {}", plain(&style.translate(item)))));
    }
    out.push('\n');
    if !report.results.is_empty() {
        out.push_str(&paragraph(0, &text::budget(report), style, |line| line));
    }
    let (level, headline) = text::verdict(report);
    out.push_str(&paragraph(0, &headline, style, |line| painted(level, line, style)));
    out
}

fn table(report: &DrillReport, style: Style) -> String {
    let rows = report.results.iter().map(|result| row(report, result, style));
    let mut table = Table::new([HEAD.map(|title| style.translate(title))].into_iter().chain(rows));
    table.figures = &[2, 3, 4, 5];
    let mut lines = table.lines().into_iter();
    let mut out = format!("{}\n", style.strong(lines.next().unwrap_or_default()));
    for (result, line) in report.results.iter().zip(lines) {
        let _ = writeln!(out, "{line}");
        out.push_str(&paragraph(2, &details(result, style), style, |line| style.faint(line)));
        for reason in text::failures(report, result) {
            out.push_str(&paragraph(2, &reason, style, |line| style.bad(line)));
        }
        out.push_str(&remaining(&result.findings, style));
    }
    out
}

/// Returns the findings that remained after a drill, with their remedies.
fn remaining(findings: &[Finding], style: Style) -> String {
    let mut out = String::new();
    for (finding, description) in text::remaining(findings) {
        out.push_str(&paragraph(4, &description, style, |line| line));
        if !finding.remedy.is_empty() {
            out.push_str(&to_do(&finding.remedy, style));
        }
    }
    out
}

fn row(report: &DrillReport, result: &DrillResult, style: Style) -> [String; 6] {
    let (level, outcome) = text::outcome(report, result);
    [
        result.drill.to_string(),
        painted(level, style.translate(outcome), style),
        style.translate(text::seconds(result.measurement.write_outage_ms)),
        style.translate(text::read_outage(result)),
        result.measurement.lost_rows.to_string(),
        style.translate(text::redundancy(result)),
    ]
}

/// Returns the node of the fault, and the parts of the outage that took time.
fn details(result: &DrillResult, style: Style) -> Message {
    let parts = result.measurement.phases.into_iter().flat_map(text::parts).filter(|part| part.ms > 0).map(|part| {
        let figure = format!("{} {}", style.translate(&part.name), style.translate(text::seconds(part.ms)));
        Message::verbatim(figure.replace(' ', &NO_BREAK.to_string()))
    });
    let pooled = result.measurement.pooled.as_ref().map(text::pooled);
    let direct = result.measurement.direct.as_ref().map(text::direct);
    Message::clauses(
        [msg!("target {node}", node = result.node), Message::list(parts)].into_iter().chain(pooled).chain(direct),
    )
}

/// Wraps a message, and colors each of its lines.
fn paragraph(indent: usize, message: &Message, style: Style, paint: impl Fn(String) -> String) -> String {
    let mut out = String::new();
    for line in style.lines(indent, &plain(&style.translate(message))) {
        let _ = writeln!(out, "{}", paint(line));
    }
    out
}

fn painted(level: Level, words: String, style: Style) -> String {
    match level {
        Level::Ok => style.good(words),
        Level::Degraded => style.warning(words),
        Level::Down => style.bad(words),
    }
}
