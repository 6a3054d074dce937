//! The alert rules for Prometheus.

use std::fmt::Write as _;

use super::scrape::{cluster_and_site, job, quoted, site_label};
use crate::cluster::{Cluster, ComponentName, Durability, Node};

/// One alert rule.
#[derive(Clone, Copy)]
struct Alert {
    name: &'static str,
    /// The `PromQL` expression. `CLUSTER` and `PATRONI` stand for the matchers of the cluster and of its Patroni job.
    expression: &'static str,
    /// How long the expression must hold.
    minutes: u8,
    severity: &'static str,
    summary: &'static str,
}

const fn warning(name: &'static str, minutes: u8, expression: &'static str, summary: &'static str) -> Alert {
    Alert { name, expression, minutes, severity: "warning", summary }
}

const fn critical(name: &'static str, minutes: u8, expression: &'static str, summary: &'static str) -> Alert {
    Alert { severity: "critical", ..warning(name, minutes, expression, summary) }
}

/// The rules for the metrics of `quorate status --format prometheus`.
const STATUS: &[Alert] = &[
    critical("QuorateNoWrites", 1, "quorate_takes_writes{CLUSTER} == 0", "The cluster does not accept writes."),
    warning("QuorateUnhealthy", 15, "quorate_cluster_status{CLUSTER} > 0", "`quorate status` reports a problem."),
    warning(
        "QuorateDiskAlmostFull",
        5,
        "quorate_node_disk_used_ratio{CLUSTER} > 0.9",
        "A data disk of {{ $labels.node }} is more than 90% full.",
    ),
    warning(
        "QuorateVacuumBehind",
        5,
        "quorate_resource_status{CLUSTER,finding=\"postgresql.wraparound\"} == 1",
        "VACUUM is blocked, or is far behind with freezing old rows.",
    ),
    critical(
        "QuorateWraparoundImminent",
        1,
        "quorate_resource_status{CLUSTER,finding=\"postgresql.wraparound\"} == 2",
        "PostgreSQL is about to stop writes to prevent a wraparound.",
    ),
    warning(
        "QuorateConnectionsLow",
        5,
        "quorate_resource_status{CLUSTER,finding=\"postgresql.connections\"} > 0",
        "A node has few or no free connection slots.",
    ),
    warning(
        "QuorateWalDiskLow",
        5,
        "quorate_resource_status{CLUSTER,finding=\"postgresql.wal_disk\"} > 0",
        "A disk of the database lacks space or inodes, or is read-only.",
    ),
    warning(
        "QuorateCollationMismatch",
        5,
        "quorate_resource_status{CLUSTER,finding=\"postgresql.collation\"} > 0",
        "A collation version differs from that of the indexes.",
    ),
    // The metric disappears together with its file or its exporter, and the other rules of this list then fall silent.
    warning(
        "QuorateStatusStale",
        5,
        "time() - max by (cluster) (max_over_time(quorate_status_timestamp_seconds{CLUSTER}[1d])) > 300",
        "The metrics of `quorate status` are no longer updated.",
    ),
];

/// The same for a cluster with backups.
const BACKUP: &[Alert] = &[
    warning("QuorateBackupFailing", 5, "quorate_backup_failing{CLUSTER} == 1", "A backup has failed or is overdue."),
    warning("QuorateArchiveFailing", 15, "quorate_archive_failing{CLUSTER} == 1", "The leader cannot archive WAL."),
    critical(
        "QuorateCorruptPages",
        1,
        "quorate_backup_checksum_errors{CLUSTER} == 1",
        "A backup has found corrupt pages.",
    ),
];

/// The same for a cluster with PgBouncer.
const POOLER: &[Alert] = &[
    warning(
        "QuoratePoolerDown",
        1,
        "quorate_service_up{CLUSTER,service=~\"pgbouncer-.+\"} == 0 unless quorate_pooler_paused{CLUSTER} == 1",
        "{{ $labels.service }} on {{ $labels.node }} does not respond.",
    ),
    critical(
        "QuoratePoolPaused",
        2,
        "quorate_pooler_paused{CLUSTER} == 1",
        "{{ $labels.service }} on {{ $labels.node }} is paused. `quorate apply` resumes it.",
    ),
    warning(
        "QuoratePooledClientsWaiting",
        5,
        "quorate_pooler_longest_wait_seconds{CLUSTER} > 1",
        "Clients of {{ $labels.service }} on {{ $labels.node }} wait for a server connection.",
    ),
];

