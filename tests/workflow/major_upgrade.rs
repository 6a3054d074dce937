//! The workflows of a major upgrade.

use quorate::cluster::{Identifier, PackageSource, ParameterValue};
use quorate::workflow::major_upgrade::{FinishUpgrade, UndoUpgrade, Upgrade};

use super::interruption::{Scenario, as_earlier_release, assert_safe, next_command};
use super::unfinished;
use crate::fake::bench::{Bench, changed};
use crate::fake::sweep::{Sweep, sweep};
use crate::fake::{Shared, VERSIONS};

/// Returns the inventory with the next version, and hosts with the old one.
fn raised() -> (Bench, Shared) {
    let [old, mut new] = VERSIONS.map(|version| {
        changed(|cluster| {
            (cluster.postgresql.version, cluster.postgresql.packages) = (Some(version), PackageSource::Pgdg);
        })
    });
    new.ignored.insert("upgrade.backup".to_owned());
    (new, old.install())
}

fn upgraded() -> (Bench, Shared) {
    let (bench, hosts) = raised();
    Scenario { bench: &bench, hosts: &hosts, command: &|| Upgrade::new(None) }.run(&hosts).unwrap();
    hosts.with(|world| world.seen.clear());
    (bench, hosts)
}

#[test]
fn a_parameter_that_only_the_new_version_has_is_no_pending_change() {
    let (_, hosts) = &raised();
    for (name, is_new) in
        [("work_mem", false), ("transaction_timeout", false), ("max_active_replication_origins", true)]
    {
        let mut bench = changed(|cluster| {
            (cluster.postgresql.version, cluster.postgresql.packages) = (Some(VERSIONS[1]), PackageSource::Pgdg);
            cluster.postgresql.parameters.insert(Identifier::new(name).unwrap(), ParameterValue::Integer(200));
        });
        bench.ignored.insert("upgrade.backup".to_owned());
        let result = Scenario { bench: &bench, hosts, command: &|| Upgrade::new(None) }.run(hosts);
        if is_new {
            assert_eq!(result, Ok(()));
            assert!(hosts.with(|world| world.upgrades.nodes.values().all(|node| node.new_parameters == [name])));
        } else {
            assert!(result.is_err_and(|(code, error)| code == 5 && error.contains("upgrade.pending")));
        }
    }
}

fn is_serving(world: &Shared) -> bool {
    world.with(|world| world.upgrades.nodes.is_empty() || world.upgrades.nodes.values().any(|node| !node.is_stopped))
}

/// Requires that all nodes run one version, and that no record is left.
#[track_caller]
fn assert_plain(world: &Shared, is_new: bool, case: &str) {
    let nodes = world.with(|world| world.upgrades.nodes.clone());
    let is_plain =
        nodes.values().all(|node| node.record.is_none() && !node.is_held && !node.is_stopped && node.is_new == is_new);
    assert!(is_plain && unfinished(world).is_none(), "{case}: {nodes:#?}");
    assert_safe(world, case);
}

fn an_interrupted_upgrade_can_be_repeated_or_undone(sweep: Sweep) {
    let (bench, hosts) = &raised();
    let upgrade = Scenario { bench, hosts, command: &|| Upgrade::new(None) };
    upgrade.interrupt_everywhere(sweep, |world, case| {
        if !is_serving(world) {
            assert_eq!(next_command(world).as_deref(), Some("upgrade --major"), "{case}");
        }
        let undone = as_earlier_release(world, Some("switch-version"));
        assert_eq!(Scenario { bench, hosts, command: &UndoUpgrade::default }.run(&undone), Ok(()), "{case}");
        assert_plain(&undone, false, case);

        for world in [&as_earlier_release(world, Some("switch-version")), world] {
            // A run that was interrupted too early is rolled back first.
            if let Err((code, error)) = upgrade.run(world) {
                assert_eq!(code, 10, "{case}: {error}");
                assert_plain(world, false, case);
                assert_eq!(upgrade.run(world), Ok(()), "{case}");
            }
            assert_eq!(next_command(world).as_deref(), Some("upgrade --major --finish"), "{case}");
            assert_eq!(Scenario { bench, hosts, command: &FinishUpgrade::default }.run(world), Ok(()), "{case}");
            assert_plain(world, true, case);
        }
    });
}
sweep!(an_interrupted_upgrade_can_be_repeated_or_undone);

fn an_interrupted_undo_can_be_repeated_or_reversed(sweep: Sweep) {
    let (bench, hosts) = &upgraded();
    let undo = Scenario { bench, hosts, command: &UndoUpgrade::default };
    undo.interrupt_everywhere(sweep, |world, case| {
        if !is_serving(world) {
            assert_eq!(next_command(world).as_deref(), Some("upgrade --major --undo"), "{case}");
        }
        // The upgrade returns to the new version unless the fallback node has been promoted.
        let (reversed, has_new_primary) = (world.copy(), world.with(|world| world.upgrades.has_new_primary()));
        if has_new_primary {
            assert_eq!(Scenario { bench, hosts, command: &|| Upgrade::new(None) }.run(&reversed), Ok(()), "{case}");
            assert_eq!(Scenario { bench, hosts, command: &FinishUpgrade::default }.run(&reversed), Ok(()), "{case}");
            assert_plain(&reversed, true, case);
        } else if world.with(|world| world.upgrades.nodes.values().any(|node| node.record.is_some())) {
            let refused = Scenario { bench, hosts, command: &|| Upgrade::new(None) }.run(&reversed).unwrap_err();
            assert!(refused.0 == 5 && refused.1.contains("--undo"), "{case}: {refused:?}");
        }
        assert_eq!(undo.run(world), Ok(()), "{case}");
        assert_plain(world, false, case);
    });
}
sweep!(an_interrupted_undo_can_be_repeated_or_reversed);

fn an_interrupted_finish_can_be_repeated(sweep: Sweep) {
    let (bench, hosts) = &upgraded();
    let finish = Scenario { bench, hosts, command: &FinishUpgrade::default };
    finish.interrupt_everywhere(sweep, |world, case| {
        assert_eq!(finish.run(world), Ok(()), "{case}");
        assert_plain(world, true, case);
    });
}
sweep!(an_interrupted_finish_can_be_repeated);

#[test]
fn the_pause_has_a_rebuild_only_if_a_collation_can_change() {
    for (is_safe, rebuilds) in [(false, 1), (true, 0)] {
        let (bench, hosts) = raised();
        hosts.with(|world| world.upgrades.has_only_safe_collations = is_safe);
        Scenario { bench: &bench, hosts: &hosts, command: &|| Upgrade::new(None) }.run(&hosts).unwrap();
        assert_eq!(hosts.with(|world| world.upgrades.rebuilds), rebuilds);
    }
}
