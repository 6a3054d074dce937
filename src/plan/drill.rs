//! Chooses the node for a failure drill, refuses a fault that the cluster cannot tolerate, and describes the expected impact.

use crate::cluster::{ClientRoute, Cluster, Durability, Node, NodeName, Readers, Watchdog};
use crate::component::patroni;
use crate::health::drill::Drill;
use crate::health::{ClusterState, Finding};
use crate::message::{Message, msg};

/// A drill on a chosen node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PlannedDrill {
    /// The drill.
    pub drill: Drill,
    /// The node that gets the fault.
    pub node: NodeName,
    /// What clients will notice.
    pub impact: Message,
    /// Whether the replica port may have no server while the fault is in place.
    pub stops_reads: bool,
}

impl PlannedDrill {
    /// Plans a drill for a cluster that passes all health checks.
    ///
    /// # Errors
    /// The reason why the drill does not apply to this cluster, or why the cluster would not tolerate its fault.
    pub fn make(cluster: &Cluster, state: &ClusterState, drill: Drill) -> Result<Self, Box<Finding>> {
        let leader = state.leader.as_ref().ok_or_else(super::preflight::no_leader)?;
        let situation = Tolerance { cluster, state, leader, drill };
        let targets = situation.targets();
        let Some(node) = targets.iter().find(|node| situation.refusal(node).is_none()) else {
            let refusal = targets.first().and_then(|node| situation.refusal(node));
            return Err(refusal.unwrap_or_else(|| situation.no_target()).into());
        };
        let stops_reads = situation.stops_reads(node, &cluster.replica_route());
        let mut impact = vec![effect(cluster, drill)];
        impact.extend(stops_reads.then(|| msg!("the replica port has no server until the node is back")));
        let stopped = cluster.named_routes().filter(|(_, route)| situation.stops_reads(node, route));
        impact.extend(stopped.map(|(name, _)| msg!("the route `{name}` may have no server until the node is back")));
        impact.extend(situation.risks());
        Ok(Self { drill, node: (*node).clone(), impact: Message::clauses(impact), stops_reads })
    }

    /// Returns the id under which the run history lists the drill.
    pub fn id(&self) -> String {
        format!("{}/drill/{}", self.node, self.drill)
    }

    /// Returns whether the drill can make another node the leader.
    pub const fn may_promote(&self) -> bool {
        may_promote(self.drill)
    }

    /// Returns whether the other nodes have taken over the duty of the faulty one. `state` must not include that node's own answers.
    pub fn has_reacted(&self, cluster: &Cluster, state: &ClusterState) -> bool {
        let moved = |holder: Option<&NodeName>| holder.is_some_and(|holder| *holder != self.node);
        match self.drill {
            Drill::StopHaproxy | Drill::StopPgbouncer | Drill::StopKeepalived => {
                cluster.proxy_vip().is_none() || moved(state.vip_holder.as_ref())
            }
            Drill::StopPatroni | Drill::IsolateLeader | Drill::Switchover => moved(state.leader.as_ref()),
            Drill::StopEtcdLeader => moved(state.voters.leader.as_ref()),
            // No role has to move, so only the client shows whether the cluster has recovered.
            Drill::KillPostgresql | Drill::IsolateStandby => true,
        }
    }

    /// Returns whether another node has the leader lock and is still replaying WAL. That can take longer than [`Self::longest_hold`].
    pub fn is_promoting(&self, state: &ClusterState) -> bool {
        let successor = state.leader.as_ref().filter(|leader| **leader != self.node);
        self.may_promote() && successor.is_some_and(|leader| state.replaying.contains_key(leader))
    }

    /// Returns the least time for which the fault stays, in seconds. A shorter fault could end before Patroni notices it.
    pub const fn shortest_hold(&self, cluster: &Cluster) -> u32 {
        let timings = &cluster.timings;
        match self.drill {
            Drill::IsolateLeader | Drill::IsolateStandby => timings.ttl.saturating_add(timings.loop_wait),
            Drill::StopEtcdLeader => timings.retry_timeout.saturating_add(timings.loop_wait),
            _ => 0,
        }
    }

    /// Returns how long the cluster may take to react, in seconds.
    pub fn longest_hold(&self, cluster: &Cluster) -> u32 {
        let restart = if self.drill == Drill::KillPostgresql { cluster.primary_start_timeout() } else { 0 };
        [cluster.timings.ttl, cluster.timings.loop_wait, restart].into_iter().fold(60, u32::saturating_add)
    }
}

const fn may_promote(drill: Drill) -> bool {
    matches!(drill, Drill::StopPatroni | Drill::KillPostgresql | Drill::IsolateLeader | Drill::Switchover)
}

