//! The action that reboots one host: checks the cluster, moves the leaders and the VIP away, installs updates, reboots, and verifies.
//!
//! A service that is stopped here has a timer on its host that starts it again, so an interrupted run leaves nothing stopped.

use std::time::Duration;

use super::boot;
use super::record::{self, States};
use crate::apply::call;
use crate::apply::database::{server, sql, switchover};
use crate::apply::error::ApplyError;
use crate::apply::install::os_update;
use crate::apply::members::membership;
use crate::apply::poll::{Attempt, Pace, ensure_hosts_held, poll};
use crate::apply::run::Run;
use crate::apply::service::{self, STOP_LIMIT};
use crate::apply::step::step;
use crate::apply::wait::{health, state};
use crate::cluster::{ComponentName, NodeName, NodeRole};
use crate::component::checks::startup;
use crate::host::{Command, Host};
use crate::message::msg;
use crate::observe::{Observation, ObserveError, VipWrite, observe};
use crate::plan::{self, Action, Operation, Reboot, RebootRequest, Summary};
use crate::protocol::UnitAction;

/// How long the services may take to become healthy, apart from the replay of WAL. It exceeds the timer of a suspended service.
pub(super) const RECOVERY_SECONDS: u64 = 180;

/// How long a check may keep refusing the next host, and how long the replicas may lag without catching up.
const PATIENCE: Duration = Duration::from_secs(120);

/// How long the leader may take to replace a synchronous standby that has stopped.
const STANDBY_LIMIT: Duration = Duration::from_secs(15);

/// Reboots a host.
pub(crate) async fn reboot(
    run: &Run<'_>,
    action: &Action,
    node: &NodeName,
    request: &RebootRequest,
) -> Result<(), ApplyError> {
    let host = run.host(node)?;
    check_programs(run, host).await?;
    States::of_all(run.fleet).await?.save(run, request, None).await?;
    Box::pin(move_duties(run, host, request)).await?;
    if Box::pin(os_update::update(run, host, request.update)).await? {
        // The update may have taken long, or damaged a service.
        check_programs(run, host).await?;
        Box::pin(move_duties(run, host, request)).await?;
    }
    let check = Command::new("check-sshd", msg!("checking that sshd can start"), include_str!("check-sshd.sh"));
    step(run.events, host, check).await?;
    let states = States::of_all(run.fleet).await?;
    let before = states.0.get(node).ok_or_else(|| ApplyError::not_connected(node))?;
    states.save(run, request, Some(node)).await?;
    Box::pin(shut_down(run, host)).await?;
    boot::wait(run, host, &before.boot_id, request.timeout_seconds).await?;
    Box::pin(verify(run, action)).await
}

/// Fails if a service of the host keeps running only because it was started before its program broke.
async fn check_programs(run: &Run<'_>, host: &Host) -> Result<(), ApplyError> {
    if run.context.ignored.contains(startup::REFUSAL) {
        return Ok(());
    }
    let services = run.observation.desired.nodes.get(&host.name).into_iter().flat_map(|node| &node.services);
    let title = msg!("checking that the services would start again");
    let check = Command::new("check-programs", title, include_str!("check-programs.sh"));
    step(run.events, host, check.args(services.map(|service| service.unit.as_str()))).await.map(drop)
}

/// Waits until the cluster is healthy and the replicas have caught up. After the last action, it removes the record of the reboot.
pub(crate) async fn verify(run: &Run<'_>, action: &Action) -> Result<(), ApplyError> {
    health::all_members_recovered(run, RECOVERY_SECONDS).await?;
    wait_for_replay(run).await?;
    health::all_checks_pass(run).await?;
    if run.observation.plan.actions.last() == Some(action) { record::remove(run).await } else { Ok(()) }
}

/// Waits for as long as the lag of the replicas shrinks. A replica counts as healthy as soon as it streams.
pub(super) async fn wait_for_replay(run: &Run<'_>) -> Result<(), ApplyError> {
    let until = msg!("the replicas to catch up");
    let mut smallest_lag = u64::MAX;
    let last = poll(PATIENCE, Pace::Millis(1000), async |timer| {
        let current = state::query(run).await;
        let mut missing = plan::lagging_replicas(run.context.cluster, &current);
        missing.retain(|finding| !run.context.ignored.contains(finding.id));
        ensure_hosts_held(run.fleet, &until)?;
        let lag = current.lag.values().copied().fold(0, u64::saturating_add);
        if lag < smallest_lag {
            smallest_lag = lag;
            timer.reset();
        }
        if timer.report_due(boot::REPORT) {
            timer.report(run.events, &until, &missing);
        }
        Ok(Attempt::done_if(missing.is_empty(), missing))
    });
    let missing = last.await?;
    if missing.is_empty() {
        return Ok(());
    }
    Err(ApplyError::Gate { until, seconds: PATIENCE.as_secs(), missing, journal: String::new() })
}

