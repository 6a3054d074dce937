//! The state of replication on one node: slots, WAL, and attempts to rejoin the cluster.

use std::collections::BTreeMap;

use serde::Deserialize;

/// The `replication` row of `database.sql`. WAL positions and sizes are in bytes.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
pub struct Replication {
    /// The slots that are not temporary, by name.
    pub slots: BTreeMap<String, SlotState>,
    /// The number of replication origins that have a position.
    #[serde(default)]
    pub origins: usize,
    /// Whether the server has the parameter `max_active_replication_origins`.
    #[serde(default)]
    pub has_origin_limit: bool,
    /// The logical slots whose clients have skipped changes after a failover, as `quorate-slots.service` has recorded.
    #[serde(default)]
    pub skipping_clients: Vec<String>,
    /// The seconds since `quorate-slots.service` last had no failing task. `None` if it does not run, or writes no heartbeat.
    pub slot_heartbeat_age: Option<i64>,
    /// The start of the oldest segment in `pg_wal`. A primary reports it only if it has an inactive physical slot.
    pub oldest_wal: Option<u64>,
    /// On a primary, the position from which every node keeps its WAL without a slot, even across a restart.
    pub kept_wal: Option<u64>,
    /// The newest timeline of which a standby has received WAL. Its replay can still be on an older one.
    pub wal_timeline: Option<u32>,
    /// Whether the WAL receiver passes `wal_sender_timeout` to the primary. `None` if the server does not stream, or does not
    /// report the options of its connection.
    pub sets_sender_timeout: Option<bool>,
    /// The host from which the WAL receiver streams, as `primary_conninfo` names it.
    pub sender_host: Option<String>,
    /// Whether recovery has replayed all local WAL and waits for more.
    pub waits_for_wal: bool,
    /// Whether `restore_command` has failed for the segment that recovery waits for.
    pub archive_lacks_wal: bool,
}

impl Replication {
    /// Returns whether this standby has removed, or never had, WAL that a slot still needs.
    pub fn lacks_wal_of(&self, slot: &SlotState) -> bool {
        slot.restart.zip(self.oldest_wal).is_some_and(|(needed, oldest)| needed < oldest)
    }
}

/// The hold with which `quorate extract` keeps a delayed replica from replaying.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
pub struct ReplayHold {
    /// How long it has lasted.
    pub seconds: u64,
    /// The time until it can expire.
    #[serde(default)]
    pub seconds_left: u64,
    /// The size of the replica's `pg_wal`.
    pub wal_bytes: u64,
    /// Whether `patroni.yml` still has it, and it has not expired.
    pub is_effective: bool,
}

/// A row of `pg_replication_slots`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
#[expect(clippy::struct_excessive_bools, reason = "independent columns")]
pub struct SlotState {
    /// The database of a logical slot.
    pub database: Option<String>,
    /// The output plugin of a logical slot.
    pub plugin: Option<String>,
    /// Whether a client is connected.
    pub active: bool,
    /// Whether PostgreSQL has invalidated the slot.
    pub lost: bool,
    /// Whether it is a failover slot (PostgreSQL 17 and later).
    pub failover: bool,
    /// Whether it decodes prepared transactions before their commit.
    #[serde(default)]
    pub two_phase: bool,
    /// `confirmed_flush_lsn`. `None` for a physical slot, and while a logical slot is being created.
    pub confirmed: Option<u64>,
    /// `restart_lsn`: the oldest WAL that the client can need. `None` if the slot reserves no WAL.
    pub restart: Option<u64>,
    /// How much WAL the slot retains.
    pub retained: u64,
    /// `safe_wal_size`: how much more WAL can be written before the slot is invalidated. `None` if there is no limit.
    pub headroom: Option<i64>,
    /// The age of `xmin` or `catalog_xmin` in transactions, whichever is older. `None` if the slot has neither.
    pub horizon_age: Option<i64>,
    /// The client, if it is streaming.
    pub client: Option<SlotClient>,
}

/// Whether commits wait for the client of a slot.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum SlotClient {
    /// A synchronous standby, or a member of the quorum.
    Synchronous,
    /// Any other client.
    Asynchronous,
}

/// The state of the rewind or copy on a node that does not stream.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
pub struct Rejoin {
    /// Whether `pg_rewind`, or the crash recovery before it, is running.
    pub rewinding: bool,
    /// The result of the last attempt, if it failed.
    #[serde(default)]
    pub failure: Option<RejoinFailure>,
}

/// A failed attempt to rejoin, with the program's error message.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum RejoinFailure {
    /// `pg_rewind` failed. Patroni does not try again.
    Rewind(String),
    /// `pg_basebackup` failed. Patroni tries again.
    Copy(String),
}
