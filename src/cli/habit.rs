//! Suggests the command of quorate for a word known from another tool.
//!
//! clap guesses by spelling alone, so that `restart` led to `destroy`. What is in no table gets a guess only if it changes no host.

use clap::builder::StyledStr;
use clap::error::{ContextKind, ContextValue, Error, ErrorKind};
use quorate::report::{Style, exit_code_in_japanese, habit_in_japanese, translated};

/// Verbs that change nothing on hosts. A misspelling leads to no other: what is new is not guessed until it stands here.
const CHANGE_NOTHING: [&str; 16] = [
    "bundle",
    "certs",
    "check",
    "completions",
    "diff",
    "explain",
    "history",
    "init",
    "list",
    "logs",
    "plan",
    "render",
    "schema",
    "secrets",
    "status",
    "verify",
];

/// Verbs of other tools, and what does the same here.
const VERBS: &[(&[&str], &str)] = &[
    (
        &["list", "ls", "show", "ps", "display", "members", "topology", "info", "health", "ping", "test"],
        "`quorate status` shows roles, routes and what is wrong on one screen; `quorate verify` proves them",
    ),
    (
        &["dry-run", "preview", "simulate", "whatif"],
        "`quorate plan` shows what would be done, and what clients would notice",
    ),
    (
        &["validate", "lint", "syntax-check", "fmt"],
        "`quorate render -o DIR` judges the inventory without asking a host; `quorate check` asks the hosts too",
    ),
    (
        &["doctor", "preflight", "facts", "audit"],
        "`quorate check` asks all hosts whether the cluster may be installed there",
    ),
    (&["compare", "drift"], "`quorate diff` shows what differs between the hosts and the inventory"),
    (
        &["create", "new", "setup", "bootstrap", "configure", "generate"],
        "`quorate init` writes an inventory; then `quorate plan` shows what an installation would do",
    ),
    (
        &["start", "up", "run", "sync", "reconcile", "reconfigure", "heal", "repair", "fix"],
        "what does not run or differs from the inventory: `quorate plan` shows it, and `quorate apply` then fixes it",
    ),
    (
        &["update", "edit", "edit-config", "set", "config"],
        "write the new value or version into the inventory; `quorate plan` then shows what it costs. PostgreSQL's minor release comes by `quorate upgrade`",
    ),
    (&["reload"], "`quorate apply` makes services read what has changed, and nothing else"),
    (
        &["promote"],
        "`quorate switchover` lets another node lead; a leader that died is replaced without you, and if nobody may lead: `quorate failover --help`",
    ),
    (
        &["maintenance", "stop", "down"],
        "`quorate switchover` frees a node of the lead, and `quorate pause` keeps others from taking over while you stop something by hand",
    ),
    (&["log", "journal", "events"], "`quorate logs` shows what all services say; who changed what: `quorate history`"),
    (&["connect", "sql"], "`quorate psql`; applications connect to the VIP: `psql -h VIP -p 5000 -U ROLE DATABASE`"),
    (&["exec", "shell", "login"], "`quorate ssh --help` shows how to log in to a node or run a command there"),
    (
        &["undo", "revert"],
        "`quorate history` shows the generations, and `quorate rollback --help` how to go back to one",
    ),
    (
        &["delete", "remove", "uninstall", "purge", "rm", "reset", "teardown", "clean"],
        "`quorate destroy --dry-run` shows what taking the cluster away would delete, and deletes nothing",
    ),
    (
        &["scale-in", "scale", "evict", "drain", "remove-node"],
        "`quorate node remove --help` takes nodes out of the running cluster",
    ),
    (
        &["scale-out", "add", "join", "add-node"],
        "write the new nodes at the end of `nodes` in the inventory; `quorate plan` shows how they join",
    ),
    (
        &["renew", "rotate-ca"],
        "the cluster's own certificates last until 2055, and `quorate secrets rotate certificates` replaces all of them with their CA; one of your company's: `quorate certs request`",
    ),
    (&["version"], "`quorate --version`"),
];

