//! `quorate pool reconnect`.

use super::error::ApplyError;
use super::run::Run;
use super::{lock, record, routing};
use crate::host::Fleet;
use crate::observe::{Event, Events, Extent, RunContext, admit, observe};
use crate::plan::admission::Command;

/// Replaces the server connections of all pools. It takes the cluster lock, because it changes the same setting as a pause.
///
/// # Errors
/// [`ApplyError`] if the cluster is locked, or a process that runs does not obey.
pub async fn reconnect_pools(context: &RunContext<'_>, fleet: &mut Fleet, events: &Events) -> Result<(), ApplyError> {
    events.send(Event::Phase { name: "observe" });
    events.warn(admit(context.cluster, fleet, Command::ReconnectPools).await?);
    let observation = Box::pin(observe(context, fleet, events, Extent::WithoutWrite)).await?;
    lock::with_lock(context.operator, fleet, async |fleet, run_id| {
        let run = Run { context, fleet, events, observation: &observation };
        record::in_history(&run, run_id, None, Box::pin(routing::reconnect(&run))).await
    })
    .await
}
