//! Why a command failed, with its exit code and what to do next.

use std::collections::BTreeSet;

use quorate::apply::ApplyError;
use quorate::cluster::{Secrets, exit};
use quorate::health::Finding;
use quorate::inventory::{Code, Diagnostics, SecretError};
use quorate::observe::ObserveError;

use super::diagnostics::FileProblem;

/// A failed command.
#[derive(Debug)]
pub(crate) struct Failure {
    /// The process's exit code.
    pub(crate) code: u8,
    /// What went wrong; may have many lines.
    pub(crate) message: String,
    /// What the failing program said.
    pub(crate) detail: Option<String>,
    /// What was found, where findings are the reason.
    pub(crate) findings: Vec<Finding>,
    /// What to do next.
    pub(crate) hints: Vec<String>,
    /// Set if the cause is in the inventory or the secrets file.
    pub(crate) in_file: Option<Box<InFile>>,
}

/// The errors in an inventory or a secrets file.
#[derive(Debug)]
pub(crate) struct InFile {
    /// The codes of an inventory's errors. If there are any, the failure's message is the rendered diagnostics.
    codes: Vec<Code>,
    problems: Vec<FileProblem>,
}

impl Failure {
    /// A failure with its exit code, and what to do next.
    pub(crate) fn new(code: u8, message: impl Into<String>, hint: impl Into<String>) -> Self {
        Self { code, hints: vec![hint.into()], ..Self::bug(message) }
    }

    /// A wrong use or input: nothing was contacted.
    pub(crate) fn usage(message: impl Into<String>, hint: impl Into<String>) -> Self {
        Self::new(exit::USAGE, message, hint)
    }

    /// The last net: what programs on hosts said is shown only without secrets.
    pub(crate) fn redacted(mut self, secrets: &Secrets) -> Self {
        self.message = secrets.redact(&self.message);
        self.detail = self.detail.map(|detail| secrets.redact(&detail));
        for finding in &mut self.findings {
            finding.text = secrets.redact(&finding.text);
        }
        self
    }

    /// Returns whether an operator has ended it: by an answer, or by a signal. A terminal also goes away with its line.
    pub(crate) fn was_wished(&self) -> bool {
        (self.code >= exit::SIGNALS && self.code != exit::HANGUP) || self.message == ApplyError::Declined.to_string()
    }

    /// Returns the codes of the inventory's errors.
    pub(super) fn codes(&self) -> &[Code] {
        self.in_file.as_ref().map_or(&[], |in_file| &in_file.codes)
    }

    /// Returns the fields of the `error` record. `message` is the failure's message with its commands completed.
    pub(super) fn record(&self, message: &str) -> serde_json::Value {
        let diagnostics = self.in_file.as_ref().map_or(&[][..], |in_file| &in_file.problems);
        serde_json::json!({
            "exit": self.code,
            "message": message,
            "detail": self.detail,
            "hints": self.hints,
            "findings": self.findings,
            "diagnostics": diagnostics,
        })
    }

    /// Our own fault.
    pub(crate) fn bug(message: impl Into<String>) -> Self {
        Self {
            code: exit::BUG,
            message: message.into(),
            detail: None,
            findings: Vec::new(),
            hints: Vec::new(),
            in_file: None,
        }
    }
}

impl From<ApplyError> for Failure {
    fn from(error: ApplyError) -> Self {
        let findings = error.findings().to_vec();
        Self {
            code: error.exit_code(),
            message: error.to_string(),
            detail: error.detail().filter(|detail| !detail.is_empty()),
            findings,
            hints: error.hints(),
            in_file: None,
        }
    }
}

impl From<ObserveError> for Failure {
    fn from(error: ObserveError) -> Self {
        ApplyError::from(error).into()
    }
}

impl From<Diagnostics> for Failure {
    fn from(diagnostics: Diagnostics) -> Self {
        let codes: BTreeSet<Code> = diagnostics.findings().map(|finding| finding.code).collect();
        let codes = codes.into_iter().collect();
        let in_file = Some(Box::new(InFile { codes, problems: FileProblem::all(&diagnostics) }));
        Self { code: exit::USAGE, in_file, ..Self::bug(diagnostics.render()) }
    }
}

impl From<SecretError> for Failure {
    fn from(error: SecretError) -> Self {
        let in_file = FileProblem::of_secrets(&error);
        let in_file = in_file.map(|problem| Box::new(InFile { codes: Vec::new(), problems: vec![problem] }));
        match error.hint() {
            Some(hint) => Self { in_file, ..Self::usage(error.to_string(), hint) },
            None => Self::bug(error.to_string()),
        }
    }
}

impl From<std::io::Error> for Failure {
    fn from(error: std::io::Error) -> Self {
        Self::bug(error.to_string())
    }
}
