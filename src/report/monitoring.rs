//! A cluster for monitoring systems: metrics for Prometheus, a line for Nagios and those that run its plugins.

use std::fmt::{Display, Write as _};

use super::Style;
use super::status::{summary, told};
use crate::health::{Clients, Level, NodeStatus, Role, Status};

/// Returns the metrics in Prometheus's text format. What nobody could tell has no sample.
pub fn prometheus(status: &Status) -> String {
    let mut text = String::new();
    let cluster = &status.cluster;
    let mut whole = |name: &str, help: &str, value: Option<usize>| {
        let _ = writeln!(text, "# HELP quorate_{name} {help}\n# TYPE quorate_{name} gauge");
        if let Some(value) = value {
            let _ = writeln!(text, "quorate_{name}{{cluster=\"{cluster}\"}} {value}");
        }
    };
    let count = |level| status.findings.iter().filter(|finding| finding.level == level).count();
    whole(
        "level",
        "0: all is well, 1: it serves, but something is wrong, 2: it does not serve, or is about to.",
        Some(level(status.level).into()),
    );
    whole("warnings", "Findings at level WARN.", Some(count(Level::Degraded)));
    // A cluster can be down without any FAIL finding, for example when no host is reachable.
    let failures = count(Level::Down).max(usize::from(status.level == Level::Down));
    whole("failures", "Findings at level FAIL; at least 1 while the cluster is down.", Some(failures));
    whole("takes_writes", "Whether clients that write are led to a leader.", status.takes_writes().map(usize::from));
    whole(
        "can_lose_hosts",
        "How many more hosts may be lost.",
        status.can_lose.map(|hosts| usize::try_from(hosts).unwrap_or(0)),
    );
    let backup = status.backup_seconds.and_then(|seconds| usize::try_from(seconds).ok());
    whole("backup_age_seconds", "How old the last backup is.", backup);
    let reports = |id: &str| status.findings.iter().any(|finding| finding.id == id);
    let has_backups = backup.is_some() || reports("backup.last");
    let failing = has_backups.then(|| reports("backup.last").into());
    whole("backup_failing", "Whether a backup has failed since the last successful one, or is overdue.", failing);
    let corrupt = has_backups.then(|| reports("backup.checksums").into());
    whole("backup_checksum_errors", "Whether a backup has found corrupt pages that are not repaired yet.", corrupt);
    let mut each = |name: &str, help: &str, value: &dyn Fn(&NodeStatus) -> Option<u64>| {
        let _ = writeln!(text, "# HELP quorate_node_{name} {help}\n# TYPE quorate_node_{name} gauge");
        for (node, value) in status.nodes.iter().filter_map(|node| Some((&node.node, value(node)?))) {
            let _ = writeln!(text, "quorate_node_{name}{{cluster=\"{cluster}\",node=\"{node}\"}} {value}");
        }
    };
    each("answers", "Whether the host could be asked.", &|node| Some(node.answers.into()));
    each("leads", "Whether its PostgreSQL takes writes.", &|node| Some((node.role? == Role::Leader).into()));
    each("works", "Whether its PostgreSQL runs as the leader, or streams from it.", &|node| {
        node.answers.then(|| node.works.into())
    });
    each("timeline", "Its timeline.", &|node| node.timeline?.try_into().ok());
    each("lag_bytes", "How far it is behind the leader.", &|node| node.lag_bytes);
    each("offered", "Whether clients are led to it.", &|node| Some((node.clients? != Clients::Nobody).into()));
    each("vip", "Whether it holds the VIP.", &|node| Some(node.vip?.into()));
    each("disk_percent", "How full the fullest disk with data is.", &|node| Some(node.disk_percent?.into()));
    let _ = writeln!(
        text,
        "# HELP quorate_service Whether a node's service does what it should.\n# TYPE quorate_service gauge"
    );
    for (node, service) in
        status.nodes.iter().flat_map(|node| node.services.iter().map(|service| (&node.node, service)))
    {
        if let Some(does) = &service.does {
            let (name, well) = (service.component, u8::from(does.level == Level::Ok));
            let _ =
                writeln!(text, "quorate_service{{cluster=\"{cluster}\",node=\"{node}\",service=\"{name}\"}} {well}");
        }
    }
    text
}

/// Returns the line of a Nagios plugin, with its performance data, and its exit code.
pub fn nagios(status: &Status) -> (String, u8) {
    let word = ["OK", "WARNING", "CRITICAL"];
    let code = level(status.level);
    let mut text =
        format!("{} - {} {}", word.get(usize::from(code)).unwrap_or(&"UNKNOWN"), status.cluster, summary(status));
    if let Some(finding) = status.findings.first() {
        let _ = write!(text, "; {}", told(finding, &finding.subject, Style::default()));
    }
    // What begins at a bar are the figures.
    let mut text = text.replace(['|', '\n'], " ");
    text.push_str(" |");
    if let Some(hosts) = status.can_lose {
        let _ = write!(text, " can_lose={}", hosts.max(0));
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
