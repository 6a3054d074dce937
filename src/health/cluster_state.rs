//! Who leads and who stands by at this moment: what the order of a rolling change is worked out from.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use super::{Database, Prevented, RuntimeDifference, WalPosition};
use crate::cluster::{Cluster, Durability, NodeName, Version};

/// How the cluster stands. What nobody could tell is absent, never guessed.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct ClusterState {
    /// The leader on which all that answered agree.
    pub leader: Option<NodeName>,
    /// The workflow that has not finished.
    pub workflow: Option<super::UnfinishedWorkflow>,
    /// The nodes whose Patroni a restore in place or a major upgrade keeps from starting. Only a query of the units finds them.
    pub held: BTreeSet<NodeName>,
    /// Members that stream from it.
    pub streaming: BTreeSet<NodeName>,
    /// Of those, the synchronous standbys (of a quorum too): only they may take over without losing a commit.
    pub synchronous: BTreeSet<NodeName>,
    /// By how many bytes replicas are behind, where that is told.
    pub lag: BTreeMap<NodeName, u64>,
    /// How many bytes of WAL they lack: what they have and not replayed yet is not lost with the leader.
    pub lacks: BTreeMap<NodeName, u64>,
    /// Members that copy the leader's data at this moment.
    pub copying: BTreeSet<NodeName>,
    /// The delayed replicas that run. They are never in `streaming`.
    pub delayed: BTreeSet<NodeName>,
    /// Members whose PostgreSQL is stopping, being rewound or starting. None of these reports its progress.
    pub starting: BTreeSet<NodeName>,
    /// Members on which `pg_rewind` runs, or the crash recovery before it. Stopping `pg_rewind` destroys the data directory.
    pub rewinding: BTreeSet<NodeName>,
    /// The replayed position of each replica that does not stream yet.
    pub replaying: BTreeMap<NodeName, WalPosition>,
    /// The end of the WAL that each member has written, received or replayed.
    pub wal_end: BTreeMap<NodeName, WalPosition>,
    /// The timeline of the last leader, according to Patroni's history. That leader may be unreachable.
    pub last_timeline: Option<u32>,
    /// Members that wait for a restart of PostgreSQL to take settings over.
    pub pending: BTreeSet<NodeName>,
    /// Members that Patroni lists as anything but stopped, by name, each with its address; the inventory may not have them.
    pub listed: BTreeMap<String, String>,
    /// Patroni answers there.
    pub members: BTreeSet<NodeName>,
    /// Its REST API does not, although that host was asked.
    pub mute: BTreeSet<NodeName>,
    /// Those that answer without TLS.
    pub api_in_the_clear: BTreeSet<NodeName>,
    /// The members of the store that holds its lease.
    pub voters: Voters,
    /// Who holds the VIP, if exactly one says so.
    pub vip_holder: Option<NodeName>,
    /// The nodes whose keepalived does not run, if the VIP follows the leader. Their promotion would leave it without a holder.
    pub cannot_take_vip: BTreeSet<NodeName>,
    /// The pools of the PgBouncer for the leader, on each proxy where it has responded.
    pub pools: BTreeMap<NodeName, super::Pools>,
    /// The servers of the ports for reads, once for each proxy and for its old workers.
    pub read_servers: Vec<super::ServerSessions>,
    /// The cluster is paused.
    pub paused: bool,
    /// The DCS is lost and Patroni runs in failsafe mode.
    pub failsafe: bool,
    /// Whether this is a standby cluster. Its leader replays the WAL of the other site, or of the source of a migration.
    pub is_standby: bool,
    /// The hosts of a migration, before the cluster is created.
    pub migration: Option<Box<super::MigrationHosts>>,
    /// Both sites, if the cluster has two and the query included the other one.
    pub sites: Option<super::Sites>,
    /// Patroni's settings in the DCS.
    pub settings: Option<Value>,
    /// The leader's timeline.
    pub timeline: Option<i64>,
    /// What each PostgreSQL says of itself, where it was asked.
    pub databases: BTreeMap<NodeName, Database>,
    /// The nodes where that query failed, unless the host confirmed that no primary is running.
    pub unresponsive_primaries: BTreeSet<NodeName>,
    /// The nodes whose host did not respond, but from which a replica is streaming. If the sender is unknown, all possible ones.
    pub unreachable_primaries: BTreeSet<NodeName>,
    /// The faults that would keep a node from reloading its configuration, starting again, being promoted or being copied.
    pub obstacles: BTreeMap<NodeName, Vec<super::Obstacle>>,
    /// The links to Python that must be replaced on each node, with their targets.
    pub interpreter_links: BTreeMap<NodeName, Vec<(String, String)>>,
    /// The delayed replicas whose replay `quorate extract` has held.
    pub replay_holds: BTreeSet<NodeName>,
    /// The members whose Patroni runs, but whose REST API no connection reaches.
    pub blocked_apis: BTreeSet<NodeName>,
    /// The releases of the database nodes.
    pub releases: super::Releases,
    /// The nodes without the role `postgresql`. Patroni never lists them.
    pub without_database: BTreeSet<NodeName>,
    /// The state of the running daemons that the inventory does not describe. Only a full query finds all of it.
    pub runtime: Vec<RuntimeDifference>,
}

