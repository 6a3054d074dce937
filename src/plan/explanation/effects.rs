//! Describes the effect of a whole plan on applications: first on their open sessions, then on new connections.

use std::collections::{BTreeMap, BTreeSet};

use super::distinct;
use crate::cluster::{ClientRoute, Cluster, ComponentName, Readers};
use crate::component::Sensitive;
use crate::component::routing::Event;
use crate::component::rules::CLIENTS_PORTS;
use crate::message::{Message, ToMessage, msg, plural};
use crate::plan::edits::Edits;
use crate::plan::protection::{PARAMETERS, disables_tls, turns_synchronous_mode};
use crate::plan::{Action, ActionKind, Impact, Origin, Plan, PlanInputs, Verb, routes, routing, sensitive};

/// The parameters that take effect only at the start of a session.
const READ_AT_LOGIN: [&str; 6] = [
    "ignore_system_indexes",
    "jit_debugging_support",
    "jit_profiling_support",
    "local_preload_libraries",
    "log_disconnections",
    "session_preload_libraries",
];

/// Returns at least one sentence. `of_objects` are the effects of the changed roles and databases.
pub(super) fn describe(
    situation: PlanInputs<'_>,
    plan: &Plan,
    edits: &Edits,
    of_objects: Vec<Message>,
) -> Vec<Message> {
    let interruptions = interruptions(situation, plan);
    // After an interrupted run, HAProxy may already have the new ports.
    let loads = |action: &Action| action.component() == Some(ComponentName::Haproxy) && action.verb() != Verb::Write;
    let mut others =
        if plan.actions.iter().any(loads) || plan.detour().is_some() { new_ports(edits) } else { Vec::new() };
    others.extend(kept_sessions(situation, edits));
    others.extend(situation.cluster.leader_vip().and(edits.get("vip.follows")).map(|_| {
        msg!(
            "from now on, every change of leader terminates all sessions through the VIP; the clients of HAProxy and PgBouncer avoid that by connecting to {hosts}",
            hosts = situation.cluster.entry_hosts().join(", ")
        )
    }));
    others.extend(plan.bootstrap.is_none().then(|| of_routes(situation.cluster, edits)).into_iter().flatten());
    others.extend(of_objects);
    if !plan.new_passwords.is_empty() && plan.bootstrap.is_none() {
        others.extend(crate::component::routing::effects(situation.cluster, Event::NewPassword));
    }
    others.extend(sensitive(plan, situation.hosts).iter().filter_map(|change| match change {
        Sensitive::Durability(_) | Sensitive::Password(_) => None,
        _ => Some(change.to_message()),
    }));
    if disables_tls(situation) {
        others.push(msg!(
            "clients that require TLS (sslmode=require, verify-ca or verify-full) can no longer connect; other clients connect without encryption"
        ));
    }
    others.extend(turns_synchronous_mode(plan).map(|is_on| {
        if is_on {
            msg!("each commit waits for a standby, so commits take longer")
        } else {
            msg!("commits no longer wait for a standby, so the latest commits can be missing after a failover")
        }
    }));
    let reloads =
        plan.actions.iter().filter(|action| action.is_noticed() && action.affects_clients && !interrupts(action));
    others.extend(reloads.map(|action| action.effect.clone()));

    others.extend(at_login_only(plan));

    let changes_parameters =
        plan.settings.changes.iter().any(|change| {
            change.path.starts_with(PARAMETERS) && (change.drift || !plan.derived.contains(&change.path))
        }) || edits.all.iter().any(|edit| edit.key.contains("parameters."));
    let revives = |action: &Action| matches!(action.kind, ActionKind::Start(_)) && action.origin == Origin::Repair;
    let is_impaired = situation.cluster_state.leader.is_none() || plan.actions.iter().any(revives);
    let sessions = match (interruptions.is_empty(), others.is_empty()) {
        (false, _) => interruptions,
        (true, _) if is_impaired => vec![msg!("no session is terminated")],
        (true, false) => vec![msg!("open sessions stay connected, and writes continue")],
        (true, true) if changes_parameters => {
            vec![msg!("nothing but the new parameter values: open sessions stay connected, and writes continue")]
        }
        (true, true) => vec![msg!("nothing: open sessions stay connected, and writes continue")],
    };
    distinct([sessions, others].concat())
}

/// Returns whether an action can terminate sessions or stop writes. The old HAProxy process keeps its sessions after a reload, even if
/// the ports change.
fn interrupts(action: &Action) -> bool {
    let only_moves_port = action.verb() == Verb::Reload && action.rules.contains(&CLIENTS_PORTS);
    let is_harmless = action.impact == Impact::RestartReplica && !action.affects_clients;
    action.impact > Impact::Reload && !is_harmless && !only_moves_port
}

