//! The phases of `quorate apply`, in their order.
//!
//! Everything that can fail without affecting clients comes first, on all hosts at once: downloads, builds, packages, and the
//! validation of staged files. Only then are files activated and services restarted, with a health check after each action.

use super::database::{backlog, roles};
use super::error::ApplyError;
use super::install::build::BuildPlan;
use super::install::supply::{self, Supplies};
use super::install::{forecast, prepare};
use super::poll::{Attempt, Pace, poll};
use super::rollout::activate;
use super::run::{Outcome, Run};
use super::step::{on_all, stop_if_requested};
use super::wait::health;
use super::{connections, lock, other_runs, record, routing, service};
use crate::component::checks::sessions;
use crate::component::routing::shares_connections;
use crate::health::{Finding, Level, Verdict};
use crate::host::Fleet;
use crate::observe::{Event, Events, Extent, Observation, RunContext};
use crate::plan::{InventoryValues, applied};

/// Brings a cluster to the state that the inventory describes. `approve` receives the observation and its plan before anything is
/// changed, and may refuse it.
///
/// # Errors
/// [`ApplyError`]: its exit code tells whether anything was changed.
pub async fn apply(
    context: &RunContext<'_>,
    fleet: &mut Fleet,
    events: &Events,
    approve: impl AsyncFnOnce(&Observation) -> Result<(), ApplyError>,
) -> Result<Outcome, ApplyError> {
    Box::pin(apply_stage(context, fleet, events, |_| None, approve)).await
}

/// Runs one stage of a change. See [`Options::read_inventory`] for `read_inventory`.
async fn apply_stage(
    context: &RunContext<'_>,
    fleet: &mut Fleet,
    events: &Events,
    read_inventory: fn(&str) -> Option<InventoryValues>,
    approve: impl AsyncFnOnce(&Observation) -> Result<(), ApplyError>,
) -> Result<Outcome, ApplyError> {
    let approved = observe(context, fleet, events).await?;
    // A change that takes several runs, such as an upgrade through an intermediate version, is planned one part at a time.
    let part = approved.part.clone();
    let context = &RunContext { cluster: part.as_ref().unwrap_or(context.cluster), ..*context };
    check_preconditions(context, fleet, &approved).await?;
    if approved.plan.is_empty() {
        let new = &context.operator.inventory;
        let former = applied(&approved.hosts).map(|applied| &applied.inventory).filter(|former| *former != new);
        let is_edited = former.is_some_and(|former| read_inventory(former) != read_inventory(new));
        // An edit can remove protection without any action.
        if is_edited {
            approve(&approved).await?;
        }
        return Box::pin(verify_unchanged(context, fleet, events, approved, is_edited)).await;
    }
    lock::wait_for_approval(fleet, events, approved.plan.actions.len(), approve(&approved)).await?;
    backlog::drain_before_plan(&Run { context, fleet, events, observation: &approved }).await?;
    lock::with_lock(context.operator, fleet, async |fleet, run_id| {
        let refreshed = revalidate(context, fleet, events, &approved).await?;
        let run = Run { context, fleet, events, observation: refreshed.as_ref().unwrap_or(&approved) };
        let (order, supplies) = fetch(&run).await?;
        let generation = Some(record::next_generation(context, run.observation));
        let (findings, generation) = record::in_history(
            &run,
            run_id,
            generation,
            Box::pin(async {
                if connections::is_first_installation(&run) {
                    Box::pin(connect_new_cluster(&run, run_id)).await?;
                }
                let replanned = install(&run, order, &supplies).await?;
                let run = Run { observation: replanned.as_ref().unwrap_or(run.observation), ..run };
                activate(&run, run_id).await?;
                let findings = verify(&run).await;
                // This run or an interrupted one may have changed a login.
                let reconnected = Box::pin(routing::reconnect(&run)).await;
                let mut findings = findings.and_then(|findings| reconnected.map(|()| findings))?;
                Box::pin(roles::terminate_shut_out_sessions(&run)).await?;
                // Those two steps may have closed the sessions.
                if findings.iter().any(|finding| finding.id == sessions::REVOKED) {
                    findings = Box::pin(health::all_checks_pass(&run)).await?;
                }
                Ok((findings, record::write_generation(&run, run_id).await?))
            }),
        )
        .await?;
        events.send(Event::Judged { findings: findings.clone() });
        let changed = !run.observation.plan.is_empty();
        Ok(Outcome { changed, generation: Some(generation), findings, has_next_stage: approved.detour.is_some() })
    })
    .await
}

