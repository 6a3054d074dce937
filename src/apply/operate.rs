//! The phases of an operator's request, such as a switchover. It uses the same lock, history, actions and health checks
//! as `apply`.

use super::database::backlog;
use super::error::ApplyError;
use super::install::upgrade;
use super::rollout::activate;
use super::run::{Outcome, Run};
use super::step::stop_if_requested;
use super::wait::health;
use super::{lock, other_runs, record};
use crate::cluster::ComponentName;
use crate::component::HealthWait;
use crate::health::{Finding, Level, Scope};
use crate::host::Fleet;
use crate::message::phrase;
use crate::observe::probe::{self, Depth};
use crate::observe::{Event, Events, Extent, Observation, RunContext, observe};
use crate::plan::{Operation, Verb, blocking_findings, named_candidate};
use crate::verify;

/// Performs an operation, if the cluster's state permits it and it is approved. The outcome's findings are the problems
/// that remain.
///
/// # Errors
/// [`ApplyError`]: its exit code tells whether anything was changed.
pub async fn operate(
    context: &RunContext<'_>,
    fleet: &mut Fleet,
    events: &Events,
    operation: &Operation,
    approve: impl AsyncFnOnce(&Observation) -> Result<(), ApplyError>,
) -> Result<Outcome, ApplyError> {
    let (operation, observation) = Box::pin(plan_operation(context, fleet, events, operation)).await?;
    if observation.plan.is_empty() {
        return Ok(Outcome::UNCHANGED);
    }
    let perform = async |run: &Run<'_>, run_id: &str| {
        record::in_history(run, run_id, None, activate::run_actions(run, run_id)).await?;
        Ok(Outcome { changed: true, findings: remaining_findings(run).await?, ..Outcome::UNCHANGED })
    };
    approve_and_lock(context, fleet, events, &operation, observation, approve, perform).await
}

/// Observes the cluster and plans an operation. Returns the operation with the facts that it needs from the hosts.
pub(crate) async fn plan_operation(
    context: &RunContext<'_>,
    fleet: &Fleet,
    events: &Events,
    operation: &Operation,
) -> Result<(Operation, Observation), ApplyError> {
    stop_if_requested(events)?;
    events.send(Event::Phase { name: "observe" });
    let mut observation = Box::pin(observe_settled(context, fleet, events, operation)).await?;
    let operation = match operation {
        Operation::Upgrade(asked) => {
            Operation::Upgrade(upgrade::offers(context, fleet, events, &observation, asked).await?)
        }
        // A restart of all nodes excludes the skipped hosts.
        Operation::Restart(named) if named.is_empty() && !fleet.left_out().is_empty() => {
            let connected = context.cluster.database_nodes().filter(|node| fleet.host(&node.name).is_some());
            Operation::Restart(connected.map(|node| node.name.clone()).collect())
        }
        other => other.clone(),
    };
    observation.plan_operation(context, &operation)?;
    Ok((operation, observation))
}

