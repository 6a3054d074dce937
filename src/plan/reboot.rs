//! A rolling reboot: the order of the hosts, the effect of each one's absence on clients, and the refusals. Pure.

use std::collections::BTreeSet;

use super::operation::not_ready;
use super::{Action, ActionKind, Impact, Origin, database, routes};
use crate::cluster::{Cluster, NodeName, NodeRole};
use crate::component::checks::resources;
use crate::component::{self, ClearedBy, haproxy, parts};
use crate::health::{ClusterState, Finding, Level};
use crate::message::{Message, msg};

/// The check that refuses a reboot during which clients cannot write.
pub const OUTAGE: &str = "change.outage";

/// The options of `quorate reboot`.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct RebootRequest {
    /// The hosts to reboot.
    pub nodes: BTreeSet<NodeName>,
    /// Whether each host installs the updates of its operating system first.
    pub update: bool,
    /// How long a host may take from the reboot command until it accepts SSH logins again.
    pub timeout_seconds: u64,
}

/// A request, with the facts that the workflow collects from the hosts.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Reboot {
    /// The options.
    pub request: RebootRequest,
    /// The hosts that an interrupted run of the same request has already rebooted.
    pub finished: BTreeSet<NodeName>,
    /// The node on which quorate itself runs.
    pub control_machine: Option<NodeName>,
}

impl Reboot {
    fn remaining(&self) -> impl Iterator<Item = &NodeName> {
        self.request.nodes.difference(&self.finished)
    }
}

/// Returns the actions. Hosts that hold no leadership come first and the PostgreSQL leader comes last, so there is one switchover.
pub(super) fn actions(cluster: &Cluster, state: &ClusterState, leader: &NodeName, reboot: &Reboot) -> Vec<Action> {
    let mut actions = Vec::new();
    if !reboot.finished.is_empty() {
        let nodes = parts::listed(reboot.finished.iter());
        let reason = msg!("an interrupted run has already rebooted these hosts, so they are skipped: {nodes}");
        actions.push(Action::new(ActionKind::ResumeReboot, Origin::Operator, Impact::None).because(reason));
    }
    // A VIP that follows the leader has moved with the switchover.
    let holds_vip = |name: &NodeName| cluster.proxy_vip().is_some() && state.vip_holder.as_ref() == Some(name);
    let mut order: Vec<&NodeName> = reboot.remaining().collect();
    order.sort_by_key(|name| (*name == leader, holds_vip(name), state.voters.leader.as_ref() == Some(*name)));
    let mut vip_has_moved = false;
    for name in order {
        if name == leader {
            // The candidate is chosen later, because the reboots change which standby is synchronous.
            actions.push(database::switchover(cluster, state, leader, None, None, Origin::Operator));
        }
        let may_hold_vip = holds_vip(name) || (vip_has_moved && cluster.has_role(name, NodeRole::VipCandidate));
        vip_has_moved |= holds_vip(name);
        let effects = effects(cluster, state, name, may_hold_vip);
        let kind = ActionKind::Reboot { node: name.clone(), request: reboot.request.clone() };
        let action = Action::new(kind, Origin::Operator, Impact::None);
        actions.push(match effects.iter().map(|(impact, _)| *impact).max() {
            Some(impact) => {
                Action { impact, ..action }.effect(Message::clauses(effects.into_iter().map(|(_, effect)| effect)))
            }
            None => action,
        });
    }
    actions
}

/// Returns what clients notice while a host is down.
fn effects(cluster: &Cluster, state: &ClusterState, name: &NodeName, may_hold_vip: bool) -> Vec<(Impact, Message)> {
    let outages = outages(cluster, state, name);
    if !outages.is_empty() {
        return outages.into_iter().map(|effect| (Impact::Outage, effect)).collect();
    }
    let mut effects = Vec::new();
    if may_hold_vip {
        let text = msg!("if this host holds the VIP, the VIP moves and all sessions through it are terminated");
        effects.push((Impact::Switchover, text));
    } else if cluster.proxy_vip().is_none() && cluster.has_role(name, NodeRole::Proxy) {
        let text = msg!("sessions through this proxy are terminated, and clients reconnect through another one");
        effects.push((Impact::Switchover, text));
    }
    if cluster.has_role(name, NodeRole::Database) {
        effects.push((Impact::RestartReplica, database::replica_stops(cluster, state, name)));
        let promoted = state.leader.as_ref().filter(|leader| *leader == name);
        let promoted = promoted.and_then(|leader| routes::successor(cluster, state, leader));
        if haproxy::emptied_routes(cluster, state, &[name], promoted).iter().any(|route| route.name.is_none()) {
            effects.push((Impact::RestartReplica, msg!("the replica port has no server until this host is back")));
        }
    }
    effects
}

