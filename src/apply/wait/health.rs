//! The health checks that steps wait for.

use std::sync::LazyLock;

use super::gate::Check;
use super::{site, state};
use crate::apply::error::ApplyError;
use crate::apply::run::Run;
use crate::cluster::{ComponentName, NodeName};
use crate::component::{self, ClearedBy, HealthWait, Names, patroni};
use crate::health::{Finding, Level, Scope, UnfinishedWorkflow};
use crate::host::Fleet;
use crate::message::{msg, phrase};
use crate::observe::probe::{self, Depth};
use crate::observe::{Events, Observation, RunContext};
use crate::plan::Verb;
use crate::verify;

/// The findings that clear without intervention, such as a replica that is being copied or a route that HAProxy has not checked yet.
static TRANSIENT: LazyLock<Vec<&str>> = LazyLock::new(|| {
    component::finding_kinds().filter(|kind| kind.ends == ClearedBy::ByItself).map(|kind| kind.id).collect()
});

/// Waits until a gate passes. On timeout, the error includes the journal of `unit`.
pub(crate) async fn wait_for(run: &Run<'_>, gate: HealthWait, unit: &str) -> Result<(), ApplyError> {
    wait_ignoring(run, gate, pending_findings(run.observation), unit).await
}

/// Waits until a gate passes, apart from the findings whose ids start with one of `ignored`.
pub(crate) async fn wait_ignoring(
    run: &Run<'_>,
    gate: HealthWait,
    ignored: &[&str],
    unit: &str,
) -> Result<(), ApplyError> {
    Check { ignored, unit, ..between_actions(run.observation, gate) }.wait(run).await.map(drop)
}

/// Waits until a gate passes after a change on `node`.
pub(crate) async fn wait_for_node(run: &Run<'_>, gate: HealthWait, node: &NodeName) -> Result<(), ApplyError> {
    Check { node: Some(node), ..between_actions(run.observation, gate) }.wait(run).await.map(drop)
}

/// Waits until a gate passes, and reads no journal on timeout.
pub(crate) async fn wait_without_logs(run: &Run<'_>, gate: HealthWait) -> Result<(), ApplyError> {
    wait_for(run, gate, "").await
}

fn between_actions(observation: &Observation, gate: HealthWait) -> Check<'_> {
    let (ignored, preexisting) = (pending_findings(observation), tolerated_faults(observation));
    Check { gate, ignored, preexisting, unit: "", wake: gate.scope == Scope::Members, ends_run: false, node: None }
}

/// Returns the findings that cannot be good until the plan has changed the settings: the choice of synchronous standbys.
pub(crate) fn pending_findings(observation: &Observation) -> &'static [&'static str] {
    let changes = &observation.plan.settings.changes;
    if changes.iter().any(|change| change.path.starts_with("synchronous")) { &["patroni.sync"] } else { &[] }
}

/// Returns the findings from before the run if the plan restarts nothing. Such a fault may be unrelated and last for hours.
fn tolerated_faults(observation: &Observation) -> &[Finding] {
    let reloads = observation.plan.actions.iter().all(|action| {
        matches!(
            action.verb(),
            Verb::Sql
                | Verb::Clear
                | Verb::CloseSessions
                | Verb::Write
                | Verb::Reload
                | Verb::Unmanage
                | Verb::CreateExtensions
        )
    });
    if reloads { &observation.health } else { &[] }
}

/// Waits until all Patroni members are healthy.
pub(crate) async fn all_members_healthy(run: &Run<'_>, seconds: u64) -> Result<(), ApplyError> {
    wait_for(run, patroni::all_well(seconds), ComponentName::Patroni.as_str()).await
}

/// Waits until all members are healthy after a restart of PostgreSQL. Time spent replaying WAL does not count toward the limit.
pub(crate) async fn all_members_recovered(run: &Run<'_>, seconds: u64) -> Result<(), ApplyError> {
    wait_for(run, patroni::all_well(seconds).patient(), ComponentName::Patroni.as_str()).await
}

/// Waits until the cluster has a leader. Time spent in crash recovery or replaying WAL does not count toward the limit.
pub(crate) async fn leader_elected(run: &Run<'_>) -> Result<(), ApplyError> {
    let elected = HealthWait::new(phrase!("the cluster to have a leader"), Scope::Leader, &["patroni.leader"], 60);
    wait_for(run, elected.patient(), ComponentName::Patroni.as_str()).await
}

