//! The findings about WAL that is not archived yet, or was dropped.

use std::collections::BTreeMap;

use super::health::told;
use crate::cluster::{Cluster, NodeName};
use crate::health::{Answers, Archive, ArchiveStatus, Backlog, Finding, age, size, trend};
use crate::message::{Message, msg, plural};

/// The id of the finding about WAL archiving.
pub(super) const ARCHIVE: &str = "backup.archive";
/// The id of the finding about WAL that the queue limit has dropped.
pub(super) const DROPPED: &str = "backup.dropped";

/// A backlog whose oldest segment has waited for more seconds than this is a warning.
const LASTING: u64 = 300;
/// A backlog that is younger than this is a burst of writes, from which nothing is extrapolated.
const BURST: u64 = 60;
/// A backlog that fills the disk within this many seconds is a failure. An operator who is paged at night needs that time.
const URGENT: u64 = 2 * 3600;

/// Returns whether the oldest segment has waited long enough for a warning.
pub(super) fn is_lasting(archive: &Archive) -> bool {
    archive.backlog.is_some_and(|backlog| backlog.oldest_seconds > LASTING)
}

/// The end of a backlog that keeps growing, with the time until then in seconds.
enum Forecast {
    DiskFull { seconds: u64, free: u64 },
    Dropped { seconds: u64 },
}

fn forecast(cluster: &Cluster, archive: &Archive) -> Option<Forecast> {
    let backlog = archive.backlog.filter(|backlog| archive.fails_at.is_some() || backlog.oldest_seconds > BURST)?;
    let free = archive.wal_free?;
    let limit = cluster.backup.as_ref()?.archive_queue_max;
    // A backlog above the limit shows that the limit is not in effect, for example because it was not applied yet.
    Some(match limit.and_then(|limit| limit.checked_sub(backlog.bytes())).filter(|remaining| *remaining < free) {
        Some(remaining) => Forecast::Dropped { seconds: backlog.seconds_to_fill(remaining)? },
        None => Forecast::DiskFull { seconds: backlog.seconds_to_fill(free)?, free },
    })
}

/// Returns whether the backlog will fill the disk before a warning about its age could help.
pub(super) fn is_imminent(cluster: &Cluster, archive: &Archive) -> bool {
    matches!(forecast(cluster, archive), Some(Forecast::DiskFull { seconds, .. }) if seconds < 2 * LASTING)
}

/// Returns the backlog for `quorate status`.
pub fn archive_status(cluster: &Cluster, leader: &NodeName, answers: &Answers<'_>) -> Option<ArchiveStatus> {
    let archive = told(answers.get(leader)?)?;
    let backlog = archive.backlog?;
    let replicas = answers.iter().filter(|(node, _)| **node != leader).filter_map(|(_, probe)| told(probe)?.backlog);
    Some(ArchiveStatus {
        failing: archive.fails_at.is_some(),
        segments: backlog.segments,
        bytes: backlog.bytes(),
        oldest_seconds: backlog.oldest_seconds,
        growth_bytes_per_minute: backlog.growth(),
        disk_full_seconds: match forecast(cluster, archive) {
            Some(Forecast::DiskFull { seconds, .. }) => Some(seconds),
            Some(Forecast::Dropped { .. }) | None => None,
        },
        former_leader_segments: replicas.map(|backlog| backlog.segments).sum(),
    })
}

/// Describes the size and the age of a backlog.
pub(super) fn describe(backlog: Backlog) -> Message {
    plural!(
        backlog.segments,
        "{count} WAL segment ({size}) has been waiting to be archived for {age}",
        "{count} WAL segments ({size}) are waiting to be archived, the oldest for {age}",
        size = size(backlog.bytes()),
        age = age(backlog.oldest_seconds)
    )
}

/// Describes the segment at which archiving fails, if it does.
pub(super) fn failure(archive: &Archive) -> Option<Message> {
    archive.fails_at.as_ref().map(|segment| msg!("WAL archiving is failing at segment {segment}"))
}

/// Checks the leader's archiving.
pub(super) fn of_leader(cluster: &Cluster, leader: &NodeName, archive: &Archive) -> Finding {
    let forecast = forecast(cluster, archive);
    let is_urgent = matches!(forecast, Some(Forecast::DiskFull { seconds, .. }) if seconds < URGENT);
    let backlog = archive.backlog.filter(|backlog| backlog.segments > 0);
    if archive.fails_at.is_none() && !is_lasting(archive) && !is_urgent {
        let text = [msg!("WAL archiving is working")].into_iter().chain(backlog.map(describe));
        return Finding::ok(ARCHIVE, "cluster", Message::clauses(text));
    }
    let mut text: Vec<Message> = failure(archive).into_iter().chain(backlog.map(describe)).collect();
    text.extend(backlog.map(|backlog| trend(backlog.growth())));
    text.push(match forecast {
        Some(Forecast::DiskFull { seconds, free }) => msg!(
            "the {free} of free space on {leader} will be used up in about {time}, and PostgreSQL will then stop",
            free = size(free),
            time = age(seconds)
        ),
        Some(Forecast::Dropped { seconds }) => msg!(
            "the backlog will reach `backup.archive_queue_max` in about {time}, and will then be dropped",
            time = age(seconds)
        ),
        None => msg!("unarchived changes cannot be restored from a backup"),
    });
    let remedy = if archive.fails_at.is_some() {
        msg!("Run `quorate backup now` to see the cause. `quorate logs patroni` shows the archiver's errors.")
    } else {
        msg!(
            "If the backlog does not shrink, raise `backup.archive_processes`, use a faster backup repository or network connection, or reduce the write load."
        )
    };
    if !is_urgent {
        return Finding::degraded(ARCHIVE, "cluster", Message::clauses(text)).remedy(remedy);
    }
    let emergency = msg!(
        "If you cannot correct the cause in time, enlarge the disk, or set `backup.archive_queue_max` and run `quorate apply` to drop the unarchived WAL. Never delete files in pg_wal."
    );
    Finding::down(ARCHIVE, "cluster", Message::clauses(text)).remedy(Message::sentences([remedy, emergency]))
}

/// Reports the former leaders that still have unarchived WAL, and the nodes that have dropped WAL.
pub(super) fn of_nodes(leader: &NodeName, archives: &BTreeMap<&NodeName, &Archive>) -> Vec<Finding> {
    let former_leaders = archives.iter().filter(|(node, archive)| **node != leader && is_lasting(archive));
    let unarchived = former_leaders.filter_map(|(node, archive)| {
        let text = msg!("{node} has WAL from its time as the leader: {backlog}", backlog = describe(archive.backlog?));
        let remedy = msg!(
            "The node tries to archive this WAL every two minutes. Run `journalctl -u quorate-backup` on {node} to see the errors. Do not reinitialize or remove the node before its WAL is archived."
        );
        Some(Finding::degraded(ARCHIVE, node, text).naming([node]).remedy(remedy))
    });
    let dropped = archives.iter().filter_map(|(node, archive)| {
        let text = msg!(
            "{node} dropped unarchived WAL {age} ago, because the backlog exceeded `backup.archive_queue_max`; later changes cannot be restored until a new backup has finished",
            age = age(archive.dropped?)
        );
        let remedy = msg!("Correct the cause of the backlog, then run `quorate backup now`.");
        Some(Finding::degraded(DROPPED, node, text).naming([node]).remedy(remedy))
    });
    unarchived.chain(dropped).collect()
}
