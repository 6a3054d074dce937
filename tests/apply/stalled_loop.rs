//! Changes while Patroni's HA loop or etcd is slow. The REST API then reports values that the loop has not applied yet.

#![allow(clippy::unwrap_used, reason = "a test that can't be set up has failed")]

use quorate::apply::ApplyError;
use quorate::cluster::{Cluster, NodeName, Version};

use crate::fake::bench::{Bench, changed};
use crate::fake::{Fault, Shared, Sick};

/// Returns the node that is changed first.
fn first_node() -> NodeName {
    NodeName::new("db02").unwrap()
}

fn stall(world: Shared, seconds: f64) -> Shared {
    world.with(|world| world.members.get_mut(&first_node()).unwrap().stall = Some(seconds));
    world
}

/// Needs a restart of Patroni in maintenance mode.
fn change_version(cluster: &mut Cluster) {
    cluster.patroni.version = Some(Version::new(4, 1, 4));
}

/// Needs a reload of Patroni.
fn change_tags(cluster: &mut Cluster) {
    cluster.nodes.iter_mut().for_each(|node| node.tags.clonefrom = true);
}

fn with_long_cycles() -> Shared {
    let world = Bench::installed();
    assert_applies(|cluster| (cluster.timings.loop_wait, cluster.timings.ttl) = (240, 300), &world);
    world
}

#[track_caller]
fn assert_applies(change: fn(&mut Cluster), world: &Shared) {
    changed(change).run(world).outcome.unwrap();
    assert_eq!(world.with(|world| world.violations.clone()), [""; 0]);
}

#[test]
fn a_reload_reaches_the_next_node_only_after_the_loop_has_handled_it() {
    let world = stall(Bench::installed(), 20.0);
    assert_applies(change_tags, &world);
    let reloaded: Vec<f64> = world.machines().values().map(|host| host.units["patroni.service"].reloaded).collect();
    assert!(reloaded[0].min(reloaded[2]) - reloaded[1] >= 20.0, "{reloaded:?}");
}

#[test]
#[ignore = "polls through long simulated waits: `make test-full SHARD=offline`"]
fn the_waits_and_timers_allow_for_the_timings_that_the_cluster_runs_with() {
    for change in [change_version, change_tags] {
        assert_applies(change, &stall(with_long_cycles(), 200.0));
    }
}

#[test]
#[ignore = "polls through long simulated waits: `make test-full SHARD=offline`"]
fn maintenance_mode_outlasts_a_rollback_after_a_long_wait() {
    let world = stall(with_long_cycles(), 270.0);
    let sick =
        Sick { node: first_node(), unit: "patroni.service", needle: "patroni-4.1.4".to_owned(), stubborn: false };
    world.with(|world| world.sick.push(sick));
    let outcome = changed(change_version).run(&world).outcome;
    assert!(matches!(outcome, Err(ApplyError::RolledBack { .. })), "{outcome:?}");
    assert_eq!(world.with(|world| world.violations.clone()), [""; 0]);
}

#[test]
fn maintenance_mode_outlasts_the_rollback_of_a_leader_whose_turn_comes_late() {
    let [complete, killed] = [(); 2].map(|()| Bench::installed());
    for world in [&complete, &killed] {
        world.with(|world| world.restart_delay = 55.0);
    }
    assert_applies(change_version, &complete);
    let restart_of_leader = complete.ids(0).iter().rposition(|id| *id == "activate").unwrap();
    killed.with(|world| world.fault = Some((restart_of_leader + 1, Fault::Dead)));
    assert!(changed(change_version).run(&killed).outcome.is_err());
    killed.with(|world| {
        assert!(world.machines[world.leader.as_ref().unwrap()].undo.contains_key("patroni.service"));
        (0..120).for_each(|_| world.pass(5.0));
        assert_eq!(world.violations, [""; 0]);
        assert_eq!(world.dcs.get("pause"), None);
    });
}

#[test]
fn a_slow_etcd_does_not_prevent_maintenance_mode() {
    let world = Bench::installed();
    world.with(|world| world.etcd_delay = 4);
    assert_applies(change_version, &world);
}

#[test]
fn patroni_restarts_in_maintenance_mode_with_or_without_member_keys() {
    for has_custom_prefix in [false, true] {
        let world = stall(Bench::installed(), 15.0);
        world.with(|world| world.has_custom_prefix = has_custom_prefix);
        assert_applies(change_version, &world);
    }
}

#[test]
fn automatic_failover_is_enabled_again_if_a_member_does_not_enter_maintenance_mode() {
    let world = stall(Bench::installed(), 3600.0);
    let outcome = changed(change_version).run(&world).outcome;
    assert!(matches!(outcome, Err(ApplyError::HealthWait { .. })), "{outcome:?}");
    world.with(|world| {
        assert_eq!(world.dcs.get("pause"), None);
        assert!(world.machines.values().all(|host| host.pause.is_none()));
        assert_eq!(world.violations, [""; 0]);
    });
}

#[test]
fn expired_member_keys_do_not_confirm_maintenance_mode() {
    let world = Bench::installed();
    world.with(|world| world.members.values_mut().for_each(|member| member.stall = Some(45.0)));
    assert_applies(change_version, &world);
}

#[test]
fn automatic_failover_is_enabled_again_if_the_timers_cannot_be_renewed() {
    let [complete, failing] = [(); 2].map(|()| stall(Bench::installed(), 40.0));
    assert_applies(change_version, &complete);
    let renewal = complete.ids(0).iter().rposition(|id| *id == "mark-pause").unwrap();
    failing.with(|world| world.fault = Some((renewal, Fault::Code(1))));
    assert_eq!(changed(change_version).run(&failing).code(), 9);
    assert_eq!(failing.ids(renewal)[0], "mark-pause");
    failing.with(|world| assert_eq!(world.dcs.get("pause"), None));
}
