//! Findings about replication slots, lag and replicas that cannot rejoin.

#![allow(clippy::unwrap_used, reason = "a fixture that does not fit has failed")]

use quorate::cluster::{Decoding, Identifier, ObjectName, Slot};
use quorate::health::Level::Degraded;
use quorate::plan::Operation;
use serde_json::{Value, json};

use super::findings::{ASYNC, LEADER, Lab, SYNC};

/// Gives a node's PostgreSQL these slots.
fn with_slots(lab: Lab, node: &str, slots: &Value) -> Lab {
    let row = json!(["replication", {"slots": slots, "waits_for_wal": false, "archive_lacks_wal": false}]);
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
fn a_slot_that_is_behind_its_mirror_is_not_protected() {
    assert_eq!(switchover_refusals(&with_permanent_slot(&[LEADER, SYNC, ASYNC], 110)), ["change.slot_sync"]);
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

#[test]
fn a_lagging_replica_is_no_fault_of_haproxy() {
    let lab = Lab::healthy().set(LEADER, "/patroni/ok/body/xlog/location", json!(1_u64 << 32));
    let lab = lab.set(SYNC, "/patroni/ok/body/xlog/replayed_location", json!(1_u64 << 32));
    let lab = [LEADER, SYNC, ASYNC].into_iter().fold(lab, |lab, node| lab.routed(node, "replicas", ASYNC, "DOWN"));
    lab.finds(&[("patroni.lag", Degraded, "exceeds `haproxy.replica_max_lag`")]);
}
