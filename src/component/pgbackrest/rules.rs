//! What a change of the backups costs: nothing, all of it is read when the next one begins.

use super::configuration::{CA_FILE, KEY};
use super::rehearsal;
use super::{CONFIGURATION, PROGRAM, SERVICE, TIMER};
use crate::component::rules::Cost::Write;
use crate::component::rules::Place::File;
use crate::component::rules::{NOTHING, Rule, rule};

/// The rows, the narrow ones before the wide ones.
pub(super) const RULES: &[Rule] = &[
    rule("backup.settings", File(CONFIGURATION), &[], Write, NOTHING),
    rule("backup.read_only", File(super::READ_ONLY), &[], Write, NOTHING),
    rule("backup.key", File(KEY), &[], Write, NOTHING),
    rule("backup.ca", File(CA_FILE), &[], Write, NOTHING),
    rule("backup.program", File(PROGRAM), &[], Write, NOTHING),
    rule("backup.service", File(SERVICE), &[], Write, NOTHING),
    rule("backup.timer", File(TIMER), &[], Write, NOTHING),
    rule("backup.rehearsal_service", File(rehearsal::SERVICE), &[], Write, NOTHING),
    rule("backup.rehearsal_timer", File(rehearsal::TIMER), &[], Write, NOTHING),
    rule("backup.rehearsal_start", File(rehearsal::DROP_IN), &[], Write, NOTHING),
];
