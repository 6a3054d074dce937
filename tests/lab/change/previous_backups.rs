//! The backups of the previous release can be restored, and its last restore can be undone, both before and after `apply`.

use std::process::Command;

use serde_json::json;

use super::previous::earliest_binary;
use super::stage::{NODES, Stage};
use super::table::APPLY;
use super::workload::until_true;
use crate::base::hosts_with_packages;
use crate::harness::Run;

const FORGET: &[&str] = &["restore", "--forget", "--yes"];
const UNDO: &[&str] = &["restore", "--undo", "--yes"];

#[track_caller]
fn expect_rows(stage: &Stage, rows: u32) {
    for node in NODES {
        until_true(stage, node, &format!("SELECT count(*) = {rows} FROM steps"));
    }
}

pub(crate) fn run() {
    let binary = earliest_binary();
    let mut stage = Stage::for_clients(hosts_with_packages("old-backups", 3));
    stage.short_loop();
    stage.set("backup", json!({"repository": "/mnt/shared"}));
    stage.secret("backup_passphrase", "the-passphrase-of-backups");
    let inventory = stage.written("inventory");
    let previous =
        |arguments: &[&str]| Run::of(Command::new(&binary).args(arguments).arg("-i").arg(&inventory)).exits(0);
    previous(APPLY);
    stage.watch();
    let pause = stage.safety().pause();
    previous(&["backup", "now"]);
    stage.sql_in("lab", stage.leader(), "CREATE TABLE steps (n int)").expect("a leader");
    let [one, two, three] = [1, 2, 3].map(|n| {
        stage.sql_in("lab", stage.leader(), &format!("INSERT INTO steps VALUES ({n})")).expect("a leader");
        stage.root(stage.leader(), "date -u +%FT%T.%6NZ")
    });

    previous(&["restore", "--time", &one, "--yes"]);
    expect_rows(&stage, 1);
    previous(&["backup", "now"]);
    // Until `apply`, each command ends with warnings about the settings of the previous release.
    stage.run(UNDO).exits(11);
    expect_rows(&stage, 3);
    stage.run(FORGET).exits(0);
    previous(&["backup", "now"]);
    stage.run(&["restore", "--time", &two, "--yes"]).exits(11);
    expect_rows(&stage, 2);
    stage.run(FORGET).exits(0);

    previous(&["backup", "now"]);
    previous(&["restore", "--time", &one, "--yes"]);
    expect_rows(&stage, 1);
    let keeper = stage.leader();
    previous(&["backup", "now"]);
    stage.run(APPLY).exits(0);
    if stage.leader() != keeper {
        stage.run(&["switchover", "--to", keeper, "--yes"]).exits(0);
    }
    stage.run(UNDO).exits(0);
    expect_rows(&stage, 2);
    stage.run(FORGET).exits(0);
    stage.run(&["backup", "now"]).exits(0);
    // This time lies on the first timeline, whose backup and WAL the previous release wrote.
    stage.run(&["restore", "--time", &three, "--yes"]).exits(0);
    expect_rows(&stage, 3);
    stage.run(FORGET).exits(0);
    drop(pause);
    stage.down();
}
