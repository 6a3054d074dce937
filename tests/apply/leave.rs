//! Nodes that leave a running cluster: when that is refused, what is left of them, and that a run which dies in it is finished by the next.

#![allow(clippy::unwrap_used, reason = "a test that can't be set up has failed")]

use std::collections::BTreeSet;

use quorate::cluster::{NodeName, Repository, Secret, SecretName};
use quorate::health::{ClusterState, Database, Voters};
use quorate::plan::Operation;

use crate::common;
use crate::common::look::name;
use crate::fake::bench::{Bench, changed};
use crate::fake::distinct::States;
use crate::fake::sweep::{Sweep, sweep};
use crate::fake::{Fault, Member, Shared, asks};

fn names(names: &[&str]) -> BTreeSet<NodeName> {
    names.iter().map(|one| name(one)).collect()
}

/// All of them serve, and db01 leads.
fn state(nodes: &[&str]) -> ClusterState {
    ClusterState {
        leader: Some(name("db01")),
        streaming: names(&nodes[1..]),
        members: names(nodes),
        listed: nodes.iter().map(|node| ((*node).to_owned(), String::new())).collect(),
        voters: Voters { serving: names(nodes), ..Voters::default() },
        ..ClusterState::default()
    }
}

/// Two of three members are without data, and db01 runs without a majority.
#[test]
fn a_member_goes_on_alone_only_where_no_majority_is_left() {
    type Change = fn(&mut ClusterState);
    let cases: [(Change, &str); 5] = [
        (|_| (), ""),
        // Without a leader too: with two hosts lost there is none.
        (|state| state.leader = None, ""),
        (|state| _ = state.voters.serving.insert(name("db01")), "etcd has not lost its quorum"),
        (|state| state.voters.logs = [(name("db02"), 1)].into(), "on db02 has newer data than the one on db01"),
        (
            |state| state.databases = [(name("db01"), Database::default()), (name("db02"), Database::default())].into(),
            "accepts writes (split brain): db01, db02",
        ),
    ];
    for (change, said) in cases {
        let mut state = state(&["db01", "db02", "db03"]);
        state.voters = Voters { logs: [(name("db01"), 9)].into(), ..Voters::default() };
        change(&mut state);
        let refusals = Operation::Recover(name("db01")).refusals(&common::cluster(3), &state, &[]);
        assert_eq!(refusals.len(), usize::from(!said.is_empty()), "{said}: {refusals:?}");
        assert!(refusals.iter().all(|refusal| refusal.text.english().contains(said)), "{said}: {refusals:?}");
    }
}

