//! Updates a running service: change it with a rollback timer on the host, run the health check, then confirm or roll
//! back.

use std::time::Duration;

use super::rollback;
use super::update::{Method, Update};
use crate::apply::database::{settings, sql};
use crate::apply::error::ApplyError;
use crate::apply::members::{client, gateway, membership};
use crate::apply::run::Run;
use crate::apply::step::step;
use crate::apply::wait::{health, state};
use crate::apply::{call, routing, service};
use crate::cluster::{ComponentName, NodeName, NodeRole, Version};
use crate::component::routing::{Step, carries_clients};
use crate::component::{self, ChangeKind, etcd};
use crate::host::{self, Call, Host, Mode, UnitChange};
use crate::message::{ToMessage, msg};
use crate::observe::Observation;
use crate::plan::{Action, ActionKind, FileChanges, Impact};
use crate::protocol::{EtcdOperation, UnitAction};

/// The time limit for preparing a version change. The program itself gives up after 4 minutes.
const PREPARATION_LIMIT: Duration = Duration::from_secs(300);
/// The first release of etcd to which a cluster can be downgraded.
const HAS_DOWNGRADES: (u16, u16) = (3, 5);

/// Updates a running service on one node, and rolls the change back if the health check fails.
pub(super) async fn change_node(
    run: &Run<'_>,
    update: &Update<'_>,
    node: &NodeName,
    part: &FileChanges,
) -> Result<(), ApplyError> {
    let host = run.host(node)?;
    if update.method == Method::Restart {
        // A service is restarted only while it is healthy on all nodes.
        health::wait_without_logs(run, update.health_check()).await?;
        if update.component == ComponentName::Etcd {
            membership::update_peer_url(run, node).await?;
        }
    }
    let versions = etcd_versions(run.observation, update, node);
    // An interrupted run may have left a downgrade in progress.
    if versions.is_some_and(|(old, new)| series(new) > series(old) && series(old) >= HAS_DOWNGRADES) {
        end_downgrade(run, host).await?;
    }
    if let Some((title, operation)) = versions.and_then(|(old, new)| etcd::before_version_change(old, new)) {
        let call = Call::new(title.to_message(), client::loopback_request(operation));
        call::perform(run.events, host, call.timeout(PREPARATION_LIMIT)).await?;
    }
    let completes_version_change = restarts_last_voter(run, update);
    let stopped = transfer_duty(run, update, node).await?;
    // After the last member of an upgrade, the cluster version rises, and the previous program would no longer start.
    let stays = completes_version_change && versions.is_some_and(|(old, new)| series(new) > series(old));
    let mut change = UnitChange { stays, ..update.unit_change(run, node, part) };
    let checks_gateway = update.method == Method::Restart && gateway::needs_check(run, update.component);
    if checks_gateway {
        change.undo_after += gateway::RESTART_LIMIT;
    }
    let mut result = apply_change(run, update, host, &change).await;
    let irreversible = result.is_ok() && change.stays;
    if result.is_ok() {
        result = verify_node(run, update, host).await;
    }
    if result.is_ok() && checks_gateway {
        result = gateway::ensure_answers(run, node).await;
    }
    let result = match result {
        Err(error) if !irreversible => Err(rollback::roll_back(run, &[host], &change.unit, update, error).await),
        Ok(()) if !irreversible => step(run.events, host, host::confirm(&change.unit)).await.map(drop),
        result => result,
    };
    if let Some(holder) = stopped {
        // The node must be able to hold the VIP again, whatever the result was.
        call::perform(run.events, host, service::control(holder, UnitAction::Resume)).await?;
        health::wait_without_logs(run, component::of(holder).rollout.gate_after_change(ChangeKind::Restarted)).await?;
    }
    result?;
    if completes_version_change && versions.is_some_and(|(old, new)| series(new) < series(old)) {
        end_downgrade(run, host).await?;
    }
    Ok(())
}

/// Returns the running and the wanted version of an etcd member that restarts.
fn etcd_versions(observation: &Observation, update: &Update<'_>, node: &NodeName) -> Option<(Version, Version)> {
    let running = observation
        .cluster_state
        .voters
        .versions
        .get(node)
        .filter(|_| update.method == Method::Restart && update.component == ComponentName::Etcd)?;
    let programs = &observation.desired.nodes.get(node)?.programs;
    Some((*running, programs.iter().find(|program| program.component == update.component)?.version))
}

