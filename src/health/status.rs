//! How a cluster is at this moment, in a few fields: what `status` shows.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::{ArchiveStatus, Finding, KeptData, Level};
use crate::cluster::{ClusterName, ComponentName, NodeName, NodeRole};
use crate::message::{Phrase, phrase};

/// One look at a cluster. What nobody could tell is `None`, never guessed.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct Status {
    /// The cluster's name.
    pub cluster: ClusterName,
    /// The worst that was found; down too where writes are led to no leader.
    pub level: Level,
    /// The run that changes it at this moment.
    pub run: Option<Run>,
    /// The restore or reboot that has not finished.
    pub workflow: Option<super::UnfinishedWorkflow>,
    /// Where clients that write are led to.
    pub writes: Route,
    /// Where clients that only read are led to.
    pub reads: Route,
    /// The ports of `haproxy.routes`.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub routes: Vec<NamedRoute>,
    /// The pooled ports, if the cluster has PgBouncer.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub pooled: Option<PooledPorts>,
    /// The roles of the two sites, if the cluster has a second one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub sites: Option<super::Sites>,
    /// The stream from the source of a migration, until the cutover.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub migration: Option<super::SourceStream>,
    /// The effects of the loss of each zone. It is empty unless the cluster has zones and accepts writes.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub zones: Vec<ZoneStatus>,
    /// The release of each database node, during a change of the operating system.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub releases: Vec<super::NodeRelease>,
    /// Why the leader cannot commit, if a reason is known.
    #[serde(skip)]
    pub blocked_commits: Option<Phrase>,
    /// Whether new clients are let in, if a server said so.
    pub lets_in: Option<bool>,
    /// How many more hosts may be lost, whichever they are, before clients can't write any more. Below 0, something is missing already.
    pub can_lose: Option<i64>,
    /// What is missing, or would be first.
    pub limited_by: Phrase,
    /// How old the last backup is, in seconds, if any are made.
    pub backup_seconds: Option<u64>,
    /// Whether the cluster has no backups although its inventory does not say so.
    pub lacks_backups: bool,
    /// The archive backlog, if the cluster has backups and its leader responded.
    pub archive: Option<ArchiveStatus>,
    /// The use of resources on each database node that responded.
    #[serde(skip)]
    pub resources: std::collections::BTreeMap<NodeName, super::Resources>,
    /// The file system of each node's WAL.
    #[serde(skip)]
    pub wal_disks: BTreeMap<NodeName, super::DatabaseDisk>,
    /// Whether every node has the default roles.
    #[serde(skip)]
    pub has_default_roles: bool,
    /// The services that run on at least one node, in the order of installation.
    #[serde(skip)]
    pub services: Vec<ComponentName>,
    /// A row for each node of the inventory, in its order.
    #[serde(skip)]
    pub nodes: Vec<NodeStatus>,
    /// What is wrong, the causes first. What follows from another finding is among them.
    #[serde(skip)]
    pub findings: Vec<Finding>,
}

/// One zone.
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize)]
pub struct ZoneStatus {
    /// Its name.
    pub name: crate::cluster::ClusterName,
    /// Its nodes.
    pub nodes: Vec<NodeName>,
    /// The effects of losing them all now.
    pub if_lost: Vec<LossEffect>,
}

impl Status {
    /// Returns whether a new client can log in through the write port and commit; `None` if that is unknown.
    pub const fn takes_writes(&self) -> Option<bool> {
        self.writes.served
    }

    /// Returns whether HAProxy routes the write port to a running leader; `None` if that may be a host that did not respond.
    pub fn routes_to_leader(&self) -> Option<bool> {
        let led = self.writes.nodes.as_ref()?;
        let leads = |node: &NodeStatus| node.role == Some(Role::Leader) && node.works && led.contains(&node.node);
        let remote_primary = self.sites.as_ref().map(|sites| &sites.other).filter(|other| other.has_primary);
        let is_forwarded =
            |node: &NodeName| remote_primary.is_some_and(|other| other.leader.as_deref() == Some(node.as_str()));
        if self.nodes.iter().any(leads) || led.iter().any(is_forwarded) {
            return Some(true);
        }
        (!self.is_cut_off() && self.silent_leader().is_none()).then_some(false)
    }

