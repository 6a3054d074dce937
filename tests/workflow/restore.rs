//! The workflow of a restore: its interruptions, and the parts that run under the cluster lock.

use quorate::backup::BackupError;
use quorate::host::Holder;
use quorate::host::journal::Record;
use quorate::observe::Events;
use quorate::protocol::{RestorePurpose, RestoreStep, TaskRequest};
use quorate::workflow::restore::{CancelRestore, Canceled, Checks, ForgetRestore, Restore, RestoreRequest, Target};
use quorate::workflow::{Driver, RunState};
use serde_json::json;

use super::{User, kill_at_each_stage, unfinished};
use crate::fake::bench::Bench;
use crate::fake::distinct::States;
use crate::fake::sweep::{Sweep, sweep};
use crate::fake::{Data, Fault, RestoreNode, Shared, asks, task_of};

fn workflow(target: Target, purpose: RestorePurpose) -> Restore {
    let request = RestoreRequest { target, timeline: None, resolution: None, purpose, node: None, accepts_loss: false };
    Restore::new(request, Checks::default(), "restore --latest", true)
}

pub(super) fn latest(purpose: RestorePurpose) -> Restore {
    workflow(Target::Latest, purpose)
}

/// Returns whether `quorate restore --latest --yes` succeeds.
fn restore(bench: &Bench, world: &Shared, purpose: RestorePurpose) -> bool {
    User::new(world).run(bench, &mut latest(purpose)).is_ok()
}

fn cancel(bench: &Bench, world: &Shared) -> Result<Canceled, BackupError> {
    let mut cancel = CancelRestore::default();
    User::new(world).run(bench, &mut cancel).map(|_| cancel.canceled)
}

fn nodes(world: &Shared) -> Vec<RestoreNode> {
    world.with(|world| world.restores.values().cloned().collect())
}

/// Returns the data that the cluster runs on. Every Patroni must be running, and no copy may be left.
#[track_caller]
fn served(world: &Shared, case: &str) -> Data {
    let nodes = nodes(world);
    assert_eq!(world.with(|world| world.violations.clone()), Vec::<String>::new(), "{case}");
    assert!(nodes.iter().all(|node| !node.is_stopped && !node.is_held && node.copy.is_none()), "{case}: {nodes:#?}");
    nodes.iter().find_map(|node| node.data).unwrap()
}

/// Interrupts a restore at each of its requests, and then both cancels and repeats it.
fn interrupt_everywhere(sweep: Sweep, purpose: RestorePurpose, faults: &[Fault]) {
    let (bench, whole) = (Bench::new(), Bench::installed());
    assert!(restore(&bench, &whole, purpose));
    assert_eq!(served(&whole, "uninterrupted"), Data::Restored);
    let requests = whole.with(|world| world.seen.clone());
    let points: Vec<_> = requests.iter().enumerate().filter(|(_, (_, command))| !asks(command.id)).collect();
    assert!(points.len() > 40, "{}", points.len());
    let mut states = States::default();
    for (number, (node, command)) in sweep.select(points) {
        for fault in faults {
            let case = format!("{fault:?} at request {number} on {node}: {}", command.step.english());
            let world = Bench::installed();
            world.with(|world| world.fault = Some((number, *fault)));
            restore(&bench, &world, purpose);
            if states.is_new(&world) {
                cancel_and_repeat(&bench, &world, purpose, &case);
            }
        }
    }
}

