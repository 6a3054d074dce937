//! The checks that refuse a switchover, a failover or the removal of a node.

use std::collections::BTreeSet;

use crate::cluster::{Cluster, NodeName, NodeRole};
use crate::component::checks::{resources, startup};
use crate::component::{parts, patroni, postgresql};
use crate::health::{ClusterState, Database, Finding, NodeEvent};
use crate::message::{Message, Phrase, ToMessage, msg, phrase};
use crate::plan::Action;

/// The largest lag of a candidate, in bytes. Writes stop while it replays this much.
const LAG: u64 = patroni::NEAR;
/// The age in seconds above which an open transaction refuses a switchover.
pub(in crate::plan) const TRANSACTION: u64 = 15;

/// The hint for a switchover that only a restricted node could serve.
pub(super) const RESTRICTED: Phrase = phrase!(
    "`quorate status` shows the restricted nodes. After the upgrade of a host, run `quorate apply`. If the node stays restricted, run `quorate os crossover`."
);

/// Returns the hint for a leader whose Patroni does not respond. The other members list it until its lock expires, and a switchover
/// away from it is impossible.
pub(in crate::plan) fn silent_leader_hint(state: &ClusterState, leader: &NodeName) -> Option<Message> {
    if state.members.contains(leader) {
        return None;
    }
    Some(if state.blocked_apis.contains(leader) {
        crate::component::blocked_api(leader)
    } else if state.paused {
        msg!(
            "The leader {leader} does not respond, and maintenance mode prevents a failover. Run `quorate status` to see the next step."
        )
    } else {
        msg!(
            "The leader {leader} does not respond. If it has failed, wait for the automatic failover until `quorate status` shows the new leader, then repeat the command. Otherwise, restore SSH access to the host."
        )
    })
}

/// Returns the hint for an operation that cannot be done on the leader.
pub(super) fn change_leader_first(state: &ClusterState, leader: &NodeName) -> Message {
    silent_leader_hint(state, leader)
        .unwrap_or_else(|| msg!("Run `quorate switchover` first to make another node the leader."))
}

/// Returns whether a node is the only streaming replica.
pub(super) fn is_last(state: &ClusterState, leader: &NodeName, node: &NodeName) -> bool {
    let mut others = state.streaming.iter().filter(|name| *name != leader);
    others.next() == Some(node) && others.next().is_none()
}

fn has_nofailover(node: &NodeName) -> Message {
    msg!("{node} cannot be promoted: it has the `nofailover` tag in the inventory")
}

/// Returns why a replica must not be promoted by force.
pub(super) fn no_failover(cluster: &Cluster, state: &ClusterState, node: &NodeName) -> Option<Finding> {
    let refuse = |id, text: Message, remedy: Message| Some(Finding::down(id, node, text).remedy(remedy));
    if state.voters.serving.is_empty() {
        let remedy = msg!("Run `quorate check` to see the command that restores the quorum.");
        return refuse("change.quorum", msg!("cannot promote a replica while etcd has no quorum"), remedy);
    }
    if let Some(leader) = state.leader.as_ref().filter(|leader| *leader != node) {
        if let Some(remedy) = silent_leader_hint(state, leader) {
            return refuse("change.leader", msg!("{leader} still holds the leader lock"), remedy);
        }
        let remedy = msg!("Run `quorate switchover --to {node}` to change the leader without losing data.");
        return refuse("change.leader", msg!("no failover is needed: {leader} is the leader"), remedy);
    }
    if let Some(risk) = split_brain_risk(state).filter(|_| state.leader.is_none()) {
        return Some(risk);
    }
    if cluster.node(node).is_some_and(|node| node.tags.nofailover) {
        let remedy = msg!("Choose another replica, or remove the tag `nofailover` from the inventory.");
        return refuse("change.candidate", has_nofailover(node), remedy);
    }
    let own = state.wal_end.get(node);
    let (name, latest) = state.wal_end.iter().filter(|(_, end)| Some(*end) > own).max_by_key(|(_, end)| **end)?;
    let text = match own.filter(|own| own.timeline < latest.timeline) {
        Some(own) => msg!(
            "{node} is on timeline {old}, but {name} is on the newer timeline {new}",
            old = own.timeline,
            new = latest.timeline
        ),
        None => msg!("{name} has received more WAL than {node}"),
    };
    let remedy = msg!(
        "Run `quorate failover {name}` to lose fewer commits. To continue anyway, add `--ignore change.candidate`."
    );
    refuse("change.candidate", text, remedy)
}

