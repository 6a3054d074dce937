//! Suggests the command of quorate for a word known from another tool.
//!
//! clap guesses by spelling alone, so that `restart` led to `destroy`. What is in no table gets a guess only if it changes no host.

use clap::error::{ContextKind, ContextValue, Error, ErrorKind};

use quorate::message::{Message, Phrase, ToMessage, msg, phrase};

/// Verbs that change nothing on hosts. A misspelling leads to no other: what is new is not guessed until it stands here.
const CHANGE_NOTHING: [&str; 19] = [
    "bundle",
    "certs",
    "check",
    "completions",
    "connection",
    "diff",
    "explain",
    "history",
    "init",
    "inventory",
    "list",
    "logs",
    "monitoring",
    "plan",
    "render",
    "schema",
    "secrets",
    "status",
    "verify",
];

/// Verbs of other tools, and what does the same here.
const VERBS: &[(&[&str], Phrase)] = &[
    (
        &["list", "ls", "show", "ps", "display", "members", "topology", "info", "health", "ping", "test"],
        phrase!(
            "Run `quorate status` to show roles, routing and problems, or `quorate verify` to run all health checks."
        ),
    ),
    (
        &["dry-run", "preview", "simulate", "whatif"],
        phrase!("Run `quorate plan` to show the pending changes and their impact on clients."),
    ),
    (
        &["validate", "lint", "syntax-check", "fmt"],
        phrase!(
            "Run `quorate render -o DIR` to validate the inventory offline, or `quorate check` to check the hosts as well."
        ),
    ),
    (
        &["doctor", "preflight", "facts", "audit"],
        phrase!("Run `quorate check` to run the preflight checks on all hosts."),
    ),
    (&["compare", "drift"], phrase!("Run `quorate diff` to show the differences between the hosts and the inventory.")),
    (
        &["create", "new", "setup", "bootstrap", "configure", "generate"],
        phrase!("Run `quorate init` to create an inventory, then `quorate plan` to preview the installation."),
    ),
    (
        &["start", "up", "run", "sync", "reconcile", "reconfigure", "heal", "repair", "fix"],
        phrase!(
            "Run `quorate plan` to list stopped services and differences from the inventory, then `quorate apply` to correct them."
        ),
    ),
    (
        &["update", "edit", "edit-config", "set", "config"],
        phrase!(
            "Set the new value or version in the inventory, then run `quorate plan` to see the impact. For a minor version of PostgreSQL, use `quorate upgrade`."
        ),
    ),
    (
        &["show-config", "export", "pull"],
        phrase!("Run `quorate inventory` to print the inventory that the cluster has now."),
    ),
    (&["reload"], phrase!("Run `quorate apply`. It reloads only the services whose configuration has changed.")),
    (
        &["promote"],
        phrase!(
            "Run `quorate switchover` to change the leader. A failed leader is replaced automatically; if Patroni cannot promote any replica, see `quorate failover --help`."
        ),
    ),
    (
        &["maintenance", "stop", "down"],
        phrase!(
            "Run `quorate switchover` to move the leader role off a node, or `quorate pause` to disable automatic failover while you stop a service manually."
        ),
    ),
    (
        &["log", "journal", "events"],
        phrase!("Run `quorate logs` for the service logs, or `quorate history` for the changes made to the cluster."),
    ),
    (
        &["connect", "sql"],
        phrase!(
            "Run `quorate psql` for a superuser session. Run `quorate connection ROLE` to print the connection strings for an application."
        ),
    ),
    (&["exec", "shell", "login"], phrase!("See `quorate ssh --help` to log in to a node or run a command on it.")),
    (
        &["undo", "revert"],
        phrase!(
            "Run `quorate history` to list the configuration generations, and see `quorate rollback --help` to return to one."
        ),
    ),
    (
        &["delete", "remove", "uninstall", "purge", "rm", "reset", "teardown", "clean"],
        phrase!("Run `quorate destroy --dry-run` to list everything that uninstalling the cluster would delete."),
    ),
    (
        &["scale-in", "scale", "evict", "drain", "remove-node"],
        phrase!("See `quorate node remove --help` to remove nodes from a running cluster."),
    ),
    (&["scale-out", "add", "join", "add-node"], ADD_NODE),
    (
        &["renew", "rotate-ca"],
        phrase!(
            "The certificates that quorate issues are valid until 2055. Run `quorate secrets rotate certificates` to replace them and their CA, or `quorate certs request` to renew a certificate from your own CA."
        ),
    ),
    (&["version"], phrase!("Run `quorate --version`.")),
];

