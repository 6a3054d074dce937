//! What an operator asks of a running cluster: when it is refused, what it does, and that a run which dies in it leaves a cluster that is well.

#![allow(clippy::unwrap_used, reason = "a test that can't be set up has failed")]

use std::collections::BTreeSet;

use quorate::cluster::{NodeName, PackageSource};
use quorate::health::{ClusterState, Database, Finding, Transaction};
use quorate::host::Command;
use quorate::host::journal::Record;
use quorate::message::Message;
use quorate::observe::Event;
use quorate::plan::{Offer, Operation, Origin, Upgrade};

use crate::common;
use crate::fake::bench::{Bench, Ran, changed};
use crate::fake::sweep::{Sweep, sweep};
use crate::fake::{Fault, Shared, asks};

fn name(name: &str) -> NodeName {
    NodeName::new(name).unwrap()
}

fn to(node: &str) -> Operation {
    Operation::Switchover(Some(name(node)))
}

/// db01 leads, db02 is its synchronous standby, db03 another one.
fn state() -> ClusterState {
    ClusterState {
        leader: Some(name("db01")),
        streaming: [name("db02"), name("db03")].into(),
        synchronous: [name("db02")].into(),
        members: ["db01", "db02", "db03"].map(name).into(),
        ..ClusterState::default()
    }
}

/// The ids of what forbids it, and all that is said.
fn refused(operation: &Operation, state: &ClusterState, health: &[Finding]) -> (Vec<&'static str>, String) {
    let mut cluster = common::cluster(3);
    cluster.nodes[2].tags.nofailover = state.pending.contains(&name("db03"));
    let found = operation.refusals(&cluster, state, health);
    let text: Vec<String> =
        found.iter().map(|one| format!("{} {}", one.text.english(), one.remedy.english())).collect();
    (found.iter().map(|one| one.id).collect(), text.join("\n"))
}

#[test]
fn a_moment_at_which_it_would_harm_is_refused() {
    type Change = fn(&mut ClusterState);
    let oldest = |seconds| Some(Transaction { seconds, pid: "123".to_owned(), role: "app".to_owned() });
    let open = |state: &mut ClusterState, seconds| {
        state.databases.insert(name("db01"), Database { oldest: oldest(seconds), ..Database::default() });
    };
    let changed = |change: Change| {
        let mut state = state();
        change(&mut state);
        state
    };
    let anyone = Operation::Switchover(None);
    let all = Operation::Restart(BTreeSet::new());
    let none: (Vec<&str>, &str) = (Vec::new(), "");
    let (mut long, mut short) = (state(), state());
    open(&mut long, 16);
    open(&mut short, 15);
    for (operation, state, (ids, said)) in vec![
        (&anyone, state(), none.clone()),
        (&to("db02"), state(), none.clone()),
        (&to("db01"), state(), none.clone()),
        (&to("db03"), state(), none.clone()),
        (&to("db03"), changed(|state| state.synchronous.clear()), none.clone()),
        (
            &to("db03"),
            changed(|state| _ = state.pending.insert(name("db03"))),
            (vec!["change.candidate"], "nofailover"),
        ),
        (&to("db02"), changed(|state| state.streaming.clear()), (vec!["change.candidate"], "is not streaming")),
        (
            &anyone,
            changed(|state| state.synchronous = [name("db09")].into()),
            (vec!["change.candidate"], "no replica can be promoted"),
        ),
        (&to("db02"), changed(|state| _ = state.lag.insert(name("db02"), 99 << 20)), (vec!["change.lag"], "99 MiB")),
        (&to("db02"), changed(|state| _ = state.lag.insert(name("db02"), 9 << 20)), none.clone()),
        (&anyone, long.clone(), (vec!["change.transaction"], "of role app has been open for 16 s")),
        (&anyone, short, none.clone()),
        (&all, long.clone(), (vec!["change.transaction"], "")),
        // A replica's restart cuts nobody who writes.
        (&Operation::Restart([name("db02")].into()), long.clone(), none.clone()),
        (&Operation::Reinit(name("db01")), state(), (vec!["change.leader"], "quorate switchover")),
        (&Operation::Reinit(name("db03")), long, none.clone()),
        (
            &Operation::Reinit(name("db02")),
            changed(|state| _ = state.streaming.remove(&name("db03"))),
            (vec!["change.candidate"], "the only streaming replica"),
        ),
        (&Operation::Reinit(name("db03")), changed(|state| _ = state.streaming.remove(&name("db03"))), none.clone()),
        (&Operation::Restore(String::new()), state(), none.clone()),
        (&Operation::Pause, changed(|state| state.leader = None), (vec!["change.leader"], "")),
        // Nobody takes over before the pause ends.
        (&Operation::Resume, changed(|state| (state.paused, state.leader) = (true, None)), none),
    ] {
        let (found, text) = refused(operation, &state, &[]);
        assert_eq!(found, ids, "{operation:?}: {text}");
        assert!(text.contains(said), "{operation:?}: {text}");
    }
}

