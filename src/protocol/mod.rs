//! The requests to the node program in `node/`, and its responses. `node/quorate_node/protocol.py` is generated from these
//! types, and the tests of both sides read the examples in `node/tests/examples/`.

mod adoption;
mod client;
mod extract;
mod jobs;
mod logs;
mod measure;
mod pgbouncer;
mod probe;
pub mod program;
mod release;
mod restore;
mod runtime;
mod services;
mod site;
mod startup;
mod task;
mod upgrade;
mod validation;

use std::collections::BTreeMap;

pub use adoption::*;
pub use client::*;
pub use extract::*;
pub use jobs::{JobDefinition, JobOperation, JobProgram, JobProgress, JobState, JobStatus};
pub use logs::*;
pub use measure::{
    MeasureClient, MeasureDatabase, MeasureOperation, MeasureSources, MeasureStatus, SampledMember, SampledServer,
    Samples,
};
pub use pgbouncer::{PoolerOperation, PoolerQuery, PoolerRequest};
pub use probe::{
    BackupQuery, DatabaseQuery, EtcdQuery, HaproxyQuery, Login, NetworkTests, PresentedCertificate, ProbeRequest,
    RepositoryCheck, SetAsideQuery, WriteTest,
};
pub use release::*;
pub use restore::{
    CopyState, Located, ReplicationSlot, Resolution, RestorePurpose, RestoreStage, RestoreState, RestoreStep, Restored,
    ServerRole, Shortfall, Verified, WalLoss,
};
pub use runtime::*;
use serde::{Deserialize, Serialize};
pub use services::{
    EtcdAccess, EtcdOperation, EtcdRequest, FormerLeader, HaproxyOperation, HttpResponse, OutageWriter,
    PatroniOperation, PatroniRequest, PostgresqlOperation, PostgresqlRequest, UnitAction,
};
pub use site::*;
pub use startup::*;
pub use task::{BackupListing, BackupReport, BackupTask, Expiry, InspectionRequest, Notice, TaskRequest, TaskResult};
pub use upgrade::*;
pub use validation::{CertificateDetails, CertificateFile, CertificateValidation, Rehearsal, RehearsalRequest};

use crate::cluster::Secret;

/// An operation that the node program performs.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum Request {
    /// Runs a shell command. The raw bytes after the request are its standard input.
    Shell {
        /// The argument of `sh -c`.
        command: String,
        /// The maximum size of each output stream, in bytes.
        output_limit: u64,
    },
    /// Describes the certificates in those of the files that exist.
    ReadCertificates(Vec<CertificateFile>),
    /// Checks, as the postgres user, that PostgreSQL and its clients would accept the TLS files.
    ValidateCertificates(CertificateValidation),
    /// Tests a configuration on a temporary PostgreSQL instance.
    Rehearse(Box<RehearsalRequest>),
    /// Starts, observes or removes a job.
    Job(JobOperation),
    /// Starts, polls or stops the recording of a failure drill.
    Measure(MeasureOperation),
    /// Runs the health queries.
    Probe(Box<ProbeRequest>),
    /// Reads how much of its target state the host has.
    State {
        /// The kind and the name of each path, package, unit and so on.
        items: Vec<(String, String)>,
        /// The shell command that prints which of its arguments are installed packages.
        package_query: String,
    },
    /// Compiles the installed copy of the node program, so that later runs start faster.
    StoreBytecode {},
    /// Calls Patroni's REST API.
    Patroni(PatroniRequest),
    /// Calls the host's etcd member.
    Etcd(EtcdRequest),
    /// Controls the host's HAProxy.
    Haproxy(HaproxyOperation),
    /// Controls one of the host's PgBouncer processes.
    Pgbouncer(PoolerRequest),
    /// Calls the host's PostgreSQL as the superuser.
    Postgresql(PostgresqlRequest),
    /// Controls a systemd unit.
    Systemd {
        /// The full name of the unit.
        unit: String,
        /// The action.
        action: UnitAction,
    },
}

/// The result of each health query by its name. The fields of `health::Probe` define the names, also for the node program's types.
pub type HealthResults = serde_json::Value;

/// The result of a request.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Response {
    /// The request succeeded, and has no result.
    Done,
    /// The request failed.
    Failed {
        /// The error of the service or of the operating system.
        message: String,
    },
    /// The request was not performed, because the run no longer holds the cluster lock.
    Fenced,
    /// The request was not performed, because the host's state has another format. Contains the line of the format file.
    UnsupportedState(String),
    /// The condition of a PostgreSQL operation does not hold, so nothing was changed.
    Skipped,
    /// Patroni has not finished its reload or promotion yet.
    Pending,
    /// psql or systemctl exceeded the time limit of the request, and was killed.
    TimedOut,
    /// The health queries were not run, because Patroni is not installed.
    NoPatroni,
    /// The output of a psql script: one line per row.
    Rows(String),
    /// A shell command has exited. The raw bytes after the response are its standard output, then its standard error.
    Shell {
        /// The exit code of `timeout`; negative for a signal.
        code: i32,
        /// The size of the standard output.
        stdout_bytes: usize,
        /// The time since its first output.
        elapsed_ms: u32,
        /// Whether it was stopped because it exceeded the output limit.
        overflow: bool,
    },
    /// The certificates of a host.
    Certificates(Vec<CertificateDetails>),
    /// The status of some jobs.
    Jobs(Vec<JobStatus>),
    /// The state of the recording of a drill.
    Measuring(MeasureStatus),
    /// The finished recording of a drill.
    Samples(Box<Samples>),
    /// The results of the health queries. Secrets are masked in them before they are parsed into a `health::Probe`.
    Probe(HealthResults),
    /// The text of each section of the state query.
    State(BTreeMap<String, String>),
    /// Patroni or etcd has responded, possibly with an error status.
    Http(HttpResponse),
}

/// A password in a request, or a text that may contain one. `Debug` does not show it.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Password(pub String);

impl From<&Secret> for Password {
    fn from(secret: &Secret) -> Self {
        Self(secret.expose().to_owned())
    }
}

impl From<String> for Password {
    fn from(text: String) -> Self {
        Self(text)
    }
}

impl std::fmt::Debug for Password {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str("Password(…)")
    }
}