const ADD_NODE: Phrase =
    phrase!("Append the new node to `nodes` in the inventory, then run `quorate plan` to see how it will be added.");

/// Options of other tools, and what does the same here.
const OPTIONS: &[(&[&str], Phrase)] = &[
    (
        &["--dry-run", "--check", "--noop", "--simulate", "--what-if", "-n", "-C"],
        phrase!("Use `quorate plan` as the dry run. It changes nothing."),
    ),
    (&["--diff", "-D"], phrase!("Run `quorate diff` to show the lines that differ.")),
    (
        &["--limit", "--host", "--hosts", "--node", "--nodes", "--target", "--only", "-l"],
        phrase!(
            "You cannot select nodes. quorate changes only the nodes that differ from the inventory, one at a time."
        ),
    ),
    (
        &["--tags", "--skip-tags", "-t"],
        phrase!(
            "You cannot select steps. quorate applies only the differences from the inventory; run `quorate plan` to list them."
        ),
    ),
    (
        &["--verbose", "--debug", "-v", "-vv", "-vvv"],
        phrase!(
            "There is no verbose mode. A failed step prints the output from its host, and `--json` prints every event."
        ),
    ),
    (
        &["--force", "-f"],
        phrase!(
            "No option skips all checks. Use `--yes` to skip the confirmation, or `--ignore CHECK` to ignore one check."
        ),
    ),
    (
        &["--auto-approve", "--assume-yes", "--non-interactive", "--assumeyes"],
        phrase!("Use `quorate apply --yes` to skip the confirmation."),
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
        phrase!("Set the SSH options in the inventory: `ssh: {{user: …, key: …, port: …}}`."),
    ),
    (
        &["--config", "--file", "--inventory-file", "-c"],
        phrase!(
            "Use `--inventory FILE` or `-i FILE` to select the inventory. Options for psql follow `--`: `quorate psql -- -c SQL`."
        ),
    ),
    (
        &["--format", "--output-format"],
        phrase!(
            "Use `--json` for JSON lines. For monitoring, use `quorate status --format prometheus` or `quorate status --format nagios`."
        ),
    ),
    (
        &["--watch", "--follow", "-w"],
        phrase!(
            "Use `quorate status --watch` for a live view, `quorate verify --wait SECONDS` to wait until the cluster is healthy, or `quorate logs --since 1m` for recent log messages."
        ),
    ),
    (&["--no-color", "--no-colour"], phrase!("Use `--color never`.")),
];

/// The commands that a row of [`OPTIONS`] is true for, by the row's first word. The other rows are true for every command.
const SCOPES: &[(&str, &[&str])] = &[
    ("--dry-run", &["apply", "plan"]),
    ("--diff", &["apply", "plan", "check", "verify"]),
    ("--limit", &["apply", "plan", "rollback"]),
    ("--tags", &["apply", "plan", "rollback"]),
    ("--force", &["apply", "plan", "rollback", "switchover", "restart", "upgrade", "reboot", "reinit"]),
    ("--auto-approve", &["apply"]),
];