#[test]
fn members_that_are_not_well_forbid_what_takes_another_away() {
    let health = [
        Finding::degraded("patroni.replicas", "cluster", Message::verbatim("db03 is stopped")),
        Finding::degraded("host.configuration", "cluster", Message::verbatim("something differs")),
    ];
    for (operation, ids) in [
        (to("db02"), vec!["patroni.replicas"]),
        (Operation::Restart(BTreeSet::new()), vec!["patroni.replicas"]),
        // That is what it is for.
        (Operation::Reinit(name("db03")), vec![]),
        (Operation::Restore(String::new()), vec![]),
        (Operation::Pause, vec![]),
    ] {
        assert_eq!(refused(&operation, &state(), &health).0, ids, "{operation:?}");
    }
}

#[track_caller]
fn well(ran: &Ran) {
    let outcome = ran.outcome.as_ref();
    let outcome = outcome.unwrap_or_else(|error| panic!("{error}: {:?} {:?}", error.detail(), error.findings()));
    assert!(outcome.findings.is_empty(), "{:?}", outcome.findings);
    assert_eq!(ran.done(), ran.planned);
}

fn leader(world: &Shared) -> String {
    world.with(|world| world.leader.as_ref().unwrap().to_string())
}

#[test]
fn the_lead_goes_where_it_shall_and_the_journal_says_so() {
    let (bench, world) = (Bench::new(), Bench::installed());
    let ran = bench.operate(&world, &to("db02"));
    well(&ran);
    assert_eq!(
        (ran.planned.as_slice(), leader(&world).as_str()),
        (&["db01/postgresql/switchover".to_owned()][..], "db02")
    );
    let moved = ran.events.iter().find_map(|event| if let Event::Moved(moved) = event { Some(moved) } else { None });
    assert_eq!(moved.map(|moved| (moved.from.as_str(), moved.to.as_str())), Some(("db01", "db02")));
    for machine in world.machines().values() {
        let begin = machine.journal.iter().rev().find(|record| matches!(record, Record::Begin { .. }));
        // It makes no generation: a rollback has nothing to go back to.
        assert!(matches!(begin, Some(Record::Begin { generation: None, .. })), "{begin:?}");
        assert!(machine.generations.len() == 1 && machine.lock.is_none());
    }
    // Again is no second one.
    let again = bench.operate(&world, &to("db02"));
    assert!(again.outcome.is_ok_and(|outcome| !outcome.changed) && again.planned.is_empty());
    assert_eq!(world.with(|world| (world.switchovers, world.leader_restarts)), (1, 0));
    assert!(bench.plan(&world).unwrap().is_empty());
}

#[test]
fn a_restart_takes_the_replicas_first_and_no_leader_in_place() {
    let (bench, world) = (Bench::new(), Bench::installed());
    let ran = bench.operate(&world, &Operation::Restart(BTreeSet::new()));
    well(&ran);
    let order = ["db02/postgresql/restart-database", "db03/postgresql/restart-database", "db01/postgresql/switchover"];
    assert_eq!(ran.planned, order);
    world.with(|world| {
        assert!(world.members.values().all(|member| member.restarts == 1));
        assert_eq!((world.leader_restarts, world.violations.as_slice()), (0, &[][..]));
    });
}

