//! Every `quorate …` command that the program can print works when it is pasted into a shell.
//!
//! The commands are collected from the sources and the translations, so a new remedy is tested without any change here. The commands
//! in the manual are parsed by `src/cli/manual_tests.rs`.

#![allow(clippy::unwrap_used, reason = "a test that cannot be set up has failed")]

use std::collections::BTreeMap;
use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt as _;
use std::path::Path;
use std::process::{Command, Output, Stdio};

use proptest::prelude::*;
use proptest::test_runner::{Config, RngSeed, TestRunner};
use quorate::cluster::{shell_path, shell_word};
use quorate::health::Finding;
use quorate::host::HostError;
use quorate::message::{Language, Message};
use quorate::report::{Invocation, JsonLines, Style, table};
use serde_json::Value;

/// An inventory path with everything that a shell or an option parser could misread.
const ODD_PATH: &str = "-my 'db' \"本番\" $HOME `id` -i x; a\\b & (c)!.yml";

/// Marks a part of a command that is filled in at run time, or by the user.
const GAP: &str = "\u{1}";

/// Values for a gap. A command is correct if it parses with one of them in each gap.
const VALUES: [&str; 6] = ["db02", "", "3", "3.6.15", "adopt.hba", "-- -c 'TABLE t'"];

/// Words that the user replaces.
const PLACEHOLDERS: [&str; 6] = ["N", "GENERATION", "RELEASE", "SECONDS", "VERSION", "秒数"];

/// The reference pages that the program prints.
const PRINTED_PAGES: [&str; 5] = ["findings.md", "findings.ja.md", "checks.md", "exit-codes.md", "exit-codes.ja.md"];

/// Runs a line in a shell in which `quorate` is the real program with `--json`. There is no `PATH`, so the program cannot start ssh.
fn paste(directory: &Path, line: &str) -> Output {
    let script = format!("quorate() {{ \"$BINARY\" --json \"$@\"; }}\n{line}");
    let mut shell = Command::new("/bin/bash");
    shell.args(["--norc", "-c", &script]).current_dir(directory).stdin(Stdio::null());
    shell.env_clear().env("PATH", "/nonexistent").env("BINARY", env!("CARGO_BIN_EXE_quorate")).output().unwrap()
}

fn records(output: &Output) -> Vec<Value> {
    String::from_utf8_lossy(&output.stdout).lines().filter_map(|line| serde_json::from_str(line).ok()).collect()
}

/// Returns the inventory that the parser found in a pasted line; `None` if the parser rejected the line.
fn parsed_inventory(directory: &Path, line: &str) -> Option<String> {
    Some(records(&paste(directory, line)).first()?["inventory"].as_str()?.to_owned())
}

/// Returns the text of a file without comments and unit tests, and with the escapes of its string literals resolved.
fn printable(path: &Path) -> String {
    let text = std::fs::read_to_string(path).unwrap_or_default();
    let is_rust = path.extension().is_some_and(|extension| extension == "rs");
    let code = text.split("#[cfg(test)]\nmod tests").next().unwrap();
    // The doc comments of the command line are its help texts.
    let is_help = |line: &str| line.starts_with("///") && path.starts_with("src/cli");
    let is_comment =
        |line: &str| if is_rust { line.starts_with("//") && !is_help(line) } else { line.starts_with("# ") };
    let lines: Vec<&str> = code.lines().map(str::trim).filter(|line| !is_comment(line)).collect();
    let text = lines.join("\n").replace("\\`", "`");
    let has_escapes = is_rust || path.starts_with("locales");
    if has_escapes { text.replace("\\\n", "").replace("\\\"", "\"").replace("\\\\", "\\") } else { text }
}

/// Replaces `{name}`, `{{ name }}`, `$name`, `%s`, `…` and placeholders by [`GAP`].
fn with_gaps(command: &str) -> String {
    let (mut text, mut rest) = (String::new(), command);
    while let Some(at) = rest.find(['{', '$', '%', '…']) {
        text.extend([&rest[..at], GAP]);
        let gap = &rest[at..];
        rest = match gap.split_once('}') {
            Some((_, after)) if gap.starts_with('{') || gap.starts_with("${") => after.trim_start_matches('}'),
            _ => gap[gap.chars().next().unwrap().len_utf8()..]
                .trim_start_matches(|c: char| c.is_alphanumeric() || c == '_'),
        };
    }
    let text = text + rest;
    text.split(' ').map(|word| if PLACEHOLDERS.contains(&word) { GAP } else { word }).collect::<Vec<_>>().join(" ")
}

