//! quorate is killed at each step, and the leader's host is powered off.

use super::{FINISH, UNDO, UPGRADE, assert_finished, change_version, major, require_version, sql};
use crate::change::kills::{broken_when, killed_when};
use crate::change::stage::{NODES, Stage};
use crate::harness::until;

fn kill_at(stage: &Stage, verb: &[&str], step: &str) {
    eprintln!("killing `{}` at `{step}`", verb.join(" "));
    killed_when(stage, verb, |line| line.contains(step));
}

/// Requires the old version with all its data.
fn assert_old_version(stage: &mut Stage) {
    require_version(stage, 15);
    stage.wait_until_healthy();
    assert_eq!(major(stage), "15");
    assert_eq!(sql(stage, "SELECT count(*) FROM stored"), "10000");
    stage.assert_safe();
}

/// The same command repeats the checks, or returns to the old version.
pub(super) fn killed_early(stage: &mut Stage) {
    require_version(stage, 17);
    kill_at(stage, UPGRADE, "checking the cluster with PostgreSQL 17");
    for step in ["pausing pgbouncer-rw", "stopping the leader"] {
        require_version(stage, 17);
        kill_at(stage, UPGRADE, step);
        stage.run(UPGRADE).exits(10);
        assert_old_version(stage);
    }
}

pub(super) fn power_off(stage: &mut Stage) {
    let leader = stage.leader();
    require_version(stage, 17);
    let power_off = |_: &mut _| {
        stage.root(leader, "timeout 300 sh -c 'until pgrep -x pg_restore; do sleep 0.02; done'");
        stage.switch_off(leader);
    };
    let (step, has_succeeded) = broken_when(stage, UPGRADE, |line| line.contains("running pg_upgrade"), power_off);
    assert!(!step.is_empty() && !has_succeeded);
    stage.boot_host(leader);
    stage.run(UPGRADE).exits(10);
    assert_old_version(stage);
}

/// Each run continues the one before it. The way back then keeps exactly the rows from before the pause.
pub(super) fn killed_late_and_undone(stage: &mut Stage) {
    require_version(stage, 17);
    drop(stage.safety().pause());
    let steps = [
        "copying the files that pg_upgrade has created",
        "linking the standby's own files",
        "starting Patroni with PostgreSQL 17",
        "starting PostgreSQL as the leader",
        "upgrading the backup repository",
        "waiting for the upgraded standbys",
        "updating the extensions",
        "collecting the planner statistics",
    ];
    for step in &steps[..4] {
        kill_at(stage, UPGRADE, step);
    }
    // The way back loses all rows that the new version acknowledges, so the writers stop before its clients return.
    let pause = stage.safety().pause();
    for step in &steps[4..] {
        kill_at(stage, UPGRADE, step);
    }
    stage.run(UPGRADE).exits(0);
    assert_eq!(major(stage), "17");
    stage.assert_safe();
    sql(stage, "DELETE FROM stored");

    for step in
        ["stopping the new version", "starting PostgreSQL as the leader", "deleting the data of the new version"]
    {
        kill_at(stage, UNDO, step);
    }
    stage.run(UNDO).exits(0);
    drop(pause);
    stage.run_services(stage.leader(), "quorate-backup");
    assert_old_version(stage);
    stage.run(&["plan", "--exit-code"]).exits(0);
}

pub(super) fn killed_finish(stage: &mut Stage) {
    require_version(stage, 17);
    change_version(stage, UPGRADE);
    for step in ["saving the progress of the operation", "deleting the data of the old version"] {
        kill_at(stage, FINISH, step);
    }
    stage.run(FINISH).exits(0);
    until("all replicas", || (sql(stage, "SELECT count(*) FROM pg_stat_replication") == "2").then_some(()));
    assert_finished(stage, &NODES);
}
