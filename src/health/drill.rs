//! The results of failure drills. All times in a result are milliseconds after the fault, so earlier times are negative.

use std::collections::BTreeSet;

use serde::Serialize;

use super::Finding;
use crate::cluster::{Cluster, Durability, NodeName, NodeRole, words};
use crate::message::{Message, msg};

words! {
    /// A fault that `quorate drill` can cause.
    #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
    pub enum Drill {
        /// Stops the HAProxy that serves the entry address.
        StopHaproxy = "stop-haproxy",
        /// Stops the PgBouncer for writes that serves the entry address.
        StopPgbouncer = "stop-pgbouncer",
        /// Stops keepalived on the node that holds the VIP.
        StopKeepalived = "stop-keepalived",
        /// Stops Patroni on the leader.
        StopPatroni = "stop-patroni",
        /// Kills PostgreSQL on the leader.
        KillPostgresql = "kill-postgresql",
        /// Drops the network traffic of the leader.
        IsolateLeader = "isolate-leader",
        /// Drops the network traffic of a standby, preferably a synchronous one.
        IsolateStandby = "isolate-standby",
        /// Stops the etcd member that is the Raft leader.
        StopEtcdLeader = "stop-etcd-leader",
        /// Performs a planned switchover.
        Switchover = "switchover",
    }
}

impl Drill {
    /// Returns whether a cluster has the component that this drill stops. Only PgBouncer is left out of `all` without a remark.
    pub fn applies_to(self, cluster: &Cluster) -> bool {
        self != Self::StopPgbouncer || cluster.has_endpoint(crate::cluster::Endpoint::PooledPrimary)
    }

    /// Describes the drill in one line.
    pub fn title(self) -> Message {
        match self {
            Self::StopHaproxy => msg!("stop HAProxy"),
            Self::StopPgbouncer => msg!("stop PgBouncer"),
            Self::StopKeepalived => msg!("stop keepalived"),
            Self::StopPatroni => msg!("stop Patroni on the leader"),
            Self::KillPostgresql => msg!("kill PostgreSQL on the leader"),
            Self::IsolateLeader => msg!("isolate the leader"),
            Self::IsolateStandby => msg!("isolate a standby"),
            Self::StopEtcdLeader => msg!("stop the etcd leader"),
            Self::Switchover => msg!("planned switchover"),
        }
    }
}

/// A period of time.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
pub struct Span {
    /// The start.
    pub from_ms: i64,
    /// The end.
    pub to_ms: i64,
}

impl Span {
    /// Returns the length in milliseconds.
    pub const fn length_ms(self) -> u64 {
        self.to_ms.abs_diff(self.from_ms)
    }
}

/// A period in which a node had a property, such as holding the VIP.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct NodeSpan {
    /// The node.
    pub node: NodeName,
    /// The period.
    #[serde(flatten)]
    pub span: Span,
}

/// The parts of a write outage. They add up to the outage.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize)]
pub struct OutagePhases {
    /// Until the cluster reacted to the fault: Patroni began a promotion or a restart, or the VIP was released.
    pub detection_ms: u64,
    /// From then until a primary could commit.
    pub promotion_ms: u64,
    /// From then until the entry address led to that primary.
    pub routing_ms: u64,
    /// From then until the client's next write was acknowledged.
    pub reconnection_ms: u64,
}

/// The observations during one drill, in the order of time.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Timeline {
    /// The whole period of the measurement.
    pub span: Span,
    /// The periods in which the client's writes were acknowledged. The gaps between them are outages.
    pub writes: Vec<Span>,
    /// The periods in which the client's reads through the replica port succeeded.
    pub reads: Vec<Span>,
    /// The periods in which a node ran as a primary.
    pub primaries: Vec<NodeSpan>,
    /// The periods in which a node ran as a standby.
    pub standbys: Vec<NodeSpan>,
    /// The periods in which a node held the VIP.
    pub vip_holders: Vec<NodeSpan>,
}

/// The effect of one fault on a client.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Measurement {
    /// The node on which the client ran.
    pub client: NodeName,
    /// The longest time between two acknowledged writes.
    pub write_outage_ms: u64,
    /// The longest time between two reads on new connections, or `None` if the replica port was not measured.
    pub read_outage_ms: Option<u64>,
    /// The effect on a second client that writes through PgBouncer, if the cluster has it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub pooled: Option<WriterMeasurement>,
    /// The effect on a client that writes without a proxy, if the cluster has such clients.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub direct: Option<WriterMeasurement>,
    /// The number of acknowledged rows.
    pub acknowledged_rows: u64,
    /// The number of acknowledged rows that the leader does not have after the drill.
    pub lost_rows: u64,
    /// The periods in which two nodes acknowledged commits.
    pub two_writable: Vec<Span>,
    /// The parts of the write outage, or `None` if there was no outage to divide.
    pub phases: Option<OutagePhases>,
    /// The observations.
    pub timeline: Timeline,
}