/// Describes the effect of a drill, whichever node it hits.
fn effect(cluster: &Cluster, drill: Drill) -> Message {
    match drill {
        Drill::StopHaproxy | Drill::StopPgbouncer if cluster.proxy_vip().is_none() => {
            msg!("the sessions through this proxy are closed, and their clients reconnect through another one")
        }
        Drill::StopHaproxy | Drill::StopPgbouncer | Drill::StopKeepalived => {
            msg!("all sessions through the VIP are closed, and clients cannot connect until another node holds it")
        }
        Drill::StopPatroni | Drill::Switchover => {
            let effect = msg!(
                "writes stop for a few seconds while a standby is promoted, and sessions on the old leader are terminated"
            );
            if drill == Drill::Switchover { super::routing::leader_effect(cluster, effect) } else { effect }
        }
        Drill::KillPostgresql => msg!(
            "all sessions on the leader are terminated, and writes stop until crash recovery ends or, after {seconds} s, a standby is promoted",
            seconds = cluster.primary_start_timeout()
        ),
        Drill::IsolateLeader => msg!(
            "writes stop for up to about {seconds} s until a standby is promoted, and all sessions on or through this node are lost",
            seconds = cluster.timings.ttl.saturating_add(8)
        ),
        Drill::IsolateStandby => {
            let sessions = msg!("all sessions on or through this node are lost");
            let commits = matches!(cluster.durability, Durability::Sync | Durability::SyncStrict)
                .then(|| msg!("commits wait until Patroni has replaced the synchronous standby"));
            Message::clauses([sessions].into_iter().chain(commits))
        }
        Drill::StopEtcdLeader => msg!("etcd elects another leader, and clients should notice nothing"),
    }
}

/// The inputs of the decision about one drill.
struct Tolerance<'a> {
    cluster: &'a Cluster,
    state: &'a ClusterState,
    leader: &'a NodeName,
    drill: Drill,
}

impl<'a> Tolerance<'a> {
    fn standbys(&self) -> impl Iterator<Item = &'a Node> + use<'a> {
        let state = self.state;
        self.cluster.database_nodes().filter(move |node| state.streaming.contains(&node.name))
    }

