//! What runs before or beside this one have done: who has the lock, whether what was seen still holds, what a dead one has left unconfirmed.

use std::time::Duration;

use super::error::ApplyError;
use super::step::{on_all, step};
use crate::host::journal::{self, Record};
use crate::host::{self, Command, Fleet, Holder, Host, HostError};
use crate::message::msg;
use crate::observe::{Events, Observation, ObserveError};

/// How long a service may take to serve after a run that died has restarted it.
pub(super) const RESTART_GRACE: Duration = Duration::from_secs(15);

/// How old a look may be to be acted upon without another one.
const FRESH: Duration = Duration::from_secs(5);

/// Whoever has the lock now, as the refusal that it would be; `None` if it is free. The first host decides, as for the lock itself.
pub(super) async fn lock_holder(fleet: &Fleet) -> Option<ApplyError> {
    let host = fleet.hosts().next()?;
    let output = host.run(&host::look()).await.ok()?;
    let Holder { who, host: from, since, command, .. } = serde_json::from_slice(&output.stdout).ok()?;
    Some(ApplyError::Locked(HostError::Locked { host: host.name.to_string(), who, from, since, command }))
}

/// Whether what was seen before the lock need not be looked at again: it was just seen, and nothing was left undone.
pub(super) fn is_fresh(seen: &Observation) -> bool {
    seen.began.elapsed() <= FRESH && seen.states().all(|node| node.undo.is_empty())
}

/// Refuses to go on if another run was here between the look and the lock: what was approved is about another cluster.
pub(super) async fn ensure_none_since(fleet: &Fleet, seen: &Observation) -> Result<(), ApplyError> {
    let script =
        "stat -c %s /var/lib/quorate/journal 2>/dev/null; tail -n 200 /var/lib/quorate/journal 2>/dev/null; true";
    let answers =
        fleet.ask_all(|_| Command::new("journal-end", msg!("checking the run history for other runs"), script)).await;
    for (name, answer) in answers {
        let text = answer.map_err(ObserveError::from)?.text();
        // Without a journal there is no first line either.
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

/// The units of a host whose change a run left unconfirmed when it died. Its pause is none of them: that ends by itself until another ends it.
fn unconfirmed(seen: &Observation, host: &Host) -> Vec<String> {
    let units = seen.state(&host.name).into_iter().flat_map(|node| &node.undo);
    units.filter(|unit| *unit != "pause").cloned().collect()
}

/// Changes that a run left unconfirmed when it died are this run's to confirm or to put back: their timers must not fire into it. What it does not
/// come to, the hosts put back a minute after it.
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
