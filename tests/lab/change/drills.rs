//! `quorate drill run`, compared with the tests' own client.

use std::fs;
use std::process::{Child, Command};
use std::time::{Duration, Instant};

use quorate::health::drill::Drill;
use serde_json::Value;

use super::kills::broken_when;
use super::stage::{NODES, Stage};
use super::workload;
use crate::harness::{Run, until};
use crate::safety::Client;

/// The step that begins once the fault is in place.
const HOLDING: &str = "waiting for the cluster to react to the fault";

/// The two tests of a basic cluster, a missed budget, and a refusal.
pub(crate) fn basic(stage: &mut Stage) {
    let writer = stage.writer();
    let page = stage.work().join("drills.html");

    let run = compared(stage, &writer, "stop-haproxy", &["--max-outage", "1ms"], 13);
    assert_eq!(run.records("drill")[0]["passed"], false);
    let leader = stage.leader();
    let run = compared(stage, &writer, "stop-patroni", &["--html", page.to_str().expect("a path")], 0);
    assert_eq!(run.records("drill")[0]["node"], leader);
    assert_ne!(stage.leader(), leader);
    assert_eq!(run.records("result")[0]["untested"].as_array().map(Vec::len), Some(drills().count() - 1));
    assert!(fs::read_to_string(&page).expect("the report").contains("stop Patroni on the leader"));

    let history = stage.run(&["history"]).exits(0).out;
    assert!(history.contains("drill run stop-haproxy") && history.contains("drill run stop-patroni"), "{history}");
    nothing_left(stage);

    // A pause is refused at once. quorate would first wait for a stopped service to come back.
    stage.run(&["pause"]).exits(0);
    let refused = stage.run(&["drill", "run", "all", "--yes", "--json"]).exits(5);
    assert!(refused.records("drill").is_empty() && !refused.out.contains("causing the fault"), "{}", refused.out);
    stage.run(&["resume"]).exits(0);
}

/// Returns the drills of a cluster without PgBouncer.
fn drills() -> impl Iterator<Item = &'static str> {
    Drill::ALL.into_iter().filter(|drill| *drill != Drill::StopPgbouncer).map(Drill::as_str)
}

/// All drills in one run, under load.
pub(crate) fn under_load(stage: &mut Stage) {
    Run::of(&mut workload::client(stage, "pgbench -i -q -s 2")).exits(0);
    let _load = workload::background(stage, "while :; do pgbench -n -c 2 -R 100 -T 600; sleep 0.5; done");
    let results = stage.run(&["drill", "run", "all", "--yes", "--json"]).exits(0).records("drill");
    assert_eq!(results.len(), drills().count(), "{results:?}");
    results.iter().for_each(assert_no_loss);
    nothing_left(stage);
}

/// quorate is killed while the fault is in place: once for each way in which a host undoes a fault, and during a switchover.
pub(crate) fn killed(stage: &mut Stage) {
    interrupted(stage, "stop-patroni", HOLDING, "KILL");
    interrupted(stage, "isolate-leader", HOLDING, "KILL");
    interrupted(stage, "isolate-standby", HOLDING, "INT");
    interrupted(stage, "switchover", "requesting the switchover", "KILL");
}

#[track_caller]
fn assert_no_loss(result: &Value) {
    assert!(result["acknowledged_rows"].as_u64() > Some(0) && result["lost_rows"] == 0, "{result}");
    assert_eq!(result["two_writable"], Value::Array(Vec::new()));
}

/// Runs one drill. Both its own client and the independent writer must notice the fault.
#[track_caller]
fn compared(stage: &Stage, writer: &Client, drill: &str, options: &[&str], code: i32) -> Run {
    let from = writer.good();
    let run = stage.run(&[&["drill", "run", drill, "--yes", "--json"], options].concat()).exits(code);
    let records = run.records("drill");
    let [result] = records.as_slice() else { panic!("{}", run.out) };
    assert_no_loss(result);
    assert!(result["write_outage_ms"].as_u64() > Some(0), "{result}");
    assert!(!writer.since(from).interruptions().is_empty(), "the independent writer did not notice {drill}");
    run
}

/// A promotion that outlasts the fault is a long outage, not a failure to react. Stopped startup processes stand for a WAL backlog.
pub(crate) fn slow_promotion(stage: &mut Stage) {
    let writer = stage.writer();
    let (from, leader) = (writer.good(), stage.leader());
    let delay_replay = |_: &mut Child| {
        for node in NODES.into_iter().filter(|node| *node != leader) {
            let startup = "$(pgrep -u postgres -f '^postgres: .*startup')";
            stage.root(node, &format!("kill -STOP {startup} && systemd-run -q --on-active=115 --timer-property=AccuracySec=1s kill -CONT {startup}"));
        }
    };
    let (_, passed) =
        broken_when(stage, &["drill", "run", "isolate-leader", "--yes"], |line| line.contains(HOLDING), delay_replay);
    let gap_ms = writer.since(from).figures().gap_ms;
    assert!(passed && gap_ms > 110_000, "passed: {passed}, outage: {gap_ms} ms");
}

/// Sends a signal to a drill when a step has begun, and waits until the cluster is healthy without help.
fn interrupted(stage: &Stage, drill: &str, step: &str, signal: &str) {
    let send = |child: &mut Child| {
        // The other nodes must have begun to miss the isolated one. Any other drill could be over by then.
        if drill.starts_with("isolate") {
            std::thread::sleep(Duration::from_secs(2));
        }
        Run::of(Command::new("kill").args(["-s", signal, &child.id().to_string()])).exits(0);
    };
    let (line, succeeded) = broken_when(stage, &["drill", "run", drill, "--yes"], |line| line.contains(step), send);
    assert!(!line.is_empty() && !succeeded, "{drill} was not interrupted");
    let began = Instant::now();
    nothing_left(stage);
    stage.wait_until_healthy();
    eprintln!("{drill}: healthy {:.0} s after SIG{signal}", began.elapsed().as_secs_f64());
}

/// Waits until no host has a rule, a unit or the lock of a drill.
#[track_caller]
fn nothing_left(stage: &Stage) {
    let look = "nft list tables | grep quorate_drill; ls /run/quorate/drill-undo /run/quorate/holder 2>/dev/null; \
                systemctl list-units --no-legend --plain 'quorate-drill*'";
    until("nothing of a drill is left", || {
        NODES.into_iter().all(|node| stage.root(node, look).is_empty()).then_some(())
    });
}
