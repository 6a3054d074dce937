//! Lists the backups in the repository.

use serde::Serialize;

use super::error::BackupError;
use super::{info, nodes};
use crate::cluster::Cluster;
use crate::message::{Message, Phrase, msg, phrase};
use crate::protocol::{BackupListing, BackupTask};

/// The title of [`list`].
pub const READING: Phrase = phrase!("reading the backup repository");

/// A backup, as `pgbackrest info` describes it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct BackupSet {
    /// pgBackRest's name for the backup.
    pub label: String,
    /// `full` or `incr`.
    pub kind: String,
    /// The end of the backup, as Unix time. This is its earliest recovery point.
    pub done: u64,
    /// How long it took, in seconds.
    pub seconds: u64,
    /// The size of the database, in bytes.
    pub size: u64,
    /// Its size in the repository, in bytes, without the backups that it depends on.
    pub stored: u64,
    /// Whether pgBackRest found page checksum errors in it.
    pub error: bool,
    /// The files with these errors, relative to the data directory.
    pub corrupt_files: Vec<String>,
    /// Whether its manifest, or that of a backup that it depends on, is missing from the repository.
    pub incomplete: bool,
    /// Its PostgreSQL version, if that is not the running one. `quorate restore` does not use such a backup.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub former_version: Option<String>,
}

impl BackupSet {
    /// Parses the output of `pgbackrest info --output=json`. Returns the backups of one cluster, oldest first.
    ///
    /// # Errors
    /// pgBackRest's status message if it could not read the repository. Its list of backups is empty in that case too.
    pub fn read(answer: &[u8]) -> Result<Vec<Self>, Message> {
        let invalid = || msg!("`pgbackrest info` returned no valid output");
        let stanzas: Vec<info::Stanza> = serde_json::from_slice(answer).map_err(|_| invalid())?;
        let stanza = stanzas.into_iter().next().ok_or_else(invalid)?;
        if !stanza.is_readable() {
            return Err(stanza.status_message().map_or_else(invalid, Message::verbatim));
        }
        Ok(stanza.backup.iter().map(|backup| Self::of(backup, stanza.former_version(backup))).collect())
    }

    fn of(backup: &info::Backup, former_version: Option<String>) -> Self {
        let info::Backup { label, kind, timestamp, info, error, .. } = backup;
        Self {
            label: label.clone(),
            kind: kind.clone(),
            former_version,
            done: timestamp.stop,
            seconds: timestamp.stop.saturating_sub(timestamp.start),
            size: info.size,
            stored: info.repository.delta.or(info.repository.size).unwrap_or_default(),
            error: error.unwrap_or_default(),
            corrupt_files: Vec::new(),
            incomplete: false,
        }
    }
}

/// Returns the backups, oldest first. One node that can read the repository is enough.
pub async fn list(cluster: &Cluster) -> Result<Vec<BackupSet>, BackupError> {
    let mut errors = Vec::new();
    for (node, answer) in nodes::on_all::<BackupListing>(cluster, READING, BackupTask::List).await?.by_node {
        match answer.map_err(|failure| failure.cause()).and_then(read_listing) {
            Ok(sets) => return Ok(sets),
            Err(reason) => errors.push(msg!("{node}: {reason}")),
        }
    }
    Err(BackupError::UnreadableRepository(Message::lines(errors)))
}

fn read_listing(mut listing: BackupListing) -> Result<Vec<BackupSet>, Message> {
    let mut sets = BackupSet::read(listing.info.as_bytes())?;
    for set in &mut sets {
        set.incomplete = listing.incomplete.contains(&set.label);
        set.corrupt_files = listing.corrupt_files.remove(&set.label).unwrap_or_default();
    }
    Ok(sets)
}
