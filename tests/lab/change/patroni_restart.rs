//! Faults while `apply` restarts Patroni.

use std::time::Duration;

use serde_json::json;

use super::kills::nothing_left;
use super::stage::{NODES, Stage};
use super::table::APPLY;
use super::unmanaged_primary::primaries;
use crate::harness::{Run, until, until_within};

/// Twice the write outage that `docs/concepts/failover.md` states.
const LONGEST_OUTAGE: Duration = Duration::from_secs(76);

/// Runs `apply`, and calls `fault` while a node has no Patroni. Returns the result of the run, after which that Patroni may start.
fn without_patroni_on(stage: &mut Stage, node: &str, fault: impl FnOnce(&Stage)) -> Run {
    let version = stage.root(node, "date +%s");
    let wait = format!("ExecStartPre=+/usr/bin/flock /run/held-patroni /bin/true {version}");
    stage.template("patroni/patroni.service", "[Install]\n", &format!("[Service]\n{wait}\n[Install]\n"));
    stage.root(node, "systemd-run -q --collect --unit hold flock /run/held-patroni sleep infinity");
    let stage = &*stage;
    std::thread::scope(|threads| {
        let run = threads.spawn(|| stage.run(APPLY));
        until("the restart of Patroni", || {
            assert!(!run.is_finished(), "the run has ended early");
            (stage.root(node, "systemctl show -p SubState --value patroni") == "start-pre").then_some(())
        });
        fault(stage);
        run.join().expect("the run")
    })
}

/// Requires that a client writes to another leader in time.
#[track_caller]
fn assert_fails_over(stage: &Stage, leader: &str) {
    let (writer, former) = (stage.writer(), stage.address(leader));
    let mark = writer.now();
    let is_new = |line: &String| line.contains(" acked ") && !line.contains(&former);
    until_within(LONGEST_OUTAGE, "a write to another leader", || writer.lines(mark).iter().any(is_new).then_some(()));
}

fn converge(stage: &Stage) {
    until("a cluster that can be changed", || Some(stage.run(APPLY)).filter(|run| ![5, 6].contains(&run.code)))
        .exits_with_any(&[0, 11]);
    stage.wait_until_healthy();
    nothing_left(stage);
}

/// The leader's Patroni takes longer to start than the leader lock lives. Nobody notices.
pub(crate) fn slow_start(stage: &mut Stage) {
    let (leader, writer) = (stage.leader(), stage.writer());
    let (started, mark) = (stage.everywhere("SELECT pg_postmaster_start_time()"), writer.good());
    without_patroni_on(stage, leader, |stage| drop(stage.root(leader, "sleep 35; systemctl stop hold"))).exits(0);
    assert_eq!(stage.everywhere("SELECT pg_postmaster_start_time()"), started);
    writer.since(mark).assert_uninterrupted();
}

/// The leader's host loses power while the only standby that can replace it has no Patroni.
pub(crate) fn leader_lost(stage: &mut Stage) {
    let leader = stage.leader();
    let standby = stage.standbys()[0].to_owned();
    let run = without_patroni_on(stage, &standby, |stage| {
        stage.switch_off(leader);
        stage.root(&standby, "systemd-run -q --on-active=5 --timer-property=AccuracySec=1s systemctl stop hold");
        assert_fails_over(stage, leader);
    });
    eprintln!("{}", run.exits_with_any(&[9, 10]).err);
    stage.boot();
    converge(stage);
}

/// The leader is cut off while it has no Patroni to demote it. Its PostgreSQL must stop before another one is promoted.
pub(crate) fn leader_isolated(stage: &mut Stage) {
    let leader = stage.leader();
    let run = without_patroni_on(stage, leader, |stage| {
        stage.line(leader, false);
        let others = || NODES.into_iter().filter(|node| *node != leader);
        let is_promoted = |node| stage.sql(node, "SELECT pg_is_in_recovery()").is_some_and(|row| row == "f");
        until_within(LONGEST_OUTAGE, "a promotion", || others().any(is_promoted).then_some(()));
        assert!(!primaries(stage).contains(&leader), "the former leader still accepts writes");
        assert_fails_over(stage, leader);
    });
    run.exits(9);
    stage.line(leader, true);
    stage.root(leader, "systemctl stop hold");
    converge(stage);
}

/// `apply` is killed after the leader's Patroni has restarted. The host rolls that back, again without PostgreSQL.
pub(crate) fn killed_run(stage: &mut Stage) {
    let (leader, started) = (stage.leader(), stage.everywhere("SELECT pg_postmaster_start_time()"));
    stage.set("patroni.unit", json!(["LimitNOFILE=70001"]));
    let has_change =
        || stage.root(leader, "grep -c LimitNOFILE=70001 /etc/systemd/system/patroni.service || true") == "1";
    let mut run = stage.command(APPLY).stderr(std::process::Stdio::null()).spawn().expect("the program starts");
    until("the change on the leader", || has_change().then_some(()));
    run.kill().and_then(|()| run.wait()).expect("it ends");
    assert!(stage.patroni(NODES.into_iter().find(|node| *node != leader).expect("a replica"), "GET", "/config", None).1["pause"].is_null());
    until("the rollback by the host", || (!has_change()).then_some(()));
    converge(stage);
    assert_eq!(stage.everywhere("SELECT pg_postmaster_start_time()"), started);
}