/// An upgrade of one node to the newest release.
fn on(node: &str, offer: Offer) -> Operation {
    Operation::Upgrade(Upgrade { offers: [(name(node), offer)].into(), release: None })
}

#[test]
fn newer_packages_come_right_before_each_restart() {
    let (bench, world) = (Bench::new(), Bench::installed());
    let all = Operation::Upgrade(Upgrade::default());
    assert!(bench.operate(&world, &all).outcome.is_ok_and(|outcome| !outcome.changed));
    world.with(|world| world.newest = "17.7-1");
    let one = on("db03", Offer::default());
    let ran = bench.operate(&world, &one);
    well(&ran);
    assert_eq!(ran.planned, ["db03/postgresql/upgrade", "db03/postgresql/restart-database"]);
    let ran = bench.operate(&world, &all);
    well(&ran);
    let rest = [
        "db02/postgresql/upgrade",
        "db02/postgresql/restart-database",
        "db01/postgresql/upgrade",
        "db01/postgresql/switchover",
    ];
    assert_eq!(ran.planned, rest);
    assert_eq!(world.with(|world| (world.switchovers, world.leader_restarts)), (1, 0));
    assert!(bench.operate(&world, &all).outcome.is_ok_and(|outcome| !outcome.changed));

    // The way back takes the same steps, to the release that was approved.
    let to = |release: &str| Operation::Upgrade(Upgrade { release: Some(release.to_owned()), ..Upgrade::default() });
    let ran = bench.operate(&world, &to("17.6"));
    well(&ran);
    assert_eq!(ran.planned.len(), 6);
    assert!(world.with(|world| world.machines.values().all(|one| one.release.as_deref() == Some("17.6-1"))));
    assert!(bench.operate(&world, &to("17.6-1")).outcome.is_ok_and(|outcome| !outcome.changed));
    let ran = bench.operate(&world, &to("17.2"));
    let said = format!("{:?}", ran.outcome);
    assert!(ran.code() == 5 && said.contains("17.2") && said.contains("available versions: 17.7-1, 17.6-1"), "{said}");
}

/// `apply` sets it up only where a package is missing.
#[test]
fn an_archive_that_the_inventory_names_since_is_asked_for_newer_packages() {
    let mirror = "https://mirror.example/apt";
    let bench = changed(|cluster| {
        cluster.postgresql.packages = PackageSource::Pgdg;
        cluster.postgresql.repository = Some(mirror.to_owned());
    });
    let world = Bench::installed();
    bench.operate(&world, &Operation::Upgrade(Upgrade::default())).outcome.unwrap();
    let on_db01 = |(node, command): &(NodeName, Command)| (node.as_str() == "db01").then(|| command.clone());
    let commands: Vec<Command> = world.with(|world| world.seen.iter().filter_map(on_db01).collect());
    let at = |id: &str| commands.iter().position(|command| command.id == id);
    assert!(at("add-repository").is_some() && at("add-repository") < at("offer-packages"));
    assert_eq!(commands[at("add-repository").unwrap()].args[..2], [mirror, "postgresql-17"]);
}

/// Whoever led when it was approved has its new packages after the lead has gone from it.
#[test]
fn a_leader_of_before_starts_its_new_program_too() {
    let (bench, world) = (Bench::new(), Bench::installed());
    world.with(|world| {
        world.newest = "17.7-1";
        world.lead_moves = Some((|command| command.id == "upgrade-packages", "db02"));
    });
    well(&bench.operate(&world, &on("db01", Offer::default())));
    // Once as the lead went, and once with the new program.
    assert_eq!(world.with(|world| world.members[&name("db01")].restarts), 2);
}

