//! WAL archiving in a cluster without backups.

use super::Cluster;

/// The parameters with which an inventory configures its own WAL archiving.
const ARCHIVE_PARAMETERS: [&str; 3] = ["archive_mode", "archive_command", "archive_library"];

/// The `archive_mode` of a cluster whose inventory has neither `backup` nor its own archiving.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DefaultArchiveMode {
    /// The archiver runs and stores nothing, so that adding `backup` needs no restart.
    On,
    /// The cluster already runs without the archiver, and enabling it would need a restart.
    Off,
}

impl Cluster {
    /// Returns whether PostgreSQL's archiver runs with a command that stores nothing.
    pub fn has_idle_archiver(&self) -> bool {
        self.default_archive_mode == DefaultArchiveMode::On
            && self.backup.is_none()
            && !ARCHIVE_PARAMETERS.iter().any(|name| self.gives(name))
    }
}
