//! The request for `client.py`.

use serde::{Deserialize, Serialize};

/// Logs in through both ports of the entry address, with a login that the node already stores.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClientQuery {
    /// The entry hosts, in the order in which clients try them.
    pub hosts: Vec<String>,
    /// The port for writes.
    pub primary_port: u16,
    /// The port for reads.
    pub replica_port: u16,
    /// The path of `patroni.yml`, which has the login.
    pub patroni_configuration: String,
}
