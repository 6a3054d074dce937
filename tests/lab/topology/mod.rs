//! Clusters whose hosts have different roles, or no VIP. Each test installs one shape and then loses one host of each kind while a
//! client writes through the entry address.

pub(crate) mod application;
mod cluster;
pub(crate) mod connection;
pub(crate) mod databases;
pub(crate) mod extensions;
mod files;
pub(crate) mod ipv6;
pub(crate) mod monitoring;
mod operations;
pub(crate) mod reboot;
pub(crate) mod storage;
pub(crate) mod vip_check;

use std::time::SystemTime;

use cluster::Cluster;

use crate::harness::{Lab, until};

/// The inventory lists no roles for the node.
const DEFAULT: &[&str] = &[];
const ETCD: &[&str] = &["etcd"];
const DATABASE: &[&str] = &["postgresql"];
const DATABASE_AND_ETCD: &[&str] = &["etcd", "postgresql"];
const PROXY: &[&str] = &["haproxy", "keepalived"];

/// Boots and installs a shape, and checks the second plan and the files on each host.
fn install(name: &str, shape: &[&[&str]], options: &[&str]) -> Cluster {
    let mut cluster = Cluster::boot(name, shape, options);
    cluster.part("install", |cluster| {
        cluster.apply(&[]);
        files::assert_only_own_roles(cluster, &cluster.nodes());
        cluster.run(&["status", "--timeout", "30"]).exits(0);
    });
    cluster
}

/// Two database nodes and an etcd witness.
pub(crate) fn witness() {
    let mut cluster = install("witness", &[DEFAULT, DEFAULT, ETCD], &[]);
    cluster.part("switchover", |cluster| {
        let standby = cluster.synchronous_standby();
        cluster.run(&["switchover", "--yes"]).exits(0);
        assert_eq!(cluster.leader(), standby);
    });
    cluster.lose("the witness", "db03");
    cluster.lose("the leader", &cluster.leader());
    cluster.down();
}

/// Three database nodes, three etcd hosts and two proxies.
pub(crate) fn dedicated() {
    let mut cluster = install("dedicated", &[DATABASE, DATABASE, DATABASE, ETCD, ETCD, ETCD, PROXY, PROXY], &[]);
    cluster.lose("an etcd host", "db04");
    cluster.lose("the proxy with the VIP", &cluster.vip_holder());
    cluster.lose("the leader", &cluster.leader());
    cluster.part("logs", |cluster| operations::logs(cluster));
    cluster.part("backup", operations::backup);
    cluster.part("restore", |cluster| operations::restore(cluster));
    cluster.part("destroy", |cluster| operations::destroy(cluster));
    cluster.down();
}

/// Three nodes in two subnets. Clients list the proxies, because there is no VIP.
pub(crate) fn two_subnets() {
    let mut cluster = install("subnets", &[DEFAULT; 3], &["--second-subnet", "db03"]);
    assert_eq!(cluster.entry_hosts(), ["192.168.13.45", "192.168.13.46", "192.168.14.47"]);
    let leader = cluster.leader();
    for (kind, node) in [("the first proxy", "db01"), ("the host in the second subnet", "db03")] {
        if node != leader {
            cluster.lose(kind, node);
        }
    }
    cluster.lose("the leader", &cluster.leader());
    cluster.part("health endpoint", |cluster| operations::health_endpoint(cluster));
    cluster.down();
}

/// A default cluster moves its proxies to two new hosts. Then one database node becomes a witness.
pub(crate) fn move_proxies() {
    let mut cluster = Cluster::copy("move");
    let writer = cluster.writer();
    let original = cluster.nodes();
    let (holder, began, start) = (cluster.vip_holder(), SystemTime::now(), writer.good());
    let later_holders = |cluster: &Cluster| -> Vec<String> {
        cluster.vip_masters_since(began).into_iter().filter(|node| *node != holder).collect()
    };

    let proxies = cluster.part("add two proxies", |cluster| {
        let proxies = [cluster.add_node(PROXY), cluster.add_node(PROXY)];
        cluster.apply(&["--max-impact", "switchover"]);
        files::assert_only_own_roles(cluster, &proxies);
        assert_eq!(cluster.vip_holder(), holder);
        assert_eq!(later_holders(cluster), Vec::<String>::new(), "the VIP has moved");
        writer.since(start).assert_uninterrupted();
        proxies
    });

    cluster.part("remove the proxies from the database nodes", |cluster| {
        for node in &original {
            cluster.set_roles(node, DATABASE_AND_ETCD);
        }
        cluster.apply(&["--max-impact", "switchover"]);
        assert!(proxies.contains(&cluster.vip_holder()));
        assert_eq!(later_holders(cluster), [cluster.vip_holder()], "the VIP must move exactly once");
        assert_eq!(writer.since(start).interruptions().len(), 1);
        for node in &original {
            for role in PROXY {
                files::assert_removed(cluster, node, role);
            }
        }
    });

    let witness = cluster.part("turn a database node into a witness", make_witness);
    cluster.lose("the witness", &witness);
    files::assert_removed(&cluster, &witness, "postgresql");
    cluster.lose("the proxy with the VIP", &cluster.vip_holder());
    cluster.lose("the leader", &cluster.leader());
    cluster.down();
}

