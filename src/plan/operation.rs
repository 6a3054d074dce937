//! What an operator asks of a running cluster beside its inventory, as the actions of a plan. Pure.

use std::collections::BTreeSet;

use super::admission::Command;
use super::{Action, ActionKind, Impact, Origin, Reboot, Upgrade, database, reboot, shape, upgrade};
use crate::cluster::{Cluster, NodeName, NodeRole};
use crate::component::{patroni, postgresql};
use crate::health::{ClusterState, Finding, Level};
use crate::message::{Message, ToMessage, msg};

pub(super) mod guards;

use guards::{candidate, is_last, needed, needed_role, no_failover, transaction, wrong_role};
pub use guards::{named_candidate, no_candidate, not_ready, promotion_refusals, runtime_refusals, split_brain_risk};

/// What is asked.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Operation {
    /// The lead goes to that node, or to whoever fits.
    Switchover(Option<NodeName>),
    /// Nobody leads, and that replica shall, whatever it may lack.
    Failover(NodeName),
    /// PostgreSQL restarts on these nodes; on all if none is named.
    Restart(BTreeSet<NodeName>),
    /// PostgreSQL's packages get another release. `apply::operate` asks what each node is offered.
    Upgrade(Upgrade),
    /// Reboots hosts one at a time.
    Reboot(Reboot),
    /// No failover happens until that is ended.
    Pause,
    /// That is ended.
    Resume,
    /// A replica's data is replaced by a copy of the leader's.
    Reinit(NodeName),
    /// These are members of the cluster no more.
    Remove(BTreeSet<NodeName>),
    /// Removes a role that holds data from a node. The node keeps its other roles and its data directory.
    RemoveRole(NodeName, NodeRole),
    /// The store has lost its majority for good: this member's data is what it goes on with.
    Recover(NodeName),
    /// What was restored beside the leader's data takes its place: the state of that moment.
    Restore(String),
    /// A restore in place has stopped the cluster and recovered this node's data up to this time. That data replaces all other data.
    RestoreInPlace(NodeName, String),
}

impl Operation {
    /// Returns its row in the admission table.
    pub const fn command(&self) -> Command {
        match self {
            Self::Switchover(_) => Command::Switchover,
            Self::Failover(_) => Command::Failover,
            Self::Restart(_) => Command::Restart,
            Self::Upgrade(_) => Command::MinorUpgrade,
            Self::Reboot(_) => Command::Reboot,
            Self::Pause => Command::Pause,
            Self::Resume => Command::Resume,
            Self::Reinit(_) => Command::Reinit,
            Self::Remove(_) | Self::RemoveRole(..) => Command::RemoveNode,
            Self::Recover(_) => Command::RecoverEtcd,
            Self::Restore(_) => Command::Restore,
            Self::RestoreInPlace(..) => Command::RestoreInPlace,
        }
    }

    /// Returns whether something that was written can be gone by it.
    pub const fn gives_data_up(&self) -> bool {
        matches!(self, Self::Restore(_) | Self::RestoreInPlace(..) | Self::Failover(_) | Self::Recover(_))
    }

    /// Returns the nodes that the operation names, with the role that they must have.
    fn subjects(&self) -> (Vec<&NodeName>, NodeRole) {
        let nodes = match self {
            Self::Recover(node) => return (vec![node], NodeRole::Voter),
            Self::RemoveRole(node, role) => return (vec![node], *role),
            Self::Switchover(to) => to.iter().collect(),
            Self::Failover(node) | Self::Reinit(node) | Self::RestoreInPlace(node, _) => vec![node],
            Self::Restart(nodes) => nodes.iter().collect(),
            Self::Upgrade(upgrade) => upgrade.offers.keys().collect(),
            Self::Pause | Self::Resume | Self::Remove(_) | Self::Restore(_) | Self::Reboot(_) => Vec::new(),
        };
        (nodes, NodeRole::Database)
    }