impl ClusterState {
    /// Returns the replication mode that is in effect. Patroni has no synchronous standbys at a standby site.
    /// A cluster keeps the default of an earlier release until the next `apply`.
    pub fn durability(&self, cluster: &Cluster) -> Durability {
        let live = self.settings.as_ref().filter(|_| cluster.has_default_durability).and_then(Durability::of_settings);
        let former_default = live.filter(|mode| *mode != Durability::Async);
        if self.is_standby { Durability::Async } else { former_default.unwrap_or(cluster.durability) }
    }

    /// Returns the streaming replicas that can be synchronous standbys.
    pub fn sync_candidates<'a>(&'a self, cluster: &'a Cluster) -> impl Iterator<Item = &'a NodeName> {
        self.streaming.iter().filter(|name| cluster.node(name).is_none_or(|node| !node.tags.nosync))
    }

    /// Returns whether a member leads, or streams from the one that does.
    pub fn is_well(&self, name: &NodeName) -> bool {
        self.leader.as_ref() == Some(name) || self.streaming.contains(name) || self.delayed.contains(name)
    }

    /// Returns the nodes whose PostgreSQL runs or may run as a primary, with or without the leader lock.
    pub fn primaries(&self) -> impl Iterator<Item = &NodeName> {
        let confirmed = self.databases.iter().filter(|(_, database)| !database.in_recovery).map(|(name, _)| name);
        confirmed.chain(&self.unresponsive_primaries).chain(&self.unreachable_primaries)
    }

    /// Returns a primary whose Patroni does not respond. It would not be demoted if a replica were promoted.
    ///
    /// On an unreachable host, only the expiry of the leader lock shows that Patroni has stopped.
    pub fn unmanaged_primary(&self) -> Option<&NodeName> {
        let has_lost_lock = |name| self.unreachable_primaries.contains(name) && self.leader.as_ref() != Some(name);
        self.primaries().find(|name| self.mute.contains(*name) || has_lost_lock(name))
    }

    /// Returns whether a node is a member neither of the store nor of Patroni: what lies on its host is left of a former one.
    pub fn is_stranger(&self, name: &NodeName) -> bool {
        self.voters.removed.contains(name) && self.is_unlisted(name)
    }

    /// Returns whether a node is about to become a member: a stranger, or one that the store has taken in and that has never started.
    pub fn is_newcomer(&self, name: &NodeName) -> bool {
        self.is_stranger(name) || (self.voters.awaited.contains(name) && self.is_unlisted(name))
    }

