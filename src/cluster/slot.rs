//! Permanent replication slots, as the inventory declares them.

use super::{Identifier, NodeName, ObjectName, words};

/// The name of a mirror slot is this prefix followed by the name of the slot that it mirrors.
pub const MIRROR_PREFIX: &str = "quorate_";

words! {
    /// The two types of replication slots in PostgreSQL.
    #[derive(Debug, Clone, Copy, PartialEq, Eq)]
    pub enum SlotType {
        /// For logical decoding: a subscription, Debezium, `pg_recvlogical`.
        Logical = "logical",
        /// For streaming WAL: `pg_receivewal`, Barman, a standby outside the cluster.
        Physical = "physical",
    }
}

/// A replication slot that survives a switchover and a failover.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Slot {
    /// The slot's name.
    pub name: Identifier,
    /// The database and the plugin of a logical slot. `None` for a physical slot.
    pub decoding: Option<Decoding>,
}

/// The database and the output plugin of a logical slot.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Decoding {
    /// The database.
    pub database: ObjectName,
    /// The output plugin.
    pub plugin: Identifier,
}

/// Returns the name that Patroni gives to a member's physical slot.
pub fn member_slot(node: &NodeName) -> String {
    node.as_str().to_ascii_lowercase().replace(['-', '.'], "_")
}