    /// Returns the nodes that the drill could hit, the preferred one first.
    fn targets(&self) -> Vec<&'a NodeName> {
        let (cluster, state) = (self.cluster, self.state);
        match self.drill {
            drill if !drill.applies_to(cluster) => Vec::new(),
            Drill::StopKeepalived if cluster.leader_vip().is_some() => Vec::new(),
            // Clients try the proxies in the order of the inventory.
            Drill::StopHaproxy | Drill::StopPgbouncer if cluster.proxy_vip().is_none() => {
                cluster.proxies().take(1).map(|node| &node.name).collect()
            }
            Drill::StopHaproxy | Drill::StopPgbouncer | Drill::StopKeepalived => state.vip_holder.iter().collect(),
            Drill::StopPatroni | Drill::KillPostgresql | Drill::IsolateLeader | Drill::Switchover => vec![self.leader],
            Drill::StopEtcdLeader => state.voters.leader.iter().collect(),
            Drill::IsolateStandby => {
                let mut standbys: Vec<&NodeName> = self.standbys().map(|node| &node.name).collect();
                standbys.sort_by_key(|name| !state.synchronous.contains(*name));
                standbys
            }
        }
    }

    fn no_target(&self) -> Finding {
        let (id, text) = match self.drill {
            Drill::StopEtcdLeader => ("change.quorum", msg!("the leader of etcd is unknown")),
            Drill::IsolateStandby => ("change.candidate", msg!("no standby is streaming")),
            drill if !drill.applies_to(self.cluster) => ("change.refused", msg!("the cluster has no PgBouncer")),
            _ if self.cluster.leader_vip().is_some() => {
                ("change.refused", msg!("the VIP follows the leader, so no other node would take it"))
            }
            _ if self.cluster.vip().is_none() => ("change.refused", msg!("the cluster has no VIP")),
            _ => ("change.refused", msg!("the holder of the VIP is unknown")),
        };
        Finding::down(id, "cluster", text)
    }

    /// Returns why the cluster would not tolerate the fault on a node. An isolated node loses all its roles.
    fn refusal(&self, node: &NodeName) -> Option<Finding> {
        let isolates = matches!(self.drill, Drill::IsolateLeader | Drill::IsolateStandby);
        let loses_voter = isolates || self.drill == Drill::StopEtcdLeader;
        let loses_proxy =
            isolates || matches!(self.drill, Drill::StopHaproxy | Drill::StopPgbouncer | Drill::StopKeepalived);
        let quorum = self.no_quorum(node).filter(|_| loses_voter);
        let entry = self.no_entry(node).filter(|_| loses_proxy);
        quorum.or(entry).or_else(|| self.no_successor()).or_else(|| self.blocked_commits(node))
    }

    fn no_quorum(&self, node: &NodeName) -> Option<Finding> {
        let voters = &self.state.voters;
        let left = voters.serving.iter().filter(|name| *name != node).count();
        (left < voters.quorum(self.cluster))
            .then(|| Finding::down("change.quorum", node, msg!("etcd would lose its quorum without {node}")))
    }

    fn no_entry(&self, node: &NodeName) -> Option<Finding> {
        let role = self.cluster.entry_role();
        self.cluster.with_role(role).all(|other| other.name == *node).then(|| {
            let role = role.as_str();
            let text = msg!("{node} is the only node with the role `{role}`, so clients could not connect");
            Finding::down("change.refused", node, text)
                .remedy(msg!("Give another node that role in the inventory and run `quorate apply` first."))
        })
    }

    /// Refuses a fault of the leader unless Patroni can promote a standby at once.
    fn no_successor(&self) -> Option<Finding> {
        if !may_promote(self.drill) {
            return None;
        }
        let (cluster, state) = (self.cluster, self.state);
        let is_async = cluster.durability == Durability::Async;
        let candidate = super::candidate(cluster, state, self.leader);
        let Some(candidate) = candidate.filter(|name| is_async || state.synchronous.contains(*name)) else {
            return Some(super::no_candidate(self.leader));
        };
        // The nodes are not queried at the same instant, hence the margin.
        let limit = cluster.patroni.maximum_lag_on_failover.saturating_add(patroni::NEAR);
        (is_async && state.lacks.get(candidate).is_some_and(|bytes| *bytes > limit)).then(|| {
            let text = msg!(
                "{candidate} lags by more than `patroni.maximum_lag_on_failover`, so Patroni would not promote it"
            );
            Finding::down("change.candidate", candidate, text)
                .remedy(msg!("Wait until the replica has caught up. `quorate verify` shows the lag."))
        })
    }

    /// In a strict mode, a standby must remain besides the one that is isolated or promoted.
    fn blocked_commits(&self, node: &NodeName) -> Option<Finding> {
        let needed = match self.drill {
            Drill::IsolateStandby => 1,
            Drill::StopPatroni | Drill::KillPostgresql | Drill::IsolateLeader => 2,
            _ => 0,
        };
        let eligible = self.standbys().filter(|standby| !standby.tags.nosync && standby.name != *node).count();
        (self.cluster.durability.is_strict() && eligible < needed).then(|| {
            let text = msg!(
                "with `durability: {mode}`, commits would wait for as long as {node} is down",
                mode = self.cluster.durability
            );
            Finding::down("change.candidate", node, text)
                .remedy(msg!("Add another database node to the inventory and run `quorate apply` first."))
        })
    }

    fn stops_reads(&self, node: &NodeName, route: &ClientRoute<'_>) -> bool {
        let has_leader = route.readers == Some(Readers::Any);
        let serves = |other: &&Node| other.name != *node && (has_leader || other.name != *self.leader);
        let readers = route.candidates().filter(serves).count();
        let is_last = match self.drill {
            Drill::IsolateStandby => readers == 0,
            // The promoted standby leaves the ports for replicas.
            Drill::StopPatroni | Drill::IsolateLeader => readers <= usize::from(!has_leader),
            _ => false,
        };
        is_last && !route.fallback
    }

    /// Returns what the applications' data and the host can suffer.
    fn risks(&self) -> Vec<Message> {
        let mut risks = Vec::new();
        if !may_promote(self.drill) {
            return risks;
        }
        if self.cluster.durability == Durability::Async && self.drill != Drill::Switchover {
            risks.push(msg!("with `durability: async`, commits of your applications can be lost permanently"));
        }
        if let Some(database) = self.state.databases.get(self.leader).filter(|database| !database.unlogged.is_empty()) {
            let more = database.unlogged_count.saturating_sub(database.unlogged.len());
            let names = Message::verbatim(database.unlogged.join(", "));
            let names = if more > 0 { msg!("{names} (and {more} more)") } else { names };
            risks.push(msg!("these unlogged tables are not replicated and lose all their rows: {names}"));
        }
        if self.drill == Drill::IsolateLeader && self.cluster.patroni.watchdog != Watchdog::Off {
            risks.push(msg!("a watchdog resets the host if PostgreSQL does not stop in time"));
        }
        risks
    }
}
