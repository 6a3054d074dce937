//! Findings about replication slots, lag and replicas that cannot rejoin.

#![allow(clippy::unwrap_used, reason = "a fixture that does not fit has failed")]

use quorate::cluster::{Decoding, Identifier, ObjectName, ParameterValue, Slot};
use quorate::health::Level::{self, Degraded};
use quorate::plan::Operation;
use serde_json::{Value, json};

use super::findings::{ASYNC, LEADER, Lab, SYNC};

/// Gives a node's PostgreSQL these slots.
fn with_slots(lab: Lab, node: &str, slots: &Value) -> Lab {
    with_replication(lab, node, json!({"slots": slots}))
}

/// Replaces a node's `replication` row.
fn with_replication(lab: Lab, node: &str, mut fields: Value) -> Lab {
    fields["waits_for_wal"] = json!(false);
    fields["archive_lacks_wal"] = json!(false);
    with_row(lab, node, &json!(["replication", fields]))
}

fn with_row(lab: Lab, node: &str, row: &Value) -> Lab {
    let answer = format!("{}\n{row}", lab.raw[node]["postgresql"]["ok"].as_str().unwrap());
    lab.set(node, "/postgresql/ok", json!(answer))
}

fn logical(confirmed: u64) -> Value {
    json!({"database": "app", "plugin": "pgoutput", "active": false, "lost": false, "failover": true, "confirmed": confirmed, "retained": 0})
}

/// A cluster whose permanent slot `cdc` is on the given nodes. The leader's mirror is at the given position, and the slot at 100.
fn with_permanent_slot(nodes: &[&str], mirror: u64) -> Lab {
    let name = |text| Identifier::new(text).unwrap();
    let mut lab = Lab::healthy();
    let decoding = Some(Decoding { database: ObjectName::new("app").unwrap(), plugin: name("pgoutput") });
    lab.cluster.postgresql.slots = vec![Slot { name: name("cdc"), decoding }];
    nodes
        .iter()
        .fold(lab, |lab, node| with_slots(lab, node, &json!({"cdc": logical(100), "quorate_cdc": logical(mirror)})))
}

fn switchover_refusals(lab: &Lab) -> Vec<&'static str> {
    let state = quorate::verify::cluster_state(&lab.cluster, &lab.probes());
    Operation::Switchover(None).refusals(&lab.cluster, &state, &[]).iter().map(|finding| finding.id).collect()
}

#[test]
fn a_permanent_slot_must_be_on_every_candidate() {
    let complete = with_permanent_slot(&[LEADER, SYNC, ASYNC], 90);
    complete.finds(&[]);
    assert_eq!(switchover_refusals(&complete), [""; 0]);

    let incomplete = with_permanent_slot(&[LEADER, ASYNC], 90);
    incomplete.finds(&[("postgresql.slots", Degraded, "cdc is not synchronized to db02")]);
    assert_eq!(switchover_refusals(&incomplete), ["change.slot_sync"]);

    with_permanent_slot(&[], 0).finds(&[("postgresql.slots", Degraded, "cdc does not exist on the leader db01")]);
}

#[test]
fn a_slot_that_was_created_with_sql_needs_a_copy() {
    let on = |nodes: &[&str], key: &str| {
        let mut slot = logical(100);
        slot[key] = json!(true);
        let version = json!(["parameter", "server_version_num", "170012", "", "integer", "internal", "default"]);
        let lab = with_row(Lab::healthy(), LEADER, &version);
        nodes.iter().fold(lab, |lab, node| with_slots(lab, node, &json!({"debezium": slot})))
    };
    let copied = on(&[LEADER, SYNC, ASYNC], "active");
    copied.finds(&[]);
    assert_eq!(switchover_refusals(&copied), [""; 0]);
    on(&[LEADER, SYNC], "active").finds(&[("postgresql.slot_copy", Degraded, "debezium has no copy on db03")]);
    for key in ["failover", "two_phase"] {
        let lab = on(&[LEADER], key);
        lab.finds(&[("postgresql.slot_loss", Degraded, "debezium has no copy on db02")]);
        assert_eq!(switchover_refusals(&lab), ["change.slot_sync"]);
    }
}

