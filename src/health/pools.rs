//! The state of one PgBouncer process: the result of `pgbouncer.py`.

use serde::Deserialize;

use super::QueryResult;

/// The pools of one PgBouncer process, summed over all databases and roles.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
pub struct Pools {
    /// Whether all pools are paused.
    pub is_paused: bool,
    /// Whether a timer of quorate will resume them.
    pub has_resume_timer: bool,
    /// The databases that were paused individually.
    pub paused_databases: Vec<String>,
    /// The connected clients, including those that wait.
    pub clients: u64,
    /// The clients that wait for a server connection.
    pub waiting: u64,
    /// How long the first of them has waited.
    pub longest_wait_ms: u64,
    /// The connections to PostgreSQL.
    pub servers: u64,
    /// The PostgreSQL process ids that serve a transaction-mode client now.
    pub busy_pids: Vec<u32>,
    /// Whether PgBouncer could look up a password. It is not tested while the pools are paused or HAProxy has no server.
    pub login: Option<QueryResult<()>>,
}
