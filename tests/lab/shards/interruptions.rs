//! Runs of quorate that are killed, lose a connection or meet another run. Debian 13.

use crate::change::scenario::parts;
use crate::change::stage::Stage;
use crate::change::{broken, cuts, kills, races};

#[test]
fn killed_apply() {
    Stage::copy("kills").play(parts![kills::run, kills::withdrawn]);
}

#[test]
fn rollback_by_the_hosts() {
    Stage::copy("nobody").play(parts![kills::resumed, kills::lost_in_a_pause, kills::nobody_comes_back]);
}

#[test]
fn interrupted_operations() {
    Stage::copy("broken").play(parts![broken::off]);
}

#[test]
fn interrupted_tls_changes() {
    Stage::copy("conversions").play(parts![kills::conversions, broken::conversions]);
}

#[test]
fn races_and_cut_connections() {
    Stage::copy("races").play(parts![races::run, cuts::run]);
}

#[test]
fn cluster_lock() {
    crate::host::a_lock_a_fence_and_a_change_that_undoes_itself();
}