/// Waits until a node holds the VIP, after keepalived has stopped on another one.
pub(crate) async fn vip_moved(run: &Run<'_>) -> Result<(), ApplyError> {
    let moved = HealthWait::new(phrase!("the VIP to move to another node"), Scope::Everything, &["vip.holder"], 20);
    wait_without_logs(run, moved).await
}

/// Returns the current leader, which may differ from the one in the plan. Waits for an election if there is none.
pub(crate) async fn current_leader(run: &Run<'_>) -> Result<NodeName, ApplyError> {
    if let Some(leader) = state::query(run).await.leader {
        return Ok(leader);
    }
    leader_elected(run).await?;
    state::query(run)
        .await
        .leader
        .ok_or_else(|| ApplyError::Bug(msg!("the cluster lost its leader again right after an election")))
}

/// Waits until the transient faults have cleared, and returns all findings.
pub(crate) async fn transient_faults_cleared(run: &Run<'_>) -> Result<Vec<Finding>, ApplyError> {
    let gate = HealthWait::new(phrase!("replication and routing to settle"), Scope::Everything, &TRANSIENT, 60);
    closing(run, Check { gate, ignored: &[], preexisting: &[], unit: "", wake: true, ends_run: true, node: None }).await
}

/// Runs the check whose findings end a run. A standby site gets time to reconnect, but never fails the check.
async fn closing(run: &Run<'_>, check: Check<'_>) -> Result<Vec<Finding>, ApplyError> {
    let findings = check.wait(run).await?;
    if Box::pin(site::has_reconnected(run, &findings)).await? { check.wait(run).await } else { Ok(findings) }
}

/// Waits for the transient faults to clear, and returns the problems that remain, without those that have a listed cause.
pub(crate) async fn remaining_problems(run: &Run<'_>) -> Result<Vec<Finding>, ApplyError> {
    let mut findings = verify::fold(run.context.cluster, transient_faults_cleared(run).await?);
    findings.retain(|finding| finding.level != Level::Ok);
    Ok(findings)
}

/// If the observation has transient faults, waits for them to clear and updates its findings.
pub(crate) async fn refresh_after_transient_faults(
    context: &RunContext<'_>,
    fleet: &Fleet,
    observation: &mut Observation,
    events: &Events,
) {
    let is_transient =
        |finding: &Finding| finding.level != Level::Ok && TRANSIENT.iter().any(|id| finding.id.starts_with(id));
    // A major upgrade keeps a node stopped until the user ends it.
    let is_upgrading = observation.cluster_state.workflow.as_ref().is_some_and(UnfinishedWorkflow::is_upgrade);
    if is_upgrading || !observation.health.iter().any(is_transient) {
        return;
    }
    // After a timeout, the updated findings report the faults.
    let _ = transient_faults_cleared(&Run { context, fleet, events, observation }).await;
    let probes = probe::ask(context, fleet, Depth::Everything).await;
    observation.health = observation.evaluate(context, &probes, Scope::Everything);
}

/// Waits until the cluster passes all health checks at the end of a run, and returns the findings.
pub(crate) async fn all_checks_pass(run: &Run<'_>) -> Result<Vec<Finding>, ApplyError> {
    let observation = run.observation;
    let gate = HealthWait::new(phrase!("the cluster to pass all health checks"), Scope::Everything, &[], 60).patient();
    // A replica that was being copied before the run may need hours more, and HAProxy does not route to it until then.
    let copying = &observation.cluster_state.copying;
    let is_copying = |name: &String| copying.iter().any(|node| node.as_str() == name);
    let about_routes =
        |finding: &Finding| component::finding_kind(finding.id).names == Names::All && !copying.is_empty();
    let caused_by_copy = |finding: &&Finding| {
        (!finding.nodes.is_empty() && finding.nodes.iter().all(is_copying)) || about_routes(finding)
    };
    let mut preexisting = tolerated_faults(observation).to_vec();
    preexisting.extend(observation.health.iter().filter(caused_by_copy).cloned());
    preexisting
        .extend(observation.health.iter().filter(|finding| component::finding_kind(finding.id).external).cloned());
    let unit = ComponentName::Patroni.as_str();
    let check = Check { gate, ignored: &[], preexisting: &preexisting, unit, wake: true, ends_run: true, node: None };
    Ok(verify::fold(run.context.cluster, closing(run, check).await?))
}
