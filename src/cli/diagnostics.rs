//! Reads the inventory and the secrets file, and reports their errors and warnings with file, line and column.

use quorate::cluster::{Cluster, Secrets};
use quorate::inventory::{self, Diagnostics, Line, SecretError};
use quorate::report::Style;
use serde::Serialize;
use unicode_width::UnicodeWidthStr as _;

use super::context::Context;
use super::failure::Failure;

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
    /// Returns the warnings that were not yet written as JSON records, and marks them as written.
    pub(super) fn unwritten(&mut self) -> &[FileProblem] {
        &self.shown[std::mem::replace(&mut self.written, self.shown.len())..]
    }
}

impl Context {
    /// Reads and validates the inventory.
    pub(crate) fn cluster(&self) -> Result<Cluster, Failure> {
        self.cluster_of(&inventory::read_text(&self.inventory)?)
    }

    /// Validates the text of the inventory, and shows its warnings.
    pub(crate) fn cluster_of(&self, text: &str) -> Result<Cluster, Failure> {
        let (cluster, warnings) = inventory::load_for(self.purpose, text, &self.inventory)?;
        self.warn(&warnings);
        Ok(cluster)
    }

    /// Reads the secrets of a cluster, for a command that does not need the `certificates` secret.
    pub(crate) fn secrets(cluster: &Cluster) -> Result<Secrets, Failure> {
        Ok(inventory::read_secrets_with_warnings(&mut cluster.clone())?.0)
    }

    /// Reads the secrets of a cluster, and shows the warnings about the secrets file. Turns TLS off for the files of a release
    /// without TLS.
    pub(crate) fn checked_secrets(&self, cluster: &mut Cluster) -> Result<Secrets, Failure> {
        let (secrets, warnings) = inventory::read_secrets_with_warnings(cluster)?;
        self.warn(&warnings);
        Ok(secrets)
    }

    fn warn(&self, diagnostics: &Diagnostics) {
        let (problems, mut warnings) = (FileProblem::all(diagnostics), self.warnings.borrow_mut());
        if problems.first().is_some_and(|first| !warnings.shown.contains(first)) {
            print(diagnostics, self.err);
            warnings.shown.extend(problems);
        }
    }
}

/// Prints diagnostics on standard error. The explanations are wrapped; the lines from the file are not.
pub(super) fn print(diagnostics: &Diagnostics, style: Style) {
    for line in diagnostics.lines() {
        match line {
            Line::Prose { head, text } => {
                let head = head.translate(style.language);
                let text = style.lines(head.width(), &style.translate(text)).join("\n");
                Context::note(&format!("{head}{}", text.trim_start()));
            }
            Line::Source(text) => Context::note(&text.translate(style.language)),
        }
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
