//! The request for `startup.py`.

use serde::{Deserialize, Serialize};

/// Asks a host what would keep its services from starting again.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct StartupQuery {
    /// Whether PostgreSQL's data directory and configuration are tested.
    pub server: bool,
    /// The directories that must be usable for a tablespace.
    pub tablespaces: Vec<String>,
    /// The tests of the services' files.
    pub files: Vec<FileCheck>,
}

/// A command that fails if a service could not use a file or directory.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FileCheck {
    /// The file or directory.
    pub path: String,
    /// The account that runs the command.
    pub account: String,
    /// The program and its arguments.
    pub command: Vec<String>,
}