    /// Returns whether most hosts or most etcd voters did not respond. They may serve clients on the other side of a network partition.
    pub fn is_cut_off(&self) -> bool {
        let voters = || self.nodes.iter().filter(|node| node.has_role(NodeRole::Voter));
        self.most_hosts_are_silent() || voters().filter(|node| !node.answers).count() * 2 > voters().count()
    }

    /// Returns whether more than half of the hosts did not respond.
    pub fn most_hosts_are_silent(&self) -> bool {
        self.nodes.iter().filter(|node| !node.answers).count() * 2 > self.nodes.len()
    }

    /// Returns whether the cluster has a VIP.
    pub fn has_vip(&self) -> bool {
        self.services.contains(&NodeRole::VipCandidate.component())
    }

    /// Returns the node to which clients that write are led, and which does not answer here.
    pub fn silent_leader(&self) -> Option<&NodeName> {
        let led = self.writes.nodes.as_ref()?;
        self.nodes.iter().find(|node| !node.answers && led.contains(&node.node)).map(|node| &node.node)
    }
}

/// A run of quorate that is under way.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Run {
    /// Whose it is.
    pub who: String,
    /// The machine that it runs on.
    pub host: String,
    /// When it took the lock, RFC 3339 in UTC.
    pub since: String,
    /// Its verb.
    pub command: String,
}

/// The routing of one port of the entry address.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Route {
    /// Each entry host with the port, separated by commas.
    pub address: String,
    /// The nodes that it routes to, according to the HAProxy that clients reach.
    pub nodes: Option<Vec<NodeName>>,
    /// Whether an ordinary role could log in through it, and on the write port could also commit. `None` if the test could not tell.
    pub served: Option<bool>,
}

/// A port of `haproxy.routes`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct NamedRoute {
    /// Its name in the inventory.
    pub name: String,
    /// Its routing.
    #[serde(flatten)]
    pub route: Route,
}

/// The ports of PgBouncer, and the load of its processes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct PooledPorts {
    /// Each entry host with the port for writes, separated by commas.
    pub writes: String,
    /// The same for reads.
    pub reads: String,
    /// Whether the port for writes serves a new client; `None` if that is unknown.
    pub writes_served: Option<bool>,
    /// The same for reads.
    pub reads_served: Option<bool>,
    /// The processes that have responded.
    pub processes: Vec<PoolerLoad>,
}

/// The load of one PgBouncer process.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct PoolerLoad {
    /// The proxy.
    pub node: NodeName,
    /// The service.
    pub service: ComponentName,
    /// Whether its pools are paused.
    pub paused: bool,
    /// The connected clients.
    pub clients: u64,
    /// The clients that wait for a server connection.
    pub waiting: u64,
    /// How long the first of them has waited.
    pub longest_wait_ms: u64,
    /// The connections to PostgreSQL.
    pub servers: u64,
}