/// Returns every command that can be printed, with a file that has it.
fn commands() -> BTreeMap<String, String> {
    let mut files: Vec<_> = PRINTED_PAGES.iter().map(|page| Path::new("docs/reference").join(page)).collect();
    let mut pending = ["src", "templates", "locales"].map(|directory| Path::new(directory).to_owned()).to_vec();
    while let Some(path) = pending.pop() {
        match std::fs::read_dir(&path) {
            Ok(entries) => pending.extend(entries.map(|entry| entry.unwrap().path())),
            Err(_) => files.push(path),
        }
    }
    let mut commands = BTreeMap::new();
    let is_test = |path: &Path| path.to_string_lossy().ends_with("tests.rs");
    for path in files.iter().filter(|path| !path.ends_with("report/commands.rs") && !is_test(path)) {
        let text = printable(path);
        let after =
            |start: &'static str, end: char| text.split(start).skip(1).filter_map(move |rest| rest.split(end).next());
        let built = ["context.command(\"", "context.command(&format!(\"", "context.next(\""]
            .into_iter()
            .flat_map(|start| after(start, '"'));
        for words in after("`quorate ", '`').chain(after("\n$ quorate ", '\n')).chain(built) {
            let words = with_gaps(&words.replace('\n', " "));
            // A message that repeats the user's own command has no command name of its own.
            if !words.starts_with(GAP) {
                commands.insert(format!("quorate {words}"), path.display().to_string());
            }
        }
    }
    assert!(commands.len() > 70, "only {} commands were found", commands.len());
    commands
}

/// Returns the command with each combination of [`VALUES`] in its gaps.
fn filled(command: &str) -> Vec<String> {
    if !command.contains(GAP) {
        return vec![command.to_owned()];
    }
    VALUES.iter().flat_map(|value| filled(&command.replacen(GAP, value, 1))).collect()
}

/// A run of `command` with the odd inventory and every option that is repeated in remedies.
fn invocation(command: &str) -> Invocation {
    let options = [
        ("--skip-unreachable", "db03"),
        ("--ignore", "change.lag"),
        ("--bundle", "my pg.bundle"),
        ("--allowed-signers", "signers"),
        ("--signer", "ops@example.org"),
        ("--templates", "my templates"),
        ("-i", ODD_PATH),
    ];
    options.iter().fold(Invocation::new(command), |all, (option, value)| all.with(option, &shell_path(value)))
}

#[test]
fn every_printed_command_parses_with_the_intended_inventory() {
    let (directory, invocation) = (tempfile::tempdir().unwrap(), invocation("apply"));
    let intended = Some(format!("./{ODD_PATH}"));
    let mut wrong = Vec::new();
    for (command, file) in commands() {
        let works = |command: &String| {
            let text = invocation.complete(&format!("run `{command}`."));
            let line = &text["run `".len()..text.len() - "`.".len()];
            if line == command && command.starts_with("quorate lab") {
                // The lab is another program, and its commands boot hosts.
                return true;
            }
            let records = records(&paste(directory.path(), line));
            // A bare name such as `quorate node remove` refers to a command. The reader supplies its arguments.
            let is_bare = command.split(' ').count() <= 3 && !command.contains(" -");
            if let [version, error] = &records[..]
                && version["inventory"].is_null()
            {
                let message = error["message"].as_str().unwrap();
                return is_bare
                    && (message.contains("required arguments") || message.contains("subcommand is required"));
            }
            let parsed = records.first().and_then(|version| version["inventory"].as_str());
            let needs_none = ["--help", "--version", " explain", " schema", " bundle verify", " man", " completions"];
            if line == command {
                needs_none.iter().any(|word| command.contains(word))
            } else {
                parsed == intended.as_deref()
            }
        };
        if !filled(&command).iter().any(works) {
            wrong.push(format!("{file}: {}", command.replace(GAP, "{}")));
        }
    }
    assert!(wrong.is_empty(), "these commands fail when pasted:\n{}", wrong.join("\n"));
}

