//! The actions of one component on all nodes, in their order: what is broken first, what matters most last.

use std::collections::BTreeMap;

use super::need::{Need, Parts};
use super::{Action, ActionKind, Impact, Origin, Part, Reason, Refusal, ServiceChange, Situation, Verb};
use crate::cluster::{ComponentName, NodeName};
use crate::component::rules::{ClientEffect, Cost, Rule, VIP_MOVES};
use crate::component::{self, keepalived};
use crate::message::{ToMessage, msg, phrase};

type Needs<'a> = Vec<(&'a NodeName, &'a Need)>;

/// Starts, writes, reloads and restarts of a component. Patroni's come in two parts: it is started here; what its running
/// members need follows once all of them run ([`patroni_files`]).
pub(super) fn actions(
    situation: Situation<'_>,
    component: ComponentName,
    parts: &BTreeMap<NodeName, Parts>,
    bootstrap: Option<&NodeName>,
) -> Vec<Action> {
    let last = last(situation, component, parts);
    let needs = ordered(situation, component, parts, last);
    let mut actions = Vec::new();
    // Also when only the marker file is left: otherwise a later pause by an operator would be taken for one by quorate.
    if component == ComponentName::Patroni && ours(situation) {
        let why = if situation.cluster_state.paused {
            msg!("an interrupted run left the cluster in maintenance mode")
        } else {
            msg!("an interrupted run left its maintenance mode marker file on a host")
        };
        actions.push(Action::new(ActionKind::Resume, Origin::Repair, Impact::None).because(why));
    }
    let gone = super::voters::gone(situation, component);
    for (name, need) in &needs {
        let joins = gone.get(*name);
        if need.stopped || need.disabled.is_some() || joins.is_some() {
            let creates = component == ComponentName::Patroni && bootstrap == Some(*name);
            let (node, part) = ((*name).clone(), need.part.clone());
            let kind = match (joins.is_some(), creates, need.stopped) {
                (true, _, _) => ActionKind::Join { node, part },
                (false, true, true) => ActionKind::Bootstrap { node, part },
                (false, true, false) => ActionKind::Bootstrap { node, part: Part::default() },
                (false, false, true) => ActionKind::Start(ServiceChange { node, component, part }),
                (false, false, false) => ActionKind::Enable { node, component },
            };
            let mut action = Action::new(kind, need.origin, Impact::None);
            // If the service runs, its other reasons are listed at its reload or restart.
            action.why = if need.stopped { need.why.clone() } else { need.disabled.iter().cloned().collect() };
            if let Some(why) = joins {
                action.why.insert(0, (*why).into());
            }
            actions.push(action);
        }
    }
    // The node that creates the database comes before those that copy it, and voters that have their data before those that join them.
    actions.sort_by_key(|action| match action.verb() {
        Verb::Resume | Verb::Bootstrap => 0,
        Verb::Join => 2,
        _ => 1,
    });
    if component != ComponentName::Patroni {
        let needs: Needs<'_> = needs.into_iter().filter(|(name, _)| !gone.contains_key(*name)).collect();
        actions.extend(running(component, &needs, last));
    }
    actions
}

/// What running members of Patroni need: reloads, replicas first; one restart of all under a pause.
pub(super) fn patroni_files(situation: Situation<'_>, parts: &BTreeMap<NodeName, Parts>) -> Vec<Action> {
    let last = last(situation, ComponentName::Patroni, parts);
    running(ComponentName::Patroni, &ordered(situation, ComponentName::Patroni, parts, last), last)
}

