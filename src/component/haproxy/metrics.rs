//! HAProxy's metrics endpoint.
//!
//! The default build lacks HAProxy's Prometheus exporter (`USE_PROMEX`). `/metrics` therefore returns a log-format string with
//! sample fetches, which works with every version and installation method. The names and labels are those of the exporter.
//! The response must fit into one buffer of 16 kB.

use serde::Serialize;

use crate::cluster::{ClientRoute, Cluster, ComponentName};

/// The connections of the endpoint. They are added to the total, so that scrapes succeed when the client ports are full.
pub(super) const CONNECTIONS: u32 = 10;

/// What the response may take of HAProxy's buffer, beside its headers.
const MAX_BYTES: usize = 14_000;

/// The `HELP` line of each metric of a proxy, and the sample fetch for its value.
const OF_PROXY: [(&str, &str); 4] = [
    ("# HELP haproxy_frontend_current_sessions Number of client connections to the port.", "fe_conn"),
    ("# HELP haproxy_backend_current_sessions Number of sessions, including queued ones.", "be_conn"),
    ("# HELP haproxy_backend_current_queue Number of clients that wait for a server connection.", "queue"),
    ("# HELP haproxy_backend_active_servers Number of servers that pass their health check.", "nbsrv"),
];

/// The same for each server of a proxy, with further labels.
const OF_SERVER: [(&str, &str, &str); 2] = [
    ("# HELP haproxy_server_status Whether the server passes its health check.", "srv_is_up", ",state=\"UP\""),
    ("# HELP haproxy_server_current_sessions Number of sessions on the server.", "srv_conn", ""),
];

/// The template variable `metrics`.
#[derive(Serialize)]
pub(super) struct Metrics<'a> {
    pub(super) port: u16,
    allow_from: &'a [String],
    connections: u32,
    /// The lines of the response, in HAProxy's log format.
    lines: Vec<String>,
}

impl<'a> Metrics<'a> {
    /// Returns the endpoint, if the inventory enables it.
    pub(super) fn of(cluster: &'a Cluster) -> Option<Self> {
        let port = cluster.metrics_port(ComponentName::Haproxy)?;
        let routes = cluster.routes();
        let mut lines = response(cluster, &routes, |_| true);
        // A value is about ten bytes long.
        let size = |line: &String| line.find('%').map_or(line.len(), |start| start + 10);
        if lines.iter().map(size).sum::<usize>() > MAX_BYTES {
            lines = response(cluster, &routes, |route| route.name.is_none());
        }
        Some(Self { port, allow_from: &cluster.monitoring.allow_from, connections: CONNECTIONS, lines })
    }
}

/// Returns the metrics of all routes, and those of the servers of the routes that `has_details` selects.
fn response(cluster: &Cluster, routes: &[ClientRoute<'_>], has_details: fn(&&ClientRoute<'_>) -> bool) -> Vec<String> {
    let mut lines = Vec::new();
    for (help, fetch) in OF_PROXY {
        let name = describe(help, &mut lines);
        // The backend of a fallback has no frontend.
        let fallbacks = routes.iter().filter_map(ClientRoute::leader_backend).filter(|_| fetch != "fe_conn");
        let proxies = routes.iter().map(|route| route.section.clone()).chain(fallbacks);
        lines.extend(proxies.map(|proxy| format!("{name}{{proxy=\"{proxy}\"}} %[{fetch}({proxy})]")));
    }
    for (help, fetch, labels) in OF_SERVER {
        let name = describe(help, &mut lines);
        for node in cluster.database_nodes() {
            let with_node = routes.iter().filter(has_details).filter(|route| route.lists(node));
            lines.extend(with_node.map(|route| {
                let (proxy, server) = (&route.section, &node.name);
                format!("{name}{{proxy=\"{proxy}\",server=\"{server}\"{labels}}} %[{fetch}({proxy}/{server})]")
            }));
        }
    }
    lines
}

/// Appends the `HELP` and `TYPE` lines of a gauge, and returns its name.
fn describe(help: &'static str, lines: &mut Vec<String>) -> &'static str {
    let name = help.split(' ').nth(2).unwrap_or_default();
    lines.extend([help.to_owned(), format!("# TYPE {name} gauge")]);
    name
}