const fn series(version: Version) -> (u16, u16) {
    (version.major(), version.minor())
}

async fn end_downgrade(run: &Run<'_>, host: &Host) -> Result<(), ApplyError> {
    let request = client::loopback_request(EtcdOperation::EndDowngrade);
    let call = Call::new(msg!("ensuring that no downgrade of etcd is in progress"), request);
    call::perform(run.events, host, call.timeout(PREPARATION_LIMIT)).await
}

/// Applies a change on one host.
pub(super) async fn apply_change(
    run: &Run<'_>,
    update: &Update<'_>,
    host: &Host,
    change: &UnitChange,
) -> Result<(), ApplyError> {
    let perform = Box::pin(async { step(run.events, host, change.command()).await.map(drop) });
    if change.mode == Mode::Reload {
        routing::around_reload(run, host, update.component, perform).await
    } else {
        perform.await
    }
}

/// Returns whether this is the service's last restart, and no voter is left out. An unreachable one keeps its version.
fn restarts_last_voter(run: &Run<'_>, update: &Update<'_>) -> bool {
    let restarts =
        |other: &&Action| matches!(&other.kind, ActionKind::Restart(change) if change.component == update.component);
    run.observation.plan.actions.iter().rfind(restarts).is_some_and(|last| last.id == update.action_id)
        && !run.fleet.left_out().keys().any(|name| run.context.cluster.has_role(name, NodeRole::Voter))
}

/// Runs the health checks after a change on one host.
async fn verify_node(run: &Run<'_>, update: &Update<'_>, host: &Host) -> Result<(), ApplyError> {
    // The connections between the nodes cannot be checked before the cluster exists.
    let is_new_firewall = update.component.is_firewall() && !run.had_leader();
    if update.method == Method::Write || is_new_firewall {
        return Ok(());
    }
    if update.component == ComponentName::Patroni {
        settings::wait_for_reload(run, &host.name).await?;
        sql::check_hba_rules(run, &host.name).await?;
    }
    if routing::perform(run, host, update.component, Step::TestLogin).await? {
        return Ok(());
    }
    health::wait_for_node(run, update.health_check(), &host.name).await
}

/// Moves etcd's leadership or the VIP away from a node before a service restarts that they depend on. Returns the service that was stopped for that.
async fn transfer_duty(
    run: &Run<'_>,
    update: &Update<'_>,
    node: &NodeName,
) -> Result<Option<ComponentName>, ApplyError> {
    let has_duty = match update.component.role() {
        Some(NodeRole::Voter) => true,
        Some(NodeRole::Proxy) => {
            run.context.cluster.proxy_vip().is_some() && run.context.cluster.has_role(node, NodeRole::VipCandidate)
        }
        _ => false,
    };
    if update.method != Method::Restart || !has_duty {
        return Ok(None);
    }
    let rollout = component::of(update.component).rollout;
    let cluster_state =
        state::wait_for(run, Duration::from_secs(10), |state| rollout.changed_last(state).is_some()).await?;
    if rollout.changed_last(&cluster_state) != Some(node) {
        return Ok(None);
    }
    if update.component == ComponentName::Etcd {
        return membership::transfer_leadership(run, node).await.map(|()| None);
    }
    let mut carriers = component::routing::of_cluster(run.context.cluster);
    let Some((holder, _)) = carriers.find(|(_, routing)| routing.holds_entry_address()) else { return Ok(None) };
    let moves_vip = |one: &Action| one.impact >= Impact::Switchover && one.component().is_some_and(carries_clients);
    if !run.observation.plan.actions.iter().any(moves_vip) {
        let text = msg!("{node} now holds the VIP, and the approved plan does not include moving the VIP");
        return Err(ApplyError::Moved(text));
    }
    call::perform(run.events, run.host(node)?, service::control(holder, UnitAction::Suspend)).await?;
    if let Err(error) = health::vip_moved(run).await {
        // No other node took the VIP, so this node takes it back.
        call::perform(run.events, run.host(node)?, service::control(holder, UnitAction::Resume)).await?;
        return Err(error);
    }
    Ok(Some(holder))
}