/// Removes the role `postgresql` from the asynchronous replica, and returns that node.
fn make_witness(cluster: &mut Cluster) -> String {
    let remaining = [cluster.leader(), cluster.synchronous_standby()];
    let node = cluster.with_role("postgresql").into_iter().find(|node| !remaining.contains(node)).expect("a replica");
    let writer = cluster.writer();
    let start = writer.good();

    // An inventory change alone must not remove a role that holds data.
    cluster.set_roles(&node, ETCD);
    let refused = cluster.run(&["apply", "--yes"]).exits(5);
    let text = format!("{} {}", refused.out, refused.err).split_whitespace().collect::<Vec<_>>().join(" ");
    assert!(text.contains("--role postgresql"), "the refusal does not name `node remove --role postgresql`");
    cluster.set_roles(&node, DATABASE_AND_ETCD);

    cluster.run(&["node", "remove", &node, "--role", "postgresql", "--yes"]).exits(0);
    cluster.set_roles(&node, ETCD);
    cluster.apply(&["--max-impact", "restart-replica"]);
    cluster.lab.root(&node, "systemctl is-active etcd && ! pgrep -x postgres").exits(0);
    writer.since(start).assert_uninterrupted();
    node
}

/// Follows "A host is permanently lost" in the troubleshooting guide, with a host that is added to the running lab.
pub(crate) fn replace_host() {
    let mut cluster = Cluster::copy("replace");
    let lost = cluster.leader();
    cluster.move_vip_to(&lost);
    cluster.part("lose the leader and remove it", |cluster| {
        cluster.synchronous_standby();
        cluster.power_off(&lost);
        // The guide says to wait for a new leader, and to repeat the command while Patroni still lists the node.
        cluster.leader();
        cluster.run_until(&["node", "remove", &lost, "--skip-unreachable", &lost, "--yes"], 0);
    });
    let new = cluster.part("add the new host", |cluster| {
        let new = cluster.replace_node(&lost);
        cluster.apply(&[]);
        files::assert_only_own_roles(cluster, &cluster.nodes());
        cluster.run(&["status", "--timeout", "30"]).exits(0);
        new
    });
    cluster.lose("the new host", &new);
    cluster.part("boot the removed host", |cluster| {
        cluster.lab.boot_host(&lost);
        cluster.wait_until_healthy();
        assert_ne!(cluster.vip_holder(), lost);
        assert_ne!(cluster.sql(&lost, "SELECT 1").code, 0, "PostgreSQL is running on the removed host");
    });
    cluster.down();
}

/// The lab itself, without a cluster: twelve hosts, of which one is added to a copy and creates the second subnet.
pub(crate) fn lab_hosts() {
    Lab::fresh("hosts", &["--nodes", "11"]).stop();
    let lab = Lab::copy("hosts", "hosts-copy");
    lab.boot();
    let running = lab.pids();
    assert_eq!(lab.add(&["--second-subnet"]), "db12");
    assert_eq!(lab.host_field("db12", "address"), "192.168.14.57");
    let mut after = lab.pids();
    assert!(after.remove("db12").is_some());
    assert_eq!(after, running, "adding a host has restarted another one");
    lab.root("db11", "ping -c 1 -W 5 192.168.14.57").exits(0);
    lab.root("db12", "ping -c 1 -W 5 192.168.13.45").exits(0);
    // The subnets are routed without NAT, so db01 sees the address of db12.
    let connect = "exec 3<>/dev/tcp/192.168.13.45/22; read -r banner <&3; exec sleep 600";
    lab.root("db12", &format!("systemd-run -q bash -c '{connect}'")).exits(0);
    until("a connection from db12", || lab.root("db01", "ss -Htn").out.contains("192.168.14.57").then_some(()));
    lab.down();
    Lab::remove("hosts");
}
