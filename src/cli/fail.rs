//! How a command says why it failed, and what to type next.

use std::collections::BTreeSet;
use std::process::ExitCode;

use quorate::report::{Style, exit_code_in_japanese, explained, plain, remedy_in_japanese, table, translated};

use super::context::Context;
use super::failure::Failure;

impl Context {
    /// Shows why a command failed.
    pub(crate) fn fail(&self, failure: &Failure) -> ExitCode {
        let style = self.err;
        if !failure.findings.is_empty() {
            Self::note(table(&failure.findings, false, style).trim_end());
        }
        if failure.codes().is_empty() {
            for line in plain(&failure.message).lines() {
                Self::wrapped(style, &format!("{} {}", style.bad("error:"), style.said(line)));
            }
        } else {
            self.show_diagnostics(&failure.message);
        }
        if let Some(detail) = &failure.detail {
            for line in plain(&style.completed(detail)).lines() {
                Self::note(&format!("  {} {line}", style.faint("|")));
            }
        }
        for hint in &failure.hints {
            Self::wrapped(style, &format!("{} {}", style.good("hint:"), style.said(hint)));
        }
        // What has no Japanese of its own is explained by the pages.
        if style.japanese && failure.message.lines().any(|line| translated(line).is_none()) {
            Self::fail_in_japanese(style, failure);
        }
        if self.json
            && let Ok(mut lines) = self.json_lines("error")
        {
            let message = match failure.codes() {
                [] => style.completed(&failure.message),
                _ => self.complete_diagnostics(&failure.message),
            };
            let _ = lines.record("error", &failure.record(&message));
        }
        ExitCode::from(failure.code)
    }

    /// Says something about what is done, wrapped and in the reader's language.
    pub(crate) fn remark(&self, text: &str) {
        Self::wrapped(self.err, &self.err.said(text));
    }

    /// Says what to type next.
    pub(crate) fn next(&self, words: &str) {
        Self::note(&self.err.said(&format!("next: {}", self.command(words))));
    }

    /// Writes a line to people, as several where the terminal is narrow.
    pub(super) fn wrapped(style: Style, text: &str) {
        Self::note(&style.lines(0, text).join("\n"));
    }

    /// Says what a failure means and what to do: by the inventory's errors, by the message, or else by the exit code.
    fn fail_in_japanese(style: Style, failure: &Failure) {
        let errors = failure.codes().iter().filter_map(|code| explained(&code.to_string(), true));
        for text in errors {
            for line in text.lines().filter(|line| !line.is_empty()) {
                // Commands are indented, and stay as they are.
                if line.starts_with(' ') { Self::note(&style.completed_line(line)) } else { Self::wrapped(style, line) }
            }
        }
        if !failure.codes().is_empty() {
            return;
        }
        // Why a host could not be asked is said in one place, whatever asked it.
        let of = |id| failure.message.lines().filter_map(move |line| remedy_in_japanese(id, line));
        // The hints have said already what to do.
        let is_said = !failure.hints.is_empty() && failure.hints.iter().all(|hint| translated(hint).is_some());
        let cause = |text: &str| match text.split_once("対処: ") {
            Some((cause, _)) if is_said => Self::wrapped(style, cause.trim_end()),
            _ => Self::wrapped(style, text),
        };
        of("host.answers").collect::<BTreeSet<_>>().iter().for_each(|text| cause(text));
        let code = || Some(format!("終了コード {}: {}", failure.code, exit_code_in_japanese(failure.code)?));
        if let Some(text) = of("error").next().or_else(code) {
            cause(&text);
        }
    }
}
