//! The last Debian 12 host is lost while it is the leader, and both replicas are restricted.

use super::{
    CROSSOVER, assert_never_wrong, assert_restricted, assert_unrestricted, assert_valid_indexes, file_of, move_host,
    run, run_with_warnings, sql,
};
use crate::change::stage::{NODES, Stage};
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
    let synchronous = "SELECT application_name FROM pg_stat_replication WHERE sync_state <> 'async' LIMIT 1";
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

    let crossed = text(&run_with_warnings(&stage, &[CROSSOVER, &skip].concat()));
    assert!(crossed.contains(&format!("quorate node remove {lost}")), "{crossed}");
    assert_ne!(file_of(&stage, "words_lower"), index);
    for node in &replicas {
        assert_unrestricted(&stage, node);
    }
    assert_valid_indexes(&stage, &replicas, 15);

    remove_and_boot(&mut stage, lost);
    // The cluster lacks a third node, so it is not healthy.
    stage.lab().stop_watching_after(|| run(&stage, &["verify"]));
    stage.down();
}

/// The former leader has missed its restriction, and cannot read the rebuilt index. The crossover has said to remove it.
fn remove_and_boot(stage: &mut Stage, node: &str) {
    let reader = stage.client(Mode::Lookup, 5001, 2);
    reader.good();
    run_with_warnings(stage, &["node", "remove", node, "--skip-unreachable", node, "--yes"]);
    stage.boot_host(node);
    until("its Patroni to stay out of the cluster", || {
        let said = stage.root(node, "journalctl -b -u patroni -o cat; systemctl is-active patroni || true");
        (said.contains("was removed from the cluster") && said.ends_with("inactive")).then_some(())
    });
    reader.good();
    assert_never_wrong(&reader);
}
