//! The request for `startup.py`.

use serde::{Deserialize, Serialize};

/// The request.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct StartupQuery {
    /// Unused.
    pub unused: bool,
}
