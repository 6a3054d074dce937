//! The steps of `quorate extract`.

use std::collections::BTreeMap;
use std::net::IpAddr;

use serde::{Deserialize, Serialize};

use super::{Notice, Resolution, WalLoss};
use crate::cluster::NodeName;

/// A step, with the port of the cluster's PostgreSQL servers.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ExtractRequest {
    /// The port.
    pub port: u16,
    /// The step.
    #[serde(flatten)]
    pub step: ExtractStep,
}

/// One step on one node.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "snake_case")]
pub enum ExtractStep {
    /// Stops the replay of a delayed replica.
    Hold {
        /// A commit on this server stops a replica that has no pending one.
        leader: Option<LeaderAddress>,
    },
    /// Lets the replica replay again. Returns whether it was held.
    Release,
    /// Returns the leader's tablespace locations.
    Survey {
        /// A database that must not exist.
        new_database: Option<String>,
    },
    /// Returns a checksum of the name of each object in a database of the leader, or nothing if it has no such database.
    ListObjects {
        /// The database.
        database: String,
    },
    /// Creates a copy, dumps from it and removes it. Returns [`Dumped`].
    Dump(Box<DumpRequest>),
    /// Reads the archived WAL from the target's time on, and returns the [`Mistakes`] in the database or its tables.
    Find(Box<DumpRequest>),
    /// Checks that the leader has the roles and tablespaces. Returns a [`LoadPlace`].
    PrepareLoad {
        /// What the new database needs.
        needs: LoadNeeds,
    },
    /// Checks that a node has the space for the new database.
    CheckSpace {
        /// Its bytes by tablespace location. The data directory is the empty string.
        locations: BTreeMap<String, u64>,
        /// The size of the dump, if this node is about to receive it.
        dump_bytes: u64,
        /// Whether the node keeps all WAL of the load.
        keeps_wal: bool,
    },
    /// Creates the new database on the leader.
    Load {
        /// The name of the database until it is complete.
        working_name: String,
        /// Its final name.
        name: String,
        /// The dump.
        files: Vec<DumpFile>,
        /// The expected size of the database.
        bytes: u64,
    },
    /// Deletes the copy and an unfinished database.
    KeepDump,
    /// Deletes the copy, the dump and an unfinished database. Returns whether there were files.
    Discard,
}

/// The address of the leader's PostgreSQL.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[expect(missing_docs, reason = "the names say it")]
pub struct LeaderAddress {
    pub host: IpAddr,
    pub port: u16,
}

/// The kind of data that is copied.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum SourceKind {
    /// A backup with the archived WAL.
    Backup,
    /// The node's own data, whose replay is held.
    Replica,
    /// A data directory that quorate or Patroni has set aside.
    SetAside,
}

/// What to copy and to dump.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DumpRequest {
    /// The source.
    pub source: SourceKind,
    /// The directory of [`SourceKind::SetAside`].
    pub directory: Option<String>,
    /// The directory below which the copy and the dump are stored, unless they are beside the data directory.
    pub work_directory: Option<String>,
    /// A time in UTC, or `latest`. Without one, the source is read as it is.
    pub target: Option<String>,
    /// The timeline that the operator has named.
    pub timeline: Option<u32>,
    /// The options from which the target was computed.
    pub resolution: Option<Resolution>,
    /// Whether recovery may end before its target.
    pub accepts_loss: bool,
    /// The database.
    pub database: String,
    /// The tables, as the operator has typed them. Without any, the whole database is dumped.
    pub tables: Vec<String>,
    /// Whether the dump has exactly the objects that the cluster lacks, among the tables and all that belongs with them.
    pub dependents: bool,
    /// The result of [`ExtractStep::ListObjects`], if it is known.
    pub existing: Option<Vec<String>>,
    /// A query that must succeed first.
    pub query: Option<String>,
    /// Its time limit.
    pub timeout_ms: u64,
    /// Whether anything is dumped.
    pub writes_dump: bool,
    /// The name of the database in a dump for [`ExtractStep::Load`].
    pub working_name: Option<String>,
    /// The leader's tablespace locations, which the node may not have replayed yet.
    pub locations: Vec<String>,
    /// Identifies the data, whatever its destination is. [`Dumped`] repeats it.
    pub subject: String,
    /// The server that has the WAL which a replica lacks.
    pub leader: Option<LeaderAddress>,
}

