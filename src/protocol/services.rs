//! The requests to Patroni, etcd, HAProxy, PostgreSQL and systemd. The field `kind` of an operation names its variant.

use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::{Login, Password};

/// A request to Patroni's REST API. The host reads the login from its own configuration file.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PatroniRequest {
    /// The base URL of the member.
    pub url: String,
    /// The path of Patroni's interpreter, which has the libraries for YAML and PostgreSQL.
    pub python: String,
    /// The time limit for Patroni's response.
    pub seconds: u64,
    /// The operation.
    pub operation: PatroniOperation,
}

/// An operation of Patroni. The response is [`HttpResponse`], except for the timer.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "snake_case")]
pub enum PatroniOperation {
    /// Changes the dynamic configuration.
    PatchConfig {
        /// The settings to merge. `null` deletes a setting.
        patch: Value,
    },
    /// Starts a cycle of the HA loop, and changes nothing.
    Wake,
    /// Restarts PostgreSQL.
    Restart {
        /// How long Patroni waits for the start, after the shutdown.
        start_seconds: u64,
    },
    /// Replaces a replica's data with a new copy.
    Reinitialize,
    /// Promotes a replica when the cluster has no leader.
    Failover {
        /// The replica.
        candidate: String,
    },
    /// Starts the client that measures the write outage of the next switchover, and waits for its first commits.
    PrepareSwitchover {
        /// Its connection and statement.
        writer: OutageWriter,
    },
    /// Switches over. The response has the write outage, if the switchover was prepared on this host.
    Switchover {
        /// The current leader.
        leader: String,
        /// The new leader.
        candidate: String,
    },
}

/// A client that writes through the entry address during a switchover.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct OutageWriter {
    /// The entry hosts, separated by commas as in libpq.
    pub host: String,
    /// The port that routes to the leader.
    pub port: u16,
    /// The role.
    pub user: String,
    /// The role's password.
    pub password: Option<Password>,
    /// The file with the client certificate and its key.
    pub certificate: Option<String>,
    /// The statement that is repeated.
    pub statement: String,
}

/// A request to the host's own etcd member.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct EtcdRequest {
    /// The client URL, for a member without a socket.
    pub url: String,
    /// The path of the Unix socket.
    pub socket: String,
    /// The time limit for each response of etcd.
    pub seconds: u64,
    /// The operation.
    pub operation: EtcdOperation,
}

/// An operation of etcd. The response is [`HttpResponse`], except for authentication and version changes, which take several requests.
/// Ids and revisions are decimal strings, as in etcd's gateway.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "snake_case")]
pub enum EtcdOperation {
    /// Lists the members.
    ListMembers,
    /// Adds a voting member.
    AddMember {
        /// Its peer URL.
        peer_url: String,
    },
    /// Changes a member's peer URL.
    UpdateMember {
        /// The member.
        id: String,
        /// The new URL.
        peer_url: String,
    },
    /// Removes a member.
    RemoveMember {
        /// The member.
        id: String,
    },
    /// Makes another member the leader.
    TransferLeadership {
        /// The new leader.
        id: String,
    },
    /// Reads the member's revision and database size.
    Status,
    /// Like [`Self::Status`], but through the client URL with plain HTTP instead of the socket.
    StatusWithoutTls,
    /// Lists the active alarms.
    ListAlarms,
    /// Clears a NOSPACE alarm.
    ClearSpaceAlarm {
        /// The member that raised it.
        id: String,
    },
    /// Discards the revision history.
    Compact {
        /// The oldest revision to keep.
        revision: String,
    },
    /// Defragments the member's database.
    Defragment,
    /// Reads keys with their values, in a transaction.
    ReadKeys {
        /// Their common prefix, which ends with a slash.
        prefix: String,
    },
    /// Deletes one key.
    DeleteKey {
        /// Its full name.
        key: String,
    },
    /// Recreates the users, and enables authentication.
    EnableAuth {
        /// Replaces Patroni's configuration file on a voter that does not run Patroni.
        access: Option<EtcdAccess>,
    },
    /// Disables authentication.
    DisableAuth,
    /// Makes the running member write a snapshot, unless it already has.
    ForceSnapshot,
    /// Converts the cluster's storage to an earlier format.
    Downgrade {
        /// The minor version, such as `3.5`.
        version: String,
    },
    /// Ends a downgrade that is in progress.
    EndDowngrade,
}

