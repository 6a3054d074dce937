//! Replication slots after changes of tags and roles.

use serde_json::{Value, json};

use crate::base::Base;
use crate::change::scenario::parts;
use crate::change::stage::{NODES, Stage};
use crate::change::table::APPLY;
use crate::change::workload::{Background, Subscriber, background, until_true};
use crate::harness::{Lab, until};

/// Returns the findings of `verify` that are not ok, as lines of `id: text`.
fn problems(stage: &Stage) -> String {
    let printed = stage.run(&["verify", "--json"]).out;
    let records = printed.lines().filter_map(|line| serde_json::from_str::<Value>(line).ok());
    let problems = records.filter(|record| record["id"].is_string() && record["level"] != "ok");
    let line = |record: Value| [&record["id"], &record["text"]].map(|text| text.as_str().expect("text")).join(": ");
    problems.map(line).collect::<Vec<_>>().join("\n")
}

fn slot_names(stage: &Stage, node: &str) -> String {
    let names = "SELECT string_agg(slot_name, ' ' ORDER BY slot_name) FROM pg_replication_slots";
    until("the slots", || stage.sql(node, names))
}

/// Adds the tag `nofailover` to a node in the inventory.
fn tag(stage: &mut Stage, node: &str) {
    let index = NODES.iter().position(|name| *name == node).expect("a node");
    stage.set(&format!("nodes.{index}.tags"), json!({"nofailover": true}));
}

/// Waits until no slot on the leader holds back the rows that are dead by now.
#[track_caller]
fn vacuum_is_unblocked(stage: &Stage) {
    let leader = stage.leader();
    let now = stage.sql(leader, "SELECT pg_current_xact_id()").expect("a transaction");
    let blocking = format!("greatest(age(xmin), age(catalog_xmin)) >= age('{now}'::xid)");
    until_true(stage, leader, &format!("SELECT count(*) = 0 FROM pg_replication_slots WHERE {blocking}"));
}

/// Creates a slot that the cluster must never drop, and that blocks no VACUUM.
fn create_manual_slot(stage: &Stage, node: &str) {
    stage.sql(node, "SELECT pg_create_physical_replication_slot('manual', true)").expect("a slot");
}

#[test]
fn tagged_leader_then_switchover() {
    let mut stage = Stage::copy("tagged");
    let former = stage.leader();
    create_manual_slot(&stage, former);
    tag(&mut stage, former);
    let applied = stage.run(APPLY);
    stage.run(&["switchover", "--yes"]).exits(0);
    vacuum_is_unblocked(&stage);
    until("the release of the slots", || (slot_names(&stage, former) == "manual").then_some(()));
    assert!(applied.exits(11).out.contains("has the tag `nofailover`"));
    stage.down();
}

/// The previous release leaves slots on a tagged former leader. The subscriber and the writer lose no row when `apply` releases them.
#[test]
fn update_releases_stranded_slots() {
    let mut stage = Stage::copy_of(Base::Previous, "stranded");
    stage.sql_in("lab", stage.leader(), "CREATE PUBLICATION written FOR TABLE ledger").expect("a publication");
    Subscriber::declare(&mut stage);
    stage.run_previous(APPLY).exits(0);
    let (subscriber, writer) = (Subscriber::start(&stage), stage.writer());
    let (former, mark) = (stage.leader(), writer.good());
    create_manual_slot(&stage, former);
    tag(&mut stage, former);
    stage.run_previous(APPLY).exits(0);
    stage.run_previous(&["switchover", "--yes"]).exits(0);
    let others: Vec<&str> = NODES.into_iter().filter(|node| *node != former).collect();
    assert_eq!(slot_names(&stage, former), format!("{} manual orders quorate_orders", others.join(" ")));
    let found = problems(&stage);
    assert!(found.contains(&format!("postgresql.stranded_slots: the replica {former} has")), "{found}");

    let leader = stage.leader();
    stage.run(&["apply", "--yes"]).exits(0);
    assert_eq!(stage.leader(), leader);
    assert_eq!(slot_names(&stage, former), "manual");
    vacuum_is_unblocked(&stage);
    let acknowledged = writer.since(mark).figures().acked;
    assert_eq!(subscriber.missed(&stage, &acknowledged), Vec::<u64>::new());
    drop(subscriber);
    stage.down();
}

/// Debian 12's Patroni 3.0 leaves the members' slots on a former leader, also without a tag.
#[test]
fn switchover_with_patroni_3_0() {
    let stage = Stage::install(Lab::fresh("patroni30", &["--suite", "bookworm"]), |stage| {
        stage.short_loop();
        stage.set("patroni.install", json!("package"));
    });
    let former = stage.leader();
    create_manual_slot(&stage, former);
    stage.run(&["switchover", "--yes"]).exits(0);
    vacuum_is_unblocked(&stage);
    assert_eq!(slot_names(&stage, former), "manual");
    stage.down();
}

