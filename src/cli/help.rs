//! The structure of `--help`: the groups of commands, and the notes and examples below the options.

use quorate::component::store::VERB;
use quorate::message::{Language, Phrase, phrase};
use quorate::report::{CommandGroup, grouped_help};

#[cfg(test)]
mod tests;

/// The commands by task, in the order of `--help` and of the command reference.
const GROUPS: &[CommandGroup] = &[
    (phrase!("Prepare an inventory"), &["init", "secrets", "certs", "sudoers", "render", "bundle"]),
    (
        phrase!("Install and change a cluster"),
        &["check", "diff", "plan", "apply", "adopt", "migrate", "rollback", "destroy"],
    ),
    (
        phrase!("Inspect a cluster"),
        &["status", "verify", "monitoring", "logs", "history", "inventory", "connection", "psql", "ssh"],
    ),
    (
        phrase!("Maintain a cluster"),
        &["switchover", "restart", "upgrade", "os", "reboot", "pause", "resume", "pool", "node", "site", "drill"],
    ),
    (phrase!("Back up and recover"), &["backup", "restore", "extract", "failover", "reinit", VERB, "unlock"]),
    (phrase!("Help and tools"), &["explain", "schema", "completions", "man", "self-test", "lab", "help"]),
];

/// Returns the command line definition with help pages in that language.
pub(super) fn command(root: clap::Command, language: Language) -> clap::Command {
    grouped_help(root, language, GROUPS)
}

/// Returns the English `after_help` of a command. An example is a command and its description, which may be empty.
pub(super) fn details(paragraphs: &[Phrase], examples: &[(&str, Phrase)]) -> String {
    let mut lines = vec![phrase!("Examples:").english()];
    for (command, description) in examples {
        lines.extend((*description != Phrase::EMPTY).then(|| format!("  # {}", description.english())));
        lines.push(format!("  {command}"));
    }
    let examples = (!examples.is_empty()).then(|| lines.join("\n"));
    paragraphs.iter().map(|paragraph| paragraph.english()).chain(examples).collect::<Vec<_>>().join("\n\n")
}
