//! Roles and the entry address: the model, the rules that apply to some nodes only, and `quorate init`.

use std::path::Path;
use std::process::{Command, Output, Stdio};

use quorate::cluster::{Cluster, EntryAddress, Node};
use quorate::inventory;

use crate::common::{DEDICATED, SEPARATE_PROXIES, WITNESS, cluster, shaped};

const VIP: &str = "vip: 192.168.13.48";

fn names<'a>(nodes: impl Iterator<Item = &'a Node>) -> Vec<&'a str> {
    nodes.map(|node| node.name.as_str()).collect()
}

/// Returns the numbers of voters, database nodes, proxies and VIP candidates.
fn counts(cluster: &Cluster) -> [usize; 4] {
    let (voters, database_nodes) = (cluster.voters().count(), cluster.database_nodes().count());
    [voters, database_nodes, cluster.proxies().count(), cluster.vip_candidates().count()]
}

/// Returns the codes of the errors in an example after one replacement, and with further lines.
fn errors(example: &str, (from, to): (&str, &str), lines: &str) -> Vec<String> {
    let text = std::fs::read_to_string(format!("inventories/{example}.yml")).expect("an example");
    let result = inventory::parse(&(text.replace(from, to) + lines), Path::new("prod.yml"));
    result.err().iter().flat_map(inventory::Diagnostics::findings).map(|finding| finding.code.to_string()).collect()
}

#[test]
fn every_shape_works_with_every_entry_address() {
    for (roles, database_nodes) in [(WITNESS, 2), (SEPARATE_PROXIES, 3), (DEDICATED, 3)] {
        assert_eq!(counts(&shaped(roles, VIP)), [3, database_nodes, 2, 2]);
        for entry in ["vip: none", "balancer: db.example.com", "vip: none\nbalancer: 10.0.0.1"] {
            let cluster = shaped(roles, entry);
            assert_eq!(counts(&cluster), [3, database_nodes, 2, 0]);
            assert_eq!(cluster.entry == EntryAddress::Proxies, entry == "vip: none");
            assert_eq!(cluster.haproxy.health_port, Some(8404));
        }
    }
}

#[test]
fn an_inventory_without_the_new_keys_has_all_roles_and_no_health_port() {
    let cluster = cluster(3);
    assert_eq!((counts(&cluster), cluster.haproxy.health_port), ([3; 4], None));
    assert_eq!(shaped(WITNESS, &format!("{VIP}\nhaproxy: {{health_port: 9000}}")).haproxy.health_port, Some(9000));
}

#[test]
fn the_vip_order_moves_only_the_candidates() {
    let cluster = shaped(SEPARATE_PROXIES, &format!("{VIP}\nkeepalived: {{order: [db05, db04]}}"));
    assert_eq!(names(cluster.nodes.iter()), ["db01", "db02", "db03", "db05", "db04"]);
}

#[test]
fn only_vip_candidates_must_be_in_the_subnet_of_the_vip() {
    // In a larger subnet, an address may end with 0.
    assert_eq!(errors("dedicated-hosts", ("10.20.1.11", "10.20.1.0"), ""), [""; 0]);
    assert_eq!(errors("dedicated-hosts", ("10.20.3.12", "10.20.4.12"), ""), ["Q0306"]);
    assert_eq!(errors("dedicated-hosts", ("10.20.2.11", "10.20.3.100"), ""), ["Q0305"]);
}

#[test]
fn ports_conflict_only_on_the_same_node() {
    let line = "haproxy: {primary_port: 5432}";
    assert_eq!(errors("separate-proxies", ("", ""), line), [""; 0]);
    assert_eq!(errors("witness", ("", ""), line), ["Q0308"]);
    assert_eq!(errors("separate-proxies", ("", ""), "haproxy: {health_port: 7000}"), ["Q0308"]);
}

#[test]
fn replication_limits_count_only_database_nodes() {
    let check = |lines| errors("dedicated-hosts", ("", ""), lines);
    assert_eq!(check("postgresql: {parameters: {max_wal_senders: 4}, slots: [{name: etcd01}]}"), [""; 0]);
    assert_eq!(check("postgresql: {parameters: {max_wal_senders: 3}}"), ["Q0604"]);
    assert_eq!(check("postgresql: {slots: [{name: db01}]}"), ["Q0624"]);
    assert_eq!(check("patroni: {synchronous_node_count: 3}"), ["Q0403"]);
}

