//! The requests that record a failure drill. All times are milliseconds of the host's monotonic clock.

use std::net::IpAddr;

use serde::{Deserialize, Serialize};

use super::Password;

/// An operation on the recording of a host. The recording is part of the node program, and ends with it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "snake_case")]
pub enum MeasureOperation {
    /// Starts a recording, and discards the previous one.
    Start {
        /// What to record.
        sources: Box<MeasureSources>,
    },
    /// Returns a [`MeasureStatus`].
    Status,
    /// Ends the recording, and returns its [`Samples`].
    Stop,
}

/// The sources of a host's samples. A service that the host does not run is `None`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct MeasureSources {
    /// Patroni's interpreter, which has psycopg.
    pub python: String,
    /// The client, if it runs on this host.
    pub client: Option<MeasureClient>,
    /// The host's PostgreSQL.
    pub database: Option<MeasureDatabase>,
    /// The URL of the host's Patroni.
    pub patroni_url: Option<String>,
    /// The admin socket of the host's HAProxy.
    pub haproxy_socket: Option<String>,
    /// The VIP of the proxies, if the host can hold it.
    pub vip: Option<IpAddr>,
}

/// The client that writes and reads through the entry address.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct MeasureClient {
    /// The entry hosts, in the order in which libpq tries them.
    pub hosts: Vec<String>,
    /// The port for writes.
    pub primary_port: u16,
    /// The port for reads, if they are measured.
    pub replica_port: Option<u16>,
    /// The port of PgBouncer, through which a second session writes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pooled_port: Option<u16>,
    /// The hosts and the port of PostgreSQL, to which a further session writes without a proxy.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub direct: Option<(Vec<String>, u16)>,
    /// The role.
    pub user: String,
    /// Its password.
    pub password: Password,
    /// The file with the client certificate and its key, if the role needs one.
    pub certificate: Option<String>,
    /// The row with the number `n` has the id `first_id + n` in the probe table.
    pub first_id: i64,
}

/// The local server, which is sampled as the superuser.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct MeasureDatabase {
    /// The directory of its Unix socket.
    pub socket_directory: String,
    /// Its port.
    pub port: u16,
    /// The row of the probe table that the test commits update.
    pub row_id: i64,
}

/// The current state of a recording.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct MeasureStatus {
    /// The host's clock.
    pub now_ms: i64,
    /// The start and the end of the current period in which all of the client's writes and reads succeeded.
    pub serving: Option<(i64, i64)>,
    /// Why the client or the samples of the local server do not work at the moment, as untranslated text.
    pub problem: Option<String>,
}

/// The state of a PostgreSQL server.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum SampledServer {
    /// It is not in recovery.
    Primary,
    /// It is in recovery, and answers queries.
    Standby,
    /// It answers no query.
    Down,
}

/// The state of a Patroni member.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum SampledMember {
    /// It holds the leader lock.
    Leader,
    /// It holds the leader lock, and knows that its PostgreSQL is not running.
    Restarting,
    /// It does not hold the leader lock.
    Follower,
    /// Its REST API did not respond.
    Unknown,
}

/// The recording of one host. A list of states has one entry for each change, with the time at which it was first seen.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Samples {
    /// The end of the recording.
    pub ended_ms: i64,
    /// The time and the number of each write that was acknowledged to the client.
    pub writes: Vec<(i64, u64)>,
    /// The time of each successful read of the client.
    pub reads: Vec<i64>,
    /// The same as `writes` for the session through PgBouncer.
    #[serde(default)]
    pub pooled_writes: Vec<(i64, u64)>,
    /// The times of its failures.
    #[serde(default)]
    pub pooled_errors: Vec<i64>,
    /// The same as `writes` for the session without a proxy.
    #[serde(default)]
    pub direct_writes: Vec<(i64, u64)>,
    /// The times of its failures.
    #[serde(default)]
    pub direct_errors: Vec<i64>,
    /// When each acknowledged test commit on the local server was sent, and when it was acknowledged.
    pub commits: Vec<(i64, i64)>,
    /// The states of PostgreSQL.
    pub server: Vec<(i64, SampledServer)>,
    /// The states of Patroni.
    pub member: Vec<(i64, SampledMember)>,
    /// The nodes to which HAProxy routes writes.
    pub routes: Vec<(i64, Vec<String>)>,
    /// Whether the host holds the VIP.
    pub vip: Vec<(i64, bool)>,
}
