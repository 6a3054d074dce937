//! The state of the daemons that was set by hand.

use crate::cluster::{Cluster, Node};
use crate::component::FindingKind;
use crate::health::{Asked, Evidence, Finding};
use crate::protocol::RuntimeQuery;

pub(super) const KINDS: &[FindingKind] = &[];

/// Returns the query for a node, if `asked` selects it.
pub(in crate::component) const fn query(_: &Cluster, _: &Node, _: Asked<'_>) -> Option<RuntimeQuery> {
    None
}

pub(super) const fn findings(_: &Evidence<'_>) -> Vec<Finding> {
    Vec::new()
}

/// Adds the runtime state.
pub const fn fill_state(_: &Cluster, _: &crate::health::Answers<'_>, _: &mut crate::health::ClusterState) {}
