//! Users' replication slots, and the replication timeouts.

use serde_json::{Value, json};

use super::stage::{NODES, Stage};
use super::table::APPLY;
use super::vanished::isolate_leader;
use super::workload::{SLOT, Subscriber, background, client, until_true};
use crate::harness::{Run, until};

/// Returns the names of a node's slots, without those of the members.
fn slots(stage: &Stage, node: &str) -> Option<String> {
    let names = "coalesce(string_agg(slot_name, ' ' ORDER BY slot_name), '')";
    stage.sql(node, &format!("SELECT {names} FROM pg_replication_slots WHERE slot_name !~ '^(db0|quorate_)'"))
}

/// Slots that were created with SQL survive a pause and a restart of Patroni. `wal_level` must be `logical`.
pub(crate) fn manual_slots_survive(stage: &mut Stage) {
    let leader = stage.leader();
    let create = "SELECT pg_create_logical_replication_slot('manual_logical', 'test_decoding'), pg_create_physical_replication_slot('manual_physical', true)";
    stage.sql_in("lab", leader, create).expect("two slots");
    let before = slots(stage, leader);
    // The logical slot has no consumer, so the standbys cannot copy it, and both commands warn.
    stage.run(&["pause"]).exits(11);
    stage.root(leader, "systemctl restart patroni");
    until("Patroni", || (stage.run(&["resume"]).code == 11).then_some(()));
    // Patroni has checked the slots once it has recreated this one, which a member needs.
    let replica = NODES.into_iter().find(|node| *node != leader).expect("a replica");
    let drop_member = format!(
        "SELECT pg_terminate_backend(active_pid, 1000) FROM pg_replication_slots WHERE slot_name = '{replica}';
        SELECT pg_drop_replication_slot('{replica}')"
    );
    until("a dropped member slot", || stage.sql(leader, &drop_member));
    until_true(stage, leader, &format!("SELECT active FROM pg_replication_slots WHERE slot_name = '{replica}'"));
    assert_eq!(slots(stage, leader), before);
    let drop = "SELECT pg_drop_replication_slot('manual_logical'), pg_drop_replication_slot('manual_physical')";
    stage.sql_in("lab", leader, drop).expect("the slots");
}

/// The same on a cluster that does not decode WAL yet.
pub(crate) fn logical_wal_and_manual_slots(stage: &mut Stage) {
    stage.set("postgresql.parameters.wal_level", json!("logical"));
    stage.run(APPLY).exits(0);
    manual_slots_survive(stage);
}

/// A permanent slot without a connected client keeps its changes through two switchovers. Changes that would drop it are rejected.
pub(crate) fn permanent_slots(stage: &mut Stage) {
    let decoding = |plugin: &str| json!(["wal_copy", {"name": "audit", "database": "lab", "plugin": plugin}]);
    stage.set("postgresql.parameters.wal_level", json!("logical"));
    stage.set("postgresql.slots", decoding("test_decoding"));
    let plan = stage.run(&["plan"]).out;
    assert!(plan.contains("slots.") && plan.contains("Patroni restarts the replicas"), "{plan}");
    stage.run(APPLY).exits(0);
    stage.sql_in("lab", stage.leader(), "CREATE TABLE audited (n int)").expect("a table");
    stage.sql(stage.leader(), "SELECT pg_create_physical_replication_slot('manual')").expect("a slot");
    let first = stage.leader();
    for row in 1..=2 {
        stage.sql_in("lab", stage.leader(), &format!("INSERT INTO audited VALUES ({row})")).expect("a row");
        let done = stage.run(&["switchover", "--yes"]).exits(0);
        assert!(row > 1 || format!("{}{}", done.out, done.err).contains(": manual"), "{done:?}");
    }
    let leader = stage.leader();
    let changes =
        "SELECT count(*) FROM pg_logical_slot_peek_changes('audit', NULL, NULL) WHERE data LIKE '%audited: INSERT%'";
    assert_eq!(stage.sql_in("lab", leader, changes).as_deref(), Some("2"));
    stage.sql(first, "SELECT pg_drop_replication_slot('manual')").expect("the slot stayed on the former leader");

    let rejected = |stage: &Stage, reason: &str| {
        let run = stage.run(APPLY);
        assert!(run.code != 0 && format!("{}{}", run.out, run.err).contains(reason), "{run:?}");
    };
    stage.set("postgresql.slots", decoding("pgoutput"));
    rejected(stage, "with a different type, database or plugin");
    stage.set("postgresql.slots", Value::Null);
    stage.set("postgresql.parameters.wal_level", Value::Null);
    rejected(stage, "would not start");

    // Without its entry a slot stays on the leader. Only the copies of a logical slot stay too.
    stage.set("postgresql.parameters.wal_level", json!("logical"));
    stage.run(APPLY).exits(0);
    for node in NODES {
        let expected = if node == leader { "audit wal_copy" } else { "audit" };
        until("the cleanup", || (slots(stage, node)? == expected).then_some(()));
        until_true(stage, node, "SELECT count(*) = 0 FROM pg_replication_slots WHERE slot_name ~ '^quorate_'");
    }
    stage
        .sql_in("lab", leader, "SELECT pg_drop_replication_slot('audit'), pg_drop_replication_slot('wal_copy')")
        .expect("the slots");
    for node in NODES {
        until("the cleanup", || slots(stage, node)?.is_empty().then_some(()));
    }
}

