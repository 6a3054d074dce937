//! `--undo` and `--finish` with a broken fallback node, with a lost host, and after a power cut.

use serde_json::json;

use super::{FINISH, UNDO, UPGRADE, assert_finished, change_version, major, require_version, sql, text};
use crate::change::kills::killed_when;
use crate::change::stage::{NODES, Stage};
use crate::change::table::APPLY;
use crate::harness::until;
use crate::past::{Part, Past};

/// The upgrade of the database with a past.
fn accepting() -> Vec<&'static str> {
    [UPGRADE, &["--ignore", "upgrade.collation", "--ignore", "upgrade.slots"]].concat()
}

/// Returns the fallback node of a result.
fn fallback_of(result: &serde_json::Value) -> &'static str {
    NODES.into_iter().find(|node| result["fallback"] == *node).expect("a fallback node")
}

fn switch_off(stage: &Stage, node: &str) {
    stage.switch_off(node);
    until("the host to be off", || (stage.state(node) != "running").then_some(()));
}

/// The host stays out of the cluster, and `status` names the command that copies it again.
fn bring_back(stage: &mut Stage, node: &str) {
    stage.boot_host(node);
    assert!(text(&stage.run(&["status"]).exits_with_any(&[11, 12])).contains("upgrade --major --finish"));
    assert_eq!(stage.root(node, "sleep 10; pgrep -c postgres || true"), "0");
    assert!(text(&stage.run(FINISH).exits(0)).contains(&format!("on {node} is deleted")));
}

pub(super) fn undo(stage: &mut Stage) {
    let mut past = Past::create(stage, &[]);
    let pause = stage.safety().pause();
    let (leader, time) = (stage.leader(), stage.root(stage.leader(), "date -u +%FT%T.%6NZ"));
    sql(stage, "CREATE TABLE later AS SELECT 1");
    require_version(stage, 17);
    let result =
        stage.run(&[&accepting()[..], &["--json"]].concat()).exits(0).records("result").pop().expect("a result");
    let fallback = fallback_of(&result);
    sql(stage, "DELETE FROM stored");

    stage.root(fallback, "mv /usr/lib/postgresql/15 /root/");
    assert!(text(&stage.run(UNDO).exits(5)).contains("PostgreSQL 15 cannot start on the fallback node"));
    assert_eq!(major(stage), "17");
    stage.root(fallback, "mv /root/15 /usr/lib/postgresql/");

    // The new version has stopped, and the old one has accepted no write.
    killed_when(stage, UNDO, |line| line.contains("deleting Patroni's key"));
    stage.run(UPGRADE).exits(0);
    assert_eq!((major(stage).as_str(), sql(stage, "SELECT count(*) FROM stored").as_str()), ("17", "0"));

    let without_leader = [UNDO, &["--skip-unreachable", leader]].concat();
    switch_off(stage, leader);
    assert!(text(&stage.run(UNDO).exits(4)).contains("--skip-unreachable"));
    assert!(text(&stage.run(&without_leader).exits(0)).contains("lab.outside"));
    require_version(stage, 15);
    assert_eq!((major(stage).as_str(), sql(stage, "SELECT count(*) FROM stored").as_str()), ("15", "10000"));
    bring_back(stage, leader);
    past.compare(stage, &pause, 2, &[Part::UnloggedTable]);
    for node in NODES.into_iter().filter(|node| *node != fallback) {
        assert_eq!(
            stage.root(node, "cd /var/lib/postgresql/15/lab.kept-1 && cat notes.txt log/postgresql-old.log"),
            "notes\naudit"
        );
        stage.root(node, "rm -r /var/lib/postgresql/15/lab.kept-1");
    }

    // Only a backup from before the upgrade has this moment.
    let query = "SELECT 'later: ' || count(*) FROM pg_tables WHERE tablename = 'later'";
    let rehearsal =
        stage.run(&["restore", "--time", &time, "--rehearse", "--database", "lab", "--show", query]).exits(0);
    assert!(text(&rehearsal).contains("later: 0"), "{rehearsal:?}");
    past.drop_subscription(stage);
    sql(stage, "DROP TABLE past.words");
    stage.wait_until_healthy();
}

