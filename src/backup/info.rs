//! The fields of `pgbackrest info --output=json` that the list of backups needs.

use serde::Deserialize;

/// The status code of a stanza that has backups.
const STATUS_OK: u32 = 0;
/// The status code of a stanza that has no backup yet.
const STATUS_NO_BACKUP: u32 = 2;

#[derive(Deserialize)]
pub(super) struct Stanza {
    status: Status,
    /// Versions before 2.33 do not list the repositories.
    #[serde(default)]
    repo: Vec<Repository>,
    #[serde(default)]
    pub(super) backup: Vec<Backup>,
    /// A major upgrade adds an entry.
    #[serde(default)]
    db: Vec<Database>,
}

#[derive(Deserialize)]
pub(super) struct Database {
    id: u32,
    #[serde(default)]
    version: String,
    #[serde(rename = "system-id")]
    system_id: Option<u64>,
}

impl Stanza {
    /// Returns the PostgreSQL version of a backup from before a major upgrade that was not undone.
    pub(super) fn former_version(&self, backup: &Backup) -> Option<String> {
        let id = backup.database.as_ref()?.id;
        let (own, current) =
            (self.db.iter().find(|entry| entry.id == id)?, self.db.iter().max_by_key(|entry| entry.id)?);
        ((&own.version, own.system_id) != (&current.version, current.system_id)).then(|| own.version.clone())
    }

    pub(super) fn is_readable(&self) -> bool {
        [STATUS_OK, STATUS_NO_BACKUP].contains(&self.status.code)
    }

    /// Returns the repository's message if there is one, because it is more specific than the stanza's.
    pub(super) fn status_message(&self) -> Option<&str> {
        let mut statuses = self.repo.iter().map(|repository| &repository.status).chain([&self.status]);
        statuses.find_map(|status| status.message.as_deref())
    }
}

#[derive(Deserialize)]
struct Repository {
    status: Status,
}

#[derive(Deserialize)]
struct Status {
    code: u32,
    message: Option<String>,
}

#[derive(Deserialize)]
pub(super) struct Backup {
    pub(super) label: String,
    #[serde(rename = "type")]
    pub(super) kind: String,
    pub(super) timestamp: Period,
    pub(super) info: Sizes,
    /// Whether the backup has page checksum errors. Older versions omit it.
    pub(super) error: Option<bool>,
    pub(super) database: Option<Database>,
}

/// The start and the end of a backup, as Unix time.
#[derive(Deserialize)]
pub(super) struct Period {
    pub(super) start: u64,
    pub(super) stop: u64,
}

#[derive(Deserialize)]
pub(super) struct Sizes {
    pub(super) size: u64,
    pub(super) repository: StoredSizes,
}

/// Some backups have only one of the two fields.
#[derive(Deserialize)]
pub(super) struct StoredSizes {
    pub(super) delta: Option<u64>,
    pub(super) size: Option<u64>,
}
