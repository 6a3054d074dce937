//! Predicts what the loss of each host and of each zone would cause. A host that did not respond counts as already lost.

use std::collections::BTreeSet;

use crate::cluster::{Cluster, ClusterName, ComponentName, Durability, Node, NodeName, NodeRole};
use crate::component;
use crate::health::{Answers, ClusterState, Level, LossEffect, NodeStatus, Role, Status, ZoneStatus};
use crate::message::phrase;

/// Sets `if_lost` for each host that responded, if the cluster is known to serve writes. `leader_reloads` is false if the
/// leader cannot reload its configuration.
pub(super) fn fill(
    cluster: &Cluster,
    answers: &Answers<'_>,
    state: &ClusterState,
    leader_reloads: bool,
    status: &mut Status,
) {
    if status.takes_writes() != Some(true) || status.is_cut_off() {
        return;
    }
    let patroni = component::of(ComponentName::Patroni).service;
    let tolerance = patroni.and_then(|patroni| patroni.failure_tolerance(cluster, answers, state));
    let can_fail_over = tolerance.is_some_and(|(hosts, _)| hosts > 0) && !state.voters.full;
    let forecast = Forecast { cluster, state, status, can_fail_over, leader_reloads };
    let effects: Vec<_> = status.nodes.iter().map(|node| node.answers.then(|| forecast.effects(&[node]))).collect();
    let zone = |(name, members): (&ClusterName, Vec<&Node>)| {
        let nodes: Vec<NodeName> = members.iter().map(|node| node.name.clone()).collect();
        let lost: Vec<&NodeStatus> =
            status.nodes.iter().filter(|node| node.answers && nodes.contains(&node.node)).collect();
        ZoneStatus { name: name.clone(), if_lost: forecast.effects(&lost), nodes }
    };
    status.zones = cluster.zones().into_iter().map(zone).collect();
    status.nodes.iter_mut().zip(effects).for_each(|(node, effects)| node.if_lost = effects);
    let stops_writes =
        |node: &NodeStatus| node.if_lost.iter().flatten().any(|effect| *effect == LossEffect::WritesStop);
    if !leader_reloads && status.can_lose > Some(0) && status.nodes.iter().any(stops_writes) {
        status.can_lose = Some(0);
        status.limited_by = phrase!("the leader cannot reload its configuration to replace a synchronous standby");
    }
}

/// Returns whether clients can enter through a proxy that is not `lost`. With a VIP, that proxy must also run keepalived.
pub(super) fn has_other_entry(cluster: &Cluster, nodes: &[NodeStatus], lost: &[&NodeStatus]) -> bool {
    nodes.iter().any(|node| {
        !includes(lost, &node.node)
            && is_running(node, NodeRole::Proxy)
            && (cluster.proxy_vip().is_none() || is_running(node, NodeRole::VipCandidate))
    })
}

fn includes(nodes: &[&NodeStatus], name: &NodeName) -> bool {
    nodes.iter().any(|node| node.node == *name)
}

fn is_running(node: &NodeStatus, role: NodeRole) -> bool {
    let service = node.service(role.component());
    service.and_then(|service| service.does.as_ref()).is_some_and(|does| does.level != Level::Down)
}

struct Forecast<'a> {
    cluster: &'a Cluster,
    state: &'a ClusterState,
    status: &'a Status,
    /// Whether Patroni would promote a replica that can then commit, provided that etcd has a quorum.
    can_fail_over: bool,
    /// Whether the leader would take a new `synchronous_standby_names`.
    leader_reloads: bool,
}

