//! The settings of a cluster, as the inventory gives them or by default.
//!
//! `Option` means: the inventory does not say, and the answer depends on the hosts (the component that renders the value
//! knows how). Everything else has its default filled in already: it stands in the field's row in `inventory::schema`.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::path::PathBuf;

use super::{
    Artifacts, Backup, ClusterName, Daemon, DefaultArchiveMode, Durability, EntryAddress, Firewall, Identifier,
    Interface, Namespace, NodeName, NodeRole, ParameterValue, Postgresql, SecretSource, Timings, Tls, TlsOrigin,
    Version, words,
};

/// One cluster: the inventory, read and checked.
#[derive(Debug, Clone)]
pub struct Cluster {
    /// Patroni's scope, etcd's token.
    pub name: ClusterName,
    /// All nodes, in the order of the inventory. The VIP candidates among them are in the order of their priority.
    pub nodes: Vec<Node>,
    /// How clients connect.
    pub entry: EntryAddress,
    /// The name of this site and the inventory of the other one, if the cluster has two.
    pub site: Option<super::Site>,
    /// The server that the cluster is copied from, during a migration.
    pub migrate: Option<super::Migration>,
    /// The directory with the overrides of the built-in templates.
    pub templates: Option<PathBuf>,
    /// What a commit waits for.
    pub durability: Durability,
    /// Whether the inventory leaves that to [`Self::default_durability`].
    pub has_default_durability: bool,
    /// What is encrypted, and who shows a certificate.
    pub tls: Tls,
    /// Where that value comes from.
    pub tls_origin: TlsOrigin,
    /// What PostgreSQL shows in place of the cluster's own certificate, in PEM: the server's, then those of the authorities between.
    pub server_certificate: Option<String>,
    /// [`Transition::NONE`](super::Transition::NONE), except in the configuration of an intermediate stage.
    pub transition: super::Transition,
    /// Who reaches the nodes' own ports, and what quorate does about that.
    pub firewall: Firewall,
    /// The metrics endpoints, and the addresses that may scrape them.
    pub monitoring: super::Monitoring,
    /// How fast failures are noticed.
    pub timings: Timings,
    /// etcd.
    pub etcd: Etcd,
    /// PostgreSQL.
    pub postgresql: Postgresql,
    /// Patroni.
    pub patroni: Patroni,
    /// HAProxy.
    pub haproxy: Haproxy,
    /// PgBouncer.
    pub pgbouncer: super::Pgbouncer,
    /// keepalived.
    pub keepalived: Keepalived,
    /// Where backups go, if any are made.
    pub backup: Option<Backup>,
    /// Why none are made.
    pub without_backups: super::WithoutBackups,
    /// Whether the archiver runs without `backup`. It depends on the running cluster, not on the inventory.
    pub default_archive_mode: DefaultArchiveMode,
    /// Where downloads come from.
    pub artifacts: Artifacts,
    /// The secrets file, absolute.
    pub secrets_file: PathBuf,
    /// The command that prints what would stand in the secrets file, in place of it; none: empty.
    pub secrets_command: Vec<String>,
    /// The command by which a person changes what that one prints; none: empty.
    pub secrets_editor: Vec<String>,
    /// Where the built-in secrets are read from if not from the secrets file, by [`super::SecretName::key`].
    pub secret_sources: BTreeMap<String, SecretSource>,
}

impl Cluster {
    /// The node of that name.
    pub fn node(&self, name: &NodeName) -> Option<&Node> {
        self.nodes.iter().find(|node| node.name == *name)
    }

    /// Returns how a program is installed and in which version, as far as the inventory says.
    pub const fn asked(&self, daemon: Daemon) -> (Option<InstallMethod>, Option<Version>) {
        match daemon {
            Daemon::Etcd => (self.etcd.install, self.etcd.version),
            Daemon::Patroni => (self.patroni.install, self.patroni.version),
            Daemon::Haproxy => (self.haproxy.install, self.haproxy.version),
            Daemon::Keepalived => (self.keepalived.install, self.keepalived.version),
        }
    }

    /// Asks for a version of a program.
    pub fn ask_for(&mut self, daemon: Daemon, version: Version) {
        let asked = match daemon {
            Daemon::Etcd => &mut self.etcd.version,
            Daemon::Patroni => &mut self.patroni.version,
            Daemon::Haproxy => &mut self.haproxy.version,
            Daemon::Keepalived => &mut self.keepalived.version,
        };
        *asked = Some(version);
        if self.has_default_durability {
            self.durability = self.default_durability();
        }
    }