    /// Refuses each named node that lacks the role which the operation needs.
    fn wrong_roles(&self, cluster: &Cluster) -> Vec<Finding> {
        let (nodes, role) = self.subjects();
        nodes.into_iter().filter_map(|name| wrong_role(cluster, name, role)).collect()
    }

    /// Returns what is to be done for it; nothing where it is so already.
    pub fn actions(&self, cluster: &Cluster, cluster_state: &ClusterState) -> Vec<Action> {
        if !self.wrong_roles(cluster).is_empty() {
            return Vec::new();
        }
        if let Self::Recover(survivor) = self {
            return vec![super::recovery::action(cluster, cluster_state, survivor)];
        }
        if let Self::RestoreInPlace(node, moment) = self {
            let kind = ActionKind::Restore { leader: node.clone(), moment: moment.clone() };
            let effect = msg!(
                "the cluster starts on the data of {moment}; the data of the replicas is deleted, so the restore cannot be undone"
            );
            return vec![requested(kind, Impact::Outage).effect(effect)];
        }
        if let Self::Failover(node) = self {
            return failover(cluster, cluster_state, node).into_iter().collect();
        }
        if *self == Self::Resume && cluster_state.paused {
            return vec![requested(ActionKind::Resume, Impact::None)];
        }
        let Some(leader) = &cluster_state.leader else { return Vec::new() };
        match self {
            Self::Recover(_) | Self::Resume | Self::Failover(_) | Self::RestoreInPlace(..) => Vec::new(),
            Self::Switchover(Some(to)) if to == leader => Vec::new(),
            Self::Switchover(to) => vec![switchover(cluster, cluster_state, leader, to.as_ref())],
            Self::Restart(nodes) => {
                let asked = |name: &&NodeName| nodes.is_empty() || nodes.contains(*name);
                let names = || cluster.database_nodes().map(|node| &node.name).filter(asked);
                let replicas = names().filter(|name| *name != leader);
                let replicas = replicas
                    .map(|name| database::restart_replica(cluster, cluster_state, name, false, Origin::Operator));
                // The candidate is chosen later, because the restarts can change which standby is synchronous.
                let switchover =
                    |name| database::switchover(cluster, cluster_state, name, None, None, Origin::Operator);
                replicas.chain(names().find(|name| *name == leader).map(switchover)).collect()
            }
            Self::Upgrade(upgrade) => upgrade::actions(cluster, cluster_state, upgrade),
            Self::Reboot(asked) => reboot::actions(cluster, cluster_state, leader, asked),
            Self::Pause if cluster_state.paused => Vec::new(),
            Self::Pause => vec![
                requested(ActionKind::Pause, Impact::None)
                    .because(msg!("automatic failover and changes to the cluster are disabled until `quorate resume`")),
            ],
            Self::Reinit(node) => {
                let others = cluster_state.streaming.iter().any(|other| other != node && other != leader);
                let effect = if others {
                    msg!(
                        "the replica's data is deleted and copied from the leader again; the replica serves no clients until then"
                    )
                } else {
                    msg!(
                        "the replica's data is deleted and copied from the leader again; no failover is possible until then"
                    )
                };
                let action = requested(ActionKind::Reinit { node: node.clone() }, Impact::RestartReplica);
                vec![action.effect(database::with_emptied_routes(cluster, cluster_state, node, effect))]
            }
            Self::Restore(moment) => vec![restore(cluster, leader, moment)],
            Self::Remove(nodes) => {
                let voters = &cluster_state.voters;
                // The other services keep running on a node from which only the role `etcd` was removed. No member list shows
                // whether a proxy without PostgreSQL has stopped.
                let is_gone = |name: &NodeName| {
                    let may_serve = cluster_state.vip_holder.as_ref() == Some(name)
                        || (cluster.has_role(name, NodeRole::Proxy) && !cluster.has_role(name, NodeRole::Database));
                    voters.removed.contains(name) && !cluster_state.listed.contains_key(name.as_str()) && !may_serve
                };
                let mut nodes: Vec<&NodeName> = nodes.iter().filter(|name| !is_gone(name)).collect();
                // Each one that is dead counts among those of which a majority has to serve, until it is forgotten.
                nodes.sort_by_key(|name| voters.serving.contains(*name));
                nodes.into_iter().map(|name| leave(cluster, name, cluster_state)).collect()
            }
            Self::RemoveRole(node, role) => leave_role(cluster, cluster_state, node, *role).into_iter().collect(),
        }
    }

