//! The starts, reloads and restarts of one component, and the order of its nodes.

use std::collections::BTreeMap;

use super::need::{Need, Needs};
use super::{Action, ActionKind, FileChanges, Impact, Origin, PlanInputs, Reason, Refusal, ServiceChange, shape};
use crate::cluster::{Cluster, ComponentName, NodeName, NodeRole};
use crate::component::rules::{ClientEffect, Cost, Rule, VIP_MOVES};
use crate::component::{self, Sensitive, routing};
use crate::message::{Phrase, ToMessage, msg, phrase};

type NodeNeeds<'a> = Vec<(&'a NodeName, &'a Need)>;

/// Returns the action that ends the maintenance mode of an interrupted run. It is also needed if only the marker file remains,
/// because a later pause by an operator would otherwise be attributed to quorate.
pub(super) fn resume(situation: PlanInputs<'_>) -> Option<Action> {
    let why = if situation.cluster_state.paused {
        msg!("an interrupted run left the cluster in maintenance mode")
    } else {
        msg!("an interrupted run left its maintenance mode marker file on a host")
    };
    let has_marker = situation.states().any(|node| node.undo.contains("pause"));
    has_marker.then(|| Action::new(ActionKind::Resume, Origin::Repair, Impact::None).because(why))
}

/// Returns the actions of a component: the starts of its stopped instances, then the updates of the running ones.
pub(super) fn actions(
    situation: PlanInputs<'_>,
    component: ComponentName,
    parts: &BTreeMap<NodeName, Needs>,
    bootstrap: Option<&NodeName>,
) -> Vec<Action> {
    let last = last(situation, component, parts);
    let needs = ordered(situation, component, parts, last);
    let mut actions = Vec::new();
    let joining = super::voters::joining(situation, component);
    for (name, need) in &needs {
        let joins = joining.get(*name);
        if need.stopped || need.disabled.is_some() || joins.is_some() {
            let creates = component == ComponentName::Patroni && bootstrap == Some(*name);
            let (node, part) = ((*name).clone(), need.part.clone());
            let kind = match (joins.is_some(), creates, need.stopped) {
                (true, _, _) => ActionKind::Join { node, part },
                (false, true, true) => ActionKind::Bootstrap { node, part },
                (false, true, false) => ActionKind::Bootstrap { node, part: FileChanges::default() },
                (false, false, true) => ActionKind::Start(ServiceChange { node, component, part }),
                (false, false, false) => ActionKind::Enable { node, component },
            };
            let mut action = Action::new(kind, need.origin, Impact::None);
            // If the service runs, its other reasons are listed at its reload or restart.
            action.why = if need.stopped { need.why.clone() } else { need.disabled.iter().cloned().collect() };
            // A standby site copies its data again.
            if creates && super::applied(situation.hosts).is_some() && !situation.is_standby() {
                action.risks.push(Sensitive::LostData);
            }
            if let Some(why) = joins {
                action.why.insert(0, (*why).into());
            }
            actions.push(action);
        }
    }
    let running = needs.into_iter().filter(|(name, need)| !need.stopped && !joining.contains_key(*name));
    actions.extend(updates(situation.cluster, component, &running.collect(), last));
    actions
}

/// Refuses a setting that must change on all nodes at once if another change restarts the service node by node, because the nodes
/// would be incompatible in between. HAProxy is exempt: its instances do not communicate with each other.
pub(super) fn rollout_conflicts<'a>(name: &'a NodeName, parts: &'a Needs) -> impl Iterator<Item = Refusal> + 'a {
    let together = |component: &ComponentName| *component != ComponentName::Haproxy;
    let needs = parts.iter().filter(move |(component, _)| together(component)).map(|(_, need)| need);
    needs.filter(|need| !need.stopped && need.cost == Some(Cost::Restart)).flat_map(move |need| {
        let together = need.rules.iter().filter(|rule| rule.cost == Cost::ReloadTogether);
        together.filter_map(move |rule| {
            let of_rule = |why: &&Reason| why.key.as_ref().is_some_and(|changed| rule.keys.iter().any(|key| changed.starts_with(key)));
            Some(Refusal {
                node: name.clone(),
                key: need.why.iter().find(of_rule)?.to_message(),
                rule: rule.id,
                instead: phrase!("This setting must change on all nodes at once, but another change restarts the service node by node. Apply the other change first, and this one in a second run."),
                by_way_of: None,
            })
        })
    })
}

