//! What an operator asks of a running cluster beside its inventory, as the actions of a plan. Pure.

use std::collections::BTreeSet;

use super::{Action, Impact, Upgrade, Verb, upgrade};
use crate::cluster::{Cluster, ComponentName, Durability, NodeName};
use crate::component::rules::NOTHING;
use crate::component::{patroni, postgresql};
use crate::health::{ClusterState, Database, Finding, Level};

/// By how many bytes whoever takes over may be behind: so much it has to replay while nobody can write.
const LAG: u64 = patroni::NEAR;
/// How many seconds a transaction may be open that a change of the leader would cut.
const TRANSACTION: u64 = 15;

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
    /// No failover happens until that is ended.
    Pause,
    /// That is ended.
    Resume,
    /// A replica's data is replaced by a copy of the leader's.
    Reinit(NodeName),
    /// These are members of the cluster no more.
    Remove(BTreeSet<NodeName>),
    /// The store has lost its majority for good: this member's data is what it goes on with.
    Recover(NodeName),
    /// What was restored beside the leader's data takes its place: the state of that moment.
    Restore(String),
}

impl Operation {
    /// Returns whether something that was written can be gone by it.
    pub const fn gives_data_up(&self) -> bool {
        matches!(self, Self::Restore(_) | Self::Failover(_) | Self::Recover(_))
    }

    /// Returns what is to be done for it; nothing where it is so already.
    pub fn actions(&self, cluster: &Cluster, cluster_state: &ClusterState) -> Vec<Action> {
        if let Self::Recover(survivor) = self {
            return super::recovery::action(cluster, cluster_state, survivor).into_iter().collect();
        }
        if let Self::Failover(node) = self {
            return failover(cluster_state, node).into_iter().collect();
        }
        if *self == Self::Resume && cluster_state.paused {
            return vec![Action::new(None, ComponentName::Patroni, Verb::Resume, Impact::None)];
        }
        let Some(leader) = &cluster_state.leader else { return Vec::new() };
        match self {
            Self::Recover(_) | Self::Resume | Self::Failover(_) => Vec::new(),
            Self::Switchover(Some(to)) if to == leader => Vec::new(),
            Self::Switchover(to) => {
                let to = &to.clone().or_else(|| complete_candidate(cluster, cluster_state, leader));
                let who = to.as_ref().or_else(|| super::candidate(cluster, cluster_state, leader));
                vec![Action { to: to.clone(), ..switchover(cluster, cluster_state, leader, who) }]
            }
            Self::Restart(nodes) => {
                let asked = |name: &&NodeName| nodes.is_empty() || nodes.contains(*name);
                let names = || cluster.nodes.iter().map(|node| &node.name).filter(asked);
                let replicas = names().filter(|name| *name != leader);
                let replicas = replicas.map(|name| super::database::of_replica(cluster, cluster_state, name));
                // Who takes over is known only then: a standby that restarts may be the synchronous one no more.
                replicas
                    .chain(
                        names().find(|name| *name == leader).map(|name| switchover(cluster, cluster_state, name, None)),
                    )
                    .collect()
            }
            Self::Upgrade(upgrade) => upgrade::actions(cluster, cluster_state, upgrade),
            Self::Pause if cluster_state.paused => Vec::new(),
            Self::Pause => vec![
                Action::new(None, ComponentName::Patroni, Verb::Pause, Impact::None)
                    .because("no failover and no change until `quorate resume`"),
            ],
            Self::Reinit(node) => {
                let others = cluster_state.streaming.iter().any(|other| other != node && other != leader);
                let effect = if others {
                    "its data is deleted and copied from the leader anew; it serves nobody until then"
                } else {
                    "its data is deleted and copied from the leader anew; until then nobody can take over from the leader"
                };
                let action = Action::new(Some(node), ComponentName::Postgresql, Verb::Reinit, Impact::RestartReplica);
                vec![action.effect(effect)]
            }
            Self::Restore(moment) => vec![restore(cluster, leader, moment)],
            Self::Remove(nodes) => {
                let voters = &cluster_state.voters;
                let mut nodes: Vec<&NodeName> = nodes.iter().filter(|name| !voters.removed.contains(*name)).collect();
                // Each one that is dead counts among those of which a majority has to serve, until it is forgotten.
                nodes.sort_by_key(|name| voters.serving.contains(*name));
                nodes.into_iter().map(|name| leave(name, cluster_state)).collect()
            }
        }
    }

