//! Reads the explanation of a check or of the exit codes from the reference pages, for `quorate explain`.
//!
//! The pages are the only source of these texts, and are searched by id.

use std::fmt::Write as _;

use unicode_width::UnicodeWidthStr as _;

use super::Style;
use crate::message::Language;

const ENGLISH: [&str; 3] = [
    include_str!("../../docs/reference/findings.md"),
    include_str!("../../docs/reference/checks.md"),
    include_str!("../../docs/reference/adoption.md"),
];
const JAPANESE: &str = include_str!("../../docs/reference/findings.ja.md");
const EXIT_CODES: &str = include_str!("../../docs/reference/exit-codes.md");
const EXIT_CODES_JAPANESE: &str = include_str!("../../docs/reference/exit-codes.ja.md");

/// Where the words about an exit code begin.
const CODE: usize = 15;

/// A piece of a page's section.
#[derive(Debug, PartialEq, Eq)]
enum Piece {
    /// Words, which may be wrapped.
    Text(String),
    /// A line to be typed as it is.
    Command(String),
}

/// Returns what the reference says about the id of a finding or a preflight check.
pub fn explained(id: &str, language: Language) -> Option<String> {
    let japanese = (language == Language::Japanese).then(|| section(id)).flatten();
    let Some((heading, body)) = japanese else { return ENGLISH.iter().find_map(|page| row(page, id)) };
    let mut text = format!("{}\n\n", unmarked(heading).replace('`', ""));
    for piece in pieces(body) {
        let _ = match piece {
            Piece::Text(words) => writeln!(text, "{words}"),
            Piece::Command(line) => writeln!(text, "    {line}"),
        };
    }
    Some(text)
}

/// Returns all exit codes: what each means, and what to do.
pub fn exit_codes(style: Style) -> String {
    let page = match style.language {
        Language::English => EXIT_CODES,
        Language::Japanese => EXIT_CODES_JAPANESE,
    };
    let mut text = String::new();
    for row in page.lines().filter_map(cells).skip(1) {
        let mut cells = row.iter().filter(|cell| !cell.is_empty()).map(|cell| unmarked(cell));
        let code = cells.next().unwrap_or_default();
        let padding = " ".repeat(CODE.saturating_sub(code.width()));
        let _ =
            writeln!(text, "{}", style.hanging(CODE, &format!("{code}{padding}{}", cells.next().unwrap_or_default())));
        for remedy in cells {
            style.lines(CODE, &remedy).iter().for_each(|line| text.extend([line.as_str(), "\n"]));
        }
    }
    text
}

/// The section of a Japanese page that has an id in its heading: heading and body.
fn section(id: &str) -> Option<(&'static str, &'static str)> {
    let sections = JAPANESE.split("\n### ").skip(1);
    sections.filter_map(|section| section.split_once('\n')).find_map(|(heading, body)| {
        let has_id = heading.split(['`', ' ', '、']).any(|word| word == id);
        has_id.then(|| (heading, body.split("\n## ").next().unwrap_or_default()))
    })
}

/// Splits a section into paragraphs and commands. Each row of a table becomes one paragraph.
fn pieces(body: &str) -> Vec<Piece> {
    let (mut pieces, mut typed, mut begins, mut is_table) = (Vec::new(), false, true, false);
    for line in body.lines() {
        let bare = line.trim();
        if bare.starts_with("```") {
            typed = !typed;
            begins = true;
        } else if typed {
            pieces.push(Piece::Command(bare.to_owned()));
        } else if bare.starts_with('|') {
            // The first row holds the column headings.
            if let Some([first, rest @ ..]) = cells(bare).filter(|_| is_table).as_deref() {
                pieces.push(Piece::Text(unmarked(&format!("{first}: {}", rest.join(" → ")))));
            }
            begins = true;
        } else if let (false, false, Some(Piece::Text(text))) =
            (begins || bare.is_empty(), bare.starts_with("- "), pieces.last_mut())
        {
            // Japanese goes on without a blank; words of the Latin alphabet need one.
            if text.ends_with(|c: char| c.is_ascii()) && bare.starts_with(|c: char| c.is_ascii()) {
                text.push(' ');
            }
            text.push_str(&unmarked(bare));
        } else {
            if !bare.is_empty() {
                pieces.push(Piece::Text(unmarked(bare.trim_start_matches("- "))));
            }
            begins = bare.is_empty();
        }
        is_table = bare.starts_with('|');
    }
    pieces
}

