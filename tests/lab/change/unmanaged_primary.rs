//! A primary that keeps running after its Patroni was stopped in maintenance mode.

use super::stage::{NODES, Stage};
use super::workload::{Throttle, bulk_load, until_true};
use crate::harness::until;

/// Returns the nodes whose PostgreSQL is not in recovery.
pub(crate) fn primaries(stage: &Stage) -> Vec<&'static str> {
    NODES.into_iter().filter(|node| stage.sql(node, "SELECT pg_is_in_recovery()").as_deref() == Some("f")).collect()
}

/// Stops the leader's Patroni, and waits until the standby sees no leader lock.
pub(crate) fn stop_patroni(stage: &Stage, leader: &str, standby: &str) {
    stage.root(leader, "systemctl stop patroni");
    until("the leader lock to expire", || {
        (stage.patroni(standby, "GET", "/patroni", None).1["cluster_unlocked"] == true).then_some(())
    });
}

pub(crate) fn stop_postgresql(stage: &Stage, node: &str) {
    let data = stage.sql(node, "SHOW data_directory").expect("the data directory");
    stage.root(node, &format!("runuser -u postgres -- /usr/lib/postgresql/*/bin/pg_ctl stop -D {data}"));
}

/// Neither `resume` nor `failover` promotes a replica until the primary has stopped.
pub(crate) fn without_patroni(stage: &mut Stage) {
    let leader = stage.leader();
    let standby = stage.standbys()[0].to_owned();

    stage.run(&["pause"]).exits(0);
    stop_patroni(stage, leader, &standby);
    for (command, code) in [(&["resume"][..], 9), (&["failover", &standby, "--yes"], 5)] {
        let run = stage.run(command);
        assert_eq!(primaries(stage), [leader], "{command:?}: {}", run.err);
        let error = run.exits(code).err;
        assert!(error.contains(&format!("running as a primary on {leader}")), "{error}");
    }
    assert_eq!(stage.patroni(&standby, "GET", "/config", None).1["pause"], true);

    // Patroni starts while `resume` is waiting.
    stage.root(leader, "systemd-run -q --on-active=15 --timer-property=AccuracySec=1s systemctl start patroni");
    stage.run(&["resume"]).exits(0);
    assert_eq!(primaries(stage), [leader]);

    // Once PostgreSQL has stopped too, a failover is safe. The stopped node leaves the cluster degraded.
    stage.run(&["pause"]).exits(0);
    stage.root(leader, "systemctl stop patroni");
    stop_postgresql(stage, leader);
    stage.run(&["resume"]).exits(11);
    assert_ne!(stage.leader(), leader);
    stage.root(leader, "systemctl start patroni");
    stage.wait_until_healthy();
}

/// A primary that accepts no new connection still writes for its open sessions, so its lagging standby must not be promoted.
pub(crate) fn unresponsive(stage: &mut Stage) {
    let leader = stage.leader();
    let standby = stage.standbys()[0].to_owned();
    stage.run(&["pause"]).exits(0);
    let (throttle, load) = (Throttle::start(stage, 1), bulk_load(stage, 200));
    stop_patroni(stage, leader, &standby);

    let pid =
        stage.sql(leader, "SELECT split_part(pg_read_file('postmaster.pid'), chr(10), 1)").expect("the postmaster");
    for (command, code) in [(&["failover", &standby, "--yes"][..], 5), (&["resume"], 9)] {
        stage.root(leader, &format!("kill -STOP {pid}"));
        let run = stage.run(command);
        stage.root(leader, &format!("kill -CONT {pid}"));
        assert_eq!(primaries(stage), [leader], "{command:?}: {}", run.err);
        let error = run.exits(code).err;
        assert!(error.contains(&format!("running as a primary on {leader}")), "{error}");
    }

    drop((throttle, load));
    stage.root(leader, "systemctl start patroni");
    until_true(stage, leader, "SELECT max(pg_current_wal_lsn() - replay_lsn) < 1e6 FROM pg_stat_replication");
    stage.run(&["resume"]).exits(0);
    assert_eq!(primaries(stage), [leader]);
    stage.wait_until_healthy();
}

/// A replica that is still streaming shows that the primary is running, although quorate cannot log in to its host.
pub(crate) fn unreachable(stage: &mut Stage) {
    let leader = stage.leader();
    let standby = stage.standbys()[0].to_owned();
    stage.run(&["pause"]).exits(0);
    stage.root(leader, "systemctl stop ssh.socket; systemctl stop ssh");
    let run = |command: &[&str]| stage.run(&[command, &["--skip-unreachable", leader]].concat());

    // The leader lock is still held when `resume` starts.
    stage.root(leader, "systemctl stop patroni");
    for (command, code) in [(&["resume"][..], 9), (&["failover", &standby, "--yes"], 5)] {
        let run = run(command);
        assert_eq!(stage.patroni(&standby, "GET", "/config", None).1["pause"], true, "{command:?}: {}", run.err);
        assert_eq!(primaries(stage), [leader], "{command:?}: {}", run.err);
        let error = run.exits(code).err;
        assert!(error.contains("a replica is still streaming"), "{error}");
    }

    // Only Patroni's existing connection shows that the replicas stream.
    let data = stage.sql(&standby, "SHOW data_directory").expect("the data directory");
    let replicas = || NODES.into_iter().filter(|node| *node != leader);
    let reload = |node, edit: &str, accepts_sessions: bool| {
        stage.root(node, &format!("cd {data} && {edit} && kill -HUP $(head -n 1 postmaster.pid)"));
        until("the reload", || (stage.sql(node, "SELECT 1").is_some() == accepts_sessions).then_some(()));
    };
    for node in replicas() {
        reload(node, "echo session_preload_libraries = missing >>postgresql.auto.conf", false);
    }
    let error = run(&["resume"]).exits(9).err;
    assert!(error.contains("a replica is still streaming"), "{error}");
    for node in replicas() {
        reload(node, "sed -i /session_preload_libraries/d postgresql.auto.conf", true);
    }
    assert_eq!(primaries(stage), [leader]);

    // The replicas are not told that the host is lost, so they report that they stream until their timeout.
    stage.switch_off(leader);
    let resumed = run(&["resume"]);
    assert!(stage.patroni(&standby, "GET", "/config", None).1["pause"].is_null(), "{}", resumed.err);
    stage.boot();
    stage.wait_until_healthy();
}
