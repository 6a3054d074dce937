//! The requests to PgBouncer. The field `kind` of an operation names its variant.

use serde::{Deserialize, Serialize};

/// The health query for one PgBouncer process.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PoolerQuery {
    /// The name of its service, which is also the name of the result.
    pub service: String,
    /// A role whose login is started, to test that PgBouncer can look up its password.
    pub login_user: Option<String>,
}

/// A request to one PgBouncer process of the host.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PoolerRequest {
    /// The name of its service.
    pub service: String,
    /// The operation.
    pub operation: PoolerOperation,
}

/// An operation of PgBouncer. Except for [`Self::Verify`], the response is `Skipped` if the process is not running.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "snake_case")]
pub enum PoolerOperation {
    /// Returns the PostgreSQL process ids that serve a transaction-mode client now, as `Rows`.
    ListBusyServers,
    /// Pauses the pools, and disconnects the session-mode clients. If the transactions do not end in time, the pools are resumed and
    /// the response is `Pending`. The response is `Skipped` if an operator has paused the pools.
    Pause {
        /// The time limit.
        seconds: u64,
        /// The time after which a timer on the host resumes the pools.
        timer_seconds: u64,
    },
    /// Moves the pooled connections away from a server of the replica port. If there is no other server, it pauses the pools.
    Drain {
        /// The node.
        server: String,
        /// Whether HAProxy routes to the leader while no replica is available.
        has_fallback: bool,
        /// How long to wait for the transactions on that node.
        seconds: u64,
        /// The time after which a timer on the host ends the drain.
        timer_seconds: u64,
    },
    /// Restarts the timers of a pause or a drain.
    Renew,
    /// Replaces all server connections, each after its current transaction.
    Reconnect,
    /// Ends a pause or a drain that has a timer. The pools are resumed when HAProxy routes to a suitable server, or at the time limit.
    Resume {
        /// The node that was drained.
        server: Option<String>,
        /// The time limit.
        seconds: u64,
    },
    /// Fails unless the process responds and can look up the password of a role. The lookup is skipped if HAProxy has no server.
    Verify {
        /// The role.
        user: String,
        /// The time limit.
        seconds: u64,
    },
}
