//! Whether each node could reload its configuration, start again and become the leader.

use crate::cluster::{Cluster, Node};
use crate::component::FindingKind;
use crate::health::{Asked, Evidence, Finding};
use crate::protocol::StartupQuery;

pub(super) const KINDS: &[FindingKind] = &[];

pub(super) const SQL: &str = include_str!("startup.sql");

/// Returns the query for a node, if `asked` selects it.
pub(in crate::component) const fn query(_: &Cluster, _: &Node, _: Asked<'_>) -> Option<StartupQuery> {
    None
}

pub(super) const fn findings(_: &Evidence<'_>) -> Vec<Finding> {
    Vec::new()
}
