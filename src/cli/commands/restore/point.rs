//! Resolves the recovery target of `restore` and `extract`, and says how it was understood.

use quorate::apply::ApplyError;
use quorate::backup::BackupError;
use quorate::cluster::Cluster;
use quorate::host::Fleet;
use quorate::message::{msg, plural};
use quorate::observe::{Events, ObserveError};
use quorate::workflow::restore::{Located, Point, Reading, Target, Wish};
use serde_json::json;

use crate::cli::context::Context;
use crate::cli::failure::Failure;
use crate::cli::options::InvalidValue;
use crate::cli::progress;

/// Parses `--before`. The first three IDs belong to no transaction.
pub(crate) fn transaction_id(text: &str) -> Result<u64, InvalidValue> {
    let xid = text.parse::<u64>().ok().filter(|xid| xid % (1 << 32) > 2);
    xid.ok_or_else(|| InvalidValue(msg!("expected the ID of a transaction, as `extract --find` lists it")))
}

/// `unfinished` returns the targets of the work that the command could continue.
pub(crate) fn resolve(
    context: &Context,
    cluster: &Cluster,
    verb: &str,
    wish: &Wish,
    unfinished: impl AsyncFnOnce(&Fleet) -> Result<Vec<Point>, BackupError>,
) -> Result<Point, Failure> {
    let on_hosts = async |events: &Events| -> Result<(Point, Reading), BackupError> {
        let (mut fleet, unreachable) =
            Fleet::connect(cluster).await.map_err(|error| ApplyError::from(ObserveError::from(error)))?;
        if fleet.hosts().next().is_none() {
            return Err(unreachable.into_values().collect::<Vec<_>>().into());
        }
        fleet.leave_out(unreachable);
        let result = async { wish.resolve(cluster, &fleet, events, unfinished(&fleet).await?).await };
        let result = Box::pin(result).await;
        fleet.close().await;
        result
    };
    let (point, reading) = match wish.known() {
        Some(point) => (point, Reading::Given),
        None => progress::follow(context, verb, async |events| Ok(Box::pin(on_hosts(events)).await?))?.0,
    };
    show(context, verb, &point, &reading)?;
    Ok(point)
}

fn show(context: &Context, verb: &str, point: &Point, reading: &Reading) -> Result<(), Failure> {
    let Target::Time(time) = Target::stored(&point.target) else { return Ok(()) };
    match reading {
        Reading::Given => context.remark(msg!("the time is understood as {time}")),
        Reading::Continued => context.remark(msg!("the unfinished work continues with its time {time}")),
        Reading::Commit(Located { committed, lsn, timeline, omitted_commits, .. }) => {
            context.remark(msg!(
                "the transaction was committed at {committed}, at LSN {lsn} in the history of timeline {timeline}"
            ));
            if *omitted_commits > 0 {
                context.warning(plural!(
                    *omitted_commits,
                    "recovery must stop before a step of that transaction which cannot be rolled back, so {count} other commit before its end is left out",
                    "recovery must stop before a step of that transaction which cannot be rolled back, so {count} other commits before its end are left out"
                ));
            }
        }
    }
    if let Some(resolution) = point.resolution.as_ref().filter(|_| context.json) {
        let is_continued = *reading == Reading::Continued;
        let record = json!({"time": time, "timeline": point.timeline, "before_lsn": resolution.limit, "continued": is_continued});
        context.json_lines(verb)?.record("target", &record)?;
    }
    Ok(())
}
