//! What a restriction costs, and what the promotion of a restricted node risks.

use super::Standings;
use crate::cluster::{ClientRoute, Cluster, Durability, Duty, Node, NodeName, Readers, Standing};
use crate::health::UnfinishedWorkflow;
use crate::health::{ClusterState, Dependent, DependentKind, Finding, MIXED_SYSTEMS};
use crate::message::{Message, msg};
use crate::plan::Unfinished;

fn names<'a>(nodes: impl Iterator<Item = &'a Node>) -> Message {
    Message::list(nodes.map(|node| Message::verbatim(&node.name)))
}

fn free_replicas<'a>(
    cluster: &'a Cluster,
    leader: Option<&'a NodeName>,
    standings: &'a Standings,
) -> impl Iterator<Item = &'a Node> {
    let is_free = |node: &&Node| standings.get(&node.name).is_none_or(|standing| standing.duty == Duty::Full);
    cluster.database_nodes().filter(move |node| Some(&node.name) != leader).filter(is_free)
}

fn reaches_leader(route: &ClientRoute<'_>) -> bool {
    route.fallback || route.readers == Some(Readers::Any)
}

/// Warns of each port whose last server is the replica `node`.
pub fn last_reader_warnings(
    cluster: &Cluster,
    leader: Option<&NodeName>,
    standings: &Standings,
    node: &NodeName,
) -> Vec<Message> {
    let is_last = |route: &ClientRoute<'_>| {
        free_replicas(cluster, leader, standings).filter(|one| route.admits(one)).map(|one| &one.name).eq([node])
    };
    let warning = |route: ClientRoute<'_>| {
        let key = if route.name.is_some() { "fallback: yes" } else { "haproxy.replica_fallback: yes" };
        Message::lines([
            msg!("port {port} refuses all clients for as long as its replicas are restricted", port = route.port),
            msg!(
                "To keep these reads, first set `{key}` and run `quorate apply`, or move the readers to port {port}.",
                port = cluster.haproxy.primary_port
            ),
        ])
    };
    cluster.read_routes().filter(|route| !reaches_leader(route) && is_last(route)).map(warning).collect()
}

/// Describes the redundancy that is left while the nodes have these standings.
pub fn redundancy(cluster: &Cluster, leader: Option<&NodeName>, standings: &Standings) -> Message {
    let replicas = || free_replicas(cluster, leader, standings);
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
        if reaches_leader(&route) {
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
    let hint = step_after_apply(state);
    (!nodes.is_empty())
        .then(|| Finding::degraded(MIXED_SYSTEMS, "cluster", Message::clauses([text, cost])).remedy(hint))
}

/// Names the next step of a change of release.
pub fn next_step(state: &ClusterState) -> Message {
    let releases = &state.releases;
    let awaits_apply = releases.systems.iter().any(|(node, os)| {
        let [running, decided] = [&releases.running, &releases.decided].map(|all| all.get(node).map(|one| &one.duty));
        state.mute.contains(node)
            || matches!(running, Some(Duty::Prepared(release)) if *release != os.to_string())
            || running.zip(decided).is_some_and(|(running, decided)| running != decided)
    });
    if awaits_apply { msg!("Run `quorate apply`.") } else { step_after_apply(state) }
}

fn step_after_apply(state: &ClusterState) -> Message {
    let releases = &state.releases;
    let standings = if releases.decided.is_empty() { &releases.running } else { &releases.decided };
    let is_restricted = |node: &&NodeName| standings.get(*node).is_some_and(Standing::is_restricted);
    if let Some((node, _)) = standings.iter().find(|(_, one)| matches!(one.duty, Duty::Prepared(_))) {
        return msg!("Upgrade the host of {node}, reboot it, and run `quorate apply`.");
    }
    if let Some(node) = releases.restart_due.iter().find(is_restricted) {
        return msg!(
            "PostgreSQL on {node} still runs with its former libraries. Run `quorate restart {node}`, then `quorate apply`."
        );
    }
    let newest = releases.systems.values().map(|os| os.version).max();
    let is_old = |node: &&NodeName| releases.systems.get(*node).is_some_and(|os| Some(os.version) < newest);
    let replicas = || releases.systems.keys().filter(|node| state.leader.as_ref() != Some(*node));
    let candidate = replicas().find(|node| !is_old(node) && !is_restricted(node));
    let command = candidate.map_or_else(|| "os crossover".to_owned(), |node| format!("switchover --to {node}"));
    match (replicas().find(is_old), state.leader.as_ref().filter(is_old)) {
        (Some(node), Some(_)) => msg!(
            "Run `quorate os prepare {node}`, and upgrade that host. If you replace the old hosts instead, run `quorate {command}`."
        ),
        (Some(node), None) => msg!("Run `quorate os prepare {node}`, and upgrade that host. Or remove that node."),
        (None, Some(leader)) => msg!("Run `quorate {command}`, because only the leader {leader} has the old release."),
        (None, None) => msg!(
            "If they have the newer release, run `quorate os crossover`. Otherwise upgrade their hosts or remove them, and run `quorate apply`."
        ),
    }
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
    let names = Dependent::labels(indexes);
    Some(if names.is_empty() {
        msg!("{node} compares text differently, but no index is at risk; run `quorate os crossover` afterwards")
    } else {
        msg!(
            "until `quorate os crossover` has rebuilt them, these indexes can miss rows and accept duplicates: {names}"
        )
    })
}

/// Describes an unfinished crossover.
pub(in crate::plan) fn unfinished(workflow: &UnfinishedWorkflow, usual: Unfinished) -> Unfinished {
    let stage = &workflow.record.stage;
    let description =
        msg!("`quorate os crossover` has not finished (stage: {stage}), so clients and jobs may be blocked");
    Unfinished { description, ..usual }
}

/// Describes a change of `patroni.yml` that only gives its nodes another standing.
pub(in crate::plan) fn changed_standing(file: &crate::plan::FileDifference) -> Option<Message> {
    let is_standing =
        |key: &String| [Standing::DUTY_TAG, Standing::LIBRARIES_TAG].map(Some).contains(&key.strip_prefix("tags."));
    if !file.keys.keys().any(is_standing)
        || !file.keys.keys().all(|key| key.starts_with("tags.") || key == crate::plan::HBA_KEY)
    {
        return None;
    }
    let nodes = Message::list(file.nodes.iter().map(Message::verbatim));
    let is_lifted = file.keys.get(&format!("tags.{}", Standing::DUTY_TAG)).is_some_and(|[_, new]| new.is_empty());
    // The inventory itself can have these tags.
    let is_free = ["tags.noloadbalance", "tags.nofailover"].iter().all(|key| file.keys.contains_key(*key));
    Some(match (is_lifted, is_free) {
        (true, true) => msg!("ends the restriction of {nodes}, which can serve reads and be promoted again"),
        (true, false) => msg!("ends the restriction of {nodes}"),
        (false, _) => msg!("adapts {nodes} to the change of release"),
    })
}
