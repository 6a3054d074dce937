//! The moments at which a change must wait or stop: somebody else at work, a lock that was taken away, a pause, no voter to
//! spare; and what was left over by whoever was there before.

#![allow(clippy::unwrap_used, reason = "a test that can't be set up has failed")]
#![allow(clippy::result_large_err, reason = "the error of a run says much, and is made once")]

use quorate::apply::ApplyError;
use quorate::cluster::Version;
use quorate::health::{Level, Verdict};
use quorate::host::{Command, HostError};
use quorate::observe::ObserveError;
use serde_json::json;

use crate::common::look::name;
use crate::fake::bench::{Bench, Ran, changed as bench, operator, set};
use crate::fake::sweep::{Sweep, sweep};
use crate::fake::{Machine, Shared};

fn of_two_operators_at_once_one_wins_and_the_other_learns_who(sweep: Sweep) {
    let (mut aki, mut bo) =
        (bench(|cluster| cluster.haproxy.timeout_client += 60), bench(|cluster| cluster.haproxy.timeout_client += 60));
    (aki.operator, bo.operator) = (operator("aki"), operator("bo"));
    for late in sweep.select(0..50) {
        let world = Bench::installed();
        let runs = aki.race(&bo, &world, std::time::Duration::from_millis(late));
        let changed = |ran: &Ran| ran.outcome.as_ref().is_ok_and(|outcome| outcome.changed);
        let winners: Vec<usize> = (0..2).filter(|one| changed(&runs[*one])).collect();
        assert_eq!(winners.len(), 1, "round {late}: {:?}", runs.each_ref().map(Ran::code));
        let loser = &runs[1 - winners[0]];
        let Err(ApplyError::Locked(HostError::Locked { who, from, since, command, .. })) = &loser.outcome else {
            panic!("round {late}: {:?}", loser.outcome)
        };
        assert_eq!((who.as_str(), from.as_str(), command.as_str()), (["aki", "bo"][winners[0]], "ws1", "apply"));
        assert!(loser.code() == 6 && since.ends_with('Z'));
        assert!(
            world.with(|world| world.violations.is_empty() && world.machines.values().all(|one| one.lock.is_none()))
        );
        assert!(aki.plan(&world).unwrap().is_empty());
    }
}
sweep!(of_two_operators_at_once_one_wins_and_the_other_learns_who);

/// A run that comes while another works, even when that is far already.
#[test]
fn a_run_that_comes_while_another_works_is_refused() {
    let (aki, bo) =
        (bench(|cluster| cluster.etcd.heartbeat_ms += 50), bench(|cluster| cluster.haproxy.timeout_client += 60));
    for late in [500, 900, 1500] {
        let world = Bench::installed();
        let [first, second] = aki.race(&bo, &world, std::time::Duration::from_millis(late));
        assert_eq!((first.code(), second.code()), (0, 6), "{late} ms: {:?} {:?}", first.outcome, second.outcome);
        assert!(second.done().is_empty());
    }
}

/// Somebody takes the lock away in the middle: nothing more of that run is done, and the hosts take back what was open.
fn a_run_whose_lock_is_taken_stops(sweep: Sweep) {
    let bench = bench(|cluster| {
        cluster.etcd.heartbeat_ms += 50;
        cluster.haproxy.timeout_client += 60;
    });
    let whole = Bench::installed();
    bench.run(&whole).outcome.unwrap();
    let ids = whole.ids(0);
    let from = ids.iter().rposition(|id| *id == "lock").unwrap() + 1;
    for (at, id) in sweep.select(ids.iter().enumerate().skip(from)) {
        let world = Bench::installed();
        world.with(|world| world.unlock_at = Some(at));
        let ran = bench.run(&world);
        assert_ne!(ran.code(), 0, "command {at}, {id:?}");
        world.with(|world| {
            let looks = |id: &str| matches!(id, "survey" | "lock");
            let bare = world.seen[from..].iter().find(|(_, command)| command.fence.is_none() && !looks(command.id));
            assert!(bare.is_none(), "a command that does not look for its lock: {:?}", bare.map(|(_, c)| c.id));
            world.unlock_at = None;
            world.pass(600.0);
            assert!(
                world.machines.values().all(|machine| machine.undo.is_empty()),
                "command {at}: something was left open"
            );
        });
        let again = bench.run(&world);
        assert_eq!(again.code(), 0, "after command {at}: {:?}", again.outcome);
        assert!(world.with(|world| world.violations.is_empty()), "{:?}", world.with(|world| world.violations.clone()));
    }
}
sweep!(a_run_whose_lock_is_taken_stops);

