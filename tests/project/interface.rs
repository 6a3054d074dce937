//! The names that scripts depend on. `tests/project/interface.txt` records them; a line is added there, but never changed or removed.

#![allow(clippy::unwrap_used, reason = "a file or an output that cannot be read is a failure")]

use std::collections::BTreeSet;
use std::process::Command;

use quorate::cluster::exit;
use serde_json::Value;

/// Returns `command NAME WORD` for every option, subcommand and alias, read from the generated completion script.
fn commands() -> Vec<String> {
    let output = Command::new(env!("CARGO_BIN_EXE_quorate")).args(["completions", "bash"]).output().unwrap();
    let script = String::from_utf8(output.stdout).unwrap();
    let lines: Vec<&str> = script.lines().map(str::trim).collect();
    let mut names = Vec::new();
    for pair in lines.windows(2) {
        let (Some(command), Some(words)) = (pair[0].strip_suffix(')'), pair[1].strip_prefix("opts=\"")) else {
            continue;
        };
        // The script writes the hyphen in a name like the space before a subcommand.
        let command = command.replace("self__subcmd__test", "self-test").replace("__subcmd__", " ");
        if command.starts_with("quorate") && !command.contains(" help") {
            let words = words.trim_end_matches('"').split_whitespace().filter(|word| !word.starts_with(['<', '[']));
            names.extend(words.map(|word| format!("command {command} {word}")));
        }
    }
    names
}

fn exit_codes() -> Vec<String> {
    let codes = [
        ("bug", exit::BUG),
        ("usage", exit::USAGE),
        ("differs", exit::DIFFERS),
        ("unreachable", exit::UNREACHABLE),
        ("refused", exit::REFUSED),
        ("locked", exit::LOCKED),
        ("artifact", exit::ARTIFACT),
        ("build", exit::BUILD),
        ("half-way", exit::HALF_WAY),
        ("rolled-back", exit::ROLLED_BACK),
        ("degraded", exit::DEGRADED),
        ("down", exit::DOWN),
        ("drill-failed", exit::DRILL_FAILED),
        ("signals", exit::SIGNALS),
    ];
    codes.iter().map(|(name, code)| format!("exit {name} {code}")).collect()
}

/// Returns `finding ID` for the ids in the reference tables. An id counts only if the source code has it too.
fn findings() -> Vec<String> {
    let code: String = super::modules::sources().into_iter().filter(|one| !one.is_test).map(|one| one.whole).collect();
    // Some ids are made of a component's name and a common suffix.
    let is_in_code = |id: &&str| {
        let suffix = id.split_once('.').map_or(*id, |(_, suffix)| suffix);
        code.contains(&format!("\"{id}\"")) || code.contains(&format!(".{suffix}\""))
    };
    let pages = [
        include_str!("../../docs/reference/adoption.md"),
        include_str!("../../docs/reference/findings.md"),
        include_str!("../../docs/reference/checks.md"),
    ];
    let cells =
        pages.iter().flat_map(|page| page.lines()).filter_map(|row| row.strip_prefix("| `")?.split(" |").next());
    let ids = cells
        .flat_map(|cell| cell.split('`').step_by(2))
        .filter(|id| *id != "ok" && id.starts_with(|c: char| c.is_ascii_lowercase()));
    ids.filter(is_in_code).map(|id| format!("finding {id}")).collect()
}

/// Returns `json RECORD FIELD` for the reference page. `tests/cli/json_records.rs` compares that page with the code.
fn json_fields() -> Vec<String> {
    let identifiers = |text: &'static str| {
        let is_identifier = |word: &&str| word.chars().all(|c| c.is_ascii_lowercase() || c == '_');
        text.split('`').skip(1).step_by(2).filter(is_identifier).collect::<Vec<_>>()
    };
    let mut names = Vec::new();
    for section in include_str!("../../docs/reference/json.md").split("\n### ").skip(1) {
        let (heading, body) = section.split("\n## ").next().unwrap().split_once('\n').unwrap();
        let first_cells = body.lines().filter_map(|row| row.strip_prefix("| ")?.split(" |").next());
        let fields = if body.contains("\n|") { first_cells.flat_map(identifiers).collect() } else { identifiers(body) };
        for record in identifiers(heading) {
            names.push(format!("json {record}"));
            names.extend(fields.iter().map(|field| format!("json {record} {field}")));
        }
    }
    names
}

/// Adds `key PATH` for every property of a JSON Schema.
fn keys(prefix: &str, schema: &Value, names: &mut Vec<String>) {
    match schema {
        Value::Object(map) => {
            for (name, property) in map.get("properties").and_then(Value::as_object).into_iter().flatten() {
                names.push(format!("key {prefix}{name}"));
                keys(&format!("{prefix}{name}."), property, names);
            }
            map.iter().filter(|(name, _)| *name != "properties").for_each(|(_, inner)| keys(prefix, inner, names));
        }
        Value::Array(items) => items.iter().for_each(|item| keys(prefix, item, names)),
        _ => {}
    }
}

#[test]
fn no_recorded_name_is_renamed_or_removed() {
    let mut names = [commands(), exit_codes(), findings(), json_fields()].concat();
    names.extend(quorate::inventory::Code::ALL.iter().map(|code| format!("code {code}")));
    let templates = quorate::component::Templates::names().chain(quorate::component::Templates::RETIRED);
    names.extend(templates.map(|name| format!("template {name}")));
    names.extend(quorate::plan::Verb::WORDS.iter().map(|word| format!("verb {word}")));
    names.extend(quorate::plan::Impact::WORDS.iter().map(|word| format!("impact {word}")));
    keys("", &serde_json::from_str(include_str!("../../schema/quorate.schema.json")).unwrap(), &mut names);

    let current: BTreeSet<&str> = names.iter().map(String::as_str).collect();
    let recorded: BTreeSet<&str> = include_str!("interface.txt").lines().collect();
    let lost: Vec<&str> = recorded.difference(&current).copied().collect();
    assert!(lost.is_empty(), "users' scripts depend on these names:\n{}", lost.join("\n"));
    let new: Vec<&str> = current.difference(&recorded).copied().collect();
    assert!(new.is_empty(), "add these lines to tests/project/interface.txt:\n{}", new.join("\n"));
}