/// The result of [`ExtractStep::Dump`].
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub struct Dumped {
    /// The directory of the files.
    pub directory: String,
    /// The files. The first one is the dump itself.
    pub files: Vec<DumpFile>,
    /// The end of the last transaction in the copy, in UTC, if the WAL shows it.
    pub last_commit: Option<String>,
    /// The tables that were named.
    pub tables: Vec<ExtractedTable>,
    /// The result of the query.
    pub query: Option<QueryOutput>,
    /// What a load needs, if one follows.
    pub needs: Option<LoadNeeds>,
    /// The objects that belong with the tables and that the cluster lacks, if that is known.
    #[serde(default)]
    pub missing: Option<Vec<MissingObject>>,
    /// The owners of the objects in a dump with [`DumpRequest::dependents`].
    #[serde(default)]
    pub owners: Vec<String>,
    /// The warnings.
    pub notes: Vec<Notice>,
    /// The archived WAL that the copy lacks.
    pub loss: Option<WalLoss>,
    /// The timeline that recovery has followed. A job of an earlier build lacks this field and the next ones.
    pub timeline: Option<u32>,
    /// Whether the copy has changes that the cluster has abandoned, if that is known.
    pub is_abandoned: Option<bool>,
    /// See [`DumpRequest::subject`].
    pub subject: Option<String>,
}

impl Dumped {
    /// Returns the node and the path of the dump, as `scp` takes them.
    pub fn place(&self, node: &NodeName) -> String {
        format!("{node}:{}/{}", self.directory, self.files.first().map_or("", |file| &file.name))
    }
}

/// The result of a successful `--show` query.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub struct QueryOutput {
    /// The role that ran the query.
    pub role: String,
    /// The output of psql.
    pub output: String,
}

/// A file of a dump.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[expect(missing_docs, reason = "the names say it")]
pub struct DumpFile {
    pub name: String,
    pub bytes: u64,
    pub sha256: String,
}

/// A table that the operator has named.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ExtractedTable {
    /// Its name with its schema, quoted as in SQL.
    pub name: String,
    /// Its rows, with those of its partitions.
    pub rows: u64,
}

/// An object of the copy that the cluster lacks, as `pg_identify_object` describes it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct MissingObject {
    /// Its type, such as `view`.
    pub kind: String,
    /// Its identity.
    pub name: String,
}

/// What a cluster must have for the new database.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LoadNeeds {
    /// The owners and grantees.
    pub roles: Vec<String>,
    /// The bytes in each tablespace, by its name.
    pub tablespaces: BTreeMap<String, u64>,
}

/// The result of [`ExtractStep::PrepareLoad`].
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub struct LoadPlace {
    /// The directory in which the leader expects the dump.
    pub directory: String,
    /// See [`ExtractStep::CheckSpace`].
    pub locations: BTreeMap<String, u64>,
}

/// The result of [`ExtractStep::Find`].
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub struct Mistakes {
    /// The beginning of the searched period, in UTC.
    pub since: String,
    /// The time of the last transaction that the search has seen.
    pub until: Option<String>,
    /// The transactions, oldest first.
    pub transactions: Vec<Mistake>,
    /// The number of older drops and truncations that are not listed.
    pub omitted: u64,
    /// The size of the searched WAL.
    pub wal_bytes: u64,
    /// Whether the names of the tables needed a side copy.
    pub used_copy: bool,
    /// The warnings.
    pub notes: Vec<Notice>,
}

/// A committed transaction that may have been a mistake.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Mistake {
    /// Its ID.
    pub xid: u32,
    /// The time of its commit, in UTC.
    pub committed: String,
    /// The timeline of its commit.
    pub timeline: u32,
    /// The LSN of its commit.
    pub lsn: String,
    /// What it has done.
    pub action: MistakeKind,
    /// The tables with their schemas, quoted as in SQL.
    pub tables: Vec<String>,
    /// The rows that it has inserted.
    pub inserted: u64,
    /// The rows that it has updated.
    pub updated: u64,
    /// The rows that it has deleted.
    pub deleted: u64,
}

/// What a transaction has done.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum MistakeKind {
    /// It has dropped the tables.
    Dropped,
    /// It has truncated them.
    Truncated,
    /// It has inserted, updated or deleted rows.
    Changed,
    /// It has dropped the database.
    DroppedDatabase,
}
