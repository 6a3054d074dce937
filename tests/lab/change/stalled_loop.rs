//! Changes while Patroni's HA loop is blocked. Its REST API keeps responding then, with values that the loop has not applied yet.
//!
//! These cases confirm that behavior of the real Patroni. `tests/apply/stalled_loop.rs` has the longer stalls and the timeouts.

use serde_json::json;

use super::actions::Plan;
use super::kills::killed_when;
use super::stage::{NODES, Stage};
use super::table::APPLY;
use crate::harness::until;

const RELOAD_MARKER: &str = "/run/quorate/reloaded/patroni.service";

/// Runs `script` in the background as soon as `file` has been written on the node.
fn when_written(stage: &Stage, node: &str, file: &str, script: &str) {
    let wait = format!("for i in {{1..6000}}; do [ {file} -nt /run/blocked ] && break; sleep 0.1; done");
    stage.root(node, &format!("touch /run/blocked && systemd-run --quiet bash -c '{wait}; {script}'"));
}

/// Blocks the HA loop on each node until `seconds` after `file` has been written there, or until that Patroni has ended.
/// It suspends the backend that the loop queries.
fn block_loops_until(stage: &Stage, nodes: &[&str], file: &str, seconds: u32) {
    for node in nodes {
        let heartbeat = "SELECT pid FROM pg_stat_activity WHERE application_name = 'Patroni heartbeat'";
        let pid: u32 = stage.sql(node, heartbeat).and_then(|pid| pid.parse().ok()).expect("Patroni is connected");
        let patroni = stage.root(node, "systemctl show --value -p MainPID patroni");
        let wait = format!("timeout {seconds} tail -s 0.1 --pid {patroni} -f /dev/null");
        when_written(stage, node, file, &format!("{wait}; kill -CONT {pid}"));
        stage.root(node, &format!("kill -STOP {pid}"));
        // This request starts a cycle.
        assert_eq!(stage.patroni(node, "PATCH", "/config", Some(&json!({"unknown": null}))).0, 200);
    }
}

/// PostgreSQL keeps running during a restart of Patroni, although its loop is blocked.
fn restart(stage: &mut Stage) {
    let started = stage.everywhere("SELECT pg_postmaster_start_time()");
    lengthen_the_lease(stage);
    stage.template("patroni/patroni.service", "[Install]\n", "[Service]\nEnvironment=LAB=1\n[Install]\n");
    block_loops_until(stage, &NODES, "/etc/systemd/system/patroni.service", 20);
    stage.run(APPLY).exits(0);
    assert_eq!(stage.everywhere("SELECT pg_postmaster_start_time()"), started);
}

/// A change reaches the next node only after the previous one has loaded it, although the loop handles the reload late and the replicas
/// are slow to accept a connection.
fn reload(stage: &mut Stage) {
    let mut rules = stage.get("postgresql.hba").as_array().cloned().unwrap_or_default();
    rules.push(json!("host late late samenet scram-sha-256"));
    stage.set("postgresql.hba", json!(rules));
    for node in
        NODES.into_iter().filter(|node| stage.sql(node, "SELECT pg_is_in_recovery()").is_some_and(|row| row == "t"))
    {
        let pid =
            stage.sql(node, "SELECT split_part(pg_read_file('postmaster.pid'), chr(10), 1)").expect("the postmaster");
        when_written(stage, node, RELOAD_MARKER, &format!("kill -STOP {pid}; sleep 6; kill -CONT {pid}"));
    }
    block_loops_until(stage, &NODES, RELOAD_MARKER, 12);
    stage.run(APPLY).exits(0);
    assert_eq!(stage.everywhere("SELECT count(*) FROM pg_hba_file_rules WHERE 'late' = ANY (database)"), ["1"; 3]);
    let mut times = NODES.map(|node| {
        let modified = |file: &str| stage.root(node, &format!("date -r {file} +%s%3N")).parse::<u64>().expect("a time");
        (modified(RELOAD_MARKER), modified(&stage.sql(node, "SHOW hba_file").expect("the path")))
    });
    times.sort_unstable();
    assert!(times.windows(2).all(|pair| pair[0].1 < pair[1].0), "reloads requested and handled at {times:?}");
}

