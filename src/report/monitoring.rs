//! A cluster for monitoring systems: metrics for Prometheus, a line for Nagios and those that run its plugins.

use std::fmt::{Display, Write as _};

use super::Style;
use super::findings::subject;
use super::status::{summary, told};
use crate::cluster::{Cluster, NodeName, NodeRole};
use crate::health::{
    ArchiveStatus, COLLATION, CONNECTIONS, Clients, DatabaseDisk, Level, LossEffect, NodeStatus, PoolerLoad, Resources,
    Role, SiteRole, Status, WAL_DISK, WRAPAROUND,
};

/// Returns the metrics in Prometheus's text format. An unknown value has no sample. `now` is the Unix time of the status.
pub fn prometheus(status: &Status, now: i64) -> String {
    let mut text = String::new();
    // A sample is its labels other than `cluster`, and its value.
    let mut gauge = |name: &str, help: &str, samples: Vec<(String, String)>| {
        let _ = writeln!(text, "# HELP quorate_{name} {help}\n# TYPE quorate_{name} gauge");
        for (labels, value) in samples {
            let _ = writeln!(text, "quorate_{name}{{cluster=\"{}\"{labels}}} {value}", status.cluster);
        }
    };
    let whole = |value: Option<i64>| value.iter().map(|value| (String::new(), value.to_string())).collect::<Vec<_>>();
    gauge("status_timestamp_seconds", "Unix time at which quorate collected these metrics.", whole(Some(now)));
    let help = "Cluster health: 0 = healthy, 1 = serving but degraded, 2 = down or about to fail.";
    gauge("cluster_status", help, whole(Some(level(status.level).into())));
    let help = "Number of additional host failures that the cluster can tolerate.";
    gauge("failure_tolerance_nodes", help, whole(status.can_lose.map(|hosts| hosts.max(0))));
    let backup = status.backup_seconds.map(|age| now.saturating_sub_unsigned(age));
    gauge("last_backup_timestamp_seconds", "Unix time of the last backup.", whole(backup));
    let help = "Whether a client could log in through the write port, and the leader can commit.";
    gauge("takes_writes", help, whole(status.takes_writes().map(i64::from)));
    let reports = |id: &str| status.findings.iter().any(|finding| finding.id == id);
    let of_backups = |id| whole((backup.is_some() || reports("backup.last")).then(|| reports(id).into()));
    let help = "Whether a backup has failed since the last successful one, or is overdue.";
    gauge("backup_failing", help, of_backups("backup.last"));
    let help = "Whether a backup has found corrupt pages that are not repaired yet.";
    gauge("backup_checksum_errors", help, of_backups("backup.checksums"));
    let count = |level| status.findings.iter().filter(|finding| finding.level == level).count();
    // A cluster can be down without any FAIL finding, for example when no host is reachable.
    let failures = count(Level::Down).max(usize::from(status.level == Level::Down));
    let findings = [("warn", count(Level::Degraded)), ("fail", failures)];
    let findings = findings.map(|(severity, number)| (format!(",severity=\"{severity}\""), number.to_string()));
    gauge("findings", "Number of findings; at least 1 with severity fail while the cluster is down.", findings.into());

    let each = |value: &dyn Fn(&NodeStatus) -> Option<String>| {
        let sample = |node: &NodeStatus| Some((format!(",node=\"{}\"", node.node), value(node)?));
        status.nodes.iter().filter_map(sample).collect::<Vec<_>>()
    };
    let flag = |value: &dyn Fn(&NodeStatus) -> Option<bool>| each(&|node| Some(u8::from(value(node)?).to_string()));
    gauge("node_timeline", "PostgreSQL timeline of the node.", each(&|node| Some(node.timeline?.to_string())));
    let help = "Replay lag of the node behind the leader in bytes.";
    gauge("node_lag_bytes", help, each(&|node| Some(node.lag_bytes?.to_string())));
    gauge("node_vip", "Whether the node holds the VIP.", flag(&|node| node.vip));
    let stops_writes = flag(&|node| Some(node.if_lost.as_ref()?.contains(&LossEffect::WritesStop)));
    gauge("node_loss_stops_writes", "Whether writes would stop if the host failed now.", stops_writes);
    let roles = status.nodes.iter().flat_map(|node| {
        node.roles.iter().map(|role| (format!(",node=\"{}\",role=\"{role}\"", node.node), "1".to_owned()))
    });
    gauge("node_role", "A role of the node in the inventory.", roles.collect());
    gauge("node_up", "Whether the host responded to quorate over SSH.", flag(&|node| Some(node.answers)));
    gauge("node_is_leader", "Whether the node is the Patroni leader.", flag(&|node| Some(node.role? == Role::Leader)));
    let help = "Whether PostgreSQL on the node is running as the leader or streaming from it.";
    gauge(
        "postgresql_up",
        help,
        flag(&|node| (node.answers && node.has_role(NodeRole::Database)).then_some(node.works)),
    );
    let help = "Whether HAProxy routes clients to the node.";
    gauge("haproxy_backend_up", help, flag(&|node| Some(node.clients? != Clients::Nobody)));
    let routes = status
        .routes
        .iter()
        .filter_map(|named| Some((format!(",route=\"{}\"", named.name), u8::from(named.route.served?).to_string())));
    gauge("route_up", "Whether a port of haproxy.routes serves a new client.", routes.collect());
    let help = "Usage of the node's fullest data disk, from 0 to 1.";
    gauge("node_disk_used_ratio", help, each(&|node| Some((f64::from(node.disk_percent?) / 100.0).to_string())));
    let services = status.nodes.iter().flat_map(|node| {
        node.services.iter().filter_map(move |service| {
            let healthy = u8::from(service.does.as_ref()?.level == Level::Ok);
            Some((format!(",node=\"{}\",service=\"{}\"", node.node, service.component), healthy.to_string()))
        })
    });
    gauge("service_up", "Whether a service on a node is healthy.", services.collect());
    archive(status, &mut gauge);
    resources(status, &mut gauge);
    pooler(status, &mut gauge);
    sites(status, &mut gauge);
    text
}