#[test]
fn a_server_whose_package_was_upgraded_by_hand_only_restarts() {
    let mut state = state();
    state.databases.insert(name("db02"), Database { replaced: true, ..Database::default() });
    let offer = Offer::parse("17.6-1\t17.6-1\t\n").unwrap();
    let offers = ["db01", "db02", "db03"].map(|node| (name(node), offer.clone())).into();
    let actions = Operation::Upgrade(Upgrade { offers, ..Upgrade::default() }).actions(&common::cluster(3), &state);
    let ids: Vec<&str> = actions.iter().map(|action| action.id.as_str()).collect();
    assert_eq!(ids, ["db02/postgresql/restart-database"]);
    let held = on("db02", Offer::parse("17.6-1\t17.7-1\theld\n").unwrap());
    let (ids, text) = refused(&held, &self::state(), &[]);
    assert!(ids == ["change.held"] && text.contains("apt-mark unhold"), "{text}");
    assert!(Offer::parse("\t17.7-1\t\n").is_none());
}

/// With the marker that an interrupted run of an earlier release has left, the next `apply` would end the pause.
#[test]
fn an_operator_s_pause_takes_the_place_of_a_run_s() {
    let (bench, world) = (Bench::new(), Bench::installed());
    world.with(|world| {
        world.dcs["pause"] = true.into();
        world.machines.values_mut().for_each(|machine| machine.has_pause_marker = true);
    });
    well(&bench.operate(&world, &Operation::Pause));
    assert!(bench.plan(&world).unwrap().is_empty());
    assert_eq!(world.with(|world| world.dcs["pause"].clone()), true);
}

#[test]
fn a_paused_cluster_is_left_alone_until_it_is_resumed() {
    let (bench, world) = (Bench::new(), Bench::installed());
    well(&bench.operate(&world, &Operation::Pause));
    assert_eq!(world.with(|world| world.dcs["pause"].clone()), true);
    let refused = bench.operate(&world, &to("db02"));
    assert_eq!((refused.code(), leader(&world).as_str()), (5, "db01"));
    world.with(|world| world.pass(900.0));
    assert_eq!(world.with(|world| world.dcs["pause"].clone()), true, "an operator's pause ended by itself");
    well(&bench.operate(&world, &Operation::Resume));
    well(&bench.operate(&world, &to("db02")));
}

/// Returns a cluster in maintenance mode, in which Patroni does not respond on one node for some time. PostgreSQL keeps running.
fn paused_without_patroni(node: &str, seconds: f64) -> Shared {
    let world = Bench::installed();
    well(&Bench::new().operate(&world, &Operation::Pause));
    world.with(|world| world.suspend_patroni(&name(node), seconds));
    world
}

#[test]
fn maintenance_mode_stays_enabled_while_the_primary_runs_without_patroni() {
    let world = paused_without_patroni("db01", 3600.0);
    let ran = Bench::new().operate(&world, &Operation::Resume);
    assert_eq!(world.with(|world| world.dcs["pause"].clone()), true);
    assert_eq!(ran.code(), 9);
    let error = ran.outcome.unwrap_err();
    assert_eq!((error.findings()[0].id, error.findings()[0].subject.as_str()), ("change.leader", "db01"));
}

#[test]
fn a_query_that_times_out_does_not_show_that_the_primary_has_stopped() {
    for queries in [&["postgresql"][..], &["postgresql", "runs_as_primary"]] {
        for delay in [0.0, 30.0] {
            let world = paused_without_patroni("db01", 3600.0);
            world.with(|world| world.timeouts = queries.iter().map(|query| (*query, world.clock + delay)).collect());
            let ran = Bench::new().operate(&world, &Operation::Resume);
            assert_eq!(world.with(|world| world.dcs["pause"].clone()), true, "{queries:?} after {delay} s");
            assert_eq!(ran.code(), 9);
        }
    }
}

#[test]
fn maintenance_mode_stays_enabled_if_the_unmanaged_primary_s_host_stops_responding() {
    let world = paused_without_patroni("db01", 3600.0);
    world.with(|world| world.overloaded = Some((name("db01"), world.clock + 30.0)));
    let ran = Bench::new().operate(&world, &Operation::Resume);
    assert_eq!(world.with(|world| world.dcs["pause"].clone()), true);
    assert_eq!(ran.code(), 9);
}