#[test]
fn a_slot_that_is_behind_its_mirror_is_not_protected() {
    let lab = with_permanent_slot(&[LEADER, SYNC, ASYNC], 110);
    assert_eq!(switchover_refusals(&lab), ["change.slot_sync"]);
    lab.finds(&[("postgresql.slots", Degraded, "would lose changes that the client of the slot cdc has not read")]);
}

#[test]
fn a_copy_without_its_wal_is_not_ready_for_a_failover() {
    let with_oldest_wal = |oldest: u64| {
        let mut copy = logical(100);
        copy["restart"] = json!(50);
        let lab = with_permanent_slot(&[LEADER, ASYNC], 90);
        with_replication(lab, SYNC, json!({"slots": {"cdc": copy}, "oldest_wal": oldest}))
    };
    with_oldest_wal(50).finds(&[]);
    with_oldest_wal(51).finds(&[("postgresql.slot_wal", Degraded, "a failover to db02 would lose changes")]);
    assert_eq!(switchover_refusals(&with_oldest_wal(51)), ["change.slot_sync"]);
}

#[test]
fn slots_that_are_invalid_or_retain_much_wal_are_reported() {
    let physical = |lost: bool, retained: u64| {
        let slot = json!({"active": false, "lost": lost, "failover": false, "retained": retained, "headroom": 1 << 30});
        with_slots(Lab::healthy(), LEADER, &json!({"barman": slot}))
    };
    physical(false, 1 << 20).finds(&[]);
    physical(false, 2 << 30).finds(&[("postgresql.retention", Degraded, "barman on db01 retains 2048 MiB")]);
    physical(true, 0).finds(&[("postgresql.retention", Degraded, "barman on db01 is invalid")]);
}

/// An inactive physical slot whose `xmin` has the given age.
fn physical(horizon_age: Option<i64>) -> Value {
    json!({"active": false, "lost": false, "failover": false, "retained": 0, "horizon_age": horizon_age})
}

#[test]
fn a_failover_slot_must_wait_for_the_standbys_that_can_be_promoted() {
    let awaiting = |setting: &str, first: &str| {
        let member =
            |client| json!({"active": true, "lost": false, "failover": false, "retained": 0, "client": client});
        let slots = json!({"cdc": logical(100), "quorate_cdc": logical(90), SYNC: member(first), ASYNC: member("asynchronous")});
        let lab = with_slots(with_permanent_slot(&[SYNC, ASYNC], 90), LEADER, &slots);
        let row =
            json!(["parameter", "synchronized_standby_slots", setting, "", "string", "sighup", "configuration file"]);
        with_row(lab, LEADER, &row)
    };
    awaiting("db02", "synchronous").finds(&[]);
    awaiting("db02, db03", "asynchronous").finds(&[]);
    awaiting("", "synchronous").finds(&[("postgresql.slots", Degraded, "on db01 lacks db02,")]);
    awaiting("db03", "synchronous").finds(&[("postgresql.slots", Degraded, "on db01 lacks db02,")]);
    awaiting("db02", "asynchronous").finds(&[("postgresql.slots", Degraded, "on db01 lacks db03,")]);

    let mut chosen = awaiting("", "synchronous");
    let name = Identifier::new("synchronized_standby_slots").unwrap();
    chosen.cluster.postgresql.parameters.insert(name, ParameterValue::Text(String::new()));
    let finding = chosen.judged().into_iter().find(|finding| finding.id == "postgresql.slots").unwrap();
    assert!(finding.level == Level::Ok && finding.text.english().contains("wait for db02"), "{finding:?}");
}

#[test]
fn an_invalid_permanent_slot_is_not_ready_for_a_failover() {
    let mut lost = logical(100);
    lost["lost"] = json!(true);
    for slots in [json!({"cdc": lost, "quorate_cdc": lost}), json!({"quorate_cdc": lost})] {
        let lab = with_slots(with_permanent_slot(&[], 0), LEADER, &slots);
        lab.finds(&[("postgresql.retention", Degraded, "slot cdc on db01 is invalid")]);
        let findings = lab.judged();
        assert!(findings.iter().all(|finding| finding.id != "postgresql.slots"));
        assert!(findings.iter().any(|finding| finding.remedy.english().contains("IN ('cdc', 'quorate_cdc')")));
    }
}

