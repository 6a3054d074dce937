//! What a change of ufw's rules costs.

use super::{SCRIPT, UNIT, WANTED};
use crate::cluster::ComponentName;
use crate::component::rules::Cost::Reload;
use crate::component::rules::Place::File;
use crate::component::rules::{Effect, NOTHING, Rule, noticed, rule};
use crate::message::phrase;

const UFW: ComponentName = ComponentName::Ufw;
const OPENS: Effect = noticed(phrase!(
    "existing connections stay open; on a new node, HAProxy's ports are open to all addresses unless one of your own ufw rules covers these ports"
));

/// The rows, the narrow ones before the wide ones.
pub(super) const RULES: &[Rule] = &[
    rule("ufw.rules", UFW, File(SCRIPT), &[], Reload, OPENS),
    rule("ufw.unit", UFW, File(UNIT), &[], Reload, NOTHING),
    rule("ufw.boot", UFW, File(WANTED), &[], Reload, NOTHING),
];