    /// Returns whether Patroni does not run there and has no member of that name: its files may be those of a former one, although the store's
    /// new member serves by now.
    pub fn lacks_patroni(&self, name: &NodeName) -> bool {
        let is_up =
            self.voters.serving.contains(name) || (self.voters.non_voters.contains(name) && self.mute.contains(name));
        let serves_alone = is_up && !self.members.contains(name);
        self.is_newcomer(name) || (serves_alone && self.is_unlisted(name) && !self.without_database.contains(name))
    }

    /// Returns why proxies would not route writes to a node if it became the leader. Each difference names its proxy.
    pub fn routing_obstacles<'a>(&'a self, node: &'a NodeName) -> impl Iterator<Item = &'a RuntimeDifference> {
        self.runtime.iter().filter(move |one| match &one.prevents {
            Some(Prevented::RoutingTo(server)) => server == node.as_str(),
            other => *other == Some(Prevented::Routing),
        })
    }

    /// Returns why a node could not take the VIP.
    pub fn vip_obstacles<'a>(&'a self, node: &'a NodeName) -> impl Iterator<Item = &'a RuntimeDifference> {
        self.runtime.iter().filter(move |one| one.node == *node && one.prevents == Some(Prevented::HoldingVip))
    }

    /// Returns why a replica does not replay the WAL that it receives.
    pub fn replay_obstacles<'a>(&'a self, node: &'a NodeName) -> impl Iterator<Item = &'a RuntimeDifference> {
        self.runtime.iter().filter(move |one| one.node == *node && one.prevents == Some(Prevented::Replay))
    }

    fn is_unlisted(&self, name: &NodeName) -> bool {
        !self.listed.is_empty() && !self.listed.contains_key(name.as_str())
    }
}

/// Members that vote: a majority of them has to serve, and one that has lost its data has forgotten how it voted.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Voters {
    /// The one that leads.
    pub leader: Option<NodeName>,
    /// Those that serve: they complete a linearizable read.
    pub serving: BTreeSet<NodeName>,
    /// Nodes without a serving member that the serving ones don't list: taken out, or never taken in.
    pub removed: BTreeSet<NodeName>,
    /// Nodes that they have taken in, and that have never started: a run may have died in between.
    pub awaited: BTreeSet<NodeName>,
    /// The nodes without the role `etcd`.
    pub non_voters: BTreeSet<NodeName>,
    /// Members that are none of the inventory's voters, by name.
    pub others: BTreeSet<String>,
    /// Whether one more is listed that never started: nobody knows its name, and it counts as one that is down.
    pub unstarted: bool,
    /// The versions that they run.
    pub versions: BTreeMap<NodeName, Version>,
    /// How many entries the logs of those have that run, with a majority or without.
    pub logs: BTreeMap<NodeName, u64>,
    /// Whether they refuse writes because their database is full.
    pub full: bool,
    /// What they say to Patroni's password, if it was tried and a majority answered.
    pub login: Option<Login>,
    /// How many they are by their own list, with those that do not serve.
    pub listed: usize,
    /// Whom each one that runs counts among the members, with a majority or without: nodes by name, others by their id.
    pub lists: BTreeMap<NodeName, BTreeSet<String>>,
}

/// What the voters say to a password.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Login {
    /// They ask nobody for one.
    NotDemanded,
    /// It is the right one.
    Accepted,
    /// They demand another one.
    Refused,
}

impl Voters {
    /// Returns whether a member counts a node among the others; so it is where the member does not say.
    pub fn counts(&self, member: &NodeName, node: &NodeName) -> bool {
        self.lists.get(member).is_none_or(|list| list.contains(node.as_str()))
    }

    /// Returns how many have to agree: a majority of the inventory's voters, or of those that they list if these are more.
    pub fn quorum(&self, cluster: &Cluster) -> usize {
        cluster.quorum().max(self.listed / 2 + 1)
    }
}
