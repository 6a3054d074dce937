//! The directories that PostgreSQL uses beside its data directory.

use std::path::PathBuf;

use super::{ObjectName, Postgresql};

/// A tablespace.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Tablespace {
    /// Its name.
    pub name: ObjectName,
    /// Its directory on every database node.
    pub location: PathBuf,
    /// The role that owns it.
    pub owner: ObjectName,
}

impl Postgresql {
    /// Returns `wal_dir`, if it is set.
    pub fn wal_directory(&self) -> Option<String> {
        self.wal_dir.as_ref().map(|directory| directory.display().to_string())
    }

    /// Returns the directory that `pg_wal` links to. It is a subdirectory of `wal_dir`, because Patroni deletes and renames it.
    pub fn wal_target(&self) -> Option<String> {
        self.wal_directory().map(|directory| format!("{directory}/pg_wal"))
    }

    /// Returns the locations of the tablespaces.
    pub fn tablespace_locations(&self) -> Vec<String> {
        self.tablespaces.iter().map(|tablespace| tablespace.location.display().to_string()).collect()
    }

    /// Returns `wal_dir` and the locations of the tablespaces.
    pub fn storage_directories(&self) -> Vec<String> {
        self.wal_directory().into_iter().chain(self.tablespace_locations()).collect()
    }
}
