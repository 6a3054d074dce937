//! Whether each node could reload its configuration, start again and become the leader.

use serde::{Deserialize, Serialize};

/// The result of `startup.py`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Startup {
    /// Unused.
    pub unused: bool,
}

/// The result of `startup.sql`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Configuration {
    /// Unused.
    pub unused: bool,
}
