//! Switchovers in a cluster whose workload continues while the plan waits for approval.

#![allow(clippy::unwrap_used, reason = "a test that can't be set up has failed")]

use std::collections::BTreeSet;
use std::time::Duration;

use quorate::apply::ApplyError;
use quorate::cluster::{Durability, NodeName};
use quorate::plan::Operation;
use serde_json::{Value, json};

use crate::common;
use crate::fake::Replication::{Current, Lagging};
use crate::fake::bench::{Bench, Ran, changed, set};
use crate::fake::{Reads, Shared, StaleReplica};

/// Long enough that quorate plans again after the approval.
const APPROVAL: Duration = Duration::from_secs(6);

fn name(name: &str) -> NodeName {
    NodeName::new(name).unwrap()
}

#[track_caller]
fn assert_out_of_date(ran: &Ran, world: &Shared) {
    assert!(matches!(ran.outcome, Err(ApplyError::Stale(_))), "{:?}", ran.outcome);
    assert_eq!(world.with(|world| world.switchovers), 0);
}

#[test]
fn the_approved_standby_is_promoted_although_another_one_has_overtaken_it() {
    let mut cluster = common::cluster(3);
    cluster.durability = Durability::Async;
    let mut bench = Bench::of(cluster);
    let installed = bench.install();
    bench.ignored.insert("change.lag".to_owned());
    let (current, lagging) = ((Current, Reads::OtherClients), (Lagging, Reads::Excluded));
    for approval in [APPROVAL, Duration::ZERO] {
        let world = Shared::of(installed.with(|world| world.clone()));
        world.with(|world| {
            world.thought = approval;
            world.stale = vec![
                StaleReplica { node: name("db02"), before: lagging, after: current },
                StaleReplica { node: name("db03"), before: current, after: lagging },
            ];
        });
        let ran = bench.operate(&world, &Operation::Switchover(None));
        assert!(ran.outcome.is_ok(), "{:?}", ran.outcome);
        assert_eq!(world.with(|world| world.leader.clone()), Some(name("db03")), "{approval:?}");
    }
}

#[test]
fn the_plan_is_out_of_date_if_the_approved_standby_is_no_longer_synchronous() {
    let bench = Bench::with_named_standby();
    let world = bench.install();
    let outcome = bench.within(&world, async |context| {
        let (mut fleet, events) = (world.fleet(), quorate::observe::Events::channel().0);
        let approve = async |_: &_| {
            tokio::time::sleep(APPROVAL).await;
            let former = world.with(|world| world.sync.replace(name("db03")));
            assert_eq!(former, Some(name("db02")));
            Ok(())
        };
        Box::pin(quorate::apply::operate(context, &mut fleet, &events, &Operation::Switchover(None), approve)).await
    });
    assert_out_of_date(&Ran { outcome, events: Vec::new(), planned: Vec::new() }, &world);
}

fn unlogged_tables(names: &[&str]) -> Vec<Value> {
    let contents = json!({"extensions": {}, "libraries": [], "unlogged": names, "unlogged_count": names.len()});
    vec![json!(["connectable", "73686f70"]), json!(["contents", "shop", contents])]
}

fn local_slots(names: &[&str]) -> Vec<Value> {
    let slot = json!({"active": true, "lost": false, "failover": false, "retained": 0});
    let slots: serde_json::Map<_, _> = names.iter().map(|name| ((*name).to_owned(), slot.clone())).collect();
    vec![json!(["replication", {"slots": slots, "waits_for_wal": false, "archive_lacks_wal": false}])]
}

/// Runs `switchover`, `restart` and `apply`. The slots or tables that they would lose change during the approval.
fn with_losses(before: &[&str], after: &[&str], check: impl Fn(&Ran, &Shared)) {
    for rows in [unlogged_tables, local_slots] {
        for operation in [Some(Operation::Switchover(None)), Some(Operation::Restart(BTreeSet::new())), None] {
            let world = Bench::installed();
            world.with(|world| {
                world.thought = APPROVAL;
                world.leader_rows = [rows(before), rows(after)];
            });
            let ran = match operation {
                Some(operation) => Bench::new().operate(&world, &operation),
                None => changed(|cluster| set(cluster, "max_connections", 321)).run(&world),
            };
            check(&ran, &world);
        }
    }
}

#[test]
fn a_switchover_that_loses_less_than_was_approved_continues() {
    for after in [&["queue"][..], &[]] {
        with_losses(&["import", "queue"], after, |ran, world| {
            assert!(ran.outcome.is_ok(), "{after:?}: {:?}", ran.outcome);
            assert_eq!(world.with(|world| world.switchovers), 1);
        });
    }
}

#[test]
fn the_plan_is_out_of_date_if_the_switchover_loses_something_else() {
    for before in [&["import"][..], &[]] {
        with_losses(before, &["queue"], assert_out_of_date);
    }
}
