//! What a change of the firewall's policy costs.

use super::POLICY;
use crate::component::rules::Cost::Reload;
use crate::component::rules::Place::File;
use crate::component::rules::{Rule, noticed, rule};
use crate::message::phrase;

/// The rows, the narrow ones before the wide ones.
pub(super) const RULES: &[Rule] = &[rule(
    "firewalld.policy",
    File(POLICY),
    &[],
    Reload,
    noticed(phrase!("existing connections stay open; the reload discards firewalld rules that are not permanent")),
)];
