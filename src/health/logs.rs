//! What the logs of the daemons report.

use serde::{Deserialize, Serialize};

/// The result of `logs.py`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Logs {
    /// Unused.
    pub unused: bool,
}

/// What is read from the logs.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum OfLogs {
    /// Nothing.
    #[default]
    Nothing,
    /// Failures.
    Failures,
    /// Everything.
    Everything,
}
