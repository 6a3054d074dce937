//! Faults that must not outlast their cause, or reach further than it.

use std::time::Duration;

use serde_json::json;

use super::kills::{broken_when, killed_when, nothing_left};
use super::stage::{NODES, Stage};
use super::table::APPLY;
use crate::harness::{fed, until, until_within};
use crate::safety::Mode;

const MOVE_PORT: &[&str] = &["apply", "--yes", "--rotate-secrets", "--max-impact", "outage"];

/// Drops the incoming packets of a host that match a rule, or ends that.
fn drop_packets(stage: &Stage, node: &str, rule: Option<&str>) {
    let rules = rule.map_or("delete table inet fault".to_owned(), |rule| {
        format!("table inet fault {{ chain in {{ type filter hook input priority -10; {rule} drop; }}; }}")
    });
    fed(&mut stage.in_network_of(node, &["nft", "-f", "-"]), &rules).exits(0);
}

fn from_peers(stage: &Stage, node: &str) -> String {
    let peers = NODES.into_iter().filter(|other| *other != node).map(|other| stage.address(other));
    format!("ip saddr {{ {} }}", peers.collect::<Vec<_>>().join(", "))
}

/// Moves the VIP to a replica, and returns that node.
fn replica_with_vip(stage: &Stage) -> &'static str {
    let leader = stage.leader();
    let replica = NODES.into_iter().rfind(|node| *node != leader).expect("a replica");
    stage.move_vip_to(replica);
    replica
}

/// The VIP leaves a proxy that cannot hear the other nodes, or only the leader.
pub(crate) fn deaf_holder(stage: &mut Stage) {
    for is_only_the_leader in [false, true] {
        let (holder, writer) = (replica_with_vip(stage), stage.writer());
        let leader = format!("ip saddr {}", stage.address(stage.leader()));
        writer.good();
        drop_packets(stage, holder, Some(&if is_only_the_leader { leader } else { from_peers(stage, holder) }));
        let mark = writer.now();
        until_within(Duration::from_secs(38), "writes through another proxy", || {
            let has_moved = matches!(stage.holders()[..], [other] if other != holder);
            (has_moved && writer.lines(mark).last()?.contains(" acked ")).then_some(())
        });
        drop_packets(stage, holder, None);
        stage.wait_until_healthy();
    }
}

/// keepalived drops a script with unsafe permissions. The repair of the permissions is complete only after a reload.
pub(crate) fn disabled_script(stage: &mut Stage) {
    let holder = stage.holder();
    stage.root(
        holder,
        "chgrp users /usr/libexec/keepalived; chmod 775 /usr/libexec/keepalived; systemctl reload keepalived",
    );
    until("the finding", || {
        stage.run(&["verify"]).out.contains("has disabled /usr/libexec/keepalived/quorate-release").then_some(())
    });
    let repaired = stage.run(APPLY).exits(0).err;
    assert!(repaired.contains("keepalived/reload"), "{repaired}");
    stage.wait_until_healthy();
}

/// The leader is lost with WAL that no replica has, and misses a new password. It must still be rewound. The VIP stays meanwhile.
pub(crate) fn missed_password(stage: &mut Stage) {
    let (leader, holder) = (stage.leader(), replica_with_vip(stage));
    let since = stage.root(holder, "sleep 1; date +%s");
    // All packets, so that the leader gets no further than its own disk.
    stage.line(leader, false);
    stage.sql(leader, "SET synchronous_commit = local; CREATE TABLE diverged AS SELECT 1").expect("the leader");
    stage.switch_off(leader);
    until("the host to be off", || (stage.state(leader) == "down").then_some(()));
    let skipping = |verb: &[&str]| stage.run(&[verb, &["--skip-unreachable", leader]].concat());
    until("a cluster that can be changed", || {
        stage
            .sql(stage.leader(), "SELECT 1 FROM pg_stat_replication WHERE sync_state <> 'async'")
            .filter(|row| row == "1")?;
        (skipping(&["plan"]).code == 0).then_some(())
    });
    let states =
        stage.root(holder, &format!("journalctl -u keepalived -o cat --since @{since} | grep 'Entering [BF]' || true"));
    assert_eq!((stage.holder(), states.as_str()), (holder, ""), "the VIP has moved in an ordinary failover");
    stage.secret("replication", "the-password-that-the-former-leader-misses");
    stage.run(&[APPLY, &["--skip-unreachable", leader]].concat()).exits(11);
    stage.boot();
    stage.run(APPLY).exits_with_any(&[0, 11]);
    stage.wait_until_healthy();
    assert_eq!(stage.sql(leader, "SELECT to_regclass('diverged') IS NULL").as_deref(), Some("t"));
}

