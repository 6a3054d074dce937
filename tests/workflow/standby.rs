//! The workflows that promote or demote a standby cluster: the three commands of `site`, and the cutover of a migration.

use std::pin::Pin;
use std::time::SystemTime;

use quorate::cluster::{Cluster, NodeName};
use quorate::component::patroni::site::as_standby;
use quorate::host::{Answer, Call, Command, Fleet, Hold, Host, Output, Transport};
use quorate::observe::source::Source;
use quorate::plan::Operation;
use quorate::protocol::{Response, RestorePurpose};
use quorate::workflow::cutover::{Cutover, SourceConnector};
use quorate::workflow::site::{PromoteSite, RejoinSite, SiteSwitchover};

use super::interruption::{Scenario, as_earlier_release, assert_safe, next_command};
use super::{User, restore, unfinished};
use crate::common;
use crate::fake::bench::Bench;
use crate::fake::sweep::{Sweep, sweep};
use crate::fake::{Fault, SOURCE_CHECKPOINT, Shared, World};

fn standby(cluster: &Cluster) -> Shared {
    let world = Shared::that_can_follow(cluster);
    world.with(|world| world.dcs = as_standby(cluster, &world.dcs));
    world
}

/// Two sites, of which tokyo is active.
struct Sites {
    tokyo: Cluster,
    osaka: Cluster,
    /// The inventory of tokyo.
    bench: Bench,
    /// The hosts of tokyo, which lead to those of osaka.
    hosts: Shared,
}

impl Sites {
    fn new() -> Self {
        let mut tokyo = common::tokyo();
        let osaka = tokyo.site.as_mut().unwrap().other_cluster.as_mut().unwrap();
        // All fake hosts are in one subnet.
        osaka.nodes =
            (4..=6).map(|number| common::node(&format!("db0{number}"), &format!("192.168.13.5{number}"))).collect();
        let osaka = tokyo.seen_from_other_site().unwrap();
        let hosts = Shared::that_can_follow(&tokyo);
        hosts.link(&standby(&osaka));
        let mut bench = Bench::of(tokyo.clone());
        bench.hosts = Some(Box::new(osaka.with_both_sites()));
        Self { tokyo, osaka, bench, hosts }
    }
}

/// Returns whether tokyo and osaka have a primary.
fn primaries(world: &Shared) -> Vec<bool> {
    world.sites().iter().map(|site| site.with(|world| world.has_primary())).collect()
}

#[track_caller]
fn assert_ended(world: &Shared, expected: &[bool], case: &str) {
    assert_eq!(primaries(world), expected, "{case}");
    assert!(world.sites().iter().all(|site| unfinished(site).is_none()), "{case}");
    assert_safe(world, case);
}

fn an_interrupted_site_switchover_can_be_repeated_or_reversed(sweep: Sweep) {
    let Sites { tokyo, osaka, bench, hosts } = &Sites::new();
    let there = Scenario { bench, hosts, command: &|| SiteSwitchover::new(tokyo.clone(), osaka.clone()) };
    let back = Scenario { bench, hosts, command: &|| SiteSwitchover::new(osaka.clone(), tokyo.clone()) };
    there.interrupt_everywhere(sweep, |world, case| {
        if primaries(world) == [false; 2] {
            assert_eq!(next_command(world).as_deref(), Some("site switchover --to osaka"), "{case}");
        }
        let reversed = as_earlier_release(world, Some("switch"));
        assert_eq!(back.run(&reversed), Ok(()), "{case}");
        assert_ended(&reversed, &[true, false], case);
        assert_eq!(there.run(world), Ok(()), "{case}");
        assert_ended(world, &[false, true], case);
    });
}
sweep!(an_interrupted_site_switchover_can_be_repeated_or_reversed);