/// Returns the changes that all nodes have to get at once, where something else restarts the same service node by node: in between, nodes with and
/// without them would not understand each other. Those that lead clients need not: a port of theirs is the clients' own business.
pub(super) fn torn<'a>(name: &'a NodeName, parts: &'a Parts) -> impl Iterator<Item = Refusal> + 'a {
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

fn running(component: ComponentName, needs: &Needs<'_>, last: Option<&NodeName>) -> Vec<Action> {
    let running: Needs<'_> = needs.iter().filter(|(_, need)| !need.stopped).copied().collect();
    let mut actions = Vec::new();
    for cost in [Cost::Write, Cost::Reload, Cost::Restart] {
        for (name, need) in running.iter().filter(|(_, need)| need.cost == Some(cost)) {
            let change = ServiceChange { node: (*name).clone(), component, part: need.part.clone() };
            let (kind, impact) = match cost {
                Cost::Write => (ActionKind::Write(change), Impact::None),
                Cost::Reload if ends_sessions(need) => (ActionKind::Reload(change), Impact::RestartReplica),
                Cost::Reload => (ActionKind::Reload(change), Impact::Reload),
                _ if must_change(need) => (ActionKind::Restart(change), Impact::Outage),
                // If the holder of the VIP is unknown, any node may be the holder.
                _ => (ActionKind::Restart(change), restart_impact(component, last.is_none_or(|last| last == *name))),
            };
            let mut action = Action::new(kind, need.origin, impact);
            fill(&mut action, name, need);
            if cost == Cost::Restart && impact == Impact::RestartReplica && keepalived::vip_depends_on(component) {
                action = action.harmless_effect(msg!("clients are not affected: the VIP is on another node"));
            }
            // No rule describes a restart that an earlier run left unfinished.
            if impact == Impact::Switchover && !action.affects_clients {
                action = action.effect(VIP_MOVES.text.to_message());
            }
            actions.push(action);
        }
    }
    for cost in [Cost::ReloadTogether, Cost::RestartPaused] {
        let concerned: Needs<'_> = running.iter().filter(|(_, need)| need.cost == Some(cost)).copied().collect();
        if concerned.is_empty() {
            continue;
        }
        let parts = concerned.iter().map(|(name, need)| ((*name).clone(), need.part.clone())).collect();
        let (kind, impact) = match cost {
            Cost::ReloadTogether => (ActionKind::ReloadTogether { component, parts }, together_impact(&concerned)),
            _ => (ActionKind::PauseRestart { parts }, Impact::RestartReplica),
        };
        let mut action = Action::new(kind, Origin::Repair, impact);
        for (name, need) in concerned {
            fill(&mut action, name, need);
        }
        actions.push(action);
    }
    actions
}

fn fill(action: &mut Action, name: &NodeName, need: &Need) {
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
    // What clients have to do themselves is said before what they notice, and that before nothing.
    let weight = |rule: &&&Rule| (rule.cost, rule.clients == ClientEffect::MustChange, rule.noticed);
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

/// The VIP leaves its holder with some services; other restarts are noticed by nobody.
fn restart_impact(component: ComponentName, last: bool) -> Impact {
    if last && keepalived::vip_depends_on(component) { Impact::Switchover } else { Impact::RestartReplica }
}

/// A new address or port is the clients' own work; anything else moves the VIP at the worst.
fn together_impact(concerned: &Needs<'_>) -> Impact {
    if concerned.iter().any(|(_, need)| must_change(need)) { Impact::Outage } else { Impact::Switchover }
}

/// Whether sessions end that a new value does not allow.
fn ends_sessions(need: &Need) -> bool {
    need.rules.iter().any(|rule| rule.clients == ClientEffect::SessionsEnd)
}

/// Whether clients have to come by another address or port then.
fn must_change(need: &Need) -> bool {
    need.rules.iter().any(|rule| rule.clients == ClientEffect::MustChange)
}

/// Whether the pause is one of ours: a run that pauses leaves its mark on a host until it has resumed.
fn ours(situation: Situation<'_>) -> bool {
    situation.states().any(|node| node.undo.contains("pause"))
}

/// Returns the node that matters most to a component: it is changed last.
fn last<'a>(
    situation: Situation<'a>,
    component: ComponentName,
    parts: &BTreeMap<NodeName, Parts>,
) -> Option<&'a NodeName> {
    let now = component::of(component).rollout.changed_last(situation.cluster_state)?;
    let holds = keepalived::vip_depends_on;
    let restarts = |one: ComponentName| {
        parts.get(now).and_then(|parts| parts.get(&one)).is_some_and(|need| need.cost == Some(Cost::Restart))
    };
    // An earlier restart has moved the VIP away by then, to the node with the highest priority of the others.
    if holds(component) && ComponentName::ALL.into_iter().any(|one| one < component && holds(one) && restarts(one)) {
        situation.cluster.nodes.iter().map(|node| &node.name).find(|name| *name != now)
    } else {
        Some(now)
    }
}

/// The nodes in the order in which a component is changed: the inventory's, but the one that matters most comes last, and those whose replica does
/// not stream come first. They may lack just what the change brings, and nothing goes on until all stream.
fn ordered<'a>(
    situation: Situation<'a>,
    component: ComponentName,
    parts: &'a BTreeMap<NodeName, Parts>,
    last: Option<&NodeName>,
) -> Needs<'a> {
    let mut needs: Needs<'a> = situation
        .cluster
        .nodes
        .iter()
        .filter_map(|node| Some((&node.name, parts.get(&node.name)?.get(&component)?)))
        .collect();
    needs.sort_by_key(|(name, _)| (last == Some(*name), situation.cluster_state.is_well(name)));
    needs
}
