//! `--json` works for every command or is refused, and `docs/reference/json.md` describes every record and field.

#![allow(clippy::unwrap_used, reason = "a test that cannot be set up has failed")]

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::process::{Command, Output, Stdio};

use serde_json::{Value, json};

const PAGE: &str = include_str!("../../docs/reference/json.md");

/// Arguments for the commands that require some. The other commands are run without arguments.
const ARGUMENTS: [(&str, &str); 19] = [
    ("drill run", "all"),
    ("init", "-i new.yml --vip 192.0.2.9 192.0.2.1 192.0.2.2 192.0.2.3"),
    ("secrets rotate", "superuser"),
    ("render", "-o out"),
    ("bundle create", "-o pg.bundle"),
    ("bundle verify", "pg.bundle"),
    ("connection", "app -d postgres"),
    ("failover", "db02"),
    ("reinit", "db02"),
    ("os prepare", "db02"),
    ("node remove", "db02"),
    ("restore", "--latest"),
    ("extract", "--cancel"),
    ("etcd recover", "--survivor db01"),
    ("etcd pin", "3.6.15"),
    ("ssh", "db01"),
    ("explain", "Q0101"),
    ("completions", "bash"),
    ("man", "-o man"),
];

/// The commands that need no host, and therefore succeed here.
const OFFLINE: [&str; 16] = [
    "drill list",
    "init",
    "secrets add",
    "secrets rotate",
    "secrets edit",
    "certs ca",
    "certs request",
    "monitoring rules",
    "connection",
    "sudoers",
    "render",
    "backup key",
    "etcd pin",
    "explain",
    "completions",
    "man",
];

/// The types that are serialized as a record or as a part of one. The types of their fields are found from the sources.
const TYPES: [(&str, &str); 20] = [
    ("transaction", "Mistake"),
    ("warning", "FileProblem"),
    ("finding", "Finding"),
    ("node", "NodeStatus"),
    ("status", "Status"),
    ("certificate", "Certificate"),
    ("action", "ActionRecord"),
    ("summary", "SummaryRecord"),
    ("running", "RunningDifference"),
    ("object", "ObjectDifference"),
    ("moved", "Moved"),
    ("progress", "Transfer"),
    ("run", "PastRun"),
    ("message", "LogLine"),
    ("step", "RemovalStep"),
    ("backup", "BackupSet"),
    ("drill", "DrillResult"),
    ("test_step", "StepResult"),
    ("result", "Manifest"),
    ("result", "SourcePreparation"),
];

/// A directory with a valid inventory. Its `bin` has only `sh`, so the program cannot start ssh and contacts no host.
fn directory() -> tempfile::TempDir {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path();
    for name in ["bin", "etcd-3.6.15"] {
        std::fs::create_dir(path.join(name)).unwrap();
    }
    std::os::unix::fs::symlink("/bin/sh", path.join("bin/sh")).unwrap();
    assert!(run(path, "init --user ops --vip 192.0.2.9 192.0.2.1 192.0.2.2 192.0.2.3").status.success());
    let backup = "backup: {repository: 'sftp://pg@192.0.2.8/backups', host_key: 'ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIOMqqnkVzrm0SdG6UOoqKLsabgH5C9okWi0dh2l9GKJl'}\n";
    append(&path.join("quorate.yml"), backup);
    append(&path.join("quorate.yml"), "postgresql: {roles: [app]}\n");
    let added = run(path, "secrets add");
    assert!(added.status.success(), "{added:?}");
    directory
}

fn append(file: &Path, text: &str) {
    std::fs::write(file, std::fs::read_to_string(file).unwrap() + text).unwrap();
}

fn run(directory: &Path, line: &str) -> Output {
    let mut command = Command::new(env!("CARGO_BIN_EXE_quorate"));
    command.args(line.split_whitespace()).current_dir(directory).stdin(Stdio::null()).env_clear();
    command.env("PATH", directory.join("bin")).env("HOME", directory).env("EDITOR", "/bin/echo").output().unwrap()
}