/// The cells of a table's row; none for the line below its head.
fn cells(line: &str) -> Option<Vec<&str>> {
    let row = line.strip_prefix('|')?.strip_suffix('|')?;
    (!row.starts_with('-')).then(|| row.split('|').map(str::trim).collect())
}

/// The row of an English table that has an id in its first cell, a line for each other cell with what stands above it.
fn row(page: &str, id: &str) -> Option<String> {
    let mut head = Vec::new();
    for cells in page.lines().filter_map(cells) {
        let Some((first, rest)) = cells.split_first() else { continue };
        if first.eq_ignore_ascii_case("id") {
            head = rest.to_vec();
        } else if first.split('`').any(|word| word == id) {
            let lines = head.iter().zip(rest).filter(|(_, cell)| !cell.is_empty());
            let lines = lines.map(|(head, cell)| format!("  {}: {}\n", unmarked(head), unmarked(cell)));
            return Some(format!("{id}\n{}", lines.collect::<String>()));
        }
    }
    None
}

/// Text without Markdown's marks for links and emphasis. What is to be typed keeps its own.
fn unmarked(text: &str) -> String {
    let text = text.replace("**", "");
    let mut parts = text.split("](");
    let mut plain = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        if let Some(at) = plain.rfind('[') {
            plain.remove(at);
        }
        plain.push_str(part.split_once(')').map_or(part, |(_, rest)| rest));
    }
    plain
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn both_languages_list_the_same_exit_codes() {
        let codes = |page: &'static str| -> Vec<u8> {
            let rows = page.lines().filter_map(cells).map(|cells| cells[0]);
            rows.flat_map(|codes| codes.split([',', '、'])).filter_map(|code| code.trim().parse().ok()).collect()
        };
        assert!(codes(EXIT_CODES).len() > 12);
        assert_eq!(codes(EXIT_CODES), codes(EXIT_CODES_JAPANESE));
    }

    #[test]
    fn a_section_keeps_its_commands_and_table_rows() {
        let body = "one\ntwo\n```sh\n# systemctl stop x\n```\n| a | b | c |\n|---|---|---|\n| `m` | cause | fix |\n";
        let expected = [
            Piece::Text("one two".to_owned()),
            Piece::Command("# systemctl stop x".to_owned()),
            Piece::Text("`m`: cause → fix".to_owned()),
        ];
        assert_eq!(pieces(body), expected);
    }

    #[test]
    fn each_row_has_a_cell_below_each_heading() {
        for page in [&ENGLISH[..], &[JAPANESE, EXIT_CODES, EXIT_CODES_JAPANESE]].concat() {
            for table in page.split("\n\n") {
                let widths: Vec<usize> = table.lines().filter_map(cells).map(|cells| cells.len()).collect();
                assert!(widths.iter().all(|width| Some(width) == widths.first()), "{table}");
            }
        }
    }

    #[test]
    fn each_cell_is_printed_after_its_heading_unless_it_is_empty() {
        let page = "| id | fails | warns |\n|---|---|---|\n| `a.b`, `a.c` | | slow |";
        assert_eq!(row(page, "a.c").unwrap(), "a.c\n  warns: slow\n");
    }

    #[test]
    fn an_id_is_explained_in_both_languages() {
        for id in ["patroni.sync", "net.downloads"] {
            let english = explained(id, Language::English).unwrap();
            assert!(english.starts_with(&format!("{id}\n  ")), "{english}");
            assert_ne!(explained(id, Language::Japanese).unwrap(), english);
        }
        assert_eq!(explained("patroni.nothing", Language::Japanese), None);
        assert_eq!(unmarked("**a** [b](c.md#d) e"), "a b e");
    }
}