/// The same for a cluster with two sites.
const SITES: &[Alert] = &[
    critical("QuorateBothSitesWritable", 0, "quorate_sites_with_primary{CLUSTER} > 1", "Both sites accept writes."),
    warning("QuorateSiteNotStreaming", 5, "quorate_site_streaming{CLUSTER} == 0", "The standby site is not streaming."),
    warning(
        "QuorateSiteLag",
        5,
        "quorate_site_lag_seconds{CLUSTER} > 60 and quorate_site_lag_bytes{CLUSTER} > 1048576",
        "The standby site is more than a minute behind.",
    ),
];

/// The rules for the metrics of `postgres_exporter`.
const EXPORTER: &[Alert] = &[
    warning(
        "QuorateTransactionIdAge",
        15,
        "max by (cluster) (quorate_postgresql_xid_age{CLUSTER}) > 1e9",
        "The oldest transaction ID is half of the way to a wraparound.",
    ),
    warning(
        "QuorateConnectionsExhausted",
        2,
        "sum by (cluster, node) (pg_stat_database_numbackends{CLUSTER}) > 0.9 * max by (cluster, node) (pg_settings_max_connections{CLUSTER})",
        "{{ $labels.node }} uses more than 90% of `max_connections`.",
    ),
    warning(
        "QuorateExporterCannotConnect",
        5,
        "pg_up{CLUSTER} == 0",
        "postgres_exporter cannot log in on {{ $labels.node }}.",
    ),
];

const NO_LEADER: &str = "QuorateNoLeader";
const NOT_STREAMING: &str = "QuorateReplicaNotStreaming";
const LAG: &str = "QuorateReplicaLag";
const NO_STANDBY: &str = "QuorateNoSynchronousStandby";

/// The rules for the metrics that Prometheus scrapes from the nodes.
const SCRAPED: &[Alert] = &[
    warning(
        "QuorateTargetDown",
        1,
        "up{CLUSTER,job=~\"quorate-.+\"} == 0",
        "Prometheus cannot scrape {{ $labels.job }} on {{ $labels.node }}.",
    ),
    // `up` exists even if no Patroni responds.
    critical(
        NO_LEADER,
        1,
        "count by (cluster) (up{CLUSTER,PATRONI}) unless on (cluster) (patroni_primary{CLUSTER} == 1 and patroni_postgres_running{CLUSTER} == 1)",
        "No Patroni reports a running primary.",
    ),
    critical(
        "QuorateMultipleLeaders",
        1,
        "count by (cluster) (patroni_primary{CLUSTER} == 1 and patroni_postgres_running{CLUSTER} == 1) > 1",
        "More than one node is running as a primary.",
    ),
    // Patroni omits `patroni_postgres_streaming` if it cannot query PostgreSQL, and always before version 3.1. A stopped former
    // leader can still report the role of a primary.
    warning(
        NOT_STREAMING,
        5,
        "(patroni_postgres_streaming{CLUSTER} == 0 and patroni_primary{CLUSTER} == 0) or (patroni_postgres_running{CLUSTER} == 0 and on (cluster) (patroni_primary{CLUSTER} == 1 and patroni_postgres_running{CLUSTER} == 1))",
        "{{ $labels.node }} is not streaming from the leader.",
    ),
    // The nodes are scraped at different times, so the difference of their current positions would grow with the write rate.
    warning(
        LAG,
        5,
        "(patroni_xlog_replayed_location{CLUSTER} and patroni_postgres_streaming{CLUSTER} == 1) < on (cluster) group_left () (max by (cluster) (patroni_xlog_location{CLUSTER} offset 1m) - 1048576)",
        "{{ $labels.node }} is more than a minute behind the leader.",
    ),
    warning(
        "QuorateFailoverPaused",
        60,
        "max by (cluster) (patroni_is_paused{CLUSTER}) == 1",
        "Automatic failover is disabled. `quorate resume` enables it.",
    ),
    warning(
        "QuorateRestartPending",
        60,
        "patroni_pending_restart{CLUSTER} == 1",
        "PostgreSQL on {{ $labels.node }} needs a restart to apply a parameter.",
    ),
    critical(
        "QuorateEtcdNoLeader",
        1,
        "etcd_server_has_leader{CLUSTER} == 0",
        "The etcd member on {{ $labels.node }} has no leader.",
    ),
    warning(
        "QuorateEtcdAlmostFull",
        5,
        "etcd_mvcc_db_total_size_in_bytes{CLUSTER} / etcd_server_quota_backend_bytes{CLUSTER} > 0.8",
        "etcd on {{ $labels.node }} uses more than 80% of its quota.",
    ),
    warning(
        "QuorateEtcdSlowDisk",
        10,
        "histogram_quantile(0.99, rate(etcd_disk_wal_fsync_duration_seconds_bucket{CLUSTER}[5m])) > 0.5",
        "More than 1% of etcd's disk writes on {{ $labels.node }} take over 0.5 s.",
    ),
    critical(
        "QuorateProxyNoLeader",
        1,
        "haproxy_backend_active_servers{CLUSTER,proxy=\"primary\"} == 0",
        "HAProxy on {{ $labels.node }} has no route to a leader.",
    ),
    warning(
        "QuorateProxyNoReplica",
        5,
        "haproxy_backend_active_servers{CLUSTER,proxy=\"replicas\"} == 0",
        "HAProxy on {{ $labels.node }} has no route to a replica.",
    ),
    warning(
        "QuorateClientsQueued",
        5,
        "haproxy_backend_current_queue{CLUSTER} > 0",
        "Clients of {{ $labels.proxy }} on {{ $labels.node }} wait for a free connection.",
    ),
];