/// Kills `apply` after it has changed the dynamic configuration, and repeats it before any Patroni reports a pending restart.
fn interrupt_after_patch(stage: &Stage) {
    const RELEASE: &str = "/run/release-loop";
    let configuration = || stage.patroni("db01", "GET", "/config", None).1;
    let before = configuration();
    block_loops_until(stage, &NODES, RELEASE, 15);
    killed_when(stage, APPLY, |line| {
        line.contains("action_started")
            && line.contains("cluster/patroni/patch")
            && until("the patch", || (configuration() != before).then_some(true))
    });
    let plan = Plan::of(stage);
    assert!(plan.ids.iter().any(|id| id.ends_with("postgresql/switchover")), "{plan:?}");
    for node in NODES {
        assert_ne!(stage.patroni(node, "GET", "/patroni", None).1["pending_restart"], true, "{node}");
        stage.root(node, &format!("touch {RELEASE}"));
    }
    until("the lock to be free", || Some(stage.run(APPLY)).filter(|run| run.code != 6)).exits(0);
}

/// One `apply` restarts the servers that run with an outdated value, although Patroni reports no pending restart.
fn unreported_restarts(stage: &mut Stage) {
    const SHOW: &str = "SHOW max_files_per_process";
    stage.set("postgresql.parameters.max_files_per_process", json!(900));
    interrupt_after_patch(stage);
    assert_eq!(stage.everywhere(SHOW), ["900"; 3]);

    let leader = stage.leader();
    let replica = NODES.into_iter().find(|node| *node != leader).expect("a replica");
    stage.sql(replica, "ALTER SYSTEM SET max_files_per_process = 800").expect("the setting");
    assert_eq!(stage.patroni(replica, "POST", "/restart", Some(&json!({}))).0, 200);
    assert_eq!(stage.sql(replica, SHOW).as_deref(), Some("800"));
    let streams =
        || stage.sql(replica, "SELECT status FROM pg_stat_wal_receiver").filter(|status| status == "streaming");
    until("the replica to stream", streams);
    assert!(stage.run(&["verify", "--json"]).finding_ids(&["degraded"]).contains(&"postgresql.parameters".to_owned()));
    // The same run changes another parameter that ALTER SYSTEM overrides.
    stage.sql(leader, "ALTER SYSTEM SET work_mem = '3MB'").expect("the setting");
    stage.set("postgresql.parameters.work_mem", json!("9MB"));
    stage.run(APPLY).exits(0);
    assert_eq!(stage.everywhere("SHOW work_mem"), ["9MB"; 3]);
    assert_eq!((stage.everywhere(SHOW).join(" ").as_str(), stage.leader()), ("900 900 900", leader));
    assert_eq!(Plan::of(stage).ids, Vec::<String>::new());
}

/// Makes the leader lock and the members' keys outlast a blocked loop.
fn lengthen_the_lease(stage: &mut Stage) {
    stage.set("timings.ttl", json!("180s"));
    stage.run(APPLY).exits(0);
}

/// Runs a change, and limits how often it may interrupt the writer.
fn interrupts(stage: &mut Stage, times: usize, change: fn(&mut Stage)) {
    let writer = stage.writer();
    let mark = writer.good();
    change(stage);
    writer.since(mark).assert_interrupted_at_most(times);
}

pub(crate) fn blocked_restart(stage: &mut Stage) {
    interrupts(stage, 0, restart);
}

pub(crate) fn late_reload(stage: &mut Stage) {
    interrupts(stage, 0, reload);
}

pub(crate) fn late_pending_restart(stage: &mut Stage) {
    interrupts(stage, 1, unreported_restarts);
}