/// Returns the writes, reloads and restarts of running instances, the least disruptive first.
fn updates(
    cluster: &Cluster,
    component: ComponentName,
    running: &NodeNeeds<'_>,
    last: Option<&NodeName>,
) -> Vec<Action> {
    let mut actions = Vec::new();
    for cost in [Cost::Write, Cost::Reload, Cost::Restart] {
        for (name, need) in running.iter().filter(|(_, need)| need.cost == Some(cost)) {
            let change = ServiceChange { node: (*name).clone(), component, part: need.part.clone() };
            let (kind, impact) = match cost {
                Cost::Write => (ActionKind::Write(change), Impact::None),
                Cost::Reload if must_change(need) => (ActionKind::Reload(change), Impact::Outage),
                Cost::Reload if ends_sessions(need) => (ActionKind::Reload(change), Impact::RestartReplica),
                Cost::Reload => (ActionKind::Reload(change), Impact::Reload),
                _ if must_change(need) => (ActionKind::Restart(change), Impact::Outage),
                _ => (
                    ActionKind::Restart(change),
                    restart_impact(component, has_clients(cluster, component, name, last)),
                ),
            };
            let mut action = Action::new(kind, need.origin, impact);
            add_need(&mut action, name, need);
            if cost == Cost::Restart && impact == Impact::RestartReplica && routing::carries_clients(component) {
                action = action.harmless_effect(msg!("clients are not affected: the VIP is on another node"));
            }
            if impact == Impact::Switchover
                && let Some(effect) = effect_without_vip_move(cluster, component)
            {
                action = action.effect(effect.to_message());
            }
            // No rule describes a restart that an earlier run left unfinished.
            if impact == Impact::Switchover && !action.affects_clients {
                action = action.effect(VIP_MOVES.text.to_message());
            }
            actions.push(action);
        }
    }
    for cost in [Cost::ReloadTogether, Cost::RestartAlone] {
        let concerned: NodeNeeds<'_> = running.iter().filter(|(_, need)| need.cost == Some(cost)).copied().collect();
        if concerned.is_empty() {
            continue;
        }
        let parts = concerned.iter().map(|(name, need)| ((*name).clone(), need.part.clone())).collect();
        let (kind, impact) = match cost {
            Cost::ReloadTogether => (ActionKind::ReloadTogether { component, parts }, together_impact(&concerned)),
            _ if concerned.iter().any(|(_, need)| must_change(need)) => {
                (ActionKind::RestartPatroni { parts }, Impact::Outage)
            }
            _ => (ActionKind::RestartPatroni { parts }, Impact::RestartReplica),
        };
        let mut action = Action::new(kind, Origin::Repair, impact);
        for (name, need) in concerned {
            add_need(&mut action, name, need);
        }
        actions.push(action);
    }
    actions
}

/// Adds the reasons, rules and effect of one node to an action.
fn add_need(action: &mut Action, name: &NodeName, need: &Need) {
    action.origin = action.origin.max(need.origin);
    for why in &need.why {
        let why = if action.node().is_some() { why.clone() } else { why.clone().on(name) };
        action.why.push(why);
    }
    for rule in &need.rules {
        if !action.rules.contains(&rule.id) {
            action.rules.push(rule.id);
        }
    }
    // A rule that requires clients to change comes first. Of the costliest other rules, prefer one that they notice.
    let weight = |rule: &&&Rule| (rule.clients == ClientEffect::MustChange, rule.cost, rule.noticed);
    if let Some(rule) = need.rules.iter().max_by_key(weight) {
        action.effect = rule.effect.to_message();
        action.affects_clients = rule.noticed;
    }
    // A new limit ends sessions even if a costlier rule, or the rule of another node, does not.
    if !action.affects_clients {
        let mut rules = component::rules::all().filter(|rule| action.rules.contains(&rule.id));
        if let Some(limit) = rules.find(|rule| rule.clients == ClientEffect::SessionsEnd) {
            action.effect = limit.effect.to_message();
            action.affects_clients = true;
        }
    }
}

