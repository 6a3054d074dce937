//! The parts of a plan that concern PgBouncer: its stop, its effects on pooled clients, and the transactions that prevent a pause.

use std::collections::BTreeSet;

use super::operation::guards::TRANSACTION;
use super::{Action, ActionKind, FileChanges, Impact, Origin, Plan, PlanInputs, ServiceChange, Verb, retired};
use crate::cluster::{Cluster, ComponentName, NodeRole, Pooler};
use crate::component::{StopOf, effects_on_held_clients, pgbouncer};
use crate::health::{ClusterState, Finding};
use crate::message::{Message, msg};

/// How many transactions a refusal names.
const NAMED: usize = 5;

/// Returns the actions that stop PgBouncer where the inventory no longer has it.
pub(super) fn stops(situation: PlanInputs<'_>) -> Vec<Action> {
    let mut actions = Vec::new();
    for node in situation.cluster.nodes.iter().filter(|node| !node.has_pooler) {
        let Some(host) = situation.hosts.get(&node.name) else { continue };
        let components = Pooler::ALL.map(Pooler::component).into_iter();
        for component in components.filter(|one| host.live.contains_key(&format!("{}{}", retired::UNITS, one.unit()))) {
            let kind = ActionKind::Stop { node: node.name.clone(), component, vip: None };
            actions.push(if situation.cluster.has_pooler() {
                // The stop of HAProxy on the same node describes the effect.
                Action::new(kind, Origin::Inventory, Impact::None)
                    .because(msg!("the node no longer has the role `{role}`", role = NodeRole::Proxy.as_str()))
            } else {
                Action::new(kind, Origin::Inventory, Impact::Outage)
                    .because(msg!("`pgbouncer` is off"))
                    .effect(msg!("pooled clients are disconnected, and must use the ports of HAProxy"))
            });
        }
    }
    actions
}

/// Returns whether an action on PgBouncer must wait for the update of HAProxy.
pub(super) fn needs_haproxy(action: &Action) -> bool {
    !matches!(action.verb(), Verb::Write | Verb::Reload) || action.rules.contains(&pgbouncer::UPSTREAM)
}

/// Returns whether an action changes PgBouncer's password, and can directly follow the update of the roles.
pub(super) fn updates_login_early(action: &Action) -> bool {
    action.rules.contains(&pgbouncer::PASSWORD)
        && !action.rules.contains(&pgbouncer::SERVER_TLS)
        && !needs_haproxy(action)
}

/// Gives PgBouncer's new password an action of its own if the other changes run at another time. PostgreSQL rejects the old password from the
/// update of the roles on. PgBouncer notices a new password file without a reload.
pub(super) fn separate_passwords(actions: &mut Vec<Action>) {
    let password = pgbouncer::PASSWORD;
    let mut writes = Vec::new();
    for action in actions.iter_mut().filter(|action| action.rules.contains(&password) && !updates_login_early(action)) {
        let (ActionKind::Reload(change) | ActionKind::Restart(change)) = &mut action.kind else { continue };
        let files = change.part.files.extract_if(.., |file| file.path.ends_with("/userlist")).collect();
        let part = FileChanges { files, ..FileChanges::default() };
        let kind = ActionKind::Write(ServiceChange { node: change.node.clone(), component: change.component, part });
        action.rules.retain(|rule| *rule != password);
        let write =
            Action::new(kind, action.origin, Impact::None).because(msg!("the password of PgBouncer's role changes"));
        writes.push(Action { rules: vec![password], ..write });
    }
    actions.extend(writes);
}

/// Joins the reloads that follow a new port of HAProxy, so that all proxies keep or roll back both changes.
pub(super) fn follow_ports(actions: &mut Vec<Action>) {
    let moves =
        |action: &Action| matches!(action.kind, ActionKind::ReloadTogether { component: ComponentName::Haproxy, .. });
    if !actions.iter().any(moves) {
        return;
    }
    for component in [ComponentName::PgbouncerRw, ComponentName::PgbouncerRo] {
        let follows = |action: &mut Action| {
            (action.component(), action.verb()) == (Some(component), Verb::Reload)
                && action.rules.contains(&pgbouncer::UPSTREAM)
        };
        let reloads: Vec<Action> = actions.extract_if(.., follows).collect();
        let Some(first) = reloads.first() else { continue };
        let parts = reloads.iter().flat_map(Action::parts).map(|(node, part)| (node.clone(), part.clone())).collect();
        let joined = Action::new(ActionKind::ReloadTogether { component, parts }, first.origin, first.impact);
        let why =
            reloads.iter().flat_map(|one| one.why.iter().filter_map(|why| Some(why.clone().on(one.node()?)))).collect();
        let rules = reloads.iter().flat_map(|one| one.rules.clone()).collect::<BTreeSet<_>>().into_iter().collect();
        actions.push(Action { id: joined.id, kind: joined.kind, why, rules, ..first.clone() });
    }
}

/// Completes the effect that stopping the leader has on direct clients.
pub(super) fn leader_effect(cluster: &Cluster, direct: Message) -> Message {
    combined(cluster, direct, StopOf::Leader)
}

/// Completes the effect that stopping a replica has on direct clients.
pub(super) fn replica_effect(cluster: &Cluster, direct: Message) -> Message {
    combined(cluster, direct, StopOf::Replica)
}

fn combined(cluster: &Cluster, direct: Message, stop: StopOf) -> Message {
    let pooled = effects_on_held_clients(cluster, stop);
    if pooled.is_empty() {
        return direct;
    }
    Message::clauses(pooled.into_iter().chain([msg!("for direct clients, {effect}", effect = direct)]))
}

fn stops_leader(action: &Action) -> bool {
    matches!((action.verb(), action.impact), (Verb::RestartDatabase, Impact::RestartLeader) | (Verb::Switchover, _))
}

/// Returns the effects of a plan's restarts of PostgreSQL on pooled clients.
pub(super) fn effects(cluster: &Cluster, plan: &Plan) -> Vec<Message> {
    let stops_replica = |action: &Action| action.verb() == Verb::RestartDatabase && !stops_leader(action);
    let stops = [
        plan.actions.iter().any(stops_leader).then_some(StopOf::Leader),
        plan.actions.iter().any(stops_replica).then_some(StopOf::Replica),
    ];
    stops.into_iter().flatten().flat_map(|stop| effects_on_held_clients(cluster, stop)).collect()
}

/// Refuses to stop the leader while a long transaction would prevent the pause. The run itself waits for a shorter one.
pub(super) fn refusal(plan: &Plan, state: &ClusterState) -> Option<Finding> {
    let leader = state.leader.as_ref().filter(|_| plan.actions.iter().any(stops_leader))?;
    let mut blocking = pgbouncer::blocking_transactions(state);
    blocking.retain(|one| one.seconds > TRANSACTION);
    let text = pgbouncer::cannot_pause(leader, blocking.iter().copied().take(NAMED));
    (!blocking.is_empty())
        .then(|| Finding::down("change.transaction", leader, text).remedy(pgbouncer::wait_or_terminate()))
}