/// Runs a command, and checks what holds for all JSON output: the first record, the last record, and documented fields.
#[track_caller]
fn records(directory: &Path, line: &str) -> Vec<Value> {
    let output = run(directory, line);
    let text = String::from_utf8(output.stdout).unwrap();
    let parse = |record: &str| serde_json::from_str(record).unwrap_or_else(|_| panic!("{line}: not JSON: {record}"));
    let records: Vec<Value> = text.lines().map(parse).collect();
    assert!(records.len() >= 2 && records[0]["type"] == "version", "{line}: {text}");
    assert_eq!(records.last().unwrap()["exit"], json!(output.status.code()), "{line}: {text}");
    let documented = documented();
    for record in &records {
        let fields = &documented[record["type"].as_str().unwrap()];
        for field in record.as_object().unwrap().keys().filter(|field| *field != "type") {
            assert!(fields.contains(field.as_str()), "json.md lacks `{field}` of {record}");
        }
    }
    records
}

/// Returns the names of all commands below one, from the parser's own help.
fn commands(directory: &Path, name: &str) -> Vec<String> {
    let help = String::from_utf8(run(directory, &format!("{name} --help")).stdout).unwrap();
    // The lists of commands follow the usage line and precede the options.
    let lists = help.split("\n\n").skip(2).take_while(|section| !section.starts_with("Global options:"));
    let lists: Vec<&str> =
        lists.filter(|section| !section.starts_with("Arguments:") && !section.starts_with("Options:")).collect();
    if lists.is_empty() {
        return vec![name.to_owned()];
    }
    let rows = lists.iter().flat_map(|list| list.lines().skip(1)).filter(|line| !line.starts_with("   "));
    // `lab` starts another program.
    let names = rows.filter_map(|row| row.split_whitespace().next()).filter(|inner| !["help", "lab"].contains(inner));
    names.flat_map(|inner| commands(directory, format!("{name} {inner}").trim())).collect()
}

fn code(text: &str) -> impl Iterator<Item = &str> {
    text.split('`').skip(1).step_by(2)
}

/// Returns each record type of the page, with its section.
fn sections() -> BTreeMap<&'static str, &'static str> {
    let sections = PAGE.split("\n### ").skip(1).map(|section| section.split_once('\n').unwrap());
    let sections = sections.map(|(heading, body)| (heading, body.split("\n## ").next().unwrap()));
    sections.flat_map(|(heading, body)| code(heading).map(move |kind| (kind, body))).collect()
}

/// Returns each record type of the page, with the names that its section mentions.
fn documented() -> BTreeMap<&'static str, BTreeSet<&'static str>> {
    sections().into_iter().map(|(kind, body)| (kind, code(body).collect())).collect()
}

#[test]
fn every_command_prints_records_or_refuses_json() {
    let directory = directory();
    let commands = commands(directory.path(), "");
    assert!(commands.len() > 35, "{commands:?}");
    let overview = PAGE.split("\n### ").next().unwrap();
    for command in commands {
        assert!(overview.contains(&format!("`{command}`")), "json.md does not say what `{command}` prints");
        if command == "schema" {
            let output = run(directory.path(), "schema --json").stdout;
            assert_eq!(output.split_inclusive(|byte| *byte == b'\n').count(), 1);
            assert_eq!(serde_json::from_slice::<Value>(&output).unwrap(), quorate::inventory::json_schema());
            continue;
        }
        let arguments = ARGUMENTS.iter().find(|(name, _)| *name == command).map_or("", |(_, arguments)| arguments);
        let records = records(directory.path(), &format!("{command} {arguments} --json"));
        let last = records.last().unwrap();
        assert!(records[0]["inventory"].is_string(), "{command} needs a row in ARGUMENTS: {last}");
        let is_refused = last["message"].as_str().is_some_and(|message| message.starts_with("--json cannot be used"));
        assert_eq!(is_refused, ["psql", "ssh"].contains(&command.as_str()), "{command}: {last}");
        assert_eq!(last["exit"] == 0, OFFLINE.contains(&command.as_str()), "{command}: {last}");
        assert!(last.as_object().unwrap().len() > 2, "{command} reports only its exit code");
    }
}

#[test]
fn a_text_result_is_the_text_that_is_printed_without_json() {
    let directory = directory();
    for line in ["certs ca", "certs request", "sudoers", "explain exit-codes", "explain units", "etcd pin 3.6.15"] {
        let text = String::from_utf8(run(directory.path(), line).stdout).unwrap();
        assert!(!text.is_empty());
        assert_eq!(records(directory.path(), &format!("--json {line}")).pop().unwrap()["text"], text, "{line}");
    }
}