#[test]
fn each_refusal_during_a_site_switchover_names_the_command_that_restores_writes() {
    let Sites { tokyo, osaka, bench, hosts } = &Sites::new();
    let whole = hosts.copy();
    let user = User::new(&whole);
    user.run(bench, &mut SiteSwitchover::new(tokyo.clone(), osaka.clone())).unwrap();
    let killed_at = user.boundaries.take().iter().position(|stage| *stage == "catch-up").into();
    User { killed_at, ..User::new(hosts) }
        .run(bench, &mut SiteSwitchover::new(tokyo.clone(), osaka.clone()))
        .unwrap_err();

    let own = Bench::of(tokyo.clone());
    let node = NodeName::new("db03").unwrap();
    let operations = [Operation::Reinit(node.clone()), Operation::Remove([node].into())];
    let restore = User::new(hosts).run(&own, &mut restore::latest(RestorePurpose::Replace)).unwrap_err();
    let quorate::backup::BackupError::Hosts(restore) = restore else { panic!("{restore}") };
    for error in operations.iter().map(|operation| own.operate(hosts, operation).outcome.unwrap_err()).chain([*restore])
    {
        let first = &error.findings()[0];
        assert_eq!((error.exit_code(), first.id), (5, "change.workflow"), "{error}");
        assert!(first.remedy.english().contains("`quorate site switchover --to osaka`"), "{first:?}");
    }
    // A promotion needs not all hosts, so it is the way out after the loss of one.
    User::new(hosts).run(bench, &mut PromoteSite::new(tokyo.clone(), false)).unwrap();
    assert_ended(hosts, &[true, false], "promoted");
}

const CLOSE_PORTS: &str = "closing the client ports";

fn an_interrupted_promotion_can_be_repeated(sweep: Sweep) {
    let Sites { osaka, bench, hosts, .. } = &Sites::new();
    let promotion = Scenario { bench, hosts, command: &|| PromoteSite::new(osaka.clone(), false) };
    promotion.interrupt_everywhere(sweep, |world, case| {
        if primaries(world) == [false; 2] {
            assert_eq!(next_command(world).as_deref(), Some("site promote osaka"), "{case}");
        }
        // A proxy that cannot close its ports only causes a warning.
        let closed = if case.contains("Code(1)") && case.contains(CLOSE_PORTS) { 2 } else { 3 };
        for world in [&as_earlier_release(world, None), world] {
            assert_eq!(promotion.run(world), Ok(()), "{case}");
            assert_ended(world, &[false, true], case);
            assert_eq!(world.with(|world| [world.site.fenced.len(), world.site.closed.len()]), [3, closed], "{case}");
        }
    });
}
sweep!(an_interrupted_promotion_can_be_repeated);

#[test]
fn a_faulty_proxy_of_the_other_site_causes_a_warning_and_does_not_stop_a_promotion() {
    let Sites { osaka, bench, hosts, .. } = &Sites::new();
    let promote = |world: &Shared| {
        let user = User::new(world);
        user.run(bench, &mut PromoteSite::new(osaka.clone(), false)).unwrap();
        user.reports.get()
    };
    let whole = hosts.copy();
    let usual_reports = promote(&whole);
    let request = whole.with(|world| world.seen.iter().position(|(_, one)| one.step.english().contains(CLOSE_PORTS)));
    hosts.with(|world| world.fault = Some((request.unwrap(), Fault::Code(1))));
    assert_eq!(promote(hosts), usual_reports + 1);
    assert_ended(hosts, &[false, true], "a faulty proxy");
}

#[test]
fn a_promotion_keeps_the_record_of_a_reboot() {
    let Sites { osaka, bench, hosts, .. } = &Sites::new();
    let text =
        r#"{"version": 1, "name": "reboot", "stage": "reboot", "resume": "reboot", "cancel": "reboot --cancel"}"#;
    hosts.with(|world| world.workflows.records.insert(NodeName::new("db01").unwrap(), (world.clock, text.to_owned())));
    User::new(hosts).run(bench, &mut PromoteSite::new(osaka.clone(), false)).unwrap();
    assert_eq!((primaries(hosts), next_command(hosts).as_deref()), (vec![false, true], Some("reboot")));
}

