//! The parts of a restore that run under the cluster lock.

#![allow(clippy::unwrap_used, reason = "a test that can't be set up has failed")]

use quorate::backup::{self, BackupError};
use quorate::host::Holder;
use quorate::host::journal::Record;
use quorate::observe::Operator;
use quorate::plan::Operation;

use crate::fake::bench::{Bench, operator};
use crate::fake::{Fault, Shared};

#[test]
fn the_first_backup_starts_after_the_final_verification() {
    let world = Bench::installed();
    let ran = Bench::new().operate(&world, &Operation::Restore("2026-12-01 05:03:00.000000+00".to_owned()));
    assert!(ran.outcome.unwrap().findings.is_empty());
    let ids = world.ids(0);
    let last = |id| ids.iter().rposition(|other| *other == id).unwrap();
    // The verification follows the end of the history entry.
    assert!(last("restore") < last("journal") && ids[last("journal")..last("backup")].contains(&"probe"), "{ids:?}");
    assert_eq!(ids.iter().filter(|id| **id == "backup").count(), 1);
}

fn forget(world: &Shared, is_locked: bool) -> Result<(), BackupError> {
    let operator = Operator { command: "restore --forget".to_owned(), ..operator("aki") };
    Bench::new().within(world, async |_| {
        let mut other = world.fleet();
        if is_locked {
            other.lock(&Holder::new("1", "ken", "ws2", "2026-12-01T05:03:00Z", "apply").unwrap()).await.unwrap();
        }
        let result = backup::forget(&operator, &mut world.fleet()).await;
        other.close().await;
        result
    })
}

/// Returns the exit code that every host has recorded for the last run, which must be `restore --forget`.
fn recorded_exit_codes(world: &Shared) -> Vec<i32> {
    let machines = world.machines().into_values();
    let codes = machines.map(|machine| match machine.journal.as_slice() {
        [.., Record::Begin { command, generation: None, .. }, Record::End { exit, .. }] if machine.lock.is_none() => {
            assert_eq!(command, "restore --forget");
            *exit
        }
        other => panic!("{other:?}"),
    });
    codes.collect()
}

#[test]
fn forget_deletes_only_under_the_lock_and_is_recorded() {
    let world = Bench::installed();
    assert_eq!(forget(&world, true).unwrap_err().exit_code(), 6);
    assert!(!world.ids(0).contains(&"backup"));

    world.with(|world| world.seen.clear());
    forget(&world, false).unwrap();
    let seen = world.with(|world| world.seen.clone());
    let deletions: Vec<_> = seen.iter().filter(|(_, command)| command.id == "backup").collect();
    assert!(deletions.len() == 3 && deletions.iter().all(|(_, command)| command.fence.is_some()));
    assert_eq!(recorded_exit_codes(&world), [0; 3]);

    let first_deletion = seen.iter().position(|(_, command)| command.id == "backup").unwrap();
    world.with(|world| world.fault = Some((seen.len() + first_deletion, Fault::Code(1))));
    assert_eq!(forget(&world, false).unwrap_err().exit_code(), 5);
    assert_eq!(recorded_exit_codes(&world), [5; 3]);
}
