//! What a command works with: all that comes from the operator's side.

use std::collections::BTreeSet;

use crate::artifact::{Bundle, Catalogue, Store};
use crate::cluster::{Cluster, Secrets};
use crate::component::Templates;

/// What a command works with.
pub struct RunContext<'a> {
    /// The inventory, read.
    pub cluster: &'a Cluster,
    /// Its secrets, read.
    pub secrets: &'a Secrets,
    /// The templates.
    pub templates: &'a Templates,
    /// What may be downloaded.
    pub catalogue: &'a Catalogue,
    /// The cache of this machine.
    pub store: &'a Store,
    /// Who runs it, for the lock and the journal.
    pub operator: &'a Operator,
    /// Findings of the preflight that do not forbid going on: their ids.
    pub ignored: &'a BTreeSet<String>,
    /// Where packages and programs come from, if not from the registries: then from there alone.
    pub bundle: Option<&'a Bundle>,
}

/// Who runs what: told to whoever finds the lock taken, and kept in the journal.
#[derive(Debug, Clone, Default)]
pub struct Operator {
    /// The login name.
    pub user: String,
    /// The machine.
    pub machine: String,
    /// The verb.
    pub command: String,
    /// The inventory's text, kept with each generation.
    pub inventory: String,
    /// The absolute path of the inventory file. It distinguishes two copies of one user.
    pub file: String,
}