    /// Returns what forbids it at this moment, each with what to do about it; `health` is what was found of the cluster.
    pub fn refusals(&self, cluster: &Cluster, cluster_state: &ClusterState, health: &[Finding]) -> Vec<Finding> {
        let wrong_roles = self.wrong_roles(cluster);
        if !wrong_roles.is_empty() {
            return wrong_roles;
        }
        if let Self::Recover(survivor) = self {
            return super::recovery::refusals(cluster_state, survivor);
        }
        if let Self::Failover(node) = self {
            return no_failover(cluster, cluster_state, node).into_iter().collect();
        }
        // If the leader is lost in a pause, nobody takes over before its end.
        if (*self == Self::Resume && cluster_state.paused) || matches!(self, Self::RestoreInPlace(..)) {
            return Vec::new();
        }
        let Some(leader) = &cluster_state.leader else { return vec![super::preflight::no_leader()] };
        match self {
            Self::Pause | Self::Resume | Self::RestoreInPlace(..) => return Vec::new(),
            Self::Reinit(node) if node == leader => {
                let text = msg!("cannot reinitialize {node}: it is the leader");
                return vec![
                    Finding::down("change.leader", node, text)
                        .remedy(guards::change_leader_first(cluster_state, leader)),
                ];
            }
            Self::Reinit(node) if is_last(cluster_state, leader, node) => {
                let text = msg!(
                    "{node} is the only streaming replica, so no failover would be possible until it is reinitialized"
                );
                let remedy = msg!(
                    "If another replica is the broken one, reinitialize that replica instead. To continue anyway, add `--ignore change.candidate`."
                );
                return vec![Finding::down("change.candidate", node, text).remedy(remedy)];
            }
            // The restart may be the repair of a replica that does not stream.
            Self::Restart(nodes) if !nodes.is_empty() && !nodes.iter().any(|node| cluster_state.is_well(node)) => {
                return ill(health, patroni::LEADS);
            }
            Self::Reinit(_) | Self::Restore(_) => return ill(health, patroni::LEADS),
            Self::Remove(nodes) => return needed(cluster, cluster_state, leader, nodes),
            Self::RemoveRole(node, role) => return needed_role(cluster, cluster_state, leader, node, *role),
            Self::Switchover(_)
            | Self::Restart(_)
            | Self::Upgrade(_)
            | Self::Reboot(_)
            | Self::Recover(_)
            | Self::Failover(_) => {}
        }
        let actions = self.actions(cluster, cluster_state);
        let unfit = if let Self::Upgrade(upgrade) = self { upgrade::refusals(upgrade) } else { Vec::new() };
        if actions.is_empty() {
            return unfit;
        }
        let mut refusals = blocking_findings(health);
        refusals.extend(unfit);
        if let Some(switchover) = actions.iter().find_map(Action::switchover) {
            let to = switchover.to.as_ref().or_else(|| super::candidate(cluster, cluster_state, leader));
            match to.map(|to| (to, candidate(cluster, cluster_state, leader, to))) {
                None if cluster_state.streaming.iter().any(|node| cluster_state.releases.restricts(node)) => {
                    refusals.push(no_candidate(leader).remedy(guards::RESTRICTED.to_message()));
                }
                None => refusals.push(no_candidate(leader)),
                Some((_, Some(refusal))) => refusals.push(refusal),
                Some((to, None)) => refusals.extend(not_ready(cluster, cluster_state, leader, to)),
            }
            refusals.extend(transaction(cluster_state, leader));
        }
        if let Self::Reboot(asked) = self {
            refusals.extend(reboot::refusals(cluster, cluster_state, health, asked, &refusals));
        }
        refusals
    }
}

