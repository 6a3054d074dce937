//! Restores of a cluster that has abandoned timelines or logical subscribers.

use serde_json::{Value, json};

use crate::change::backups::with_backups;
use crate::change::restores::finish_backup;
use crate::change::stage::{NODES, Stage};
use crate::change::table::APPLY;
use crate::change::workload::{SLOT, Subscriber, until_true};
use crate::harness::{Run, until};

const ORDERS: &str = "SELECT string_agg(id::text, ' ' ORDER BY id) FROM orders";

const CREATE_ORDERS: &str = "CREATE TABLE orders (id int PRIMARY KEY)";

#[track_caller]
fn sql(stage: &Stage, statement: &str) -> String {
    stage.sql_in("lab", stage.leader(), statement).unwrap_or_else(|| panic!("failed: {statement}"))
}

/// Returns the timeline of a primary.
#[track_caller]
fn timeline(stage: &Stage, node: &str) -> u32 {
    let segment = stage.sql(node, "SELECT pg_walfile_name(pg_current_wal_lsn())").expect("a primary");
    u32::from_str_radix(&segment[..8], 16).expect("a segment name")
}

fn rehearse(stage: &Stage, options: &[&str]) -> Run {
    stage.run(&[&["restore", "--latest", "--rehearse", "--database", "lab", "--show", ORDERS], options].concat())
}

/// The promoted standby leaves the highest timeline in the archive. The cluster, and its next backup, stay on a lower one.
#[test]
fn a_standby_was_promoted_by_hand() {
    let mut stage = Stage::copy("stray");
    let pause = stage.safety().pause();
    with_backups(&mut stage);
    stage.run(&["backup", "now"]).exits(0);
    sql(&stage, &format!("SET ROLE lab; {CREATE_ORDERS}; INSERT INTO orders VALUES (1)"));
    let leader = stage.leader();
    let own = timeline(&stage, leader);
    let [_, standby] = stage.standbys();

    stage.wait_for_replay();
    stage.run(&["pause"]).exits(0);
    stage.sql(standby, "SELECT pg_promote()").expect("a promotion");
    stage.sql_in("lab", standby, "SET synchronous_commit = local; INSERT INTO orders VALUES (99)").expect("a primary");
    let stray = timeline(&stage, standby);
    let segment = stage.sql(standby, "SELECT pg_walfile_name(pg_switch_wal())").expect("a primary");
    until_true(&stage, standby, &format!("SELECT last_archived_wal >= '{segment}' FROM pg_stat_archiver"));
    // The command may report the second primary, which Patroni then demotes and rewinds.
    stage.run(&["resume"]).exits_with_any(&[0, 11, 12]);
    stage.wait_until_healthy();
    assert_eq!((stage.leader(), timeline(&stage, leader)), (leader, own));
    sql(&stage, "INSERT INTO orders VALUES (2)");
    stage.run(&["backup", "now"]).exits(0);
    sql(&stage, "INSERT INTO orders VALUES (3)");

    let rehearsed = rehearse(&stage, &["--node", standby, "--json"]).exits(0);
    assert_eq!(rehearsed.shown(), "1 2 3");
    let restored = &rehearsed.records("restored")[0];
    assert_eq!((&restored["timeline"], &restored["other_timelines"]), (&json!(own), &json!([stray])));
    assert_eq!(rehearse(&stage, &["--timeline", &stray.to_string()]).exits(0).shown(), "1 99");
    let refused = rehearse(&stage, &["--timeline", "77"]).exits(5);
    assert!(refused.err.contains("timeline 77 is not in the WAL archive"), "{}", refused.err);
    rehearse(&stage, &["--timeline", "00000010"]).exits(2);

    // The replicas of the new cluster are restored from the same backup, across the timelines that the restore begins.
    stage.run(&["destroy", "--confirm", "lab"]).exits(0);
    stage.set("backup.replica_source", json!("repository"));
    stage.run(APPLY).exits(9);
    let restored = stage.run(&["restore", "--latest", "--yes"]).exits(0);
    assert!(restored.err.contains(&format!("recovery ended on timeline {own} ")), "{}", restored.err);
    for node in NODES {
        assert_eq!(stage.sql_in("lab", node, ORDERS).as_deref(), Some("1 2 3"), "{node}");
    }
    let history = format!("SELECT pg_read_file('pg_wal/{:08X}.history')", timeline(&stage, stage.leader()));
    let ancestors = sql(&stage, &history);
    assert!(timeline(&stage, stage.leader()) > stray, "{ancestors}");
    assert!(!ancestors.lines().any(|line| line.starts_with(&format!("{stray}\t"))), "{ancestors}");
    stage.run(APPLY).exits(0);
    drop(pause);
    stage.down();
}

/// Writes a row, and waits until the subscriber has it.
#[track_caller]
fn replicate(stage: &Stage, subscriber: &Subscriber, id: u32) {
    sql(stage, &format!("INSERT INTO orders VALUES ({id})"));
    let query = format!("SELECT id FROM orders WHERE id = {id}");
    until("the row on the subscriber", || subscriber.sql(stage, &query).filter(|row| !row.is_empty()));
}

