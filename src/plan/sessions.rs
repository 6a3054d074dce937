//! The actions that close the sessions on a node which the inventory has taken out of a port for reads.
//!
//! HAProxy applies a route only to new connections, and keeps readers on a server that is marked as down.

use super::{Action, ActionKind, Impact, Origin, PlanInputs};
use crate::cluster::{ClientRoute, ComponentName, Node, Readers, Standing};
use crate::component::haproxy;
use crate::component::routing::{self, Event};
use crate::message::{Message, msg};

/// Returns one action for each such node. `planned` are the actions that change the services.
pub(super) fn closings(situation: PlanInputs<'_>, planned: &[Action]) -> Vec<Action> {
    let nodes = situation.cluster.database_nodes().filter(|node| situation.host(&node.name).is_some());
    nodes.filter_map(|node| closing(situation, planned, node)).collect()
}

fn closing(situation: PlanInputs<'_>, planned: &[Action], node: &Node) -> Option<Action> {
    let PlanInputs { cluster, cluster_state: state, .. } = situation;
    let name = &node.name;
    let reroutes = |action: &&Action| match action.component() {
        Some(ComponentName::Haproxy) => true,
        Some(ComponentName::Patroni) => action.parts().contains_key(name) || action.node() == Some(name),
        _ => false,
    };
    let origin = planned.iter().filter(reroutes).map(|action| action.origin).max();
    // A server that is up can get sessions until the plan removes it. One that is down has them from an earlier run.
    let may_have_sessions = |route: &ClientRoute<'_>| {
        let mut servers =
            state.read_servers.iter().filter(|one| one.backend == route.section && one.server == name.as_str());
        if servers.clone().any(|one| one.is_up) { origin.is_some() } else { servers.any(|one| one.sessions > 0) }
    };
    let is_restricted = state.releases.decided.get(name).is_some_and(Standing::is_restricted);
    let has_left =
        |route: &ClientRoute<'_>| is_restricted || !route.admits(node) || lacks_new_role(situation, route, node);
    let left: Vec<ClientRoute<'_>> = cluster.read_routes().filter(has_left).filter(may_have_sessions).collect();
    // The delay has no effect on the leader.
    let is_delayed = node.delay.is_some() && state.leader.as_ref().is_some_and(|leader| leader != name);
    if left.is_empty() && !(is_delayed && origin.is_some() && state.streaming.contains(name)) {
        return None;
    }

    let ports = Message::list(left.iter().map(|route| Message::verbatim(route.port)));
    let (reason, direct) = if is_delayed {
        (
            msg!("the sessions on a delayed replica would read old data"),
            msg!("all client sessions on this replica are terminated and must reconnect"),
        )
    } else {
        (
            if is_restricted {
                msg!("a change of release takes the node out of port {ports}")
            } else {
                msg!("the inventory takes the node out of port {ports}")
            },
            msg!("the sessions on this node through port {ports} are terminated and must reconnect"),
        )
    };
    let leaves_replica_port = left.iter().any(|route| route.name.is_none());
    let pooled = if leaves_replica_port { routing::effects(cluster, Event::ReplicaLeaves) } else { Vec::new() };
    let backends = left.into_iter().map(|route| route.section).collect();
    let kind = ActionKind::CloseSessions { node: name.clone(), backends, is_delayed };
    let action = Action::new(kind, origin.unwrap_or(Origin::Repair), Impact::RestartReplica);
    Some(action.because(reason).effect(Message::clauses([direct].into_iter().chain(pooled))))
}

/// Returns whether the plan changes the `to` of a route to a role that the node does not have.
fn lacks_new_role(situation: PlanInputs<'_>, route: &ClientRoute<'_>, node: &Node) -> bool {
    let state = situation.cluster_state;
    let (is_leader, is_synchronous) =
        (state.leader.as_ref() == Some(&node.name), state.synchronous.contains(&node.name));
    let has_role = match route.readers {
        None | Some(Readers::Any) => true,
        Some(Readers::Replicas) => !is_leader,
        Some(Readers::Sync) => is_synchronous,
        Some(Readers::Async) => !is_leader && !is_synchronous,
    };
    let mut files = situation.hosts.values().filter_map(|host| host.live.get(haproxy::CONFIGURATION));
    route.name.is_some() && !has_role && files.any(|text| haproxy::has_new_role(situation.cluster, route, text))
}
