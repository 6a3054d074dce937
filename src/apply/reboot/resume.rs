//! The steps before a rolling reboot is planned. They wait for the host that an interrupted run was rebooting.

use std::time::Duration;

use super::boot;
use super::host::{RECOVERY_SECONDS, wait_for_replay};
use super::record::States;
use crate::apply::error::ApplyError;
use crate::apply::other_runs;
use crate::apply::poll::{Attempt, poll};
use crate::apply::run::Run;
use crate::apply::wait::health;
use crate::cluster::Cluster;
use crate::component::{self, Gate};
use crate::health::Scope;
use crate::host::Fleet;
use crate::message::phrase;
use crate::observe::{Events, Observation, ObserveError, RunContext, VipWrite, observe};
use crate::plan::{Plan, Reboot, RebootRequest};

/// Waits while a host is down because an interrupted run of this request has rebooted it. The caller connects to the hosts afterwards,
/// and reports any that is still unreachable.
pub async fn wait_for_rebooting_host(cluster: &Cluster, events: &Events, request: &RebootRequest) {
    let mut is_first = true;
    let wait = poll(Duration::from_secs(request.timeout_seconds), boot::PACE, async |timer| {
        let (fleet, _unreachable) = Fleet::connect(cluster).await.map_err(ObserveError::from)?;
        let (states, _silent) = States::query(&fleet).await;
        fleet.close().await;
        let Some(node) = states.rebooting(request) else { return Ok(Attempt::Done(())) };
        if std::mem::take(&mut is_first) || timer.report_due(boot::REPORT) {
            timer.report(events, &boot::booted(node), &[]);
        }
        Ok(Attempt::Pending(()))
    });
    let _ = Box::pin(wait).await;
}

/// Finds the hosts that are finished, and the one on which quorate runs. After an interrupted run, it gives the cluster time to
/// recover and observes it again.
pub(crate) async fn complete(
    context: &RunContext<'_>,
    fleet: &Fleet,
    events: &Events,
    observation: &mut Observation,
    request: &RebootRequest,
) -> Result<Reboot, ApplyError> {
    let states = States::of_all(fleet).await.map_err(|error| match error {
        ApplyError::Lost(error) => ObserveError::from(error).into(),
        other => other,
    })?;
    if states.was_interrupted(request) {
        // The record may belong to a run that is still in progress.
        if let Some(locked) = other_runs::lock_holder(fleet).await {
            return Err(locked);
        }
        // With an empty plan, the health check tolerates the faults that the observation lists.
        observation.plan = Plan::default();
        observation.health.retain(|finding| component::finding_kind(finding.id).external);
        let run = Run { context, fleet, events, observation };
        let until = phrase!("the cluster to pass all health checks");
        let gate = Gate::new(until, Scope::Everything, &[], RECOVERY_SECONDS).patient();
        // After a timeout, the preflight checks report the faults.
        if health::wait_without_logs(&run, gate).await.is_ok() {
            let _ = wait_for_replay(&run).await;
        }
        *observation = Box::pin(observe(context, fleet, events, VipWrite::Tested)).await?;
    }
    // The file does not exist on other systems than Linux, and those cannot be nodes.
    let own = std::fs::read_to_string("/proc/sys/kernel/random/boot_id").unwrap_or_default();
    let control_machine = states.0.iter().find(|(_, state)| state.boot_id == own.trim()).map(|(name, _)| name.clone());
    Ok(Reboot { request: request.clone(), finished: states.finished(request), control_machine })
}
