//! The part of the survey about the WAL directory and the tablespace locations.

use crate::health::{Disk, Storage, StorageContent, StorageDirectory};

/// It reads the variables `storage_directories` and `storage_wal`.
pub(super) const SCRIPT: &str = include_str!("storage.sh");

/// Returns the file system of each directory.
pub(super) fn disks(lines: &str) -> impl Iterator<Item = (String, Disk)> {
    lines.lines().filter_map(|line| super::survey::disk(line.splitn(4, ' ').nth(3)?))
}

/// Reads the sections of the script.
pub(super) fn parse<'a>(text: &impl Fn(&str) -> &'a str) -> Storage {
    let path = |name: &str| Some(text(name).trim().to_owned()).filter(|path| !path.is_empty());
    let wal_disk = disks(text("storage")).find(|(directory, _)| directory == text("storage_wal_dir"));
    Storage {
        directories: text("storage").lines().filter_map(directory).collect(),
        wal: path("storage_wal"),
        applied_wal_dir: path("storage_applied"),
        wal_disk: wal_disk.or_else(|| super::survey::disk(text("storage_wal_disk").trim())).map(|(_, disk)| disk),
    }
}

/// Reads `/srv/wal - empty 900 950 1000 4096 /srv/wal`.
fn directory(line: &str) -> Option<(String, StorageDirectory)> {
    let mut words = line.split(' ');
    let mount_point = words.next()?.to_owned();
    let unmounted = Some(words.next()?).filter(|word| *word != "-").map(str::to_owned);
    let content = match words.next()? {
        "empty" => StorageContent::Empty,
        "database" => StorageContent::Database,
        "foreign" => StorageContent::Foreign,
        "no_directory" => StorageContent::NoDirectory,
        _ => return None,
    };
    Some((words.next_back()?.to_owned(), StorageDirectory { mount_point, unmounted, content }))
}