#[test]
fn a_rejected_command_line_gives_an_error_record() {
    let directory = directory();
    for (line, message) in [
        ("verify --json --wiat", "unexpected argument '--wiat'"),
        ("--json aply", "unrecognized subcommand 'aply'"),
        ("render --json", "required arguments were not provided: --output <DIR>"),
        ("status --format nagios --json", "cannot be used with"),
        ("--json status --format prometheus", "cannot be used with"),
        ("--json status --watch", "cannot be used with"),
    ] {
        let error = records(directory.path(), line).pop().unwrap();
        assert_eq!((&error["type"], &error["exit"]), (&json!("error"), &json!(2)), "{line}");
        assert!(error["message"].as_str().unwrap().contains(message), "{line}: {error}");
        assert!(error["hints"][0].is_string(), "{line}: {error}");
    }
    assert!(run(directory.path(), "psql --wrong -- --json").stdout.is_empty());
}

#[test]
fn errors_and_warnings_in_files_have_code_file_line_and_column() {
    let directory = directory();
    let path = directory.path();
    let position = |problem: &Value| json!([problem["code"], problem["file"], problem["line"], problem["column"]]);
    std::fs::write(path.join("bad.yml"), "cluster: pg\nssh:\n  usr: ops\n").unwrap();
    let error = records(path, "check --json -i bad.yml").pop().unwrap();
    let positions: Vec<Value> = error["diagnostics"].as_array().unwrap().iter().map(position).collect();
    assert!(positions.contains(&json!(["Q0201", "bad.yml", 3, 3])), "{error}");

    let missing = records(path, "check --json -i none.yml").pop().unwrap();
    assert_eq!(position(&missing["diagnostics"][0]), json!(["Q0101", "none.yml", 1, 1]));
    assert!(missing["diagnostics"][0]["help"].as_str().unwrap().contains("`quorate init -i none.yml`"), "{missing}");

    let secrets = path.join("quorate.secrets.yml");
    let line = std::fs::read_to_string(&secrets).unwrap().lines().count() + 1;
    append(&secrets, "superusr: \"0123456789abcdef\"\n");
    let rendered = records(path, "render -o out --json");
    assert_eq!(rendered[1]["type"], "warning");
    assert_eq!(position(&rendered[1]), json!(["Q0703", secrets.canonicalize().unwrap(), line, 1]));

    append(&secrets, "other: [a]\n");
    let broken = records(path, "certs ca --json").pop().unwrap();
    assert_eq!(broken["diagnostics"][0]["line"], line + 1, "{broken}");
    assert!(broken["diagnostics"][0]["code"].as_str().unwrap().starts_with('Q'), "{broken}");
}

/// Returns the sources without their unit tests.
fn sources(directory: &str) -> String {
    let mut files = Vec::new();
    crate::project::modules::walk(Path::new(directory), "rs", &mut files);
    let read =
        |file| std::fs::read_to_string(file).unwrap().split("#[cfg(test)]\nmod tests").next().unwrap().to_owned();
    files.iter().filter(|file| !file.to_string_lossy().ends_with("tests.rs")).map(read).collect()
}

/// Returns the serialized fields of a struct, and of the structs in its fields. Other types have none.
fn fields_of(sources: &str, name: &str) -> BTreeSet<String> {
    let declaration = format!("struct {name}");
    let is_whole_name = |at: &usize| sources[at + declaration.len()..].starts_with([' ', '<']);
    let has_fields = |at: &usize| sources[*at..].lines().next().unwrap().ends_with('{');
    let is_serialized =
        |at: &usize| has_fields(at) && sources[..*at].rsplit("\n\n").next().unwrap().contains("Serialize");
    let Some(at) = sources.match_indices(&declaration).map(|(at, _)| at).filter(is_whole_name).find(is_serialized)
    else {
        return BTreeSet::new();
    };
    let body = sources[at..].split_once('\n').unwrap().1.split("\n}").next().unwrap();
    let (mut fields, mut attribute) = (BTreeSet::new(), "");
    for line in body.lines().map(str::trim).filter(|line| !line.starts_with("//")) {
        if line.starts_with('#') {
            attribute = line;
        } else if let Some((field, kind)) = line.split_once(": ") {
            let attribute = std::mem::take(&mut attribute);
            if attribute == "#[serde(skip)]" {
                continue;
            }
            let renamed = attribute.split_once("rename = \"").and_then(|(_, rest)| rest.split('"').next());
            let field = renamed.or_else(|| field.rsplit(' ').next()).filter(|_| !attribute.contains("flatten"));
            fields.extend(field.map(str::to_owned));
            let inner = kind.split(|c: char| !c.is_alphanumeric()).filter(|word| !word.is_empty() && *word != name);
            fields.extend(inner.flat_map(|inner| fields_of(sources, inner)));
        }
    }
    fields
}

