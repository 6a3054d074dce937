//! A cluster that the previous release installed gets the current defaults from a plain `apply`.

use std::path::{Path, PathBuf};
use std::process::Command;

use serde_json::json;

use super::stage::Stage;
use super::workload::until_true;
use super::writer::{Client, Figures};
use crate::harness::{Lab, Run};

/// The commit of the previous release.
const COMMIT: &str = "0d85876";

/// Builds the previous release from the repository's history, unless `QUORATE_LAB_PREVIOUS` names its binary.
fn previous_binary() -> PathBuf {
    if let Some(path) = std::env::var_os("QUORATE_LAB_PREVIOUS") {
        return path.into();
    }
    let source = Path::new(env!("CARGO_TARGET_TMPDIR")).join(COMMIT);
    let build = r#"mkdir -p "$1" && git archive "$2" | tar -xC "$1" && cd "$1" && cargo build --locked --bin quorate --target-dir target"#;
    let mut command = Command::new("sh");
    Run::of(command.args(["-c", build, "sh"]).arg(&source).arg(COMMIT).current_dir(env!("CARGO_MANIFEST_DIR")))
        .exits(0);
    source.join("target/debug/quorate")
}

pub(crate) fn gets_the_new_defaults() {
    let mut stage = Stage::for_clients(Lab::fresh("previous", &[]));
    stage.set("postgresql.parameters.wal_level", json!("logical"));
    Run::of(Command::new(previous_binary()).args(["apply", "--yes", "-i"]).arg(stage.written("inventory"))).exits(0);
    let leader = stage.leader();
    stage.sql_in("lab", leader, "SELECT pg_create_logical_replication_slot('existing', 'pgoutput')").expect("a slot");

    let plan = stage.run(&["plan"]).out;
    let settings = [
        "maximum_lag_on_failover",
        "ignore_slots",
        "slots.db01",
        "wal_keep_size",
        "hot_standby_feedback",
        "wal_sender_timeout",
    ];
    for change in settings.into_iter().chain(["OOMPolicy", "thread_pool_size", "quorate-release"]) {
        assert!(plan.contains(change), "the plan does not show {change}:\n{plan}");
    }

    let writer = Client::start(&stage, "write", 5000, 1);
    let mark = writer.good();
    stage.run(&["apply", "--yes"]).exits(0);
    let figures = Figures::of(&writer.since(mark));
    eprintln!("previous: {figures:?}");
    assert_eq!((stage.leader(), figures.lost(&stage)), (leader, Vec::new()));
    figures.paused_at_most(2, 5000);
    until_true(&stage, leader, 1, "SELECT count(*) = 1 FROM pg_replication_slots WHERE slot_name = 'existing'");
    assert_eq!(stage.everywhere("SHOW hot_standby_feedback"), ["on"; 3]);
    assert!(stage.run(&["apply"]).exits(0).err.contains("nothing to do"));
    super::sessions::vip_move(&mut stage);
    stage.down();
}
