//! The conditions for a planned switchover: the leader's WAL is archived, and no long backup is interrupted.

use super::backlog::{describe, failure};
use super::health::good;
use crate::cluster::NodeName;
use crate::health::{Archive, Finding, age};
use crate::message::{Message, msg};

/// The id of the check for the archive backlog.
pub const UNARCHIVED: &str = "change.archive";

/// A backlog of up to this many segments is normal under write load.
const FEW_SEGMENTS: u64 = 4;
/// A segment that has waited for up to this many seconds is normal under write load.
const FEW_SECONDS: u64 = 15;
/// A backup that has been running for up to this many seconds is repeated at little cost.
const SHORT_BACKUP: u64 = 300;

/// Returns whether a restore could need the leader's WAL. Without a backup it cannot, and the archiver fails until the first one begins.
pub fn needs_wal(archive: &Archive) -> bool {
    good(archive).is_some() || archive.notes.contains_key("running")
}

/// Returns the reason why a switchover must wait for the leader's archiver, after it has waited for `waited` seconds.
/// `archive` is `None` if the leader did not respond.
///
/// Under write load the backlog is never empty. It is acceptable at once if it is small and recent. After all segments from before the wait
/// are archived, one of the two is enough: the rest results from a slow repository or a high write rate, and waiting would not reduce it.
pub fn unarchived_wal(leader: &NodeName, archive: Option<&Archive>, waited: u64) -> Option<Finding> {
    let text = match archive.and_then(|archive| Some((archive, archive.backlog?))) {
        None => msg!("could not query the archive backlog of {leader}"),
        Some((archive, backlog)) => {
            let (is_small, is_recent) = (backlog.segments <= FEW_SEGMENTS, backlog.oldest_seconds <= FEW_SECONDS);
            let is_normal = if backlog.oldest_seconds < waited { is_small || is_recent } else { is_small && is_recent };
            if backlog.segments == 0 || (is_normal && archive.fails_at.is_none()) {
                return None;
            }
            Message::clauses([describe(backlog)].into_iter().chain(failure(archive)))
        }
    };
    Some(Finding::down(UNARCHIVED, leader, text).remedy(msg!(
        "Run `quorate backup check` to find the cause. To switch over anyway, add `--ignore change.archive`: {leader} then archives its WAL later, and a restore cannot pass that WAL until it has."
    )))
}

/// Refuses to interrupt a backup that has been running for long.
pub fn long_backup(leader: &NodeName, archive: &Archive) -> Option<Finding> {
    let running = archive.notes.get("running").filter(|running| running.said == leader.as_str())?;
    let is_unfinished = good(archive).is_none_or(|good| running.seconds <= good);
    let seconds = Some(running.seconds).filter(|seconds| is_unfinished && *seconds > SHORT_BACKUP)?;
    let text = msg!(
        "a backup has been running on {leader} for {age}, and a switchover would restart it from the beginning",
        age = age(seconds)
    );
    Some(Finding::down("change.backup", leader, text).remedy(msg!(
        "Wait until `quorate backup list` shows the backup, or add `--ignore change.backup` to interrupt it."
    )))
}
