//! The Japanese pages have every id and code that the program shows.

const ENGLISH: [&str; 2] = [include_str!("../docs/reference/findings.md"), include_str!("../docs/reference/checks.md")];
const JAPANESE: &str = include_str!("../docs/reference/findings.ja.md");

#[test]
fn the_japanese_page_has_every_error_of_an_inventory() {
    for code in quorate::inventory::Code::ALL {
        let text = quorate::report::explained(&code.to_string(), true);
        let text = text.unwrap_or_else(|| panic!("docs/reference/errors.ja.md has no part on {code}"));
        assert!(text.lines().count() >= 3, "{text}");
    }
}

/// What stands between backticks.
fn quoted(text: &str) -> impl Iterator<Item = &str> {
    text.split('`').skip(1).step_by(2)
}

#[test]
fn the_japanese_page_has_every_finding() {
    let headings: Vec<&str> = JAPANESE.lines().filter(|line| line.starts_with("### ")).flat_map(quoted).collect();
    for page in ENGLISH {
        let first_cells = page.lines().filter_map(|line| line.strip_prefix("| ")?.split(" |").next());
        let ids: Vec<&str> = first_cells.flat_map(quoted).filter(|id| !["ok", "WARN", "FAIL"].contains(id)).collect();
        assert!(ids.len() > 20, "its tables are read wrongly: {ids:?}");
        for id in ids {
            assert!(headings.contains(&id), "docs/reference/findings.ja.md has no part on `{id}`");
        }
    }
}

/// Where the messages of commands that fail are defined.
const MESSAGES: [&str; 5] = [
    include_str!("../src/inventory/loader.rs"),
    include_str!("../src/host/error.rs"),
    include_str!("../src/observe/error.rs"),
    include_str!("../src/artifact/error.rs"),
    include_str!("../src/apply/error.rs"),
];

/// Each message, its changing parts too, is found by some row of the Japanese pages.
#[test]
fn the_japanese_pages_have_every_message_of_a_command() {
    let attributes = MESSAGES.iter().flat_map(|source| source.split("#[error(").skip(1));
    let messages: Vec<&str> = attributes
        .filter_map(|rest| rest.trim_start().strip_prefix('"')?.split_once('"').map(|(text, _)| text))
        // What another error says, or a text of the place that made it.
        .filter(|text| text.split(['{', '}']).step_by(2).any(|fixed| fixed.contains(|c: char| c.is_alphabetic())))
        .collect();
    assert!(messages.len() > 35, "{messages:?}");
    let unknown: Vec<&str> = messages
        .into_iter()
        .filter(|message| {
            let said = message
                .replace("{}:{line}:", "a.secrets.yml:3:")
                .replace("{} can't be read", "the secret `a` can't be read");
            let said =
                said.replace("{} has no {}", "a.secrets.yml has no b").replace("{} does not fit", "a does not fit");
            ["host.answers", "error"].iter().all(|id| quorate::report::remedy_in_japanese(id, &said).is_none())
        })
        .collect();
    assert!(unknown.is_empty(), "docs/reference/errors.ja.md has no row for {unknown:#?}");
}

/// What source code says: its texts in quotes. Tests are left out.
fn texts(source: &str) -> Vec<String> {
    let code = source.split("#[cfg(test)]").next().unwrap_or_default();
    let (mut texts, mut rest) = (Vec::new(), code);
    while let Some(at) = rest.find(['"', '\'', '/']) {
        let found = &rest[at..];
        if rest[..at].ends_with("r#") {
            // Programs of another language.
            rest = found.split_once("\"#").map_or("", |(_, behind)| behind);
        } else if let Some(comment) = found.strip_prefix("//") {
            rest = comment.find('\n').map_or("", |end| &comment[end..]);
        } else if let Some(text) = found.strip_prefix('"') {
            let end = text.match_indices('"').map(|(at, _)| at).find(|at| {
                let before = &text[..*at];
                (before.len() - before.trim_end_matches('\\').len()) % 2 == 0
            });
            let Some(end) = end else { break };
            texts.push(said(&text[..end]));
            rest = &text[end + 1..];
        } else {
            // A letter in quotes may be a quote.
            rest = found.strip_prefix("'\"'").unwrap_or(&found[1..]);
        }
    }
    texts
}

