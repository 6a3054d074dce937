//! Failures and planned changes under a production workload, while the standbys lag.

use serde_json::json;

use super::stage::{NODES, Stage};
use super::table::APPLY;
use super::workload::{Subscriber, Throttle, Workload, bulk_load, until_true};
use crate::harness::until;

/// Something that happens to the cluster.
type Event = (&'static str, fn(&mut Stage));

const EVENTS: [Event; 5] = [
    ("a vanished leader", vanish),
    ("a switchover", switch_over),
    ("a killed PostgreSQL", kill),
    ("a VIP move", move_vip),
    ("a rolling apply", rolling_apply),
];

/// Runs every event once. No acknowledged row may be lost on the leader or on the subscriber, and every node must rejoin automatically.
pub(crate) fn scenario(stage: &mut Stage, durability: &str) {
    stage.set("durability", json!(durability));
    stage.set("timings.preset", json!("fast"));
    let (_workload, writer) = (Workload::start(stage), stage.writer());
    Subscriber::declare(stage);
    stage.run(APPLY).exits(0);
    // A VIP move would end the subscriber's first connection. If that lasts less than a second, `verify` warns about skipped changes.
    stage.leader_with_vip();
    let subscriber = Subscriber::start(stage);
    let _throttle = Throttle::start(stage, 5);
    for (name, happen) in EVENTS {
        eprintln!("event: {name}");
        let mark = writer.good();
        // The subscriber is not throttled if it reaches the leader through the leader's own HAProxy. It could then get ahead of the standbys.
        stage.leader_with_vip();
        let load = bulk_load(stage, 100);
        happen(stage);
        drop(load);
        stage.wait_until_healthy();
        let acknowledged = writer.since(mark).figures().acked;
        assert_eq!(subscriber.missed(stage, &acknowledged), Vec::<u64>::new(), "{name}: the subscriber missed rows");
    }
}

/// Cuts off the leader's host until another node accepts writes.
fn vanish(stage: &mut Stage) {
    let leader = stage.leader();
    // Patroni compares the standbys with the position that the leader has published, so that position must include the bulk load.
    until("a published lag", || {
        let members = stage.patroni(leader, "GET", "/cluster", None).1;
        let mut lags = members["members"].as_array()?.iter().filter_map(|member| member["lag"].as_u64());
        lags.all(|lag| lag > 10 << 20).then_some(())
    });
    stage.line(leader, false);
    let is_promoted =
        |node: &&str| *node != leader && stage.sql(node, "SELECT pg_is_in_recovery()").as_deref() == Some("f");
    until("a promotion", || NODES.into_iter().find(is_promoted));
    stage.line(leader, true);
    until_true(stage, leader, "SELECT pg_is_in_recovery()");
}

fn switch_over(stage: &mut Stage) {
    let leader = stage.leader();
    let mut refusals = stage.run(&["switchover", "--yes", "--json"]).exits(5).finding_ids(&["down"]);
    // The workload's transaction is old enough for a refusal only in some runs.
    refusals.retain(|id| id != "change.transaction");
    assert_eq!((refusals, stage.leader()), (vec!["change.lag".to_owned()], leader));
    let done = stage.run(&["switchover", "--yes", "--ignore", "change.lag", "--ignore", "change.transaction"]);
    accepts_only_lag(&done);
    assert_ne!(stage.leader(), leader);
}

fn kill(stage: &mut Stage) {
    stage.kill_postmaster();
}

fn move_vip(stage: &mut Stage) {
    let holder = stage.holder();
    stage.root(holder, "systemctl restart keepalived");
    until("another holder", || (stage.holder() != holder).then_some(()));
}

/// Reloads HAProxy and restarts every PostgreSQL server.
fn rolling_apply(stage: &mut Stage) {
    let leader = stage.leader();
    let step = stage.get("postgresql.parameters.track_activity_query_size").as_u64().unwrap_or(1024) + 1;
    stage.set("postgresql.parameters.track_activity_query_size", json!(step));
    stage.set("haproxy.timeout_client", json!(format!("{step}min")));
    accepts_only_lag(&stage.run(APPLY));
    assert_ne!(stage.leader(), leader);
}

/// A command may end with a warning about replicas that still lag, and with no other problem.
#[track_caller]
fn accepts_only_lag(run: &crate::harness::Run) {
    let lags = run.code == i32::from(quorate::cluster::exit::DEGRADED) && run.out.contains("patroni.lag");
    assert!(run.code == 0 || lags, "{}\n{}", run.out, run.err);
}

/// With the default inventory, a standby is promoted although the leader vanishes during a bulk load.
pub(crate) fn failover_with_lag(stage: &mut Stage) {
    let throttle = Throttle::start(stage, 2);
    let load = bulk_load(stage, 100);
    vanish(stage);
    drop((load, throttle));
    stage.wait_until_healthy();
}

/// With `durability: async`, `status` reports that no replica can be promoted while they exceed `maximum_lag_on_failover`.
/// A reload of HAProxy succeeds although HAProxy excludes these replicas.
pub(crate) fn status_with_lag(stage: &mut Stage) {
    stage.set_durability("async");
    stage.run(APPLY).exits(0);
    let can_lose = || {
        let status = stage.run(&["status", "--json"]).out;
        let mut records = status.lines().filter_map(|line| serde_json::from_str::<serde_json::Value>(line).ok());
        records.find_map(|record| record["can_lose"].as_i64()).expect("a status")
    };
    assert_eq!(can_lose(), 1);
    let throttle = Throttle::start(stage, 1);
    let load = bulk_load(stage, 100);
    assert_eq!(can_lose(), 0);
    let verified = stage.run(&["verify"]).out;
    assert!(verified.contains("exceeds `haproxy.replica_max_lag`"), "{verified}");
    stage.set("haproxy.timeout_client", json!("61min"));
    let reloaded = stage.run(APPLY).exits(11).out;
    assert!(reloaded.contains("patroni.lag"), "{reloaded}");
    drop((load, throttle));
    stage.set("durability", serde_json::Value::Null);
    accepts_only_lag(&stage.run(APPLY));
}

/// `check` warns about a journal in memory, and `verify` about a stopped helper and a slow detection of dead peers. Their remedies work.
pub(crate) fn host_settings(stage: &mut Stage) {
    let volatile = "mkdir -p /etc/systemd/journald.conf.d && printf '[Journal]\\nStorage=volatile\\n' >/etc/systemd/journald.conf.d/lab.conf";
    stage.root("db02", &format!("{volatile} && systemctl restart systemd-journald"));
    stage.root("db02", "systemctl stop quorate-slots && echo 15 >/proc/sys/net/ipv4/tcp_retries2");
    for (command, id) in [("check", "host.journal"), ("verify", "patroni.helpers"), ("verify", "host.tcp")] {
        let remedy = || {
            let printed = stage.run(&[command, "--json"]).out;
            let mut findings = printed.lines().filter_map(|line| serde_json::from_str::<serde_json::Value>(line).ok());
            Some(findings.find(|finding| finding["id"] == id)?["remedy"].as_str()?.to_owned())
        };
        let text = remedy().unwrap_or_else(|| panic!("`{command}` does not report {id}"));
        let shell =
            text.split('`').skip(1).step_by(2).find(|command| !command.starts_with("quorate")).expect("a command");
        // In a container, `sysctl --system` fails for settings outside the network.
        stage.root("db02", &format!("{shell} || true"));
        assert_eq!(remedy(), None);
    }
}
