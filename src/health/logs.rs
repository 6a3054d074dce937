//! The failures and repeated messages in the daemons' logs.

use serde::Deserialize;

use crate::cluster::ComponentName;

/// The parts of the daemons' logs that a probe reads.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum OfLogs {
    /// Nothing, unless PostgreSQL is queried. That query includes [`OfLogs::Failures`].
    #[default]
    Nothing,
    /// Why daemons do not work. This reads no log on a healthy host.
    Failures,
    /// PostgreSQL's repeated messages, too.
    Everything,
}

/// The result of `logs.py`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
pub struct Logs {
    /// The daemons that do not work, if their logs say why.
    pub failures: Vec<DaemonFailure>,
    /// The messages about the server that PostgreSQL keeps repeating, the most severe first.
    pub messages: Vec<RepeatedMessage>,
    /// The seconds since a client last canceled a commit that was waiting for a standby, within the last day.
    pub canceled_commit: Option<u64>,
}

/// A line of a log, without secrets and application data.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub struct Quote {
    /// The text.
    pub line: String,
    /// The cause that the line reports.
    pub cause: Cause,
    /// The file or directory that it names. It has no character that a shell would interpret.
    pub path: Option<String>,
    /// The time since it was written.
    pub age_ms: u64,
}

/// The current failure of a daemon.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub struct DaemonFailure {
    /// The daemon.
    #[serde(deserialize_with = "component")]
    pub service: ComponentName,
    /// How it fails.
    pub kind: FailureMode,
    /// The Unix time of the line, by the host's clock. It tells one failure from the next.
    pub at_ms: u64,
    /// The decisive line.
    #[serde(flatten)]
    pub quote: Quote,
}

/// How a daemon fails.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum FailureMode {
    /// It was asked to stop.
    Stopped,
    /// It has crashed, or did not start.
    Exited,
    /// It runs, but does not serve requests.
    Stuck,
    /// It is a replica that cannot stream from the leader.
    NotStreaming,
}

/// A message that PostgreSQL keeps repeating.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub struct RepeatedMessage {
    /// How often it occurs in the part of the log that was read.
    pub count: u32,
    /// Its last occurrence.
    #[serde(flatten)]
    pub quote: Quote,
}

/// The cause that a line of a log reports. `log_causes.py` has the phrases of each cause.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Cause {
    /// Memory could not be allocated, or the OOM killer has acted.
    Memory,
    /// The limit on processes and threads was reached.
    Processes,
    /// A limit on connections, locks or open files was reached.
    Limit,
    /// A file system is full.
    NoSpace,
    /// A file system is read-only, or reports I/O errors.
    Disk,
    /// A required file system is not mounted.
    Mount,
    /// Another process listens on the port.
    AddressInUse,
    /// The host does not have the address to listen on.
    AddressMissing,
    /// A login was rejected.
    Authentication,
    /// A file has the wrong owner or mode.
    Permission,
    /// A shared library or a Python module cannot be loaded.
    Library,
    /// A replica needs WAL that the leader does not have.
    Diverged,
    /// A replica lacks the directory of a new tablespace.
    Tablespace,
    /// A file or directory does not exist.
    MissingFile,
    /// A certificate or key is invalid.
    Certificate,
    /// The data belongs to another cluster or version.
    OtherCluster,
    /// The data is damaged.
    Corrupt,
    /// The configuration is invalid.
    Configuration,
    /// A process received SIGKILL.
    Killed,
    /// A process was terminated by another signal.
    Crash,
    /// `archive_command` fails.
    Archive,
    /// Another server does not respond.
    Unreachable,
    /// A schema change has changed the result type of a prepared statement.
    PreparedStatement,
    /// Patroni does not start PostgreSQL in maintenance mode.
    Paused,
    /// systemd was asked to stop the service.
    Stopped,
    /// None of the above.
    Unknown,
}

fn component<'a, D: serde::Deserializer<'a>>(deserializer: D) -> Result<ComponentName, D::Error> {
    let name = String::deserialize(deserializer)?;
    ComponentName::of_word(&name).ok_or_else(|| serde::de::Error::unknown_variant(&name, ComponentName::WORDS))
}
