//! The output of `--json`: starts it, ends it with the exit code, and refuses it where it has no meaning.

use std::cell::RefMut;
use std::process::ExitCode;

use anyhow::Context as _;
use quorate::message::msg;
use quorate::report::JsonLines;
use serde::Serialize;

use super::context::Context;
use super::diagnostics;
use super::failure::{Failed, Failure};
use super::output::{self, Stdout};

fn unwritten() -> Failed {
    Failed(msg!("could not write the JSON output"))
}

impl Context {
    /// Returns the JSON lines on standard output. The first call writes the version record.
    pub(crate) fn json_lines(&self, command: &str) -> Result<RefMut<'_, JsonLines<Stdout>>, Failure> {
        if self.lines.borrow().is_none() {
            let lines = JsonLines::begin_with_inventory(Stdout::new(), command, Some(&self.inventory))
                .with_context(unwritten)?;
            *self.lines.borrow_mut() = Some(lines.completing(self.invocation.clone()));
        }
        let lines = RefMut::filter_map(self.lines.borrow_mut(), Option::as_mut);
        let mut lines = lines.map_err(|_| Failure::bug(msg!("the JSON output was not started")))?;
        for warning in self.warnings.borrow_mut().unwritten() {
            lines.record("warning", warning).with_context(unwritten)?;
        }
        if let Some(outdated) = self.unwritten_outdated() {
            lines.record("outdated", &outdated).with_context(unwritten)?;
        }
        Ok(lines)
    }

    /// With `--json`, writes the version record now, so that it precedes everything else.
    pub(crate) fn begin_json(&self, command: &str) -> Result<(), Failure> {
        if self.json { self.json_lines(command).map(drop) } else { Ok(()) }
    }

    /// With `--json`, writes the `error` record of a failed command.
    pub(super) fn error_record(&self, failure: &Failure) {
        if self.json
            && let Ok(mut lines) = self.json_lines("error")
        {
            let message = match failure.diagnostics() {
                Some(diagnostics) => diagnostics::english(diagnostics, self.err),
                None => self.err.completed(failure.message.english()),
            };
            let _ = lines.record("error", &failure.record(&message));
        }
    }

    /// Ends a command that succeeded. With `--json`, the fields become its `result` record.
    pub(crate) fn result(&self, fields: &impl Serialize) -> Result<ExitCode, Failure> {
        if self.json {
            self.json_lines(self.invocation.command())?.closing("result", fields).with_context(unwritten)?;
        }
        Ok(ExitCode::SUCCESS)
    }

    /// Ends a command whose output is one text. With `--json`, the text becomes the field `text` of the `result` record.
    pub(crate) fn text_result(&self, text: &str) -> Result<ExitCode, Failure> {
        if !self.json {
            output::print(text);
        }
        self.result(&serde_json::json!({"text": text}))
    }

    /// With `--json`, makes sure that the output exists and that its last record has the exit code.
    pub(super) fn finish_json(&self, code: ExitCode) -> Result<ExitCode, Failure> {
        if self.json {
            // The standard library has no conversion from `ExitCode` to a number.
            let number = (0..=u8::MAX).find(|number| ExitCode::from(*number) == code).unwrap_or(u8::MAX);
            self.json_lines(self.invocation.command())?.finish(number).with_context(unwritten)?;
        }
        Ok(code)
    }

    /// Refuses `--json` for a command whose output quorate does not produce.
    pub(crate) fn refuse_json(&self) -> Result<(), Failure> {
        if !self.json {
            return Ok(());
        }
        let command = self.invocation.command();
        let message =
            msg!("--json cannot be used with `{command}`, because the output comes from a program on the node");
        Err(Failure::usage(message, msg!("Run the command without `--json`.")))
    }

    /// Returns the standard output for a child process. With `--json`, its text goes to standard error.
    pub(crate) fn child_output(&self) -> std::process::Stdio {
        if self.json { std::io::stderr().into() } else { std::process::Stdio::inherit() }
    }
}
