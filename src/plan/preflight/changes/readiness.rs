//! Refuses a restart or a switchover that would expose a fault which open sessions hide, or interrupt a long backup.

mod next_event;

use crate::cluster::{Cluster, NodeName};
use crate::component::{pgbackrest, postgresql};
use crate::health::{ClusterState, Database, Finding};
use crate::message::{Message, ToMessage, msg};
use crate::plan::{Action, Origin, Plan, Switchover, Verb, routing};

/// Returns the refusals for a plan.
pub(super) fn refusals(cluster: &Cluster, plan: &Plan, state: &ClusterState) -> Vec<Finding> {
    let pooled = routing::refusal(plan, state).into_iter().collect();
    [of_leader(cluster, plan, state), next_event::refusals(cluster, plan, state), pooled].concat()
}

/// Returns the refusals that follow from the leader's roles, extensions and backups.
fn of_leader(cluster: &Cluster, plan: &Plan, state: &ClusterState) -> Vec<Finding> {
    let Some(leader) = state.leader.as_ref().and_then(|leader| state.databases.get(leader)) else { return Vec::new() };
    let has = |verb| plan.actions.iter().any(|action| action.verb() == verb);
    let failures: Vec<Message> = if has(Verb::Sql) {
        // The plan repairs the roles first.
        Vec::new()
    } else if has(Verb::Switchover) {
        postgresql::login_failures(cluster, leader).into_values().take(10).collect()
    } else if has(Verb::RestartDatabase) || has(Verb::Reinit) || has(Verb::Reboot) {
        postgresql::replication_failure(cluster, leader).into_iter().collect()
    } else {
        Vec::new()
    };
    let roles = (!failures.is_empty()).then(|| {
        let text = msg!(
            "sessions could not reconnect after this operation: {failures}",
            failures = Message::clauses(failures)
        );
        Finding::down("change.roles", "cluster", text)
            .remedy(msg!("Run `quorate apply` first to repair the roles and databases."))
    });
    let switchovers = plan.actions.iter().filter_map(Action::switchover);
    let extensions = switchovers.flat_map(|switchover| candidates(cluster, switchover)).filter_map(|name| {
        let node = state.databases.get(name)?;
        let missing = if plan.nodes.get(name).is_some_and(|lacks| !lacks.packages.is_empty()) {
            postgresql::lost_after_installation(cluster, name, node, leader)
        } else {
            postgresql::lost_by_promotion(name, node, leader)
        };
        let finding = || Finding::down("change.extensions", name, Message::clauses(missing.clone()));
        (!missing.is_empty()).then(|| finding().remedy(postgresql::INSTALL_EXTENSION.to_message()))
    });
    let copied = plan.actions.iter().filter(|action| action.verb() == Verb::Reinit).filter_map(Action::node);
    let libraries = copied.filter_map(|name| {
        let missing = postgresql::lost_by_copy(name, state.databases.get(name)?, leader)?;
        Some(Finding::down("change.extensions", name, missing).remedy(postgresql::INSTALL_EXTENSION.to_message()))
    });
    let from = plan.actions.iter().find_map(Action::switchover).map(|switchover| &switchover.from);
    let backup = from.and_then(|from| pgbackrest::long_backup(from, &leader.archive));
    let slots = lost_slots(cluster, plan, state, leader);
    roles.into_iter().chain(extensions).chain(libraries).chain(backup).chain(slots).collect()
}

/// Refuses a switchover of `apply` that would wait in vain for the copy of a slot. An operator's request has its own checks.
fn lost_slots(cluster: &Cluster, plan: &Plan, state: &ClusterState, leader: &Database) -> Vec<Finding> {
    let mut actions = plan.actions.iter().filter(|action| action.origin != Origin::Operator);
    let Some(switchover) = actions.find_map(Action::switchover) else { return Vec::new() };
    let nodes: Vec<&NodeName> = candidates(cluster, switchover).collect();
    let mut slots = postgresql::undeclared_slots(cluster, leader);
    slots.retain(|slot| {
        !slot.will_be_copied()
            && !nodes.iter().filter_map(|name| state.databases.get(*name)).any(|one| slot.is_copied_to(one))
    });
    slots.iter().map(|slot| slot.loss(&nodes, |text| Finding::down("change.slot_sync", "cluster", text))).collect()
}

/// Returns the nodes that a switchover may promote. If it names none, the choice is made when it starts.
fn candidates<'a>(cluster: &'a Cluster, switchover: &'a Switchover) -> impl Iterator<Item = &'a NodeName> {
    let eligible = cluster.database_nodes().filter(|node| !node.tags.nofailover).map(|node| &node.name);
    eligible.filter(|name| switchover.from != **name && switchover.to.as_ref().is_none_or(|to| to == *name))
}
