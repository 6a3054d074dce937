//! Whole runs on clusters whose nodes have different roles, and on clusters without a VIP.

#![allow(clippy::unwrap_used, reason = "a test that can't be set up has failed")]

use quorate::cluster::{Cluster, NodeRole, SecretName};
use quorate::health::Level;
use quorate::plan::{DataFate, Operation};

use crate::common::look::name;
use crate::common::{DEDICATED, SEPARATE_PROXIES, WITNESS, shaped};
use crate::fake::Shared;
use crate::fake::bench::{Bench, Ran};

const VIP: &str = "vip: 192.168.13.48";
const ALL: &str = "etcd,postgresql,haproxy,keepalived";
const PROXY: &str = "haproxy,keepalived";

#[track_caller]
fn succeeded(ran: &Ran) {
    if let Err(error) = &ran.outcome {
        let findings = error.findings().iter().map(|one| format!("{} {}: {}", one.id, one.subject, one.text.english()));
        panic!("{error}\n{:#?}\ndone: {:#?}", findings.collect::<Vec<_>>(), ran.done());
    }
}

/// Asserts that the cluster is healthy, that the next plan is empty, and that no rule was broken on the way.
#[track_caller]
fn settled(bench: &Bench, world: &Shared) {
    assert_eq!(world.with(|world| world.violations.clone()), Vec::<String>::new());
    let findings = bench.verify(world).unwrap();
    let faults = findings.iter().filter(|one| one.level != Level::Ok);
    let faults: Vec<String> = faults.map(|one| format!("{} {}: {}", one.id, one.subject, one.text.english())).collect();
    assert_eq!(faults, Vec::<String>::new());
    let again = bench.run(world);
    succeeded(&again);
    assert_eq!(again.planned, Vec::<String>::new());
    assert_eq!(again.outcome.unwrap().generation, None);
}

/// Applies an inventory to running hosts, and to bare ones for its new nodes.
#[track_caller]
fn applied(world: &Shared, cluster: Cluster) -> Bench {
    let bench = Bench::of(cluster);
    world.with(|world| world.add_hosts(&bench.cluster));
    let ran = bench.run(world);
    assert_eq!(world.with(|world| world.violations.clone()), Vec::<String>::new());
    succeeded(&ran);
    settled(&bench, world);
    bench
}

#[track_caller]
fn installed(roles: &[&str], entry: &str) -> (Bench, Shared) {
    let world = Bench::of(shaped(roles, entry)).world();
    (applied(&world, shaped(roles, entry)), world)
}

/// Installs a shape, switches over, and destroys it.
fn life_cycle(roles: &[&str], entry: &str) {
    life_cycle_of(shaped(roles, entry));
}