/// Words with a tip for one command: the command, the words, the tip. These tips take precedence.
const OF_COMMAND: &[(&str, &[&str], Phrase)] = &[
    ("logs", &["--watch", "-w"], phrase!("Run `quorate logs --follow` to print new messages continuously.")),
    ("logs", &["--tail", "--limit"], phrase!("Use `--lines` to limit the output: `quorate logs --lines 20`.")),
    ("connection", &["--password", "--show-password"], phrase!("Add `--with-password` to include the password.")),
    (
        "logs",
        &["-u", "--unit", "--node", "--nodes", "--host", "--hosts"],
        phrase!("Pass nodes and services as arguments: `quorate logs NODE patroni`."),
    ),
    (
        "secrets",
        &["show", "list", "ls", "get", "cat", "view", "print"],
        phrase!(
            "Run `quorate secrets edit` to open the secrets file, or `quorate connection ROLE --with-password` to print the password of a role."
        ),
    ),
    (
        "certs",
        &["show", "list", "ls", "info"],
        phrase!(
            "Run `quorate certs status` to list the certificates, or `quorate certs ca` to print the CA certificate."
        ),
    ),
    ("backup", &["show", "ls", "info", "status"], phrase!("Run `quorate backup list` to list the backups.")),
    ("backup", &["create", "new", "run", "start"], phrase!("Run `quorate backup now` to take a backup.")),
    ("node", &["list", "ls", "show", "status"], phrase!("Run `quorate status` to list the nodes.")),
    ("node", &["add", "join"], ADD_NODE),
    (
        "restore",
        &["--table", "--tables", "-t", "--schema", "--into", "--output", "-o"],
        phrase!(
            "`quorate restore` replaces the whole cluster. To recover one table or database, see `quorate extract --help`."
        ),
    ),
    ("restore", OTHER_TARGETS, RECOVERY_TARGETS),
    ("extract", OTHER_TARGETS, RECOVERY_TARGETS),
];

/// The recovery targets of PostgreSQL and pgBackRest.
const OTHER_TARGETS: &[&str] =
    &["--lsn", "--xid", "--name", "--set", "--type", "--target", "--target-time", "--target-lsn", "--target-xid"];
const RECOVERY_TARGETS: Phrase =
    phrase!("The recovery targets are `--time TIME`, `--before ID` for a transaction, and `--latest`.");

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

/// Returns the tip for an unknown word. `command` is the part of the command's name that was recognized.
fn tip(error: &Error, command: &str) -> Option<Phrase> {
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
    own.map(|(.., tip)| *tip).or_else(general)
}

/// Returns the hint for an unknown word: a tip from the tables, or else the closest spelling.
pub(super) fn hint(error: &Error, command: &str) -> Option<Message> {
    if let Some(tip) = tip(error, command) {
        return Some(tip.to_message());
    }
    let has_values_with_spaces = matches!(command, "restore" | "extract");
    let is_value = |word: &String| !word.starts_with('-');
    if has_values_with_spaces && word(error, ContextKind::InvalidArg).as_ref().is_some_and(is_value) {
        return Some(msg!(
            "Put quotes around a value that contains spaces, as in `--time '2026-12-01 14:03:00+09:00'`."
        ));
    }
    let closest = |kind| match error.get(kind)? {
        ContextValue::String(word) => Some(word),
        ContextValue::Strings(words) => words.last(),
        _ => None,
    };
    // If the closest command changes hosts, none is suggested.
    let similar = closest(ContextKind::SuggestedSubcommand).filter(|verb| CHANGE_NOTHING.contains(&verb.as_str()));
    if let Some(word) = similar.or_else(|| closest(ContextKind::SuggestedArg)) {
        return Some(msg!("Did you mean '{word}'?"));
    }
    let option = word(error, ContextKind::InvalidArg).filter(|_| PASS_ARGUMENTS.contains(&command))?;
    Some(msg!("To pass '{option}' to the program on the node, put it after `--`."))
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
        }
        for verb in CHANGE_NOTHING.iter().filter(|verb| **verb != "list") {
            assert!(ours.contains(verb), "{verb} is no verb any more");
        }
    }

    #[test]
    fn a_misspelling_leads_to_nothing_that_changes_hosts() {
        let guesses = |words: &[&str]| {
            let error = super::super::Cli::command().try_get_matches_from(words).unwrap_err();
            hint(&error, &words[1..words.len() - 1].join(" ")).unwrap_or_default().english().to_owned()
        };
        for verb in ["restart-all", "restor", "upgrad", "node-remove", "switch-over", "aply", "reinitialize"] {
            let said = guesses(&["quorate", verb]);
            assert!(!said.contains("Did you mean"), "{said}");
        }
        assert!(!guesses(&["quorate", "node", "remov"]).contains("Did you mean"));
        assert!(guesses(&["quorate", "statu"]).contains("'status'"));
        assert!(guesses(&["quorate", "backup", "lis"]).contains("'list'"));
    }
}
