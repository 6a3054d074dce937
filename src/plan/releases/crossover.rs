//! Decides where a crossover leads.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::{conflict, stored, surveys};
use crate::cluster::{Cluster, Duty, Libraries, Node, NodeName, Standing, TextRules};
use crate::health::{CROSSOVER, ClusterState, Dependents, Finding};
use crate::message::{Message, msg};
use crate::plan::Hosts;

/// The decisions of a crossover. Its record stores them.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Crossover {
    /// The libraries that the indexes are rebuilt with.
    pub target: Libraries,
    /// The rules in which they differ from those that the indexes were built with.
    pub changed: BTreeSet<TextRules>,
    /// The nodes that give right results with the rebuilt indexes.
    pub new_side: BTreeSet<String>,
    /// Whether the leader was one of the other nodes.
    pub switches_over: bool,
    /// The standing of each node at the beginning, to which a canceled crossover returns.
    pub before: BTreeMap<String, Standing>,
}

fn refusal(subject: impl std::fmt::Display, text: Message, hint: Message) -> Finding {
    Finding::down(CROSSOVER, subject.to_string(), text).remedy(hint)
}

impl Crossover {
    /// Returns the crossover that the cluster needs, if any. It leads to the leader's libraries if the indexes do not match them, and
    /// otherwise to the newest ones. So it never leads back to an older release.
    ///
    /// # Errors
    /// The reason why it cannot begin.
    pub fn plan(cluster: &Cluster, hosts: &Hosts, state: &ClusterState) -> Result<Option<Self>, Box<Finding>> {
        let releases = &state.releases;
        let leader = state.leader.as_ref().and_then(|name| Some((name, releases.libraries.get(name)?)));
        let Some(((leader, of_leader), dependents)) = leader.zip(releases.dependents.as_ref()) else {
            return Err(crate::plan::no_leader().into());
        };
        let built_with = releases.decided.get(leader).and_then(|standing| standing.indexed_with.as_ref());
        let age = |name: &NodeName| {
            let icu = releases.libraries.get(name).and_then(|libraries| libraries.icu.parse::<u32>().ok());
            (releases.systems.get(name).map(|os| os.version), icu)
        };
        let target = if built_with.is_some() || dependents.are_stale() {
            of_leader
        } else {
            let newer = releases.libraries.iter().filter(|(name, _)| age(name) > age(leader));
            let conflicting = newer.filter(|(_, own)| conflict(Some(dependents), own, of_leader));
            let Some((_, newest)) = conflicting.max_by_key(|(name, _)| age(name)) else { return Ok(None) };
            newest
        };
        let new_side = Self::side_of(target, state, dependents);
        let crossover = Self {
            target: target.clone(),
            changed: built_with.unwrap_or(of_leader).differences(target),
            switches_over: !new_side.contains(leader.as_str()),
            new_side,
            before: stored(cluster, hosts).into_iter().map(|(name, standing)| (name.to_string(), standing)).collect(),
        };
        crossover.obstacle(cluster, hosts, state).map_or(Ok(Some(crossover)), |finding| Err(finding.into()))
    }

    fn side_of(target: &Libraries, state: &ClusterState, dependents: &Dependents) -> BTreeSet<String> {
        let alike = state.releases.libraries.iter().filter(|(_, own)| !conflict(Some(dependents), own, target));
        alike.map(|(name, _)| name.to_string()).collect()
    }

    fn obstacle(&self, cluster: &Cluster, hosts: &Hosts, state: &ClusterState) -> Option<Finding> {
        // The next `apply` would take the former release for that of the indexes.
        if let Some((node, _)) = surveys(cluster, hosts).find(|(_, survey)| survey.former_release().is_some()) {
            let text = msg!("{node} still has the programs of its former release");
            return Some(refusal(node, text, msg!("Run `quorate apply` first.")));
        }
        if let Some(node) = state.releases.restart_due.iter().find(|node| self.is_new(node)) {
            let text = msg!("PostgreSQL on {node} was started before its libraries were replaced");
            return Some(refusal(node, text, msg!("Run `quorate restart {node}`, or reboot that host.")));
        }
        (self.switches_over && self.candidate(cluster, state).is_none()).then(|| {
            let text = msg!("no replica with {release} can be promoted now", release = self.target.release);
            refusal("cluster", text, msg!("Run `quorate verify` to see what is wrong with the replicas."))
        })
    }

    /// Returns the replica of the new side to switch over to. One that an earlier run has closed comes first.
    pub fn candidate<'a>(&self, cluster: &'a Cluster, state: &ClusterState) -> Option<&'a NodeName> {
        let is_fit = |node: &&Node| {
            let name = &node.name;
            cluster.can_promote(node) && self.is_new(name) && !self.is_prepared(name) && state.streaming.contains(name)
        };
        let is_closed = |name| state.releases.running.get(name).is_some_and(|running| running.duty == Duty::Closed);
        let rank = |node: &&'a Node| Reverse((is_closed(&node.name), node.tags.priority()));
        cluster.database_nodes().filter(is_fit).min_by_key(rank).map(|node| &node.name)
    }

    /// Makes the leader's libraries the target. A failover by hand has left the new side after the first `REINDEX`.
    pub fn turn_to_leader(&mut self, state: &ClusterState) {
        let leader = state.leader.as_ref().and_then(|name| state.releases.libraries.get(name));
        if let Some((target, dependents)) = leader.zip(state.releases.dependents.as_ref()) {
            self.changed.extend(self.target.differences(target));
            (self.target, self.new_side) = (target.clone(), Self::side_of(target, state, dependents));
        }
    }

    /// Returns whether a node is on the new side.
    pub fn is_new(&self, node: &NodeName) -> bool {
        self.new_side.contains(node.as_str())
    }

    /// Returns whether a node waits for the upgrade of its host. It stays restricted throughout.
    pub fn is_prepared(&self, node: &NodeName) -> bool {
        matches!(self.before(node).duty, Duty::Prepared(_))
    }

    /// Returns the standing of a node at the beginning.
    pub fn before(&self, node: &NodeName) -> Standing {
        self.before.get(node.as_str()).cloned().unwrap_or_default()
    }

    /// Returns the standing of a node at the end.
    pub fn after(&self, node: &NodeName) -> Standing {
        let indexed_with = (!self.is_new(node)).then(|| self.target.clone());
        let duty = match self.before(node).duty {
            prepared @ Duty::Prepared(_) => prepared,
            _ if self.is_new(node) => Duty::Full,
            _ => Duty::Restricted,
        };
        Standing { duty, indexed_with }
    }
}
