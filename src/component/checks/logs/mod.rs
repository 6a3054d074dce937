//! What the logs of the daemons report.

use crate::cluster::{Cluster, Node};
use crate::component::FindingKind;
use crate::health::{Asked, Evidence, Finding};
use crate::protocol::LogQuery;

pub(super) const KINDS: &[FindingKind] = &[];

/// Returns the query for a node, if `asked` selects it.
pub(in crate::component) const fn query(_: &Cluster, _: &Node, _: Asked<'_>) -> Option<LogQuery> {
    None
}

pub(super) const fn findings(_: &Evidence<'_>) -> Vec<Finding> {
    Vec::new()
}
