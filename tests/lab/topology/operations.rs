//! The operator's commands, and the health endpoint, on clusters whose hosts have different roles.

use std::process::Command;
use std::time::Duration;

use serde_json::json;

use super::cluster::Cluster;
use super::files;
use crate::harness::{Run, until};

/// `logs` shows messages from every node, and only from the services of the node's roles.
pub(crate) fn logs(cluster: &Cluster) {
    // The output is too long for the transcript.
    let messages = cluster.lab.verb(&["logs", "--json", "--since", "1h"]).exits(0).records("message");
    for message in &messages {
        let (node, service) = (message["node"].as_str().unwrap(), message["component"].as_str().unwrap());
        assert!(cluster.has_role(node, if service == "patroni" { "postgresql" } else { service }), "{message}");
    }
    for node in cluster.nodes() {
        assert!(messages.iter().any(|message| message["node"] == node.as_str()), "no message from {node}");
    }
}

/// Enables backups, and takes one after the automatic first backup.
pub(crate) fn backup(cluster: &mut Cluster) {
    cluster.set("backup", json!({"repository": "/mnt/shared"}));
    cluster.run(&["secrets", "add"]).exits(0);
    cluster.run(&["apply", "--yes"]).exits(0);
    cluster.watch();
    // `apply` has started the first backup, and this command waits for its end.
    cluster.run(&["backup", "now"]).exits(0);
    cluster.run(&["backup", "check"]).exits(0);
    cluster.wait_until_healthy();
    files::assert_only_own_roles(cluster, &cluster.nodes());
}

/// Deletes all rows, and restores the cluster to the time before the deletion.
pub(crate) fn restore(cluster: &Cluster) {
    const COUNT: &str = "SELECT count(*) FROM orders";
    let _pause = cluster.lab.safety().pause();
    let leader = cluster.leader();
    cluster.sql(&leader, "SET ROLE app; CREATE TABLE orders AS SELECT generate_series(1, 100)").exits(0);
    // pgBackRest records the end of a backup in whole seconds, and the recovery target must be later.
    std::thread::sleep(Duration::from_secs(2));
    let target = cluster.lab.root(&leader, "date -u +%FT%T.%6NZ").exits(0).out;
    cluster.sql(&leader, "DELETE FROM orders").exits(0);
    cluster.run(&["restore", "--time", target.trim(), "--database", "app", "--show", COUNT, "--yes"]).exits(0);
    assert_eq!(cluster.sql(&cluster.leader(), COUNT).exits(0).out, "100\n");
    cluster.wait_until_healthy();
}

/// `destroy` removes the services of every role, and a second run has nothing to do.
pub(crate) fn destroy(cluster: &Cluster) {
    cluster.lab.stop_watching();
    cluster.run(&["destroy", "--confirm", "lab"]).exits(0);
    files::assert_all_removed(cluster);
    let again = cluster.run(&["destroy", "--confirm", "lab"]).exits(0);
    assert!(again.out.contains("nothing to do"), "the first `destroy` has left something");
}

/// Returns the HTTP status of a path on a proxy's health endpoint, as a balancer in the lab's network sees it.
fn health_status(cluster: &Cluster, address: &str, path: &str) -> Option<u16> {
    const GET: &str = r#"exec 3<>"/dev/tcp/$0/8404" && printf 'GET %s HTTP/1.0\r\n\r\n' "$1" >&3 && head -n 1 <&3"#;
    let mut command = Command::new("nsenter");
    command.arg(cluster.network()).args(["--", "timeout", "5", "bash", "-c", GET, address, path]);
    Run::of(&mut command).out.split(' ').nth(1)?.parse().ok()
}

/// Waits until every proxy answers `/primary` and `/replica` with `status`, and `/alive` with 200.
#[track_caller]
fn wait_for_health(cluster: &Cluster, status: u16) {
    for node in cluster.with_role("haproxy") {
        let address = cluster.address(&node);
        for (path, status) in [("/primary", status), ("/replica", status), ("/alive", 200)] {
            until(&format!("status {status} for {path} on {node}"), || {
                (health_status(cluster, &address, path) == Some(status)).then_some(())
            });
        }
    }
}

/// The health endpoint reports whether HAProxy has a usable server.
pub(crate) fn health_endpoint(cluster: &Cluster) {
    wait_for_health(cluster, 200);
    // The leader stops last and starts first, so that no failover occurs.
    let (leader, mut nodes) = (cluster.leader(), cluster.with_role("postgresql"));
    nodes.sort_by_key(|node| *node == leader);
    for node in &nodes {
        cluster.lab.root(node, "systemctl stop patroni").exits(0);
    }
    wait_for_health(cluster, 503);
    for node in nodes.iter().rev() {
        cluster.lab.root(node, "systemctl start patroni").exits(0);
    }
    cluster.wait_until_healthy();
    wait_for_health(cluster, 200);
}