/// A node in a [`Status`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[expect(clippy::struct_excessive_bools, reason = "each says something else of the node")]
pub struct NodeStatus {
    /// Its name.
    pub node: NodeName,
    /// Its roles in the inventory.
    pub roles: BTreeSet<NodeRole>,
    /// Whether it could be asked. Where not, the others still say whether clients are led to it.
    pub answers: bool,
    /// Its services, in the order in which a cluster is built.
    pub services: Vec<Service>,
    /// What its PostgreSQL is to the cluster, by the word of its own Patroni.
    pub role: Option<Role>,
    /// Whether it does what that role asks: it runs as the leader, or streams from it.
    pub works: bool,
    /// Whether it runs as a delayed replica, which is meant to lag and to get no clients.
    #[serde(skip)]
    pub is_delayed: bool,
    /// Its timeline.
    pub timeline: Option<i64>,
    /// How far what can be read there is behind the leader, in bytes.
    pub lag_bytes: Option<u64>,
    /// Which clients are led to it.
    pub clients: Option<Clients>,
    /// Whether it holds the VIP.
    pub vip: Option<bool>,
    /// How full the fullest disk with data is, in percent.
    pub disk_percent: Option<u8>,
    /// Whether too little is free on a disk with data.
    pub disk_is_short: bool,
    /// For how long clients have been led to it, or away from it, as they are now.
    pub since_seconds: Option<u64>,
    /// Whether it may be rebooted now: writes go on, and another replica still has the data if the cluster has a second one.
    pub may_reboot: bool,
    /// What the loss of the host would cause now; empty if it has no effect. `None` if the host did not respond, or if the cluster is
    /// not known to serve writes.
    pub if_lost: Option<Vec<LossEffect>>,
    /// The data that was set aside on the host; `None` if that is unknown.
    pub set_aside: Option<Vec<KeptData>>,
    /// The error of the query for that data, on a host that responded.
    #[serde(skip)]
    pub set_aside_error: Option<String>,
}

impl NodeStatus {
    /// Returns whether the node has a role in the inventory.
    pub fn has_role(&self, role: NodeRole) -> bool {
        self.roles.contains(&role)
    }

    /// Returns the state of a service, if the node runs it.
    pub fn service(&self, component: ComponentName) -> Option<&Service> {
        self.services.iter().find(|service| service.component == component)
    }
}

/// A consequence of the loss of a host. The most severe comes first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum LossEffect {
    /// Writes stop, and do not resume automatically.
    WritesStop,
    /// etcd loses its quorum.
    QuorumLost,
    /// Patroni promotes a replica.
    Failover,
    /// Commits wait until Patroni has replaced or released the synchronous standby.
    StandbyChanges,
    /// Another proxy gets the VIP.
    VipMoves,
    /// The clients of this proxy reconnect through another one.
    ClientsReconnect,
    /// No node serves the read port.
    ReadsStop,
    /// The read-only sessions on this replica reconnect to another node. It is reported only if there is no other effect.
    ReadersReconnect,
}

/// A service of a node.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Service {
    /// Whose it is.
    pub component: ComponentName,
    /// What it does, in a word; `None` if that could not be asked.
    pub does: Option<ServiceState>,
}

/// The state of a running service, as `quorate status` shows it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct ServiceState {
    /// The word: `leader`, `ok`, `DOWN` …
    pub word: Cow<'static, str>,
    /// Whether that is as it should be.
    pub level: Level,
    /// The translatable form of `word` for the screen. Names, and the states that another program reports, have none.
    #[serde(skip)]
    pub label: Option<Phrase>,
}

impl ServiceState {
    /// It does what it should.
    pub const fn well(word: &'static str) -> Self {
        Self { word: Cow::Borrowed(word), level: Level::Ok, label: None }
    }

    /// Adds the label for the screen.
    #[must_use]
    pub fn labeled(self, label: Phrase) -> Self {
        Self { label: Some(label), ..self }
    }

    /// It does not serve.
    pub const DOWN: Self = Self { word: Cow::Borrowed("DOWN"), level: Level::Down, label: Some(phrase!("DOWN")) };
}

/// Where the router of one node leads clients, by the names of the nodes.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Routes<'a> {
    /// Who is offered to clients that write.
    pub primary: Vec<&'a str>,
    /// Who is offered to clients that only read.
    pub replicas: Vec<&'a str>,
    /// The same for each port of `haproxy.routes`, by its name.
    pub named: BTreeMap<String, Vec<&'a str>>,
    /// For how many seconds each has been offered, or not, as it is now.
    pub since: BTreeMap<&'a str, u64>,
}

/// What a PostgreSQL is to its cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Role {
    /// It takes writes.
    Leader,
    /// A commit waits for it.
    SyncStandby,
    /// A commit waits for some of these.
    QuorumStandby,
    /// It follows.
    Replica,
}

/// Which clients a node is offered to.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Clients {
    /// Those of the leader's port.
    Writes,
    /// Those of the replicas' port.
    Reads,
    /// None.
    Nobody,
}