/// Writes a row, and requires that the subscriber gets errors about its slot instead of moving past that row.
#[track_caller]
fn expect_blocked(stage: &Stage, subscriber: &Subscriber, id: u32) {
    let errors = || subscriber.log().matches(&format!("replication slot \"{SLOT}\"")).count();
    let before = errors();
    sql(stage, &format!("INSERT INTO orders VALUES ({id})"));
    let written = sql(stage, "SELECT pg_current_wal_flush_lsn()");
    let has_passed = format!(
        "SELECT count(*) FROM pg_replication_slots WHERE slot_name = '{SLOT}' AND confirmed_flush_lsn >= '{written}'"
    );
    // Each attempt to connect takes a second. The errors must outlast the cycles in which Patroni could create the slot again.
    until("errors on the subscriber", || {
        let rows = subscriber.sql(stage, ORDERS);
        assert_eq!(sql(stage, &has_passed), "0", "the subscriber has moved past row {id}, and has {rows:?}");
        (errors() >= before + 20).then_some(())
    });
    let verified = stage.run(&["verify"]).exits(11).out;
    assert!(verified.contains(&format!("slot {SLOT} on {} is invalid", stage.leader())), "{verified}");
    assert!(!verified.contains("ready for a failover"), "{verified}");
}

/// The subscriber has a position that the restored cluster has not reached yet.
#[test]
fn a_restore_stops_a_logical_subscriber() {
    let mut stage = Stage::copy("subscriber");
    let pause = stage.safety().pause();
    sql(&stage, &format!("SET ROLE lab; {CREATE_ORDERS}; CREATE PUBLICATION written"));
    Subscriber::declare(&mut stage);
    stage.short_loop();
    with_backups(&mut stage);
    let subscriber = Subscriber::start(&stage);
    sql(&stage, "ALTER PUBLICATION written ADD TABLE orders");
    let subscribe = format!("{CREATE_ORDERS}; ALTER SUBSCRIPTION {SLOT} REFRESH PUBLICATION WITH (copy_data = false)");
    subscriber.sql(&stage, &subscribe).expect("a subscription");
    stage.run(&["backup", "now"]).exits(0);
    let leader = stage.leader();
    let replica = NODES.into_iter().find(|node| *node != leader).expect("a replica");
    sql(&stage, "SELECT pg_create_logical_replication_slot('by_hand', 'pgoutput')");
    stage.sql(replica, "SELECT pg_create_physical_replication_slot('cascade')").expect("a replica");
    replicate(&stage, &subscriber, 1);
    let time = stage.root(leader, "date -u +%FT%T.%6NZ");
    for id in 10..22 {
        sql(&stage, &format!("INSERT INTO orders VALUES ({id}); SELECT pg_switch_wal()"));
    }
    replicate(&stage, &subscriber, 2);

    let restore = ["restore", "--time", &time, "--yes", "--json"];
    let restored = stage.run(&restore);
    assert_eq!(sql(&stage, ORDERS), "1", "{}", restored.err);
    expect_blocked(&stage, &subscriber, 3);
    let restored = restored.exits(11);
    let slots = restored.records("result")[0]["invalidated_slots"].as_array().expect("the slots").clone();
    let mut names: Vec<_> = slots.iter().map(|slot| (slot["name"].as_str(), slot["node"].as_str())).collect();
    names.sort_unstable();
    let expected = [("by_hand", leader), ("cascade", replica), (SLOT, leader)];
    assert_eq!(names, expected.map(|(name, node)| (Some(name), Some(node))));
    let announced = restored.out.split(r#""type":"action_started""#).next().unwrap_or_default();
    assert_eq!(announced.matches(r#""type":"invalidated_slot""#).count(), 3, "{}", restored.out);
    assert_eq!(restored.err.matches(&format!("in use by \"{SLOT}\" with role \"lab\"")).count(), 2, "{}", restored.err);

    // The subscriber has received nothing of the restored data, so it continues after an undo.
    finish_backup(&stage);
    stage.run(&["restore", "--undo", "--yes"]).exits(0);
    replicate(&stage, &subscriber, 4);

    // A second undo returns to the restored data. Neither that nor a new leader lets the subscriber continue.
    finish_backup(&stage);
    let restored = stage.run(&["restore", "--undo", "--yes", "--json"]).exits(11);
    assert_eq!(sql(&stage, ORDERS), "1 3");
    expect_blocked(&stage, &subscriber, 5);
    finish_backup(&stage);
    stage.run(&["restore", "--forget", "--yes"]).exits(0);
    stage.run(&["switchover", "--yes"]).exits(11);
    expect_blocked(&stage, &subscriber, 6);

    subscriber.sql(&stage, &format!("ALTER SUBSCRIPTION {SLOT} DISABLE")).expect("a subscription");
    stage.sql(leader, "SELECT pg_drop_replication_slot('by_hand')").expect("the former leader");
    let is_subscribed = |slot: &Value| slot["name"] == SLOT;
    let slot = restored.records("invalidated_slot").into_iter().find(is_subscribed).expect("the slot");
    let statement = slot["drop"].as_str().and_then(|command| command.split('"').nth(1)).expect("a statement");
    stage.run(&["psql", "--", "-c", statement]).exits(0);
    until_true(
        &stage,
        stage.leader(),
        &format!("SELECT wal_status <> 'lost' FROM pg_replication_slots WHERE slot_name = '{SLOT}'"),
    );
    stage.wait_until_healthy();
    let connection = subscriber.sql(&stage, "SELECT subconninfo FROM pg_subscription").expect("a subscription");
    let subscribe_again = format!(
        "ALTER SUBSCRIPTION {SLOT} SET (slot_name = NONE); DROP SUBSCRIPTION {SLOT}; TRUNCATE orders;
        CREATE SUBSCRIPTION {SLOT} CONNECTION '{}' PUBLICATION written WITH (create_slot = false)",
        connection.trim()
    );
    subscriber.sql(&stage, &subscribe_again).expect("a subscription");
    replicate(&stage, &subscriber, 7);
    assert_eq!(subscriber.sql(&stage, ORDERS).expect("a subscriber").trim(), "1 3 5 6 7");
    drop((subscriber, pause));
    stage.down();
}
