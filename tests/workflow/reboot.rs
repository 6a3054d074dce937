//! The workflow of a rolling reboot.

use quorate::cluster::NodeName;
use quorate::plan::RebootRequest;
use quorate::protocol::RestorePurpose;
use quorate::workflow::reboot::{CancelReboot, Reboot};
use quorate::workflow::restore::CancelRestore;

use super::{User, kill_at_each_stage, restore, unfinished};
use crate::fake::Shared;
use crate::fake::bench::Bench;
use crate::fake::sweep::{Sweep, sweep};

const NODES: [&str; 3] = ["db01", "db02", "db03"];

fn reboot_all() -> Reboot {
    let nodes = NODES.map(|name| NodeName::new(name).unwrap()).into();
    Reboot::new(RebootRequest { nodes, update: false, timeout_seconds: 600 }, "reboot")
}

fn rebooted(world: &Shared) -> Vec<String> {
    let mut names: Vec<String> = world.with(|world| world.workflows.reboots.iter().map(ToString::to_string).collect());
    names.sort();
    names
}

fn a_killed_reboot_continues_and_reboots_each_host_once(sweep: Sweep) {
    kill_at_each_stage(sweep, reboot_all, |world, case| {
        assert!(rebooted(world).is_empty() || unfinished(world).is_some(), "{case}");
        User::new(world).run(&Bench::new(), &mut reboot_all()).unwrap_or_else(|error| panic!("{case}: {error}"));
        assert_eq!(rebooted(world), NODES, "{case}");
    });
}
sweep!(a_killed_reboot_continues_and_reboots_each_host_once);

/// Returns hosts with the record of an earlier release, which has rebooted db02.
fn with_earlier_record() -> Shared {
    let world = Bench::installed();
    let text = r#"{"nodes":["db01","db02","db03"],"update":false,"boots":[["db02","another boot id"]]}"#;
    world.with(|world| world.workflows.records.insert(NodeName::new("db03").unwrap(), (world.clock, text.to_owned())));
    world
}

#[test]
fn the_reboot_of_an_earlier_release_is_continued() {
    let world = with_earlier_record();
    User::new(&world).run(&Bench::new(), &mut reboot_all()).unwrap();
    assert_eq!(rebooted(&world), ["db01", "db03"]);
    assert_eq!(unfinished(&world), None);
}

#[test]
fn an_unfinished_reboot_refuses_a_restore_until_it_is_canceled() {
    let (bench, world) = (Bench::new(), with_earlier_record());
    let error = User::new(&world).run(&bench, &mut restore::latest(RestorePurpose::Replace)).unwrap_err();
    let quorate::backup::BackupError::Hosts(error) = error else { panic!("{error}") };
    let hint = error.findings()[0].remedy.english().to_owned();
    assert!(hint.contains("`quorate reboot db01 db02 db03`") && hint.contains("`quorate reboot --cancel`"), "{hint}");
    assert_eq!(error.exit_code(), 5);

    // These two neither conflict with the reboot nor end it.
    User::new(&world).run(&bench, &mut restore::latest(RestorePurpose::Rehearsal)).unwrap();
    User::new(&world).run(&bench, &mut CancelRestore::default()).unwrap();
    let mut cancel = CancelReboot::default();
    User::new(&world).run(&bench, &mut cancel).unwrap();
    assert!(cancel.was_unfinished);
    User::new(&world).run(&bench, &mut restore::latest(RestorePurpose::Replace)).unwrap();
}

#[test]
fn a_declined_reboot_leaves_the_record_as_it_was() {
    for (world, has_record) in [(Bench::installed(), false), (with_earlier_record(), true)] {
        assert!(User { declines: true, ..User::new(&world) }.run(&Bench::new(), &mut reboot_all()).is_err());
        assert_eq!(unfinished(&world).is_some(), has_record);
    }
}

#[test]
fn a_reboot_uses_the_running_patroni_if_the_target_version_is_not_installed() {
    let mut earlier = Bench::with_named_standby();
    earlier.cluster.ask_for(quorate::cluster::Daemon::Patroni, quorate::cluster::Version::new(4, 1, 5));
    earlier.fill();
    let world = earlier.install();
    User::new(&world).run(&Bench::with_named_standby(), &mut reboot_all()).unwrap();
    assert_eq!(rebooted(&world), NODES);
}
