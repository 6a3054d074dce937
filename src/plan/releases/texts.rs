//! What a restriction costs, and what the promotion of a restricted node risks.

use super::Standings;
use crate::cluster::{Cluster, Durability, Duty, Node, NodeName};
use crate::health::{ClusterState, DependentKind, Finding, MIXED_SYSTEMS};
use crate::message::{Message, msg};

/// The number of indexes that a failover names.
const NAMED: usize = 20;

fn names<'a>(nodes: impl Iterator<Item = &'a Node>) -> Message {
    Message::list(nodes.map(|node| Message::verbatim(&node.name)))
}

/// Describes the redundancy that is left while the nodes have these standings.
pub fn redundancy(cluster: &Cluster, leader: Option<&NodeName>, standings: &Standings) -> Message {
    let is_free = |node: &&Node| standings.get(&node.name).is_none_or(|standing| standing.duty == Duty::Full);
    let replicas = || cluster.database_nodes().filter(|node| Some(&node.name) != leader).filter(is_free);
    let candidates = names(replicas().filter(|node| cluster.can_promote(node)));
    let failover = if candidates.is_empty() {
        msg!("no replica is left for an automatic failover")
    } else {
        msg!("an automatic failover can promote only {candidates}")
    };
    let needed = usize::try_from(cluster.patroni.synchronous_node_count).unwrap_or(usize::MAX);
    let lacks_standbys = replicas().filter(|node| !node.tags.nosync).count() < needed;
    let commits = (cluster.durability != Durability::Async && lacks_standbys)
        .then(|| msg!("commits wait for a restricted standby"));
    let unserved = cluster.read_routes().filter(|route| !replicas().any(|node| route.admits(node))).map(|route| {
        if route.fallback || route.readers == Some(crate::cluster::Readers::Any) {
            msg!("the leader serves the reads on port {port}", port = route.port)
        } else {
            msg!("no server is left for the reads on port {port}", port = route.port)
        }
    });
    Message::clauses([failover].into_iter().chain(commits).chain(unserved))
}

/// Warns of the nodes that their collations restrict.
pub fn restriction_warning(cluster: &Cluster, state: &ClusterState) -> Option<Finding> {
    let standings = &state.releases.decided;
    let is_restricted = |node: &&Node| standings.get(&node.name).is_some_and(|one| one.duty == Duty::Restricted);
    let nodes = names(cluster.database_nodes().filter(is_restricted));
    let text = msg!(
        "these nodes compare text differently from the leader, so they serve no reads and are not promoted automatically: {nodes}"
    );
    let cost = redundancy(cluster, state.leader.as_ref(), standings);
    let is_due = |node: &&Node| state.releases.restart_due.contains(&node.name);
    let hint = cluster.database_nodes().filter(is_restricted).find(is_due).map_or_else(
        || msg!("If they have the newer release, run `quorate os crossover`. Otherwise upgrade their hosts or remove them, and run `quorate apply`."),
        |node| msg!("PostgreSQL on {node} still runs with its former libraries. Run `quorate restart {node}`, then `quorate apply`.", node = node.name),
    );
    (!nodes.is_empty())
        .then(|| Finding::degraded(MIXED_SYSTEMS, "cluster", Message::clauses([text, cost])).remedy(hint))
}

/// Describes the indexes that may give wrong results on a node, if it has other libraries than they were built with.
pub fn indexes_at_risk(state: &ClusterState, node: &NodeName) -> Option<Message> {
    let releases = &state.releases;
    let built_with = releases.decided.get(node)?.indexed_with.as_ref()?;
    let changed = built_with.differences(releases.libraries.get(node)?);
    let Some(dependents) = &releases.dependents else {
        return Some(msg!("until `quorate os crossover` has run, indexes on text can give wrong results on {node}"));
    };
    let indexes = dependents.affected(&changed).filter(|object| object.kind == DependentKind::Index);
    let names = Message::list(indexes.clone().take(NAMED).map(crate::health::Dependent::label));
    let more = indexes.count().saturating_sub(NAMED);
    let names = if more > 0 { msg!("{names} (and {more} more)") } else { names };
    Some(if names.is_empty() {
        msg!("{node} compares text differently, but no index is at risk; run `quorate os crossover` afterwards")
    } else {
        msg!(
            "until `quorate os crossover` has rebuilt them, these indexes can miss rows and accept duplicates: {names}"
        )
    })
}