/// The options of [`apply_stages`].
#[derive(Debug, Clone, Copy)]
pub struct Options {
    /// Stop after the first stage of a change that has several.
    pub one_stage: bool,
    /// Once the change is complete, delete old passwords and keys from the earlier generations.
    pub forget_old: bool,
    /// Converts the text of an inventory to its values. An inventory with other values is recorded even if its plan is empty.
    pub read_inventory: fn(&str) -> Option<InventoryValues>,
}

/// Repeats [`apply`] until a change with several stages is complete, or its next stage needs a host that was skipped.
pub async fn apply_stages(
    context: &RunContext<'_>,
    fleet: &mut Fleet,
    events: &Events,
    options: Options,
    approve: impl AsyncFn(&Observation) -> Result<(), ApplyError>,
) -> Result<Outcome, ApplyError> {
    loop {
        let outcome = Box::pin(apply_stage(context, fleet, events, options.read_inventory, &approve)).await?;
        if options.one_stage || !outcome.has_next_stage || !outcome.changed {
            if options.forget_old && outcome.is_complete() {
                record::forget_old(context.operator, fleet, events).await?;
            }
            return Ok(outcome);
        }
    }
}

/// Queries the hosts and computes the plan.
async fn observe(context: &RunContext<'_>, fleet: &Fleet, events: &Events) -> Result<Observation, ApplyError> {
    // A signal may have arrived during the previous part of the change.
    stop_if_requested(events)?;
    events.send(Event::Phase { name: "observe" });
    observe_after_restarts(context, fleet, events, None).await
}

/// Observes the cluster. A service that an interrupted run has just restarted looks faulty, so it gets some time to start.
/// `approved` is the observation from before the lock was taken; without it, this run does not hold the lock yet.
async fn observe_after_restarts(
    context: &RunContext<'_>,
    fleet: &Fleet,
    events: &Events,
    approved: Option<&Observation>,
) -> Result<Observation, ApplyError> {
    poll(other_runs::RESTART_GRACE, Pace::Millis(2000), async |_| {
        let observation = match approved {
            Some(approved) => Box::pin(forecast::refresh(context, fleet, events, approved)).await?,
            None => Box::pin(forecast::preview(context, fleet, events, Extent::Everything)).await?,
        };
        let cluster = observation.part.as_ref().unwrap_or(context.cluster);
        let refused = observation.permitted(&RunContext { cluster, ..*context }).is_err();
        if !refused || observation.states().all(|node| node.undo.is_empty()) {
            return Ok(Attempt::Done(observation));
        }
        // The unconfirmed change may belong to a run that is still in progress.
        if approved.is_none()
            && let Some(locked) = other_runs::lock_holder(fleet).await
        {
            return Err(locked);
        }
        Ok(Attempt::Pending(observation))
    })
    .await
}

/// Fails if the offline bundle lacks something that the plan needs, or a preflight check refuses the plan.
async fn check_preconditions(
    context: &RunContext<'_>,
    fleet: &Fleet,
    observation: &Observation,
) -> Result<(), ApplyError> {
    supply::check_bundle(context, observation)?;
    match observation.permitted(context) {
        Ok(()) => Ok(()),
        // A service that another run is restarting looks faulty, so that run is reported instead.
        Err(refused) => Err(other_runs::lock_holder(fleet).await.unwrap_or_else(|| refused.into())),
    }
}

/// Checks under the lock that the approved plan is still valid. Returns a new observation if the approved one is too old.
async fn revalidate(
    context: &RunContext<'_>,
    fleet: &Fleet,
    events: &Events,
    approved: &Observation,
) -> Result<Option<Observation>, ApplyError> {
    other_runs::ensure_none_since(fleet, approved).await?;
    if other_runs::is_fresh(approved) {
        return Ok(None);
    }
    other_runs::stop_rollback_timers(fleet, events, approved).await?;
    let current = observe_after_restarts(context, fleet, events, Some(approved)).await?;
    current.permitted(context)?;
    if !current.plan.is_within(&approved.plan) {
        return Err(ApplyError::changed_since_planning());
    }
    Ok(Some(current))
}