/// A subscriber whose slot is not in the inventory misses no row in a switchover or a failover. A slot without a copy stops a switchover.
pub(crate) fn undeclared_slots(stage: &mut Stage) {
    Subscriber::declare(stage);
    stage.set("postgresql.slots", Value::Null);
    stage.run(APPLY).exits(0);
    let sql = |statement: &str| stage.sql_in("lab", stage.leader(), statement).expect(statement);
    let create = |name: &str| sql(&format!("SELECT pg_create_logical_replication_slot('{name}', 'pgoutput')"));
    sql("CREATE PUBLICATION written FOR TABLE ledger");
    create(SLOT);
    let (subscriber, writer) = (Subscriber::start(stage), stage.writer());
    let mark = writer.good();
    stage.wait_until_healthy();
    stage.run(&["switchover", "--yes"]).exits_with_any(&[0, 11]);
    stage.wait_until_healthy();
    isolate_leader(stage, true);
    assert_eq!(subscriber.missed(stage, &writer.since(mark).figures().acked), Vec::<u64>::new());

    // A new copy begins behind this position, which no client confirms.
    create("unread");
    let verified = stage.run(&["verify"]).exits(11).out;
    assert!(verified.contains(r#"{name: unread, database: "lab", plugin: "pgoutput"}"#), "{verified}");
    assert_eq!(stage.run(&["switchover", "--yes", "--json"]).exits(5).finding_ids(&["down"]), ["change.slot_sync"]);

    subscriber.sql(stage, &format!("DROP SUBSCRIPTION {SLOT}")).expect("a subscription");
    sql("SELECT pg_drop_replication_slot('unread')");
    for node in NODES {
        until("the cleanup", || slots(stage, node)?.is_empty().then_some(()));
    }
}

/// Replication clients that pause for longer than the standbys' timeout stay connected, and do not delay a switchover.
pub(crate) fn paused_clients(stage: &mut Stage) {
    stage.set("postgresql.parameters.wal_level", json!("logical"));
    stage.set("postgresql.roles.0.replication", json!(true));
    let mut hba = stage.get("postgresql.hba");
    hba.as_array_mut().expect("a list").push(json!("host replication lab samenet scram-sha-256"));
    stage.set("postgresql.hba", hba);
    stage.run(APPLY).exits(0);
    let leader = stage.leader();
    Run::of(&mut client(stage, "pg_recvlogical -d lab -S paused --create-slot")).exits(0);
    // The slot service ends the first connection of a client that is quicker.
    until_true(stage, leader, "SELECT failover FROM pg_replication_slots WHERE slot_name = 'paused'");
    // HAProxy closes its connections to a former leader, so one client connects directly.
    let direct = format!(
        "pg_recvlogical -n -h {} -p 5432 -d lab -S paused --start -s 1 -F 1 -f /dev/null",
        stage.address(leader)
    );
    let clients = [direct.as_str(), "pg_receivewal -n -D $(mktemp -d -p /var/tmp)"];
    let clients = clients.map(|script| background(stage, script));
    let connected = "SELECT count(*) = 2 FROM pg_stat_replication WHERE usename = 'lab' AND state = 'streaming'";
    until_true(stage, leader, connected);
    for replica in stage.standbys() {
        until("a copy of the slot", || (slots(stage, replica)? == "paused").then_some(()));
    }

    for client in &clients {
        client.signal("STOP");
    }
    let silent = "SELECT count(*) = 2 FROM pg_stat_replication WHERE usename = 'lab' AND coalesce(reply_time, backend_start) < now() - interval '20 s'";
    until_true(stage, leader, silent);
    let since = stage.root(leader, "date +%s");
    // The former leader gets no new copy of a slot whose client is paused.
    stage.run(&["switchover", "--yes"]).exits(11);
    // Without the script that ends their sessions, the shutdown would wait for `wal_sender_timeout`.
    let journal = stage.root(leader, &format!("journalctl -u patroni --since @{since} -o cat"));
    assert!(!journal.contains("due to replication timeout"), "{journal}");
    stage.sql_in("lab", stage.leader(), "SELECT pg_drop_replication_slot('paused')").expect("the slot has moved");
}
