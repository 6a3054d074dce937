//! What the driver remembers during one run.

use std::cell::Cell;

use super::{StageKind, Workflow};

/// How far a run has come. The caller owns it, because a signal drops the driver's future.
#[derive(Default)]
pub struct RunState {
    /// The sequence number of the newest record that this run has read or written.
    pub(super) sequence: Cell<u64>,
    /// Whether the hosts have a record that this run must delete at its end.
    pub(super) owns_record: Cell<bool>,
    /// Whether the hosts have the record of another workflow, which this run must not replace.
    pub(super) keeps_other_record: Cell<bool>,
    pub(super) has_written_record: Cell<bool>,
    pub(super) has_warned: Cell<bool>,
    pub(super) has_passed_point_of_no_return: Cell<bool>,
    pub(super) is_declined: Cell<bool>,
    pub(super) is_changing_under_lock: Cell<bool>,
    has_begun_change: Cell<bool>,
    has_begun_point_of_no_return: Cell<bool>,
}

impl RunState {
    pub(super) fn enter<W: Workflow>(&self, kind: StageKind, is_locked: bool) {
        if kind != StageKind::Check {
            self.has_begun_change.set(true);
            self.is_changing_under_lock.set(is_locked);
        }
        if kind == StageKind::PointOfNoReturn && !W::IS_REPEATABLE {
            self.has_begun_point_of_no_return.set(true);
        }
    }

    /// Returns whether [`Driver::abandon`](super::Driver::abandon) has work after a signal. A change under the lock is left as a
    /// killed run would leave it, because its last request may still be running.
    pub fn needs_cleanup(&self) -> bool {
        self.has_begun_change.get() && !self.is_changing_under_lock.get()
    }

    /// Returns whether the user may repeat the command.
    pub fn can_be_repeated(&self) -> bool {
        !self.has_begun_point_of_no_return.get()
    }
}