#[test]
fn a_copy_that_nothing_advances_is_stranded() {
    let replica = |horizon_age, sender_host: Option<&str>| {
        let slots = json!({LEADER: physical(horizon_age), "manual": physical(Some(5))});
        with_replication(Lab::healthy(), ASYNC, json!({"slots": slots, "sender_host": sender_host}))
    };
    let leader = Some("192.168.13.45");
    let tagged = |lab: Lab| lab.set(ASYNC, "/patroni/ok/body/tags", json!({"nofailover": true}));
    let stranded = [("postgresql.stranded_slots", Degraded, "block VACUUM: db01")];
    replica(None, leader).finds(&[]);
    replica(Some(5), leader).finds(&stranded);
    tagged(replica(None, leader)).finds(&stranded);
    tagged(replica(Some(5), None)).finds(&[]);
    let packaged = replica(None, leader).set(ASYNC, "/patroni/ok/body/patroni/version", json!("3.0.2")).judged();
    let finding = packaged.iter().find(|finding| finding.id == "postgresql.stranded_slots").unwrap();
    assert!(finding.text.english().ends_with(": db01"), "{finding:?}");
}

#[test]
fn a_leader_with_nofailover_is_reported() {
    let lab = Lab::healthy().set(LEADER, "/patroni/ok/body/tags", json!({"nofailover": true}));
    lab.finds(&[("postgresql.retention", Degraded, "the leader db01 has the tag `nofailover`")]);
}

#[test]
fn an_old_horizon_is_reported_on_any_node() {
    for node in [LEADER, ASYNC] {
        let with_age = |age| with_slots(Lab::healthy(), node, &json!({"manual": physical(Some(age))}));
        with_age(9_000_000).finds(&[]);
        with_age(11_000_000).finds(&[("postgresql.retention", Degraded, "10 million transactions: manual")]);
    }
}

#[test]
fn a_client_that_has_skipped_changes_is_reported_once() {
    let recorded = |lab, node| with_replication(lab, node, json!({"slots": {}, "skipping_clients": ["orders"]}));
    let lab = [LEADER, SYNC, ASYNC].into_iter().fold(Lab::healthy(), recorded);
    lab.finds(&[("postgresql.skipped_changes", Degraded, "the client of the replication slot orders")]);
}

#[test]
fn a_stuck_slot_service_is_reported() {
    let with_age = |age: i64| with_replication(Lab::healthy(), SYNC, json!({"slots": {}, "slot_heartbeat_age": age}));
    with_age(5).finds(&[]);
    with_age(61).finds(&[("patroni.helpers", Degraded, "on db02 has been stuck or failing for 61 s")]);
}

#[test]
fn a_guard_that_cannot_be_executed_is_a_failure() {
    let with = |result| Lab::healthy().set(SYNC, "/unusable_guards", result);
    with(json!({"ok": {}})).finds(&[]);
    with(json!({"ok": {"/etc/patroni/site-guard.py": "Operation not permitted"}})).finds(&[(
        "patroni.guards",
        quorate::health::Level::Down,
        "on db02 cannot execute /etc/patroni/site-guard.py",
    )]);
    with(json!({"error": "no response"})).finds(&[("patroni.guards", Degraded, "could not test")]);
}

#[test]
fn a_lagging_replica_is_no_fault_of_haproxy() {
    let lab = Lab::healthy().set(LEADER, "/patroni/ok/body/xlog/location", json!(1_u64 << 32));
    let lab = lab.set(SYNC, "/patroni/ok/body/xlog/replayed_location", json!(1_u64 << 32));
    let lab = [LEADER, SYNC, ASYNC].into_iter().fold(lab, |lab, node| lab.routed(node, "replicas", ASYNC, "DOWN"));
    lab.finds(&[("patroni.lag", Degraded, "exceeds `haproxy.replica_max_lag`")]);
}