/// Returns the switchover to the named replica, or to the best candidate.
fn switchover(cluster: &Cluster, state: &ClusterState, leader: &NodeName, named: Option<&NodeName>) -> Action {
    let to = named.or_else(|| super::candidate_for_routes(cluster, state, leader)).cloned();
    let to = to.or_else(|| complete_candidate(cluster, state, leader));
    let expected = to.as_ref().or_else(|| super::candidate(cluster, state, leader));
    let action = database::switchover(cluster, state, leader, to.as_ref(), expected, Origin::Operator);
    match to.as_ref().filter(|node| guards::lacks_synchronous_role(state, node)) {
        None => action,
        Some(node) if state.durability(cluster).is_quorum() => {
            action.because(msg!("waits until Patroni has made {node} a quorum standby"))
        }
        Some(node) => action.because(msg!(
            "first makes {node} a synchronous standby by raising synchronous_node_count, which is reset after the switchover"
        )),
    }
}

/// Chooses the candidate in advance if a replica lacks a library, so that the switchover cannot promote that replica by chance.
fn complete_candidate(cluster: &Cluster, state: &ClusterState, leader: &NodeName) -> Option<NodeName> {
    let of_leader = state.databases.get(leader)?;
    let lacks = |name: &NodeName| {
        state.databases.get(name).is_some_and(|node| !postgresql::lost_by_promotion(name, node, of_leader).is_empty())
    };
    if !state.streaming.iter().any(lacks) {
        return None;
    }
    let complete = state.streaming.iter().filter(|name| !lacks(name));
    let complete = complete.filter(|name| guards::is_eligible(cluster, state, leader, name));
    let complete = complete.filter(|name| promotion_refusals(state, name).is_empty());
    let preferred = complete.min_by_key(|name| std::cmp::Reverse(cluster.node(name).map(|node| node.tags.priority())));
    preferred.or_else(|| super::candidate(cluster, state, leader)).cloned()
}

/// Returns the findings for which a member may not be taken away from the others now.
pub fn blocking_findings(health: &[Finding]) -> Vec<Finding> {
    ill(health, patroni::all_well(0).findings)
}

/// Those findings of some kinds that are not good, as reasons to refuse.
fn ill(health: &[Finding], ids: &[&str]) -> Vec<Finding> {
    let ill = |finding: &&Finding| finding.level != Level::Ok && ids.iter().any(|id| finding.id.starts_with(id));
    health.iter().filter(ill).map(|finding| Finding { level: Level::Down, ..finding.clone() }).collect()
}

fn requested(kind: ActionKind, impact: Impact) -> Action {
    Action::new(kind, Origin::Operator, impact)
}

/// The action that makes a replica the leader; none if it leads already.
fn failover(cluster: &Cluster, state: &ClusterState, node: &NodeName) -> Option<Action> {
    if state.leader.as_ref() == Some(node) {
        return None;
    }
    let action = requested(ActionKind::Failover { to: node.clone() }, Impact::DestroysData);
    let effect = msg!(
        "{node} starts accepting writes; commits that it has not received are lost, even if the old leader comes back"
    );
    let timelines = state.wal_end.get(node).zip(state.last_timeline).filter(|(own, last)| own.timeline < *last);
    let missed = timelines.map(|(own, last)| {
        msg!(
            "{node} is on timeline {own} and the last leader was on timeline {last}, so all commits since that promotion are lost",
            own = own.timeline
        )
    });
    let logical = cluster.postgresql.slots.iter().filter(|slot| slot.decoding.is_some() && !state.is_standby);
    let slots = Message::list(logical.map(|slot| Message::verbatim(&slot.name)));
    let at_risk = (!slots.is_empty())
        .then(|| msg!("the clients of these logical slots can be ahead of {node}, and then skip changes: {slots}"));
    let indexes = super::releases::indexes_at_risk(state, node);
    let is_alone = state.durability(cluster).is_strict() && state.wal_end.keys().all(|name| name == node);
    let waits = is_alone.then(|| msg!("commits wait until {node} has a standby; to let it commit alone, run `patronictl edit-config -s synchronous_mode_strict=false` there"));
    Some(
        action
            .effect(Message::clauses(std::iter::once(effect).chain(missed).chain(at_risk).chain(indexes).chain(waits))),
    )
}