#[test]
fn a_balancer_is_an_address_or_a_dns_name() {
    for (host, code) in [("10.0.0.256", "Q0207"), ("'::1'", "Q0307"), ("127.0.0.1", "Q0307"), ("a_b.example", "Q0206")]
    {
        assert_eq!(errors("no-vip", ("", ""), &format!("balancer: {host}")), [code], "{host}");
    }
}

fn init(directory: &Path, arguments: &str) -> Output {
    let mut command = Command::new(env!("CARGO_BIN_EXE_quorate"));
    command.arg("init").args(arguments.split_whitespace()).current_dir(directory).env_remove("QUORATE_INVENTORY");
    command.stdin(Stdio::null()).output().expect("quorate runs")
}

fn initialized(arguments: &str) -> Cluster {
    let directory = tempfile::tempdir().expect("a directory");
    let output = init(directory.path(), arguments);
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    inventory::load(&directory.path().join("quorate.yml")).expect("a valid inventory")
}

#[test]
fn the_init_command_in_each_example_writes_the_same_topology() {
    let topology = |cluster: &Cluster| {
        let nodes = cluster.nodes.iter().map(|node| (node.name.clone(), node.address, node.roles.clone()));
        (nodes.collect::<Vec<_>>(), cluster.entry_hosts())
    };
    for name in ["witness", "separate-proxies", "dedicated-hosts", "no-vip", "ipv6"] {
        let path = format!("inventories/{name}.yml");
        let text = std::fs::read_to_string(&path).expect("an example");
        let (_, arguments) = text.lines().find_map(|line| line.split_once("quorate init")).expect("a command");
        let example = inventory::load(Path::new(&path)).expect("a valid inventory");
        assert_eq!(topology(&initialized(arguments)), topology(&example));
    }
}

#[test]
fn init_accepts_every_spelling_of_an_ipv6_address() {
    let cluster = initialized("--balancer [2001:DB8::9] 2001:db8:0:0:0:0:0:1 b=[2001:db8::2] 2001:DB8::3");
    let addresses: Vec<String> = cluster.nodes.iter().map(|node| node.address.to_string()).collect();
    assert_eq!(addresses, ["2001:db8::1", "2001:db8::2", "2001:db8::3"]);
    assert_eq!(cluster.entry_hosts(), ["2001:db8::9"]);
}

#[test]
fn init_keeps_the_number_of_voters_odd() {
    for (count, voters) in [(4, 3), (5, 5), (6, 5), (9, 5)] {
        let nodes: Vec<String> = (1..=count).map(|number| format!("192.0.2.{number}")).collect();
        let cluster = initialized(&format!("--balancer db.example.com {}", nodes.join(" ")));
        assert_eq!(counts(&cluster), [voters, count, count, 0]);
        assert_eq!(cluster.entry_hosts(), ["db.example.com"]);
    }
}

#[test]
fn init_writes_nothing_for_an_invalid_topology() {
    for (arguments, expected) in [
        ("--vip none", "--witness"),
        ("--vip none 2001:db8::3", "Q0317"),
        ("--vip db.invalid 192.0.2.3", "Q0214"),
        ("--vip none db03.invalid", "Q0214"),
        ("--vip none --witness 192.0.2.4 192.0.2.3", "Q0301"),
        ("--vip none --etcd 192.0.2.4,192.0.2.5", "Q0301"),
        ("--vip 192.0.2.9 --balancer db.example.com 192.0.2.3", "VIP"),
        ("--balancer db.example.com:5432 192.0.2.3", "URL"),
    ] {
        let directory = tempfile::tempdir().expect("a directory");
        let output = init(directory.path(), &format!("{arguments} 192.0.2.1 192.0.2.2"));
        let errors = String::from_utf8_lossy(&output.stderr);
        assert!(output.status.code() == Some(2) && errors.contains(expected), "{arguments}: {errors}");
        assert_eq!(std::fs::read_dir(directory.path()).expect("a directory").count(), 0);
    }
}
