//! The parts of a plan that follow from the components that carry clients: their stop, their effects, and the refusal of a pause.

use super::operation::guards::TRANSACTION;
use super::{Action, ActionKind, Impact, Origin, Plan, PlanInputs, Verb, retired};
use crate::cluster::{Cluster, NodeRole};
use crate::component::pgbouncer;
use crate::component::routing::{self, Event, StopOf};
use crate::health::{ClusterState, Finding};
use crate::message::{Message, msg};

/// How many transactions a refusal names.
const NAMED: usize = 5;

/// Returns the actions that stop an optional component where the inventory no longer has it.
pub(super) fn stops(situation: PlanInputs<'_>) -> Vec<Action> {
    let mut actions = Vec::new();
    for node in &situation.cluster.nodes {
        let Some(host) = situation.hosts.get(&node.name) else { continue };
        for (component, routing) in routing::all().filter(|(component, _)| !node.runs(*component)) {
            let is_installed = host.live.contains_key(&format!("{}{}", retired::UNITS, component.unit()));
            let Some((reason, effect)) = routing.turned_off().filter(|_| is_installed) else { continue };
            let kind = ActionKind::Stop { node: node.name.clone(), component, vip: None };
            actions.push(if situation.cluster.running(component).next().is_some() {
                // The stop of its upstream on the same node describes the effect.
                Action::new(kind, Origin::Inventory, Impact::None)
                    .because(msg!("the node no longer has the role `{role}`", role = NodeRole::Proxy.as_str()))
            } else {
                Action::new(kind, Origin::Inventory, Impact::Outage).because(reason).effect(effect)
            });
        }
    }
    actions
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
    let routed = routing::effects(cluster, Event::Stop(stop));
    if routing::holds_clients(cluster) && !routed.is_empty() {
        return Message::clauses(routed.into_iter().chain([msg!("for direct clients, {effect}", effect = direct)]));
    }
    routed.into_iter().fold(direct, |all, effect| Message::clauses([all, effect]))
}

fn stops_leader(action: &Action) -> bool {
    matches!((action.verb(), action.impact), (Verb::RestartDatabase, Impact::RestartLeader) | (Verb::Switchover, _))
}

/// Returns the effects of a plan's restarts of PostgreSQL on the clients of PgBouncer and of the VIP.
pub(super) fn effects(cluster: &Cluster, plan: &Plan) -> Vec<Message> {
    let stops_replica = |action: &Action| action.verb() == Verb::RestartDatabase && !stops_leader(action);
    let stops = [
        plan.actions.iter().any(stops_leader).then_some(StopOf::Leader),
        plan.actions.iter().any(stops_replica).then_some(StopOf::Replica),
    ];
    stops.into_iter().flatten().flat_map(|stop| routing::effects(cluster, Event::Stop(stop))).collect()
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
