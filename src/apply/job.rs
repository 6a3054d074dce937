//! Runs a job on a host, or attaches to the one that an earlier run started. `node/quorate_node/common/jobs.py` is the host's side.

use std::time::Duration;

use super::call::{send, unreadable};
use super::error::ApplyError;
use super::failure::{FailureKind, StepFailure};
use super::poll::{Attempt, Pace, poll};
use super::step::{failure, last_lines};
use crate::host::{Call, Command, Host, HostError};
use crate::message::{Message, msg};
use crate::observe::Events;
use crate::protocol::{JobDefinition, JobOperation, JobProgram, JobProgress, JobState, JobStatus, Request, Response};

/// Stores a job's input. Arguments: the job's name, and the size, which reveals a truncated transfer.
const UPLOAD: &str = r#"job=/var/lib/quorate/jobs/$1
mkdir -p /run/quorate && flock /run/quorate/jobs.lock mkdir -p "$job" || exit 1
cat >"$job/input" && [ "$(wc -c <"$job/input")" -eq "$2" ] || { rm -f "$job/input"; exit 1; }"#;

const DOWNLOAD: &str = r#"cat "/var/lib/quorate/jobs/$1/output""#;

/// The time limit for transferring a job's input or output.
const TRANSFER_LIMIT: Duration = Duration::from_secs(3600);

/// The time limit for an operation, which may have to wait until systemd has killed a job.
const OPERATION_LIMIT: Duration = Duration::from_secs(90);

/// How long the node program may be unavailable, for example while a package installation upgrades Python.
const UNAVAILABLE_LIMIT: Duration = Duration::from_secs(300);

/// Work that continues on the host when quorate exits or loses the connection.
pub(crate) struct Job {
    /// A host has at most one job of a name.
    pub(crate) name: String,
    /// Identifies the work; see [`JobDefinition::key`].
    pub(crate) key: String,
    /// The title, the script, and the script's arguments, variables and input. The timeout is the limit for a period without progress.
    pub(crate) command: Command,
    /// See [`JobDefinition::keeps_processes`].
    pub(crate) keeps_processes: bool,
}

impl Job {
    /// Starts the job unless it exists, waits for its end, and returns its standard output. The job stays on the host until the caller
    /// calls [`forget`]. `report` receives the job's progress and the time since the wait began, several times per second.
    ///
    /// # Errors
    /// [`ApplyError::Step`] if the job fails, or if a job of this name has another key. To replace that one, forget it first.
    pub(crate) async fn run(
        &self,
        events: &Events,
        host: &Host,
        report: impl FnMut(&JobProgress, Duration),
    ) -> Result<Vec<u8>, ApplyError> {
        let first = match self.status(host).await? {
            Some(status) if status.key == self.key => {
                let title = msg!("attaching to the job {name} of an earlier run", name = self.name);
                events.step(host.name.as_str(), title, async { Ok::<_, ApplyError>(Some(status)) }).await?
            }
            Some(other) => Some(other),
            None => self.start(host).await?,
        };
        let last = match first {
            Some(status) if status.key == self.key && status.state == JobState::Running => {
                self.wait(host, report).await?
            }
            other => other,
        };
        let (kind, code, log) = match last {
            Some(status) if status.key != self.key => (FailureKind::OtherJob, 0, String::new()),
            Some(JobStatus { state: JobState::Succeeded, .. }) => return output(host, &self.name, self.title()).await,
            Some(JobStatus { state: JobState::Failed { exit_code }, log, .. }) => (FailureKind::Exit, exit_code, log),
            Some(JobStatus { state: JobState::Stalled, log, .. }) => (FailureKind::JobStalled, 0, log),
            other => (FailureKind::JobLost, 0, other.map_or_default(|status| status.log)),
        };
        let (host, step, said) = (host.name.to_string(), self.title(), last_lines(&log));
        Err(ApplyError::Step(Box::new(StepFailure { host, step, kind, code, said })))
    }

    fn title(&self) -> Message {
        self.command.step.clone()
    }

    async fn status(&self, host: &Host) -> Result<Option<JobStatus>, ApplyError> {
        Ok(request(host, self.title(), JobOperation::Status { name: self.name.clone() }).await?.pop())
    }

