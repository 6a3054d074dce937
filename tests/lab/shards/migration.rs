//! Migrations into a new cluster on db01 to db03. The tests follow docs/guides/migrate.md, under the writers of the safety checks.

mod article;
mod harm;
mod plain;
mod rhel;

use std::fs;
use std::io::{BufRead as _, BufReader};
use std::process::Stdio;
use std::time::Instant;

use serde_json::{Value, json};

use crate::change::stage::{NODES, Stage};
use crate::change::table::APPLY;
use crate::harness::{Lab, Run, until};
use crate::safety::{Client, Mode, Target};

const CUTOVER: [&str; 3] = ["migrate", "cutover", "--yes"];

/// Boots bare hosts. The inventory has the first three, with backups, and no section `postgresql`.
fn new_hosts(name: &str, options: &[&str]) -> Stage {
    let mut stage = Stage::for_clients(Lab::fresh(name, options));
    stage.short_loop();
    stage.set("nodes", stage.get("nodes").as_array().expect("a list")[..3].into());
    stage.set("postgresql", Value::Null);
    stage.set("backup", json!({"repository": "/mnt/shared"}));
    stage.secret("backup_passphrase", "the-passphrase-of-backups");
    stage
}

/// Runs `migrate inspect`, and takes over the inventory and the secrets that it leaves.
fn inspect(stage: &mut Stage, options: &[&str]) -> Run {
    let path = stage.written("inventory");
    fs::write(&path, serde_yaml::to_string(&stage.remembered().0).expect("YAML")).expect("a file of ours");
    let run = Run::of(&mut stage.command_on(&path, &[&["migrate", "inspect"], options].concat()));
    stage.silent(&run);
    let [inventory, secrets] =
        [path.clone(), path.with_extension("secrets.yml")].map(|path| fs::read_to_string(path).expect("a file"));
    eprintln!("{}{}{inventory}", run.err, run.out);
    stage.restore((serde_yaml::from_str(&inventory).expect("YAML"), serde_yaml::from_str(&secrets).expect("YAML")));
    run
}

/// Requires that the cutover is refused for these reasons.
#[track_caller]
fn assert_refused(stage: &Stage, expected: &[&str]) {
    let run = stage.run(&[&CUTOVER[..], &["--json"]].concat()).exits(5);
    assert_eq!(run.finding_ids(&["down"]), expected, "{run:?}");
    assert!(!is_promoted(stage));
}

fn is_promoted(stage: &Stage) -> bool {
    NODES.iter().any(|node| stage.sql(node, "SELECT pg_is_in_recovery()").as_deref() == Some("f"))
}

/// Creates the cluster, and requires that it serves reads as a healthy standby.
fn follow_source(stage: &mut Stage) -> Run {
    // The probe for two primaries connects to each server directly.
    stage.set("postgresql.hba", json!(["host lab lab samenet scram-sha-256"]));
    let run = stage.run(&["apply", "--yes", "--json"]).exits(0);
    stage.safety().forbid_two_primaries(stage.lab());
    stage.wait_until_healthy();
    stage.run(&["plan", "--exit-code"]).exits(0);
    stage.client(Mode::Login, 5001, 1).good();
    let status = stage.run(&["status", "--json"]).exits(0).records("status").remove(0);
    assert!(status["migration"]["is_streaming"] == true && status["migration"]["lag_bytes"].is_u64(), "{status}");
    eprintln!("{}", stage.run(&["status"]).out);
    stage.run(&["backup", "now"]).exits(5);
    run
}

/// Runs `cutover --wait`, and stops the source when it waits. Prints the write outage.
fn cut_over(stage: &Stage, options: &[&str], stop_source: impl FnOnce()) -> Value {
    let client = Client::start(stage.name(), Mode::Login, &Target::vip(5000), 1);
    let mut command = stage.command(&[&CUTOVER[..], &["--wait", "--json"], options].concat());
    let mut child = command.stdout(Stdio::piped()).spawn().expect("the program starts");
    let mut lines = BufReader::new(child.stdout.take().expect("a pipe")).lines().map(|line| line.expect("a line"));
    assert!(lines.any(|line| line.contains("the source to stop")));
    let began = Instant::now();
    stop_source();
    let stopped = began.elapsed();
    client.good();
    eprintln!("write outage: {:?}, of which the shutdown took {stopped:?}", began.elapsed());
    let result: Value = serde_json::from_str(&lines.last().expect("a result")).expect("JSON");
    assert!(matches!(child.wait().expect("it ends").code(), Some(0 | 11)), "{result}");
    eprintln!("{result}");
    result
}

/// Ends the migration, and requires a cluster like any other. `warnings` are the findings that remain.
fn finish(mut stage: Stage, warnings: &[&str]) -> Stage {
    stage.safety().follow(Target::vip(5000));
    stage.assert_safe();
    stage.run(&["plan", "--exit-code"]).exits(0);
    stage.set("migrate", Value::Null);
    let begin = stage.writer().good();
    let applied = stage.run(APPLY);
    assert!(matches!(applied.code, 0 | 11), "{applied:?}");
    stage.writer().since(begin).assert_uninterrupted();
    stage.run(&["plan", "--exit-code"]).exits(0);
    stage.run(&["backup", "now"]).exits(0);
    let verified = stage.run(&["verify", "--json"]);
    assert_eq!(verified.finding_ids(&["degraded", "down"]), warnings, "{}", verified.out);

    let leader = NODES.into_iter().find(|node| stage.sql(node, "SELECT pg_is_in_recovery()").as_deref() == Some("f"));
    let leader = leader.expect("a leader");
    stage.switch_off(leader);
    until("a failover", || is_promoted(&stage).then_some(()));
    stage.writer().good();
    stage.boot_host(leader);
    until("a healthy cluster", || {
        (stage.run(&["verify", "--json"]).finding_ids(&["degraded", "down"]) == warnings).then_some(())
    });
    stage.run(&["restore", "--latest", "--rehearse"]).exits(0);
    stage
}
