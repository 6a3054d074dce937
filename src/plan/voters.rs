//! Voters that have lost their data, or were taken out: another is brought in in their place, under the same name.

use std::collections::{BTreeMap, BTreeSet};

use super::{Action, Hosts, Impact, Situation, Verb};
use crate::cluster::{Cluster, ComponentName, NodeName};
use crate::component::Component;
use crate::message::{Phrase, msg, phrase};

/// Those of a component that have to join the others anew, each with the reason; none if its members don't vote.
pub(super) fn gone(situation: Situation<'_>, component: &dyn Component) -> BTreeMap<NodeName, Phrase> {
    if component.votes().is_none() {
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
    let lost = lost(situation.cluster, situation.hosts, component.name()).into_iter();
    taken_out.chain(lost.map(|name| (name.clone(), why(&name)))).collect()
}

/// Returns the action that compacts a full database. Without a quorum no member reports that alarm, so a plan that `starts` members
/// includes the action with a condition.
pub(super) fn compaction(situation: Situation<'_>, component: &dyn Component, starts: bool) -> Option<Action> {
    let (votes, state) = (component.votes()?, &situation.cluster_state.voters);
    let has_data = || situation.hosts.values().any(|host| host.has_data(component.name()) == Some(true));
    let condition = if state.full {
        votes.full
    } else if starts && state.serving.is_empty() && has_data() {
        votes.if_full
    } else {
        return None;
    };
    let action = Action::new(None, component.name(), Verb::Compact, Impact::None);
    Some(action.because(condition).because(msg!("old revisions are discarded and each member is defragmented")))
}

/// Those whose folder is empty although the cluster exists. A host that was installed anew has lost our mark too, so the mark is asked of a
/// host that holds the database.
pub(super) fn lost(cluster: &Cluster, hosts: &Hosts, component: ComponentName) -> BTreeSet<NodeName> {
    let exists = exists(cluster, hosts);
    let empty = hosts.iter().filter(|(_, host)| exists && host.has_data(component) == Some(false));
    empty.map(|(name, _)| name.clone()).collect()
}

/// Whether there is a cluster already: a host has its database.
pub(super) fn exists(cluster: &Cluster, hosts: &Hosts) -> bool {
    hosts.values().any(|host| {
        let owner = host.state.as_ref().and_then(|node| node.owner.as_deref());
        owner == Some(cluster.name.as_str()) && host.has_data(ComponentName::Postgresql) == Some(true)
    })
}
