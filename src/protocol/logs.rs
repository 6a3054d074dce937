//! The request for `logs.py`.

use serde::{Deserialize, Serialize};

/// Selects what is read from the logs of a host.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LogQuery {
    /// The host's services. The log of each one that does not work is searched for the cause.
    pub services: Vec<String>,
    /// Whether PostgreSQL's log is searched for repeated messages about the server.
    pub messages: bool,
}
