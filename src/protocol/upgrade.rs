//! The steps of a major upgrade on one node.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::{LostSlot, Password, Rebuilt};

/// The part that a database node has in an upgrade.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum UpgradeRole {
    /// It runs `pg_upgrade`.
    Leader,
    /// It links its own files, and receives the others from the leader.
    Standby,
    /// It stays stopped on the old version.
    Fallback,
}

/// How far a node has come. The first five stages follow each other.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum UpgradeStage {
    /// The checks have run, and the old version serves clients.
    Prepared,
    /// Patroni cannot start again, but may still be running.
    Stopping,
    /// The old version has shut down at the leader's last checkpoint.
    Stopped,
    /// The files of the new version are complete.
    Upgraded,
    /// The files of the old version are deleted.
    Completed,
    /// The node returns to its own files of the old version.
    Reverting,
    /// The cluster returns to the data of the fallback node.
    Undoing,
    /// The data of the fallback node is given up.
    Finishing,
}

/// One major version on a node.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct InstalledVersion {
    /// Its number.
    pub major: u16,
    /// The directory of its programs.
    pub bin_dir: String,
    /// Its data directory.
    pub data_dir: String,
    /// The patch of Patroni's dynamic configuration that changes to this version.
    pub settings: Value,
}

/// The facts that a node stores for all later steps.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct UpgradeSetup {
    /// The node's part.
    pub role: UpgradeRole,
    /// The running version.
    pub old: InstalledVersion,
    /// The version of the inventory.
    pub new: InstalledVersion,
    /// PostgreSQL's port.
    pub port: u16,
    /// The URL of the node's Patroni.
    pub patroni_url: String,
    /// The interpreter of Patroni.
    pub patroni_python: String,
    /// The number of synchronous standbys that the inventory's durability requires.
    pub synchronous_standbys: u32,
    /// The inventory's parameters for all nodes that the old version does not have.
    #[serde(default)]
    pub new_parameters: BTreeMap<String, Value>,
}

/// One step. Running it twice is harmless, except for the two that stop the old version.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "snake_case")]
#[allow(missing_docs, reason = "the description of each variant covers its fields")]
pub enum UpgradeStep {
    /// Returns an [`UpgradeState`].
    Status,
    /// Tests the new version, and stores the setup and the `files` that depend on the version. Returns the obstacles, and the
    /// objects whose collation changes.
    Prepare { setup: Box<UpgradeSetup>, files: BTreeMap<String, Password>, runs_check: bool },
    /// On the leader, writes a commit, completes the WAL segment, and returns its end.
    WriteWal,
    /// Waits until the leader has archived, or a standby has replayed, the WAL up to `position`. Returns a notice for each obstacle.
    AwaitWal { position: String },
    /// Removes a preparation that no other step has followed.
    Discard,
    /// Upgrades a copy of a standby, runs `query` in its `database`, and returns a [`Rehearsed`].
    Rehearse { setup: Box<UpgradeSetup>, database: String, query: Option<String> },
    /// Keeps Patroni from starting again.
    Hold,
    /// Stops Patroni and PostgreSQL, and returns a [`StoppedLeader`].
    StopLeader,
    /// Stops Patroni, and PostgreSQL as soon as it has replayed `checkpoint`.
    StopStandby { checkpoint: String },
    /// Runs `pg_upgrade`, and packs its files for the standbys.
    RunPgUpgrade,
    /// Builds the new cluster of a standby from those files and its own.
    Link,
    /// Activates the directories and files of the new version, and starts Patroni.
    Swap,
    /// Ends the hold, and starts Patroni.
    StartPatroni,
    /// Starts PostgreSQL, and ends maintenance mode. Returns whether the leader has its synchronous standbys.
    Lead { is_new: bool },
    /// On a primary, rebuilds the indexes whose collation has changed, and opens their databases. Returns the indexes that have failed,
    /// and `None` on other nodes.
    RebuildIndexes,
    /// Waits until a standby has replayed that.
    AwaitIndexes,
    /// On a primary, takes the slot from each subscription that has lost its tables, and returns their names. Like the next three
    /// steps, it returns `None` on other nodes.
    DetachSubscriptions,
    /// On a primary, upgrades the stanza and starts a full backup.
    AdoptBackups,
    /// On a primary, updates all extensions. Returns a [`FailedUpdate`] for each that fails.
    UpdateExtensions,
    /// On a primary, collects the planner statistics.
    Analyze,
    /// Deletes the files of the old version.
    Complete,
    /// Returns to the directories and files of the old version, unless the new one has started.
    Revert,
    /// Starts the old version on the fallback node as a private standby, and stops it again.
    TestFallback,
    /// Gives the stopped fallback node these `slots` as invalid ones. Returns the names that it could not occupy.
    InvalidateSlots { slots: Vec<LostSlot> },
    /// Records `stage`.
    Mark { stage: UpgradeStage },
    /// Holds and stops Patroni, and stops PostgreSQL immediately.
    Halt,
    /// Deletes the data and the record, and lets Patroni copy the leader's data with the new or the old version.
    Rebuild { is_new: bool },
    /// Deletes the record.
    Forget,
}

