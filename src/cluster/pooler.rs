//! The connection pooler: its settings, and the two PgBouncer processes that run on each proxy.

use super::{Cluster, ComponentName, Endpoint, ObjectName, words};

/// The role as which PgBouncer looks up the password of a client.
pub const POOLER_ROLE: &str = "quorate_pooler";

/// PgBouncer's own name for the database `postgres`, in which it looks up passwords.
pub const POOLER_AUTH_DATABASE: &str = "quorate_auth";

words! {
    /// How long a client keeps a server connection.
    #[derive(Debug, Clone, Copy, PartialEq, Eq)]
    pub enum PoolMode {
        /// Until its transaction ends.
        Transaction = "transaction",
        /// Until it disconnects.
        Session = "session",
    }
}

/// PgBouncer's settings.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Pgbouncer {
    /// Whether the proxies run PgBouncer.
    pub enabled: bool,
    /// The mode of each database that has none of its own.
    pub mode: PoolMode,
    /// Whether the session state is reset after each transaction.
    pub reset: bool,
    /// The port that routes to the leader.
    pub primary_port: u16,
    /// The port that routes to the replicas.
    pub replica_port: u16,
    /// The server connections of one process to one database. The default follows from `max_connections`.
    pub pool_size: Option<u32>,
    /// The client connections of one process.
    pub max_clients: u32,
    /// How long a client waits for a server connection, in seconds.
    pub query_wait_timeout: u32,
    /// The databases with settings of their own.
    pub databases: Vec<PooledDatabase>,
    /// Additional lines for the systemd units.
    pub unit: Vec<String>,
}

/// The pool settings of one database.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PooledDatabase {
    /// The name of the database.
    pub name: ObjectName,
    /// Overrides [`Pgbouncer::mode`].
    pub mode: Option<PoolMode>,
    /// Overrides [`Pgbouncer::pool_size`].
    pub pool_size: Option<u32>,
}

impl Pgbouncer {
    /// Returns whether the clients of any database use this mode.
    pub fn uses(&self, mode: PoolMode) -> bool {
        self.enabled && (self.mode == mode || self.databases.iter().any(|database| database.mode == Some(mode)))
    }
}

/// One of the two PgBouncer processes of a proxy. They are separate, so that a switchover pauses only the writes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Pooler {
    /// The process in front of HAProxy's primary port.
    Primary,
    /// The process in front of HAProxy's replica port.
    Replicas,
}

impl Pooler {
    /// Both processes.
    pub const ALL: [Self; 2] = [Self::Primary, Self::Replicas];

    /// Returns the process that a component runs, if it is one of the two.
    pub fn of(component: ComponentName) -> Option<Self> {
        Self::ALL.into_iter().find(|pooler| pooler.component() == component)
    }

    /// Returns its component.
    pub const fn component(self) -> ComponentName {
        self.endpoint().component()
    }

    /// Returns the port on which it listens.
    pub const fn endpoint(self) -> Endpoint {
        match self {
            Self::Primary => Endpoint::PooledPrimary,
            Self::Replicas => Endpoint::PooledReplicas,
        }
    }

    /// Returns the port of the local HAProxy to which it connects.
    pub const fn upstream(self) -> Endpoint {
        match self {
            Self::Primary => Endpoint::Primary,
            Self::Replicas => Endpoint::Replicas,
        }
    }
}

impl Cluster {
    /// Returns whether the proxies run PgBouncer.
    pub const fn has_pooler(&self) -> bool {
        self.pgbouncer.enabled
    }

    /// Returns the PgBouncer processes of each proxy: both, or none.
    pub fn poolers(&self) -> impl Iterator<Item = Pooler> + Clone {
        Pooler::ALL.into_iter().filter(|_| self.has_pooler())
    }
}
