//! Reads from the logs why daemons fail: to end a wait early, and to explain an error.

use std::time::Duration;

use tokio::time::Instant;

use crate::apply::error::ApplyError;
use crate::apply::run::Run;
use crate::cluster::NodeName;
use crate::component::checks::logs::{self, Streaks};
use crate::component::patroni;
use crate::health::{DaemonFailure, FailureMode, Finding, answers};
use crate::message::Message;
use crate::observe::probe;
use crate::verify;

/// The interval between two searches of the logs. Most waits end before the first one.
const INTERVAL: Duration = Duration::from_secs(4);

/// Watches the daemons during one wait.
pub(crate) struct FailureWatch {
    started: Instant,
    searched: Instant,
    streaks: Streaks,
}

impl FailureWatch {
    pub(crate) fn new() -> Self {
        Self { started: Instant::now(), searched: Instant::now(), streaks: Streaks::default() }
    }

    /// Fails if one of the `awaited` findings is caused by a daemon that has failed in the same way several times during the wait.
    pub(crate) async fn check(
        &mut self,
        run: &Run<'_>,
        until: &Message,
        awaited: &[Finding],
    ) -> Result<(), ApplyError> {
        if self.searched.elapsed() < INTERVAL {
            return Ok(());
        }
        let probes = probe::ask_failures(run.context, run.fleet).await;
        self.searched = Instant::now();
        let (cluster, waited) = (run.context.cluster, self.started.elapsed());
        let persistent = self.streaks.update(cluster, &answers(&probes), waited, awaited);
        if persistent.is_empty() {
            return Ok(());
        }
        let missing = with_causes(run, persistent, awaited.to_vec());
        Err(ApplyError::HealthWait { until: until.clone(), seconds: waited.as_secs(), missing, journal: String::new() })
    }
}

/// Adds the failures of daemons to the error of a wait or a step. A rollback ends these failures, so it must come afterwards.
pub(crate) async fn explain(run: &Run<'_>, mut error: ApplyError) -> ApplyError {
    let is_explained = error.findings().iter().any(|finding| finding.id == logs::FAILURE);
    if is_explained || !matches!(error, ApplyError::HealthWait { .. } | ApplyError::Step(_)) {
        return error;
    }
    let probes = probe::ask_failures(run.context, run.fleet).await;
    let failures = logs::failures(&answers(&probes));
    let is_of_this_run = |failure: &DaemonFailure| {
        failure.kind == FailureMode::Exited
            && Duration::from_millis(failure.quote.age_ms) < run.observation.began.elapsed()
    };
    match &mut error {
        ApplyError::HealthWait { missing, journal, .. } => {
            let is_cause = |(node, failure): &(&NodeName, &DaemonFailure)| {
                let has_reason = |finding: &Finding| finding.id == patroni::REJOIN && finding.subject == node.as_str();
                let shows_it = |finding: &Finding| logs::is_symptom(finding, node, failure.service);
                !missing.iter().any(has_reason) && (is_of_this_run(failure) || missing.iter().any(shows_it))
            };
            let causes = failures.into_iter().filter(is_cause);
            let causes: Vec<Finding> = causes.map(|(node, failure)| logs::failure_finding(node, failure)).collect();
            if !causes.is_empty() {
                *missing = with_causes(run, causes, std::mem::take(missing));
                journal.clear();
            }
        }
        ApplyError::Step(step) => {
            for (node, failure) in failures {
                let line = &failure.quote.line;
                if node.as_str() == step.host && is_of_this_run(failure) && !step.said.contains(line) {
                    step.said = format!("{}\n{}: {line}", step.said.trim_end(), failure.service);
                }
            }
        }
        _ => {}
    }
    error
}

/// Puts the causes first, and their symptoms behind them.
fn with_causes(run: &Run<'_>, causes: Vec<Finding>, mut missing: Vec<Finding>) -> Vec<Finding> {
    let has_same_unit =
        |cause: &Finding, finding: &Finding| cause.subject == finding.subject && cause.unit == finding.unit;
    missing.retain(|finding| finding.unit.is_none() || !causes.iter().any(|cause| has_same_unit(cause, finding)));
    verify::fold(run.context.cluster, causes.into_iter().chain(missing).collect())
}
