//! Healthy sessions continue, and the sessions of dead peers end.

use std::time::Instant;

use serde_json::{Value, json};

use super::stage::{NODES, Stage, VIP};
use super::table::APPLY;
use super::workload::{Background, background, client, until_true};
use crate::harness::{Run, until};
use crate::safety::Mode;

/// Readers that pause on both ports, and an upload that waits for a lock, for longer than a dead peer is tolerated.
pub(crate) fn stalled_transfers(stage: &mut Stage) {
    Run::of(&mut client(stage, "psql -Xq -c 'DROP TABLE IF EXISTS upload' -c 'CREATE TABLE upload (line text)'"))
        .exits(0);
    let _lock = background(stage, "psql -Xq -c BEGIN -c 'LOCK upload' -c 'SELECT pg_sleep(40)' -c COMMIT");
    let leader = stage.leader();
    until_true(stage, leader, "SELECT count(*) = 1 FROM pg_locks WHERE relation = 'upload'::regclass");
    // COPY takes its lock before the client sends data, so a row trigger does the waiting.
    let setup = "DROP TABLE IF EXISTS inbox; CREATE TABLE inbox (line text);
        CREATE OR REPLACE FUNCTION wait() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN LOCK upload IN ACCESS SHARE MODE; RETURN NULL; END';
        CREATE TRIGGER wait BEFORE INSERT ON inbox FOR EACH ROW EXECUTE FUNCTION wait()";
    Run::of(&mut client(stage, &format!("psql -Xqc \"{setup}\""))).exits(0);
    let upload = background(
        stage,
        "yes $(printf %01000d 0) | head -n 100000 | psql -Xqc 'COPY inbox FROM STDIN' -c '\\echo done' -v ON_ERROR_STOP=1 2>&1",
    );
    let copy = "COPY (SELECT repeat(chr(120), 1000) FROM generate_series(1, 100000)) TO STDOUT";
    let readers =
        [5000, 5001].map(|port| background(stage, &format!("psql -Xp {port} -c '{copy}' | (sleep 40; wc -l)")));
    assert_eq!(readers.map(Background::output), ["100000", "100000"]);
    assert_eq!(upload.output(), "done");
}

/// Starts a session that locks a row and then runs a statement.
fn lock_row(stage: &Stage, host: &str, key: u8, then: &str) -> Background {
    let lock = format!("psql -Xqh {host} -c 'SELECT pg_advisory_lock({key})' -c \"{then}\"");
    let session = background(stage, &lock);
    until_true(
        stage,
        stage.leader(),
        &format!("SELECT count(*) = 1 FROM pg_locks WHERE locktype = 'advisory' AND objid = {key}"),
    );
    session
}

/// Returns the keys of the advisory locks on the leader.
fn locks(stage: &Stage, leader: &str) -> Option<String> {
    stage.sql(
        leader,
        "SELECT coalesce(string_agg(objid::text, ',' ORDER BY objid), '') FROM pg_locks WHERE locktype = 'advisory'",
    )
}

/// Runs a test without HAProxy's TCP keepalives, so that only `quorate-release` can end the sessions of the VIP's former holder.
pub(crate) fn without_keepalives(stage: &mut Stage, test: fn(&Stage)) {
    stage.template("haproxy/haproxy.cfg", "option clitcpka", "no option clitcpka");
    stage.run(APPLY).exits(0);
    test(stage);
    stage.built_in("haproxy/haproxy.cfg");
    stage.run(APPLY).exits(0);
}

/// When the VIP moves, an idle and a busy session through it release their locks. A session to the node's own address continues.
pub(crate) fn vip_move(stage: &mut Stage) {
    without_keepalives(stage, release_sessions);
}

fn release_sessions(stage: &Stage) {
    let (leader, holder) = (stage.leader(), stage.holder());
    let _idle = lock_row(stage, VIP, 1, "\\! sleep 3600");
    // That session then belongs to a previous HAProxy process.
    stage.root(holder, "systemctl reload haproxy");
    stage.wait_until_healthy();
    let _busy = lock_row(stage, VIP, 2, "SELECT pg_sleep(3600)");
    let _direct = lock_row(stage, &stage.address(holder), 3, "\\! sleep 3600");
    stage.root(holder, "systemctl stop keepalived");
    until("the release of the locks", || (locks(stage, leader)? == "3").then_some(()));

    stage.root(holder, "systemctl start keepalived");
}