/// Checks that an interrupted restore can be canceled, and that the same command finishes it.
fn cancel_and_repeat(bench: &Bench, world: &Shared, purpose: RestorePurpose, case: &str) {
    let is_replaced = nodes(world).iter().any(|node| node.data == Some(Data::Restored));
    if purpose == RestorePurpose::Replace {
        assert!(nodes(world).iter().all(|node| !node.is_stopped), "{case}: the cluster stays down");
    }

    let canceled = Shared::of(world.with(|world| world.clone()));
    match cancel(bench, &canceled) {
        Ok(_) => {
            assert_eq!(served(&canceled, case) == Data::Restored, is_replaced, "{case}");
            assert_eq!(unfinished(&canceled), None, "{case}");
        }
        Err(BackupError::OnlyCopy) => assert!(nodes(&canceled).iter().any(|node| node.copy.is_some()), "{case}"),
        Err(error) => panic!("{case}: {error}"),
    }

    if is_replaced {
        // Repeating the command could replace the data again.
        assert_eq!(unfinished(world).and_then(|found| found.record.resume), None, "{case}");
    } else {
        // If only some replicas were held, quorate asks for `--cancel` first.
        let state = nodes(world);
        if state.iter().any(|node| node.is_held) && !state.iter().any(|node| node.is_held && node.copy.is_some()) {
            cancel(bench, world).unwrap();
        }
        assert!(restore(bench, world, purpose), "{case}: {:#?}", nodes(world));
        assert_eq!(served(world, case), Data::Restored, "{case}");
        assert!(nodes(world).iter().map(|node| node.downloads).sum::<u32>() <= 1, "{case}: work was lost");
    }
    let can_undo = nodes(world).iter().any(|node| node.data.is_some() && node.previous == Some(Data::Original));
    assert_eq!(can_undo, purpose == RestorePurpose::Replace, "{case}");
}

fn a_restore_survives_a_kill_at_each_stage(sweep: Sweep) {
    let bench = Bench::new();
    for purpose in [RestorePurpose::Replace, RestorePurpose::InPlace] {
        kill_at_each_stage(
            sweep,
            || latest(purpose),
            |world, case| {
                let has_work = nodes(world).iter().any(|node| node.is_held || node.copy.is_some());
                assert!(!has_work || unfinished(world).is_some(), "{case}");
                cancel_and_repeat(&bench, world, purpose, case);
                if unfinished(world).is_some() {
                    cancel(&bench, world).unwrap();
                }
            },
        );
    }
}
sweep!(a_restore_survives_a_kill_at_each_stage);

#[test]
fn a_declined_restore_leaves_no_copy_and_no_record() {
    let world = Bench::installed();
    assert!(
        User { declines: true, ..User::new(&world) }.run(&Bench::new(), &mut latest(RestorePurpose::Replace)).is_err()
    );
    assert_eq!((served(&world, "declined"), unfinished(&world)), (Data::Original, None));
}

fn a_killed_restore_can_be_repeated_or_canceled(sweep: Sweep) {
    interrupt_everywhere(sweep, RestorePurpose::Replace, &[Fault::Dead]);
}
sweep!(a_killed_restore_can_be_repeated_or_canceled);

fn a_killed_restore_in_place_can_be_repeated_or_canceled(sweep: Sweep) {
    interrupt_everywhere(sweep, RestorePurpose::InPlace, &[Fault::Dead]);
}
sweep!(a_killed_restore_in_place_can_be_repeated_or_canceled);

fn a_restore_survives_a_failure_of_each_request(sweep: Sweep) {
    for purpose in [RestorePurpose::Replace, RestorePurpose::InPlace] {
        interrupt_everywhere(sweep, purpose, &[Fault::LostAfter, Fault::Code(1)]);
    }
}
sweep!(a_restore_survives_a_failure_of_each_request);

#[test]
fn the_first_backup_starts_after_the_final_verification() {
    let world = Bench::installed();
    let bench = crate::fake::bench::changed(|cluster| {
        cluster.backup = crate::common::with_backup("repository: /mnt/backup").backup;
    });
    assert!(restore(&bench, &world, RestorePurpose::Replace));
    let ids = world.ids(0);
    let last = |id| ids.iter().rposition(|other| *other == id).unwrap();
    // The verification follows the end of the history entry.
    assert!(ids[last("journal")..last("backup")].contains(&"probe"), "{ids:?}");
    assert_eq!(ids.iter().filter(|id| **id == "backup").count(), 1);
}

fn is_deletion(command: &quorate::host::Command) -> bool {
    task_of(command) == Some(TaskRequest::Restore(RestoreStep::Forget))
}