#[test]
fn a_command_stays_on_one_line_at_any_width_and_in_json() {
    let invocation = &*Box::leak(Box::new(invocation("apply")));
    let sql = shell_word("ALTER ROLE \"it's  `a` -i -- b\" RESET work_mem; ALTER DATABASE \"販売 データ\" RESET ALL;");
    let all = commands().into_keys().map(|command| command.replace(GAP, "db02"));
    for command in all.chain([format!("quorate psql -- -c {sql}")]) {
        let expected = format!("`{}`", invocation.command_line(&command));
        for remedy in
            [format!("role a`b isn't valid: `{command}` corrects it"), format!("まず、`{command}` を実行してください")]
        {
            let finding = Finding::degraded("units", "db01", Message::verbatim("x")).remedy(Message::verbatim(remedy));
            let (english, japanese) = (Language::English, Language::Japanese);
            for (width, language) in [(None, english), (Some(20), english), (Some(60), japanese), (Some(80), english)] {
                let style = Style { width, language, invocation: Some(invocation), ..Style::default() };
                let shown = table(std::slice::from_ref(&finding), true, style);
                assert!(shown.contains(&expected), "{expected} is not in:\n{shown}");
            }
            let mut out = Vec::new();
            let mut lines = JsonLines::begin(&mut out, "verify").unwrap().completing(invocation.clone());
            lines.record("finding", &finding).unwrap();
            let record: Value = serde_json::from_str(str::from_utf8(&out).unwrap().lines().nth(1).unwrap()).unwrap();
            assert!(record["remedy"].as_str().unwrap().contains(&expected), "{record}");
        }
    }
}

#[test]
fn options_go_before_the_arguments_of_psql() {
    let invocation = Invocation::new("verify").with("-i", "b.yml");
    let sql = shell_word("ALTER ROLE \"a` -i `b\" RESET ALL");
    assert_eq!(
        invocation.complete(&format!("`quorate psql -- -c {sql}`, then `quorate verify`; `patronictl list`")),
        format!("`quorate psql -i b.yml -- -c {sql}`, then `quorate verify -i b.yml`; `patronictl list`")
    );
    let report = "aki on ws1 is running \"quorate apply\"; see `quorate explain units`";
    assert_eq!(invocation.complete(report), report);
}

#[test]
fn a_remedy_repeats_only_the_options_that_apply_to_it() {
    let line = |current: &str, command: &str| {
        let line = invocation(current).command_line(command);
        line.split(" --templates").next().unwrap().to_owned()
    };
    assert_eq!(
        line("plan", "quorate apply"),
        "quorate apply --skip-unreachable db03 --ignore change.lag --bundle 'my pg.bundle' --allowed-signers signers --signer ops@example.org"
    );
    assert_eq!(line("apply", "quorate verify"), "quorate verify");
    assert_eq!(line("apply", "quorate resume --skip-unreachable db03"), "quorate resume --skip-unreachable db03");
    assert_eq!(line("apply", "quorate restart db03"), "quorate restart db03");
    // The removed node is no longer in the inventory when `apply` runs.
    assert_eq!(line("node remove", "quorate apply"), "quorate apply");
}

/// Runs the program, and returns the suggested command that starts with `command` and ends with the inventory.
fn advice(directory: &Path, args: &[&str], variable: Option<&str>, command: &str) -> String {
    let mut quorate = Command::new(env!("CARGO_BIN_EXE_quorate"));
    quorate.args(args).current_dir(directory).env_clear().env("HOME", directory).env("PATH", "/nonexistent");
    let output = quorate.envs(variable.map(|path| ("QUORATE_INVENTORY", path))).stdin(Stdio::null()).output().unwrap();
    let errors = String::from_utf8(output.stderr).unwrap();
    let (_, rest) = errors.split_once(command).unwrap_or_else(|| panic!("no {command} in: {errors}"));
    let rest = rest.lines().next().unwrap();
    format!(
        "{command}{}",
        rest.rfind(".yml").map_or("", |end| rest[..end + 5.min(rest.len() - end)].trim_end_matches('`'))
    )
}

