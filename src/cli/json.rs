//! The output of `--json`: starts it, ends it with the exit code, and refuses it where it has no meaning.

use std::cell::RefMut;
use std::process::ExitCode;

use anyhow::Context as _;
use quorate::message::msg;
use quorate::report::JsonLines;
use serde::Serialize;

use super::context::{Context, Patient};
use super::failure::{Failed, Failure};

fn unwritten() -> Failed {
    Failed(msg!("could not write the JSON output"))
}

impl Context {
    /// Returns the JSON lines on standard output. The first call writes the version record.
    pub(crate) fn json_lines(&self, command: &str) -> Result<RefMut<'_, JsonLines<Patient>>, Failure> {
        if self.lines.borrow().is_none() {
            let lines = JsonLines::begin_with_inventory(Patient::new(), command, Some(&self.inventory))
                .with_context(unwritten)?;
            *self.lines.borrow_mut() = Some(lines.completing(self.invocation.clone()));
        }
        let lines = RefMut::filter_map(self.lines.borrow_mut(), Option::as_mut);
        let mut lines = lines.map_err(|_| Failure::bug(msg!("the JSON output was not started")))?;
        for warning in self.warnings.borrow_mut().unwritten() {
            lines.record("warning", warning).with_context(unwritten)?;
        }
        Ok(lines)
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
            Self::print(text);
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
