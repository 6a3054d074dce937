//! The requests for jobs: long work in a transient systemd unit, which continues when quorate is not connected.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::Password;

/// An operation on a host's jobs. The response has the status of the jobs concerned, if they exist after the operation.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "snake_case")]
pub enum JobOperation {
    /// Starts a job, unless one of this name exists.
    Start {
        /// Lower-case letters, digits, dots and hyphens.
        name: String,
        /// The work. It is stored on the host, so it must not contain secrets.
        definition: JobDefinition,
        /// The program's variables. They are not stored, and the unit's properties do not show them.
        environment: BTreeMap<String, Password>,
    },
    /// Reads the status of all jobs.
    List,
    /// Reads the status of one job.
    Status {
        /// The job.
        name: String,
    },
    /// Terminates a job, and keeps its files.
    Cancel {
        /// The job.
        name: String,
    },
    /// Terminates a job, and deletes its files.
    Forget {
        /// The job.
        name: String,
    },
}

/// The work of a job.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct JobDefinition {
    /// Identifies the work: a command that computes the same key may use the result.
    pub key: String,
    /// The program.
    pub program: JobProgram,
    /// The host stops the program when its progress, its output and its log have not changed for this long.
    pub stall_seconds: u64,
    /// Whether the processes that the program leaves keep running until the job is forgotten.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub keeps_processes: bool,
}

/// The program of a job. It runs as root, and appends lines `PHASE [BYTES_DONE [BYTES_TOTAL]]` to the file `$QUORATE_PROGRESS`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "snake_case")]
pub enum JobProgram {
    /// A script for `/bin/sh`.
    Shell {
        /// Its text.
        script: String,
        /// Its arguments, which other users of the host can see.
        arguments: Vec<String>,
    },
}

/// The status of a job.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct JobStatus {
    /// The name.
    pub name: String,
    /// The key of its definition.
    pub key: String,
    /// Whether it is running, or how it ended.
    pub state: JobState,
    /// The program's last report.
    pub progress: Option<JobProgress>,
    /// The end of the program's standard error.
    pub log: String,
}

/// Whether a job is running, or how it ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "snake_case")]
pub enum JobState {
    /// The program is running.
    Running,
    /// The program exited with code 0.
    Succeeded,
    /// The program exited with another code.
    Failed {
        /// 128 plus the number of the signal, if a signal terminated the program.
        exit_code: i32,
    },
    /// The host stopped the program, because it made no progress.
    Stalled,
    /// The unit ended without a result: it was cancelled or killed, or the host rebooted.
    Lost,
}

/// A progress report of a job's program.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct JobProgress {
    /// One word that the program defines.
    pub phase: String,
    /// The amount of work that is done.
    pub bytes_done: Option<u64>,
    /// The whole amount, if it is known.
    pub bytes_total: Option<u64>,
}