/// Reports a primary that would keep accepting writes after a failover.
pub fn split_brain_risk(state: &ClusterState) -> Option<Finding> {
    let node = state.unmanaged_primary()?;
    let (text, remedy) = if state.unreachable_primaries.contains(node) {
        (
            msg!(
                "{node} does not respond, but a replica is still streaming from it; a failover could create a second primary"
            ),
            msg!(
                "Start Patroni on {node}. To fail over instead, stop PostgreSQL there or power off the host. A replica notices a lost host after `wal_receiver_timeout` (60 s by default)."
            ),
        )
    } else {
        (
            msg!(
                "PostgreSQL is running as a primary on {node}, but its Patroni does not respond; a failover would create a second primary"
            ),
            msg!("Run `systemctl start patroni` on {node}. To fail over instead, stop PostgreSQL on {node} first."),
        )
    };
    Some(Finding::down("change.leader", node, text).remedy(remedy))
}

/// Refuses an operation on a node of the inventory that lacks the role which it needs.
pub(super) fn wrong_role(cluster: &Cluster, name: &NodeName, role: NodeRole) -> Option<Finding> {
    cluster.node(name).filter(|node| !node.has_role(role))?;
    let (nodes, role) = (parts::listed(cluster.with_role(role).map(|node| &node.name)), role.as_str());
    let text = msg!("{name} does not have the role `{role}` in the inventory");
    let remedy = msg!("Choose a node with that role ({nodes}), or restore the role of {name} in the inventory.");
    Some(Finding::down("change.refused", name, text).remedy(remedy))
}

/// Returns why these nodes cannot be removed now. A healthy quorum, a streaming replica and a proxy must remain.
pub(super) fn needed(
    cluster: &Cluster,
    state: &ClusterState,
    leader: &NodeName,
    nodes: &BTreeSet<NodeName>,
) -> Vec<Finding> {
    let mut refusals: Vec<Finding> = nodes.iter().filter_map(|name| stays(cluster, state, leader, name)).collect();
    // A member that is not in the inventory may have any role.
    let removes = |role| nodes.iter().any(|name| cluster.node(name).is_none_or(|node| node.has_role(role)));
    let quorum = no_quorum(cluster, state, nodes).filter(|_| removes(NodeRole::Voter));
    let replica = || no_replica(cluster, state, leader, nodes).filter(|_| removes(NodeRole::Database));
    refusals.extend(quorum.or_else(replica));
    if refusals.is_empty() {
        refusals.extend(no_proxy(cluster, nodes));
    }
    refusals
}

/// Returns why a role cannot be removed from a node now.
pub(super) fn needed_role(
    cluster: &Cluster,
    state: &ClusterState,
    leader: &NodeName,
    name: &NodeName,
    role: NodeRole,
) -> Vec<Finding> {
    let nodes = BTreeSet::from([name.clone()]);
    let refuse = |text: Message, remedy: Message| vec![Finding::down("change.refused", name, text).remedy(remedy)];
    match role {
        _ if cluster.node(name).is_none() => refuse(
            msg!("cannot remove a role from {name}: it is not in the inventory"),
            msg!(
                "Check the node name. The nodes in the inventory are {nodes}.",
                nodes = parts::listed(cluster.nodes.iter().map(|node| &node.name))
            ),
        ),
        NodeRole::Voter => no_quorum(cluster, state, &nodes).into_iter().collect(),
        NodeRole::Database => {
            stays(cluster, state, leader, name).into_iter().chain(no_replica(cluster, state, leader, &nodes)).collect()
        }
        NodeRole::Proxy | NodeRole::VipCandidate => refuse(
            msg!("the role `{role}` holds no data, so this command does not remove it", role = role.as_str()),
            msg!("Remove the role from the inventory and run `quorate apply`."),
        ),
    }
}

