//! Extensions that are added to a running cluster work after a restore, a failover and the replacement of a node.

use std::time::Duration;

use serde_json::json;

use super::cluster::Cluster;
use super::operations;

fn list(cluster: &mut Cluster, extensions: &[&str]) {
    let databases = json!([{"name": "lab", "owner": "lab"}, {"name": "app", "owner": "app", "extensions": extensions}]);
    let hba = ["host lab lab samenet scram-sha-256"];
    cluster.set("postgresql", json!({"roles": ["lab", "app"], "databases": databases, "hba": hba}));
}

/// Asserts that every node can use both extensions.
#[track_caller]
fn assert_usable(cluster: &Cluster) {
    const QUERY: &str = "SELECT '[0,3]'::vector <-> '[4,0]', count(*) >= 0 FROM pg_stat_statements";
    for node in cluster.nodes() {
        assert_eq!(cluster.sql(&node, QUERY).exits(0).out.trim(), "5|t", "{node}");
    }
}

pub(crate) fn run() {
    let mut cluster = Cluster::copy("extensions");
    cluster.part("enable backups", operations::backup);
    let pause = cluster.lab.safety().pause();
    // pgBackRest records the end of a backup in whole seconds, and the recovery target must be later.
    std::thread::sleep(Duration::from_secs(2));
    let before = cluster.lab.root(&cluster.leader(), "date -u +%FT%T.%6NZ").exits(0).out;

    cluster.part("add", |cluster| {
        list(cluster, &["pgvector", "pg_stat_statements"]);
        cluster.apply(&[]);
        assert_usable(cluster);
    });
    cluster.part("restore to a time without the extensions", |cluster| {
        cluster.run_until(&["restore", "--time", before.trim(), "--yes"], 0);
        cluster.wait_until_healthy();
        assert_usable(cluster);
        cluster.run(&["plan", "--exit-code"]).exits(0);
    });
    drop(pause);
    cluster.part("remove from the inventory", |cluster| {
        list(cluster, &[]);
        let plan = cluster.run(&["plan"]).exits(0);
        assert!(format!("{}{}", plan.out, plan.err).contains("is not dropped"));
        cluster.apply(&[]);
    });
    cluster.part("fail over and replace the leader", |cluster| {
        let lost = cluster.leader();
        cluster.synchronous_standby();
        cluster.power_off(&lost);
        cluster.leader();
        cluster.run_until(&["node", "remove", &lost, "--skip-unreachable", &lost, "--yes"], 0);
        cluster.replace_node(&lost);
        cluster.apply(&[]);
        assert_usable(cluster);
    });
    cluster.down();
}
