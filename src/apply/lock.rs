//! Asks for approval and takes the cluster lock.

use std::time::Duration;

use tokio::time::Instant;

use super::error::ApplyError;
use super::run;
use crate::host::{Command, Fleet, Holder, HostError, random_hex};
use crate::message::msg;
use crate::observe::{Event, Events, ObserveError, Operator, millis};

/// How often an idle SSH connection is used while the user reads the plan.
const KEEPALIVE: Duration = Duration::from_secs(20);

/// Waits for the approval of a plan with that many actions, and keeps the SSH connections alive meanwhile.
pub(super) async fn wait_for_approval(
    fleet: &Fleet,
    events: &Events,
    actions: usize,
    approval: impl Future<Output = Result<(), ApplyError>>,
) -> Result<(), ApplyError> {
    let asked = Instant::now();
    tokio::select! {
        approved = approval => approved?,
        () = stay_connected(fleet) => {}
    }
    events.send(Event::Approved { actions, ms: millis(asked.elapsed()) });
    Ok(())
}

/// Runs `work` under the cluster lock, and passes it the id of this run. The lock is released whatever the result is.
pub(super) async fn with_lock<T>(
    operator: &Operator,
    fleet: &mut Fleet,
    work: impl AsyncFnOnce(&Fleet, &str) -> Result<T, ApplyError>,
) -> Result<T, ApplyError> {
    let run_id = random_hex::<4>().map_err(ObserveError::from)?;
    let Operator { user, machine, command, .. } = operator;
    let holder = Holder::new(&run_id, user, machine, &run::now(), command).map_err(ObserveError::from)?;
    fleet.lock(&holder).await.map_err(|error| match error {
        HostError::Locked { .. } | HostError::LockedByUnknown { .. } => ApplyError::Locked(error),
        other => ObserveError::from(other).into(),
    })?;
    let result = Box::pin(work(fleet, &holder.run)).await;
    fleet.unlock().await;
    result
}

/// Keeps the SSH connections in use. It never returns.
async fn stay_connected(fleet: &Fleet) {
    loop {
        tokio::time::sleep(KEEPALIVE).await;
        fleet.ask_all(|_| Command::new("stay-connected", msg!("keeping the SSH connection alive"), "true")).await;
    }
}