/// Adds the label `site` to every sample, because both sites of a cluster have the same cluster name.
pub fn with_site_label(cluster: &Cluster, metrics: &str) -> String {
    let label = format!("{{cluster=\"{}\"", cluster.name);
    let site = cluster.site.as_ref().map(|site| format!(",site=\"{}\"", site.name));
    metrics.replace(&label, &(label.clone() + &site.unwrap_or_default()))
}

/// Passes the metrics of the two sites to `gauge`, if the cluster has a second one.
fn sites(status: &Status, gauge: &mut impl FnMut(&str, &str, Vec<(String, String)>)) {
    let Some(sites) = &status.sites else { return };
    let mut whole = |name: &str, help: &str, value: Option<u64>| {
        gauge(name, help, value.iter().map(|value| (String::new(), value.to_string())).collect());
    };
    whole(
        "site_is_active",
        "Whether this site is the active one.",
        sites.own.role.map(|role| (role == SiteRole::Active).into()),
    );
    let primaries = u64::from(sites.own.has_primary) + u64::from(sites.other.has_primary);
    whole("sites_with_primary", "Number of sites that are known to run a primary.", Some(primaries));
    let streaming = sites.standby_and_source().is_some_and(|(standby, _)| standby.is_streaming);
    whole(
        "site_streaming",
        "Whether the standby site is known to stream from the active site.",
        Some(streaming.into()),
    );
    whole("site_lag_bytes", "WAL that the standby site has yet to replay.", sites.lag_bytes);
    whole(
        "site_lag_seconds",
        "Age of the last commit that the standby site has replayed; 0 without lag.",
        sites.lag_seconds,
    );
}

/// Passes the metrics of PgBouncer to `gauge`, if the cluster has it.
fn pooler(status: &Status, gauge: &mut impl FnMut(&str, &str, Vec<(String, String)>)) {
    let Some(ports) = &status.pooled else { return };
    let mut each = |name: &str, help: &str, value: fn(&PoolerLoad) -> String| {
        let labels = |load: &PoolerLoad| format!(",node=\"{}\",service=\"{}\"", load.node, load.service);
        gauge(name, help, ports.processes.iter().map(|load| (labels(load), value(load))).collect());
    };
    each("pooler_paused", "Whether the pools of a PgBouncer process are paused.", |load| {
        u8::from(load.paused).to_string()
    });
    each("pooler_clients", "Number of connected clients.", |load| load.clients.to_string());
    each("pooler_waiting_clients", "Number of clients that wait for a server connection.", |load| {
        load.waiting.to_string()
    });
    each("pooler_longest_wait_seconds", "How long the first of the waiting clients has waited.", |load| {
        format!("{}.{:03}", load.longest_wait_ms / 1000, load.longest_wait_ms % 1000)
    });
    each("pooler_server_connections", "Number of connections to PostgreSQL.", |load| load.servers.to_string());
}

