//! Reads the output of the backup and restore scripts on the hosts.
//!
//! When [`TOKENS`] is set, a script appends a token and its values to each message: `TEXT<tab>@TOKEN<tab>@VALUE…`. A line without a known
//! token is shown as it is. It comes from another program, or from the script of another release.

use super::texts;
use crate::message::Message;

/// The environment variable that asks the scripts for tokens.
pub(super) const TOKENS: &str = "QUORATE_TOKENS";

const SEPARATOR: &str = "\t@";

/// One line of a script's output.
pub(super) struct Line<'a> {
    text: &'a str,
    /// The token, then its values.
    pub(super) fields: Vec<&'a str>,
}

impl Line<'_> {
    pub(super) fn token(&self) -> Option<&str> {
        self.fields.first().copied()
    }

    fn message(&self) -> Message {
        texts::of(&self.fields).map_or_else(|| Message::verbatim(self.text), |(message, _)| message)
    }
}

/// Splits a script's output into its lines.
pub(super) fn lines(output: &str) -> impl Iterator<Item = Line<'_>> {
    output.trim().lines().map(|line| {
        let mut parts = line.split(SEPARATOR);
        Line { text: parts.next().unwrap_or_default(), fields: parts.collect() }
    })
}

/// Returns the messages in a script's output.
pub(super) fn messages(output: &str) -> impl Iterator<Item = Message> {
    lines(output).map(|line| line.message())
}

/// The standard error of a failed script.
#[derive(Debug)]
pub(super) struct Errors {
    /// The last line with a known token, as a message and a hint. The hint may be empty.
    pub(super) known: Option<(Message, Message)>,
    /// The other lines.
    pub(super) detail: Option<String>,
}

impl Errors {
    pub(super) fn parse(stderr: &str) -> Self {
        let mut lines: Vec<Line<'_>> = lines(stderr).collect();
        let last = lines.iter().rposition(|line| texts::of(&line.fields).is_some());
        let known = last.and_then(|index| texts::of(&lines.remove(index).fields));
        let detail: Vec<&str> = lines.iter().map(|line| line.text).collect();
        Self { known, detail: (!detail.is_empty()).then(|| detail.join("\n")) }
    }
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    use super::{TOKENS, lines, texts};
    use crate::backup::{BackupError, ScriptFailure, Task};
    use crate::cluster::NodeName;
    use crate::message::{Language, Message};

    /// Prints every message of the node program, with distinct values.
    const PRINT_TEXTS: &str = r#"
import re
from quorate_node.backup import texts
for token, text in texts.TEXTS.items():
    print(texts.line(token, *range(11, 11 + len(set(re.findall(r"{([0-9])}", text))))))
"#;

    fn failed(errors: &str) -> BackupError {
        BackupError::Script(Box::new(ScriptFailure::new(Task::Backup, &NodeName::new("db01").unwrap(), errors)))
    }

    fn messages(tokens: &str) -> String {
        let mut python = Command::new("python3");
        python.args(["-B", "-c", PRINT_TEXTS]).current_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/node"));
        let output = python.env(TOKENS, tokens).output().unwrap();
        assert!(output.status.success(), "{output:?}");
        String::from_utf8(output.stdout).unwrap()
    }

    #[test]
    fn every_token_has_the_same_text_in_the_node_program_and_in_quorate() {
        let (with_tokens, plain) = (messages("1"), messages(""));
        assert!(plain.lines().count() > 40, "{plain}");
        assert_eq!(lines(&with_tokens).map(|line| line.text).collect::<Vec<_>>(), plain.lines().collect::<Vec<_>>());
        for line in lines(&with_tokens) {
            let (message, hint) = texts::of(&line.fields).unwrap_or_else(|| panic!("{:?}", line.fields));
            assert_ne!(message.translate(Language::Japanese), message.english());
            assert_eq!(Message::join([message, hint], &Message::verbatim(". ")).english(), line.text);
        }
    }

    #[test]
    fn a_known_refusal_becomes_the_message_and_its_hint() {
        let failure = failed("psql: a notice\nany text\t@too_early\t@noon\n");
        assert_eq!(failure.to_string(), "backup failed on db01: there is no backup from before noon");
        assert!(failure.hints()[0].english().contains("quorate backup list"));
        assert_eq!(failure.detail(), Some(Message::verbatim("psql: a notice")));
    }

    #[test]
    fn the_script_of_another_release_is_quoted() {
        for errors in ["no room\n", "no room\t@unknown_token\t@1\n", "no room\t@too_early\n"] {
            let failure = failed(errors);
            assert_eq!(failure.to_string(), "backup failed on db01");
            assert_eq!(failure.detail(), Some(Message::verbatim("no room")));
            assert_eq!(lines(errors).next().unwrap().message().english(), "no room");
        }
    }
}
