//! keepalived's health check with the `fast` preset, in which a single failure moves the VIP.

use std::time::SystemTime;

use serde_json::json;

use super::cluster::Cluster;
use crate::harness::until;

/// Runs the check as keepalived does, and prints how many attempts it made.
const ATTEMPTS: &str = "runuser -u keepalived_script -- env BASH_XTRACEFD=3 bash -x /usr/libexec/keepalived/quorate-check 3>&1 | grep -c 'quorate-check once'";

fn has_moved(cluster: &Cluster, holder: &str, since: SystemTime) -> bool {
    cluster.vip_masters_since(since).iter().any(|node| node != holder)
}

fn wait_for_move(cluster: &Cluster, holder: &str, since: SystemTime) {
    until("a move of the VIP", || has_moved(cluster, holder, since).then_some(()));
}

pub(crate) fn run() {
    let mut cluster = Cluster::copy("vip-check");
    cluster.set("timings", json!({"preset": "fast"}));
    cluster.apply(&[]);
    cluster.part("a brief stall, reloads and changes of the preset leave the VIP in place", |cluster| {
        let (holder, since) = (cluster.vip_holder(), SystemTime::now());
        cluster.lab.root(&holder, "systemctl kill -s STOP haproxy; sleep 2; systemctl kill -s CONT haproxy").exits(0);
        cluster
            .lab
            .root(&holder, "for _ in $(seq 20); do systemctl reload haproxy || exit 1; sleep 0.3; done")
            .exits(0);
        cluster.set("haproxy", json!({"stats_port": 7001}));
        for preset in ["fast", "normal", "fast"] {
            cluster.set("timings", json!({"preset": preset}));
            cluster.apply(&[]);
        }
        assert!(!has_moved(cluster, &holder, since));
    });
    cluster.part("an HAProxy that hangs loses the VIP", |cluster| {
        let (holder, since) = (cluster.vip_holder(), SystemTime::now());
        cluster.lab.root(&holder, "systemctl kill -s STOP haproxy").exits(0);
        wait_for_move(cluster, &holder, since);
        cluster.lab.root(&holder, "systemctl kill -s CONT haproxy").exits(0);
        cluster.wait_until_healthy();
    });
    cluster.part("the check of a stopped HAProxy is not repeated", |cluster| {
        let (holder, since) = (cluster.vip_holder(), SystemTime::now());
        cluster.lab.root(&holder, "systemctl stop haproxy").exits(0);
        assert_eq!(cluster.lab.root(&holder, ATTEMPTS).out, "1\n");
        wait_for_move(cluster, &holder, since);
        cluster.lab.root(&holder, "systemctl start haproxy").exits(0);
    });
    cluster.down();
}
