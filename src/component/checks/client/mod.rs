//! Whether an ordinary client can log in and commit.

use crate::cluster::{Cluster, Node};
use crate::component::FindingKind;
use crate::health::{Asked, Evidence, Finding};
use crate::protocol::ClientQuery;

pub(super) const KINDS: &[FindingKind] = &[];

pub(super) const SQL: &str = include_str!("commits.sql");

/// Returns the query for a node, if `asked` selects it.
pub(in crate::component) const fn query(_: &Cluster, _: &Node, _: Asked<'_>) -> Option<ClientQuery> {
    None
}

pub(super) const fn findings(_: &Evidence<'_>) -> Vec<Finding> {
    Vec::new()
}