#[test]
fn the_hints_of_the_real_program_can_be_pasted() {
    for path in [ODD_PATH, "a b.yml", "-x.yml", "~.yml", "本番.yml"] {
        let directory = tempfile::tempdir().unwrap();
        let (directory, option) = (directory.path(), format!("--inventory={path}"));
        let check = |args: &[&str], command: &str| {
            let line = advice(directory, &[&[option.as_str()], args].concat(), None, command);
            let parsed = parsed_inventory(directory, &line).unwrap_or_else(|| panic!("rejected: {line}"));
            assert_eq!(parsed.trim_start_matches("./"), path, "{line}");
            line
        };
        check(&["verify"], "quorate init");
        check(&["apply", "--dry-run"], "quorate plan");
        check(&["init", "--vip", "192.0.2.9", "192.0.2.1", "192.0.2.2", "192.0.2.3"], "quorate check");
        check(&["secrets", "rotate", "superuser"], "quorate apply");
        std::fs::create_dir(directory.join("my templates")).unwrap();
        let line = check(&["destroy", "--skip-unreachable", "--templates", "my templates"], "quorate destroy");
        assert!(line.contains("--confirm pg --skip-unreachable --templates 'my templates'"), "{line}");
    }
}

#[test]
fn the_default_inventory_is_named_if_the_environment_names_another() {
    let directory = tempfile::tempdir().unwrap();
    let line = advice(directory.path(), &["verify", "-i", "quorate.yml"], Some("other.yml"), "quorate init");
    assert_eq!(line, "quorate init -i quorate.yml");
}

#[test]
fn a_shell_reads_any_quoted_word_back() {
    let pieces = [
        "'", "\"", "`", "$x", "\\", " ", "\n", "\t", "\u{1b}", "\u{a0}", "\u{200b}", "*", "~", "!", "#", "=", "あ", "a",
    ];
    let piece = prop_oneof![9 => prop::sample::select(pieces.to_vec()).prop_map(|piece| piece.as_bytes().to_vec()), 1 => Just(vec![0xff])];
    let words = prop::collection::vec(prop::collection::vec(piece, 0..8).prop_map(|pieces| pieces.concat()), 20);
    let config = Config { cases: 16, rng_seed: RngSeed::Fixed(47), failure_persistence: None, ..Config::default() };
    let outcome = TestRunner::new(config).run(&words, |words| {
        let line = words.iter().map(|word| shell_word(OsStr::from_bytes(word))).collect::<Vec<_>>().join(" ");
        prop_assert_eq!(&Style::default().harmless(&line), &line);
        let expected: Vec<u8> = words.iter().flat_map(|word| word.iter().copied().chain([0])).collect();
        prop_assert_eq!(paste(Path::new("/"), &format!(r"printf '%s\0' {line}")).stdout, expected);
        Ok(())
    });
    outcome.unwrap();
}

#[test]
fn the_sudo_hints_append_a_rule_for_the_real_login() {
    for (reason, rule) in [
        ("sudo: sorry, you must have a tty to run sudo", "Defaults:\"CORP\\tom o'n\" !requiretty\n"),
        ("sudo: a password is required", "\"CORP\\tom o'n\" ALL=(root) NOPASSWD: /usr/bin/timeout, /bin/sh\n"),
    ] {
        let (host, login) = ("db01".to_owned(), r"CORP\tom o'n".to_owned());
        let hint = HostError::Privilege { host, login, reason: Message::verbatim(reason) }.hint();
        assert_ne!(hint.translate(Language::Japanese), hint.english());
        for hint in [Language::English, Language::Japanese].map(|language| hint.translate(language)) {
            let (print, append) = hint.split('`').skip(1).step_by(2).find_map(|code| code.split_once(" | ")).unwrap();
            assert_eq!(String::from_utf8(paste(Path::new("/"), print).stdout).unwrap(), rule);
            assert_eq!(append, "SUDO_EDITOR='tee -a' visudo");
        }
    }
}