    /// Returns what forbids it at this moment, each with what to do about it; `health` is what was found of the cluster.
    pub fn refusals(&self, cluster: &Cluster, cluster_state: &ClusterState, health: &[Finding]) -> Vec<Finding> {
        if let Self::Recover(survivor) = self {
            return super::recovery::refusals(cluster_state, survivor);
        }
        if let Self::Failover(node) = self {
            return no_failover(cluster, cluster_state, node).into_iter().collect();
        }
        // If the leader is lost in a pause, nobody takes over before its end.
        if *self == Self::Resume && cluster_state.paused {
            return Vec::new();
        }
        let Some(leader) = &cluster_state.leader else { return vec![super::preflight::no_leader()] };
        match self {
            Self::Pause | Self::Resume => return Vec::new(),
            Self::Reinit(node) if node == leader => {
                let text = format!("{node} leads: its data is what the others are copied from");
                let remedy = "`quorate switchover` lets another node lead first";
                return vec![Finding::down("change.leader", node, text).remedy(remedy)];
            }
            Self::Reinit(node) if is_last(cluster_state, leader, node) => {
                let text = format!(
                    "{node} is the only replica that streams: nobody could take over until it has copied everything anew"
                );
                let remedy = "if another one is ill, name that; else add `--ignore change.candidate`";
                return vec![Finding::down("change.candidate", node, text).remedy(remedy)];
            }
            // Patroni leaves PostgreSQL running then, whatever happens to itself.
            Self::Restore(_) if cluster_state.paused => {
                let finding = Finding::down("change.paused", "cluster", "the cluster is paused");
                return vec![finding.remedy("`quorate resume`, when whoever paused it agrees")];
            }
            Self::Reinit(_) | Self::Restore(_) => return ill(health, patroni::LEADS),
            Self::Remove(nodes) => return needed(cluster, cluster_state, leader, nodes),
            Self::Switchover(_) | Self::Restart(_) | Self::Upgrade(_) | Self::Recover(_) | Self::Failover(_) => {}
        }
        let actions = self.actions(cluster, cluster_state);
        let unfit = if let Self::Upgrade(upgrade) = self { upgrade::refusals(upgrade) } else { Vec::new() };
        let Some(last) = actions.last() else { return unfit };
        let mut refusals = not_well(health);
        refusals.extend(unfit);
        if last.verb == Verb::Switchover {
            let to = last.to.as_ref().or_else(|| super::candidate(cluster, cluster_state, leader));
            match to.map(|to| (to, candidate(cluster, cluster_state, leader, to))) {
                None => refusals.push(no_candidate(leader)),
                Some((_, Some(refusal))) => refusals.push(refusal),
                Some((to, None)) => refusals.extend(not_ready(cluster, cluster_state, leader, to)),
            }
            refusals.extend(transaction(cluster_state, leader));
        }
        refusals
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
    let mut complete = complete.filter(|name| candidate(cluster, state, leader, name).is_none());
    complete.next().or_else(|| super::candidate(cluster, state, leader)).cloned()
}

/// Whether a node is the only one that streams.
fn is_last(state: &ClusterState, leader: &NodeName, node: &NodeName) -> bool {
    let mut others = state.streaming.iter().filter(|name| *name != leader);
    others.next() == Some(node) && others.next().is_none()
}

/// Returns the findings for which a member may not be taken away from the others now.
pub fn not_well(health: &[Finding]) -> Vec<Finding> {
    ill(health, patroni::all_well(0).findings)
}

/// Those findings of some kinds that are not good, as reasons to refuse.
fn ill(health: &[Finding], ids: &[&str]) -> Vec<Finding> {
    let ill = |finding: &&Finding| finding.level != Level::Ok && ids.iter().any(|id| finding.id.starts_with(id));
    health.iter().filter(ill).map(|finding| Finding { level: Level::Down, ..finding.clone() }).collect()
}

fn switchover(cluster: &Cluster, state: &ClusterState, leader: &NodeName, to: Option<&NodeName>) -> Action {
    let who = to.map_or("a standby", NodeName::as_str);
    let action = Action::new(Some(leader), ComponentName::Postgresql, Verb::Switchover, Impact::Switchover);
    let effect = format!("{who} takes over: nobody can write for about a second, and sessions of the leader end");
    super::database::with_local_slots(action.effect(effect), cluster, state, leader)
}

/// The action that makes a replica the leader; none if it leads already.
fn failover(state: &ClusterState, node: &NodeName) -> Option<Action> {
    if state.leader.as_ref() == Some(node) {
        return None;
    }
    let action = Action::new(Some(node), ComponentName::Postgresql, Verb::Failover, Impact::DestroysData);
    let effect = format!("{node} takes writes; commits that it lacks are lost, also when the former leader comes back");
    Some(action.effect(effect))
}

/// Says why a replica shall not become the leader by force.
fn no_failover(cluster: &Cluster, state: &ClusterState, node: &NodeName) -> Option<Finding> {
    let refuse = |id, text: String, remedy: String| Some(Finding::down(id, node, text).remedy(remedy));
    if state.voters.serving.is_empty() {
        let remedy = "`quorate check` names the command that brings it back".to_owned();
        return refuse("change.quorum", "the store of the leader's lease has no majority".to_owned(), remedy);
    }
    if let Some(leader) = state.leader.as_ref().filter(|leader| *leader != node) {
        let remedy = format!("`quorate switchover --to {node}` hands the lead over, and nothing is lost");
        return refuse("change.leader", format!("{leader} leads"), remedy);
    }
    if cluster.node(node).is_some_and(|node| node.tags.nofailover) {
        let remedy = "name another one, or take `nofailover` out of the inventory".to_owned();
        return refuse("change.candidate", format!("{node} never leads: the inventory says nofailover"), remedy);
    }
    let own = state.has.get(node);
    let ahead = state.has.iter().filter(|(_, position)| own.is_none_or(|own| *position > own));
    let ahead = ahead.max_by_key(|(_, position)| **position).map(|(name, _)| name);
    let remedy = |name: &NodeName| format!("`quorate failover {name}` loses less");
    ahead.and_then(|name| refuse("change.candidate", format!("{name} has more of the data than {node}"), remedy(name)))
}

fn restore(cluster: &Cluster, leader: &NodeName, moment: &str) -> Action {
    let action = Action::new(Some(leader), ComponentName::Postgresql, Verb::Restore, Impact::Outage);
    let away = if cluster.durability == Durability::SyncStrict {
        "nobody can read for some seconds, and nobody can write until a replica has copied the database again"
    } else {
        "nobody can read or write for some seconds, and no replica can be read until it has copied the database again"
    };
    let effect = format!("{away}; what was written since {moment} is gone from the database, and kept on {leader}");
    Action { moment: Some(moment.to_owned()), ..action.effect(effect) }
}

fn leave(name: &NodeName, cluster_state: &ClusterState) -> Action {
    let (impact, effect) = if cluster_state.vip_holder.as_ref() == Some(name) {
        (Impact::Switchover, "the VIP moves once; sessions through it end")
    } else if cluster_state.streaming.contains(name) {
        (Impact::RestartReplica, "reads on this replica are cut; writes go on")
    } else {
        (Impact::None, NOTHING)
    };
    let action = Action::new(Some(name), ComponentName::Postgresql, Verb::Leave, impact).effect(effect);
    let why = "its services stop for good, and the other members forget it; its data stays";
    Action { id: format!("{name}/host/leave"), ..action.because(why) }
}

/// Says why these nodes can't be taken out now. Those that stay have to be a majority of what there is, and every one of them has to serve.
fn needed(cluster: &Cluster, state: &ClusterState, leader: &NodeName, nodes: &BTreeSet<NodeName>) -> Vec<Finding> {
    let mut refusals: Vec<Finding> = nodes.iter().filter_map(|name| stays(cluster, state, leader, name)).collect();
    let stay = || {
        let names = cluster.nodes.iter().map(|node| &node.name);
        names.filter(|name| !nodes.contains(*name) && !state.voters.removed.contains(*name))
    };
    let silent: Vec<&str> = stay().filter(|name| !state.voters.serving.contains(*name)).map(NodeName::as_str).collect();
    let refuse = |text: String| Finding::down("change.quorum", "cluster", text);
    if !silent.is_empty() {
        let text = format!("{} would be needed, and does not vote now", silent.join(" and "));
        refusals.push(refuse(text).remedy("bring it back first, or name it too if it is gone for good"));
    } else if stay().count() < cluster.quorum() {
        let text = format!("{} of {} members would be left", stay().count(), cluster.nodes.len());
        refusals.push(refuse(text).remedy("take out fewer, and put others in their place before the next"));
    } else if !stay().any(|name| state.streaming.contains(name)) {
        let text = format!("nobody would be left to take over from {leader}");
        refusals.push(Finding::down("change.candidate", "cluster", text).remedy("wait until another replica streams"));
    }
    refusals
}

/// Says why one node can't be taken out, whatever the others do.
fn stays(cluster: &Cluster, state: &ClusterState, leader: &NodeName, name: &NodeName) -> Option<Finding> {
    let (ours, listed) = (cluster.node(name).is_some(), state.listed.contains_key(name.as_str()));
    if name == leader {
        let remedy = "`quorate switchover` lets another node lead first";
        return Some(Finding::down("change.leader", name, format!("{name} leads")).remedy(remedy));
    }
    if !ours && !listed && !state.voters.others.contains(name.as_str()) && !state.voters.unstarted {
        let names: Vec<&str> = cluster.nodes.iter().map(|node| node.name.as_str()).collect();
        let text = format!("{name} is neither in the inventory nor a member of the cluster");
        let remedy = format!("the inventory has {}", names.join(", "));
        return Some(Finding::down("change.refused", name, text).remedy(remedy));
    }
    // Who can't be stopped must not run: it would go on as if it belonged, and take the VIP.
    (listed && !state.members.contains(name)).then(|| {
        let text = format!("{name} is listed as running, and can't be reached from here to stop it");
        let remedy = if ours { "bring the way to it back" } else { "put it back into the inventory until it is out" };
        let remedy =
            format!("{remedy}; if its host is off, try again in half a minute: the others have noticed by then");
        Finding::down("host.answers", name, text).remedy(remedy)
    })
}

/// Reports that no replica can be promoted.
pub fn no_candidate(leader: &NodeName) -> Finding {
    Finding::down("change.candidate", "cluster", format!("no member can take over from {leader} now"))
        .remedy("`quorate verify` says what the replicas lack")
}

/// Returns why a replica cannot be promoted.
fn candidate(cluster: &Cluster, state: &ClusterState, leader: &NodeName, to: &NodeName) -> Option<Finding> {
    const ID: &str = "change.candidate";
    let fits = super::candidate(cluster, state, leader);
    let instead = fits.map_or_else(String::new, |fits| format!("; {fits} can take over now"));
    let refuse = |text: String| Some(Finding::down(ID, to, text));
    if cluster.node(to).is_some_and(|node| node.tags.nofailover) {
        return refuse(format!("{to} never leads: the inventory says nofailover{instead}"));
    }
    if !state.streaming.contains(to) {
        return refuse(format!("{to} does not stream from {leader}{instead}"));
    }
    if !state.synchronous.is_empty() && !state.synchronous.contains(to) {
        let finding = refuse(format!("{to} is no synchronous standby, and might lack a commit{instead}"));
        let restart = fits.map(|fits| format!("`quorate restart {fits}` makes Patroni choose another one"));
        return finding.map(|finding| finding.remedy(restart.unwrap_or_default()));
    }
    None
}

/// Returns what a replica must still catch up on before a switchover: WAL, and permanent slots.
pub fn not_ready(cluster: &Cluster, state: &ClusterState, leader: &NodeName, to: &NodeName) -> Vec<Finding> {
    let lag = state.lag.get(to).filter(|lag| **lag > LAG).map(|lag| {
        let text = format!("{to} is {} MiB behind: nobody could write until it has replayed that", lag >> 20);
        Finding::down("change.lag", to, text).remedy("wait until it has caught up: `quorate verify` shows the lag")
    });
    // A replica that does not answer may be restarting to copy a slot.
    let unknown = Database::default();
    let replica = state.databases.get(to).unwrap_or(&unknown);
    let slots = state.databases.get(leader).map(|leader| postgresql::unprotected_slots(cluster, leader, replica));
    let slots = slots.into_iter().flatten().map(|name| {
        Finding::down("change.slot_sync", to, format!("the permanent slot {name} is not synchronized to {to} yet"))
            .remedy("wait until `quorate verify` reports `postgresql.slots` as ok")
    });
    lag.into_iter().chain(slots).collect()
}

/// The leader's transaction that would be lost after much work.
fn transaction(state: &ClusterState, leader: &NodeName) -> Option<Finding> {
    let oldest = state.databases.get(leader)?.oldest.as_ref().filter(|oldest| oldest.seconds > TRANSACTION)?;
    let text = format!("a transaction of {} is open for {} s, and would be cut", oldest.role, oldest.seconds);
    let remedy = format!(
        "wait for its end, or cut it now with `--ignore change.transaction`; on {leader} its process is {}",
        oldest.pid
    );
    Some(Finding::down("change.transaction", leader, text).remedy(remedy))
}
