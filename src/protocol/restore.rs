//! The steps of a restore on one node, and their results.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::{Notice, Password};

/// One step. A target is a time in UTC, `latest` or `undo`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "snake_case")]
pub enum RestoreStep {
    /// Returns the [`RestoreState`].
    Status,
    /// Checks that the data directory can be renamed, and that no data from before a restore exists.
    CheckReplaceable,
    /// Checks that no backup is running.
    CheckNoBackup,
    /// On the leader, commits a transaction and waits until it is archived.
    Mark {
        /// The recovery target.
        target: String,
    },
    /// Restores the copy and starts its temporary server. It runs as a job, and continues the work of an interrupted one.
    Prepare {
        /// The recovery target.
        target: String,
        /// The timeline that the operator has named.
        timeline: Option<u32>,
        /// The use of the copy.
        purpose: RestorePurpose,
        /// Whether recovery may end at a damaged or missing segment before its target.
        accepts_loss: bool,
        /// The options from which the target was computed.
        resolution: Option<Resolution>,
    },
    /// Searches the archive for the commit of a transaction, and returns it as [`Located`].
    Locate {
        /// The ID of the transaction.
        xid: u64,
        /// The timeline that the operator has named.
        timeline: Option<u32>,
    },
    /// Returns the [`Restored`] copy.
    Describe,
    /// Returns each [`ReplicationSlot`] of the node that the restore invalidates.
    ListSlots {
        /// The recovery target.
        target: String,
    },
    /// On the leader, records a successful test of a restore.
    RecordTest {
        /// See [`Restored::coverage`].
        coverage: String,
    },
    /// Checks the copy and WAL archiving before the outage, and returns [`Verified`].
    Verify {
        /// The time of the copy.
        time: String,
    },
    /// Writes the dirty buffers of a replica and of the copy to disk.
    Flush,
    /// Turns the shutdown of a replica into an immediate one.
    AbortShutdown,
    /// Prevents Patroni from starting.
    Hold,
    /// Allows Patroni to start again.
    Release,
    /// Waits until PostgreSQL has stopped, and archives its remaining WAL.
    ArchiveRemaining,
    /// Turns the stopped leader's data into the copy, for a restore in place.
    TakeData,
    /// Ends recovery on a new timeline, invalidates the logical slots, and stops the temporary server.
    Promote {
        /// The time of the copy.
        time: String,
        /// The statements that give the roles their current passwords.
        roles_sql: Password,
    },
    /// On a replica, moves the data aside.
    Empty,
    /// Keeps the data as the previous data, and replaces it with the copy.
    Swap,
    /// Lets the next restore reuse or overwrite the copy.
    Keep,
    /// Deletes the copy. The previous data that an undo has taken is moved back instead.
    Discard,
    /// Deletes the copy and the previous data.
    Forget,
    /// On a replica, deletes the previous data, unless the installed script `/etc/patroni/copy` would rewind it.
    ForgetUnlessRewound,
}

/// The options from which a recovery target was computed. They could mean another one later, so unfinished work keeps them.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Resolution {
    /// The options as they are typed in a shell.
    pub options: String,
    /// The LSN of the first record that recovery must leave out. It takes precedence over the time.
    pub limit: Option<String>,
}

/// The result of [`RestoreStep::Locate`].
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub struct Located {
    /// The time of the commit, in UTC.
    pub committed: String,
    /// Its LSN.
    pub lsn: String,
    /// A timeline whose history has it.
    pub timeline: u32,
    /// The time just before the commit.
    pub time: String,
    /// See [`Resolution::limit`].
    pub limit: String,
    /// The other commits between the limit and this one.
    pub omitted_commits: u64,
}

/// The use of a restored copy.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum RestorePurpose {
    /// The copy is restored beside the data, and then replaces it.
    Replace,
    /// The copy is restored over the leader's data, while the cluster is stopped.
    InPlace,
    /// The copy is inspected and deleted.
    Rehearsal,
    /// A rehearsal that a timer has started.
    Scheduled,
}