/// PgBouncer gets a new password and follows a new port, in a run that also restarts the replicas. Pooled logins work during those restarts.
pub(crate) fn password_and_port(stage: &mut Stage) {
    stage.secret("probe", "another-password-of-the-probe");
    stage.set("haproxy.replica_port", json!(16000));
    stage.set("postgresql.parameters.max_files_per_process", json!(902));
    let is_restart = |line: &str| line.contains("action_started") && line.contains("postgresql/restart-database");
    let files = |stage: &Stage| NODES.map(|node| stage.root(node, "sha256sum /etc/pgbouncer-ro/userlist"));
    let before = files(stage);
    killed_when(stage, MOVE_PORT, is_restart);
    assert!(files(stage).iter().zip(&before).all(|(now, before)| now != before));
    // A new server connection needs the new password.
    stage
        .sql(stage.leader(), "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = 'quorate_pooler'");
    for port in [6432, 6433] {
        stage.client(Mode::Login, port, 1).good();
    }
    stage.set("haproxy.replica_port", json!(null));
    until("the lock of the run to be free", || Some(stage.run(MOVE_PORT)).filter(|run| run.code != 6)).exits(0);
}

/// SSH to the VIP's holder breaks while HAProxy and PgBouncer move to a new port: before the decision, and after it.
pub(crate) fn port_without_ssh(stage: &mut Stage) {
    for (port, step, is_kept) in
        [(16001, "applying the change to haproxy", false), (16002, "confirming the change", true)]
    {
        let holder = replica_with_vip(stage);
        stage.set("haproxy.replica_port", json!(port));
        let file = "/etc/haproxy/haproxy.cfg";
        let has_port = |node: &str| stage.root(node, &format!("grep -c ':{port} ' {file} || true")) == "1";
        let mut is_blocked = false;
        let fits = |line: &str| {
            // The holder's confirmation waits for this lock, and so cannot overtake the fault.
            if !is_blocked && line.contains("applying the change to haproxy") && line.contains(holder) {
                let lock = format!(
                    "until grep -q :{port} {file}; do sleep 0.02; done; flock /run/quorate/undo-haproxy.service.lock sleep 20"
                );
                stage.root(holder, &format!("systemd-run -q sh -c '{lock}'"));
                until("the new port", || has_port(holder).then_some(()));
                is_blocked = true;
            }
            is_blocked && line.contains(step)
        };
        let (last, has_succeeded) = broken_when(stage, MOVE_PORT, fits, |_| {
            drop_packets(stage, holder, Some("tcp dport 22"));
            stage.root(holder, "pkill -KILL -x flock || true");
        });
        assert!(!last.is_empty() && !has_succeeded, "{last}");
        let is_decided = |node| stage.root(node, "ls /var/lib/quorate/undo").is_empty();
        until("the timers", || NODES.into_iter().all(is_decided).then_some(()));
        assert_eq!(NODES.map(has_port), [is_kept; 3]);
        stage.client(Mode::Login, 6433, 1).good();
        drop_packets(stage, holder, None);
        if !is_kept {
            let status = stage.run(&["status"]).out;
            assert!(
                status.contains(&format!("ports of the inventory: {port}")) && status.contains("quorate apply"),
                "{status}"
            );
        }
        stage.set("haproxy.replica_port", json!(null));
        until("the lock of the run to be free", || Some(stage.run(MOVE_PORT)).filter(|run| run.code != 6)).exits(0);
        nothing_left(stage);
    }
}

/// A run that fails while clients cannot write says so first.
pub(crate) fn outage_comes_first(stage: &mut Stage) {
    stage.set("postgresql.parameters.max_files_per_process", json!(901));
    let stage = &*stage;
    let error = std::thread::scope(|threads| {
        let run = threads.spawn(|| stage.run(APPLY));
        let is_patched = || stage.patroni("db01", "GET", "/config", None).1.to_string().contains("901");
        until("the new parameter", || is_patched().then_some(()));
        for node in NODES {
            stage.root(node, "systemctl stop haproxy");
        }
        run.join().expect("the run").exits_with_any(&[9, 10, 12]).err
    });
    let first = error.lines().find(|line| line.starts_with("error")).unwrap_or_default();
    assert!(first.contains("CLIENTS CANNOT WRITE") && error.contains("quorate apply"), "{error}");
    stage.run(APPLY).exits(0);
}
