//! The order of pauses, drains and resumes around the restarts of PostgreSQL.

#![allow(clippy::unwrap_used, reason = "a test that cannot be set up has failed")]

use quorate::plan::Operation;

use crate::common;
use crate::fake::Shared;
use crate::fake::bench::{Bench, set};

fn pooled() -> (Bench, Shared) {
    let bench = Bench::of(common::cluster_with("pgbouncer: on"));
    let world = bench.install();
    (bench, world)
}

fn history(world: &Shared) -> Vec<String> {
    assert!(world.with(|world| world.poolers.paused.is_empty()));
    world.with(|world| world.poolers.history.clone())
}

#[test]
fn the_pools_are_paused_from_before_a_switchover_until_the_new_leader_serves() {
    let (bench, world) = pooled();
    assert_eq!(bench.operate(&world, &Operation::Switchover(None)).code(), 0);
    assert_eq!(
        history(&world),
        ["drain db01 under db01", "undrain db01 under db01", "pause under db01", "resume under db02"]
    );
}

#[test]
fn replicas_are_drained_and_a_leader_that_restarts_in_place_is_paused() {
    let (mut bench, world) = pooled();
    set(&mut bench.cluster, "max_connections", 120);
    bench.fill();
    assert_eq!(bench.run(&world).code(), 0);
    let events: Vec<String> = history(&world).iter().map(|event| event.replace(" under db01", "")).collect();
    let drained = ["drain db02", "undrain db02", "drain db03", "undrain db03"];
    assert_eq!(events, [["drain db01", "undrain db01", "pause", "resume"], drained].concat());
}

#[test]
fn a_proxy_that_cannot_pause_delays_the_switchover_and_at_last_prevents_it() {
    for (attempts, switches) in [(2, true), (99, false)] {
        let (bench, world) = pooled();
        world.with(|world| world.poolers.busy_attempts = attempts);
        let ran = bench.operate(&world, &Operation::Switchover(None));
        assert_eq!((ran.code() == 0, history(&world).contains(&"resume under db02".to_owned())), (switches, switches));
        assert_eq!(world.with(|world| world.leader.clone()).unwrap().as_str(), if switches { "db02" } else { "db01" });
    }
}

#[test]
fn pgbouncer_is_added_to_a_running_cluster_and_removed_again() {
    let (world, pooled) = (Bench::installed(), Bench::of(common::cluster_with("pgbouncer: on")));
    for (bench, action) in [(&pooled, "db01/pgbouncer-rw/start"), (&Bench::new(), "db01/pgbouncer-rw/stop")] {
        let ran = bench.run(&world);
        assert!(ran.code() == 0 && ran.done().contains(&action.to_owned()), "{:?}", ran.done());
        assert!(!ran.done().iter().any(|id| id.ends_with("restart")), "{:?}", ran.done());
        assert!(bench.plan(&world).unwrap().is_empty());
    }
}