/// The last completed stage of a copy.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum RestoreStage {
    /// The backup is chosen.
    Planned,
    /// Its files are restored.
    Copied,
    /// Recovery has reached the target.
    Recovered,
    /// Recovery has ended.
    Promoted,
}

/// The role of a node's PostgreSQL.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ServerRole {
    /// It is not in recovery.
    Leader,
    /// It is in recovery.
    Replica,
    /// It does not accept connections.
    Stopped,
}

/// The state of a node, as far as a restore is concerned.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[allow(clippy::struct_excessive_bools, reason = "they are separate facts that the node reports")]
pub struct RestoreState {
    /// The role of PostgreSQL.
    pub role: ServerRole,
    /// Whether the data directory contains a database.
    pub has_data: bool,
    /// Whether that database is complete. It is not while a replica is being copied.
    pub can_start: bool,
    /// Whether the node has the data that an undo returns to.
    pub has_previous_data: bool,
    /// Whether a restore in place prevents Patroni from starting.
    pub is_held: bool,
    /// The restored copy, which may be incomplete.
    pub copy: Option<CopyState>,
}

/// The state of a restored copy.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CopyState {
    /// The recovery target.
    pub target: String,
    /// The timeline that the operator has named.
    pub timeline: Option<u32>,
    /// The options from which the target was computed.
    #[serde(default)]
    pub resolution: Option<Resolution>,
    /// Its use.
    pub purpose: RestorePurpose,
    /// The last completed stage.
    pub stage: RestoreStage,
    /// Whether its restore has failed, so that a restore to another target may overwrite it.
    pub is_released: bool,
    /// Whether its temporary server is running.
    pub is_running: bool,
    /// The accepted loss that the planning has found.
    pub expected_loss: Option<Notice>,
}

/// The WAL between the end of a recovery and its target.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct WalLoss {
    /// The segment that recovery could not pass.
    pub first_segment: String,
    /// The last segment that can be affected.
    pub last_segment: String,
    /// The size of these segments.
    pub wal_bytes: u64,
    /// The time up to which the copy is complete, in UTC.
    pub since: String,
    /// The recovery target, or the time at which the last segment was archived.
    pub until: String,
    /// Why the first segment is unusable. `None` if it is missing.
    pub reason: Option<String>,
}

/// The loss of a recovery that has ended before its target, with its messages.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Shortfall {
    /// The loss.
    pub loss: WalLoss,
    /// The message if the operator accepts the loss.
    pub warning: Notice,
    /// The message otherwise.
    pub refusal: Notice,
}

/// A copy whose recovery has reached the target, or has ended at an accepted loss.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Restored {
    /// The time that recovery reached.
    pub time: String,
    /// The timeline on which recovery has ended.
    pub timeline: u32,
    /// The timelines in the archive with WAL that recovery has not followed.
    pub other_timelines: Vec<u32>,
    /// Whether the copy has another system identifier than the cluster.
    pub is_other_cluster: bool,
    /// What the copy lacks.
    pub shortfall: Option<Shortfall>,
    /// How much of the cluster's history recovery has tested: `latest`, the segment in which it has ended, or `-` for another history.
    #[serde(default)]
    pub coverage: String,
    /// Notes about the copy, such as the last replayed transaction.
    pub notes: Vec<Notice>,
}

/// A replication slot, and the client that is connected to it.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub struct ReplicationSlot {
    /// The slot's name.
    pub name: String,
    /// The database of a logical slot. `None` for a physical slot.
    pub database: Option<String>,
    /// The client's `application_name`. A subscriber uses the name of its subscription.
    pub application_name: Option<String>,
    /// The client's role.
    pub role: Option<String>,
}

/// The result of [`RestoreStep::Verify`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Verified {
    /// Whether the archive belongs to another cluster, and so accepts no WAL from this one.
    pub is_other_cluster: bool,
    /// Whether the copy was restored in place, so that the cluster is already stopped.
    pub is_in_place: bool,
    /// The SCRAM verifiers of the cluster before the restore, by role.
    #[serde(default)]
    pub verifiers: BTreeMap<String, Password>,
}
