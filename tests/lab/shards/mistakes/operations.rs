//! Operations that an operator expects to work.

use serde_json::json;

use crate::change::scenario::parts;
use crate::change::stage::{NODES, Stage};
use crate::change::table::APPLY;
use crate::change::workload::client;
use crate::harness::{Run, until};

#[test]
fn everyday_operations() {
    Stage::copy("everyday").play(parts![any_replica, killed_switchover, connect, dead_leader]);
}

#[track_caller]
fn assert_says(run: &Run, expected: &[&str]) {
    let text = format!("{} {}", run.out, run.err).split_whitespace().collect::<Vec<_>>().join(" ");
    for words in expected {
        assert!(text.contains(words), "{words:?} is missing in:\n{text}");
    }
}

/// Returns the synchronous standby and the other replica.
fn replicas(stage: &Stage) -> [String; 2] {
    stage.standbys().map(str::to_owned)
}

fn synchronous_count(stage: &Stage) -> Option<u64> {
    stage.patroni("db01", "GET", "/config", None).1["synchronous_node_count"].as_u64()
}

/// A switchover to the asynchronous replica restarts only the old leader. The safety checks count the writer's rows.
fn any_replica(stage: &mut Stage) {
    let writer = stage.writer();
    for durability in ["sync-strict", "sync"] {
        stage.set("durability", json!(durability));
        stage.run(APPLY).exits(0);
        let ([standby, replica], mark) = (replicas(stage), writer.good());
        let started = || stage.sql(&standby, "SELECT pg_postmaster_start_time()").expect("a session");
        let before = started();
        let run = stage.run(&["switchover", "--to", &replica, "--yes"]).exits(0);
        eprintln!("{}{}", run.out, run.err);
        assert_says(&run, &[&format!("makes {replica} a synchronous standby")]);
        assert_eq!((stage.leader(), started(), synchronous_count(stage)), (&*replica, before, Some(1)));
        writer.since(mark).assert_interrupted_at_most(1);
    }
}

/// A run that is killed while the count is raised leaves a difference that `verify` reports and `apply` repairs.
fn killed_switchover(stage: &mut Stage) {
    stage.apply_durability("sync-strict");
    let [_, replica] = replicas(stage);
    let mut run = stage.command(&["switchover", "--to", &replica, "--yes"]).spawn().expect("a process");
    until("a raised count", || (synchronous_count(stage) == Some(2)).then_some(()));
    run.kill().expect("a running process");
    run.wait().expect("an exit status");
    assert_says(&stage.run(&["verify"]), &["patroni.settings", "synchronous_node_count"]);
    // The lock of the killed run must expire first.
    until("the end of the lock", || Some(stage.run(APPLY)).filter(|run| run.code != 6)).exits(0);
    assert_eq!(synchronous_count(stage), Some(1));
}

/// After CONNECT is revoked from PUBLIC, `verify` names the read-only role, and only the key `connect` grants the privilege.
fn connect(stage: &mut Stage) {
    const PASSWORD: &str = "a-password-of-the-reader";
    const READER: &str = r#"O'Brien "x""#;
    let by_hand = |stage: &Stage, sql: &str| stage.sql(stage.leader(), sql).expect("a session");
    let logs_in = |stage: &Stage| {
        let script = "PGUSER=$1 PGDATABASE=app PGPASSWORD=$2 psql -XAtc 'SELECT 1'";
        Run::of(client(stage, script).args(["sh", READER, PASSWORD])).code == 0
    };
    let mut roles = stage.get("postgresql.roles");
    roles.as_array_mut().expect("a list").extend([
        json!({"name": READER, "member_of": ["readers"]}),
        json!({"name": "readers", "login": false, "member_of": ["pg_read_all_data"]}),
    ]);
    stage.set("postgresql.roles", roles);
    stage.secret(&format!("role_{READER}"), PASSWORD);
    by_hand(stage, "REVOKE CONNECT ON DATABASE app FROM PUBLIC");
    stage.run(APPLY).exits(11);
    assert!(!logs_in(stage));
    let lacks = format!("role {READER} lacks the CONNECT privilege on app");
    assert_says(&stage.run(&["verify"]).exits(11), &["postgresql.connect", &lacks]);

    stage.set("postgresql.databases.1.connect", json!(["readers"]));
    stage.run(APPLY).exits(0);
    assert!(logs_in(stage));
    by_hand(stage, "REVOKE CONNECT ON DATABASE app FROM readers");
    assert_says(&stage.run(&["verify"]).exits(11), &["database app does not grant CONNECT to readers"]);
    by_hand(stage, "ALTER DATABASE app ALLOW_CONNECTIONS false");
    assert_says(&stage.run(&["status"]), &["database app does not accept connections"]);
    stage.run(APPLY).exits(0);
    assert!(logs_in(stage));

    stage.set("postgresql.databases.1.connect", json!([]));
    stage.run(APPLY).exits(0);
    assert!(!logs_in(stage));
}

/// `node remove` says to wait for the failover. Then the other hosts lose power too, and one host is booted alone.
fn dead_leader(stage: &mut Stage) {
    let leader = stage.leader();
    stage.switch_off(leader);
    // The dead host is still the leader for at least `ttl` minus `loop_wait`. Without `--yes`, a later run changes nothing.
    let refused = stage.run(&["node", "remove", leader, "--skip-unreachable", leader]);
    eprintln!("{}{}", refused.out, refused.err);
    let text = refused.out + &refused.err;
    assert!(refused.code != 0 && !text.contains("quorate switchover"), "{text}");
    for node in NODES.into_iter().filter(|node| *node != leader) {
        stage.switch_off(node);
    }
    until("all hosts to be off", || NODES.iter().all(|node| stage.state(node) == "down").then_some(()));
    stage.boot_host("db01");
    assert_eq!(stage.root("db01", "systemctl is-active etcd || true"), "activating");
    stage.boot();
}
