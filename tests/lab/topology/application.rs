//! One inventory gives an application its locale, extensions, read-only role and WAL disk. They survive a failover, the replacement
//! of a node and a restore.

use std::process::Command;

use serde_json::json;

use super::cluster::Cluster;
use super::operations;
use super::storage::MOUNT;
use crate::harness::{Run, fed, until};

/// Each column is true. The two kanji are in this order in JIS X 0208, and in the opposite order in Unicode.
const FEATURES: &str = r"SELECT U&'\4E9C' < U&'\4E00', (SELECT min(v <-> '[4,0]') = 5 FROM items), count(*) > 0
                         FROM pg_stat_statements";

/// Runs a statement through the VIP, with the URI that `quorate connection` prints for a role.
fn as_client(cluster: &Cluster, role: &str, statement: &str) -> Run {
    const PSQL: &str = r#"read -r uri; exec /usr/lib/postgresql/*/bin/psql -XAtqw -c "$0" "$uri""#;
    let options = ["-d", "app", "--with-password", "--format", "uri", "--ca-file", "/etc/patroni/tls/ca.pem"];
    let uri = cluster.lab.verb(&[&["connection", role][..], &options].concat()).exits(0).out;
    // psql and the CA certificate come from the leader's file system.
    let pid = cluster.lab.pids().remove(&cluster.leader()).expect("the leader is running");
    let mut command = Command::new("nsenter");
    fed(command.args([&cluster.network(), "-t", &pid, "-m", "--", "sh", "-c", PSQL, statement]), &uri)
}

/// Asserts that the read-only role can use every feature and cannot write, and that these nodes have their WAL on its disk.
#[track_caller]
fn assert_works(cluster: &Cluster, nodes: &[String]) {
    until("a login through the VIP", || (as_client(cluster, "report", "SELECT").code == 0).then_some(()));
    assert_eq!(as_client(cluster, "report", FEATURES).exits(0).out, "t|t|t\n");
    let refused = as_client(cluster, "report", "DELETE FROM items");
    assert!(refused.err.contains("permission denied"), "{}", refused.err);
    for node in nodes {
        assert_eq!(cluster.sql(node, FEATURES).exits(0).out, "t|t|t\n", "{node}");
        let link = cluster.lab.root(node, "readlink /var/lib/postgresql/*/lab/pg_wal").exits(0).out;
        assert_eq!(link, "/srv/wal/pg_wal\n", "{node}");
    }
}

pub(crate) fn run() {
    let mut cluster = Cluster::vacated("application");
    cluster.part("install", |cluster| {
        for node in cluster.nodes() {
            cluster.lab.root(&node, MOUNT).exits(0);
        }
        let database =
            json!({"name": "app", "owner": "app", "locale": "ja_JP", "extensions": ["pgvector", "pg_stat_statements"]});
        let roles = json!(["app", {"name": "report", "member_of": ["pg_read_all_data"]}]);
        cluster.set("postgresql", json!({"wal_dir": "/srv/wal", "roles": roles, "databases": [database]}));
        operations::backup(cluster);
        cluster.run(&["plan", "--exit-code"]).exits(0);
        as_client(cluster, "app", "CREATE TABLE items AS SELECT '[0,3]'::vector v").exits(0);
        assert_works(cluster, &cluster.nodes());
    });
    let lost = cluster.leader();
    cluster.part("fail over", |cluster| {
        let standby = cluster.synchronous_standby();
        cluster.power_off(&lost);
        assert_works(cluster, &[standby]);
    });

    cluster.part("replace the lost node", |cluster| {
        cluster.run_until(&["node", "remove", &lost, "--skip-unreachable", &lost, "--yes"], 0);
        let new = cluster.replace_node(&lost);
        let refused = cluster.run(&["apply", "--yes"]).exits(5);
        assert!((refused.out + &refused.err).contains("disk.mount"));
        cluster.lab.root(&new, MOUNT).exits(0);
        cluster.apply(&[]);
        assert_works(cluster, &cluster.nodes());
    });
    cluster.part("restore", |cluster| {
        let _pause = cluster.lab.safety().pause();
        let target = cluster.lab.root(&cluster.leader(), "date -u +%FT%T.%6NZ").exits(0).out;
        as_client(cluster, "app", "DROP TABLE items").exits(0);
        cluster.run(&["restore", "--time", target.trim(), "--yes"]).exits(0);
        cluster.wait_until_healthy();
        assert_works(cluster, &cluster.nodes());
        cluster.run(&["plan", "--exit-code"]).exits(0);
    });
    cluster.down();
}