/// Patroni's user in etcd, and the keys that it may read and write.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct EtcdAccess {
    /// The user.
    pub login: Login,
    /// Patroni's namespace and scope, as `NAMESPACE/SCOPE`.
    pub key_prefix: String,
}

/// An operation on the host's own HAProxy.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "snake_case")]
pub enum HaproxyOperation {
    /// Saves the servers' states before a reload.
    SaveState,
    /// Waits for the new worker after a reload, and removes the saved states.
    WaitForReload,
    /// Routes to a member as soon as it is the leader and accepts writes.
    FollowLeader {
        /// The new leader.
        leader: String,
        /// The URL of its `/primary` endpoint.
        primary_url: String,
        /// All other members.
        others: Vec<String>,
        /// The previous leader, which is marked as down as soon as its PostgreSQL stops.
        former: Option<FormerLeader>,
        /// The time after which the response is `Pending`.
        seconds: u64,
    },
    /// Keeps a server in all its backends while its Patroni restarts.
    HoldServer {
        /// The server.
        server: String,
        /// Whether it is the leader of an active cluster.
        is_primary: bool,
        /// The URL that responds with status 200 when its Patroni is back.
        url: String,
        /// The time limit.
        seconds: u64,
        /// How long to wait for Patroni to stop.
        stop_seconds: u64,
    },
    /// Waits until the health checks have removed a server from some backends, or until the time limit.
    WaitUntilDown {
        /// The server.
        server: String,
        /// The backends.
        backends: Vec<String>,
        /// The time limit.
        seconds: u64,
    },
    /// Closes the sessions of all workers on a server, in those of the backends that no longer route to it.
    CloseSessions {
        /// The server.
        server: String,
        /// The backends.
        backends: Vec<String>,
    },
}

/// The leader before a switchover.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FormerLeader {
    /// Its name.
    pub name: String,
    /// The URL of its `/health` endpoint.
    pub health_url: String,
}

/// The response of Patroni or etcd.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct HttpResponse {
    /// The HTTP status.
    pub status: u16,
    /// The raw body.
    pub body: String,
    /// The write outage of a switchover in milliseconds, if it was measured.
    pub gap_ms: Option<u64>,
}

/// A request to the host's own PostgreSQL, through its Unix socket.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PostgresqlRequest {
    /// The directory of PostgreSQL's programs.
    pub programs: String,
    /// The port.
    pub port: u16,
    /// The operation.
    pub operation: PostgresqlOperation,
}

/// An operation of PostgreSQL.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "snake_case")]
pub enum PostgresqlOperation {
    /// Runs a psql script in the database `postgres`, and stops at the first error.
    Execute {
        /// The script.
        script: Password,
        /// Whether it is skipped on a server that is in recovery or does not respond.
        primary_only: bool,
    },
    /// Checks that Patroni has finished the last reload of its unit. The response is `Done` or `Pending`, or `Skipped` if the server
    /// is not running or rejects the connection.
    FindPendingReload,
    /// Removes parameters from `postgresql.conf` and reloads the server. It is skipped unless a running server rejects new sessions.
    UnlockLogins {
        /// The data directory.
        data_directory: String,
        /// The names of the parameters.
        parameters: Vec<String>,
    },
}

/// An action on a systemd unit.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum UnitAction {
    /// Enables the unit, and starts it in the background.
    Enable,
    /// Starts the unit, and waits for it.
    Start,
    /// Starts the unit without waiting.
    StartInBackground,
    /// Restarts the unit, and waits for it.
    Restart,
    /// Stops the unit.
    Stop,
    /// Stops the unit, with a timer that starts it again if the run is interrupted.
    Suspend,
    /// Starts a suspended unit, and removes its timer.
    Resume,
    /// Reloads the unit, and records the time of the reload.
    Reload,
}
