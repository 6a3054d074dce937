//! Reads the output of the backup and restore scripts on the hosts.
//!
//! When [`TOKENS`] is set, a script appends a token and its values to each message: `TEXT<tab>@TOKEN<tab>@VALUE…`. A line without a known
//! token is shown as it is. It comes from another program, from the script of another release, or from a user's template.

use quorate::host::Output;
use quorate::message::{Message, msg};

use super::texts;
use crate::cli::failure::Failure;

/// The environment variable that asks the scripts for tokens.
pub(super) const TOKENS: &str = "QUORATE_TOKENS";

const SEPARATOR: &str = "\t@";

/// One line of a script's output.
pub(crate) struct Line<'a> {
    text: &'a str,
    /// The token, then its values.
    fields: Vec<&'a str>,
}

impl Line<'_> {
    pub(super) fn token(&self) -> Option<&str> {
        self.fields.first().copied()
    }

    pub(crate) fn message(&self) -> Message {
        texts::of(&self.fields).map_or_else(|| Message::verbatim(self.text), |(message, _)| message)
    }
}

/// Splits a script's output into its lines.
pub(crate) fn lines(output: &str) -> impl Iterator<Item = Line<'_>> {
    output.trim().lines().map(|line| {
        let mut parts = line.split(SEPARATOR);
        Line { text: parts.next().unwrap_or_default(), fields: parts.collect() }
    })
}

/// Describes a failed script. Its last known message is added to `summary`, with its hint; the other lines become the detail.
pub(crate) fn failure(code: u8, summary: Message, output: &Output) -> Failure {
    let errors = output.errors();
    let mut lines: Vec<Line<'_>> = lines(&errors).collect();
    let mut failure = Failure { code, ..Failure::bug(summary) };
    let known = lines.iter().enumerate().rev().find_map(|(index, line)| Some((index, texts::of(&line.fields)?)));
    if let Some((index, (reason, hint))) = known {
        lines.remove(index);
        failure.message = msg!("{summary}: {reason}", summary = failure.message);
        failure.hints.extend((!hint.is_empty()).then_some(hint));
    }
    let detail: Vec<&str> = lines.iter().map(|line| line.text).collect();
    failure.detail = (!detail.is_empty()).then(|| detail.join("\n"));
    failure
}

#[cfg(test)]
mod tests {
    use std::process::Command;
    use std::time::SystemTime;

    use quorate::message::{Language, Message};

    use super::{Failure, Output, TOKENS, failure, lines, texts};

    const SCRIPTS: [&str; 2] = [
        include_str!("../../../templates/pgbackrest/quorate-backup"),
        include_str!("../../../templates/pgbackrest/quorate-restore"),
    ];

    fn failed(errors: &str) -> Failure {
        let output = Output { code: 1, stdout: Vec::new(), stderr: errors.into(), began: SystemTime::now() };
        failure(5, Message::verbatim("failed"), &output)
    }

    /// Runs every `say` and `fail` of a script that has a token, and returns their output.
    fn messages(script: &str, tokens: &str) -> String {
        let say = script.split_inclusive("\n}\n").find_map(|part| part.get(part.find("say() {")?..)).unwrap();
        let variables = "place=/mnt data=/pg/data new=/new former=/former kind=full lacks=01 segment=02 archived=03 replayed=noon said='[1] x' \
            needed=5000 free=2048 one=shop timeline=4 lsn=bad moment=noon last=5.history; set -- 06";
        let mut program = format!("{say}{variables}\n");
        for line in script.lines().filter(|line| !line.trim_start().starts_with('#')) {
            let Some((_, call)) = line.split_once("fail \"").or_else(|| line.split_once("say \"")) else { continue };
            let call =
                [" ;;", "; }", " >&2", "' HUP INT TERM"].iter().fold(call, |call, end| call.trim_end_matches(end));
            if call.contains("\" ") && !call.starts_with("pgbackrest: ") {
                program.extend(["say \"", call, "\n"]);
            }
        }
        let output = Command::new("sh").args(["-euc", &program]).env(TOKENS, tokens).output().unwrap();
        assert!(output.status.success(), "{output:?}");
        String::from_utf8(output.stdout).unwrap()
    }

    #[test]
    fn every_token_has_the_same_text_in_the_script_and_in_quorate() {
        for script in SCRIPTS {
            let (with_tokens, plain) = (messages(script, "1"), messages(script, ""));
            assert!(plain.lines().count() > 20, "{plain}");
            assert_eq!(
                lines(&with_tokens).map(|line| line.text).collect::<Vec<_>>(),
                plain.lines().collect::<Vec<_>>()
            );
            for line in lines(&with_tokens) {
                let (message, hint) = texts::of(&line.fields).unwrap_or_else(|| panic!("{:?}", line.fields));
                assert_ne!(message.translate(Language::Japanese), message.english());
                assert_eq!(Message::join([message, hint], &Message::verbatim(". ")).english(), line.text);
            }
        }
    }

    #[test]
    fn a_known_refusal_becomes_the_message_and_its_hint() {
        let failure = failed("psql: a notice\nany text\t@too_early\t@noon\n");
        assert_eq!(failure.message.english(), "failed: there is no backup from before noon");
        assert!(failure.hints[0].english().contains("quorate backup list"));
        assert_eq!(failure.detail.as_deref(), Some("psql: a notice"));
    }

    #[test]
    fn the_script_of_another_release_is_quoted() {
        for errors in ["no room\n", "no room\t@unknown_token\t@1\n", "no room\t@too_early\n"] {
            let failure = failed(errors);
            assert_eq!((failure.message.english(), failure.detail.as_deref()), ("failed", Some("no room")));
            assert_eq!(lines(errors).next().unwrap().message().english(), "no room");
        }
    }
}
