//! Shows that the safety checks can fail.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::time::Duration;

use super::{Mark, REPORT, ROLE, newest_primary};
use crate::base::Base;
use crate::harness::{Lab, until_within};

/// Deletes an acknowledged row, and then fails for another reason before any check of its own could run.
pub(crate) fn a_lost_row_is_reported_despite_a_missed_deadline() {
    const NAME: &str = "lost-row";
    let lab = Base::Current.copy(NAME);
    lab.assert_safe();
    let acknowledged = lab.safety().writer().since(Mark::default()).figures().acked;
    let row = acknowledged.first().expect("an acknowledged row");
    let (leader, _) = newest_primary(&lab).expect("a primary");
    lab.psql(&leader, ROLE, &format!("DELETE FROM ledger WHERE id = {row}")).exits(0);
    assert!(catch_unwind(AssertUnwindSafe(|| lab.assert_safe())).is_err(), "the lost row alone must fail a test");

    let failure = catch_unwind(AssertUnwindSafe(move || {
        until_within(Duration::ZERO, "something that never happens", || None::<()>);
        lab.down();
    }));
    assert!(failure.is_err());
    let report = std::fs::read_to_string(Lab::directory_of(NAME).join(REPORT)).expect("a report");
    assert!(report.starts_with("1 of ") && report.ends_with(&format!("rows are lost, the first is {row}")), "{report}");
    Lab::remove(NAME);
}