/// Returns the reasons why clients cannot write while a host is down.
fn outages(cluster: &Cluster, state: &ClusterState, name: &NodeName) -> Vec<Message> {
    let entry = cluster.entry_role();
    let is_only_entry = cluster.with_role(entry).all(|node| node.name == *name);
    let can_sync = |other: &&NodeName| *other != name && cluster.node(other).is_some_and(|node| !node.tags.nosync);
    // The switchover promotes one of the standbys.
    let promoted = usize::from(state.leader.as_ref() == Some(name));
    let is_only_standby = state.durability(cluster).is_strict()
        && cluster.has_role(name, NodeRole::Database)
        && state.streaming.iter().filter(can_sync).count() <= promoted;
    let no_entry = is_only_entry
        .then(|| msg!("clients cannot connect while {name} is down, because no other proxy can take over"));
    let no_standby = is_only_standby.then(|| {
        msg!(
            "writes block while {name} is down, because `durability: {mode}` has no other synchronous standby",
            mode = cluster.durability
        )
    });
    no_entry.into_iter().chain(no_standby).collect()
}

/// Returns a finding for each replica that is too far behind to replace a synchronous standby or the leader.
pub fn lagging_replicas(cluster: &Cluster, state: &ClusterState) -> Vec<Finding> {
    let Some(leader) = &state.leader else { return Vec::new() };
    let findings = state.streaming.iter().flat_map(|name| not_ready(cluster, state, leader, name));
    findings.filter(|finding| finding.id == "change.lag").collect()
}

/// Refuses to reboot the holder of the VIP if none of the other candidates could take it.
fn stranded_vip(cluster: &Cluster, state: &ClusterState, name: &NodeName) -> Option<Finding> {
    cluster.proxy_vip()?;
    let others = cluster.vip_candidates().filter(|node| node.name != *name);
    let obstacles: Vec<_> = others.map(|node| state.vip_obstacles(&node.name).next()).collect::<Option<_>>()?;
    let first = obstacles.first().filter(|_| state.vip_holder.as_ref() == Some(name))?;
    let text = msg!("no other node could take the VIP from {name}: {reason}", reason = first.text);
    Some(Finding::down("change.route", name, text).remedy(first.remedy()))
}

/// Returns the refusals, except those that are among the `known` ones.
pub(super) fn refusals(
    cluster: &Cluster,
    state: &ClusterState,
    health: &[Finding],
    reboot: &Reboot,
    known: &[Finding],
) -> Vec<Finding> {
    // A warning such as an overdue backup does not make a reboot less safe, and must not hold back security updates.
    let blocks = |finding: &&Finding| {
        let kind = component::finding_kind(finding.id);
        finding.level == Level::Down || (finding.level != Level::Ok && kind.ends != ClearedBy::Never && !kind.external)
    };
    let mut refusals: Vec<Finding> =
        health.iter().filter(blocks).map(|finding| Finding { level: Level::Down, ..finding.clone() }).collect();
    refusals.extend(lagging_replicas(cluster, state));
    // After the first host whose C library has changed, the other replicas remain good candidates.
    if reboot.request.update {
        refusals.extend(state.streaming.iter().filter_map(|name| resources::collation_refusal(state, name)));
    }
    refusals.extend(reboot.remaining().filter_map(|name| stranded_vip(cluster, state, name)));
    refusals.retain(|new| !known.iter().any(|old| old.id == new.id && old.subject == new.subject));
    for name in reboot.remaining() {
        if reboot.control_machine.as_ref() == Some(name) {
            let text = msg!("cannot reboot {name}: quorate is running on this host");
            let remedy = msg!("Run the command on another machine, or name only the other nodes.");
            refusals.push(Finding::down("change.control_machine", name, text).remedy(remedy));
        }
        let outages = outages(cluster, state, name);
        if !outages.is_empty() {
            let remedy = msg!("Name only the other nodes, or add `--ignore change.outage` to accept the outage.");
            refusals.push(Finding::down(OUTAGE, name, Message::clauses(outages)).remedy(remedy));
        }
    }
    refusals
}