    /// How many voters of etcd must agree.
    pub fn quorum(&self) -> usize {
        self.voters().count() / 2 + 1
    }

    /// How long a crashed leader may take to come back before another is chosen, in seconds. Its own recovery keeps every commit; where
    /// a failover may lose some, it is given the time that a large recovery takes.
    pub fn primary_start_timeout(&self) -> u32 {
        self.timings.primary_start_timeout.unwrap_or(match self.durability {
            Durability::Async => 300,
            Durability::Sync | Durability::SyncStrict | Durability::Quorum | Durability::QuorumStrict => 15,
        })
    }
}

/// One host of the cluster.
#[derive(Debug, Clone)]
pub struct Node {
    /// Its name in all five systems.
    pub name: NodeName,
    /// The address the systems talk to each other on.
    pub address: IpAddr,
    /// The DNS name from which `address` was resolved, if the inventory gives a name.
    pub dns_name: Option<String>,
    /// Its roles. There is at least one.
    pub roles: BTreeSet<NodeRole>,
    /// Whether it is a proxy of a cluster with PgBouncer.
    pub has_pooler: bool,
    /// How the operator reaches it.
    pub ssh: Ssh,
    /// The interface that carries the VIP; by default the one that routes to it.
    pub interface: Option<Interface>,
    /// The group of hosts that can fail together.
    pub zone: Option<ClusterName>,
    /// By how many seconds it delays the replay of each commit.
    pub delay: Option<u32>,
    /// Patroni's tags.
    pub tags: Tags,
    /// PostgreSQL parameters for this node alone (Patroni lets them win over the cluster's).
    pub parameters: BTreeMap<Identifier, ParameterValue>,
}

impl Node {
    /// Whether this node has a value of its own for a parameter.
    pub fn has_own(&self, parameter: &str) -> bool {
        self.parameters.keys().any(|name| name.as_str() == parameter)
    }
}

words! {
    /// Whether sudo asks a login for its password.
    #[derive(Debug, Clone, Copy, PartialEq, Eq)]
    pub enum Sudo {
        /// It does not (`NOPASSWD`), or the login is root.
        Free = "free",
        /// It does.
        Password = "password",
    }
}

/// How the operator reaches a host.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Ssh {
    /// What to hand to ssh: an address, a DNS name or an alias of the user's own ssh configuration.
    pub host: String,
    /// The port, if not ssh's own choice.
    pub port: Option<u16>,
    /// The login name, if not ssh's own choice. Anyone but root needs sudo.
    pub user: Option<String>,
    /// Whether sudo asks that login for its password.
    pub sudo: Sudo,
    /// A private key file.
    pub key: Option<PathBuf>,
    /// Whether ssh offers every key of its agent. If not, only those whose file is configured, be it the public one.
    pub agent: bool,
    /// An ssh configuration file to read instead of the user's own.
    pub config: Option<PathBuf>,
    /// The host's public key (`ssh-ed25519 AAAA…`): pinned here, `known_hosts` is not asked.
    pub host_key: Option<String>,
}

/// Patroni's tags of a member.
#[derive(Debug, Clone, PartialEq, Eq)]
#[expect(clippy::struct_excessive_bools, reason = "four independent switches of Patroni, each with its own name there")]
pub struct Tags {
    /// Never becomes leader.
    pub nofailover: bool,
    /// Not offered on the replicas' port.
    pub noloadbalance: bool,
    /// Preferred as source of new replicas.
    pub clonefrom: bool,
    /// Never chosen as synchronous standby.
    pub nosync: bool,
    /// The replica with the highest value is preferred as the synchronous standby.
    pub sync_priority: Option<u32>,
    /// The replica that this one streams from, instead of the leader.
    pub replicatefrom: Option<NodeName>,
    /// The preference among the candidates for promotion; the highest wins.
    pub failover_priority: Option<u32>,
}

impl Tags {
    /// Returns `failover_priority`, or Patroni's default.
    pub fn priority(&self) -> u32 {
        self.failover_priority.unwrap_or(1)
    }
}

words! {
    /// How a component gets onto the hosts.
    #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
    pub enum InstallMethod {
        /// Upstream's source, built once per operating system and shipped.
        #[default]
        Source = "source",
        /// Upstream's own binaries.
        Release = "release",
        /// The operating system's package.
        Package = "package",
    }
}