#[test]
fn a_streaming_replica_shows_that_the_primary_of_an_unreachable_host_is_running() {
    // The leader lock is still held at first, or it has already expired. If the replicas accept no query, their Patroni still reports.
    for (seconds, accept_queries) in [(0.0, true), (60.0, true), (0.0, false), (60.0, false)] {
        let world = paused_without_patroni("db01", 3600.0);
        world.with(|world| {
            world.overloaded = Some((name("db01"), 0.0));
            world.timeouts.extend((!accept_queries).then_some(("postgresql", 0.0)));
            world.pass(seconds);
        });
        let ran = Bench::new().operate(&world, &Operation::Resume);
        assert_eq!((world.with(|world| world.dcs["pause"].clone()), ran.code()), (true.into(), 9), "after {seconds} s");
        for ran in [ran, Bench::new().operate(&world, &Operation::Failover(name("db02")))] {
            let error = ran.outcome.unwrap_err();
            assert!(
                error.findings().iter().any(|finding| finding.text.english().contains("still streaming")),
                "{error:?}"
            );
        }
    }
}

#[test]
fn resume_succeeds_if_an_unreachable_leader_renews_its_lock_or_its_primary_has_stopped() {
    for has_stopped in [false, true] {
        let world = paused_without_patroni("db01", if has_stopped { 3600.0 } else { 0.0 });
        world.with(|world| {
            world.overloaded = Some((name("db01"), 0.0));
            if has_stopped {
                world.stop_postgresql(&name("db01"));
            }
        });
        Bench::new().operate(&world, &Operation::Resume).outcome.unwrap();
        assert!(world.with(|world| world.dcs["pause"].is_null()), "{has_stopped}");
    }
}

#[test]
fn a_replica_without_patroni_that_cannot_be_queried_does_not_prevent_resume() {
    let world = paused_without_patroni("db03", 3600.0);
    world.with(|world| world.timeouts = vec![("postgresql", 0.0)]);
    Bench::new().operate(&world, &Operation::Resume).outcome.unwrap();
    assert!(world.with(|world| world.dcs["pause"].is_null()));
}

#[test]
fn resume_succeeds_if_the_leader_s_patroni_starts_late_or_a_replica_s_patroni_is_stopped() {
    for (node, seconds) in [("db01", 40.0), ("db03", 3600.0)] {
        let world = paused_without_patroni(node, seconds);
        Bench::new().operate(&world, &Operation::Resume).outcome.unwrap();
        assert!(world.with(|world| world.dcs["pause"].is_null()), "{node}");
    }
}

#[test]
fn a_failover_is_refused_while_a_primary_runs_without_patroni() {
    for (in_recovery, ids) in [(false, vec!["change.leader"]), (true, vec![])] {
        let mut state = ClusterState { mute: [name("db01")].into(), ..ClusterState::default() };
        state.voters.serving.insert(name("db02"));
        state.databases.insert(name("db01"), Database { in_recovery, ..Database::default() });
        assert_eq!(refused(&Operation::Failover(name("db02")), &state, &[]).0, ids);
    }
}

#[test]
fn only_a_command_that_can_wait_gives_a_busy_host_more_time() {
    let limits = |operation| {
        let world = Bench::installed();
        Bench::new().operate(&world, &operation);
        let requests = world.with(|world| world.seen.clone()).into_iter().filter(|(_, command)| command.id == "probe");
        let limit = |request: &[u8]| {
            serde_json::from_slice::<serde_json::Value>(request).unwrap()["probe"]["program_seconds"].as_u64().unwrap()
        };
        requests.map(|(_, command)| limit(&command.stdin)).collect::<std::collections::BTreeSet<_>>()
    };
    assert_eq!(limits(Operation::Failover(name("db02"))), [6].into());
    assert_eq!(limits(Operation::Switchover(None)), [3, 20].into());
}

#[test]
fn a_timeout_after_an_operation_reports_why_a_replica_cannot_rejoin() {
    let (bench, world) = (Bench::new(), Bench::installed());
    world.with(|world| {
        world.upset = Some(("/pause", true.into(), name("db03")));
        world.rewind_error = Some("could not find previous WAL record");
    });
    let findings = bench.operate(&world, &Operation::Pause).outcome.unwrap().findings;
    let count = |id: &str| findings.iter().filter(|finding| finding.id == id).count();
    assert_eq!((count("patroni.replicas"), count("patroni.rejoin"), count("patroni.flags")), (1, 1, 0), "{findings:?}");
}

