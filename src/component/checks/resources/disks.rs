//! The finding about the space on the WAL disk, and about the inodes and the mount mode of all the database's disks.

use std::collections::BTreeMap;

use super::literal;
use crate::cluster::NodeName;
use crate::health::{Answers, DatabaseDisk, Finding, Level, Probe, WAL_DISK, WalSize, size};
use crate::message::{Message, msg};

/// An archiver or a slot that works normally can be this far behind.
const NORMAL_RETENTION: u64 = 32 << 20;

fn disks(probe: &Probe) -> impl Iterator<Item = &DatabaseDisk> {
    probe.file_systems.iter().filter_map(|disks| disks.ok()).flatten()
}

/// Returns the file system of each node's WAL.
pub fn wal_disks(answers: &Answers<'_>) -> BTreeMap<NodeName, DatabaseDisk> {
    let of_wal = |probe| disks(probe).find(|disk| disk.wal.is_some()).cloned();
    answers.iter().filter_map(|(node, probe)| Some(((*node).clone(), of_wal(*probe)?))).collect()
}

pub(super) fn findings(leader: Option<&NodeName>, answers: &Answers<'_>) -> Vec<Finding> {
    let (mut findings, mut sizes) = (Vec::new(), Vec::new());
    for (node, probe) in answers {
        for disk in disks(probe) {
            let path = &disk.path;
            if disk.is_read_only {
                let level = if leader == Some(*node) { Level::Down } else { Level::Degraded };
                let finding =
                    Finding::degraded(WAL_DISK, node, msg!("the file system of {path} on {node} is read-only"));
                findings.push(Finding { level, ..finding }.remedy(msg!(
                    "Look for disk errors with `journalctl -k` on {node}. Repair the file system, and mount it for writing."
                )));
            }
            if disk.inodes.is_short() {
                let (free, total) = (disk.inodes.free, disk.inodes.total);
                let text = msg!("the file system of {path} on {node} has only {free} of {total} inodes free");
                findings.push(Finding::degraded(WAL_DISK, node, text).remedy(msg!(
                    "Delete unneeded small files on that file system, or enlarge it. PostgreSQL stops when it cannot create a file."
                )));
            }
            if let Some(wal) = disk.wal {
                sizes.push(msg!("{size} on {node}", size = size(wal.bytes)));
                findings.extend(disk.space.is_short().then(|| shortage(node, probe, disk, wal)));
            }
        }
    }
    if findings.is_empty() && !sizes.is_empty() {
        findings.push(Finding::ok(WAL_DISK, "cluster", msg!("size of the WAL: {sizes}", sizes = Message::list(sizes))));
    }
    findings
}

/// Describes a WAL disk that is almost full, and what uses its space.
fn shortage(node: &NodeName, probe: &Probe, disk: &DatabaseDisk, wal: WalSize) -> Finding {
    let mut text = vec![msg!(
        "the WAL disk of {node} has only {free} of {total} free, and {path} has {wal} of WAL",
        free = size(disk.space.free),
        total = size(disk.space.total),
        path = disk.path,
        wal = size(wal.bytes)
    )];
    let mut remedy = Vec::new();
    let is_cause = |bytes: u64| bytes > NORMAL_RETENTION && bytes > wal.bytes / 4;
    if is_cause(wal.unarchived) {
        text.push(msg!("{size} of it is not archived yet", size = size(wal.unarchived)));
        remedy.push(msg!("Repair WAL archiving; `quorate logs patroni` shows the archiver's errors."));
    }
    let slot = probe.database().and_then(|database| database.resources.as_ref()?.oldest_slot.as_ref());
    if let Some(slot) = slot.filter(|slot| is_cause(slot.bytes)) {
        text.push(msg!("the replication slot {name} retains {size} of it", name = slot.name, size = size(slot.bytes)));
        remedy.push(msg!(
            "Let the slot's client catch up, or run `SELECT pg_drop_replication_slot({quoted})` on {node}.",
            quoted = literal(&slot.name)
        ));
    }
    if wal.bytes < disk.space.total.saturating_sub(disk.space.free) / 2 {
        remedy.push(msg!("Other files use most of the disk: delete those that are not needed, or enlarge the disk."));
    } else if remedy.is_empty() {
        remedy.push(msg!("Enlarge the disk, or lower `max_wal_size` and `wal_keep_size` in the inventory."));
    }
    remedy.push(msg!("Never delete files in pg_wal."));
    Finding::degraded(WAL_DISK, node, Message::clauses(text)).remedy(Message::sentences(remedy))
}
