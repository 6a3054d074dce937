//! A cluster of which one host is away for long, and runs that were told to go on without it.

#![allow(clippy::unwrap_used, reason = "a test that can't be set up has failed")]

use std::collections::BTreeSet;

use quorate::cluster::{Identifier, NodeName, ParameterValue};
use quorate::health::Level;
use quorate::plan::Operation;

use crate::common::look::name;
use crate::fake::bench::{Bench, changed, set};
use crate::fake::{Machine, Member, Shared};

fn without_db03() -> Shared {
    let world = Bench::installed();
    world.with(|world| world.power("db03", false));
    world
}

#[test]
fn a_change_reaches_the_others_at_once_and_the_host_when_it_is_back() {
    let bench = changed(|cluster| {
        cluster.haproxy.timeout_client += 60;
        set(cluster, "work_mem", 9000);
        set(cluster, "max_replication_slots", 20);
    });
    let world = without_db03();
    let ran = bench.run(&world);
    let outcome = ran.outcome.as_ref().unwrap();
    assert!(ran.planned.iter().all(|id| !id.starts_with("db03/")), "{:?}", ran.planned);
    assert_eq!(ran.done().len(), ran.planned.len());
    // What is still wrong is said: that host, and what follows from it.
    let wrong: Vec<_> = outcome.findings.iter().filter(|finding| finding.level != Level::Ok).collect();
    let told = |finding: &&quorate::health::Finding| {
        finding.id == "host.answers" || finding.follows.as_deref() == Some("host.answers db03")
    };
    assert!(!wrong.is_empty() && wrong.iter().all(told), "{wrong:?}");
    assert!(world.with(|world| world.violations.is_empty()));
    assert!(bench.plan(&world).unwrap().is_empty(), "it would do it again");

    world.with(|world| world.power("db03", true));
    let ran = bench.run(&world);
    ran.outcome.unwrap();
    assert!(!ran.planned.is_empty() && ran.planned.iter().all(|id| id.starts_with("db03/")), "{:?}", ran.planned);
    assert!(bench.plan(&world).unwrap().is_empty());
}

/// A host that is not fit any more is one finding of `verify`, which still tells all about the others; a change is refused.
#[test]
fn a_host_without_its_network_or_with_a_sick_disk_hides_nothing() {
    for (from, to, id, code) in [
        ("inet 192.168.13.", "inet 10.199.123.", "net.interface", 5),
        ("VERSION_ID=\"13\"", "VERSION_ID=\"12\"", "os.mixed", 5),
        ("=os 0 285", "=os 0 999999", "host.answers", 1),
    ] {
        let (bench, world) = (Bench::new(), Bench::installed());
        let second = bench.cluster.nodes[1].name.clone();
        world.with(|world| world.altered.insert(second, (from.to_owned(), to.to_owned())));
        let findings = bench.verify(&world).unwrap();
        let of = |id: &str| findings.iter().find(|finding| finding.id == id).map(|finding| finding.level);
        assert_eq!((of(id), of("sql.write")), (Some(Level::Degraded), Some(Level::Ok)), "{id}: {findings:?}");
        assert_eq!(changed(|cluster| cluster.haproxy.timeout_client += 60).run(&world).code(), code, "{id}");
    }
}

/// During an outage, what is there starts although another host is lost.
#[test]
fn services_start_without_a_lost_host_though_nobody_leads() {
    let world = without_db03();
    world.with(|world| {
        for node in ["db01", "db02"] {
            world.stop(&NodeName::new(node).unwrap(), "patroni.service");
        }
        world.pass(40.0);
    });
    let ran = Bench::new().run(&world);
    assert_eq!(ran.planned, ["db01/patroni/start", "db02/patroni/start"]);
    ran.outcome.unwrap();
}

/// One that was taken out, and has no other machine yet: the two that are left are all the members.
#[test]
fn a_node_that_was_taken_out_holds_nothing_up_while_its_host_is_away() {
    let (bench, world) = (Bench::new(), without_db03());
    bench.operate(&world, &Operation::Remove([name("db03")].into())).outcome.unwrap();
    let ran = bench.operate(&world, &Operation::Switchover(None));
    assert_eq!(ran.code(), 0, "{:?}", ran.outcome);
    let ran = changed(|cluster| set(cluster, "max_replication_slots", 20)).run(&world);
    assert!(ran.outcome.as_ref().is_ok_and(|outcome| outcome.generation.is_some()), "{:?}", ran.outcome);
    // Its absence is still told, and one that is there and no member is a fault of its own.
    let level = || {
        let findings = bench.verify(&world).unwrap();
        let members = findings.into_iter().find(|finding| finding.id == "etcd.members").unwrap();
        (members.level, members.follows)
    };
    assert_eq!(level(), (Level::Degraded, Some("host.answers db03".to_owned())));
    world.with(|world| world.power("db03", true));
    assert_eq!(level(), (Level::Degraded, None));
}

/// Two hosts were lost, and etcd goes on with one member. One of them is repaired first.
#[test]
fn a_repaired_node_joins_while_another_is_still_lost() {
    let (bench, world) = (Bench::new(), without_db03());
    world.with(|world| {
        world.machines.insert(name("db02"), Machine::default());
        world.members.insert(name("db02"), Member::default());
        world.taken_out = [name("db02"), name("db03")].into();
        world.pass(40.0);
    });
    let ran = bench.run(&world);
    assert_eq!(ran.code(), 0, "{:?}", ran.outcome);
    assert!(ran.planned.contains(&"db02/etcd/join".to_owned()), "{:?}", ran.planned);
    assert_eq!(world.with(|world| world.taken_out.clone()), [name("db03")].into());
}

