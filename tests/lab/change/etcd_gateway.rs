//! Turning TLS off and on with an etcd version whose HTTP gateway can fail at startup (see `src/apply/members/gateway.rs`).
//!
//! The race in etcd cannot be controlled, so the test causes the same status 503 by blocking the gateway's connection to its own
//! server. The real race occurs in addition, in about half of the other starts on an idle machine.

use serde_json::json;

use super::stage::{NODES, Stage};
use super::table::APPLY;
use crate::harness::Lab;

/// Installs a script that runs before each start of etcd. The old modification time keeps the drop-in out of the plan.
const INSTALL_FAULT: &str = r#"set -e
cat >/run/break-gateway <<'END'
nft delete table inet gateway 2>/dev/null
read -r starts </run/broken-starts
grep -q '^ETCD_LISTEN_CLIENT_URLS=http:.*,https:' /etc/etcd/etcd.env && [ "$starts" -gt 0 ] || exit 0
echo $((starts - 1)) >/run/broken-starts
nft 'add table inet gateway; add chain inet gateway out { type filter hook output priority 0; }'
nft add rule inet gateway out meta skuid etcd tcp dport 2379 reject with tcp reset
END
drop_in=/run/systemd/system/etcd.service.d/gateway.conf
mkdir -p "${drop_in%/*}"
printf '[Service]\nExecStartPre=+/bin/sh /run/break-gateway\n' >$drop_in
touch -d @0 $drop_in
systemctl daemon-reload"#;

const ALL_STARTS: u32 = 1000;

/// Breaks the gateway in the next starts in which the member accepts both HTTP and HTTPS.
fn break_starts(stage: &Stage, nodes: &[&str], starts: u32) {
    for node in nodes {
        stage.root(node, &format!("echo {starts} >/run/broken-starts"));
    }
}

fn assert_rolled_back(stage: &Stage) {
    let stopped = stage.run(APPLY).exits(10);
    assert!(stopped.err.contains("etcd does not answer without TLS, even after"), "{}", stopped.err);
    assert!(stopped.err.contains("Upgrade etcd"), "{}", stopped.err);
}

pub(crate) fn run() {
    let mut stage = Stage::install(Lab::fresh("gateway", &["--suite", "bookworm"]), |stage| {
        stage.short_loop();
        stage.set("etcd.install", json!("package"));
    });
    assert_eq!(stage.root("db01", "etcd --version | head -n 1"), "etcd Version: 3.4.23");
    for node in NODES {
        stage.root(node, INSTALL_FAULT);
    }
    let started = stage.everywhere("SELECT pg_postmaster_start_time()");
    let writer = stage.writer();
    let mark = writer.good();

    // If every start fails, the first member is rolled back, and the others are not changed.
    stage.set("tls", json!("off"));
    break_starts(&stage, &NODES, ALL_STARTS);
    assert_rolled_back(&stage);
    for node in NODES {
        stage.root(node, "grep -q '^ETCD_ADVERTISE_CLIENT_URLS=https:' /etc/etcd/etcd.env && etcdctl endpoint health");
    }

    // If one start of each member fails, the change completes.
    break_starts(&stage, &NODES, 1);
    let applied = stage.run(APPLY).exits(0);
    for node in NODES {
        assert!(applied.err.contains(&format!("{node}: restarting etcd because")), "{}", applied.err);
        stage.root(node, "! grep -q https: /etc/etcd/etcd.env");
    }

    // The upgrade that the hint recommends works in the middle of the change.
    stage.set("tls", json!("allow"));
    let is_etcd_leader = |node: &&str| stage.root(node, "etcdctl endpoint status").contains(", true,");
    let last = NODES.into_iter().find(is_etcd_leader).expect("etcd has a leader");
    break_starts(&stage, &[last], ALL_STARTS);
    assert_rolled_back(&stage);
    break_starts(&stage, &[last], 0);
    stage.set("etcd", json!({"install": "source", "version": "3.5.37"}));
    stage.run(APPLY).exits(0);
    for node in NODES {
        stage.root(node, "grep -q '^ETCD_ADVERTISE_CLIENT_URLS=https:' /etc/etcd/etcd.env");
    }

    writer.since(mark).assert_uninterrupted();
    assert_eq!(stage.everywhere("SELECT pg_postmaster_start_time()"), started);
    stage.down();
}
