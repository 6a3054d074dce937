//! Findings as a table: what was looked at, the verdict in a word, what was found, and what to do.

use std::fmt::Write as _;

use unicode_width::UnicodeWidthStr as _;

use super::{Style, plain};
use crate::health::{Finding, Level, Verdict};
use crate::message::{Message, msg};
use crate::report::columns::{Table, display_width};

/// Where the lines below a finding begin.
const INDENT: usize = 6;
/// A text has this many columns beside its finding's name, or stands below it.
const NARROWEST: usize = 30;

/// The table, with a last line that sums it up. `all` shows what is well too.
pub fn table(findings: &[Finding], all: bool, style: Style) -> String {
    let mut text = String::new();
    let rows = rows(findings.iter().filter(|finding| all || finding.level != Level::Ok));
    let heads = rows
        .iter()
        .map(|(finding, subject)| [style.level(finding.level), finding.id.to_owned(), style.translate(subject)]);
    for (head, (finding, _)) in Table::new(heads).padded().iter().zip(rows) {
        if finding.follows.is_some() {
            let follows = msg!("also causes {id}: {text}", id = finding.id, text = finding.text);
            for line in style.lines(INDENT, &plain(&style.translate(follows))) {
                let _ = writeln!(text, "{}", style.faint(line));
            }
            continue;
        }
        let indent = display_width(head);
        let said = style.translate(&finding.text);
        // A text that would be squeezed beside them has the lines below. Only ASCII words cannot be wrapped.
        let longest = said.split(|letter: char| !letter.is_ascii_graphic()).map(str::len).max().unwrap_or(0);
        let beside = style.width.is_none_or(|columns| columns >= indent + longest.max(NARROWEST));
        let lines = style.lines(if beside { indent } else { INDENT }, &plain(&said));
        let shown = lines.join("\n");
        let _ = if beside {
            writeln!(text, "{head}{}", shown.trim_start())
        } else {
            writeln!(text, "{}\n{shown}", head.trim_end())
        };
        if !finding.remedy.is_empty() && finding.level != Level::Ok {
            text.push_str(&to_do(&finding.remedy, style));
        }
    }
    let verdict = Verdict::of(findings);
    let sum = style.translate(msg!(
        "{ok} ok, {warnings} warn, {failures} fail",
        ok = verdict.ok,
        warnings = verdict.degraded,
        failures = verdict.down
    ));
    let _ = writeln!(
        text,
        "{}",
        match verdict.level() {
            Level::Ok => style.good(sum),
            Level::Degraded => style.warning(sum),
            Level::Down => style.bad(sum),
        }
    );
    text
}

/// What to do about a finding, below it.
pub(super) fn to_do(remedy: &Message, style: Style) -> String {
    let word = style.translate(msg!("hint:"));
    let lines = style.lines(INDENT + word.width() + 1, &plain(&style.translate(remedy))).join("\n");
    format!("{:INDENT$}{} {}\n", "", style.faint(word), lines.trim_start())
}

/// The findings with their subjects, those of one kind together. What is the same of several hosts stands once.
pub(super) fn rows<'a>(findings: impl Iterator<Item = &'a Finding>) -> Vec<(&'a Finding, Message)> {
    let mut rows: Vec<(&Finding, Message)> = Vec::new();
    for finding in findings {
        let row = (finding, subject(finding));
        // What follows from another finding stays behind it.
        let kind = rows.iter().rposition(|(other, _)| other.id == finding.id && finding.follows.is_none());
        let Some(kind) = kind else {
            rows.push(row);
            continue;
        };
        let says = |one: &'a Finding| (one.id, one.level, &one.text, &one.remedy);
        if let Some((_, subjects)) = rows.iter_mut().find(|(other, _)| says(other) == says(finding)) {
            *subjects = Message::concat([subjects.clone(), Message::verbatim(", "), row.1]);
        } else {
            let behind = rows.iter().skip(kind + 1).take_while(|(other, _)| other.follows.is_some()).count();
            rows.insert(kind + 1 + behind, row);
        }
    }
    rows
}

/// Returns the label of a finding's subject.
pub(super) fn subject(finding: &Finding) -> Message {
    if finding.subject == "cluster" { msg!("cluster") } else { Message::verbatim(&finding.subject) }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::NodeName;

    fn findings() -> Vec<Finding> {
        let names = ["db01", "db02", "db03"].map(|name| NodeName::new(name).unwrap());
        let of = |name: &NodeName| {
            let free =
                if name.as_str() == "db02" { "no room at all on the disk that holds the data" } else { "enough room" };
            let [os, free, remedy] = ["Debian 13", free, "make room"].map(Message::verbatim);
            [Finding::ok("os", name, os), Finding::degraded("disk", name, free).remedy(remedy)]
        };
        names.iter().flat_map(of).collect()
    }

    #[test]
    fn hosts_that_are_alike_share_a_line_and_kinds_stand_together() {
        let text = table(&findings(), true, Style::default());
        let lines: Vec<&str> = text.lines().filter(|line| !line.contains("hint:")).collect();
        assert_eq!(lines[0], "ok    os    db01, db02, db03  Debian 13");
        assert_eq!(lines[1], "WARN  disk  db01, db03        enough room");
        assert!(lines[2].starts_with("WARN  disk  db02 "), "{text}");
        assert_eq!(lines[3], "3 ok, 3 warn, 0 fail");
    }

    #[test]
    fn a_narrow_terminal_gets_the_text_below() {
        let text = table(&findings(), true, Style { width: Some(50), ..Style::default() });
        assert!(
            text.contains(
                "WARN  disk  db02\n      no room at all on the disk that holds the\n      data\n      hint: make room\n"
            ),
            "{text}"
        );
    }
}
