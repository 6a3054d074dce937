//! The steps of the self-test, their results, and the text of the report.

use std::collections::BTreeMap;
use std::fmt::Write as _;

use serde::Serialize;

use crate::cluster::{NodeName, Secrets, words};
use crate::message::{Message, msg};

words! {
    /// A step of the self-test. The steps run in this order.
    #[derive(Debug, Clone, Copy, PartialEq, Eq)]
    pub enum Step {
        /// The preflight checks.
        Check = "check",
        /// The installation.
        Install = "install",
        /// A plan and an `apply` without changes.
        SecondPlan = "second-plan",
        /// A parameter change with a rolling restart.
        Change = "change",
        /// A switchover under a client of PgBouncer.
        Pooler = "pooler",
        /// A crash of the leader.
        Failover = "failover",
        /// A stop of HAProxy on the node that holds the VIP.
        Vip = "vip",
        /// A full and an incremental backup.
        Backup = "backup",
        /// A point-in-time recovery.
        Restore = "restore",
        /// The removal of the test cluster.
        Destroy = "destroy",
    }
}

impl Step {
    /// Returns the progress message.
    pub fn title(self) -> Message {
        match self {
            Self::Check => msg!("running the preflight checks for the test cluster"),
            Self::Install => msg!("installing the test cluster"),
            Self::SecondPlan => msg!("checking that a second run changes nothing"),
            Self::Change => msg!("changing a parameter with a rolling restart"),
            Self::Pooler => msg!("switching over under a pooled client"),
            Self::Failover => msg!("crashing the leader"),
            Self::Vip => msg!("stopping HAProxy on the node that holds the VIP"),
            Self::Backup => msg!("enabling and taking backups"),
            Self::Restore => msg!("restoring deleted rows"),
            Self::Destroy => msg!("destroying the test cluster"),
        }
    }
}

words! {
    /// The outcome of a step.
    #[derive(Debug, Clone, Copy, PartialEq, Eq)]
    pub enum Outcome {
        /// The step ran, and all its checks passed.
        Passed = "passed",
        /// A command or a check of the step failed.
        Failed = "failed",
        /// A signal stopped the step.
        Interrupted = "interrupted",
        /// An option excluded the step.
        Skipped = "skipped",
        /// An earlier step failed or was interrupted.
        NotRun = "not-run",
    }
}

impl Outcome {
    /// Returns the word for the screen.
    pub fn label(self) -> Message {
        match self {
            Self::Passed => msg!("passed"),
            Self::Failed => msg!("FAILED"),
            Self::Interrupted => msg!("INTERRUPTED"),
            Self::Skipped => msg!("skipped"),
            Self::NotRun => msg!("not run"),
        }
    }
}

/// The result of a step.
#[derive(Debug, Serialize)]
pub struct StepResult {
    /// The step.
    pub name: Step,
    /// Its outcome.
    pub outcome: Outcome,
    /// Its duration, if it ran.
    pub ms: Option<u64>,
    /// Its measurements, and the reason of a failure.
    pub notes: Vec<Message>,
    /// Its commands and their output.
    #[serde(skip)]
    pub(super) log: String,
}

/// The content of the report. It is always in English.
#[derive(Default)]
pub(super) struct Report {
    /// The version of quorate and the settings of the test.
    pub(super) summary: Vec<(&'static str, String)>,
    pub(super) hosts: BTreeMap<NodeName, String>,
    pub(super) steps: Vec<StepResult>,
    /// The health checks and the service logs after a failure.
    pub(super) diagnostics: String,
}

impl Report {
    /// Returns the text of the report, without secrets.
    pub(super) fn render(&self, secrets: &Secrets) -> String {
        let mut text = "# quorate self-test report\n".to_owned();
        for (name, value) in &self.summary {
            let _ = writeln!(text, "{name}: {value}");
        }
        text.push_str("\n## Results\n");
        for step in Step::ALL {
            let Some(result) = self.steps.iter().find(|result| result.name == step) else {
                let _ = writeln!(text, "{step:<12} unfinished");
                continue;
            };
            let time = result.ms.map_or_default(|ms| format!(" ({}.{} s)", ms / 1000, ms % 1000 / 100));
            let _ = writeln!(text, "{step:<12} {}{time}", result.outcome);
            for note in &result.notes {
                let _ = writeln!(text, "  {}", note.english());
            }
        }
        for (node, facts) in &self.hosts {
            let _ = write!(text, "\n## Host {node}\n{facts}");
        }
        for result in self.steps.iter().filter(|result| !result.log.is_empty()) {
            let _ = write!(text, "\n## Output of {}\n{}", result.name, result.log);
        }
        if !self.diagnostics.is_empty() {
            let _ = write!(text, "\n## Health checks and service logs after the failure\n{}", self.diagnostics);
        }
        without_url_logins(&secrets.redact(&text))
    }
}

/// Hides the `user:password@` of URLs. The proxy settings of the control machine or a host can contain a login that quorate does not know.
pub(super) fn without_url_logins(text: &str) -> String {
    let mut parts = text.split("://");
    let mut result = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let authority = part.split(|c: char| c == '/' || c.is_whitespace()).next().unwrap_or_default();
        match authority.rfind('@').and_then(|at| part.get(at..)) {
            Some(rest) => result.extend(["://(secret)", rest]),
            None => result.extend(["://", part]),
        }
    }
    result
}
