//! What a change of ufw's rules costs.

use super::{SCRIPT, UNIT, WANTED};
use crate::component::rules::Cost::Reload;
use crate::component::rules::Place::File;
use crate::component::rules::{Effect, NOTHING, Rule, noticed, rule};
use crate::message::phrase;

const OPENS: Effect = noticed(phrase!(
    "existing connections stay open; on a new node, HAProxy's ports are open to all addresses unless one of your own ufw rules covers these ports"
));

/// The rows, the narrow ones before the wide ones.
pub(super) const RULES: &[Rule] = &[
    rule("ufw.rules", File(SCRIPT), &[], Reload, OPENS),
    rule("ufw.unit", File(UNIT), &[], Reload, NOTHING),
    rule("ufw.boot", File(WANTED), &[], Reload, NOTHING),
];