/// The server of a node, and its record of an upgrade.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
#[serde(default)]
#[expect(clippy::struct_excessive_bools, reason = "independent facts about a node")]
pub struct UpgradeState {
    /// The version of the data directory in Patroni's configuration, if it has data.
    pub major: Option<u16>,
    /// Whether a server runs on it.
    pub is_running: bool,
    /// Whether that server is a primary.
    pub is_primary: bool,
    /// Whether the data is that of a standby, which has never accepted a write.
    pub is_standby: bool,
    /// The data directory.
    pub data_dir: String,
    /// Its entries that are not PostgreSQL's own.
    pub user_files: Vec<String>,
    /// During an undo, the stopped server with the highest rank has the most current data.
    pub rank: [u64; 3],
    /// Whether Patroni is kept from starting.
    pub is_held: bool,
    /// The replication slots of a primary before the upgrade.
    pub slots: Vec<SlotUse>,
    /// Its subscriptions, each as `DATABASE.NAME`.
    pub subscriptions: Vec<String>,
    /// Its prepared transactions: the database, and the identifier as an SQL literal.
    pub prepared: Vec<(String, String)>,
    /// The names of its parameters, in lower case.
    pub parameters: BTreeSet<String>,
    /// The record, if the node has one.
    pub progress: Option<UpgradeProgress>,
}

/// The leader after its shutdown.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub struct StoppedLeader {
    /// The location of the shutdown checkpoint.
    pub checkpoint: String,
    /// Whether a database uses a collation that the new version may change.
    pub has_collations: bool,
}

/// A replication slot.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub struct SlotUse {
    /// Its name.
    pub name: String,
    /// Whether it is a logical slot.
    pub is_logical: bool,
    /// Whether a client is connected.
    pub is_active: bool,
}

/// A node's record of an upgrade.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub struct UpgradeProgress {
    /// The node's part.
    pub role: UpgradeRole,
    /// The old major version.
    pub from: u16,
    /// The new major version.
    pub to: u16,
    /// How far the node has come.
    pub stage: UpgradeStage,
    /// When the old version was stopped, as RFC 3339.
    pub stopped_at: Option<String>,
    /// Whether the new version has opened the node's files.
    pub has_started: bool,
    /// The subscriptions of the old version.
    #[serde(default)]
    pub subscriptions: Vec<String>,
}

/// The result of a rehearsal.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub struct Rehearsed {
    /// The duration of `pg_upgrade`.
    pub upgrade_ms: u64,
    /// The time to pack the files for the standbys.
    pub pack_ms: u64,
    /// The time to collect rough planner statistics.
    pub analyze_ms: u64,
    /// The rebuild of the indexes whose collation changes.
    #[serde(default)]
    pub rebuilt: Rebuilt,
    /// The result of the user's query.
    pub query: Option<RehearsedQuery>,
}

/// The result of the user's query on the upgraded copy.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub struct RehearsedQuery {
    /// The role that ran it.
    pub role: String,
    /// The output of psql.
    pub output: String,
}

/// An extension that stays in its previous version.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub struct FailedUpdate {
    /// Its database.
    pub database: String,
    /// Its name.
    pub extension: String,
    /// PostgreSQL's error.
    pub error: String,
}