#[test]
fn a_timeout_during_a_change_reports_why_a_replica_cannot_rejoin() {
    let world = Bench::installed();
    world.with(|world| {
        world.upset = Some(("/ttl", 45.into(), name("db03")));
        world.rewind_error = Some("could not find previous WAL record");
    });
    let error = changed(|cluster| cluster.timings.ttl = 45).run(&world).outcome.unwrap_err();
    let causes: Vec<&Finding> = error.findings().iter().filter(|finding| finding.id == "patroni.rejoin").collect();
    assert!(matches!(causes[..], [cause] if cause.subject == "db03"), "{:?}", error.findings());
}

#[test]
fn a_replica_gets_the_leaders_data_anew() {
    let (bench, world) = (Bench::new(), Bench::installed());
    well(&bench.operate(&world, &Operation::Reinit(name("db03"))));
    assert_eq!(world.with(|world| world.members[&name("db03")].restarts), 1);
    assert_eq!(bench.operate(&world, &Operation::Reinit(name("db01"))).code(), 5);
}

/// A lead that moves while somebody thinks about the question is another cluster than the one that was approved.
#[test]
fn the_cluster_is_looked_at_again_after_a_long_thought() {
    let bench = Bench::new();
    for (operation, code) in [(Operation::Restart(BTreeSet::new()), 6), (Operation::Reinit(name("db03")), 5)] {
        let world = Bench::installed();
        world.with(|world| {
            world.thought = std::time::Duration::from_secs(60);
            world.lead_moves = Some((|command| command.id == "journal-end", "db03"));
        });
        let ran = bench.operate(&world, &operation);
        assert_eq!(ran.code(), code, "{:?}", ran.outcome);
        world.with(|world| assert!(world.members.values().all(|member| member.restarts <= 1), "it went on"));
        // Without a change there is nothing to refuse.
        let world = Bench::installed();
        world.with(|world| world.thought = std::time::Duration::from_secs(60));
        well(&bench.operate(&world, &operation));
    }
}

/// However a switchover breaks: the same again ends where it should, and nothing is left behind.
fn a_switchover_that_breaks_anywhere_is_no_trouble_to_the_next(sweep: Sweep) {
    let bench = Bench::new();
    let whole = Bench::installed();
    well(&bench.operate(&whole, &to("db02")));
    for (at, id) in sweep.select(whole.ids(0).into_iter().enumerate()) {
        for fault in [Fault::Dead, Fault::LostBefore, Fault::LostAfter] {
            if asks(id) && fault != Fault::LostBefore {
                continue;
            }
            let world = Bench::installed();
            world.with(|world| world.fault = Some((at, fault)));
            let code = bench.operate(&world, &to("db02")).code();
            let after = format!("{fault:?} at command {at}, {id:?}, exit code {code}");
            world.with(|world| {
                world.assert_fault_fired();
                world.pass(40.0);
            });
            well(&bench.operate(&world, &to("db02")));
            assert_eq!(leader(&world), "db02", "{after}");
            world.with(|world| {
                assert_eq!(world.violations, Vec::<String>::new(), "{after}");
                assert!(world.switchovers == 1 && world.leader_restarts == 0, "{after}: {}", world.switchovers);
            });
            assert!(bench.plan(&world).unwrap().is_empty(), "{after}");
        }
    }
}
sweep!(a_switchover_that_breaks_anywhere_is_no_trouble_to_the_next);

fn synchronous_count(world: &Shared) -> Option<u64> {
    world.with(|world| world.dcs["synchronous_node_count"].as_u64())
}

#[test]
fn a_switchover_makes_an_asynchronous_replica_synchronous_first() {
    let bench = Bench::with_named_standby();
    let world = bench.install();
    let reasons = |node: &str| to(node).actions(&bench.cluster, &state()).remove(0).why;
    assert!(reasons("db02").is_empty() && reasons("db03")[0].to_string().contains("synchronous_node_count"));
    well(&bench.operate(&world, &to("db03")));
    assert_eq!((leader(&world).as_str(), synchronous_count(&world)), ("db03", Some(1)));
    assert_eq!(world.with(|world| world.members[&name("db02")].restarts), 0);
    assert!(bench.plan(&world).unwrap().is_empty());
}

