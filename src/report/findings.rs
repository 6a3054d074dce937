//! Findings as a table: what was looked at, the verdict in a word, what was found, and what to do.

use std::collections::BTreeSet;
use std::fmt::Write as _;

use unicode_width::UnicodeWidthStr as _;

use super::pages::{self, Piece};
use super::{Style, plain, translated};
use crate::health::{Finding, Level, Verdict};

/// Where the lines below a finding begin.
const INDENT: usize = 6;
/// A text has this many columns beside its finding's name, or stands below it.
const NARROWEST: usize = 30;

/// The table, with a last line that sums it up. `all` shows what is well too.
pub fn table(findings: &[Finding], all: bool, style: Style) -> String {
    let mut text = String::new();
    let rows = rows(findings.iter().filter(|finding| all || finding.level != Level::Ok));
    let width = rows.iter().map(|(finding, _)| finding.id.len()).max().unwrap_or(0);
    let subjects = rows.iter().map(|(_, subjects)| subjects.len()).max().unwrap_or(0);
    let mut explained = BTreeSet::new();
    for (finding, subject) in rows {
        if finding.follows.is_some() {
            if style.japanese && explained.insert("follows") {
                let mut words = "次は、上の異常に伴う警告です。原因が直れば消えます。".to_owned();
                if findings.iter().any(|one| one.id == "quorum.margin" && one.level == Level::Degraded) {
                    words += "それまで、ほかのノードを止めないでください。";
                }
                style.lines(INDENT, &words).iter().for_each(|line| text.extend([line.as_str(), "\n"]));
            }
            let word = if style.japanese { "関連:" } else { "follows:" };
            let follows = format!("{word} {}: {}", finding.id, plain(&style.said(&finding.text)));
            for line in style.lines(INDENT, &follows) {
                let _ = writeln!(text, "{}", style.faint(line));
            }
            continue;
        }
        let word = match finding.level {
            Level::Ok => style.good("ok  "),
            Level::Degraded => style.warning("WARN"),
            Level::Down => style.bad("FAIL"),
        };
        let head = format!("{word}  {:<width$}  {subject:<subjects$}", finding.id);
        let indent = 4 + 2 + width + 2 + subjects + 2;
        let (said, remedy) = (style.said(&finding.text), style.said(&finding.remedy));
        // A text that would be squeezed beside them has the lines below.
        let longest = if style.japanese { 0 } else { said.split(' ').map(str::len).max().unwrap_or(0) };
        let beside = style.width.is_none_or(|columns| columns >= indent + longest.max(NARROWEST));
        let lines = style.lines(if beside { indent } else { INDENT }, &plain(&said));
        let shown = lines.join("\n");
        let _ = if beside {
            writeln!(text, "{head}  {}", shown.trim_start())
        } else {
            writeln!(text, "{}\n{shown}", head.trim_end())
        };
        if !finding.remedy.is_empty() && finding.level != Level::Ok {
            text.push_str(&to_do(&remedy, style));
        }
        // What has no Japanese of its own, or no remedy, is explained by the page.
        let is_told = || [&finding.text, &finding.remedy].iter().all(|text| translated(text).is_some());
        if style.japanese && finding.level != Level::Ok && !is_told() && explained.insert(finding.id) {
            for piece in pages::in_japanese(finding) {
                match piece {
                    Piece::Text(words) => {
                        style.lines(INDENT, &words).iter().for_each(|line| text.extend([line.as_str(), "\n"]));
                    }
                    Piece::Command(line) => text.extend(["          ", &style.completed_line(&line), "\n"]),
                }
            }
        }
    }
    let verdict = Verdict::of(findings);
    let sum = format!("{} ok, {} warn, {} fail", verdict.ok, verdict.degraded, verdict.down);
    let _ = writeln!(
        text,
        "{}",
        match verdict.level() {
            Level::Ok => style.good(sum),
            Level::Degraded => style.warning(sum),
            Level::Down => style.bad(sum),
        }
    );
    if let Some(first) = findings.iter().find(|finding| style.japanese && finding.level != Level::Ok) {
        let _ = writeln!(text, "各行の詳しい説明は、`quorate explain {}` のように見られます", first.id);
    }
    text
}

/// What to do about a finding, below it.
pub(super) fn to_do(remedy: &str, style: Style) -> String {
    let word = if style.japanese { "対処:" } else { "do:" };
    let lines = style.lines(INDENT + word.width() + 1, &plain(remedy)).join("\n");
    format!("{:INDENT$}{} {}\n", "", style.faint(word), lines.trim_start())
}

/// The findings with their subjects, those of one kind together. What is the same of several hosts stands once.
pub(super) fn rows<'a>(findings: impl Iterator<Item = &'a Finding>) -> Vec<(&'a Finding, String)> {
    let mut rows: Vec<(&Finding, String)> = Vec::new();
    for finding in findings {
        let row = (finding, finding.subject.clone());
        // What follows from another finding stays behind it.
        let kind = rows.iter().rposition(|(other, _)| other.id == finding.id && finding.follows.is_none());
        let Some(kind) = kind else {
            rows.push(row);
            continue;
        };
        let says = |one: &'a Finding| (one.id, one.level, &one.text, &one.remedy);
        if let Some((_, subjects)) = rows.iter_mut().find(|(other, _)| says(other) == says(finding)) {
            subjects.push_str(", ");
            subjects.push_str(&finding.subject);
        } else {
            let behind = rows.iter().skip(kind + 1).take_while(|(other, _)| other.follows.is_some()).count();
            rows.insert(kind + 1 + behind, row);
        }
    }
    rows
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
            [Finding::ok("os", name, "Debian 13"), Finding::degraded("disk", name, free).remedy("make room")]
        };
        names.iter().flat_map(of).collect()
    }

    #[test]
    fn hosts_that_are_alike_share_a_line_and_kinds_stand_together() {
        let text = table(&findings(), true, Style::default());
        let lines: Vec<&str> = text.lines().filter(|line| !line.contains("do:")).collect();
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
                "WARN  disk  db02\n      no room at all on the disk that holds the\n      data\n      do: make room\n"
            ),
            "{text}"
        );
    }
}
