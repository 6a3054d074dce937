//! The state of the check for an outdated inventory, which `outdated.rs` performs.

use std::cell::{Cell, OnceCell};

use quorate::cluster::Cluster;
use quorate::observe::Outdated;

/// The value of `--ignore` that turns the comparison off.
pub(super) const CHECK: &str = "inventory.outdated";

/// The comparison of the inventory file with the stored generations. A command makes it at most once.
#[derive(Debug, Default)]
pub(super) struct Comparison {
    /// The content and the text of the file.
    pub(super) file: OnceCell<(Cluster, String)>,
    pub(super) result: OnceCell<Option<Outdated>>,
    pub(super) is_shown: Cell<bool>,
    pub(super) is_written: Cell<bool>,
}