#[test]
fn whoever_is_needed_stays() {
    const FIVE: [&str; 5] = ["db01", "db02", "db03", "db04", "db05"];
    type Change = fn(&mut ClusterState);
    type Case<'a> = (&'a [&'a str], &'a [&'a str], Change, &'a [&'a str], &'a str);
    let dies = |state: &mut ClusterState, node: &str| {
        state.streaming.remove(&name(node));
        state.members.remove(&name(node));
        state.listed.remove(node);
        state.voters.serving.remove(&name(node));
    };
    let cases: [Case<'_>; 12] = [
        (&FIVE, &["db04", "db05"], |_| (), &[], ""),
        (&FIVE[..3], &["db03"], |_| (), &[], ""),
        (&FIVE[..3], &["db01"], |_| (), &["change.leader"], "quorate switchover"),
        (&FIVE[..3], &["db02", "db03"], |_| (), &["change.quorum"], "1 of 3 etcd members would remain"),
        (&FIVE, &["db03", "db04", "db05"], |_| (), &["change.quorum"], "2 of 5"),
        (&FIVE, &["db09"], |_| (), &["change.refused"], "neither in the inventory nor a member"),
        // Another one is dead.
        (&FIVE[..3], &["db03"], |state| _ = state.voters.serving.remove(&name("db02")), &["change.quorum"], "db02"),
        (&FIVE[..3], &["db03"], |state| _ = state.streaming.remove(&name("db02")), &["change.candidate"], "db01"),
        // It runs, and only we don't reach it.
        (
            &FIVE[..3],
            &["db03"],
            |state| _ = state.members.remove(&name("db03")),
            &["host.answers"],
            "Patroni lists db03 as running",
        ),
        // The inventory has another one in its place already.
        (
            &FIVE[..3],
            &["db09"],
            |state| {
                state.voters.others.insert("db09".to_owned());
                state.voters.removed.insert(name("db03"));
                state.voters.serving.remove(&name("db03"));
            },
            &[],
            "",
        ),
        (
            &FIVE[..3],
            &["db09"],
            |state| _ = state.listed.insert("db09".to_owned(), "192.168.13.99".to_owned()),
            &["host.answers"],
            "Add the node to the inventory again",
        ),
        (&FIVE[..3], &["db03"], |state| state.leader = None, &["change.leader"], "quorate verify"),
    ];
    for (nodes, out, change, ids, said) in cases {
        let mut state = state(nodes);
        change(&mut state);
        let found =
            Operation::Remove(names(out)).refusals(&common::cluster(u8::try_from(nodes.len()).unwrap()), &state, &[]);
        let text =
            found.iter().map(|one| [one.text.english(), one.remedy.english()].join(" ")).collect::<Vec<_>>().join("\n");
        assert_eq!(found.iter().map(|one| one.id).collect::<Vec<_>>(), ids, "{out:?} of {nodes:?}: {text}");
        assert!(text.contains(said), "{out:?} of {nodes:?}: {text}");
    }
    let mut dead = state(&FIVE[..3]);
    dies(&mut dead, "db03");
    assert!(Operation::Remove(names(&["db03"])).refusals(&common::cluster(3), &dead, &[]).is_empty());
}

#[test]
fn a_node_that_was_taken_out_is_off_and_comes_back_by_an_apply() {
    let (bench, world) = (Bench::new(), Bench::installed());
    let operation = Operation::Remove(names(&["db03"]));
    let ran = bench.operate(&world, &operation);
    assert!(ran.outcome.as_ref().is_ok_and(|outcome| outcome.findings.is_empty()), "{:?}", ran.outcome);
    assert_eq!(ran.done(), ["db03/host/leave"]);
    let off = world.machines()[&name("db03")].units.values().all(|unit| !unit.enabled && !unit.runs());
    assert!(off && world.with(|world| world.taken_out == names(&["db03"])));
    let again = bench.operate(&world, &operation);
    assert!(again.outcome.is_ok_and(|outcome| !outcome.changed));

    let ran = bench.run(&world);
    assert_eq!(ran.code(), 0, "{:?}", ran.outcome);
    assert_eq!(ran.planned, ["db03/etcd/join", "db03/patroni/start", "db03/haproxy/start", "db03/keepalived/start"]);
    assert!(world.with(|world| world.taken_out.is_empty() && world.violations.is_empty()));
}

#[test]
fn a_dead_host_is_forgotten_by_the_others() {
    let (bench, world) = (Bench::new(), Bench::installed());
    world.with(|world| world.power("db03", false));
    let ran = bench.operate(&world, &Operation::Remove(names(&["db03"])));
    assert!(ran.outcome.as_ref().is_ok_and(|outcome| outcome.findings.is_empty()), "{:?}", ran.outcome);
    assert!(world.with(|world| world.taken_out == names(&["db03"])));
}

/// A run may have died between adding it and starting it.
#[test]
fn a_member_that_never_started_is_forgotten() {
    let (bench, world) = (Bench::new(), Bench::installed());
    world.with(|world| world.unstarted = true);
    let ran = bench.operate(&world, &Operation::Remove(names(&["db04"])));
    assert!(ran.outcome.is_ok(), "{:?}", ran.outcome);
    assert!(world.with(|world| !world.unstarted && world.taken_out.is_empty()));
}

/// However it breaks: the same again ends where it should.
fn a_node_that_leaves_half_way_leaves_with_the_next_run(sweep: Sweep) {
    let bench = Bench::new();
    let operation = Operation::Remove(names(&["db03"]));
    let whole = Bench::installed();
    bench.operate(&whole, &operation).outcome.unwrap();
    let mut states = States::default();
    for (at, id) in sweep.select(whole.ids(0).into_iter().enumerate().filter(|(_, id)| !asks(id))) {
        for fault in [Fault::Dead, Fault::LostBefore, Fault::LostAfter] {
            let world = Bench::installed();
            world.with(|world| world.fault = Some((at, fault)));
            let code = bench.operate(&world, &operation).code();
            let after = format!("{fault:?} at command {at}, {id:?}, exit code {code}");
            world.with(|world| {
                world.assert_fault_fired();
                world.pass(40.0);
            });
            if !states.is_new(&world) {
                continue;
            }
            bench.operate(&world, &operation).outcome.unwrap_or_else(|error| panic!("{after}: {error}"));
            let off = world.machines()[&name("db03")].units.values().all(|unit| !unit.enabled && !unit.runs());
            assert!(off && world.with(|world| world.taken_out == names(&["db03"])), "{after}");
            assert_eq!(world.with(|world| world.violations.clone()), Vec::<String>::new(), "{after}");
        }
    }
}
sweep!(a_node_that_leaves_half_way_leaves_with_the_next_run);

/// A cluster whose third host has its old system disk again: with the certificates and the name of before.
fn with_an_old_disk(bench: &mut Bench) -> Shared {
    bench.secrets.insert(SecretName::Certificates, Secret::new("another-secret-0123456789".to_owned()));
    let world = bench.install();
    // The files of the old disk must be older than the cluster's present time.
    world.with(|world| world.pass(60.0));
    let mut machine = Bench::installed().machines().remove(&name("db03")).unwrap();
    machine.generations.clear();
    for path in ["/etc/etcd/etcd.env", "/etc/patroni/patroni.yml"] {
        let file = machine.live.get_mut(path).unwrap();
        file.edit(&file.text().replace("db03", "db09"));
    }
    world.with(|world| {
        world.machines.insert(name("db03"), machine);
        world.members.insert(name("db03"), Member::default());
        world.make_sick("db03", "etcd.service");
    });
    world
}

#[test]
fn a_host_that_was_taken_out_comes_back_whatever_its_files_say() {
    let mut bench = Bench::new();
    let world = with_an_old_disk(&mut bench);
    world.with(|world| world.taken_out.insert(name("db03")));
    let ran = bench.run(&world);
    assert_eq!(ran.code(), 0, "{:?}", ran.outcome);
    assert!(bench.plan(&world).unwrap().is_empty());
}

/// However it breaks: the next run goes on, whatever lies on the host's disk.
fn a_node_that_joins_half_way_joins_with_the_next_run(sweep: Sweep) {
    let new = || {
        let (bench, world) = (Bench::new(), Bench::installed());
        bench.operate(&world, &Operation::Remove(names(&["db03"]))).outcome.unwrap();
        (bench, world)
    };
    let former = || {
        let mut bench = Bench::new();
        let world = with_an_old_disk(&mut bench);
        world.with(|world| world.taken_out.insert(name("db03")));
        (bench, world)
    };
    let all = [Fault::Dead, Fault::LostBefore, Fault::LostAfter];
    for (make, faults) in [(new as fn() -> (Bench, Shared), &all[..]), (former, &all[..1])] {
        let (bench, start) = make();
        let (whole, mut states) = (start.copy(), States::default());
        let before = whole.ids(0).len();
        bench.run(&whole).outcome.unwrap();
        let points = whole.ids(0).into_iter().enumerate().skip(before).filter(|(_, id)| !asks(id));
        for (at, id) in sweep.select_at_most(1, points) {
            for fault in faults.iter().copied() {
                let world = start.copy();
                world.with(|world| world.fault = Some((at, fault)));
                let code = bench.run(&world).code();
                let after = format!("{fault:?} at command {at}, {id:?}, exit code {code}");
                world.with(|world| {
                    world.assert_fault_fired();
                    world.pass(40.0);
                });
                if !states.is_new(&world) {
                    continue;
                }
                bench.run(&world).outcome.unwrap_or_else(|error| panic!("{after}: {error}: {:?}", error.findings()));
                assert!(bench.plan(&world).unwrap().is_empty(), "{after}");
                let taken = world.with(|world| (world.taken_out.len(), world.violations.clone()));
                assert_eq!(taken, (0, Vec::new()), "{after}");
            }
        }
    }
}
sweep!(a_node_that_joins_half_way_joins_with_the_next_run);

/// As long as it counts as a member, its store would go on with data that is older than its votes.
#[test]
fn a_member_on_an_older_disk_is_taken_out_first() {
    let mut bench = Bench::new();
    let world = with_an_old_disk(&mut bench);
    let ran = bench.run(&world);
    assert_eq!(ran.code(), 5, "{:?}", ran.outcome);
    let said = format!("{:?}", ran.outcome);
    assert!(said.contains("`quorate node remove db03`") && !said.contains("certificates_former"), "{said}");
    bench.operate(&world, &Operation::Remove(names(&["db03"]))).outcome.unwrap();
    let ran = bench.run(&world);
    assert_eq!(ran.code(), 0, "{:?}", ran.outcome);
}

/// A leader that has just handed over may have WAL that the backups lack.
#[test]
fn a_node_sends_its_wal_before_it_leaves() {
    let repository = Repository::Folder("/mnt/backup".into());
    let backup = crate::common::backup(repository);
    let bench = changed(|cluster| cluster.backup = Some(backup));
    let world = Bench::installed();
    bench.operate(&world, &Operation::Remove(names(&["db03"]))).outcome.unwrap();
    let ids = world.ids(0).into_iter().filter(|id| ["send-wal", "retire"].contains(id));
    assert_eq!(ids.collect::<Vec<_>>(), ["send-wal", "retire"]);
}