#[test]
fn logical_clients() {
    let mut stage = Stage::copy("logical");
    stage.set("postgresql.parameters.wal_level", json!("logical"));
    stage.set("patroni.version", json!("4.1.6"));
    stage.run(APPLY).exits(0);
    stage.play(parts![client_confirms_commits, lagging_slot_becomes_permanent]);
}

/// Without a replica, the strict mode of Patroni 4 accepts a logical client as its standby. `status` and `verify` name that client.
fn client_confirms_commits(stage: &mut Stage) {
    let leader = stage.leader();
    stage.sql(leader, "SELECT pg_create_logical_replication_slot('manual', 'test_decoding')").expect("a slot");
    let consume = "pg_recvlogical -d postgres -S manual --start -s 1 -F 1 -f /dev/null";
    let consumer = as_postgres(stage, &format!("exec /usr/lib/postgresql/*/bin/{consume}"));
    let replicas = || NODES.into_iter().filter(|node| *node != leader);
    replicas().for_each(|node| drop(stage.root(node, "systemctl stop patroni")));
    let is_synchronous =
        "SELECT sync_state = 'sync' FROM pg_stat_replication WHERE application_name = 'pg_recvlogical'";
    until_true(stage, leader, is_synchronous);
    for command in ["status", "verify"] {
        let printed = stage.run(&[command, "--json"]).out;
        assert!(printed.contains("client pg_recvlogical (role postgres)"), "{printed}");
        assert!(!printed.contains("commits are blocked"), "{printed}");
    }
    replicas().for_each(|node| drop(stage.root(node, "systemctl start patroni")));
    stage.wait_until_healthy();
    drop(consumer);
    let remove = "SELECT pg_terminate_backend(active_pid, 1000) FROM pg_replication_slots WHERE slot_name = 'manual';
        SELECT pg_drop_replication_slot('manual')";
    until("a dropped slot", || stage.sql(leader, remove));
}

/// The client of an existing slot has not read 100 changes when the slot becomes permanent. A failover keeps them.
fn lagging_slot_becomes_permanent(stage: &mut Stage) {
    let former = stage.leader();
    for statement in [
        "CREATE TABLE audited (n int)",
        "SELECT pg_create_logical_replication_slot('audit', 'test_decoding')",
        "INSERT INTO audited SELECT generate_series(1, 100)",
        "SELECT pg_switch_wal()",
    ] {
        stage.sql_in("app", former, statement).expect(statement);
    }
    stage.set("postgresql.slots", json!([{"name": "audit", "database": "app", "plugin": "test_decoding"}]));
    let applied = stage.run(APPLY);

    stage.root(former, "systemctl stop patroni");
    let is_primary = |node: &&str| stage.sql(node, "SELECT pg_is_in_recovery()").as_deref() == Some("f");
    let leader = until("a new leader", || NODES.into_iter().find(is_primary));
    let changes =
        "SELECT count(*) FROM pg_logical_slot_peek_changes('audit', NULL, NULL) WHERE data LIKE '%audited: INSERT%'";
    stage.root(former, "systemctl start patroni");
    assert_eq!(until("the slot's changes", || stage.sql_in("app", leader, changes)), "100");
    applied.exits(0);
}

#[test]
fn slot_service_under_stress() {
    let mut stage = Stage::copy("slotservice");
    stage.set("postgresql.parameters.wal_level", json!("logical"));
    stage.set("postgresql.slots", json!([{"name": "audit", "database": "app", "plugin": "test_decoding"}]));
    stage.run(APPLY).exits(0);
    // The switchover of this run has come before the slot existed, so no client has missed a change.
    assert_eq!(stage.sql(stage.leader(), "SELECT count(*) FROM pg_replication_origin").as_deref(), Some("0"));
    let consume = "pg_recvlogical -d app -S audit --start -s 1 -F 1 -f /dev/null";
    let _consumer = as_postgres(&stage, &format!("exec /usr/lib/postgresql/*/bin/{consume}"));
    stage.play(parts![long_transaction, blocked_call, without_alter_system]);
}

/// Starts a script on the leader.
fn as_postgres(stage: &Stage, script: &str) -> Background {
    let user = ["setpriv", "--reuid=postgres", "--regid=postgres", "--init-groups", "env", "-C", "/"];
    Background::start(
        stage.inside(stage.leader(), &[&user[..], &["timeout", "--foreground", "3600", "sh", "-c", script]].concat()),
    )
}

