//! The resources that run out.

use crate::component::FindingKind;
use crate::health::{Evidence, Finding};

pub(super) const KINDS: &[FindingKind] = &[];

pub(super) const SQL: &str = include_str!("resources.sql");

pub(super) const fn findings(_: &Evidence<'_>) -> Vec<Finding> {
    Vec::new()
}