#[test]
fn restarts_that_were_left_over_are_made() {
    let bench = bench(|cluster| set(cluster, "max_replication_slots", 20));
    let world = Bench::installed();
    // As a run left it that died after its patch; or as somebody made it by hand.
    world.with(|world| {
        world.dcs["postgresql"]["parameters"]["max_replication_slots"] = json!(20);
        world.pass(20.0);
    });
    let ran = bench.run(&world);
    let expected =
        ["db02/postgresql/restart-database", "db03/postgresql/restart-database", "db01/postgresql/switchover"];
    assert_eq!((ran.code(), ran.planned.as_slice()), (0, expected.map(str::to_owned).as_slice()), "{:?}", ran.outcome);
    world.with(|world| assert!(world.members.values().all(|member| member.running["max_replication_slots"] == "20")));
    assert!(bench.plan(&world).unwrap().is_empty());
}

/// Somebody else moves the lead in the middle of a rolling restart: nobody's sessions end that were not approved to end.
#[test]
fn a_replica_that_leads_by_now_is_not_restarted_in_place() {
    let restarts = |command: &Command| command.id == "restart-postgresql";
    let whole = bench(|cluster| set(cluster, "max_replication_slots", 20));
    let world = Bench::installed();
    world.with(|world| world.lead_moves = Some((restarts, "db03")));
    let ran = whole.run(&world);
    assert_eq!(ran.code(), 0, "{:?}", ran.outcome);
    world.with(|world| {
        assert!(world.lead_moves.is_none() && world.leader_restarts == 0, "{} in place", world.leader_restarts);
        assert!(world.members.values().all(|member| member.running["max_replication_slots"] == "20"));
    });
    // Where the plan moves no lead, to hand it over is not approved either.
    let mut one = bench(|_| {});
    let parameter = quorate::cluster::Identifier::new("max_files_per_process").unwrap();
    one.cluster.nodes[2].parameters.insert(parameter, quorate::cluster::ParameterValue::Integer(2000));
    one.fill();
    let world = Bench::installed();
    world.with(|world| world.lead_moves = Some((|command| command.id == "activate", "db03")));
    let ran = one.run(&world);
    assert_eq!(ran.planned.last().map(String::as_str), Some("db03/postgresql/restart-database"), "{:?}", ran.planned);
    assert!(matches!(ran.outcome, Err(ApplyError::Moved(_))) && ran.code() == 9, "{:?}", ran.outcome);
    assert_eq!(world.with(|world| world.leader_restarts), 0);
}

/// PostgreSQL takes its own value over at a start too.
#[test]
fn a_parameter_that_needs_a_start_and_is_set_no_more_restarts_it() {
    let world = Bench::installed();
    assert_eq!(bench(|cluster| set(cluster, "max_worker_processes", 20)).run(&world).code(), 0);
    let ran = Bench::new().run(&world);
    assert_eq!((ran.code(), ran.done().len()), (0, ran.planned.len()), "{:?}", ran.outcome);
    assert!(ran.planned.iter().any(|id| id.ends_with("/postgresql/restart-database")), "{:?}", ran.planned);
    assert!(Bench::new().plan(&world).unwrap().is_empty());
}

/// The order that a standby demands is kept in one run, up, down and both.
#[test]
fn max_connections_goes_up_and_down_in_one_run() {
    for (connections, senders) in [(300, 10), (150, 10), (300, 8), (150, 20)] {
        let bench = bench(|cluster| {
            set(cluster, "max_connections", connections);
            set(cluster, "max_wal_senders", senders);
        });
        let world = Bench::installed();
        let ran = bench.run(&world);
        assert_eq!(
            (ran.code(), ran.done().len()),
            (0, ran.planned.len()),
            "{connections}/{senders}: {:?}",
            ran.outcome
        );
        world.with(|world| {
            for (node, member) in &world.members {
                let has = (member.running["max_connections"].as_str(), member.running["max_wal_senders"].as_str());
                assert_eq!(has, (connections.to_string().as_str(), senders.to_string().as_str()), "{node}");
            }
            let down = connections < 200 || senders < 10;
            assert_eq!((world.leader_restarts, world.switchovers), (u32::from(down), u32::from(!down)));
            assert!(world.violations.is_empty(), "{:?}", world.violations);
        });
        assert!(bench.plan(&world).unwrap().is_empty(), "{connections}/{senders}");
        let outcome = ran.outcome.unwrap();
        assert_eq!(Verdict::of(&outcome.findings).level(), Level::Ok);
    }
}

