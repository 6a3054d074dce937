//! Switchovers and failovers in which one stage takes more than a minute, as on a large and busy database.

use super::stage::Stage;
use super::unmanaged_primary::{stop_patroni, stop_postgresql};
use super::workload::Workload;
use crate::harness::{Run, until};

/// Returns the process id of one of PostgreSQL's background processes.
fn process(stage: &Stage, node: &str, kind: &str) -> String {
    stage.sql(node, &format!("SELECT pid FROM pg_stat_activity WHERE backend_type = '{kind}'")).expect("a process")
}

/// Stops a background process of the leader for 90 s, as soon as quorate has run its own checkpoint.
fn suspend_during_switchover(stage: &Stage, leader: &str, kind: &str) {
    let pid = process(stage, leader, kind);
    let wait = "for i in {1..15000}; do [ -e /run/quorate-handover ] && break; sleep 0.02; done";
    stage.root(leader, &format!("systemd-run --quiet bash -c '{wait}; kill -STOP {pid}; sleep 90; kill -CONT {pid}'"));
}

#[track_caller]
fn assert_reports(run: &Run, stage: &str) {
    assert!(run.err.contains(stage) && !run.err.contains("FAIL"), "{}", run.err);
}

/// quorate waits for Patroni's checkpoint and for the shutdown, and reports each while it waits.
pub(crate) fn switchover(stage: &mut Stage) {
    let (_workload, writer) = (Workload::start(stage), stage.writer());
    // The postmaster waits for the autovacuum launcher to exit. Clients can write during the checkpoint, but not during the shutdown.
    for (kind, reported, blocks_writes) in
        [("checkpointer", "is preparing its shutdown", false), ("autovacuum launcher", "is shutting down", true)]
    {
        stage.wait_until_healthy();
        let (leader, from) = (stage.leader(), writer.good());
        suspend_during_switchover(stage, leader, kind);
        let run = stage.run(&["switchover", "--yes", "--ignore", "change.transaction"]).exits(0);
        assert_reports(&run, reported);
        assert_ne!(stage.leader(), leader);
        let gap_ms = writer.since(from).figures().gap_ms;
        assert_eq!(gap_ms > 60_000, blocks_writes, "the write outage was {gap_ms} ms");
    }
}

/// quorate waits for a replica that needs minutes to replay its WAL before it is promoted.
pub(crate) fn failover(stage: &mut Stage) {
    let (_workload, leader) = (Workload::start(stage), stage.leader());
    let standby = stage.standbys()[0].to_owned();
    stage.run(&["pause"]).exits(0);
    // The replica still receives WAL, so its backlog grows.
    let pid = process(stage, &standby, "startup");
    stage.root(&standby, &format!("kill -STOP {pid}"));
    stop_patroni(stage, leader, &standby);
    stop_postgresql(stage, leader);

    stage.root(&standby, &format!("systemd-run --quiet bash -c 'sleep 210; kill -CONT {pid}'"));
    // The former leader is still down, but the cluster accepts writes.
    let run = stage.run(&["failover", &standby, "--yes"]);
    assert_eq!(stage.sql(&standby, "SELECT pg_is_in_recovery()").as_deref(), Some("f"), "{}", run.err);
    assert!([0, 11].contains(&run.code), "{}", run.err);
    assert_reports(&run, "has not finished its recovery");
    stage.root(leader, "systemctl start patroni");
    until("the end of maintenance mode", || matches!(stage.run(&["resume"]).code, 0 | 11).then_some(()));
}
