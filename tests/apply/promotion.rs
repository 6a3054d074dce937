//! A switchover, a failover and a restart of the leader wait for as long as PostgreSQL is busy, and no longer.

#![allow(clippy::unwrap_used, reason = "a test that cannot be set up has failed")]

use quorate::cluster::{NodeName, Secret, SecretName};
use quorate::observe::Event;
use quorate::plan::Operation;

use crate::fake::bench::{Bench, Ran, changed, set};
use crate::fake::{Shared, Slow};

fn db02() -> NodeName {
    NodeName::new("db02").unwrap()
}

/// Runs an operation in which one stage takes `seconds`. Also returns how long quorate ran.
fn operate(world: &Shared, operation: &Operation, stage: Slow, seconds: f64) -> (Ran, f64) {
    let started = world.with(|world| {
        world.slow = Some((stage, seconds));
        world.clock
    });
    let ran = Bench::new().operate(world, operation);
    (ran, world.with(|world| world.clock) - started)
}

fn switchover(stage: Slow, seconds: f64) -> (Ran, f64) {
    operate(&Bench::installed(), &Operation::Switchover(Some(db02())), stage, seconds)
}

/// Checks that the run succeeded without a failed step, and that it reported the stage while it waited.
#[track_caller]
fn assert_awaited(ran: &Ran, stage: &str) {
    assert_eq!(ran.outcome.as_ref().unwrap().findings, []);
    assert!(!ran.events.iter().any(|event| matches!(event, Event::Failed { .. })), "a step failed");
    let reports_stage = |event: &Event| matches!(event, Event::Waiting { missing, .. } if missing.iter().any(|text| text.english().contains(stage)));
    assert!(ran.events.iter().any(reports_stage), "no progress message contains {stage:?}");
}

#[test]
fn a_switchover_waits_for_the_checkpoint_and_the_shutdown() {
    assert_awaited(&switchover(Slow::Checkpoint, 200.0).0, "db01 is preparing its shutdown");
    assert_awaited(&switchover(Slow::Shutdown, 1000.0).0, "shutting down on db01");
}

#[test]
#[ignore = "polls for a simulated hour: `make test-full SHARD=offline`"]
fn a_replay_is_awaited_for_as_long_as_it_advances() {
    assert_awaited(&switchover(Slow::Replay, 3800.0).0, "has not finished its recovery");
}

#[test]
#[ignore = "polls for a simulated hour: `make test-full SHARD=offline`"]
fn a_stalled_replay_times_out_after_an_hour() {
    let (ran, seconds) = switchover(Slow::StalledReplay, 86_400.0);
    assert_eq!(ran.code(), 9);
    assert!((3600.0..3800.0).contains(&seconds), "{seconds} s");
}

#[test]
fn a_switchover_times_out_soon_if_patroni_is_idle() {
    for (stage, reason) in
        [(Slow::Election, "no member reports a leader"), (Slow::Abandoned, "db01 is still the leader")]
    {
        let (ran, seconds) = switchover(stage, 86_400.0);
        assert_eq!(ran.code(), 9);
        assert!((60.0..120.0).contains(&seconds), "{stage:?}: {seconds} s");
        let error = ran.outcome.unwrap_err();
        assert!(error.findings().iter().any(|finding| finding.text.english().contains(reason)), "{error:?}");
    }
}

#[test]
fn a_switchover_reports_that_another_member_was_promoted() {
    let world = Bench::installed();
    world.with(|world| world.wins_election = Some("db03"));
    let error = Bench::new().operate(&world, &Operation::Switchover(Some(db02()))).outcome.unwrap_err();
    assert!(error.to_string().contains("db03 became the leader in the meantime, instead of db02"), "{error}");
}

#[test]
fn a_failover_waits_for_the_replay() {
    let world = Bench::installed();
    world.with(|world| world.lock_expired = 0.0..f64::INFINITY);
    let (ran, _) = operate(&world, &Operation::Failover(db02()), Slow::Replay, 400.0);
    assert_awaited(&ran, "has not finished its recovery");
}

#[test]
fn a_slow_shutdown_does_not_roll_back_the_parameters_of_a_leader_that_restarts_in_place() {
    let world = Bench::installed();
    world.with(|world| world.slow = Some((Slow::Shutdown, 600.0)));
    let ran = changed(|cluster| set(cluster, "max_connections", 50)).run(&world);
    assert_eq!((ran.code(), world.with(|world| world.leader_restarts)), (0, 1), "{:?}", ran.outcome);
}

#[test]
fn a_new_replication_password_waits_for_a_leader_in_crash_recovery() {
    let (mut bench, world) = (Bench::new(), Bench::installed());
    world.with(|world| {
        world.stop(&NodeName::new("db03").unwrap(), "patroni.service");
        world.leader_recovery = Some(300.0);
    });
    bench.secrets.insert(SecretName::Replication, Secret::new("another-password".to_owned()));
    let ran = bench.run(&world);
    assert_eq!((ran.code(), world.with(|world| world.leader_recovery)), (0, None), "{:?}", ran.outcome);
}
