//! `quorate drill run`, compared with the tests' own client.

use std::fs;
use std::process::{Child, Command};
use std::time::{Duration, Instant};

use quorate::health::drill::Drill;
use serde_json::Value;

use super::kills::broken_when;
use super::stage::{NODES, Stage};
use super::workload;
use super::writer::{Client, Figures, two_writable};
use crate::harness::{Run, until};
use crate::stalls::assert_timely;

/// The largest difference between the two clients' outages. Each of them can spend a second in one attempt.
const TOLERANCE_MS: u64 = 2000;

/// The step that begins once the fault is in place.
const HOLDING: &str = "waiting for the cluster to react to the fault";

/// The two tests of a basic cluster, a missed budget, and a refusal.
pub(crate) fn short() {
    let stage = Stage::copy("drills");
    stage.run(&["verify", "--wait"]).exits(0);
    let writer = Client::start(&stage, "write", 5000, 1);
    let page = stage.work().join("drills.html");

    let run = compared(&stage, &writer, "stop-haproxy", &["--max-outage", "1ms"], 13);
    assert_eq!(run.records("drill")[0]["passed"], false);
    let leader = stage.leader();
    let run = compared(&stage, &writer, "stop-patroni", &["--html", page.to_str().expect("a path")], 0);
    assert_eq!(run.records("drill")[0]["node"], leader);
    assert_ne!(stage.leader(), leader);
    assert_eq!(run.records("result")[0]["untested"].as_array().map(Vec::len), Some(Drill::ALL.len() - 1));
    assert!(fs::read_to_string(&page).expect("the report").contains("stop Patroni on the leader"));

    let history = stage.run(&["history"]).exits(0).out;
    assert!(history.contains("drill run stop-haproxy") && history.contains("drill run stop-patroni"), "{history}");
    nothing_left(&stage);

    // A pause is refused at once. quorate would first wait for a stopped service to come back.
    stage.run(&["pause"]).exits(0);
    let refused = stage.run(&["drill", "run", "all", "--yes", "--json"]).exits(5);
    assert!(refused.records("drill").is_empty() && !refused.out.contains("causing the fault"), "{}", refused.out);
    drop(writer);
    stage.down();
}

/// Every drill under load, then every drill with quorate killed while the fault is in place.
pub(crate) fn long() {
    let stage = Stage::copy("long-drills");
    stage.run(&["verify", "--wait"]).exits(0);
    Run::of(&mut workload::client(&stage, "pgbench -i -q -s 2")).exits(0);
    let load = workload::background(&stage, "while :; do pgbench -n -c 2 -R 100 -T 600; sleep 0.5; done");
    let (writer, probe) = (Client::start(&stage, "write", 5000, 1), Client::start(&stage, "probe", 5000, 1));
    for drill in Drill::WORDS {
        compared(&stage, &writer, drill, &[], 0);
        nothing_left(&stage);
    }
    // An isolated leader stays a primary until it demotes itself, which must precede the promotion.
    assert_eq!(two_writable(&probe.lines(probe.begun())), 0);
    drop((load, probe));
    slow_promotion(&stage, &writer);

    let from = writer.good();
    for drill in Drill::WORDS {
        let step = if *drill == "switchover" { "requesting the switchover" } else { HOLDING };
        interrupted(&stage, drill, step, "KILL");
    }
    interrupted(&stage, "isolate-leader", HOLDING, "INT");
    assert_eq!(Figures::of(&writer.since(from)).lost(&stage), Vec::<u64>::new());

    // All drills in one run, which also shows that no killed run has kept the lock.
    let run = stage.run(&["drill", "run", "all", "--yes", "--json"]).exits(0);
    assert_eq!(run.records("drill").len(), Drill::ALL.len(), "{:?}", run.records("result"));
    drop(writer);
    stage.down();
}

/// Runs one drill beside the independent writer, and checks that both saw the same outage and lost no row.
#[track_caller]
fn compared(stage: &Stage, writer: &Client, drill: &str, options: &[&str], code: i32) -> Run {
    let from = writer.good();
    let run = stage.run(&[&["drill", "run", drill, "--yes", "--json"], options].concat()).exits(code);
    let (figures, records) = (Figures::of(&writer.since(from)), run.records("drill"));
    let [result] = records.as_slice() else { panic!("{}", run.out) };
    let number = |field: &str| result[field].as_u64().unwrap_or_else(|| panic!("no {field} in {result}"));
    let outage = number("write_outage_ms");
    eprintln!(
        "{drill} on {}: write outage {outage} ms (independent client: {} ms), read outage {} ms, redundancy after {} ms, phases {}",
        result["node"],
        figures.gap_ms,
        result["read_outage_ms"],
        number("redundancy_ms"),
        result["phases"]
    );
    assert!(number("acknowledged_rows") > 0 && number("lost_rows") == 0, "{result}");
    assert_eq!(result["two_writable"], Value::Array(Vec::new()));
    assert_eq!(figures.lost(stage), Vec::<u64>::new());
    assert_timely(outage.abs_diff(figures.gap_ms) <= TOLERANCE_MS, (drill, outage, &figures));
    run
}

/// A promotion that outlasts the fault is a long outage, not a failure to react. Stopped startup processes stand for a WAL backlog.
fn slow_promotion(stage: &Stage, writer: &Client) {
    let (from, leader) = (writer.good(), stage.leader());
    let delay_replay = |_: &mut Child| {
        for node in NODES.into_iter().filter(|node| *node != leader) {
            let startup = "$(pgrep -u postgres -f '^postgres: .*startup')";
            stage.root(node, &format!("kill -STOP {startup} && systemd-run -q --on-active=115 --timer-property=AccuracySec=1s kill -CONT {startup}"));
        }
    };
    let (_, passed) =
        broken_when(stage, &["drill", "run", "isolate-leader", "--yes"], |line| line.contains(HOLDING), delay_replay);
    let figures = Figures::of(&writer.since(from));
    assert!(passed && figures.gap_ms > 110_000, "{figures:?}");
    assert_eq!(figures.lost(stage), Vec::<u64>::new());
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
    stage.run(&["verify", "--wait", "180"]).exits(0);
    eprintln!("{drill}: healthy {:.0} s after SIG{signal}", began.elapsed().as_secs_f64());
}

/// Waits until no host has a rule, a unit or the lock of a drill.
#[track_caller]
fn nothing_left(stage: &Stage) {
    let look = "nft list tables | grep quorate_drill; ls /run/quorate/drill-undo /run/quorate/holder 2>/dev/null; \
                systemctl list-units --no-legend --plain 'quorate-drill*'";
    until("nothing of a drill is left", Duration::from_secs(45), || {
        NODES.into_iter().all(|node| stage.root(node, look).is_empty()).then_some(())
    });
}