impl Forecast<'_> {
    fn effects(&self, lost: &[&NodeStatus]) -> Vec<LossEffect> {
        let effects = self.quorum(lost).into_iter().chain(self.database(lost)).chain(self.entry(lost));
        let mut effects: BTreeSet<LossEffect> = effects.chain(self.reads(lost)).collect();
        if effects.contains(&LossEffect::WritesStop) {
            effects.retain(|effect| matches!(effect, LossEffect::WritesStop | LossEffect::QuorumLost));
        } else if effects.len() > 1 {
            effects.remove(&LossEffect::ReadersReconnect);
        }
        effects.into_iter().collect()
    }

    fn quorum(&self, lost: &[&NodeStatus]) -> Vec<LossEffect> {
        let (voters, state) = (&self.state.voters, self.state);
        let quorum = voters.quorum(self.cluster);
        if voters.serving.iter().filter(|name| !includes(lost, name)).count() >= quorum {
            return Vec::new();
        }
        // In failsafe mode, the leader continues without etcd while it reaches all other Patroni members.
        let setting = state.settings.as_ref().and_then(|settings| settings.get("failsafe_mode")?.as_bool());
        let failsafe_holds = (state.failsafe || setting == Some(true)) && lost.iter().all(|node| node.role.is_none());
        // A paused Patroni does not demote the leader, but it needs etcd to replace a synchronous standby.
        let pause_holds = state.paused && lost.iter().all(|node| node.role.is_none_or(|role| role == Role::Replica));
        let writes = (!failsafe_holds && !pause_holds).then_some(LossEffect::WritesStop);
        (voters.serving.len() >= quorum).then_some(LossEffect::QuorumLost).into_iter().chain(writes).collect()
    }

    fn database(&self, lost: &[&NodeStatus]) -> Option<LossEffect> {
        let roles: Vec<Role> = lost.iter().filter_map(|node| node.role.filter(|_| node.works)).collect();
        let role = [Role::Leader, Role::SyncStandby, Role::QuorumStandby, Role::Replica]
            .into_iter()
            .find(|role| roles.contains(role))?;
        let others = || self.status.nodes.iter().filter(|node| !includes(lost, &node.node) && node.works);
        let quorum_standbys = others().filter(|node| node.role == Some(Role::QuorumStandby)).count();
        let needed = usize::try_from(self.cluster.patroni.synchronous_node_count).unwrap_or(usize::MAX);
        match role {
            Role::Leader if self.can_fail_over && (roles.len() == 1 || self.keeps_candidate(&roles, &others())) => {
                Some(LossEffect::Failover)
            }
            Role::Leader => Some(LossEffect::WritesStop),
            Role::Replica => None,
            Role::QuorumStandby if quorum_standbys >= needed => None,
            Role::SyncStandby | Role::QuorumStandby => {
                let is_eligible = |node: &NodeStatus| {
                    node.role != Some(Role::Leader)
                        && self.cluster.node(&node.node).is_some_and(|node| !node.tags.nosync)
                };
                let is_blocked = self.state.durability(self.cluster).is_strict() && !others().any(is_eligible);
                Some(if is_blocked || self.state.voters.full || !self.leader_reloads {
                    LossEffect::WritesStop
                } else {
                    LossEffect::StandbyChanges
                })
            }
        }
    }

    /// Returns whether one of the `others` can still be promoted and commit, if replicas with these `roles` are lost with the leader.
    fn keeps_candidate<'n>(&self, roles: &[Role], others: &(impl Iterator<Item = &'n NodeStatus> + Clone)) -> bool {
        let tags = |node: &NodeStatus| self.cluster.node(&node.node).map(|node| &node.tags);
        let lost_voters = roles.iter().filter(|role| **role == Role::QuorumStandby).count();
        let durability = self.state.durability(self.cluster);
        let has_all_commits = |node: &NodeStatus| match node.role {
            Some(Role::QuorumStandby) => {
                u32::try_from(lost_voters).is_ok_and(|lost| lost < self.cluster.patroni.synchronous_node_count)
            }
            Some(Role::Replica) => durability == Durability::Async,
            role => role.is_some(),
        };
        let eligible = others.clone().filter(|node| node.role.is_some() && tags(node).is_some_and(|tags| !tags.nosync));
        others.clone().any(|node| has_all_commits(node) && tags(node).is_some_and(|tags| !tags.nofailover))
            && (!durability.is_strict() || eligible.count() > 1)
    }

    fn entry(&self, lost: &[&NodeStatus]) -> Option<LossEffect> {
        let (serves_clients, effect) = match self.cluster.proxy_vip() {
            Some(_) => (lost.iter().any(|node| node.vip == Some(true)), LossEffect::VipMoves),
            None => (lost.iter().any(|node| is_running(node, NodeRole::Proxy)), LossEffect::ClientsReconnect),
        };
        let has_other = has_other_entry(self.cluster, &self.status.nodes, lost);
        serves_clients.then_some(if has_other { effect } else { LossEffect::WritesStop })
    }

    fn reads(&self, lost: &[&NodeStatus]) -> Option<LossEffect> {
        let readers = self.status.reads.nodes.as_deref()?;
        let lost_readers = readers.iter().filter(|reader| includes(lost, reader)).count();
        // A failover promotes a replica, which then leaves the read port.
        let leaving = lost_readers
            + usize::from(lost.iter().any(|node| node.role == Some(Role::Leader) && !readers.contains(&node.node)));
        if !readers.is_empty() && leaving >= readers.len() && !self.cluster.reads_fall_back_to_leader() {
            return Some(LossEffect::ReadsStop);
        }
        (lost_readers > 0).then_some(LossEffect::ReadersReconnect)
    }
}