/// The effect of one fault on a pooled or a direct client. Its rows count towards those of the [`Measurement`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct WriterMeasurement {
    /// The longest time between two acknowledged writes.
    pub write_outage_ms: u64,
    /// The number of writes and connection attempts that failed after the fault.
    pub errors: u64,
    /// The periods in which its writes were acknowledged.
    pub writes: Vec<Span>,
}

impl Measurement {
    /// Returns the longest write outage of all clients.
    pub fn longest_write_outage_ms(&self) -> u64 {
        self.pooled.iter().chain(&self.direct).map(|writer| writer.write_outage_ms).fold(self.write_outage_ms, u64::max)
    }

    /// Returns whether no acknowledged row was lost, and there never were two writable nodes.
    pub const fn kept_data(&self) -> bool {
        self.lost_rows == 0 && self.two_writable.is_empty()
    }
}

/// The result of one drill.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct DrillResult {
    /// The drill.
    pub drill: Drill,
    /// The node on which the fault was caused.
    pub node: NodeName,
    /// The time of the fault, as RFC 3339 in UTC.
    pub started: String,
    /// When the fault was undone, or `None` if there was nothing to undo.
    pub undone_ms: Option<u64>,
    /// When all health checks passed again, or `None` if they did not.
    pub redundancy_ms: Option<u64>,
    /// The findings that remained if the cluster did not become healthy, and [`DrillResult::NO_REACTION`] if it did not react.
    pub findings: Vec<Finding>,
    /// The effect on the client.
    #[serde(flatten)]
    pub measurement: Measurement,
}

impl DrillResult {
    /// The id of the finding that the cluster did not recover while the fault was in place.
    pub const NO_REACTION: &str = "drill.reaction";

    /// Returns whether the cluster recovered while the fault was in place.
    pub fn has_reacted(&self) -> bool {
        self.findings.iter().all(|finding| finding.id != Self::NO_REACTION)
    }

    /// Returns whether the write outage was longer than the budget.
    pub fn exceeds(&self, max_outage_ms: Option<u64>) -> bool {
        max_outage_ms.is_some_and(|budget| self.measurement.longest_write_outage_ms() > budget)
    }

    /// Returns whether the drill kept the budget, lost no row, never had two writable nodes, and ended with a healthy cluster.
    pub fn passed(&self, max_outage_ms: Option<u64>) -> bool {
        self.measurement.kept_data()
            && self.has_reacted()
            && !self.exceeds(max_outage_ms)
            && self.redundancy_ms.is_some()
    }
}

/// A drill that a signal or an error stopped after its fault had begun. It has not passed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct UnfinishedDrill {
    /// The drill.
    pub drill: Drill,
    /// The node on which the fault was caused.
    pub node: NodeName,
    /// The time of the fault, as RFC 3339 in UTC.
    pub started: String,
    /// The findings of the last health check after the fault, and [`DrillResult::NO_REACTION`] if the cluster did not react.
    pub findings: Vec<Finding>,
    /// The effect on the client until the drill stopped, or `None` if it could not be collected.
    pub measurement: Option<Measurement>,
}

/// A drill that did not run.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct UntestedDrill {
    /// The drill.
    pub drill: Drill,
    /// Why it did not run: it was not requested, the cluster cannot tolerate it, or an earlier drill stopped the run.
    pub reason: Message,
}

/// A node in the topology of a report.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct DrillNode {
    /// The name.
    pub name: NodeName,
    /// The IP address.
    pub address: String,
    /// The services that the node runs.
    pub roles: BTreeSet<NodeRole>,
}

/// The results of one `quorate drill run`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct DrillReport {
    /// The name of the cluster.
    pub cluster: String,
    /// The start of the run, as RFC 3339 in UTC.
    pub started: String,
    /// The addresses or DNS names that clients connect to.
    pub entry: Vec<String>,
    /// The nodes.
    pub nodes: Vec<DrillNode>,
    /// The leader before the first drill.
    pub leader: Option<NodeName>,
    /// The durability mode.
    pub durability: Durability,
    /// Patroni's `ttl` in seconds.
    pub ttl: u32,
    /// The budget for each write outage.
    pub max_outage_ms: Option<u64>,
    /// The finished drills, in their order.
    pub results: Vec<DrillResult>,
    /// The drill during which the run stopped.
    pub unfinished: Option<UnfinishedDrill>,
    /// The signal or the error that stopped the run, during a drill or between two.
    pub stopped: Option<Message>,
    /// The drills that did not run.
    pub untested: Vec<UntestedDrill>,
}
