//! The state of the daemons that was set by hand.

use serde::{Deserialize, Serialize};

/// The result of `runtime.py`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Runtime {
    /// Unused.
    pub unused: bool,
}