/// Refuses to remove voters unless the remaining ones are a majority and all of them are healthy.
fn no_quorum(cluster: &Cluster, state: &ClusterState, nodes: &BTreeSet<NodeName>) -> Option<Finding> {
    let names = cluster.voters().map(|node| &node.name);
    let stay = names.filter(|name| !nodes.contains(*name) && !state.voters.removed.contains(*name));
    let silent = parts::listed(stay.clone().filter(|name| !state.voters.serving.contains(*name)));
    let refuse = |text: Message| Finding::down("change.quorum", "cluster", text);
    if !silent.is_empty() {
        let text = msg!("all remaining etcd members must be healthy, but etcd is unavailable on {silent}");
        return Some(refuse(text).remedy(msg!(
            "Recover each unavailable node first, or add its name to this command if it is permanently lost."
        )));
    }
    let remaining = stay.count();
    (remaining < cluster.quorum()).then(|| {
        let text = msg!(
            "only {remaining} of {total} etcd members would remain, which is not a quorum",
            total = cluster.voters().count()
        );
        refuse(text).remedy(msg!("Remove fewer nodes at a time, and add their replacements before you remove more."))
    })
}

/// Refuses to remove database nodes unless a streaming replica remains. The only replica can be removed if it does not stream.
fn no_replica(
    cluster: &Cluster,
    state: &ClusterState,
    leader: &NodeName,
    nodes: &BTreeSet<NodeName>,
) -> Option<Finding> {
    let replicas = cluster.database_nodes().map(|node| &node.name).filter(|name| *name != leader);
    let mut stay = replicas.clone().filter(|name| !nodes.contains(*name));
    let has_others = stay.clone().next().is_some();
    let is_only_and_down = replicas.count() == 1 && !has_others && state.streaming.is_disjoint(nodes);
    let can_promote = |name: &NodeName| {
        cluster.node(name).is_some_and(|node| cluster.can_promote(node)) && !state.releases.restricts(name)
    };
    let suffices =
        |name: &NodeName| state.streaming.contains(name) && (can_promote(name) || !nodes.iter().any(can_promote));
    // Removing the leader is refused anyway, and no replica streams from a leader that has failed.
    if nodes.contains(leader) || is_only_and_down || stay.any(suffices) {
        return None;
    }
    let text = msg!("no streaming replica would remain for a failover from {leader}");
    Some(Finding::down("change.candidate", "cluster", text).remedy(if has_others {
        msg!("Wait until another replica is streaming.")
    } else {
        msg!("Add another database node to the inventory and run `quorate apply` first.")
    }))
}

/// Refuses to remove the last nodes through which clients connect.
fn no_proxy(cluster: &Cluster, nodes: &BTreeSet<NodeName>) -> Option<Finding> {
    let role = cluster.entry_role();
    cluster.with_role(role).all(|node| nodes.contains(&node.name)).then(|| {
        let role = role.as_str();
        let text = msg!("no node with the role `{role}` would remain, so clients could not connect");
        Finding::down("change.refused", "cluster", text)
            .remedy(msg!("Give another node that role in the inventory and run `quorate apply` first."))
    })
}