/// A text as it is printed, from how it is written, with a mark for each part that changes.
fn said(written: &str) -> String {
    let lines =
        written.split("\\\n").enumerate().map(|(number, line)| if number > 0 { line.trim_start() } else { line });
    let text = lines.collect::<String>().replace("\\\"", "\"").replace("\\\\", "\\");
    let text = text.replace("{{", "\u{1}").replace("}}", "\u{2}");
    let mut parts = text.split('{');
    let mut said = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        match part.split_once('}') {
            Some((name, behind)) if !name.contains(' ') => said.extend([CHANGES, behind]),
            _ => said.extend(["{", part]),
        }
    }
    said.replace('\u{1}', "{").replace('\u{2}', "}")
}

/// Stands for a part of a text that changes.
const CHANGES: &str = "\u{3}";

/// Whether a text has its Japanese, with a word, another text or nothing for each part that changes.
fn is_translated(text: &str) -> bool {
    if text.contains(CHANGES) {
        return ["x", "it leads", ""].iter().any(|part| is_translated(&text.replacen(CHANGES, part, 1)));
    }
    quorate::report::translated(text).is_some()
}

/// How texts begin that stand beside findings and are none: SQL, parts of errors and of the documentation, and what is looked for in answers.
const OTHERS: [&str; 14] = [
    "SET TRANSACTION",
    "ALTER ",
    "Patroni 4.0",
    "SELinux:",
    "durability: quorum",
    "label of SELinux",
    "labels of SELinux",
    "not installed yet",
    "patroni.version, or",
    "unit to mask",
    "units to mask",
    "what it means for",
    "why no finding",
    "\u{3} to before",
];

/// Whether a text of such a file is shown: all of those that judge, and the steps of those that act (`reading the journal`).
fn is_shown(file: &str, source: &str, text: &str) -> bool {
    let words = text.split(' ').filter(|word| word.chars().filter(|c| c.is_alphabetic()).count() > 1).count();
    let is_command = text.starts_with('`') && text.ends_with('`');
    // The end of another text.
    let is_end = text.starts_with(|c: char| " ;|#".contains(c));
    if words < 2 || is_command || is_end || file.ends_with("error.rs") {
        return false;
    }
    if ["apply", "cli", "host", "observe", "report"].iter().any(|room| file.starts_with(&format!("src/{room}/"))) {
        let first = text.split(' ').next().unwrap_or_default();
        return first.ends_with("ing") && !first.eq_ignore_ascii_case("nothing");
    }
    let judges = ["Finding::", "Reason::", ".because("].iter().any(|made| source.contains(made));
    judges && !OTHERS.iter().any(|other| text.starts_with(other))
}

/// Whoever adds a finding, a reason or a step adds its Japanese.
#[test]
fn what_is_said_at_a_terminal_has_its_japanese() {
    let mut files = Vec::new();
    crate::modules::walk(std::path::Path::new("src"), "rs", &mut files);
    let mut missing = Vec::new();
    for path in files {
        let file = path.to_string_lossy().into_owned();
        let source = std::fs::read_to_string(&path).unwrap();
        // Why a command could not be run.
        let failures =
            source.split("Failure::usage(").skip(1).map(|rest| rest.trim_start().trim_start_matches("format!("));
        let failures = failures
            .filter(|rest| rest.trim_start().starts_with('"'))
            .filter_map(|rest| texts(rest).into_iter().next())
            .filter(|text| text.chars().any(char::is_alphabetic));
        let shown =
            texts(&source).into_iter().filter(|text| !file.contains("_tests") && is_shown(&file, &source, text));
        for text in shown.chain(failures) {
            // Some begin with what they are about.
            if !["", "x ", "role x "].iter().any(|about| is_translated(&format!("{about}{text}"))) {
                missing.push(format!("{file}: {}", text.replace(CHANGES, "{}")));
            }
        }
    }
    assert!(missing.is_empty(), "src/report/texts.ja.txt lacks:\n{}", missing.join("\n"));
}

#[test]
fn what_clients_notice_has_its_japanese() {
    for rule in quorate::component::rules::all() {
        assert!(quorate::report::translated(rule.effect).is_some(), "src/report/texts.ja.txt lacks: {}", rule.effect);
    }
}
