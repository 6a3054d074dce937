//! Whether an ordinary client can log in and commit.

use serde::{Deserialize, Serialize};

/// The result of `client.py`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClientResult {
    /// Unused.
    pub unused: bool,
}

/// The result of `commits.sql`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Commits {
    /// Unused.
    pub unused: bool,
}