/// Describes the actions that terminate sessions or stop writes, the most disruptive first.
fn interruptions(situation: PlanInputs<'_>, plan: &Plan) -> Vec<Message> {
    let direct = situation.cluster.has_direct_clients().then_some(situation.cluster.postgresql.port);
    let leader_ports = std::iter::once(situation.cluster.haproxy.primary_port).chain(direct);
    let mut by_effect: BTreeMap<(Impact, Message), Vec<Message>> = BTreeMap::new();
    for action in plan.actions.iter().filter(|action| interrupts(action)) {
        let (effect, node) = match (action.verb(), action.impact) {
            (Verb::RestartDatabase, Impact::RestartLeader) | (Verb::Switchover, _) => (
                msg!(
                    "writes stop for a few seconds; all sessions on the leader (port {port}) are terminated and must reconnect",
                    port = Message::list(leader_ports.clone().map(Message::verbatim))
                ),
                None,
            ),
            (Verb::RestartDatabase, Impact::RestartReplica) => (
                msg!(
                    "sessions on each replica that restarts (port {port}) are terminated and must reconnect",
                    port = Message::list(situation.cluster.read_routes().map(|route| Message::verbatim(route.port)))
                ),
                None,
            ),
            _ => (action.effect.clone(), action.node()),
        };
        by_effect.entry((action.impact, effect)).or_default().extend(node.map(Message::verbatim));
    }
    let sentence = |((_, effect), nodes): ((Impact, Message), Vec<Message>)| {
        if nodes.is_empty() {
            effect
        } else {
            msg!("{object}: {change}", object = Message::list(nodes), change = effect)
        }
    };
    let PlanInputs { cluster, cluster_state: state, .. } = situation;
    let emptied = plan.actions.iter().flat_map(|action| match &action.kind {
        ActionKind::RestartDatabase { node, .. } if action.impact == Impact::RestartReplica => {
            routes::emptied_by_stop(cluster, state, node)
        }
        ActionKind::Switchover(one) => routes::emptied_by_switchover(cluster, state, &one.from, one.expected.as_ref()),
        _ => Vec::new(),
    });
    by_effect.into_iter().rev().map(sentence).chain(routing::effects(cluster, plan)).chain(emptied).collect()
}

/// Describes what `haproxy.routes` costs the clients that read.
fn of_routes(cluster: &Cluster, edits: &Edits) -> Vec<Message> {
    let is_edited = edits.all.iter().any(|edit| edit.key.starts_with("haproxy.routes["));
    let limit = is_edited.then(|| {
        msg!(
            "port {port} and its pooled port can open {limit} of the {reads} connections that each server has for reads",
            port = cluster.haproxy.replica_port,
            limit = cluster.server_connections(&cluster.replica_route()),
            reads = cluster.connection_shares().1
        )
    });
    let synchronous = cluster.named_routes().filter(|(_, route)| route.readers == Some(Readers::Sync));
    let gaps = synchronous.filter(|_| edits.get("durability").is_some());
    let gaps = gaps.map(|(name, _)| msg!("the route `{name}` may have no server while `durability` changes"));
    limit.into_iter().chain(gaps).collect()
}

/// Counts the sessions of the routes that are removed. The old HAProxy process keeps serving them.
fn kept_sessions(situation: PlanInputs<'_>, edits: &Edits) -> Vec<Message> {
    let names = edits.all.iter().filter_map(|edit| Some(edit.key.strip_prefix("haproxy.routes[")?.split_once(']')?.0));
    let removed = names.filter(|name| situation.cluster.named_routes().all(|(kept, _)| kept != *name));
    let sentence = |name: &str| {
        let backends = [format!("route-{name}"), format!("route-{name}-{}", ClientRoute::PRIMARY)];
        let servers = situation.cluster_state.read_servers.iter().filter(|one| backends.contains(&one.backend));
        let sessions: u64 = servers.map(|one| one.sessions).sum();
        (sessions > 0).then(|| {
            plural!(
                sessions,
                "{count} open session of the removed route `{name}` stays connected, but cannot reconnect",
                "{count} open sessions of the removed route `{name}` stay connected, but cannot reconnect"
            )
        })
    };
    removed.filter_map(sentence).collect()
}

/// Names the changed parameters that a reload does not bring to open sessions.
fn at_login_only(plan: &Plan) -> Option<Message> {
    let shared = plan.settings.changes.iter().map(|change| change.path.as_str());
    let local = plan.actions.iter().flat_map(|action| &action.why).filter_map(|why| why.key.as_deref());
    let names =
        shared.chain(local).filter_map(|key| key.rsplit('.').next()).filter(|name| READ_AT_LOGIN.contains(name));
    let names = Message::list(names.collect::<BTreeSet<_>>().into_iter().map(Message::verbatim));
    (!names.is_empty()).then(|| msg!("open sessions keep their value of {names} until they reconnect"))
}

/// Names the client ports that change.
fn new_ports(edits: &Edits) -> Vec<Message> {
    let ports = |key: &str| edits.get(key).and_then(|edit| edit.from.as_deref().zip(edit.to.as_deref()));
    let primary = ports("haproxy.primary_port")
        .map(|(from, to)| msg!("new connections to the leader must use port {to}; port {from} no longer routes to it"));
    let replicas = ports("haproxy.replica_port").map(|(from, to)| {
        msg!("new connections to the replicas must use port {to}; port {from} no longer routes to them")
    });
    let routes = edits.all.iter().filter_map(|edit| {
        let (name, from) = (edit.key.strip_prefix("haproxy.routes[")?.strip_suffix("].port")?, edit.from.as_deref()?);
        Some(msg!("port {from} no longer serves the route `{name}`"))
    });
    primary.into_iter().chain(replicas).chain(routes).collect()
}