fn life_cycle_of(cluster: Cluster) {
    let world = Bench::of(cluster.clone()).world();
    let bench = applied(&world, cluster);
    let machines = world.machines();
    for node in &bench.cluster.nodes {
        let machine = &machines[&node.name];
        for (role, program) in [
            (NodeRole::Voter, "etcd"),
            (NodeRole::Database, "patroni"),
            (NodeRole::Proxy, "haproxy"),
            (NodeRole::VipCandidate, "keepalived"),
        ] {
            let has_it = machine.programs.keys().any(|root| root.contains(program));
            assert_eq!(has_it, node.has_role(role), "{program} on {}", node.name);
        }
        if !node.has_role(NodeRole::Database) {
            let kept = &machine.generations[&1];
            assert!(kept.settings == "null" && kept.record.contains(r#""roles":{}"#), "{kept:?}");
            let password = bench.secrets.get(&SecretName::Probe).unwrap().expose().to_owned();
            let received = |(to, command): &(_, quorate::host::Command)| {
                *to == node.name && String::from_utf8_lossy(&command.stdin).contains(&password)
            };
            assert!(!world.with(|world| world.seen.iter().any(received)), "{} received a password", node.name);
        }
    }

    succeeded(&bench.operate(&world, &Operation::Switchover(None)));
    assert_eq!(world.with(|world| world.leader.clone()), Some(name("db02")));
    settled(&bench, &world);

    bench.destroy(&world, DataFate::Goes).unwrap();
    assert_eq!(world.with(|world| world.violations.clone()), Vec::<String>::new());
    assert!(world.machines().values().all(|machine| machine.programs.is_empty() && machine.owner.is_empty()));
}

#[test]
fn two_database_nodes_and_a_witness() {
    life_cycle(WITNESS, VIP);
}

/// Three nodes with IPv6 addresses. `entry` is inventory text, as for `shaped`.
fn on_ipv6(entry: &str) -> Cluster {
    let nodes = [1, 2, 3].map(|n| format!("  - {{name: db0{n}, address: 'fd00:13::4{}'}}\n", 4 + n)).concat();
    quorate::inventory::parse(&format!("cluster: ha\nnodes:\n{nodes}{entry}\n"), "/nowhere/ha.yml".as_ref()).unwrap()
}

#[test]
fn three_nodes_on_ipv6() {
    life_cycle_of(on_ipv6("vip: 'fd00:13::48'"));
}

#[test]
fn an_ipv6_cluster_gives_up_its_vip() {
    let world = Bench::of(on_ipv6("vip: 'fd00:13::48'")).world();
    applied(&world, on_ipv6("vip: 'fd00:13::48'"));
    let bench = applied(&world, on_ipv6("vip: none"));
    assert_eq!(world.with(|world| world.vip.clone()), None);
    assert_eq!(
        quorate::verify::entry_address(&bench.cluster, quorate::cluster::Endpoint::Primary),
        "[fd00:13::45]:5000,[fd00:13::46]:5000,[fd00:13::47]:5000"
    );
}

#[test]
fn separate_proxies() {
    life_cycle(SEPARATE_PROXIES, VIP);
}

#[test]
fn dedicated_hosts() {
    life_cycle(DEDICATED, VIP);
}

#[test]
fn no_vip() {
    life_cycle(&[ALL; 3], "vip: none");
}

#[test]
fn dedicated_hosts_behind_a_balancer() {
    life_cycle(DEDICATED, "balancer: db.example.com");
}

#[test]
fn a_change_restarts_each_service_on_its_own_nodes() {
    let (_, world) = installed(DEDICATED, VIP);
    let mut cluster = shaped(DEDICATED, VIP);
    crate::fake::bench::set(&mut cluster, "max_connections", 300);
    let bench = applied(&world, cluster);
    for operation in [Operation::Pause, Operation::Resume, Operation::Restart(std::iter::empty().collect())] {
        succeeded(&bench.operate(&world, &operation));
    }
    settled(&bench, &world);
}

#[test]
fn the_proxies_move_to_two_new_hosts_with_one_move_of_the_vip() {
    let world = Bench::installed();
    let (before, moves) = (world.machines(), world.with(|world| world.vip_moves));
    applied(&world, shaped(&[ALL, ALL, ALL, PROXY, PROXY], VIP));
    applied(&world, shaped(SEPARATE_PROXIES, VIP));
    world.with(|world| {
        assert_eq!((world.vip.clone(), world.vip_moves - moves), (Some(name("db04")), 1));
        assert_eq!((world.switchovers, world.leader_restarts), (0, 0));
    });
    let after = world.machines();
    for (node, before) in &before {
        let after = &after[node];
        for unit in ["haproxy.service", "keepalived.service"] {
            assert!(!after.units[unit].active && !after.units[unit].enabled, "{unit} on {node}");
        }
        for unit in ["etcd.service", "patroni.service"] {
            assert!(!after.units[unit].restarted_since(&before.units[unit]), "{unit} on {node}");
        }
        assert!(!after.live.contains_key("/etc/keepalived/keepalived.conf"), "{node}");
    }
}

#[test]
fn a_database_node_becomes_a_witness() {
    let (bench, world) = (Bench::new(), Bench::installed());
    assert_ne!(Bench::of(shaped(WITNESS, VIP)).run(&world).code(), 0, "db03 is still a member");
    let ran = bench.operate(&world, &Operation::RemoveRole(name("db03"), NodeRole::Database));
    succeeded(&ran);
    assert!(ran.outcome.as_ref().unwrap().findings.is_empty(), "{:?}", ran.outcome);
    let units = &world.machines()[&name("db03")].units;
    assert!(!units["patroni.service"].active && units["etcd.service"].active && units["keepalived.service"].active);
    assert!(world.with(|world| world.taken_out.is_empty()));
    applied(&world, shaped(WITNESS, VIP));
}

#[test]
fn a_voter_moves_from_the_leader_to_a_new_host() {
    let (bench, world) = (Bench::new(), Bench::installed());
    let ran = bench.operate(&world, &Operation::RemoveRole(name("db01"), NodeRole::Voter));
    succeeded(&ran);
    assert!(ran.outcome.as_ref().unwrap().findings.is_empty(), "{:?}", ran.outcome);
    assert!(world.machines()[&name("db01")].units["patroni.service"].active);
    applied(&world, shaped(&["postgresql,haproxy,keepalived", ALL, ALL, "etcd"], VIP));
    assert_eq!(
        world.with(|world| world.etcd_listed().cloned().collect::<Vec<_>>()),
        ["db02", "db03", "db04"].map(name)
    );
}

#[test]
fn a_node_that_is_no_voter_leaves_and_returns_without_a_change_of_etcd() {
    for node in ["db03", "db08"] {
        let (bench, world) = installed(DEDICATED, VIP);
        let ran = bench.operate(&world, &Operation::Remove([name(node)].into()));
        succeeded(&ran);
        assert!(ran.outcome.as_ref().unwrap().findings.is_empty(), "{:?}", ran.outcome);
        assert!(world.machines()[&name(node)].units.values().all(|unit| !unit.active), "{node}");
        assert!(world.with(|world| world.taken_out.is_empty()));
        applied(&world, shaped(DEDICATED, VIP));
    }
}

#[test]
fn the_leader_gets_a_proxy_and_the_cluster_gives_up_its_vip() {
    let (_, world) = installed(SEPARATE_PROXIES, VIP);
    let roles = ["etcd,postgresql,haproxy", "etcd,postgresql", "etcd,postgresql", PROXY, PROXY];
    applied(&world, shaped(&roles, VIP));
    applied(&world, shaped(&roles, "vip: none"));
    assert_eq!(world.with(|world| world.vip.clone()), None);
}

#[test]
fn etcd_authentication_is_enabled_through_a_voter_without_patroni() {
    let (bench, world) = installed(DEDICATED, VIP);
    let password = bench.secrets.get(&SecretName::Dcs).map(|secret| secret.expose().to_owned());
    assert!(password.is_some());
    assert_eq!(world.with(|world| world.login.clone()), password);
}

#[test]
fn a_switchover_works_while_the_witness_is_down() {
    let (bench, world) = installed(WITNESS, VIP);
    world.with(|world| world.power("db03", false));
    succeeded(&bench.operate(&world, &Operation::Switchover(None)));
    assert_eq!(world.with(|world| world.leader.clone()), Some(name("db02")));
}