/// Options of other tools, and what does the same here.
const OPTIONS: &[(&[&str], &str)] = &[
    (
        &["--dry-run", "--check", "--noop", "--simulate", "--what-if", "-n", "-C"],
        "`quorate plan` is the dry run: it changes nothing",
    ),
    (&["--diff", "-D"], "`quorate diff` shows the lines that differ"),
    (
        &["--limit", "--host", "--hosts", "--node", "--nodes", "--target", "--only", "-l"],
        "nodes are changed one after the other, and only those that need it: there is no list to give",
    ),
    (&["--tags", "--skip-tags", "-t"], "only what differs from the inventory is done: `quorate plan` shows it"),
    (
        &["--verbose", "--debug", "-v", "-vv", "-vvv"],
        "a step that fails shows all that its host said; `--json` prints every event",
    ),
    (
        &["--force", "-f"],
        "nothing skips all checks: `--yes` does not ask, and `--ignore CHECK` passes over one check by its name",
    ),
    (
        &["--auto-approve", "--assume-yes", "--non-interactive", "--assumeyes"],
        "`--yes`, of `quorate apply`, does not ask",
    ),
    (
        &[
            "--user",
            "--become",
            "--ask-become-pass",
            "--private-key",
            "--key",
            "--ssh-user",
            "--ssh-key",
            "-u",
            "-b",
            "-K",
            "-k",
        ],
        "how to log in stands in the inventory: `ssh: {user: …, key: …, port: …}`",
    ),
    (
        &["--config", "--file", "--inventory-file", "-c"],
        "`--inventory FILE`, or `-i FILE`; options of psql come last: `quorate psql -- -c SQL`",
    ),
    (
        &["--format", "--output-format"],
        "`--json` prints JSON lines; `quorate status --format prometheus` or `nagios` is for monitoring systems",
    ),
    (
        &["--watch", "--follow", "-w"],
        "`quorate status --watch` is live, `quorate verify --wait SECONDS` asks again until all is well, and `quorate logs --since 1m` shows the latest lines",
    ),
    (&["--no-color", "--no-colour"], "`--color never`"),
];

/// The commands that a row of [`OPTIONS`] is true for, by the row's first word. The other rows are true for every command.
const SCOPES: &[(&str, &[&str])] = &[
    ("--dry-run", &["apply", "plan"]),
    ("--diff", &["apply", "plan", "check", "verify"]),
    ("--limit", &["apply", "plan", "rollback"]),
    ("--tags", &["apply", "plan", "rollback"]),
    ("--force", &["apply", "plan", "rollback", "switchover", "restart", "upgrade", "reinit"]),
    ("--auto-approve", &["apply"]),
];

/// Words with a tip for one command: the command, the words, the tip. These tips take precedence.
const OF_COMMAND: &[(&str, &[&str], &str)] = &[
    (
        "logs",
        &["-f", "--follow", "--watch", "-w"],
        "logs cannot be followed; `quorate logs --since 1m` prints the last minute, and `quorate ssh NODE -- sudo timeout 3600 journalctl -f -u patroni` follows one node",
    ),
    (
        "logs",
        &["-n", "--lines", "--tail", "--limit"],
        "logs are selected by time, not by the number of lines: `quorate logs --since 2m`",
    ),
    (
        "logs",
        &["-u", "--unit", "--node", "--nodes", "--host", "--hosts"],
        "nodes and services are arguments: `quorate logs NODE patroni`",
    ),
    (
        "secrets",
        &["show", "list", "ls", "get", "cat", "view", "print"],
        "no command prints passwords; they are in the secrets file, which `quorate secrets edit` opens",
    ),
    (
        "certs",
        &["show", "list", "ls", "info"],
        "`quorate certs status` lists the certificates, and `quorate certs ca` prints the CA certificate",
    ),
    ("backup", &["show", "ls", "info", "status"], "`quorate backup list` lists the backups"),
    ("backup", &["create", "new", "run", "start"], "`quorate backup now` makes a backup"),
    ("node", &["list", "ls", "show", "status"], "`quorate status` lists the nodes"),
    (
        "node",
        &["add", "join"],
        "add the node at the end of `nodes` in the inventory; `quorate plan` then shows how it joins",
    ),
];

/// Commands that pass the arguments after `--` to another program. clap's tip to use `--` is true for these alone.
const PASS_ARGUMENTS: [&str; 2] = ["psql", "ssh"];

/// Returns the unknown word that an error of the command line is about.
fn word(error: &Error, kind: ContextKind) -> Option<String> {
    if !matches!(error.kind(), ErrorKind::UnknownArgument | ErrorKind::InvalidSubcommand) {
        return None;
    }
    match error.get(kind) {
        Some(ContextValue::String(word)) => Some(word.clone()),
        _ => None,
    }
}

/// Returns what to type instead in Japanese: by the word, or else by the exit code. A help text says it all.
pub(super) fn in_japanese(error: &Error, command: &str) -> Option<String> {
    if error.kind() == ErrorKind::DisplayHelpOnMissingArgumentOrSubcommand {
        return None;
    }
    let (verb, option) = (word(error, ContextKind::InvalidSubcommand), word(error, ContextKind::InvalidArg));
    let unknown = match (&verb, &option) {
        (Some(verb), _) => Some(format!("`{verb}` というコマンドはありません。一覧は `--help` で見られます")),
        (_, Some(option)) => Some(format!("`{option}` は指定できません。使い方は `--help` で見られます")),
        _ => None,
    };
    let known = tip(error, command).and_then(|(word, tip)| {
        if OF_COMMAND.iter().any(|(.., own)| *own == tip) { translated(tip) } else { habit_in_japanese(&word) }
    });
    known.or(unknown).or_else(|| exit_code_in_japanese(2))
}

