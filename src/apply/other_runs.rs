//! Detects concurrent and interrupted runs.

use std::time::Duration;

use super::error::ApplyError;
use super::step::{on_all, step};
use crate::host::journal::{self, Record};
use crate::host::{self, Command, Fleet, Holder, Host, HostError};
use crate::message::msg;
use crate::observe::{Events, Observation, ObserveError};

/// How long a service may take to become healthy after an interrupted run has restarted it.
pub(super) const RESTART_GRACE: Duration = Duration::from_secs(15);

/// The maximum age of an observation that is used without being repeated.
const FRESH: Duration = Duration::from_secs(5);

/// Returns the error that names the current holder of the lock, or `None` if the lock is free. Only the first host is
/// checked, because a run locks that one first.
pub(crate) async fn lock_holder(fleet: &Fleet) -> Option<ApplyError> {
    let host = fleet.hosts().next()?;
    let output = host.run(&host::look()).await.ok()?;
    let Holder { who, host: from, since, command, .. } = serde_json::from_slice(&output.stdout).ok()?;
    Some(ApplyError::Locked(HostError::Locked { host: host.name.to_string(), who, from, since, command }))
}

/// Returns whether an observation from before the lock is still usable: it is recent, and shows no unconfirmed change.
pub(super) fn is_fresh(seen: &Observation) -> bool {
    seen.began.elapsed() <= FRESH && seen.states().all(|node| node.undo.is_empty())
}

/// Fails if another run changed the cluster between the observation and the lock.
pub(super) async fn ensure_none_since(fleet: &Fleet, seen: &Observation) -> Result<(), ApplyError> {
    let script =
        "stat -c %s /var/lib/quorate/journal 2>/dev/null; tail -n 200 /var/lib/quorate/journal 2>/dev/null; true";
    let answers =
        fleet.ask_all(|_| Command::new("journal-end", msg!("checking the run history for other runs"), script)).await;
    for (name, answer) in answers {
        let text = answer.map_err(ObserveError::from)?.text();
        // The output is empty if the host has no history.
        let (size, rest) = text.split_once('\n').unwrap_or(("", ""));
        if seen.state(&name).is_some_and(|node| node.journal == size.trim()) {
            continue;
        }
        let last = journal::records(rest).into_iter().rev().find_map(|record| match record {
            Record::Begin { at, who, command, .. } => Some(msg!("{who} started \"quorate {command}\" at {at}")),
            _ => None,
        });
        let who = last.unwrap_or_else(|| msg!("a host rolled back an unconfirmed change of an earlier run"));
        return Err(ApplyError::Stale(msg!("the cluster changed after the plan was made: {cause}", cause = who)));
    }
    Ok(())
}

/// Returns the units on a host whose change an interrupted run left unconfirmed. The timer that ends maintenance mode
/// is left running.
fn unconfirmed(seen: &Observation, host: &Host) -> Vec<String> {
    let units = seen.state(&host.name).into_iter().flat_map(|node| &node.undo);
    units.filter(|unit| *unit != "pause").cloned().collect()
}

/// Stops the rollback timers of an interrupted run, so that they cannot fire during this one. This run confirms or
/// rolls back those changes. The hosts roll back the remaining ones a minute after it ends.
pub(super) async fn stop_rollback_timers(fleet: &Fleet, events: &Events, seen: &Observation) -> Result<(), ApplyError> {
    on_all(fleet, |host| async {
        let units = unconfirmed(seen, host);
        if units.is_empty() {
            return Ok(());
        }
        let script = include_str!("hold-undo.sh");
        let command =
            Command::new("hold-undo", msg!("stopping the rollback timers of an earlier run"), script).args(units);
        step(events, host, command.timeout(Duration::from_secs(60))).await.map(drop)
    })
    .await
}