/// Waits until a slot on the leader has confirmed the WAL that exists now.
#[track_caller]
fn catches_up(stage: &Stage, slot: &str) {
    let leader = stage.leader();
    let end = stage.sql(leader, "SELECT pg_current_wal_flush_lsn()").expect("a position");
    let query = format!("SELECT confirmed_flush_lsn >= '{end}' FROM pg_replication_slots WHERE slot_name = '{slot}'");
    until_true(stage, leader, &query);
}

/// Clears `synchronized_standby_slots`, and waits until the slot service has set it again.
#[track_caller]
fn service_restores_the_awaited_standbys(stage: &Stage) {
    let leader = stage.leader();
    stage.sql(leader, "ALTER SYSTEM RESET synchronized_standby_slots").expect("a reset");
    stage.sql(leader, "SELECT pg_reload_conf()").expect("a reload");
    let is_set = "SELECT count(*) = 1 FROM pg_file_settings WHERE name = 'synchronized_standby_slots'";
    until_true(stage, leader, is_set);
}

/// Ends the session that sleeps in an open transaction.
fn end_transaction(stage: &Stage) {
    let end = "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE wait_event = 'PgSleep'";
    assert_eq!(stage.sql(stage.leader(), end).as_deref(), Some("t"));
}

/// Advancing the mirror would read all WAL since the start of an open write transaction again, so the mirror waits for its end.
fn long_transaction(stage: &mut Stage) {
    let leader = stage.leader();
    let _open = background(stage, "psql -Xq -c BEGIN -c 'CREATE TABLE pending ()' -c 'SELECT pg_sleep(3600)'");
    until_true(stage, leader, "SELECT count(*) = 1 FROM pg_stat_activity WHERE wait_event = 'PgSleep'");
    // Each such record lets restart_lsn take a step, up to the start of the transaction.
    for _ in 0..3 {
        stage.sql(leader, "SELECT pg_log_standby_snapshot()").expect("a record");
        catches_up(stage, "audit");
    }
    let restarts = "SELECT max(restart_lsn) FILTER (WHERE failover) <= max(restart_lsn) FILTER (WHERE NOT failover)";
    until_true(stage, leader, &format!("{restarts} FROM pg_replication_slots WHERE database = 'app'"));
    for _ in 0..4 {
        stage.sql(leader, "SELECT pg_logical_emit_message(false, 'filler', ''), pg_switch_wal()").expect("WAL");
    }
    catches_up(stage, "audit");
    service_restores_the_awaited_standbys(stage);
    let position = "SELECT confirmed_flush_lsn FROM pg_replication_slots WHERE slot_name = 'quorate_audit'";
    let before = stage.sql(leader, position).expect("a mirror");
    catches_up(stage, "audit");
    // The service has then run whole rounds.
    for _ in 0..3 {
        service_restores_the_awaited_standbys(stage);
    }
    assert_eq!(stage.sql(leader, position), Some(before), "the mirror was advanced during the transaction");
    end_transaction(stage);
    catches_up(stage, "quorate_audit");
}

/// A call that waits for a lock does not delay the other tasks, and `verify` reports it.
fn blocked_call(stage: &mut Stage) {
    let lock = "psql -Xq -d app -c BEGIN -c 'LOCK pg_proc' -c 'SELECT pg_sleep(3600)'";
    let _lock = as_postgres(stage, &format!("exec /usr/lib/postgresql/*/bin/{lock}"));
    let waits = "SELECT count(*) > 0 FROM pg_locks WHERE relation = 'pg_proc'::regclass AND NOT granted";
    until_true(stage, stage.leader(), waits);
    service_restores_the_awaited_standbys(stage);
    let stuck = format!("patroni.helpers: quorate-slots.service on {} has been stuck", stage.leader());
    until("a warning about the service", || problems(stage).contains(&stuck).then_some(()));
    end_transaction(stage);
    stage.wait_until_healthy();
}

/// `apply` rejects `allow_alter_system: off`, and `verify` reports its effect if it was set in another way.
fn without_alter_system(stage: &mut Stage) {
    let leader = stage.leader();
    let edit = |script: &str| {
        stage.root(leader, &format!("sed -i '{script}' /var/lib/postgresql/*/lab/postgresql.auto.conf"));
        stage.sql(leader, "SELECT pg_reload_conf()").expect("a reload");
    };
    edit("s/^synchronized_standby_slots.*/allow_alter_system = off/");
    until_true(stage, leader, "SELECT current_setting('synchronized_standby_slots') = ''");
    let found = problems(stage);
    assert!(found.contains(&format!("postgresql.slots: synchronized_standby_slots on {leader} lacks")), "{found}");
    edit("/^allow_alter_system/d");

    stage.set("postgresql.parameters.allow_alter_system", json!("off"));
    let refused = stage.run(APPLY).exits(5);
    assert!(format!("{}{}", refused.out, refused.err).contains("change.slots"), "{refused:?}");
    stage.set("postgresql.parameters.allow_alter_system", Value::Null);
}
