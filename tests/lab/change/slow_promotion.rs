//! Switchovers and failovers in which one stage takes more than a minute, as on a large and busy database.

use super::stage::Stage;
use super::unmanaged_primary::{stop_patroni, stop_postgresql, synchronous_standby};
use super::workload::Workload;
use super::writer::{Figures, two_writable};
use crate::harness::Run;

/// Returns the process id of one of PostgreSQL's background processes.
fn process(stage: &Stage, node: &str, kind: &str) -> String {
    stage.sql(node, &format!("SELECT pid FROM pg_stat_activity WHERE backend_type = '{kind}'")).expect("a process")
}

/// Stops a background process of the leader for 90 s, as soon as quorate has run its own checkpoint.
fn suspend_during_switchover(stage: &Stage, leader: &str, kind: &str) {
    let pid = process(stage, leader, kind);
    let wait = "for i in {1..6000}; do [ -e /run/quorate-handover ] && break; sleep 0.02; done";
    stage.root(leader, &format!("systemd-run --quiet bash -c '{wait}; kill -STOP {pid}; sleep 90; kill -CONT {pid}'"));
}

#[track_caller]
fn assert_reports(run: &Run, stage: &str) {
    assert!(run.err.contains(stage) && !run.err.contains("FAIL"), "{}", run.err);
}

/// quorate waits for Patroni's checkpoint and for the shutdown, and reports each while it waits.
pub(crate) fn long_switchover() {
    let stage = Stage::copy("slow-stop");
    let workload = Workload::start(&stage);
    let rounds = workload.probe.now();
    // The postmaster waits for the autovacuum launcher to exit. Clients can write during the checkpoint, but not during the shutdown.
    for (kind, reported, blocks_writes) in
        [("checkpointer", "is preparing its shutdown", false), ("autovacuum launcher", "is shutting down", true)]
    {
        stage.run(&["verify", "--wait", "120"]).exits(0);
        let (leader, from) = (stage.leader(), workload.writer.good());
        suspend_during_switchover(&stage, leader, kind);
        let run = stage.run(&["switchover", "--yes", "--ignore", "change.transaction"]).exits(0);
        assert_reports(&run, reported);
        assert_ne!(stage.leader(), leader);
        let figures = Figures::of(&workload.writer.since(from));
        eprintln!("slow {kind}: {figures:?}");
        assert_eq!(figures.gap_ms > 60_000, blocks_writes, "{figures:?}");
        assert_eq!(figures.lost(&stage), Vec::<u64>::new());
    }
    assert_eq!(two_writable(&workload.probe.lines(rounds)), 0);
    drop(workload);
    stage.down();
}

/// quorate waits for a replica that needs minutes to replay its WAL before it is promoted.
pub(crate) fn long_failover() {
    let stage = Stage::copy("slow-replay");
    let workload = Workload::start(&stage);
    let (leader, from) = (stage.leader(), workload.writer.good());
    let standby = synchronous_standby(&stage, leader);
    stage.run(&["pause"]).exits(0);
    // The replica still receives WAL, so its backlog grows.
    let pid = process(&stage, &standby, "startup");
    stage.root(&standby, &format!("kill -STOP {pid}"));
    stop_patroni(&stage, leader, &standby);
    stop_postgresql(&stage, leader);

    stage.root(&standby, &format!("systemd-run --quiet bash -c 'sleep 210; kill -CONT {pid}'"));
    // The former leader is still down, but the cluster accepts writes.
    let run = stage.run(&["failover", &standby, "--yes"]);
    assert_eq!(stage.sql(&standby, "SELECT pg_is_in_recovery()").as_deref(), Some("f"), "{}", run.err);
    assert!([0, 11].contains(&run.code), "{}", run.err);
    assert_reports(&run, "has not finished its recovery");
    assert_eq!(Figures::of(&workload.writer.since(from)).lost(&stage), Vec::<u64>::new());
    drop(workload);
    stage.down();
}