fn assigns_vip(component: ComponentName) -> bool {
    routing::of(component).is_some_and(routing::Routing::holds_entry_address)
}

/// Returns whether clients may be connected through a proxy. Without a VIP they use all proxies, and if its holder is unknown, any
/// candidate may be the holder.
fn has_clients(cluster: &Cluster, component: ComponentName, name: &NodeName, holder: Option<&NodeName>) -> bool {
    (cluster.proxy_vip().is_none() && !assigns_vip(component))
        || (cluster.has_role(name, NodeRole::VipCandidate) && holder.is_none_or(|holder| holder == name))
}

/// Returns the effect of restarting a proxy that has clients, if there is no VIP or no other node that could take it.
fn effect_without_vip_move(cluster: &Cluster, component: ComponentName) -> Option<Phrase> {
    if cluster.leader_vip().is_some() && assigns_vip(component) {
        return Some(phrase!("the VIP is unreachable for a few seconds, and the sessions through it are terminated"));
    }
    let alternatives = cluster.with_role(cluster.entry_role()).count();
    if alternatives == 1 {
        return Some(phrase!(
            "all client sessions are terminated, and no other proxy accepts connections during the restart"
        ));
    }
    cluster.proxy_vip().is_none().then_some(shape::PROXY_STOPS)
}

/// Returns the impact of a restart. Restarting HAProxy, PgBouncer or keepalived terminates the sessions through that node.
fn restart_impact(component: ComponentName, has_clients: bool) -> Impact {
    if has_clients && routing::carries_clients(component) { Impact::Switchover } else { Impact::RestartReplica }
}

/// Returns the impact of a simultaneous reload: an outage if an address or port changes, and otherwise at most a move of the VIP.
fn together_impact(concerned: &NodeNeeds<'_>) -> Impact {
    if concerned.iter().any(|(_, need)| must_change(need)) { Impact::Outage } else { Impact::Switchover }
}

/// Returns whether a new limit terminates sessions.
fn ends_sessions(need: &Need) -> bool {
    need.rules.iter().any(|rule| rule.clients == ClientEffect::SessionsEnd)
}

/// Returns whether clients must use another address or port.
fn must_change(need: &Need) -> bool {
    need.rules.iter().any(|rule| rule.clients == ClientEffect::MustChange)
}

/// Returns the node that is changed last: the component's leader, or the holder of the VIP.
fn last<'a>(
    situation: PlanInputs<'a>,
    component: ComponentName,
    parts: &BTreeMap<NodeName, Needs>,
) -> Option<&'a NodeName> {
    let now = component::of(component).rollout.changed_last(situation.cluster_state)?;
    let cluster = situation.cluster;
    let holds = |component| routing::carries_clients(component) && cluster.leader_vip().is_none();
    // A holder that loses the role releases the VIP before any other service changes.
    let is_retired = holds(component) && !cluster.has_role(now, NodeRole::VipCandidate);
    let now = if is_retired { shape::next_holder(cluster, now)? } else { now };
    let restarts = |node: &NodeName, one: ComponentName| {
        parts.get(node).and_then(|parts| parts.get(&one)).is_some_and(|need| need.cost == Some(Cost::Restart))
    };
    // Each earlier restart has moved the VIP away by then, to the node with the highest priority of the others.
    let earlier = ComponentName::ALL.into_iter().filter(|one| holds(component) && *one < component && holds(*one));
    Some(earlier.fold(now, |now, one| shape::next_holder(cluster, now).filter(|_| restarts(now, one)).unwrap_or(now)))
}

/// Returns the nodes in the order of the inventory, except that `last` comes last and replicas that do not stream come first. The
/// change may be what they lack, and the run cannot continue until all replicas stream.
fn ordered<'a>(
    situation: PlanInputs<'a>,
    component: ComponentName,
    parts: &'a BTreeMap<NodeName, Needs>,
    last: Option<&NodeName>,
) -> NodeNeeds<'a> {
    let mut needs: NodeNeeds<'a> = situation
        .cluster
        .nodes
        .iter()
        .filter_map(|node| Some((&node.name, parts.get(&node.name)?.get(&component)?)))
        .collect();
    needs.sort_by_key(|(name, _)| (last == Some(*name), situation.cluster_state.is_well(name)));
    needs
}