/// Where clap begins what it is given as a suggestion: behind `  tip: `.
const TIP: usize = 7;

/// Returns the unknown word and the tip for it. `command` is the part of the command's name that was recognized.
fn tip(error: &Error, command: &str) -> Option<(String, &'static str)> {
    let verb = word(error, ContextKind::InvalidSubcommand);
    let is_verb = verb.is_some();
    let word = verb.or_else(|| word(error, ContextKind::InvalidArg))?;
    let word = word.split('=').next()?;
    let own = OF_COMMAND.iter().find(|(of, words, _)| *of == command && words.contains(&word));
    let applies = |words: &[&str]| {
        let scope = SCOPES.iter().find(|(first, _)| words.first() == Some(first));
        // Options that users try here are those of psql, ssh or journalctl.
        let is_for_another_program = PASS_ARGUMENTS.contains(&command) || command == "logs";
        command.is_empty() || (!is_verb && !is_for_another_program && scope.is_none_or(|(_, of)| of.contains(&command)))
    };
    let table = if is_verb { VERBS } else { OPTIONS };
    let general = || table.iter().find(|(words, _)| words.contains(&word) && applies(words)).map(|(_, tip)| *tip);
    Some((word.to_owned(), own.map(|(.., tip)| *tip).or_else(general)?))
}

/// Puts the tip for an unknown word into an error of the command line, and returns it.
pub(super) fn answer(error: &mut Error, command: &str, style: Style) -> Option<&'static str> {
    let instead = tip(error, command).map(|(_, tip)| tip);
    if error.kind() == ErrorKind::UnknownArgument && !PASS_ARGUMENTS.contains(&command) {
        error.remove(ContextKind::Suggested);
    }
    if let Some(instead) = instead {
        error.remove(ContextKind::SuggestedSubcommand);
        error.remove(ContextKind::SuggestedArg);
        let lines = style.lines(TIP, instead).join("\n");
        error.insert(
            ContextKind::Suggested,
            ContextValue::StyledStrs(vec![StyledStr::from(lines.trim_start().to_owned())]),
        );
    } else if let Some(ContextValue::Strings(close)) = error.remove(ContextKind::SuggestedSubcommand) {
        // The closest one is the last. Where that changes hosts, the others are no help.
        if let Some(closest) = close.last().filter(|verb| CHANGE_NOTHING.contains(&verb.as_str())) {
            error.insert(ContextKind::SuggestedSubcommand, ContextValue::Strings(vec![closest.clone()]));
        }
    }
    instead
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use clap::CommandFactory as _;

    use super::*;

    #[test]
    fn each_word_has_one_answer_and_is_none_of_ours() {
        let command = super::super::Cli::command();
        let ours: BTreeSet<&str> = command
            .get_subcommands()
            .flat_map(|verb| std::iter::once(verb.get_name()).chain(verb.get_all_aliases()))
            .collect();
        let mut seen = BTreeSet::new();
        for word in VERBS.iter().chain(OPTIONS).flat_map(|(words, _)| *words) {
            assert!(seen.insert(*word), "{word} stands there twice");
            assert!(!ours.contains(word), "{word} is a verb of quorate");
            assert!(habit_in_japanese(word).is_some(), "errors.ja.md has no answer to {word}");
        }
        for (.., tip) in OF_COMMAND {
            assert!(translated(tip).is_some(), "texts.ja/commands.txt lacks: {tip}");
        }
        for verb in CHANGE_NOTHING.iter().filter(|verb| **verb != "list") {
            assert!(ours.contains(verb), "{verb} is no verb any more");
        }
    }

    #[test]
    fn a_misspelling_leads_to_nothing_that_changes_hosts() {
        let guesses = |words: &[&str]| {
            let mut error = super::super::Cli::command().try_get_matches_from(words).unwrap_err();
            answer(&mut error, &words[1..words.len() - 1].join(" "), Style::default());
            error.to_string()
        };
        for verb in ["restart-all", "restor", "upgrad", "node-remove", "switch-over", "aply", "reinitialize"] {
            let said = guesses(&["quorate", verb]);
            assert!(!said.contains("similar"), "{said}");
        }
        assert!(!guesses(&["quorate", "node", "remov"]).contains("similar"));
        assert!(guesses(&["quorate", "statu"]).contains("'status'"));
        assert!(guesses(&["quorate", "backup", "lis"]).contains("'list'"));
    }
}
