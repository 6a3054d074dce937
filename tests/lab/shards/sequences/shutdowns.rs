//! Shutdowns of a leader that something blocks or delays, and stalls that must not cause a fault.

use serde_json::json;

use crate::change::scenario::parts;
use crate::change::stage::{NODES, Stage};
use crate::change::table::APPLY;
use crate::change::workload::{Background, Throttle, bulk_load, until_true};
use crate::harness::until;

const ESCALATION: &str = "Forcing an immediate shutdown";

/// Returns a cursor for [`log_since`].
fn log_position(stage: &Stage, node: &str) -> String {
    stage.root(node, "journalctl -q -n 0 --show-cursor | sed 's/^-- cursor: //'")
}

fn log_since(stage: &Stage, node: &str, cursor: &str) -> String {
    stage.root(node, &format!("journalctl --sync; journalctl -q -o cat -u patroni --after-cursor '{cursor}'"))
}

/// Cuts the leader off until it runs as a standby, and waits until it has rejoined. Returns its log.
fn isolate(stage: &Stage, leader: &str) -> String {
    let cursor = log_position(stage, leader);
    stage.line(leader, false);
    until("the former leader to restart as a standby", || {
        stage.root(leader, "ls /var/lib/postgresql/*/lab").contains("standby.signal").then_some(())
    });
    stage.line(leader, true);
    stage.wait_until_healthy();
    log_since(stage, leader, &cursor)
}

#[test]
fn slow_and_blocked_shutdowns() {
    Stage::copy("shutdowns").play(parts![
        checkpoint_before_a_stop,
        switchover_beside_idle_api_connections,
        slow_shutdown_is_not_escalated,
        frozen_postmaster,
        stalled_standby_with_the_safe_preset
    ]);
}

#[test]
fn clients_that_block_a_switchover() {
    Stage::copy("blockers").play(parts![stalled_logical_client, frozen_session, entries_of_alter_system]);
}

/// The WAL sender waits for its socket, also while it sends the reason of its exit.
pub(crate) fn stalled_logical_client(stage: &mut Stage) {
    stage.set("postgresql.parameters.wal_level", json!("logical"));
    stage.run(APPLY).exits(0);
    let leader = stage.leader();
    let cursor = log_position(stage, leader);
    stage
        .sql_in("lab", leader, "SELECT pg_create_logical_replication_slot('stalled', 'test_decoding')")
        .expect("a slot");
    // The slot service would end the client's connection to set this flag.
    until_true(
        stage,
        leader,
        "SELECT coalesce(to_jsonb(s) ->> 'failover', 'true') = 'true' FROM pg_replication_slots s WHERE slot_name = 'stalled'",
    );
    let client = "pg_recvlogical -d lab -S stalled --start --no-loop -f /dev/null";
    stage.root(leader, &format!("systemd-run --unit=stalled --uid=postgres {client}"));
    let sender = "SELECT count(*) > 0 FROM pg_stat_activity WHERE application_name = 'pg_recvlogical'";
    until_true(stage, leader, &format!("{sender} AND query ~ 'START_REPLICATION'"));
    stage.root(leader, "systemctl kill -s STOP stalled");
    stage.lab().psql(leader, "lab", "CREATE TABLE many AS SELECT generate_series(1, 100000)").exits(0);
    until_true(stage, leader, &format!("{sender} AND wait_event = 'WalSenderWriteData'"));
    stage.run(&["switchover", "--yes", "--ignore", "change.slot_sync"]).exits_with_any(&[0, 11]);
    let log = log_since(stage, leader, &cursor);
    assert!(!log.contains(ESCALATION), "{log}");
    stage.root(leader, "systemctl kill -s KILL stalled; systemctl stop stalled; systemctl reset-failed");
    stage.sql(
        stage.leader(),
        "SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots WHERE slot_name = 'stalled'",
    );
    stage.wait_until_healthy();
}

fn frozen_session(stage: &mut Stage) {
    let leader = stage.leader();
    stage.root(leader, "systemd-run --unit=frozen --collect --uid=postgres psql -c '\\! sleep 60' lab");
    let session =
        "SELECT pid FROM pg_stat_activity WHERE application_name = 'psql' AND datname = 'lab' AND state = 'idle'";
    let pid = until("the session", || stage.sql(leader, session).filter(|pid| !pid.is_empty()));
    stage.root(leader, &format!("kill -STOP {pid}"));
    let run = stage.run(&["switchover", "--yes", "--json"]).exits(0);
    let warning = run.out.lines().find(|line| line.contains("change.shutdown")).unwrap_or_else(|| panic!("{run:?}"));
    assert!(warning.contains(&format!("{pid} postgres")), "{warning}");
}