fn restore(cluster: &Cluster, leader: &NodeName, moment: &str) -> Action {
    let action = requested(ActionKind::Restore { leader: leader.clone(), moment: moment.to_owned() }, Impact::Outage);
    let away = if cluster.durability.is_strict() {
        msg!("reads stop for a few seconds, and writes block until a replica has been reinitialized")
    } else {
        msg!("reads and writes stop for a few seconds, and each replica is unavailable until it has been reinitialized")
    };
    let lost = msg!(
        "the database returns to its state at {moment}, and unlogged tables are empty; the data that this replaces is kept on {leader}"
    );
    let site = cluster.site.as_ref().map(|_| {
        msg!(
            "afterwards, `quorate site rejoin {site}` returns the standby site to the same state",
            site = cluster.other_site_name()
        )
    });
    action.effect(Message::clauses([away, lost].into_iter().chain(site)))
}

fn leave(cluster: &Cluster, name: &NodeName, cluster_state: &ClusterState) -> Action {
    let action = |impact| requested(ActionKind::Leave { node: name.clone() }, impact);
    let action = if cluster_state.vip_holder.as_ref() == Some(name) {
        action(Impact::Switchover).effect(crate::component::rules::VIP_MOVES.text.to_message())
    } else if cluster.proxy_vip().is_none() && cluster.has_role(name, NodeRole::Proxy) {
        action(Impact::Switchover).effect(shape::PROXY_STOPS.to_message())
    } else if cluster_state.streaming.contains(name) {
        action(Impact::RestartReplica).effect(database::replica_stops(cluster, cluster_state, name))
    } else {
        action(Impact::None)
    };
    let has = |role| cluster.node(name).is_none_or(|node| node.has_role(role));
    action.because(match (has(NodeRole::Voter), has(NodeRole::Database)) {
        (true, true) => msg!(
            "the node's services are stopped and disabled, and the node is removed from etcd and Patroni; its data is kept"
        ),
        (false, false) => msg!("the node's services are stopped and disabled"),
        (is_voter, _) => msg!(
            "the node's services are stopped and disabled, and the node is removed from {service}; its data is kept",
            service = shape::service(if is_voter { NodeRole::Voter } else { NodeRole::Database }).title()
        ),
    })
}

/// Returns the action that removes a role with data from a node, unless etcd has already removed the member.
fn leave_role(cluster: &Cluster, state: &ClusterState, node: &NodeName, role: NodeRole) -> Option<Action> {
    let is_done = role == NodeRole::Voter && state.voters.removed.contains(node);
    if is_done || !role.holds_data() {
        return None;
    }
    let kind = ActionKind::LeaveRole { node: node.clone(), role };
    let action =
        if role == NodeRole::Voter { requested(kind, Impact::None) } else { stop_replica(cluster, state, kind, node) };
    Some(action.because(msg!(
        "{service} is stopped and disabled, and its member is removed; its data and the node's other services are kept",
        service = shape::service(role).title()
    )))
}

/// Returns an action that stops a replica for good. Strict synchronous replication blocks writes if too few standbys remain.
fn stop_replica(cluster: &Cluster, state: &ClusterState, kind: ActionKind, node: &NodeName) -> Action {
    let others = state.sync_candidates(cluster).filter(|other| *other != node).count();
    let needed = usize::try_from(cluster.patroni.synchronous_node_count).unwrap_or(usize::MAX);
    if !state.streaming.contains(node) {
        requested(kind, Impact::None)
    } else if state.durability(cluster).is_strict() && others < needed {
        requested(kind, Impact::Outage)
            .effect(msg!("writes block until another standby is streaming, because synchronous replication is strict"))
    } else {
        requested(kind, Impact::RestartReplica).effect(database::replica_stops(cluster, state, node))
    }
}