/// etcd's settings.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Etcd {
    /// How it is installed; from source by default.
    pub install: Option<InstallMethod>,
    /// The version; by default the one proven on that operating system.
    pub version: Option<Version>,
    /// Port for clients.
    pub client_port: u16,
    /// Port for the other members.
    pub peer_port: u16,
    /// The data folder.
    pub data_dir: PathBuf,
    /// Heartbeat between members, in milliseconds.
    pub heartbeat_ms: u32,
    /// Silence after which an election begins, in milliseconds.
    pub election_ms: u32,
    /// Size at which the database refuses writes, in bytes.
    pub quota: u64,
    /// Whether it demands a login besides a certificate, where the versions allow that.
    pub auth: bool,
    /// Lines for its unit, behind ours.
    pub unit: Vec<String>,
}

words! {
    /// Whether the kernel resets a host whose Patroni stalls while it holds the leader's lease.
    #[derive(Debug, Clone, Copy, PartialEq, Eq)]
    pub enum Watchdog {
        /// Never.
        Off = "off",
        /// Where the host has a watchdog device.
        Automatic = "automatic",
        /// Always: a node without a watchdog device does not lead.
        Required = "required",
    }
}

/// Patroni's settings.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Patroni {
    /// How it is installed: `Source` and `Release` both mean the pinned virtual environment, `Package` the family's package.
    pub install: Option<InstallMethod>,
    /// The version; by default the newest that is pinned.
    pub version: Option<Version>,
    /// Port of the REST API.
    pub port: u16,
    /// The DCS prefix.
    pub namespace: Namespace,
    /// How far behind, in bytes, a replica may be and still become leader (asynchronous modes).
    pub maximum_lag_on_failover: u64,
    /// The rate limit for creating a replica, in bytes per second.
    pub copy_rate: Option<u64>,
    /// Keep the leader when the DCS is lost as long as all members answer (Patroni 3.0 and later).
    pub failsafe_mode: bool,
    /// How many synchronous standbys.
    pub synchronous_node_count: u32,
    /// Whether a stalled Patroni resets its host.
    pub watchdog: Watchdog,
    /// Lines for its unit, behind ours.
    pub unit: Vec<String>,
}

words! {
    /// How HAProxy chooses a replica for a new connection.
    #[derive(Debug, Clone, Copy, PartialEq, Eq)]
    pub enum ReplicaBalance {
        /// By the client's address. A cancel request then reaches the replica that runs the query.
        Source = "source",
        /// The replica with the fewest connections.
        Leastconn = "leastconn",
    }
}

/// HAProxy's settings.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Haproxy {
    /// How it is installed; from source by default.
    pub install: Option<InstallMethod>,
    /// The version; by default the one proven on that operating system.
    pub version: Option<Version>,
    /// Port that leads to the leader.
    pub primary_port: u16,
    /// Port that leads to the replicas.
    pub replica_port: u16,
    /// Port of the statistics page, on 127.0.0.1.
    pub stats_port: u16,
    /// The port of the health endpoint for a load balancer. A cluster with a VIP has none by default.
    pub health_port: Option<u16>,
    /// The client addresses and networks that may connect. An empty list allows all clients.
    pub allow_from: Vec<String>,
    /// Client connections in all; by default enough for all ports.
    pub max_connections: Option<u32>,
    /// Connections to one PostgreSQL by all ports together; by default what `max_connections` leaves to clients.
    pub server_max_connections: Option<u32>,
    /// How connections are distributed among the replicas.
    pub replica_balance: ReplicaBalance,
    /// Whether the replicas' port leads to the leader while no replica can be read.
    pub replica_fallback: bool,
    /// How far behind a replica may be and still be offered, in bytes.
    pub replica_max_lag: u64,
    /// Further ports for reads.
    pub routes: Vec<super::RouteSettings>,
    /// Idle client, in seconds.
    pub timeout_client: u32,
    /// Idle server, in seconds.
    pub timeout_server: u32,
    /// Connecting to a server, in seconds.
    pub timeout_connect: u32,
    /// Waiting for a free slot, in seconds.
    pub timeout_queue: u32,
    /// Lines for its unit, behind ours.
    pub unit: Vec<String>,
}

/// keepalived's settings.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Keepalived {
    /// How it is installed; from source by default.
    pub install: Option<InstallMethod>,
    /// The version; by default the one proven on that operating system.
    pub version: Option<Version>,
    /// The VRRP router id, 1 to 255, unique on its network; by default the last byte of the VIP.
    pub router_id: u8,
    /// The order in which nodes are preferred as holder of the VIP, if it is written apart; [`Cluster::nodes`] are in it already.
    pub order: Vec<NodeName>,
    /// Lines for its unit, behind ours.
    pub unit: Vec<String>,
}
