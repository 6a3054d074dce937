//! A cluster on IPv6. The VIP and two nodes have DNS names that only the control machine can resolve.

use std::fs;
use std::process::Command;

use serde_json::{Value, json};

use super::DEFAULT;
use super::cluster::Cluster;
use crate::harness::{Run, until};

const VIP: &str = "fd00:13::48";
const VIP_NAME: &str = "db.lab.test";

/// Three default nodes with an IPv6 VIP. The lab's bridge drops IPv4 between the hosts.
pub(crate) fn run() {
    let mut cluster = Cluster::boot("ipv6", &[DEFAULT; 3], &["--ipv6"]);
    assert_eq!((cluster.address("db01").as_str(), cluster.vip()), ("fd00:13::45", Some(VIP)));
    drop_ipv4_between_hosts(&cluster);
    cluster.set("firewall", json!("close"));
    write_names(&cluster);

    cluster.part("install", |cluster| {
        cluster.apply(&[]);
        cluster.run(&["status", "--timeout", "30"]).exits(0);
        assert_no_ipv4(cluster);
        for node in cluster.nodes() {
            // Exit code 1: no match.
            cluster.lab.root(&node, "grep -F lab.test /etc/hosts").exits(1);
        }
    });
    cluster.part("verify-full", |cluster| verify_full(cluster));

    cluster.part("switchover", |cluster| {
        let standby = cluster.synchronous_standby();
        cluster.run(&["switchover", "--yes"]).exits(0);
        assert_eq!(cluster.leader(), standby);
    });
    let leader = cluster.leader();
    cluster.move_vip_to(&leader);
    cluster.lose("the leader with the VIP", &leader);
    cluster.lose("the synchronous standby", &cluster.synchronous_standby());

    cluster.part("after the reboots", |cluster| {
        cluster.run(&["plan", "--exit-code"]).exits(0);
        assert_no_ipv4(cluster);
        assert_eq!(inventory(cluster)["vip"], VIP_NAME, "the test has overwritten the DNS names");
    });
    cluster.down();
}

fn inventory(cluster: &Cluster) -> Value {
    let text = fs::read_to_string(cluster.lab.inventory()).expect("the lab's inventory");
    serde_yaml::from_str(&text).expect("the lab's inventory")
}

/// Replaces the addresses of db01, db02 and the VIP with DNS names in the inventory file. `cluster` keeps the addresses for the
/// test's own clients, so a later `Cluster::set` would write them to the file again.
fn write_names(cluster: &Cluster) {
    let mut inventory = inventory(cluster);
    inventory["vip"] = json!(VIP_NAME);
    let mut hosts = vec![format!("{VIP} {VIP_NAME}")];
    for (index, node) in ["db01", "db02"].into_iter().enumerate() {
        let name = format!("{node}.lab.test");
        inventory["nodes"][index]["address"] = json!(name);
        hosts.push(format!("{} {name}", cluster.address(node)));
    }
    cluster.lab.resolve(&hosts);
    fs::write(cluster.lab.inventory(), format!("{inventory:#}\n")).expect("the inventory can be written");
}

/// Runs an nftables command in the lab's network namespace, and returns its output.
#[track_caller]
fn nft(cluster: &Cluster, command: &str) -> String {
    Run::of(Command::new("nsenter").arg(cluster.network()).args(["--", "nft", command])).exits(0).out
}

/// Counts and drops IPv4 packets from one host to another. Downloads go to the gateway, so they do not pass this hook.
fn drop_ipv4_between_hosts(cluster: &Cluster) {
    nft(cluster, "add table bridge between_hosts");
    nft(cluster, "add chain bridge between_hosts forward { type filter hook forward priority 0; }");
    nft(cluster, "add rule bridge between_hosts forward ip daddr 192.168.13.0/24 counter drop");
}

/// Asserts that no host has sent an IPv4 packet to another, and that etcd, Patroni and PostgreSQL have IPv6 connections between hosts.
#[track_caller]
fn assert_no_ipv4(cluster: &Cluster) {
    let rules = nft(cluster, "list table bridge between_hosts");
    assert!(rules.contains("counter packets 0 "), "a host has sent IPv4 packets to another host:\n{rules}");
    let leader = cluster.leader();
    let own = format!("[{}]", cluster.address(&leader));
    let is_from_other_host = |line: &str| {
        line.split_whitespace().nth(4).is_some_and(|peer| peer.starts_with("[fd00:13::") && !peer.starts_with(&own))
    };
    for port in [2380, 8008, 5432] {
        // All states are listed, because the connections of health checks are short.
        let list = format!("ss -Htan sport = :{port}");
        until(&format!("an IPv6 connection to port {port} of {leader}"), || {
            cluster.lab.root(&leader, &list).exits(0).out.lines().any(is_from_other_host).then_some(())
        });
    }
}

/// A client verifies the server's certificate against the VIP's address and against its name, and rejects another name.
fn verify_full(cluster: &Cluster) {
    let authority = cluster.run(&["certs", "ca"]).exits(0).out;
    fs::write(cluster.lab.folder().join("shared/ca.pem"), authority).expect("the shared directory can be written");
    let password = cluster.secret("role_app");
    let connect = |host: &str, port: u16| {
        let target = format!("host={host} hostaddr={VIP} port={port} dbname=app user=app connect_timeout=60");
        let script = format!(
            "PGPASSWORD='{password}' /usr/lib/postgresql/*/bin/psql -XAtq -c 'SELECT pg_is_in_recovery()' \
             -d '{target} sslmode=verify-full sslrootcert=/mnt/shared/ca.pem'"
        );
        cluster.lab.root("db03", &script)
    };
    for host in [VIP, VIP_NAME] {
        assert_eq!(connect(host, 5000).exits(0).out.trim(), "f");
        assert_eq!(connect(host, 5001).exits(0).out.trim(), "t");
    }
    let rejected = connect("other.lab.test", 5000).exits(2);
    assert!(rejected.err.contains("does not match host name"), "{}", rejected.err);
}