fn forget(world: &Shared, is_locked: bool) -> Result<(), BackupError> {
    let mut bench = Bench::new();
    "restore --forget".clone_into(&mut bench.operator.command);
    bench.within(world, async |context| {
        let (mut other, mut forget, (events, _received)) = (world.fleet(), ForgetRestore::default(), Events::channel());
        if is_locked {
            other.lock(&Holder::new("1", "ken", "ws2", "2026-12-01T05:03:00Z", "apply").unwrap()).await.unwrap();
        }
        let result =
            Driver::new(context.cluster, context.operator, None, &events, &User::new(world), &RunState::default())
                .run(&mut forget)
                .await;
        other.close().await;
        result.map(|_| assert_eq!(forget.deleted, [], "these hosts have nothing to delete"))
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
    assert!(!world.ids(0).contains(&"task"));

    world.with(|world| world.seen.clear());
    forget(&world, false).unwrap();
    let seen = world.with(|world| world.seen.clone());
    let deletions: Vec<_> = seen.iter().filter(|(_, command)| is_deletion(command)).collect();
    assert!(deletions.len() == 3 && deletions.iter().all(|(_, command)| command.fence.is_some()));
    assert_eq!(recorded_exit_codes(&world), [0; 3]);

    let first_deletion = seen.iter().position(|(_, command)| is_deletion(command)).unwrap();
    world.with(|world| world.fault = Some((seen.len() + first_deletion, Fault::Code(1))));
    assert_eq!(forget(&world, false).unwrap_err().exit_code(), 5);
    assert_eq!(recorded_exit_codes(&world), [5; 3]);
}

#[test]
fn a_host_that_cannot_list_its_data_is_not_taken_for_empty() {
    let (bench, world) = (Bench::new(), Bench::installed());
    world.with(|world| world.timeouts.extend([("set_aside", 0.0)]));
    let undo = User::new(&world).run(&bench, &mut workflow(Target::Undo, RestorePurpose::Replace)).unwrap_err();
    for error in [undo, forget(&world, false).unwrap_err(), cancel(&bench, &world).unwrap_err()] {
        assert!(matches!(error, BackupError::UnknownData(..)), "{error}");
    }
}

#[test]
fn a_restore_uses_only_the_database_nodes_and_one_voter() {
    for purpose in [RestorePurpose::Replace, RestorePurpose::InPlace] {
        let bench = Bench::of(crate::common::shaped(crate::common::DEDICATED, "vip: none"));
        let world = bench.install();
        let succeeded = restore(&bench, &world, purpose);
        assert_eq!(world.with(|world| world.violations.clone()), Vec::<String>::new());
        assert!(succeeded && nodes(&world)[0].data == Some(Data::Restored), "{purpose:?}");
        assert_eq!(cancel(&bench, &world).unwrap(), Canceled::Nothing);
    }
}

#[test]
fn a_restore_names_the_slots_of_clients_on_every_node() {
    let (mut bench, world) = (Bench::new(), Bench::installed());
    let declared =
        "vip: none\npostgresql: {parameters: {wal_level: logical}, slots: [{name: orders, database: postgres}]}";
    bench.cluster.postgresql.slots =
        crate::common::shaped(&["postgresql, etcd, haproxy"; 3], declared).postgresql.slots;
    let slot = |name: &str, database: Option<&str>| json!({"name": name, "database": database});
    world.with(|world| {
        for (node, own) in world.restores.values_mut().zip([Some("postgres"), None]) {
            let logical = ["orders", "quorate_orders"].map(|name| slot(name, Some("postgres")));
            node.slots = [slot("db03", None), slot(own.map_or("cascade", |_| "by_hand"), own)].into();
            node.slots.extend(logical);
        }
    });
    let mut restore = latest(RestorePurpose::Replace);
    assert!(User { declines: true, ..User::new(&world) }.run(&bench, &mut restore).is_err());
    let found: Vec<_> = restore
        .slots
        .iter()
        .map(|found| {
            let dropped = found.drop_statement.as_ref().and_then(|statement| statement.split(" IN ").nth(1));
            (found.node.as_str(), found.slot.name.as_str(), found.is_permanent, dropped)
        })
        .collect();
    let expected = [
        ("db01", "by_hand", false, Some("('by_hand')")),
        ("db01", "orders", true, Some("('orders', 'quorate_orders')")),
        ("db02", "cascade", false, None),
    ];
    assert_eq!(found, expected);
}

#[test]
#[ignore = "restores real servers for minutes: `make test-full SHARD=offline`"]
fn the_node_program_restores_a_cluster_with_a_past() {
    let mut python = std::process::Command::new("python3");
    let output =
        python.args(["-B", "-m", "unittest", "tests.long_restore_sequences"]).current_dir("node").output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
}
