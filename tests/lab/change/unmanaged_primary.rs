//! A primary that keeps running after its Patroni was stopped in maintenance mode.

use std::time::Duration;

use super::stage::{NODES, Stage};
use super::writer::{Client, Figures};
use crate::harness::until;

/// Returns the nodes whose PostgreSQL is not in recovery.
fn primaries(stage: &Stage) -> Vec<&'static str> {
    NODES.into_iter().filter(|node| stage.sql(node, "SELECT pg_is_in_recovery()").as_deref() == Some("f")).collect()
}

/// Neither `resume` nor `failover` promotes a replica until the primary has stopped.
pub(crate) fn long() {
    let stage = Stage::copy("unmanaged");
    stage.run(&["verify", "--wait"]).exits(0);
    let writer = Client::start(&stage, "write", 5000, 1);
    let (from, leader) = (writer.good(), stage.leader());
    let standby = "SELECT application_name FROM pg_stat_replication WHERE sync_state = 'sync'";
    let standby = stage.sql(leader, standby).expect("a synchronous standby");

    stage.run(&["pause"]).exits(0);
    stage.root(leader, "systemctl stop patroni");
    until("the leader lock to expire", Duration::from_secs(90), || {
        (stage.patroni(&standby, "GET", "/patroni", None).1["cluster_unlocked"] == true).then_some(())
    });
    for (command, code) in [(&["resume"][..], 9), (&["failover", &standby, "--yes"], 5)] {
        let run = stage.run(command);
        assert_eq!(primaries(&stage), [leader], "{command:?}: {}", run.err);
        let error = run.exits(code).err;
        assert!(error.contains(&format!("running as a primary on {leader}")), "{error}");
    }
    assert_eq!(stage.patroni(&standby, "GET", "/config", None).1["pause"], true);

    // Patroni starts while `resume` is waiting.
    stage.root(leader, "systemd-run -q --on-active=15 --timer-property=AccuracySec=1s systemctl start patroni");
    stage.run(&["resume"]).exits(0);
    assert_eq!(primaries(&stage), [leader]);

    // Once PostgreSQL has stopped too, a failover is safe. The stopped node leaves the cluster degraded.
    let data = stage.sql(leader, "SHOW data_directory").expect("the data directory");
    stage.run(&["pause"]).exits(0);
    let stop = format!("runuser -u postgres -- /usr/lib/postgresql/*/bin/pg_ctl stop -D {data}");
    stage.root(leader, &format!("systemctl stop patroni && {stop}"));
    stage.run(&["resume"]).exits(11);
    assert_ne!(stage.leader(), leader);
    stage.root(leader, "systemctl start patroni");
    stage.run(&["verify", "--wait", "120"]).exits(0);
    assert_eq!(Figures::of(&writer.since(from)).lost(&stage), Vec::<u64>::new());
    drop(writer);
    stage.down();
}