/// Collects programs, sources and packages from the cache, the network or the offline bundle. No host is changed.
async fn fetch<'a>(run: &Run<'a>) -> Result<(BuildPlan<'a>, Supplies), ApplyError> {
    run.events.send(Event::Phase { name: "fetch" });
    Ok((prepare::fetch_programs(run).await?, supply::supplies(run).await?))
}

/// Opens the firewalls of a new cluster ahead of their actions, and tests the connections, so that no build is wasted.
async fn connect_new_cluster(run: &Run<'_>, run_id: &str) -> Result<(), ApplyError> {
    open_firewalls(run, run_id).await?;
    connections::require(run).await
}

/// Performs the actions that open a firewall ahead of their place in the plan.
pub(crate) async fn open_firewalls(run: &Run<'_>, run_id: &str) -> Result<(), ApplyError> {
    on_all(run.fleet, |host| async {
        for action in connections::openings(run) {
            if let Some(part) = action.parts().get(&host.name) {
                prepare::stage_early(run, host, part).await?;
                activate::reload_early(run, run_id, action).await?;
            }
        }
        Ok(())
    })
    .await
}

/// Installs packages and programs, then stages and validates the files. Returns a new observation if a package was installed in
/// another version than the plan assumed.
async fn install(run: &Run<'_>, order: BuildPlan<'_>, supplies: &Supplies) -> Result<Option<Observation>, ApplyError> {
    run.events.send(Event::Phase { name: "install" });
    let programs = prepare::packages_and_programs(run, supplies, order).await?;
    let replanned =
        Box::pin(forecast::with_installed_versions(run.context, run.fleet, run.events, run.observation)).await?;
    prepare::hosts(&Run { observation: replanned.as_ref().unwrap_or(run.observation), ..*run }, &programs).await?;
    Ok(replanned)
}

/// Performs the actions that affect running services. After a failure, it deletes the staged files that were not activated.
async fn activate(run: &Run<'_>, run_id: &str) -> Result<(), ApplyError> {
    let result = activate::run_actions(run, run_id).await;
    if result.is_err() {
        let _ = on_all(run.fleet, |host| service::discard_staged_files(run, host)).await;
    }
    result
}

/// Waits until the cluster passes all health checks.
async fn verify(run: &Run<'_>) -> Result<Vec<Finding>, ApplyError> {
    run.events.send(Event::Phase { name: "verify" });
    health::all_checks_pass(run).await
}

/// Verifies a cluster that needs no change. Records a generation if an earlier run was interrupted after its last change, or if the
/// inventory `is_edited` in values that need no action.
async fn verify_unchanged(
    context: &RunContext<'_>,
    fleet: &mut Fleet,
    events: &Events,
    mut observation: Observation,
    is_edited: bool,
) -> Result<Outcome, ApplyError> {
    events.send(Event::Phase { name: "verify" });
    health::refresh_after_transient_faults(context, fleet, &mut observation, events).await;
    let findings = observation.findings(context);
    events.send(Event::Judged { findings: findings.clone() });
    let mut generation = None;
    let records = Verdict::of(&findings).level() == Level::Ok && (is_edited || !observation.is_recorded());
    // An interrupted run may have changed a login.
    let reconnects = shares_connections(context.cluster) && !observation.is_recorded();
    if records || reconnects {
        let recorded = lock::with_lock(context.operator, fleet, async |fleet, run_id| {
            other_runs::ensure_none_since(fleet, &observation).await?;
            let run = Run { context, fleet, events, observation: &observation };
            Box::pin(routing::reconnect(&run)).await?;
            if !records {
                return Ok(None);
            }
            let next = Some(record::next_generation(context, &observation));
            record::in_history(&run, run_id, next, record::write_generation(&run, run_id)).await.map(Some)
        });
        generation = recorded.await?;
    }
    Ok(Outcome { changed: false, generation, findings, has_next_stage: observation.detour.is_some() })
}