/// Returns why one node cannot be removed, regardless of the others.
fn stays(cluster: &Cluster, state: &ClusterState, leader: &NodeName, name: &NodeName) -> Option<Finding> {
    let (ours, listed) = (cluster.node(name).is_some(), state.listed.contains_key(name.as_str()));
    if name == leader {
        let text = msg!("cannot remove {name}: it is the leader");
        return Some(Finding::down("change.leader", name, text).remedy(change_leader_first(state, leader)));
    }
    if !ours && !listed && !state.voters.others.contains(name.as_str()) && !state.voters.unstarted {
        let nodes = parts::listed(cluster.nodes.iter().map(|node| &node.name));
        let text = msg!("{name} is neither in the inventory nor a member of the cluster");
        let remedy = msg!("Check the node name. The nodes in the inventory are {nodes}.");
        return Some(Finding::down("change.refused", name, text).remedy(remedy));
    }
    // A node that cannot be stopped would keep acting as a member, and could take the VIP.
    (listed && !state.members.contains(name)).then(|| {
        let text = msg!("Patroni lists {name} as running, but quorate cannot reach the host to stop its services");
        let remedy = if ours {
            msg!("Restore SSH access to the host.")
        } else {
            msg!("Add the node to the inventory again until it has been removed from the cluster.")
        };
        let wait =
            msg!("If the host is powered off, try again in 30 seconds, when its member key in etcd has expired.");
        Finding::down("host.answers", name, text).remedy(Message::sentences([remedy, wait]))
    })
}

/// Reports that no replica can be promoted.
pub fn no_candidate(leader: &NodeName) -> Finding {
    Finding::down("change.candidate", "cluster", msg!("no replica can be promoted to replace {leader} now"))
        .remedy(msg!("Run `quorate verify` to see what is wrong with the replicas."))
}

/// Returns why a replica cannot be promoted.
pub(in crate::plan) fn candidate(
    cluster: &Cluster,
    state: &ClusterState,
    leader: &NodeName,
    to: &NodeName,
) -> Option<Finding> {
    let fits = crate::plan::candidate(cluster, state, leader);
    let instead = fits.map_or_default(|node| msg!("{node} can be promoted instead"));
    let refuse = |text: Message| Finding::down("change.candidate", to, Message::clauses([text, instead.clone()]));
    if cluster.node(to).is_some_and(|node| node.tags.nofailover) {
        return Some(refuse(has_nofailover(to)));
    }
    if state.releases.restricts(to) {
        return Some(
            refuse(msg!("{to} cannot be promoted during its change of release")).remedy(RESTRICTED.to_message()),
        );
    }
    if !state.streaming.contains(to) {
        return Some(refuse(msg!("{to} is not streaming from {leader}")));
    }
    (lacks_synchronous_role(state, to) && cluster.node(to).is_some_and(|node| node.tags.nosync)).then(|| {
        refuse(msg!("{to} has the `nosync` tag, and Patroni switches over only to a synchronous standby"))
            .remedy(msg!("Choose another replica, or remove the tag from the inventory and run `quorate apply`."))
    })
}

/// Returns whether a replica must become a synchronous standby before Patroni switches over to it.
pub(in crate::plan) fn lacks_synchronous_role(state: &ClusterState, node: &NodeName) -> bool {
    !state.synchronous.is_empty() && !state.synchronous.contains(node)
}

/// Returns whether quorate may choose a replica. Only a replica that the operator has named is made a synchronous standby first.
pub(super) fn is_eligible(cluster: &Cluster, state: &ClusterState, leader: &NodeName, node: &NodeName) -> bool {
    !lacks_synchronous_role(state, node) && candidate(cluster, state, leader, node).is_none()
}

/// Returns the standby that a planned switchover names, if it can still be promoted. It takes precedence over a new choice,
/// because under load the standby with the least lag changes from one second to the next.
pub fn named_candidate<'a>(cluster: &Cluster, state: &ClusterState, action: &'a Action) -> Option<&'a NodeName> {
    let switchover = action.switchover()?;
    switchover.expected.as_ref().filter(|to| is_eligible(cluster, state, &switchover.from, to))
}

