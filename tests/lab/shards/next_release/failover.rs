//! The last Debian 12 host is lost while it is the leader, and both replicas are restricted.

use super::{
    CROSSOVER, assert_never_wrong, assert_restricted, assert_unrestricted, assert_valid_indexes, file_of, move_host,
    run, run_with_warnings, sql, wait_for_warnings,
};
use crate::change::stage::{NODES, Stage};
use crate::change::table::APPLY;
use crate::harness::until;
use crate::safety::Mode;
use crate::shards::upgrade::text;

pub(super) fn run_test(mut stage: Stage) {
    sql(&stage, concat!("DROP TABLE words;\n", include_str!("words.sql")));
    let lost = stage.leader_with_vip();
    let replicas: Vec<&str> = NODES.into_iter().filter(|node| *node != lost).collect();
    for node in &replicas {
        move_host(&mut stage, node);
        assert_restricted(&stage, node);
    }
    let index = file_of(&stage, "words_lower");

    // A restricted node is synchronous if no safe standby is left, so no row is lost.
    let synchronous = "SELECT application_name FROM pg_stat_replication WHERE sync_state = 'sync'";
    let standby = until("a synchronous standby", || stage.sql(lost, synchronous).filter(|name| !name.is_empty()));
    stage.switch_off(lost);
    until("the leader key to expire", || {
        let is_unlocked = stage.patroni(&standby, "GET", "/patroni", None).1["cluster_unlocked"] == true;
        is_unlocked.then_some(())
    });
    let skip = ["--skip-unreachable", lost];
    let promoted = text(&run_with_warnings(&stage, &[&["failover", &standby, "--yes"], &skip[..]].concat()));
    assert!(promoted.contains("words_lower"), "the index at risk is not named: {promoted}");
    assert_eq!(stage.leader(), standby);
    let warnings = run(&stage, &["verify", "--json"]).finding_ids(&["degraded", "down"]);
    assert!(warnings.iter().any(|id| id == "postgresql.collation"), "{warnings:?}");

    run_with_warnings(&stage, &[CROSSOVER, &skip].concat());
    assert_ne!(file_of(&stage, "words_lower"), index);
    for node in &replicas {
        assert_unrestricted(&stage, node);
    }
    assert_valid_indexes(&stage, &replicas, 15);

    rejoin(&mut stage, lost);
    stage.lab().stop_watching_after(|| run_with_warnings(&stage, &["verify"]));
    stage.down();
}

/// The former leader has missed its restriction, and cannot read the rebuilt index.
fn rejoin(stage: &mut Stage, node: &str) {
    let reader = stage.client(Mode::Lookup, 5001, 2);
    reader.good();
    stage.boot_host(node);
    let wrong = || stage.sql_in("lab", node, "SELECT wrong_indexes() WHERE pg_is_in_recovery()");
    until("the former leader to replay the rebuild", || wrong().filter(|indexes| indexes == "words_lower"));
    run_with_warnings(stage, APPLY);
    assert_restricted(stage, node);
    wait_for_warnings(stage, &["os.mixed"]);
    reader.good();
    assert_never_wrong(&reader);
}