/// Passes the metrics of the resources that run out to `gauge`.
fn resources(status: &Status, gauge: &mut impl FnMut(&str, &str, Vec<(String, String)>)) {
    let sample = |node: &NodeName, value: u64| (format!(",node=\"{node}\""), value.to_string());
    let mut each = |name: &str, help: &str, value: fn(&Resources) -> Option<u64>| {
        let samples = status.resources.iter().filter_map(|(node, resources)| Some(sample(node, value(resources)?)));
        gauge(name, help, samples.collect());
    };
    each("transaction_id_age", "Age of the oldest unfrozen transaction ID.", |all| Some(all.transaction_ids.used));
    each("multixact_id_age", "Age of the oldest multixact ID.", |all| Some(all.multixact_ids.used));
    each("connections_used", "Number of client sessions.", |all| Some(all.connections.used));
    each("connections_limit", "max_connections without the reserved slots.", |all| Some(all.connections.limit));
    each("collation_mismatch_databases", "Number of databases with an outdated collation version.", |all| {
        all.stale_databases.as_ref()?.len().try_into().ok()
    });
    let mut each = |name: &str, help: &str, value: fn(&DatabaseDisk) -> Option<u64>| {
        gauge(
            name,
            help,
            status.wal_disks.iter().filter_map(|(node, disk)| Some(sample(node, value(disk)?))).collect(),
        );
    };
    each("wal_size_bytes", "Size of the WAL segments in pg_wal.", |disk| Some(disk.wal?.bytes));
    each("wal_disk_free_bytes", "Free space on the file system of pg_wal.", |disk| Some(disk.space.free));
    each("wal_disk_size_bytes", "Size of the file system of pg_wal.", |disk| Some(disk.space.total));
    // The alert rules use these levels, because some thresholds depend on PostgreSQL's parameters.
    let has_leader =
        status.nodes.iter().any(|node| node.role == Some(Role::Leader) && status.resources.contains_key(&node.node));
    let checks = [
        (WRAPAROUND, has_leader),
        (CONNECTIONS, !status.resources.is_empty()),
        (WAL_DISK, !status.wal_disks.is_empty()),
        (COLLATION, has_leader),
    ];
    let levels = checks.into_iter().filter_map(|(id, is_known)| {
        let worst = status.findings.iter().filter(|finding| finding.id == id).map(|finding| finding.level).max();
        Some((format!(",finding=\"{id}\""), level(worst.or(is_known.then_some(Level::Ok))?).to_string()))
    });
    gauge("resource_status", "Level of the finding about a resource: 0 = ok, 1 = WARN, 2 = FAIL.", levels.collect());
}

/// Passes the metrics of the archive backlog to `gauge`.
fn archive(status: &Status, gauge: &mut impl FnMut(&str, &str, Vec<(String, String)>)) {
    let mut gauge = |name: &str, help: &str, value: &dyn Fn(ArchiveStatus) -> Option<i128>| {
        let sample = status.archive.and_then(value).map(|value| (String::new(), value.to_string()));
        gauge(&format!("archive_{name}"), help, sample.into_iter().collect());
    };
    gauge("failing", "Whether the leader's last attempt to archive WAL failed.", &|archive| {
        Some(archive.failing.into())
    });
    gauge("backlog_segments", "Number of WAL segments on the leader that wait to be archived.", &|archive| {
        Some(archive.segments.into())
    });
    gauge("backlog_bytes", "Size of the archive backlog in bytes.", &|archive| Some(archive.bytes.into()));
    gauge("backlog_age_seconds", "Age of the oldest unarchived WAL segment in seconds.", &|archive| {
        Some(archive.oldest_seconds.into())
    });
    gauge("backlog_growth_bytes_per_second", "Growth of the archive backlog; negative while it shrinks.", &|archive| {
        Some((archive.growth_bytes_per_minute / 60).into())
    });
    gauge("disk_full_seconds", "Estimated time until a growing archive backlog fills the leader's disk.", &|archive| {
        archive.disk_full_seconds.map(i128::from)
    });
    gauge("former_leader_segments", "Number of unarchived WAL segments on former leaders.", &|archive| {
        Some(archive.former_leader_segments.into())
    });
}

/// Returns the line of a Nagios plugin, with its performance data, and its exit code.
pub fn nagios(status: &Status) -> (String, u8) {
    let word = ["OK", "WARNING", "CRITICAL"];
    let code = level(status.level);
    let mut text = format!("{} - {}", word.get(usize::from(code)).unwrap_or(&"UNKNOWN"), summary(status).english());
    if let Some(finding) = status.findings.first() {
        let _ = write!(text, "; {}", told(finding, &subject(finding), Style::default()));
    }
    // What begins at a bar are the figures.
    let mut text = text.replace(['|', '\n'], " ");
    text.push_str(" |");
    if let Some(hosts) = status.can_lose {
        let _ = write!(text, " can_lose={}", hosts.max(0));
    }
    if let Some(archive) = status.archive {
        let _ = write!(text, " archive_backlog={}B", archive.bytes);
    }
    let mut figure = |node: &dyn Display, name: &str, value: Option<String>| {
        if let Some(value) = value {
            let _ = write!(text, " {node}_{name}={value}");
        }
    };
    for node in &status.nodes {
        figure(&node.node, "lag", node.lag_bytes.map(|bytes| format!("{bytes}B")));
        figure(&node.node, "disk", node.disk_percent.map(|percent| format!("{percent}%")));
    }
    text.push('\n');
    (text, code)
}

const fn level(level: Level) -> u8 {
    match level {
        Level::Ok => 0,
        Level::Degraded => 1,
        Level::Down => 2,
    }
}
