//! Clusters whose hosts have different roles, or no VIP. Each test installs one shape and then loses one host of each kind while a
//! client writes through the entry address.

mod application;
mod cluster;
mod connection;
mod databases;
mod extensions;
mod files;
mod ipv6;
mod monitoring;
mod operations;
mod reboot;
mod storage;
mod vip_check;
mod writer;

use std::time::{Duration, SystemTime};

pub(crate) use application::{application, long_application};
use cluster::Cluster;
pub(crate) use connection::long_connection_and_logs;
pub(crate) use databases::long_locales_and_roles;
pub(crate) use extensions::long_extensions;
pub(crate) use ipv6::long_ipv6;
pub(crate) use monitoring::long_monitoring;
pub(crate) use reboot::{long_reboot, long_reboot_with_updates};
pub(crate) use storage::long_storage;
pub(crate) use vip_check::long_vip_check;
use writer::Writer;

use crate::cores;
use crate::harness::{Lab, until};
use crate::stalls::assert_timely;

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
    let writer = Writer::start(&cluster);
    cluster.part("switchover", |cluster| {
        let (standby, start) = (cluster.synchronous_standby(), writer.next_row());
        cluster.run(&["switchover", "--yes"]).exits(0);
        assert_eq!(cluster.leader(), standby);
        eprintln!("{}: switchover: {}", cluster.lab.name(), writer.since(start));
        writer.assert_no_row_lost(cluster);
    });
    cluster.lose("the witness", "db03", &writer);
    cluster.lose("the leader", &cluster.leader(), &writer);
    drop(writer);
    cluster.down();
}

/// Three database nodes with etcd, and two proxies.
pub(crate) fn long_separate_proxies() {
    let shape = [DATABASE_AND_ETCD, DATABASE_AND_ETCD, DATABASE_AND_ETCD, PROXY, PROXY];
    let mut cluster = install("proxies", &shape, &[]);
    let writer = Writer::start(&cluster);
    cluster.lose("the proxy with the VIP", &cluster.vip_holder(), &writer);
    cluster.lose("the leader", &cluster.leader(), &writer);
    drop(writer);
    cluster.down();
}

/// Three database nodes, three etcd hosts and two proxies.
pub(crate) fn long_dedicated() {
    let mut cluster = install("dedicated", &[DATABASE, DATABASE, DATABASE, ETCD, ETCD, ETCD, PROXY, PROXY], &[]);
    let writer = Writer::start(&cluster);
    cluster.lose("an etcd host", "db04", &writer);
    cluster.lose("the proxy with the VIP", &cluster.vip_holder(), &writer);
    cluster.lose("the leader", &cluster.leader(), &writer);
    drop(writer);
    cluster.part("logs", |cluster| operations::logs(cluster));
    cluster.part("backup", operations::backup);
    cluster.part("restore", |cluster| operations::restore(cluster));
    cluster.part("destroy", |cluster| operations::destroy(cluster));
    cluster.down();
}

/// Three nodes in two subnets. Clients list the proxies, because there is no VIP.
pub(crate) fn long_two_subnets() {
    let mut cluster = install("subnets", &[DEFAULT; 3], &["--second-subnet", "db03"]);
    assert_eq!(cluster.entry_hosts(), ["192.168.13.45", "192.168.13.46", "192.168.14.47"]);
    let writer = Writer::start(&cluster);
    let leader = cluster.leader();
    for (kind, node) in [("the first proxy", "db01"), ("the host in the second subnet", "db03")] {
        if node != leader {
            cluster.lose(kind, node, &writer);
        }
    }
    cluster.lose("the leader", &cluster.leader(), &writer);
    drop(writer);
    cluster.part("health endpoint", |cluster| operations::health_endpoint(cluster));
    cluster.down();
}