/// Waits for the approval of a plan, takes the cluster lock, and checks that the plan still holds. `perform` receives the id of the run.
pub(crate) async fn approve_and_lock<T>(
    context: &RunContext<'_>,
    fleet: &mut Fleet,
    events: &Events,
    operation: &Operation,
    mut observation: Observation,
    approve: impl AsyncFnOnce(&Observation) -> Result<(), ApplyError>,
    perform: impl AsyncFnOnce(&Run<'_>, &str) -> Result<T, ApplyError>,
) -> Result<T, ApplyError> {
    lock::wait_for_approval(fleet, events, observation.plan.actions.len(), approve(&observation)).await?;
    backlog::drain_before_plan(&Run { context, fleet, events, observation: &observation }).await?;
    lock::with_lock(context.operator, fleet, async |fleet, run_id| {
        other_runs::ensure_none_since(fleet, &observation).await?;
        if !other_runs::is_fresh(&observation) {
            Box::pin(replan(context, fleet, events, operation, &mut observation)).await?;
        }
        Box::pin(perform(&Run { context, fleet, events, observation: &observation }, run_id)).await
    })
    .await
}

/// Observes the cluster, and waits for transient faults to clear.
async fn observe_settled(
    context: &RunContext<'_>,
    fleet: &Fleet,
    events: &Events,
    operation: &Operation,
) -> Result<Observation, ApplyError> {
    let ends_outage = matches!(operation, Operation::Failover(_) | Operation::Recover(_) | Operation::Resume);
    let extent = if ends_outage { Extent::Urgent } else { Extent::Everything };
    let mut observation = observe(context, fleet, events, extent).await?;
    // These operations repair faults that do not clear without intervention.
    let waits = !matches!(
        operation,
        Operation::Remove(_)
            | Operation::RemoveRole(..)
            | Operation::Recover(_)
            | Operation::Failover(_)
            | Operation::Resume
            | Operation::RestoreInPlace(..)
    );
    if waits
        && !blocking_findings(&observation.without_skipped_hosts(context, observation.health.clone(), &[])).is_empty()
    {
        // For example, a replica has just restarted, or Patroni has not chosen a synchronous standby yet.
        health::refresh_after_transient_faults(context, fleet, &mut observation, events).await;
        observation = observe(context, fleet, events, Extent::Everything).await?;
    }
    Ok(observation)
}

/// Plans the operation again, because the approval may have taken long. For example, the node to remove may have become
/// the leader.
async fn replan(
    context: &RunContext<'_>,
    fleet: &Fleet,
    events: &Events,
    operation: &Operation,
    approved: &mut Observation,
) -> Result<(), ApplyError> {
    let mut now = Box::pin(observe_settled(context, fleet, events, operation)).await?;
    let named = |action| named_candidate(context.cluster, &now.cluster_state, action).cloned();
    let operation = match operation {
        Operation::Switchover(None) => &Operation::Switchover(approved.plan.actions.iter().find_map(named)),
        other => other,
    };
    now.plan_operation(context, operation)?;
    if now.plan.is_empty() || !now.plan.is_within(&approved.plan) {
        return Err(ApplyError::changed_since_planning());
    }
    *approved = now;
    Ok(())
}

/// Waits for the cluster to settle after the operation, and returns the problems that remain.
pub(crate) async fn remaining_findings(run: &Run<'_>) -> Result<Vec<Finding>, ApplyError> {
    run.events.send(Event::Phase { name: "verify" });
    let does = |verbs: &[Verb]| run.observation.plan.actions.iter().any(|action| verbs.contains(&action.verb()));
    // After a recovery or a failover, the lost members are still missing, so only the leader is checked.
    let members_lost = does(&[Verb::Recover, Verb::Failover]);
    let settled = if members_lost {
        // The recovered data contains the lease of the lost leader, which must expire first.
        let until = phrase!("a leader to accept writes");
        let writable = HealthWait::new(until, Scope::Everything, &["patroni.leader", "sql.write"], 120);
        health::wait_for(run, writable, ComponentName::Patroni.as_str()).await.map(|()| Vec::new())
    } else {
        health::transient_faults_cleared(run).await
    };
    // Consequences of the operation: maintenance mode, restored data without a backup, a node that has left.
    let expected = |finding: &Finding| match finding.id {
        "patroni.flags" => does(&[Verb::Pause]),
        "backup.last" => does(&[Verb::Restore]),
        _ => does(&[Verb::Leave]),
    };
    // The operation itself succeeded, so a timeout only adds findings to the outcome.
    let findings = match settled {
        Ok(findings) => findings,
        Err(ApplyError::HealthWait { missing, .. }) if members_lost || does(&[Verb::Leave]) => return Ok(missing),
        // The error contains only the faults that were awaited.
        Err(ApplyError::HealthWait { .. }) => {
            let probes = probe::ask(run.context, run.fleet, Depth::Everything).await;
            run.observation.evaluate(run.context, &probes, Scope::Everything)
        }
        Err(error) => return Err(error),
    };
    let findings = verify::fold(run.context.cluster, findings);
    Ok(findings.into_iter().filter(|finding| finding.level != Level::Ok && !expected(finding)).collect())
}