/// What a host had before it was taken out is no vote: neither by `node remove`, nor where etcd went on without it.
#[test]
fn etcd_goes_on_alone_beside_the_old_data_of_one_that_was_taken_out() {
    let bench = Bench::new();
    let recover = Operation::Recover(name("db01"));
    let world = Bench::installed();
    bench.operate(&world, &Operation::Remove([name("db03")].into())).outcome.unwrap();
    world.with(|world| world.power("db02", false));
    let ran = bench.operate(&world, &recover);
    assert_eq!(ran.code(), 0, "{:?}", ran.outcome);

    // A run died between adding a member and starting it.
    let world = Bench::installed();
    world.with(|world| {
        world.taken_out.insert(name("db03"));
        for node in ["db02", "db03"] {
            world.stop(&name(node), "etcd.service");
        }
        world.machines.get_mut(&name("db02")).unwrap().units.get_mut("etcd.service").unwrap().started = 0.0;
        world.pass(40.0);
    });
    let ran = bench.run(&world);
    assert_eq!(ran.code(), 5, "{:?}", ran.outcome);
    assert!(format!("{:?}", ran.outcome).contains("quorate etcd recover --survivor db01"), "{:?}", ran.outcome);
    let ran = bench.operate(&world, &recover);
    assert_eq!(ran.code(), 0, "{:?}", ran.outcome);
    let ran = bench.run(&world);
    assert_eq!(ran.code(), 0, "{:?}", ran.outcome);
    assert!(world.with(|world| world.taken_out.is_empty()));
}

/// The cluster's own roles show a certificate everywhere before any PostgreSQL demands one, and until none does.
#[test]
fn no_server_demands_a_certificate_that_another_node_does_not_show() {
    let file = || ParameterValue::Text("/etc/clients.pem".to_owned());
    let theirs = changed(|cluster| {
        cluster.postgresql.parameters.insert(Identifier::new("ssl_ca_file").unwrap(), file());
    });
    let (ours, world) = (Bench::new(), Bench::installed());
    let is = |expected: &[(bool, bool)]| {
        let of = |machine: &Machine| {
            let text = machine.live["/etc/patroni/patroni.yml"].text();
            (text.contains(" sslcert: '/etc/patroni/tls/etcd.pem'"), text.contains("clientcert="))
        };
        let found: BTreeSet<_> = world.with(|world| world.machines.values().map(of).collect());
        assert_eq!(found, expected.iter().copied().collect(), "(shown, demanded)");
    };
    is(&[(true, true)]);
    let former = world.machines().remove(&name("db03")).unwrap();
    assert!(theirs.run(&world).outcome.unwrap().has_next_stage);
    is(&[(true, false)]);
    // Whoever still shows one would be refused by the first that takes those of others.
    assert!(theirs.run(&world).outcome.unwrap().has_next_stage);
    is(&[(false, false)]);
    assert!(!theirs.run(&world).outcome.unwrap().has_next_stage);
    is(&[(false, false)]);
    assert!(theirs.plan(&world).unwrap().is_empty());

    // A host that comes back with the former settings is changed alone: the others' clients come with certificates that they take.
    let others = || {
        let text = |node| world.with(|world| world.machines[&name(node)].live["/etc/patroni/patroni.yml"].text());
        ["db01", "db02"].map(text)
    };
    let settled = others();
    world.with(|world| world.machines.get_mut(&name("db03")).unwrap().live.clone_from(&former.live));
    world.with(|world| world.pass(20.0));
    assert!(!theirs.run(&world).outcome.unwrap().has_next_stage);
    assert_eq!(others(), settled);
    is(&[(false, false)]);

    // A host that is away shows none when it is back.
    world.with(|world| world.power("db03", false));
    // Whoever knows another authority asks for none before a certificate of the cluster is shown.
    ours.run(&world).outcome.unwrap();
    is(&[(false, false)]);
    for _ in 0..2 {
        ours.run(&world).outcome.unwrap();
        is(&[(false, false), (true, false)]);
    }
    world.with(|world| world.power("db03", true));
    while ours.run(&world).outcome.unwrap().has_next_stage {}
    is(&[(true, true)]);
    assert!(ours.plan(&world).unwrap().is_empty());
}

/// Replicas demand the cluster's certificate of their leader only while all servers show it.
#[test]
fn no_replica_demands_a_certificate_that_its_leader_does_not_show() {
    let file = || ParameterValue::Text("/etc/company.pem".to_owned());
    let company = changed(|cluster| {
        cluster.postgresql.parameters.insert(Identifier::new("ssl_cert_file").unwrap(), file());
    });
    let (ours, world) = (Bench::new(), Bench::installed());
    let checks = || {
        let text = world.with(|world| world.machines[&name("db02")].live["/etc/patroni/patroni.yml"].text());
        text.contains("sslmode:")
    };
    // For all nodes together, or each by itself.
    let mut each = Bench::new();
    for node in &mut each.cluster.nodes {
        node.parameters.insert(Identifier::new("ssl_cert_file").unwrap(), file());
    }
    each.fill();
    for theirs in [company, each] {
        while theirs.run(&world).outcome.unwrap().has_next_stage {}
        assert!(!checks());
        assert!(ours.run(&world).outcome.unwrap().has_next_stage && !checks());
        assert!(!ours.run(&world).outcome.unwrap().has_next_stage && checks());
        assert!(ours.plan(&world).unwrap().is_empty());
    }
}