/// Returns the rule about the synchronous standby, unless replication is asynchronous.
const fn standby(durability: Durability) -> Option<Alert> {
    // In a strict mode, a standby keeps its role while it is disconnected.
    const SYNC: &str = "sum by (cluster) (patroni_sync_standby{CLUSTER} * patroni_postgres_streaming{CLUSTER}) == 0";
    const QUORUM: &str =
        "sum by (cluster) (patroni_quorum_standby{CLUSTER} * patroni_postgres_streaming{CLUSTER}) == 0";
    let query = if durability.is_quorum() { QUORUM } else { SYNC };
    match durability {
        Durability::Async => None,
        Durability::Sync | Durability::Quorum => {
            Some(warning(NO_STANDBY, 5, query, "The cluster has no synchronous standby, so it cannot fail over."))
        }
        Durability::SyncStrict | Durability::QuorumStrict => {
            Some(critical(NO_STANDBY, 1, query, "The cluster has no synchronous standby, so commits wait."))
        }
    }
}

/// Returns a rule file. Each rule selects only this cluster, because the rules depend on its inventory.
pub fn alert_rules(cluster: &Cluster) -> String {
    let group = quoted(&format!("quorate-{}", cluster_and_site(cluster)));
    let mut text = format!("# Generated by `quorate monitoring rules`.\ngroups:\n  - name: {group}\n    rules:\n");
    let of_site = cluster.site.as_ref().map(|site| format!(",site={}", quoted(site.name.as_str())));
    let of_cluster = format!("{{cluster={}{}", quoted(cluster.name.as_str()), of_site.unwrap_or_default());
    let of_patroni = format!(",job={}}}", quoted(&job(cluster, ComponentName::Patroni)));
    let backup = BACKUP.iter().filter(|_| cluster.backup.is_some());
    let pooler = POOLER.iter().filter(|_| cluster.has_endpoint(crate::cluster::Endpoint::PooledPrimary));
    let (sites, site) = (SITES.iter().filter(|_| cluster.site.is_some()), site_label(cluster));
    for alert in STATUS
        .iter()
        .chain(backup)
        .chain(pooler)
        .chain(sites)
        .chain(SCRAPED)
        .chain(EXPORTER.iter().filter(|_| cluster.has_postgres_exporter()))
        .copied()
        .chain(standby(cluster.durability))
    {
        let Alert { name, minutes, severity, .. } = alert;
        // A standby site has neither a primary nor a synchronous standby.
        let is_excused = cluster.site.is_some() && [NO_LEADER, NO_STANDBY].contains(&name);
        let excuse = if is_excused { " unless on (cluster) patroni_standby_leader{CLUSTER} == 1" } else { "" };
        let is_delayed = |node: &&Node| node.delay.is_some() && [NOT_STREAMING, LAG].contains(&name);
        let delayed: Vec<String> = cluster
            .nodes
            .iter()
            .filter(is_delayed)
            .map(|node| format!("up{{CLUSTER,node={}}}", quoted(node.name.as_str())))
            .collect();
        let expression = if !delayed.is_empty() {
            format!("({}) unless on (node) ({})", alert.expression, delayed.join(" or "))
        } else if cluster.has_haproxy_exporter() && alert.expression.starts_with("haproxy_") {
            // Both jobs of HAProxy have these metrics.
            alert
                .expression
                .replace("{CLUSTER", &format!("{{CLUSTER,job={}", quoted(&job(cluster, ComponentName::Haproxy))))
        } else {
            alert.expression.to_owned()
        };
        // The patterns include punctuation, so that they cannot match inside a cluster's name.
        let expression = (expression + excuse).replace("{CLUSTER", &of_cluster).replace(",PATRONI}", &of_patroni);
        let _ =
            writeln!(text, "      - alert: {name}\n        expr: |-\n          {expression}\n        for: {minutes}m");
        let summary = quoted(&format!("{}: {}", cluster.name, alert.summary));
        let _ = writeln!(
            text,
            "        labels: {{severity: {severity}{site}}}\n        annotations:\n          summary: {summary}"
        );
    }
    text
}