fn an_interrupted_rejoin_can_be_repeated(sweep: Sweep) {
    let Sites { tokyo, osaka, bench, hosts } = &Sites::new();
    User::new(hosts).run(bench, &mut PromoteSite::new(osaka.clone(), false)).unwrap();
    hosts.sites().iter().for_each(|site| site.with(|world| world.seen.clear()));
    let rejoin =
        Scenario { bench: &Bench::of(tokyo.clone()), hosts, command: &|| RejoinSite::new(tokyo.clone(), true) };
    rejoin.interrupt_everywhere(sweep, |world, case| {
        for world in [&as_earlier_release(world, None), world] {
            assert_eq!(rejoin.run(world), Ok(()), "{case}");
            assert_ended(world, &[false, true], case);
            let follows =
                |world: &mut World| (world.is_standby() && world.site.fenced.is_empty(), world.site.kept_data);
            assert_eq!(world.with(follows), (true, Some(true)), "{case}");
            assert!(world.with(|world| world.site.closed.is_empty()), "{case}");
        }
    });
}
sweep!(an_interrupted_rejoin_can_be_repeated);

#[test]
fn a_site_rejoins_without_a_lost_host() {
    let Sites { tokyo, osaka, bench, hosts } = &Sites::new();
    User::new(hosts).run(bench, &mut PromoteSite::new(osaka.clone(), false)).unwrap();
    let lost = NodeName::new("db03").unwrap();
    hosts.with(|world| world.power(lost.as_str(), false));
    let (own, mut rejoin) = (Bench::of(tokyo.clone()), RejoinSite::new(tokyo.clone(), true));
    assert_eq!(User::new(hosts).run(&own, &mut rejoin).unwrap_err().exit_code(), 4);

    rejoin.skipped.insert(lost.clone());
    // The member's key shows that only quorate may be unable to reach the host.
    assert_eq!(User::new(hosts).run(&own, &mut rejoin).unwrap_err().findings()[0].id, "change.site");
    hosts.with(|world| world.members.get_mut(&lost).unwrap().stalled = -100.0..f64::INFINITY);
    User::new(hosts).run(&own, &mut rejoin).unwrap();
    assert_eq!(primaries(hosts), [false, true]);
    let state = hosts.with(|world| (world.is_standby(), world.site.fenced.clone(), world.site.kept_data));
    assert_eq!(state, (true, [lost].into(), Some(true)));
    assert_safe(hosts, "rejoined");
}

/// A server that was shut down cleanly.
struct StoppedSource;

impl Transport for StoppedSource {
    fn run<'a>(&'a self, _: &'a Command) -> Answer<'a> {
        let text = format!("systemd yes\nidentifier 1\nstate 1\ncheckpoint {SOURCE_CHECKPOINT}\ntimeline 00000001\n");
        Box::pin(async {
            Ok(Output { code: 0, stdout: text.into_bytes(), stderr: Vec::new(), began: SystemTime::now() })
        })
    }

    fn call<'a>(&'a self, _: &'a Call) -> Answer<'a, Response> {
        unreachable!("the source needs no node program")
    }

    fn hold<'a>(&'a self, _: &'a Command) -> Hold<'a> {
        unreachable!("the source is never locked")
    }

    fn close(self: Box<Self>) -> Pin<Box<dyn Future<Output = ()> + Send>> {
        Box::pin(async {})
    }
}

fn an_interrupted_cutover_can_be_repeated(sweep: Sweep) {
    let migrate = common::cluster_with("migrate: {source: [192.168.13.60], data_dir: /srv/old}").migrate;
    let cluster = Cluster { migrate, ..common::cluster(3) };
    let command = || {
        let connector: SourceConnector = Box::new(|cluster| {
            let host = Host::new(NodeName::new("old").unwrap(), Box::new(StoppedSource));
            Box::pin(async { Ok(Source::on(Fleet::new([host]), cluster)) })
        });
        Cutover::new(cluster.migrate.clone().unwrap(), connector, false, false)
    };
    let cutover = Scenario { bench: &Bench::of(cluster.clone()), hosts: &standby(&cluster), command: &command };
    cutover.interrupt_everywhere(sweep, |world, case| {
        for world in [&as_earlier_release(world, None), world] {
            assert_eq!(cutover.run(world), Ok(()), "{case}");
            assert_ended(world, &[true], case);
        }
    });
}
sweep!(an_interrupted_cutover_can_be_repeated);
