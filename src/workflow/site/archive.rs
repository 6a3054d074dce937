//! Replays the WAL that only the backup repository has, before a site is promoted.

use std::time::Duration;

use super::Site;
use crate::apply::ApplyError;
use crate::apply::poll::{Attempt, Pace, poll};
use crate::apply::step::stop_if_requested;
use crate::health::{Finding, SiteRole, size};
use crate::message::{Message, msg};
use crate::observe::{Event, Transfer};
use crate::protocol::{ArchiveEnd, ArchiveSearch, ArchivedWal, SiteStep};
use crate::workflow::{Remark, task};

/// The promotion stops when the replay has made no progress for this long. A query can block it for 30 s by default.
const STALL_LIMIT: Duration = Duration::from_secs(60);

/// Fails if the repository cannot be read and the promotion `waits` for its WAL.
pub(super) async fn search(site: &Site<'_>, waits: bool) -> Result<ArchiveSearch, ApplyError> {
    if site.context.cluster.backup.is_none() || !site.sites()?.own.is(SiteRole::Standby) {
        return Ok(ArchiveSearch::default());
    }
    let title = msg!("searching the backup repository for later WAL");
    let found: ArchiveSearch = task::query(site.events, site.leader()?, title, &SiteStep::SearchArchive).await?;
    match &found.wal {
        ArchivedWal::Unreadable(error) if waits => {
            Err(refuse(msg!("could not search the backup repository for later WAL: {error}")))
        }
        _ => Ok(found),
    }
}

/// Describes what happens to the WAL in the repository.
pub(super) fn describe(found: &ArchivedWal, waits: bool) -> Option<Remark> {
    Some(match found {
        ArchivedWal::Nothing => return None,
        ArchivedWal::Ahead(end) if waits => Remark::Effect(msg!(
            "The backup repository has {amount} of later WAL, which is replayed first. To promote without it, add `--no-wait`.",
            amount = size(end.bytes)
        )),
        ArchivedWal::Ahead(end) => Remark::Warning(left_behind(end.bytes)),
        ArchivedWal::Diverged(timeline) => Remark::Warning(msg!(
            "the other site was last on timeline {timeline}, which this site cannot follow; to get its data, run `quorate restore --latest --timeline {timeline}` after the promotion"
        )),
        ArchivedWal::Unreadable(error) => Remark::Warning(msg!(
            "could not read the backup repository, so the promotion uses none of its WAL: {error}"
        )),
    })
}

/// Stops a promotion that would give up commits which the repository may have.
pub(super) fn refuse(problem: Message) -> ApplyError {
    task::refuse(Finding::down("change.site", "cluster", problem).remedy(msg!(
        "Correct the cause, and run the command again. To promote the site without the commits that only the backup repository has, add `--no-wait`."
    )))
}

pub(super) fn unmarked(timeline: u32) -> Remark {
    Remark::Warning(msg!(
        "timeline {timeline} in the backup repository is not replayed, because no leader has recorded it; if it came from a failover, its commits are missing; to get them, run `quorate restore --latest --timeline {timeline}` after the promotion"
    ))
}

fn left_behind(bytes: u64) -> Message {
    msg!(
        "{amount} of WAL in the backup repository are not replayed, so the promoted site lacks their commits",
        amount = size(bytes)
    )
}

/// Returns the bytes that remain when the replay has ended or has stopped making progress.
pub(super) async fn replay(site: &Site<'_>, end: &ArchiveEnd) -> Result<u64, ApplyError> {
    let (leader, title) = (site.leader()?, msg!("replaying the WAL in the backup repository"));
    let (step, mut least) = (SiteStep::ReplayArchive { end: end.clone() }, end.bytes);
    let wait = poll(STALL_LIMIT, Pace::Millis(100), async |timer| {
        stop_if_requested(site.events)?;
        let remaining: u64 = task::send(leader, &title, &step).await?;
        if remaining < least {
            least = remaining;
            timer.reset();
        }
        let rate = (end.bytes - least) / timer.elapsed().as_secs().max(1);
        site.events.send(Event::Progress(Transfer {
            host: leader.name.to_string(),
            phase: "replay".to_owned(),
            bytes_done: end.bytes - least,
            bytes_total: Some(end.bytes),
            bytes_per_second: Some(rate),
            remaining_seconds: least.checked_div(rate),
            text: msg!("{amount} of WAL remain", amount = size(least)),
        }));
        Ok(Attempt::done_if(least == 0, least))
    });
    site.events.step(leader.name.as_str(), title.clone(), Box::pin(wait)).await
}
