//! The errors and warnings about the inventory and the secrets file, in the form that `--json` prints.

use quorate::inventory::{self, Diagnostics, Line, SecretError};
use quorate::report::Style;
use serde::Serialize;

/// An error or a warning about one position in a file, as `--json` prints it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub(crate) struct FileProblem {
    code: String,
    file: String,
    line: usize,
    column: usize,
    message: String,
    why: Option<String>,
    help: Option<String>,
}

impl FileProblem {
    pub(super) fn all(diagnostics: &Diagnostics) -> Vec<Self> {
        let problem = |finding: inventory::Finding<'_>| Self {
            code: finding.code.to_string(),
            file: finding.file.display().to_string(),
            line: finding.line,
            column: finding.column,
            message: finding.title.to_owned(),
            why: finding.why.map(str::to_owned),
            help: finding.help.map(str::to_owned),
        };
        diagnostics.findings().map(problem).collect()
    }

    /// Returns the position of a syntax error in the secrets file.
    pub(super) fn of_secrets(error: &SecretError) -> Option<Self> {
        let SecretError::Format { file, line, column, code, problem } = error else { return None };
        Some(Self {
            code: code.to_string(),
            file: file.display().to_string(),
            line: *line,
            column: *column,
            message: problem.english().to_owned(),
            why: None,
            help: error.hint().map(|hint| hint.english().to_owned()),
        })
    }
}

/// The warnings that were shown. A command may read the inventory several times, and shows each warning once.
#[derive(Debug, Default)]
pub(super) struct Warnings {
    shown: Vec<FileProblem>,
    /// How many of them were written as JSON records.
    written: usize,
}

impl Warnings {
    /// Records warnings. Returns whether they are new.
    pub(super) fn add(&mut self, diagnostics: &Diagnostics) -> bool {
        let problems = FileProblem::all(diagnostics);
        let is_new = problems.first().is_some_and(|first| !self.shown.contains(first));
        if is_new {
            self.shown.extend(problems);
        }
        is_new
    }

    /// Returns the warnings that were not yet written as JSON records, and marks them as written.
    pub(super) fn unwritten(&mut self) -> &[FileProblem] {
        &self.shown[std::mem::replace(&mut self.written, self.shown.len())..]
    }
}

/// Returns the English text of diagnostics, with the commands in the explanations completed.
pub(super) fn english(diagnostics: &Diagnostics, style: Style) -> String {
    let lines = diagnostics.lines().into_iter().map(|line| match line {
        Line::Prose { head, text } => [head.english(), &style.completed(text.english()), "\n"].concat(),
        Line::Source(text) => [text.english(), "\n"].concat(),
    });
    lines.collect()
}
