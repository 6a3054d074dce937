//! Promotions in a cluster whose nodes are on different timelines.

use serde_json::json;

use crate::change::backups::with_backups;
use crate::change::scenario::parts;
use crate::change::stage::{NODES, Stage};
use crate::change::table::APPLY;
use crate::change::workload::until_true;
use crate::harness::until;
use crate::safety::AllowedLoss;

const IS_STANDBY: &str = "SELECT pg_is_in_recovery()";

/// Two leaders fail in turn. The first one returns with the highest LSN, but on a timeline that the cluster has left.
#[test]
fn two_leaders_fail_in_turn() {
    let mut stage = Stage::copy("twoleaders");
    stage.set_durability("async");
    // Later releases promote the right replica automatically.
    stage.set("patroni.version", json!("4.1.5"));
    stage.run(APPLY).exits(0);
    stage.safety().allow(AllowedLoss::EndOfTimeline);

    let first = stage.leader();
    stage.line(first, false);
    for _ in 0..6 {
        stage.sql(first, "SELECT pg_logical_emit_message(false, 'a', 'b'), pg_switch_wal()").expect("a primary");
    }
    until_true(&stage, first, IS_STANDBY);
    let second = stage.leader();
    let third = NODES.into_iter().find(|node| ![first, second].contains(node)).expect("a third node");
    stage.sql_in("lab", second, "CREATE TABLE written_by_the_second_leader ()").expect("a primary");
    let has_table = "SELECT to_regclass('written_by_the_second_leader') IS NOT NULL";
    until_true(&stage, third, has_table);
    stage.line(second, false);
    stage.line(first, true);
    until_true(&stage, second, IS_STANDBY);
    wait_for_expired_lock(&stage, third);

    let failover = |node| stage.run(&["failover", node, "--yes", "--skip-unreachable", second]);
    let refused = failover(first).exits(5).err;
    assert!(refused.contains("newer timeline") && refused.contains(&format!("quorate failover {third}")), "{refused}");
    failover(third).exits(0);
    assert_eq!(stage.sql_in("lab", stage.leader(), has_table).as_deref(), Some("t"));
    stage.line(second, true);
    stage.down();
}

#[test]
fn timeline_numbers() {
    let mut stage = Stage::copy("timelines");
    // The replica that has missed a timeline leads alone.
    stage.apply_durability("sync");
    stage.play(parts![without_backups, with_an_archive, after_a_promotion_by_hand]);
}

fn without_backups(stage: &mut Stage) {
    fail_over_to_a_replica_that_missed_a_timeline(stage, |_| ());
}

fn with_an_archive(stage: &mut Stage) {
    with_backups(stage);
    fail_over_to_a_replica_that_missed_a_timeline(stage, archive_the_current_segment);
}

/// `after_promotion` runs on each new leader.
fn fail_over_to_a_replica_that_missed_a_timeline(stage: &Stage, after_promotion: impl Fn(&Stage)) {
    stage.safety().allow(AllowedLoss::EndOfTimeline);
    let (first, absent) = (stage.leader(), replica(stage, "async"));
    let second = replica(stage, "sync");
    stage.root(&absent, "systemctl stop patroni");
    stage.root(first, &format!("patronictl switchover --force --leader {first} --candidate {second}"));
    until_true(stage, &second, "SELECT NOT pg_is_in_recovery()");
    let missed = timeline(stage, &second);
    after_promotion(stage);
    until_true(stage, &second, "SELECT count(*) = 1 FROM pg_stat_replication WHERE sync_state = 'sync'");
    for node in [first, &second] {
        stage.root(node, "systemctl stop patroni");
    }
    stage.root(&absent, "systemctl start patroni");
    until_true(stage, &absent, IS_STANDBY);
    wait_for_expired_lock(stage, &absent);

    let run = stage.run(&["failover", &absent, "--yes"]).exits(0);
    after_promotion(stage);
    assert_eq!(timeline(stage, &absent), missed + 1);
    let warning = format!("the last leader was on timeline {missed}");
    assert!(run.out.contains(&warning) || run.err.contains(&warning), "{}{}", run.out, run.err);
    for node in [first, &second] {
        stage.root(node, "systemctl start patroni");
    }
    stage.wait_until_healthy();
}

/// Only the archive remembers the timeline of a standby that was promoted by hand and then rewound.
fn after_a_promotion_by_hand(stage: &mut Stage) {
    with_backups(stage);
    let standby = replica(stage, "async");
    let mut stray = 0;
    stage.run(&["pause"]).exits(0);
    // The writers must not reach the standby, and HAProxy does not route to a primary without the leader lock.
    stage.safety().with_two_primaries(|| {
        stage.sql(&standby, "SELECT pg_promote()").expect("a standby");
        stray = timeline(stage, &standby);
        archive_on(stage, &standby);
        stage.patroni(&standby, "PATCH", "/config", Some(&json!({"pause": null})));
        until_true(stage, &standby, "SELECT status = 'streaming' FROM pg_stat_wal_receiver");
    });
    stage.wait_until_healthy();
    stage.run(&["switchover", "--yes"]).exits(0);
    archive_the_current_segment(stage);
    assert_eq!(timeline(stage, stage.leader()), stray + 1);
    let history =
        stage.root(stage.leader(), &format!("cat /var/lib/postgresql/*/lab/pg_wal/{:08X}.history", stray + 1));
    assert!(!history.lines().any(|line| line.starts_with(&format!("{stray}\t"))), "{history}");
}

/// Returns the replica with a `sync_state`.
fn replica(stage: &Stage, mode: &str) -> String {
    let query = format!("SELECT application_name FROM pg_stat_replication WHERE sync_state = '{mode}'");
    until("a replica", || stage.sql(stage.leader(), &query).filter(|name| NODES.contains(&name.as_str())))
}

fn timeline(stage: &Stage, primary: &str) -> u32 {
    let segment = stage.sql(primary, "SELECT pg_walfile_name(pg_current_wal_lsn())").expect("a primary");
    u32::from_str_radix(&segment[..8], 16).expect("the name of a segment")
}

fn archive_the_current_segment(stage: &Stage) {
    archive_on(stage, stage.leader());
}

/// Fails as soon as the archive rejects a segment.
fn archive_on(stage: &Stage, primary: &str) {
    let switch = "SELECT pg_walfile_name(pg_switch_wal() - 1) FROM pg_logical_emit_message(false, 'a', 'b')";
    let segment = stage.sql(primary, switch).expect("a primary");
    let is_archived = format!("SELECT count(*) = 0 FROM pg_ls_archive_statusdir() WHERE name = '{segment}.ready'");
    until("the segment to be archived", || {
        let log = stage.root(primary, "journalctl -q -o cat -u patroni | grep 'with a different checksum' || true");
        assert_eq!(log, "", "archiving fails on {primary}");
        stage.sql(primary, &is_archived).filter(|archived| archived == "t")
    });
}

fn wait_for_expired_lock(stage: &Stage, node: &str) {
    let is_unlocked = || stage.patroni(node, "GET", "/patroni", None).1["cluster_unlocked"] == true;
    until("the leader lock to expire", || is_unlocked().then_some(()));
}