    async fn start(&self, host: &Host) -> Result<Option<JobStatus>, ApplyError> {
        let Self { name, key, command, keeps_processes } = self;
        let upload =
            Command::new("job-input", self.title(), UPLOAD).args([name.clone(), command.stdin.len().to_string()]);
        transfer(host, upload.shared_stdin(command.stdin.clone())).await?;
        let program = JobProgram::Shell { script: command.script.clone(), arguments: command.args.clone() };
        let operation = JobOperation::Start {
            name: name.clone(),
            definition: JobDefinition {
                key: key.clone(),
                program,
                stall_seconds: command.timeout.as_secs(),
                keeps_processes: *keeps_processes,
            },
            environment: command
                .environment
                .iter()
                .map(|(name, value)| ((*name).to_owned(), value.clone().into()))
                .collect(),
        };
        Ok(request(host, self.title(), operation).await?.pop())
    }

    /// Polls until the job has ended. The host enforces the limit for progress, so only failed requests count toward a timeout here.
    async fn wait(
        &self,
        host: &Host,
        mut report: impl FnMut(&JobProgress, Duration),
    ) -> Result<Option<JobStatus>, ApplyError> {
        let polling = poll(UNAVAILABLE_LIMIT, Pace::Millis(250), async |timer| match self.status(host).await {
            Ok(Some(status)) if status.state == JobState::Running => {
                timer.reset();
                if let Some(progress) = &status.progress {
                    report(progress, timer.elapsed());
                }
                Ok(Attempt::Pending(Ok(Some(status))))
            }
            Err(ApplyError::Lost(error)) if is_transient(&error) && !host.is_gone() => {
                Ok(Attempt::Pending(Err(ApplyError::Lost(error))))
            }
            ended => Ok(Attempt::Done(ended)),
        });
        Box::pin(polling).await?
    }
}

/// Returns whether a later request may succeed, because it starts the node program again.
const fn is_transient(error: &HostError) -> bool {
    matches!(
        error,
        HostError::Lost { .. } | HostError::Timeout { .. } | HostError::NoPython { .. } | HostError::NodeProgram { .. }
    )
}

async fn transfer(host: &Host, command: Command) -> Result<Vec<u8>, ApplyError> {
    let command = command.timeout(TRANSFER_LIMIT);
    let mut output = host.run(&command).await.map_err(ApplyError::Lost)?;
    // The output of a failed transfer is binary data, which would hide the error.
    let bytes = std::mem::take(&mut output.stdout);
    if output.success() { Ok(bytes) } else { Err(ApplyError::Step(Box::new(failure(host, &command, &output)))) }
}

/// Returns the standard output of a job that has succeeded.
pub(crate) async fn output(host: &Host, name: &str, title: Message) -> Result<Vec<u8>, ApplyError> {
    transfer(host, Command::new("job-output", title, DOWNLOAD).arg(name).with_files()).await
}

/// Returns the jobs of a host.
pub(crate) async fn list(host: &Host) -> Result<Vec<JobStatus>, ApplyError> {
    request(host, msg!("listing the jobs"), JobOperation::List).await
}

/// Returns the status of a job, if it exists.
pub(crate) async fn status(host: &Host, name: &str) -> Result<Option<JobStatus>, ApplyError> {
    Ok(request(host, msg!("listing the jobs"), JobOperation::Status { name: name.to_owned() }).await?.pop())
}

/// Terminates a job if it is running, and deletes its files.
pub(crate) async fn forget(host: &Host, name: &str) -> Result<(), ApplyError> {
    let title = msg!("removing the job {name}");
    request(host, title, JobOperation::Forget { name: name.to_owned() }).await.map(drop)
}

async fn request(host: &Host, title: Message, operation: JobOperation) -> Result<Vec<JobStatus>, ApplyError> {
    let call = Call::new(title, Request::Job(operation)).timeout(OPERATION_LIMIT);
    match Box::pin(send(host, &call)).await? {
        Response::Jobs(jobs) => Ok(jobs),
        other => Err(unreadable(&call.step, &format!("{other:?}"))),
    }
}
