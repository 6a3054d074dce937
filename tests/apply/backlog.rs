//! A planned switchover with an archive backlog or a running backup.

#![allow(clippy::unwrap_used, reason = "a test that can't be set up has failed")]

use std::collections::BTreeSet;

use quorate::apply::ApplyError;
use quorate::cluster::Repository;
use quorate::observe::Event;
use quorate::plan::Operation;

use crate::common;
use crate::fake::bench::{Bench, Ran, changed, set};
use crate::fake::{ArchiveRows, Shared};

const SWITCHOVER: Operation = Operation::Switchover(None);

fn bench() -> Bench {
    changed(|cluster| cluster.backup = Some(common::backup(Repository::Folder("/mnt/backup".into()))))
}

fn world(rows: ArchiveRows) -> Shared {
    let world = Bench::installed();
    world.with(|world| world.archive = Some((world.clock, rows)));
    world
}

/// The rows of a leader that has a backup and this backlog.
fn waiting(segments: u64, oldest_seconds: u64) -> String {
    format!("backup|full|9000|\nwaiting|{segments}|{oldest_seconds}|16777216|0|0")
}

fn stuck(seconds: u64) -> String {
    waiting(100, 600 + seconds) + "\narchiver|true|000000010000000000000007"
}

/// Returns the number of switchovers, and the seconds since the rows were set.
fn result(world: &Shared) -> (u32, f64) {
    world.with(|world| (world.switchovers, world.clock - world.archive.unwrap().0))
}

#[track_caller]
fn refusal(ran: &Ran) -> &'static str {
    assert_eq!(ran.code(), 5, "{:?}", ran.outcome);
    let Err(ApplyError::Observe(error)) = &ran.outcome else { panic!("{:?}", ran.outcome) };
    error.findings()[0].id
}

fn reports(ran: &Ran) -> Vec<String> {
    let texts = ran.events.iter().filter_map(|event| match event {
        Event::Waiting { missing, .. } => Some(missing.first()?.english().to_owned()),
        _ => None,
    });
    texts.filter(|text| text.contains("waiting to be archived")).collect()
}

#[test]
fn a_switchover_waits_for_as_long_as_the_backlog_shrinks() {
    let world = world(|seconds| waiting(100_u64.saturating_sub(seconds / 3), 600 + seconds));
    let ran = bench().operate(&world, &SWITCHOVER);
    assert_eq!(ran.code(), 0, "{:?}", ran.outcome);
    let (switchovers, seconds) = result(&world);
    assert!(switchovers == 1 && seconds > 300.0, "{switchovers} after {seconds} s");
    assert!(
        reports(&ran)
            .iter()
            .any(|text| text.starts_with("50 WAL") || text.starts_with("51 WAL") || text.starts_with("52 WAL"))
    );
}

#[test]
fn a_backlog_that_does_not_shrink_refuses_before_any_change() {
    let mut restarting = bench();
    set(&mut restarting.cluster, "max_connections", 300);
    let runs: [&dyn Fn(&Shared) -> Ran; 3] = [
        &|world| bench().operate(world, &SWITCHOVER),
        &|world| bench().operate(world, &Operation::Restart(BTreeSet::new())),
        &|world| restarting.run(world),
    ];
    for run in runs {
        let world = world(stuck);
        let before = world.with(|world| world.seen.len());
        assert_eq!(refusal(&run(&world)), "change.archive");
        assert!(!world.ids(before).contains(&"lock"), "{:?}", world.ids(before));
        assert_eq!(result(&world).0, 0);
    }
    let growing: ArchiveRows = |seconds| waiting(100 + seconds, 20);
    let unknown: ArchiveRows = |_| "backup|full|9000|".to_owned();
    for rows in [growing, unknown] {
        assert_eq!(refusal(&bench().operate(&world(rows), &SWITCHOVER)), "change.archive");
    }
}

#[test]
fn a_healthy_archiver_under_load_causes_no_lasting_delay() {
    let duration = |rows: ArchiveRows| {
        let world = world(rows);
        world.with(|world| world.slowest_probe = 0.0);
        assert_eq!(bench().operate(&world, &SWITCHOVER).code(), 0);
        result(&world).1
    };
    let idle = duration(|_| waiting(0, 0));
    assert!(duration(|_| waiting(3, 2)) < idle + 0.5);
    // With a high write rate, only the segments from before the wait have to be archived, before the plan and before the switchover.
    assert!(duration(|_| waiting(40, 2)) < idle + 10.0);
    // The archiver fails until the first backup begins, and nothing could be restored without a backup.
    assert!(duration(|_| "archiver|true|01\nwaiting|100|600|16777216|0|0".to_owned()) < idle + 0.5);
}

#[test]
fn a_backlog_that_arises_during_a_restart_stops_it_before_the_switchover() {
    let world = world(|seconds| if seconds < 1 { waiting(0, 0) } else { stuck(seconds) });
    let ran = bench().operate(&world, &Operation::Restart(BTreeSet::new()));
    let Err(ApplyError::HealthWait { missing, .. }) = &ran.outcome else { panic!("{:?}", ran.outcome) };
    assert_eq!((missing[0].id, result(&world).0), ("change.archive", 0));
}

#[test]
fn each_check_can_be_ignored() {
    let long_backup: ArchiveRows = |_| waiting(0, 0) + "\nbackup|running|7200|db01";
    assert_eq!(refusal(&bench().operate(&world(long_backup), &SWITCHOVER)), "change.backup");
    for (id, rows) in [("change.archive", stuck as ArchiveRows), ("change.backup", long_backup)] {
        let (mut bench, world) = (bench(), world(rows));
        bench.ignored.insert(id.to_owned());
        let ran = bench.operate(&world, &SWITCHOVER);
        assert_eq!((ran.code(), result(&world).0, reports(&ran).len()), (0, 1, 0), "{id}: {:?}", ran.outcome);
    }
}

#[test]
fn the_plan_says_that_a_short_backup_restarts() {
    let (bench, world) = (bench(), world(|_| waiting(0, 0) + "\nbackup|running|20|db01"));
    let state = bench.preview(&world).unwrap().0.cluster_state;
    let effect = format!("{:?}", SWITCHOVER.actions(&bench.cluster, &state));
    assert!(effect.contains("restarts on the new leader"), "{effect}");
    assert_eq!(bench.operate(&world, &SWITCHOVER).code(), 0);
}