#[test]
fn a_replica_with_the_nosync_tag_is_refused() {
    let mut cluster = common::cluster(3);
    cluster.nodes[2].tags.nosync = true;
    let found = to("db03").refusals(&cluster, &state(), &[]);
    assert!(matches!(&found[..], [one] if one.text.english().contains("`nosync`")), "{found:?}");
    let asynchronous = ClusterState { synchronous: BTreeSet::new(), ..state() };
    assert!(to("db03").refusals(&cluster, &asynchronous, &[]).is_empty());
}

/// A run that can still reach a host resets the count. After a killed run, `apply` does.
fn a_raised_synchronous_count_does_not_remain(sweep: Sweep) {
    let bench = Bench::with_named_standby();
    let start = bench.install().with(|world| world.clone());
    let whole = Shared::of(start.clone());
    well(&bench.operate(&whole, &to("db03")));
    for (at, id) in sweep.select(whole.ids(0).into_iter().enumerate()) {
        for fault in [Fault::Dead, Fault::Code(1)] {
            let world = Shared::of(start.clone());
            world.with(|world| world.fault = Some((at, fault)));
            let code = bench.operate(&world, &to("db03")).code();
            let after = format!("{fault:?} at command {at}, {id:?}, exit code {code}");
            world.with(|world| {
                world.assert_fault_fired();
                world.pass(40.0);
            });
            if synchronous_count(&world) != Some(1) {
                assert_eq!(fault, Fault::Dead, "{after}");
                let refusal = bench.operate(&world, &Operation::Switchover(None)).outcome.unwrap_err();
                let names_apply = |finding: &Finding| finding.remedy.english().contains("quorate apply");
                assert!(refusal.findings().iter().any(names_apply), "{after}: {refusal:?}");
                assert_eq!(bench.run(&world).code(), 0, "{after}");
            }
            well(&bench.operate(&world, &to("db03")));
            assert_eq!((leader(&world).as_str(), synchronous_count(&world)), ("db03", Some(1)), "{after}");
            world.with(|world| assert!(world.switchovers == 1 && world.violations.is_empty(), "{after}"));
        }
    }
}
sweep!(a_raised_synchronous_count_does_not_remain);

#[test]
fn no_hint_advises_a_switchover_from_a_leader_that_does_not_respond() {
    let mut state = state();
    state.members.remove(&name("db01"));
    state.streaming.clear();
    state.voters.serving = ["db02", "db03"].map(name).into();
    for (paused, hint) in [(false, "wait for the automatic failover"), (true, "maintenance mode prevents a failover")] {
        state.paused = paused;
        for operation in [
            Operation::Remove([name("db01")].into()),
            Operation::RemoveRole(name("db01"), quorate::cluster::NodeRole::Database),
            Operation::Reinit(name("db01")),
            Operation::Failover(name("db02")),
        ] {
            let (ids, text) = refused(&operation, &state, &[]);
            assert_eq!(ids, ["change.leader"], "{operation:?}: {text}");
            assert!(text.contains(hint) && !text.contains("switchover"), "{operation:?}: {text}");
        }
    }
}

#[test]
fn only_the_actions_of_an_operation_count_as_requested() {
    let mut look = common::look::Look::settled();
    let restarts = Operation::Restart(BTreeSet::new()).actions(&look.cluster, &look.cluster_state);
    assert!(
        restarts.len() == 3
            && restarts.iter().all(|one| one.origin == Origin::Operator && !one.expects_pending_restart())
    );
    look.cluster_state.pending.insert(name("db03"));
    let mut planned = common::look::only(&look.plan()).clone();
    assert!(planned.origin != Origin::Operator && planned.expects_pending_restart());
    planned.why = vec![quorate::plan::Reason::setting("wal_sender_timeout")];
    assert!(!planned.expects_pending_restart(), "Patroni does not see an option in the environment");
}