/// `diff` lists them, but `apply` has nothing to do.
fn entries_of_alter_system(stage: &mut Stage) {
    let set = "ALTER SYSTEM SET random_page_cost = 1.7; ALTER SYSTEM SET application_name = 'true password=hunter2'";
    stage.lab().psql("db02", "lab", set).exits(0);
    let run = stage.run(&["diff", "--exit-code"]).exits(0);
    assert!(run.out.contains("db02: random_page_cost = 1.7") && !run.err.contains("no differences"), "{run:?}");
    let run = stage.run(&["diff", "--json"]).exits(0);
    assert_eq!(
        run.records("summary")[0]["alter_system"][1],
        json!({"node": "db02", "name": "random_page_cost", "value": "1.7"})
    );
    assert!(!run.out.contains("hunter2"));
    stage.lab().psql("db02", "lab", "ALTER SYSTEM RESET ALL").exits(0);
}

/// The leader writes its dirty buffers while it still accepts writes.
fn checkpoint_before_a_stop(stage: &mut Stage) {
    let leader = stage.leader();
    let cursor = log_position(stage, leader);
    stage.root(leader, "systemctl stop patroni");
    let log = log_since(stage, leader, &cursor);
    let (before, _) = log.split_once("received fast shutdown request").expect("a fast shutdown");
    assert!(before.contains("checkpoint complete"), "{log}");
    stage.root(leader, "systemctl start patroni");
    stage.wait_until_healthy();
}

/// Keeps 70 idle connections to the REST API of an address, and opens each again when it is closed.
const IDLE_CONNECTIONS: &str = r"
import select, socket, sys, time
connect = lambda: socket.create_connection((sys.argv[1], 8008), timeout=60)
connections, end = [connect() for _ in range(70)], time.monotonic() + 900
while time.monotonic() < end:
    for closed in select.select(connections, [], [], 1)[0]:
        closed.close()
        connections[connections.index(closed)] = connect()
";

/// The API guard does not close a request whose response takes long. The release of Patroni is one that needs the guard.
fn switchover_beside_idle_api_connections(stage: &mut Stage) {
    stage.set("patroni.version", json!("4.1.5"));
    stage.run(APPLY).exits(0);
    let leader = stage.leader();
    let other = NODES.into_iter().find(|node| *node != leader).expect("a replica");
    let _idle = Background::start(stage.by_account(other, "nobody", IDLE_CONNECTIONS, &stage.address(leader)));
    let closings = || stage.root(leader, "journalctl -q -u quorate-api-guard | grep -c Closing || true");
    let before = closings();
    until("the guard to close connections", || (closings() != before).then_some(()));
    stage.run(&["switchover", "--yes"]).exits(0);
    stage.set("patroni.version", json!(null));
    stage.run(APPLY).exits(0);
}

/// The standbys need much longer than `ttl` to receive the remaining WAL, and the shutdown waits for them.
pub(crate) fn slow_shutdown_is_not_escalated(stage: &mut Stage) {
    let leader = stage.leader();
    let cursor = log_position(stage, leader);
    let throttle = Throttle::start(stage, 1);
    let _load = bulk_load(stage, 30);
    stage.patroni(
        leader,
        "POST",
        "/restart",
        Some(&json!({"schedule": stage.root(leader, "date -Is -d '2 seconds'")})),
    );
    let log = until("the shutdown", || {
        Some(log_since(stage, leader, &cursor)).filter(|log| log.contains("database system is shut down"))
    });
    drop(throttle);
    assert!(!log.contains(ESCALATION) && !log.contains("immediate shutdown"), "{log}");
    stage.wait_until_healthy();
}

/// A postmaster that handles no signal keeps its sessions running after the demotion.
fn frozen_postmaster(stage: &mut Stage) {
    let leader = stage.leader();
    stage.root(leader, "kill -STOP $(head -n 1 /var/lib/postgresql/*/lab/postmaster.pid)");
    let log = isolate(stage, leader);
    assert!(log.contains("Killing all processes of PostgreSQL"), "{log}");
}

/// A standby that is disconnected during a stall would reconnect only after it has replayed all its WAL.
fn stalled_standby_with_the_safe_preset(stage: &mut Stage) {
    stage.set("timings.preset", json!("safe"));
    stage.run(APPLY).exits(0);
    let leader = stage.leader();
    let standby = stage.standbys()[1].to_owned();
    let receiver = stage.sql(&standby, "SELECT pid FROM pg_stat_wal_receiver").expect("a WAL receiver");
    let sender = format!("SELECT pid FROM pg_stat_replication WHERE application_name = '{standby}'");
    let before = stage.sql(leader, &sender);
    stage.root(&standby, &format!("kill -STOP {receiver}; sleep 10; kill -CONT {receiver}"));
    assert_eq!(stage.sql(leader, &sender), before, "the leader has disconnected the standby");
    until_true(stage, &standby, "SELECT status = 'streaming' FROM pg_stat_wal_receiver");
}