/// Returns each progress record with its fields.
fn events() -> BTreeMap<String, BTreeSet<String>> {
    let source = include_str!("../../src/observe/event.rs");
    let body = source.split_once("pub enum Event {\n").unwrap().1.split("\n}").next().unwrap();
    let mut events: Vec<(String, BTreeSet<String>)> = Vec::new();
    let lines: Vec<&str> = body.lines().map(str::trim).collect();
    let serialized = lines.windows(2).filter(|pair| pair[0] != "#[serde(skip)]").map(|pair| pair[1]);
    for line in serialized.filter(|line| line.starts_with(char::is_alphabetic)) {
        let name = line.split([' ', '(', ':', ',']).next().unwrap();
        if name.starts_with(char::is_uppercase) {
            let words = name.replace(char::is_uppercase, "_");
            let snake = name.chars().zip(words.chars()).flat_map(|(c, mark)| [(mark == '_').then_some('_'), Some(c)]);
            events.push((snake.flatten().skip(1).collect::<String>().to_lowercase(), BTreeSet::new()));
        } else {
            events.last_mut().unwrap().1.insert(name.to_owned());
        }
    }
    events.into_iter().collect()
}

#[test]
fn the_page_has_exactly_the_records_and_fields_of_the_code() {
    let (all, documented) = (sources("src"), documented());
    let writers = sources("src/cli") + include_str!("../../src/report/json.rs");
    let literal = |start: &'static str| {
        writers.split(start).skip(1).filter_map(|rest| rest.trim_start().strip_prefix('"')?.split('"').next())
    };
    let mut fields = events();
    for kind in literal(".record(").chain(literal(".closing(")) {
        fields.entry(kind.to_owned()).or_default();
    }
    assert_eq!(fields.keys().map(String::as_str).collect::<Vec<_>>(), documented.keys().copied().collect::<Vec<_>>());
    for (kind, name) in TYPES {
        let own = fields_of(&all, name);
        assert!(!own.is_empty(), "{name} was not found");
        fields.get_mut(kind).unwrap().extend(own);
    }
    for (kind, fields) in &fields {
        let missing: Vec<_> =
            fields.iter().filter(|field| !documented[kind.as_str()].contains(field.as_str())).collect();
        assert!(missing.is_empty(), "json.md lacks {missing:?} of `{kind}`");
    }
    // The other records are built by `json!`, where the record type is not next to the keys.
    let is_name = |word: &&str| !word.is_empty() && word.chars().all(|c| c.is_ascii_lowercase() || c == '_');
    let keys = writers.split("\": ").filter_map(|before| before.rsplit('"').next()).chain(literal("record.insert("));
    let keys: BTreeSet<&str> = keys.filter(is_name).filter(|key| *key != "type").collect();
    let missing: Vec<_> = keys.iter().filter(|key| !documented.values().any(|names| names.contains(*key))).collect();
    assert!(missing.is_empty(), "json.md lacks {missing:?}");
    for (kind, body) in sections() {
        let first_cells = body.lines().filter_map(|row| row.strip_prefix("| ")?.split(" |").next());
        for field in first_cells.flat_map(code) {
            // Records such as `started` and `done` share a table.
            let siblings = sections().into_iter().filter(|(_, other)| *other == body);
            let is_listed = writers.contains(&format!("(\"{field}\", ")) || literal("result[").any(|key| key == field);
            let exists =
                keys.contains(field) || is_listed || siblings.into_iter().any(|(kind, _)| fields[kind].contains(field));
            assert!(exists, "json.md has `{field}` of `{kind}`, but the code does not");
        }
    }
}