#[track_caller]
fn refused(bench: &Bench, world: &Shared, id: &str) {
    let before = world.machines();
    let ran = bench.run(world);
    let Err(ApplyError::Observe(ObserveError::Refused(findings))) = &ran.outcome else { panic!("{:?}", ran.outcome) };
    assert!(findings.iter().any(|finding| finding.id == id && !finding.remedy.is_empty()), "{findings:?}");
    assert_eq!(ran.code(), 5);
    assert_eq!(world.machines(), before);
}

#[test]
fn a_cluster_that_its_operator_paused_is_not_restarted() {
    for bench in [
        bench(|cluster| cluster.etcd.heartbeat_ms += 50),
        bench(|cluster| set(cluster, "max_replication_slots", 20)),
        bench(|cluster| cluster.patroni.version = Some(Version::new(4, 1, 4))),
    ] {
        let world = Bench::installed();
        world.with(|world| {
            world.dcs["pause"] = json!(true);
            world.pass(20.0);
        });
        refused(&bench, &world, "change.paused");
        assert_eq!(world.with(|world| world.dcs["pause"].clone()), true, "the operator's pause was ended");
    }
}

#[test]
fn nothing_is_restarted_when_no_voter_can_be_spared() {
    let bench = bench(|cluster| cluster.etcd.heartbeat_ms += 50);
    let world = Bench::installed();
    // It runs, and does not serve.
    world.with(|world| world.make_sick("db03", "etcd.service"));
    refused(&bench, &world, "change.quorum");
}

#[test]
fn without_a_host_that_is_away_no_voter_restarts_and_nothing_is_installed() {
    let of_etcd = bench(|cluster| cluster.etcd.heartbeat_ms += 50);
    let world = Bench::installed();
    world.with(|world| world.power("db03", false));
    refused(&of_etcd, &world, "change.quorum");
    // What else starts then is no voter to spare.
    world.with(|world| {
        let machine = world.machines.get_mut(&name("db02")).unwrap();
        machine.units.get_mut("keepalived.service").unwrap().enabled = false;
    });
    refused(&of_etcd, &world, "change.quorum");
    let together = bench(|cluster| cluster.timings.advert_interval = 2);
    refused(&together, &world, "host.answers");
    let world = of_etcd.world();
    world.with(|world| world.power("db03", false));
    refused(&of_etcd, &world, "host.answers");
}

#[test]
fn what_is_not_approved_is_not_done() {
    let bench = bench(|cluster| cluster.etcd.heartbeat_ms += 50);
    let world = Bench::installed();
    let before = world.machines();
    let ran = bench.run_if(&world, |_| Err(ApplyError::NotApproved(quorate::message::Message::verbatim("no"))));
    assert_eq!((ran.code(), ran.planned.len()), (5, 3));
    assert_eq!(world.machines(), before);
}

/// A run that was stopped while packages were installed: the package manager goes on, and the next run finds more than it looked at.
/// That is no other plan; that something is missing which was there is one.
#[test]
fn what_came_since_the_look_is_no_other_plan() {
    let after = |bench: &Bench, world: &Shared, change: fn(&mut Machine)| {
        let ran = bench.run_if(world, |_| {
            world.with(|world| {
                world.machines.values_mut().for_each(change);
                // A look of this age is not acted upon.
                world.thought = std::time::Duration::from_secs(6);
            });
            Ok(())
        });
        ran.outcome.map(|outcome| outcome.changed).map_err(|error| error.to_string())
    };
    let new = Bench::new();
    let came = after(&new, &new.world(), |machine| machine.packages.extend(["python3".to_owned()]));
    assert_eq!(came, Ok(true));
    let one_setting = bench(|cluster| cluster.haproxy.timeout_client += 60);
    let went =
        after(&one_setting, &Bench::installed(), |machine| machine.packages.retain(|package| package != "python3"));
    assert!(went.as_ref().is_err_and(|error| error.starts_with("the plan is out of date")), "{went:?}");
}