/// A default cluster moves its proxies to two new hosts. Then one database node becomes a witness.
pub(crate) fn long_move_proxies() {
    let mut cluster = install("move", &[DEFAULT; 3], &[]);
    let original = cluster.nodes();
    let writer = Writer::start(&cluster);
    let (holder, began, start) = (cluster.vip_holder(), SystemTime::now(), writer.next_row());
    let later_holders = |cluster: &Cluster| -> Vec<String> {
        cluster.vip_masters_since(began).into_iter().filter(|node| *node != holder).collect()
    };

    let proxies = cluster.part("add two proxies", |cluster| {
        let proxies = [cluster.add_node(PROXY), cluster.add_node(PROXY)];
        cluster.apply(&["--max-impact", "switchover"]);
        files::assert_only_own_roles(cluster, &proxies);
        assert_eq!(cluster.vip_holder(), holder);
        assert_eq!(later_holders(cluster), Vec::<String>::new(), "the VIP has moved");
        // Pauses are not counted here, because the new hosts boot and install packages on the same machine.
        let period = writer.since(start);
        assert_eq!(period.interruptions(), 0, "{period}");
        proxies
    });

    cluster.part("remove the proxies from the database nodes", |cluster| {
        for node in &original {
            cluster.set_roles(node, DATABASE_AND_ETCD);
        }
        let removal = cores::timed(cluster.lab.name(), || {
            let start = writer.next_row();
            cluster.apply(&["--max-impact", "switchover"]);
            writer.since(start)
        });
        eprintln!("{}: the VIP moved: {removal}", cluster.lab.name());
        assert!(proxies.contains(&cluster.vip_holder()));
        assert_eq!(later_holders(cluster), [cluster.vip_holder()], "the VIP must move exactly once");
        let whole = writer.since(start);
        assert_eq!(whole.interruptions(), 1, "{whole}");
        whole.assert_no_row_lost(cluster);
        for node in &original {
            for role in PROXY {
                files::assert_removed(cluster, node, role);
            }
        }
        assert_timely(removal.figures.outages <= 1, removal.to_string());
    });

    let witness = cluster.part("turn a database node into a witness", |cluster| make_witness(cluster, &writer));
    cluster.lose("the witness", &witness, &writer);
    files::assert_removed(&cluster, &witness, "postgresql");
    cluster.lose("the proxy with the VIP", &cluster.vip_holder(), &writer);
    cluster.lose("the leader", &cluster.leader(), &writer);
    drop(writer);
    cluster.down();
}

/// Removes the role `postgresql` from the asynchronous replica, and returns that node.
fn make_witness(cluster: &mut Cluster, writer: &Writer) -> String {
    let remaining = [cluster.leader(), cluster.synchronous_standby()];
    let node = cluster.with_role("postgresql").into_iter().find(|node| !remaining.contains(node)).expect("a replica");
    let start = writer.next_row();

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
    let period = writer.since(start);
    assert_eq!(period.interruptions(), 0, "{period}");
    writer.assert_no_row_lost(cluster);
    node
}

/// Follows "A host is permanently lost" in the troubleshooting guide, with a host that is added to the running lab.
pub(crate) fn long_replace_host() {
    let mut cluster = install("replace", &[DEFAULT; 3], &[]);
    let writer = Writer::start(&cluster);
    let lost = cluster.leader();
    cluster.part("lose the leader and remove it", |cluster| {
        cluster.synchronous_standby();
        cluster.power_off(&lost);
        // The guide says to wait for a new leader, and to repeat the command while Patroni still lists the node.
        cluster.leader();
        cluster.run_until(&["node", "remove", &lost, "--skip-unreachable", &lost, "--yes"], 0);
        writer.assert_no_row_lost(cluster);
    });
    let new = cluster.part("add the new host", |cluster| {
        let new = cluster.replace_node(&lost);
        cluster.apply(&[]);
        files::assert_only_own_roles(cluster, &cluster.nodes());
        cluster.run(&["status", "--timeout", "30"]).exits(0);
        writer.assert_no_row_lost(cluster);
        new
    });
    cluster.lose("the new host", &new, &writer);
    cluster.part("boot the removed host", |cluster| {
        cluster.lab.boot_host(&lost);
        cluster.wait_until_healthy();
        assert_ne!(cluster.vip_holder(), lost);
        assert_ne!(cluster.sql(&lost, "SELECT 1").code, 0, "PostgreSQL is running on the removed host");
        writer.assert_no_row_lost(cluster);
    });
    drop(writer);
    cluster.down();
}

/// The lab itself, without a cluster: twelve hosts, of which one is added to a copy and creates the second subnet.
pub(crate) fn long_lab_hosts() {
    Lab::fresh("hosts", &["--nodes", "11"]).stop();
    let lab = Lab::copy("hosts", "hosts-copy");
    let running = lab.pids();
    assert_eq!(lab.add(&["--second-subnet"]), "db12");
    assert_eq!(lab.host_field("db12", "address"), "192.168.14.57");
    let mut after = lab.pids();
    assert!(after.remove("db12").is_some());
    assert_eq!(after, running, "adding a host has restarted another one");
    lab.root("db11", "ping -c 1 -W 5 192.168.14.57").exits(0);
    lab.root("db12", "ping -c 1 -W 5 192.168.13.45").exits(0);
    // The subnets are routed without NAT, so db01 sees the address of db12.
    let connect = "exec 3<>/dev/tcp/192.168.13.45/22; read -r banner <&3; sleep 5";
    std::thread::scope(|scope| {
        scope.spawn(|| lab.root("db12", &format!("bash -c '{connect}'")).exits(0));
        until("a connection from db12", Duration::from_secs(5), || {
            lab.root("db01", "ss -Htn").out.contains("192.168.14.57").then_some(())
        });
    });
    lab.down();
    Lab::remove("hosts");
}