/// Plans the reboot of one host for the current state of the cluster, and waits until no check refuses it.
async fn plan_again(run: &Run<'_>, node: &NodeName, request: &RebootRequest) -> Result<Observation, ApplyError> {
    let request = RebootRequest { nodes: [node.clone()].into(), ..request.clone() };
    let operation = Operation::Reboot(Reboot { request, ..Reboot::default() });
    let until = msg!("the cluster to be ready for the reboot of {node}");
    let last = poll(PATIENCE, Pace::Millis(2000), async |timer| {
        let observed = Box::pin(observe(run.context, run.fleet, run.events, VipWrite::Tested)).await;
        match observed.and_then(|mut now| now.turn_to(run.context, &operation).map(|()| now)) {
            Ok(now) => Ok(Attempt::Done(Ok(now))),
            Err(ObserveError::Refused(missing)) => {
                if timer.report_due(boot::REPORT) {
                    timer.report(run.events, &until, &missing);
                }
                Ok(Attempt::Pending(Err(missing)))
            }
            // The exit code of this error would say that nothing was changed.
            Err(ObserveError::Hosts(errors)) => {
                Err(errors.into_iter().next().map_or_else(|| ApplyError::not_connected(node), ApplyError::Lost))
            }
            Err(error) => Err(error.into()),
        }
    });
    let seconds = PATIENCE.as_secs();
    last.await?.map_err(|missing| ApplyError::Gate { until, seconds, missing, journal: String::new() })
}

/// Checks that the cluster tolerates the loss of a host, and moves the PostgreSQL leader, the leader of the DCS and the VIP away from it.
async fn move_duties(run: &Run<'_>, host: &Host, request: &RebootRequest) -> Result<(), ApplyError> {
    let node = &host.name;
    let now = plan_again(run, node, request).await?;
    let (needed, approved) = (Summary::of(&now.plan.actions), Summary::of(&run.observation.plan.actions));
    if needed.impact > approved.impact || needed.switchovers > approved.switchovers {
        return Err(ApplyError::Moved(msg!(
            "the cluster has changed, and the reboot of {node} would now affect clients more than the approved plan does"
        )));
    }
    let run = &Run { observation: &now, ..*run };
    // The plan has its own action for the switchover, so this is needed only after a failover.
    if let Some(action) = now.plan.actions.iter().find(|action| action.switchover().is_some()) {
        switchover::switchover(run, action, node, None).await?;
    }
    if now.cluster_state.voters.leader.as_ref() == Some(node) {
        membership::transfer_leadership(run, node).await?;
    }
    if now.cluster_state.vip_holder.as_ref() != Some(node) || run.context.cluster.vip_candidates().count() < 2 {
        return Ok(());
    }
    let control = |action| service::control(NodeRole::VipCandidate.component(), action);
    call::perform(run.events, host, control(UnitAction::Suspend)).await?;
    let moved = health::vip_moved(run).await;
    // With `nopreempt`, the host takes the VIP back only if no other host has it.
    let resumed = call::perform(run.events, host, control(UnitAction::Resume)).await;
    moved.and(resumed)
}

/// Stops the replica and reboots. Starts the replica again if the host does not reboot.
async fn shut_down(run: &Run<'_>, host: &Host) -> Result<(), ApplyError> {
    if !run.context.cluster.has_role(&host.name, NodeRole::Database) {
        return boot::request(run, host).await;
    }
    // The checkpoint shortens the shutdown, and a failure only makes it slower.
    let _ = sql::checkpoint(run, &host.name).await;
    let leader = health::current_leader(run).await?;
    if leader == host.name {
        return Err(ApplyError::Moved(msg!(
            "{node} has become the leader, and the approved plan does not include restarting the leader",
            node = leader
        )));
    }
    let control = |action| service::control(ComponentName::Patroni, action).timeout(STOP_LIMIT);
    let result = async {
        // Commits wait for a synchronous standby until the leader's Patroni has chosen another one in its HA loop.
        tokio::select! {
            stopped = call::perform(run.events, host, control(UnitAction::Suspend)) => stopped?,
            () = server::keep_waking_patroni(run, Some(&leader)) => {}
        }
        state::wait_for_patroni(run, STANDBY_LIMIT, Some(&leader), |now| !now.synchronous.contains(&host.name)).await?;
        boot::request(run, host).await
    }
    .await;
    if result.is_err() {
        // If this fails too, the host's timer starts Patroni.
        let _ = call::perform(run.events, host, control(UnitAction::Resume)).await;
    }
    result
}