/// `orders` is in the inventory. A client creates `own` on the new version, and would create it again if it were missing.
pub(super) fn undo_with_logical_slots(stage: &mut Stage) {
    let read = |slot: &str| format!("SELECT count(*) FROM pg_logical_slot_get_changes('{slot}', NULL, 1)");
    stage.set("postgresql.slots", json!([{"name": "orders", "database": "lab", "plugin": "test_decoding"}]));
    stage.run(APPLY).exits(0);
    for node in NODES {
        let has_copy = "SELECT count(*) FROM pg_replication_slots WHERE slot_name = 'orders'";
        until("the copy of the slot", || (stage.sql(node, has_copy)? == "1").then_some(()));
    }
    let pause = stage.safety().pause();
    require_version(stage, 17);
    stage.run(&[&accepting()[..], &["--ignore", "upgrade.backup"]].concat()).exits(0);
    until("the slot of the new version", || stage.sql_in("lab", stage.leader(), &read("orders")));
    sql(stage, "SELECT pg_create_logical_replication_slot('own', 'test_decoding')");

    let undo = stage.run(UNDO).exits_with_any(&[0, 11]);
    for slot in ["orders", "own"] {
        let attempt = stage.lab().psql(stage.leader(), "lab", &read(slot));
        assert!(attempt.err.contains("can no longer"), "the client of {slot} could continue: {attempt:?}");
    }
    let said = text(&undo.exits(11));
    assert!(said.contains("orders, own") && said.contains("pg_drop_replication_slot('own')"), "{said}");
    require_version(stage, 15);
    drop(pause);

    // This follows the hints.
    sql(stage, "SELECT pg_drop_replication_slot('orders'), pg_drop_replication_slot('own')");
    until("a new slot", || stage.sql_in("lab", stage.leader(), &read("orders")));
    stage.wait_until_healthy();
    stage.run(&["plan", "--exit-code"]).exits(0);
}

pub(super) fn finish_without_the_fallback(stage: &mut Stage) {
    require_version(stage, 17);
    let fallback = fallback_of(&change_version(stage, UPGRADE));
    switch_off(stage, fallback);
    stage.run(&[UNDO, &["--skip-unreachable", fallback]].concat()).exits(4);
    stage.run(&[FINISH, &["--skip-unreachable", fallback]].concat()).exits(0);
    assert!(!text(&stage.run(&["status"]).exits(11)).contains("upgrade --major"));
    bring_back(stage, fallback);
    assert_finished(stage, &NODES);
}

pub(super) fn power_cuts(stage: &mut Stage) {
    const STARTED: &str = r#""type":"started""#;
    let (mut past, upgrade) = (Past::create(stage, &[]), &accepting());
    require_version(stage, 17);
    let leader = stage.leader();
    stage.cut_power_after(upgrade, &[STARTED, "running pg_upgrade"], |stage| {
        stage.root(leader, "timeout 300 sh -c 'until pgrep -x pg_restore; do sleep 0.02; done'");
    });
    stage.run(upgrade).exits(10);
    require_version(stage, 15);
    stage.wait_until_healthy();

    let pause = stage.safety().pause();
    require_version(stage, 17);
    stage.cut_power_during(upgrade, &[STARTED, "starting PostgreSQL as the leader"]);
    stage.run(upgrade).exits(0);
    sql(stage, "REINDEX TABLE past.words");
    past.compare(stage, &pause, 1, &[Part::Subscription, Part::UnloggedTable]);

    stage.cut_power_during(UNDO, &[STARTED, "starting PostgreSQL as the leader"]);
    stage.run(UNDO).exits(0);
    require_version(stage, 15);
    Past::assert_detached(stage);
    past.compare(stage, &pause, 2, &[Part::Subscription, Part::UnloggedTable]);
    past.drop_subscription(stage);
}
