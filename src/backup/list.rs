//! Lists the backups in the repository.

use std::collections::BTreeMap;

use serde::Serialize;

use super::error::BackupError;
use super::{info, nodes};
use crate::cluster::Cluster;
use crate::component::pgbackrest::PROGRAM;
use crate::host::Output;
use crate::message::{Message, Phrase, msg, phrase};

/// The title of [`list`].
pub const READING: Phrase = phrase!("reading the backup repository");

/// Prints a line with the label and the corrupt files of each named backup. Arguments: the stanza option, then the labels.
const CORRUPT_FILES: &str = r#"stanza=$1; shift; for label; do pgbackrest "$stanza" --set="$label" info | sed -n "s/^ *error list:/$label/p"; done"#;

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
        Ok(stanza.backup.into_iter().map(Self::of).collect())
    }

    fn of(backup: info::Backup) -> Self {
        let info::Backup { label, kind, timestamp, info, error } = backup;
        Self {
            label,
            kind,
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
    let stanza = format!("--stanza={}", cluster.name);
    let outputs = nodes::run_detached(cluster, READING, &["pgbackrest", &stanza, "--output=json", "info"]).await?;
    let mut errors = Vec::new();
    for (node, output) in &outputs.by_node {
        match BackupSet::read(&output.stdout) {
            Ok(mut sets) => {
                let incomplete = nodes::run_detached(cluster, READING, &[PROGRAM, "incomplete"]).await?;
                let labels = incomplete.by_node.get(node).map(Output::text).unwrap_or_default();
                for set in &mut sets {
                    set.incomplete = labels.split_whitespace().any(|label| label == set.label);
                }
                return with_corrupt_files(cluster, &stanza, sets).await;
            }
            Err(reason) => errors.push(msg!("{node}: {reason} {stderr}", stderr = output.errors().trim())),
        }
    }
    Err(BackupError::UnreadableRepository(Message::lines(errors)))
}

/// Adds the file names to backups that have errors. pgBackRest lists them only for one backup at a time.
async fn with_corrupt_files(
    cluster: &Cluster,
    stanza: &str,
    mut sets: Vec<BackupSet>,
) -> Result<Vec<BackupSet>, BackupError> {
    let labels: Vec<&str> = sets.iter().filter(|set| set.error).map(|set| set.label.as_str()).collect();
    if labels.is_empty() {
        return Ok(sets);
    }
    let argv = [&["sh", "-c", CORRUPT_FILES, "sh", stanza], labels.as_slice()].concat();
    let text: String = nodes::run_detached(cluster, READING, &argv).await?.by_node.values().map(Output::text).collect();
    let lists: BTreeMap<&str, &str> = text.lines().filter_map(|line| line.split_once(' ')).collect();
    for set in &mut sets {
        let files = lists.get(set.label.as_str()).into_iter().flat_map(|files| files.split(", "));
        set.corrupt_files = files.map(str::to_owned).collect();
    }
    Ok(sets)
}
