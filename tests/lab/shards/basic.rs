//! The lab tests of `make test`: the main job of quorate on one default installation.

use crate::base::Base;
use crate::change::scenario::parts;
use crate::change::stage::Stage;
use crate::change::{backups, rows, table};

/// Every run starts with this test, because most others copy its cluster.
#[test]
fn installation() {
    Base::Current.ensure();
}

#[test]
fn diff_and_rolling_apply() {
    let mut stage = Stage::copy("sample");
    table::run(&mut stage, rows::SAMPLE);
    stage.down();
}

#[test]
fn failover_and_vip_move() {
    crate::install::failover_and_vip_move();
}

#[test]
fn restore() {
    Stage::copy("backups").play(parts![backups::rows_come_back]);
}

#[test]
fn a_lost_row_is_reported_despite_a_missed_deadline() {
    crate::safety::proof::a_lost_row_is_reported_despite_a_missed_deadline();
}
