//! The resources that run out.

use serde::{Deserialize, Serialize};

/// The result of `resources.sql`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Resources {
    /// Unused.
    pub unused: bool,
}

/// A result of `resources.py`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct DatabaseDisk {
    /// Unused.
    pub unused: bool,
}

/// A result of `resources.py`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SessionGroup {
    /// Unused.
    pub unused: bool,
}
