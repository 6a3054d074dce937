//! The WAL directory and the tablespaces, as a host and its PostgreSQL report them.

use std::collections::BTreeMap;

use super::Disk;

/// The result of `plan/queries/storage.sh`. Only `wal_disk` is known if the inventory sets no such directory.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Storage {
    /// `postgresql.wal_dir` and the tablespace locations, by path. A directory that could not be examined is absent.
    pub directories: BTreeMap<String, StorageDirectory>,
    /// The real path of `pg_wal`, or the target of that link, if the node has a database.
    pub wal: Option<String>,
    /// The `postgresql.wal_dir` that was last applied to the node.
    pub applied_wal_dir: Option<String>,
    /// The file system of `postgresql.wal_dir`, or else of the existing `pg_wal`.
    pub wal_disk: Option<Disk>,
}

/// One of the directories. It need not exist yet.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StorageDirectory {
    /// The mount point of its file system.
    pub mount_point: String,
    /// A mount point at or above it that `/etc/fstab` lists, and that is not mounted.
    pub unmounted: Option<String>,
    /// What it contains.
    pub content: StorageContent,
}

/// What such a directory contains.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum StorageContent {
    /// Nothing, or it does not exist.
    Empty,
    /// Only WAL or tablespace files.
    Database,
    /// Other files.
    Foreign,
    /// The path is a file or a symbolic link.
    NoDirectory,
}

/// A tablespace that exists in the database.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ExistingTablespace {
    /// The role that owns it.
    pub owner: String,
    /// Its directory. It is empty for the built-in tablespaces.
    pub location: String,
}