/// Returns what a replica must still catch up on before a switchover: WAL, replication slots and collation versions.
pub fn not_ready(cluster: &Cluster, state: &ClusterState, leader: &NodeName, to: &NodeName) -> Vec<Finding> {
    let lag = state.lag.get(to).filter(|lag| **lag > LAG).map(|lag| {
        let text = msg!(
            "{to} is {lag} MiB behind the leader; writes would stop until it has replayed that WAL",
            lag = lag >> 20
        );
        Finding::down("change.lag", to, text)
            .remedy(msg!("Wait until the replica has caught up. `quorate verify` shows the lag."))
    });
    // A replica that does not answer may be restarting to copy a slot.
    let unknown = Database::default();
    let replica = state.databases.get(to).unwrap_or(&unknown);
    let primary = state.databases.get(leader).filter(|_| !state.is_standby);
    let lagging = primary.map_or_default(|primary| postgresql::lagging_slots(cluster, primary, replica));
    let unprotected = primary.into_iter().flat_map(|primary| postgresql::unprotected_slots(cluster, primary, replica));
    let slots = unprotected.map(|name| {
        let (text, hint) = if lagging.contains(&name) {
            (
                msg!("a failover to {node} would lose changes that the client of the slot {name} has not read", node = to),
                msg!("Let the slot's client read its changes. The replicas protect the slot as soon as the client has caught up."),
            )
        } else {
            (
                msg!("the permanent slot {name} is not synchronized to {to} yet"),
                msg!("Wait until `quorate verify` reports `postgresql.slots` as ok."),
            )
        };
        Finding::down("change.slot_sync", to, text).remedy(hint)
    });
    let undeclared = primary.map_or_default(|primary| postgresql::undeclared_slots(cluster, primary));
    let uncopied = undeclared.iter().filter(|slot| !slot.is_copied_to(replica));
    let uncopied = uncopied.map(|slot| slot.loss(&[to], |text| Finding::down("change.slot_sync", to, text)));
    lag.into_iter().chain(slots).chain(uncopied).chain(resources::collation_refusal(state, to)).collect()
}

/// Returns the state that was set by hand and would keep clients from writing to a promoted replica.
pub fn runtime_refusals(state: &ClusterState, to: &NodeName) -> Vec<Finding> {
    let route = state.routing_obstacles(to).next().map(|difference| {
        let text = msg!("clients could not reach {to} as the leader: {reason}", reason = difference.text);
        Finding::down("change.route", to, text).remedy(difference.remedy())
    });
    let replay = state.replay_obstacles(to).next();
    let replay = replay.map(|paused| Finding::down("change.lag", to, paused.text.clone()).remedy(paused.remedy()));
    // A run that introduces the VIP starts keepalived only after its switchover.
    let vip = (state.vip_holder.is_some() && state.cannot_take_vip.contains(to)).then(|| {
        Finding::down("change.route", to, msg!("{to} could not take the VIP, because its keepalived is not running"))
            .remedy(msg!("Run `systemctl restart keepalived` on {to}."))
    });
    route.into_iter().chain(replay).chain(vip).collect()
}

/// Returns why a replica would not work as the leader, however far it has caught up.
pub fn promotion_refusals(state: &ClusterState, to: &NodeName) -> Vec<Finding> {
    startup::refusal_of(state, to, NodeEvent::Promotion).into_iter().chain(runtime_refusals(state, to)).collect()
}

/// Reports a long transaction on the leader, which a switchover would abort.
pub(in crate::plan) fn transaction(state: &ClusterState, leader: &NodeName) -> Option<Finding> {
    let oldest = state.databases.get(leader)?.oldest.as_ref().filter(|oldest| oldest.seconds > TRANSACTION)?;
    // The preflight names the transactions of pooled clients.
    if crate::component::pgbouncer::blocking_transactions(state).iter().any(|pooled| pooled.pid == oldest.pid) {
        return None;
    }
    let text = msg!(
        "a transaction of role {role} has been open for {seconds} s and would be aborted",
        role = oldest.role,
        seconds = oldest.seconds
    );
    let remedy = msg!(
        "Wait for the transaction to finish (PID {pid} on {leader}), or add `--ignore change.transaction` to abort it.",
        pid = oldest.pid
    );
    Some(Finding::down("change.transaction", leader, text).remedy(remedy))
}
