//! Drills that fail or are interrupted, and the outages that they report.

use std::fs;
use std::io::{BufRead as _, BufReader};
use std::process::{Command, Stdio};

use serde_json::{Value, json};

use crate::change::scenario::parts;
use crate::change::stage::{NODES, Stage};
use crate::change::table::APPLY;
use crate::harness::Run;

#[test]
fn reports() {
    Stage::copy("drill-reports").play(parts![interrupted, read_outage]);
}

/// The first drill passes, and the second one is interrupted while its fault is in place.
fn interrupted(stage: &mut Stage) {
    let page = stage.work().join("drills.html");
    let mut command = stage.command(&["drill", "run", "stop-keepalived", "isolate-standby", "switchover", "--yes"]);
    command.args(["--json", "--html"]).arg(&page).stdin(Stdio::null()).stdout(Stdio::piped());
    let mut child = command.spawn().expect("the program starts");
    let (mut records, mut faults) = (Vec::new(), 0);
    for line in BufReader::new(child.stdout.take().expect("a pipe")).lines() {
        let line = line.expect("a line");
        let record: Value = serde_json::from_str(&line).expect("a record");
        if record["type"] == "started" && line.contains("waiting for the cluster to react to the fault") {
            faults += 1;
            if faults == 2 {
                Run::of(Command::new("kill").args(["-s", "INT", &child.id().to_string()])).exits(0);
            }
        }
        records.push(record);
    }
    assert_eq!(child.wait().expect("it ends").code(), Some(130), "{records:?}");

    let result = records.iter().find(|record| record["type"] == "result").expect("a result");
    let untested = result["untested"].to_string();
    assert!(untested.contains("switchover") && !untested.contains("isolate-standby"), "{result}");
    assert_eq!(result["unfinished"]["drill"], "isolate-standby", "{result}");
    let page = fs::read_to_string(page).expect("the report");
    assert!(page.contains("<b>FAIL</b> isolate-standby did not finish on lab; drills passed: 1 of 2"), "{page}");
    let history = stage.run(&["history"]).exits(0).out;
    assert!(history.contains("failed (130)") && history.contains("isolate-standby on db0"), "{history}");
    assert!(history.contains("unfinished; interrupted by a signal"), "{history}");
    stage.wait_until_healthy();
}

/// After the only standby on the replica port is promoted, no new connection can read until the former leader is back.
fn read_outage(stage: &mut Stage) {
    let leader = stage.leader();
    let hidden = NODES.iter().rposition(|node| *node != leader).expect("a replica");
    stage.set(&format!("nodes.{hidden}.tags"), json!({"noloadbalance": true, "nosync": true}));
    stage.run(APPLY).exits(0);
    assert_eq!(stage.leader(), leader);

    let records = stage.run(&["drill", "run", "isolate-leader", "--yes", "--json"]).exits(0).records("drill");
    let (result, periods) = (&records[0], |name: &str| records[0]["timeline"][name].as_array().expect("periods"));
    eprintln!("read outage: {} ms", result["read_outage_ms"]);
    let standby = periods("standbys").iter().rfind(|period| period["node"] == leader).expect("the former leader");
    let back = standby["from_ms"].as_i64();
    let includes_return = |period: &Value| period["from_ms"].as_i64() <= back && back <= period["to_ms"].as_i64();
    assert!(!periods("reads").iter().any(includes_return), "{result}");
}
