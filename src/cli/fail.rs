//! Prints errors, warnings, hints and other messages in the user's language.

use std::process::ExitCode;

use quorate::message::{ToMessage, msg, phrase};
use quorate::report::{Style, plain, table};

use super::context::Context;
use super::failure::Failure;

impl Failure {
    /// Prints the failure on standard error.
    pub(super) fn print(&self, style: Style) {
        if !self.findings.is_empty() {
            Context::note(table(&self.findings, false, style).trim_end());
        }
        if let Some(diagnostics) = self.diagnostics() {
            super::diagnostics::print(diagnostics, style);
        } else {
            let label = style.bad(style.translate(phrase!("error:")));
            for line in plain(&style.translate(&self.message)).lines() {
                Context::wrapped(style, &format!("{label} {line}"));
            }
        }
        if let Some(detail) = &self.detail {
            for line in plain(&style.completed(detail)).lines() {
                Context::note(&format!("  {} {line}", style.faint("|")));
            }
        }
        for hint in self.hints_in(style.language) {
            print_hint(style, &hint);
        }
    }
}

fn print_hint(style: Style, hint: &str) {
    Context::wrapped(style, &format!("{} {hint}", style.good(style.translate(phrase!("hint:")))));
}

impl Context {
    /// Shows why a command failed.
    pub(crate) fn fail(&self, failure: &Failure) -> ExitCode {
        failure.print(self.err);
        if self.json
            && let Ok(mut lines) = self.json_lines("error")
        {
            let message = match failure.diagnostics() {
                Some(diagnostics) => super::diagnostics::english(diagnostics, self.err),
                None => self.err.completed(failure.message.english()),
            };
            let _ = lines.record("error", &failure.record(&message));
        }
        ExitCode::from(failure.code)
    }

    /// Prints a result on standard output.
    pub(crate) fn say(&self, message: impl ToMessage) {
        Self::print(&(self.out.lines(0, &plain(&self.out.translate(message))).join("\n") + "\n"));
    }

    /// Prints a message on standard error.
    pub(crate) fn remark(&self, message: impl ToMessage) {
        Self::wrapped(self.err, &self.err.translate(message));
    }

    /// Prints a warning on standard error.
    pub(crate) fn warning(&self, message: impl ToMessage) {
        let label = self.err.warning(self.err.translate(phrase!("warning:")));
        Self::wrapped(self.err, &format!("{label} {}", self.err.translate(message)));
    }

    /// Prints advice on standard error.
    pub(crate) fn hint(&self, message: impl ToMessage) {
        print_hint(self.err, &self.err.translate(message));
    }

    /// Prints the command to run next.
    pub(crate) fn next(&self, words: &str) {
        Self::note(&self.err.translate(msg!("next: {command}", command = self.command(words))));
    }

    /// Writes a line to standard error, wrapped to the width of the terminal.
    pub(super) fn wrapped(style: Style, text: &str) {
        Self::note(&style.lines(0, text).join("\n"));
    }
}