/// When the host with the VIP vanishes, PostgreSQL ends an idle session and a session that is sending data.
pub(crate) fn vanished_proxy(stage: &mut Stage) {
    let leader = stage.leader_without_vip();
    let holder = stage.holder();
    let _idle = lock_row(stage, VIP, 1, "\\! sleep 3600");
    let _sending = lock_row(
        stage,
        VIP,
        2,
        "DO 'BEGIN FOR i IN 1..36000 LOOP RAISE NOTICE ''tick''; PERFORM pg_sleep(0.1); END LOOP; END'",
    );
    stage.line(holder, false);
    let began = Instant::now();
    until("the release of the locks", || locks(stage, leader)?.is_empty().then_some(()));
    eprintln!("sessions: the locks were released {:.0} s after the VIP's host vanished", began.elapsed().as_secs_f64());
    stage.line(holder, true);
    stage.root(leader, "systemctl start keepalived");
    stage.wait_until_healthy();
}

/// Opens connections to an address. Half of them stay silent, and the others send the first byte of a TLS handshake.
const IDLE_CONNECTIONS: &str = r#"
import socket, sys, time
address, count = sys.argv[1].split()
connections = [socket.create_connection((address, 8008), timeout=60) for _ in range(int(count))]
for connection in connections[::2]:
    connection.send(b"\x16")
time.sleep(12)
"#;

/// Idle connections to the leader's REST API do not interrupt writes, even if there are more of them than Patroni has threads.
pub(crate) fn idle_api_connections(stage: &mut Stage) {
    let leader = stage.leader();
    let other = NODES.into_iter().find(|node| *node != leader).expect("a replica");
    let writer = stage.writer();
    for count in [8, 600] {
        let mark = writer.good();
        Run::of(&mut stage.by_account(
            other,
            "nobody",
            IDLE_CONNECTIONS,
            &format!("{} {count}", stage.address(leader)),
        ))
        .exits(0);
        writer.since(mark).assert_uninterrupted();
    }
}

/// Starts a query, presses Ctrl-C, and returns whether the query was cancelled. `before` runs while the query is active.
fn is_cancelled(stage: &Stage, port: u16, before: impl FnOnce()) -> bool {
    let query = background(stage, &format!("exec psql -Xp {port} -c 'SELECT pg_sleep(3600) AS cancel_me' 2>&1"));
    let is_active =
        "SELECT count(*) > 0 FROM pg_stat_activity WHERE state = 'active' AND query LIKE 'SELECT pg_sleep(3600)%'";
    until("the query", || stage.everywhere(is_active).contains(&"t".to_owned()).then_some(()));
    before();
    query.signal("INT");
    until("the end of the query", || (!stage.everywhere(is_active).contains(&"t".to_owned())).then_some(()));
    query.output().contains("canceling statement due to user request")
}

/// Ctrl-C cancels a query on the replicas' port.
pub(crate) fn cancel_on_replica(stage: &mut Stage) {
    for _ in 0..4 {
        assert!(is_cancelled(stage, 5001, || ()), "the query was not cancelled");
    }
}

/// Ctrl-C works when all server connections are in use, and one client address can use all replicas.
pub(crate) fn full_servers(stage: &mut Stage) {
    let _pause = stage.safety().pause();
    // Six connections on port 5000, and two to each replica.
    stage.set("haproxy.server_max_connections", json!(8));
    stage.run(APPLY).exits(0);
    let held = |count: usize| {
        let query = "SELECT count(*) FROM pg_stat_activity WHERE application_name = 'held'";
        let total = || stage.everywhere(query).iter().filter_map(|count| count.parse::<usize>().ok()).sum::<usize>();
        until("the held sessions", || (total() == count).then_some(()));
    };
    for (port, sessions) in [(5000, 5), (5001, 3)] {
        let mut others = None;
        let cancelled = is_cancelled(stage, port, || {
            others = Some(stage.client(Mode::Held, port, sessions));
            held(sessions.into());
        });
        assert!(cancelled, "the query on port {port} was not cancelled");
        drop(others);
        held(0);
    }
    stage.set("haproxy.server_max_connections", Value::Null);
    stage.run(APPLY).exits(0);
}

/// Patroni continues when the kernel kills one backend.
pub(crate) fn killed_backend(stage: &mut Stage) {
    let leader = stage.leader();
    // The lab's hosts may have no memory controller, so the policy is read and the backend is killed by a signal.
    let unit = || stage.root(leader, "systemctl show -p OOMPolicy -p MainPID patroni");
    let before = unit();
    assert!(before.contains("OOMPolicy=continue"), "{before}");
    let _session = lock_row(stage, VIP, 1, "SELECT pg_sleep(3600)");
    let pid = stage.sql(leader, "SELECT pid FROM pg_locks WHERE locktype = 'advisory'").expect("the backend");
    stage.root(leader, &format!("kill -9 {pid}"));
    until("the end of the session", || locks(stage, leader)?.is_empty().then_some(()));
    stage.wait_until_healthy();
    assert_eq!(unit(), before);
}
