//! Maintenance of etcd: members that must join, and the compaction of a full database.

use std::collections::{BTreeMap, BTreeSet};

use super::{Action, ActionKind, Hosts, Impact, Origin, PlanInputs, Verb};
use crate::cluster::{Cluster, ComponentName, NodeName, NodeRole};
use crate::message::{Phrase, msg, phrase};

/// Returns the nodes that must join the etcd cluster again, each with the reason. No other component has members that join.
pub(super) fn joining(situation: PlanInputs<'_>, component: ComponentName) -> BTreeMap<NodeName, Phrase> {
    if component != ComponentName::Etcd {
        return BTreeMap::new();
    }
    let removed = &situation.cluster_state.voters.removed;
    let taken_out = removed.iter().map(|name| (name.clone(), phrase!("this node was removed from the etcd cluster")));
    let why = |name: &NodeName| {
        if removed.contains(name) {
            phrase!("this node is a new etcd member")
        } else {
            phrase!("this etcd member has lost its data")
        }
    };
    let lost = lost(situation.cluster, situation.hosts).into_iter();
    taken_out.chain(lost.map(|name| (name.clone(), why(&name)))).collect()
}

/// Returns the action that compacts a full database. Without a quorum no member reports that alarm, so a plan that starts members
/// includes the action with a condition.
pub(super) fn compaction(situation: PlanInputs<'_>, actions: &[Action]) -> Option<Action> {
    let starts = actions.iter().any(|action| action.verb() == Verb::Start && action.starts(ComponentName::Etcd));
    let state = &situation.cluster_state.voters;
    let has_data = || situation.hosts.values().any(|host| host.has_data(ComponentName::Etcd) == Some(true));
    let condition = if state.full {
        phrase!("etcd rejects writes because its database is full")
    } else if starts && state.serving.is_empty() && has_data() {
        phrase!("only if etcd reports a full database after it regains quorum")
    } else {
        return None;
    };
    let action = Action::new(ActionKind::Compact, Origin::Repair, Impact::None);
    Some(action.because(condition).because(msg!("old revisions are discarded and each member is defragmented")))
}

/// Returns the voters whose etcd data directory is empty although the cluster exists.
pub(super) fn lost(cluster: &Cluster, hosts: &Hosts) -> BTreeSet<NodeName> {
    let exists = exists(cluster, hosts);
    let voters = hosts.iter().filter(|(name, _)| cluster.has_role(name, NodeRole::Voter));
    let empty = voters.filter(|(_, host)| exists && host.has_data(ComponentName::Etcd) == Some(false));
    empty.map(|(name, _)| name.clone()).collect()
}

/// Returns whether a host has this cluster's database. A reinstalled host has neither the data nor the ownership marker.
pub(super) fn exists(cluster: &Cluster, hosts: &Hosts) -> bool {
    hosts.values().any(|host| {
        let owner = host.state.as_ref().and_then(|node| node.owner.as_deref());
        owner == Some(cluster.name.as_str()) && host.has_data(ComponentName::Postgresql) == Some(true)
    })
}
