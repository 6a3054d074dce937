//! The failure of one step on one host.

use crate::message::{Message, ToMessage, msg};

/// A step that failed on a host.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StepFailure {
    /// The host.
    pub host: String,
    /// The title of the step.
    pub step: Message,
    /// How the step failed.
    pub kind: FailureKind,
    /// The exit code, or the HTTP status.
    pub code: i32,
    /// The last lines of the output, or the body of the HTTP response.
    pub said: String,
}

/// How a step failed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FailureKind {
    /// The script exited with an error.
    Exit,
    /// Patroni or etcd answered with an HTTP status other than 2xx.
    Http,
    /// The query succeeded, and listed errors in `pg_hba.conf`.
    InvalidHba,
    /// The host stopped a job that made no progress.
    JobStalled,
    /// A job ended without a result.
    JobLost,
    /// The host has a job of the same name for other work.
    OtherJob,
}

impl ToMessage for StepFailure {
    fn to_message(&self) -> Message {
        let Self { host, step, code, .. } = self;
        match self.kind {
            FailureKind::Exit => msg!("{host}: {step} failed with exit code {code}"),
            FailureKind::Http => msg!("{host}: {step} failed with HTTP status {code}"),
            FailureKind::InvalidHba => msg!("{host}: PostgreSQL rejected the new pg_hba.conf"),
            FailureKind::JobStalled => msg!("{host}: {step} was stopped because it made no progress"),
            FailureKind::JobLost => {
                msg!("{host}: {step} ended without a result; the job was stopped or killed, or the host rebooted")
            }
            FailureKind::OtherJob => msg!("{host}: {step} could not start because another job has the same name"),
        }
    }
}
