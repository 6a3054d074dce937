//! The default of `durability`.

#![allow(clippy::unwrap_used, reason = "a test that can't be set up has failed")]

use std::path::Path;

use quorate::cluster::Durability::{QuorumStrict, Sync, SyncStrict};
use quorate::cluster::{Cluster, Daemon, Version};
use quorate::inventory;

/// Returns a cluster with one node for each text, which has that node's further keys.
fn cluster(nodes: &[&str], keys: &str) -> Result<Cluster, String> {
    let node = |(n, keys)| format!("  - {{name: db0{n}, address: 192.168.13.{n}, {keys}}}\n");
    let nodes: String = (1..).zip(nodes).map(node).collect();
    let text = format!("cluster: ha\nvip: 192.168.13.48\nnodes:\n{nodes}{keys}\n");
    inventory::parse(&text, Path::new("/nowhere/ha.yml")).map_err(|error| format!("{error:?}"))
}

#[test]
fn the_default_is_strict_if_a_spare_standby_exists() {
    const THREE: &[&str] = &["", "", ""];
    for (nodes, keys, expected) in [
        (THREE, "", QuorumStrict),
        (THREE, "durability: sync", Sync),
        (THREE, "patroni: {synchronous_node_count: 2}", QuorumStrict),
        (THREE, "patroni: {version: 4.1.6}", SyncStrict),
        (THREE, "patroni: {install: package}", SyncStrict),
        (THREE, "haproxy: {routes: [{name: current, port: 5002, to: sync}]}", SyncStrict),
        (&["", "", "roles: [etcd]"], "", Sync),
        (&["", "", "tags: {nosync: true}"], "", Sync),
        (&["", "", "tags: {nofailover: true}"], "", SyncStrict),
        (&["", "", "tags: {sync_priority: 2}"], "", SyncStrict),
        (&["zone: a", "zone: b", "zone: c"], "", QuorumStrict),
        (&["zone: a", "zone: a", "zone: c"], "", SyncStrict),
        (&["", "", "", "delay: 1h", "roles: [etcd]"], "", QuorumStrict),
        (&[""; 5], "", SyncStrict),
    ] {
        assert_eq!(cluster(nodes, keys).unwrap().durability, expected, "{nodes:?} {keys}");
    }
}

#[test]
fn a_rollback_to_patroni_4_changes_only_a_default() {
    for (keys, expected) in [("", SyncStrict), ("durability: quorum-strict", QuorumStrict)] {
        let mut cluster = cluster(&[""; 3], keys).unwrap();
        cluster.ask_for(Daemon::Patroni, Version::new(4, 1, 6));
        assert_eq!(cluster.durability, expected);
    }
}

#[test]
fn async_needs_a_decision_about_the_watchdog() {
    assert!(cluster(&[""; 3], "durability: async").unwrap_err().contains("patroni.watchdog"));
    cluster(&[""; 3], "durability: async\npatroni: {watchdog: off}").unwrap();
}
