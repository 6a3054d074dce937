//! Debian's Prometheus scrapes a cluster with the printed configuration, through each of the three firewalls.

use std::collections::BTreeSet;
use std::process::Command;

use serde_json::{Value, json};

use super::cluster::Cluster;
use crate::harness::{Run, until};

const INSTALL: &str =
    "apt-get -qq update && DEBIAN_FRONTEND=noninteractive apt-get -qq install -y --no-install-recommends";

/// A series of the rule tests: its name, its labels other than `cluster`, and its values in a healthy cluster.
const HEALTHY: &[(&str, &str, &str)] = &[
    ("quorate_takes_writes", "", "1+0x70"),
    ("quorate_cluster_status", "", "0+0x70"),
    ("quorate_node_disk_used_ratio", r#"node="a""#, "0.5+0x70"),
    ("quorate_status_timestamp_seconds", "", "0+60x70"),
    ("quorate_resource_status", r#"finding="postgresql.wraparound""#, "0+0x70"),
    ("quorate_resource_status", r#"finding="postgresql.connections""#, "0+0x70"),
    ("quorate_resource_status", r#"finding="postgresql.wal_disk""#, "0+0x70"),
    ("quorate_resource_status", r#"finding="postgresql.collation""#, "0+0x70"),
    ("quorate_backup_failing", "", "0+0x70"),
    ("quorate_archive_failing", "", "0+0x70"),
    ("quorate_backup_checksum_errors", "", "0+0x70"),
    ("up", r#"job="quorate-lab-patroni",node="a""#, "1+0x70"),
    ("patroni_primary", r#"node="a""#, "1+0x70"),
    ("patroni_primary", r#"node="b""#, "0+0x70"),
    ("patroni_postgres_running", r#"node="a""#, "1+0x70"),
    ("patroni_postgres_running", r#"node="b""#, "1+0x70"),
    ("patroni_postgres_streaming", r#"node="a""#, "0+0x70"),
    ("patroni_postgres_streaming", r#"node="b""#, "1+0x70"),
    ("patroni_postgres_streaming", r#"node="c""#, "1+0x70"),
    ("patroni_quorum_standby", r#"node="c""#, "1+0x70"),
    // The replica is scraped 15 s before the leader, which writes 1 GB a minute.
    ("patroni_xlog_location", r#"node="a""#, "250000000+1000000000x70"),
    ("patroni_xlog_replayed_location", r#"node="b""#, "0+1000000000x70"),
    ("patroni_is_paused", r#"node="a""#, "0+0x70"),
    ("patroni_pending_restart", r#"node="a""#, "0+0x70"),
    ("etcd_server_has_leader", r#"node="a""#, "1+0x70"),
    ("etcd_mvcc_db_total_size_in_bytes", r#"node="a""#, "10+0x70"),
    ("etcd_server_quota_backend_bytes", r#"node="a""#, "100+0x70"),
    ("etcd_disk_wal_fsync_duration_seconds_bucket", r#"le="0.128""#, "0+100x70"),
    ("etcd_disk_wal_fsync_duration_seconds_bucket", r#"le="1.024""#, "0+100x70"),
    ("etcd_disk_wal_fsync_duration_seconds_bucket", r#"le="+Inf""#, "0+100x70"),
    ("haproxy_backend_active_servers", r#"proxy="primary""#, "1+0x70"),
    ("haproxy_backend_active_servers", r#"proxy="replicas""#, "1+0x70"),
    ("haproxy_backend_current_queue", r#"proxy="primary""#, "0+0x70"),
];

/// Each alert, and the series of [`HEALTHY`] whose other values make it fire.
const FAULTS: &[(&str, &str, &str, &str)] = &[
    ("QuorateNoWrites", "quorate_takes_writes", "", "0+0x70"),
    ("QuorateUnhealthy", "quorate_cluster_status", "", "1+0x70"),
    ("QuorateDiskAlmostFull", "quorate_node_disk_used_ratio", r#"node="a""#, "0.95+0x70"),
    ("QuorateStatusStale", "quorate_status_timestamp_seconds", "", "0+0x70"),
    ("QuorateVacuumBehind", "quorate_resource_status", r#"finding="postgresql.wraparound""#, "1+0x70"),
    ("QuorateWraparoundImminent", "quorate_resource_status", r#"finding="postgresql.wraparound""#, "2+0x70"),
    ("QuorateConnectionsLow", "quorate_resource_status", r#"finding="postgresql.connections""#, "1+0x70"),
    ("QuorateWalDiskLow", "quorate_resource_status", r#"finding="postgresql.wal_disk""#, "1+0x70"),
    ("QuorateCollationMismatch", "quorate_resource_status", r#"finding="postgresql.collation""#, "1+0x70"),
    ("QuorateBackupFailing", "quorate_backup_failing", "", "1+0x70"),
    ("QuorateArchiveFailing", "quorate_archive_failing", "", "1+0x70"),
    ("QuorateCorruptPages", "quorate_backup_checksum_errors", "", "1+0x70"),
    ("QuorateTargetDown", "up", r#"job="quorate-lab-patroni",node="a""#, "0+0x70"),
    ("QuorateNoLeader", "patroni_postgres_running", r#"node="a""#, "0+0x70"),
    ("QuorateMultipleLeaders", "patroni_primary", r#"node="b""#, "1+0x70"),
    ("QuorateReplicaNotStreaming", "patroni_postgres_streaming", r#"node="b""#, "0+0x70"),
    ("QuorateReplicaLag", "patroni_xlog_replayed_location", r#"node="b""#, "0+900000000x70"),
    ("QuorateNoSynchronousStandby", "patroni_quorum_standby", r#"node="c""#, "0+0x70"),
    ("QuorateFailoverPaused", "patroni_is_paused", r#"node="a""#, "1+0x70"),
    ("QuorateRestartPending", "patroni_pending_restart", r#"node="a""#, "1+0x70"),
    ("QuorateEtcdNoLeader", "etcd_server_has_leader", r#"node="a""#, "0+0x70"),
    ("QuorateEtcdAlmostFull", "etcd_mvcc_db_total_size_in_bytes", r#"node="a""#, "90+0x70"),
    ("QuorateEtcdSlowDisk", "etcd_disk_wal_fsync_duration_seconds_bucket", r#"le="0.128""#, "0+50x70"),
    ("QuorateProxyNoLeader", "haproxy_backend_active_servers", r#"proxy="primary""#, "0+0x70"),
    ("QuorateProxyNoReplica", "haproxy_backend_active_servers", r#"proxy="replicas""#, "0+0x70"),
    ("QuorateClientsQueued", "haproxy_backend_current_queue", r#"proxy="primary""#, "3+0x70"),
];

/// A metric's name, its labels and its values.
type Series<'a> = (&'a str, &'a str, &'a str);

/// The faults with which a metric disappears: the alert, and the series that differ from [`HEALTHY`].
const ABSENCES: &[(&str, &[Series<'static>])] = &[
    (
        "QuorateReplicaNotStreaming",
        &[
            ("patroni_postgres_streaming", r#"node="b""#, "1 _x70"),
            ("patroni_postgres_running", r#"node="b""#, "1 0+0x69"),
        ],
    ),
    ("QuorateStatusStale", &[("quorate_status_timestamp_seconds", "", "0 _x70")]),
];

/// Enables the metrics of a running cluster. db01 has quorate's nftables rules, db02 has ufw, and db03 has firewalld.
pub(crate) fn run() {
    let mut cluster = Cluster::vacated("monitoring");
    let server = cluster.lab.add(&[]);
    cluster.part("install", |cluster| {
        let lab = &cluster.lab;
        lab.root(&server, &format!("{INSTALL} prometheus promtool curl")).exits(0);
        lab.root("db02", &format!("{INSTALL} ufw && ufw allow 22/tcp && ufw --force enable")).exits(0);
        lab.root("db03", &format!("{INSTALL} firewalld netbase && systemctl enable --now firewalld")).exits(0);
        cluster.set("firewall", json!("close"));
        cluster.run(&["apply", "--yes"]).exits(0);
        cluster.watch();
        cluster.run(&["monitoring", "config"]).exits(2);
    });
    cluster.part("enable the metrics", |cluster| {
        let address = cluster.address(&server);
        cluster.set("monitoring", json!({"allow_from": [address]}));
        cluster.apply(&["--max-impact", "restart-replica"]);
        only_the_server_connects(cluster, &server);
    });
    cluster.part("scrape", |cluster| scrape(cluster, &server));
    cluster.part("rule tests", |cluster| test_rules(cluster, &server));
    cluster.part("faults", |cluster| faults(cluster, &server));
    cluster.down();
}

/// Writes a file in Prometheus's configuration directory.
fn write(cluster: &Cluster, server: &str, name: &str, text: &str) {
    cluster.lab.root(server, &format!("cat >/etc/prometheus/{name} <<'END_OF_FILE'\n{text}\nEND_OF_FILE")).exits(0);
}

/// Returns the labels of each series that a query finds, or `None` if Prometheus does not respond.
fn query(cluster: &Cluster, server: &str, expression: &str) -> Option<Vec<Value>> {
    let script = format!("curl -sf --noproxy '*' --data-urlencode 'query={expression}' 127.0.0.1:9090/api/v1/query");
    let response: Value = serde_json::from_str(&cluster.lab.root(server, &script).out).ok()?;
    Some(response["data"]["result"].as_array()?.iter().map(|series| series["metric"].clone()).collect())
}

#[track_caller]
fn wait_for_series(cluster: &Cluster, server: &str, expression: &str, count: usize) {
    until(&format!("{count} series of {expression}"), || {
        query(cluster, server, expression).filter(|series| series.len() == count)
    });
}

/// The lab's gateway is not listed, and the monitoring server gets no port other than those of the metrics.
fn only_the_server_connects(cluster: &Cluster, server: &str) {
    let connect = |node: &str, port: u16| format!("timeout 2 bash -c ': </dev/tcp/{}/{port}'", cluster.address(node));
    let from_gateway =
        |script: &str| Run::of(Command::new("nsenter").arg(cluster.network()).args(["--", "sh", "-c", script]));
    for node in cluster.nodes() {
        from_gateway(&connect(&node, 22)).exits(0);
        for port in [8008, 2381] {
            cluster.lab.root(server, &connect(&node, port)).exits(0);
            assert_ne!(from_gateway(&connect(&node, port)).code, 0, "{node}:{port} is open to all");
        }
        for port in [2379, 2380, 5432] {
            assert_ne!(cluster.lab.root(server, &connect(&node, port)).code, 0, "{node}:{port} is open to the server");
        }
        // HAProxy accepts the connection before it applies its own list.
        let fetch = format!("curl -sf -m 20  --noproxy '*' http://{}:8405/metrics", cluster.address(&node));
        cluster.lab.root(server, &format!("{fetch} >/tmp/haproxy && promtool check metrics </tmp/haproxy")).exits(0);
        let refused = from_gateway(&fetch).code;
        assert!([7, 28, 52, 55, 56].contains(&refused), "{node}: curl exited with {refused}");
    }
}

/// Follows the guide, and checks that every metric that the rule tests assume exists.
fn scrape(cluster: &Cluster, server: &str) {
    let printed = |command: &[&str]| cluster.run(command).exits(0).out;
    let head = "global: {evaluation_interval: 2s}\nrule_files: [rules.yml]";
    write(cluster, server, "prometheus.yml", &format!("{head}\n{}", printed(&["monitoring", "config"])));
    write(cluster, server, "rules.yml", &printed(&["monitoring", "rules"]));
    write(cluster, server, "lab-ca.pem", &printed(&["certs", "ca"]));
    let status = printed(&["status", "--format", "prometheus", "--timeout", "30"]);
    write(cluster, server, "status.prom", &status);
    let check = "cd /etc/prometheus && promtool check config prometheus.yml && promtool check metrics <status.prom";
    cluster.lab.root(server, &format!("{check} && systemctl restart prometheus")).exits(0);
    wait_for_series(cluster, server, r#"up{cluster="lab"} == 1"#, 9);
    wait_for_series(cluster, server, r#"haproxy_server_status{proxy="primary"} == 1"#, 3);
    for (name, ..) in HEALTHY {
        let is_scraped = query(cluster, server, name).is_some_and(|series| !series.is_empty());
        assert!(is_scraped || status.contains(&format!("# TYPE {name} ")), "no metric is named {name}");
    }
    wait_for_series(cluster, server, "ALERTS", 0);
}

/// Runs `promtool test rules`: no alert fires for the healthy series, and each fault fires exactly its own alert.
fn test_rules(cluster: &mut Cluster, server: &str) {
    // This adds the rules about backups. The inventory is not applied.
    cluster.set("backup", json!({"repository": "/mnt/backup"}));
    let rules = cluster.run(&["monitoring", "rules"]).exits(0).out;
    cluster.unset("backup");
    let alerts: BTreeSet<&str> = rules.lines().filter_map(|line| line.trim().strip_prefix("- alert: ")).collect();
    assert_eq!(alerts, FAULTS.iter().map(|fault| fault.0).collect(), "each rule needs a fault");

    let case = |alert: Option<&str>, changed: &[Series<'_>]| {
        let series = HEALTHY.iter().map(|&(name, labels, healthy)| {
            let values = changed.iter().find(|one| (one.0, one.1) == (name, labels)).map_or(healthy, |one| one.2);
            let labels = format!(r#"cluster="lab",{labels}"#);
            json!({"series": format!("{name}{{{}}}", labels.trim_end_matches(',')), "values": values})
        });
        let firing = alert.map(|alert| json!({"labels": format!(r#"{{alertname="{alert}"}}"#), "value": 1}));
        let expression = r#"count by (alertname) (ALERTS{alertstate="firing"})"#;
        let check = json!({"expr": expression, "eval_time": "65m", "exp_samples": firing.as_slice()});
        json!({"interval": "1m", "input_series": series.collect::<Vec<_>>(), "promql_expr_test": [check]})
    };
    let faults = FAULTS.iter().map(|&(alert, name, labels, values)| case(Some(alert), &[(name, labels, values)]));
    let absences = ABSENCES.iter().map(|&(alert, changed)| case(Some(alert), changed));
    let cases: Vec<Value> = faults.chain(absences).chain([case(None, &[])]).collect();
    write(cluster, server, "all-rules.yml", &rules);
    write(cluster, server, "tests.yml", &json!({"rule_files": ["all-rules.yml"], "tests": cases}).to_string());
    let script = "cd /etc/prometheus && promtool check rules all-rules.yml && promtool test rules tests.yml";
    cluster.lab.root(server, script).exits(0);
}

/// Causes real faults. An alert that needs more than a minute to fire only has to become pending.
fn faults(cluster: &Cluster, server: &str) {
    let expect = |alert: &str, state: &str| {
        let expression = format!(r#"count(ALERTS{{alertname="{alert}",alertstate="{state}"}})"#);
        wait_for_series(cluster, server, &expression, 1);
    };
    cluster.run(&["pause"]).exits(0);
    expect("QuorateFailoverPaused", "pending");
    cluster.run(&["resume"]).exits(0);

    let leader = cluster.leader();
    for node in cluster.nodes().iter().filter(|node| **node != leader) {
        cluster.lab.root(node, "systemctl stop patroni").exits(0);
    }
    expect("QuorateProxyNoReplica", "pending");
    expect("QuorateNoSynchronousStandby", "pending");

    cluster.lab.root(&leader, "systemctl stop patroni").exits(0);
    for node in ["db02", "db03"] {
        cluster.lab.root(node, "systemctl stop etcd").exits(0);
    }
    for alert in ["QuorateTargetDown", "QuorateNoLeader", "QuorateProxyNoLeader", "QuorateEtcdNoLeader"] {
        expect(alert, "firing");
    }
    for unit in ["etcd", "patroni"] {
        for node in cluster.nodes() {
            cluster.lab.root(&node, &format!("systemctl start {unit}")).exits(0);
        }
    }
}
