//! The job that restores a copy.

use std::time::Duration;

use super::choice::RestoreRequest;
use super::steps::JOB;
use crate::apply::job::{self, Job};
use crate::apply::{ApplyError, FailureKind};
use crate::backup::{BackupError, ScriptFailure, nodes};
use crate::host::{Host, task_command};
use crate::message::{Phrase, ToMessage};
use crate::observe::Events;
use crate::protocol::{JobProgress, JobState, RestoreStep, TaskRequest, TaskResult};
use crate::workflow::meter::Meter;

/// The host stops a restore that reports nothing for this long. Before recovery, PostgreSQL flushes all restored files without a report.
const STALL_LIMIT: Duration = Duration::from_hours(2);

/// Terminates the job and the temporary server, and removes the job's own files. The copy stays.
pub(super) async fn forget(host: &Host) -> Result<(), ApplyError> {
    job::forget(host, JOB).await
}

/// Starts the job or attaches to it, and waits for its end.
pub(super) async fn run(
    events: &Events,
    host: &Host,
    title: Phrase,
    request: &RestoreRequest,
) -> Result<(), BackupError> {
    let step = RestoreStep::Prepare {
        target: request.target.as_str().to_owned(),
        timeline: request.timeline,
        purpose: request.purpose,
        accepts_loss: request.accepts_loss,
        resolution: request.resolution.clone(),
    };
    let command = task_command(&host.name, title.to_message(), &TaskRequest::Restore(step)).timeout(STALL_LIMIT);
    // A running job with this target may have been started with other words for it.
    let running = job::status(host, JOB).await?.filter(|job| job.state == JobState::Running && request.is_work_of(job));
    let key = running.map_or_else(|| request.job_key(), |job| job.key);
    let job = Job { name: JOB.to_owned(), key, command, keeps_processes: true };
    let mut meter = Meter::new(host);
    let report = |progress: &JobProgress, _| meter.report(events, progress);
    let failure = |log: &str| ScriptFailure::new(request.task(), &host.name, title, log);
    let work = async {
        match Box::pin(job.run(events, host, report)).await {
            // The job of an earlier release has no result. The next step checks the copy in any case.
            Ok(output) => {
                Ok(nodes::read_result(serde_json::from_slice(&output).unwrap_or(TaskResult::Done(())), failure(""))?)
            }
            Err(ApplyError::Step(step)) if step.kind == FailureKind::Exit => Err(failure(&step.said).into()),
            Err(error) => Err(BackupError::Unfinished(Box::new(error))),
        }
    };
    events.step(host.name.as_str(), title.to_message(), work).await
}
