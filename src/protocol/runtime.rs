//! The request for `runtime.py`.

use serde::{Deserialize, Serialize};

/// The request.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RuntimeQuery {
    /// Unused.
    pub unused: bool,
}
