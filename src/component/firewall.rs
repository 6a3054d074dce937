//! The traffic that a node must accept for its roles. All three firewalls render their rules from it.

use std::net::IpAddr;

use serde::Serialize;

use crate::cluster::{Cluster, ComponentName, Monitoring, Node};
use crate::component::templates::TemplateError;

/// Traffic that a component receives.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Traffic {
    /// A TCP port that the other nodes use.
    FromNodes(u16),
    /// A TCP port that clients use.
    FromClients(u16),
    /// VRRP advertisements.
    Vrrp,
}

impl Traffic {
    /// Returns its TCP port.
    pub(super) const fn port(self) -> Option<u16> {
        match self {
            Self::FromNodes(port) | Self::FromClients(port) => Some(port),
            Self::Vrrp => None,
        }
    }
}

/// The ports and protocols of one node, and the addresses that may use them.
#[derive(Serialize)]
pub(super) struct Openings<'a> {
    /// The addresses of all nodes of both sites. They do not depend on roles, so a change of one node's roles affects only its own firewall.
    pub(super) nodes: Vec<IpAddr>,
    /// Whether these addresses are IPv6 addresses.
    pub(super) ipv6: bool,
    /// `firewall.allow_from`, which can have networks of both families.
    pub(super) allow_from: &'a [String],
    /// The ports of etcd, Patroni and PostgreSQL on this node.
    pub(super) ports: Vec<u16>,
    /// The ports of HAProxy and PgBouncer on this node, including the health endpoint.
    pub(super) client_ports: Vec<u16>,
    /// `postgresql.direct_from`, if this node runs PostgreSQL.
    pub(super) direct_from: &'a [String],
    /// The port that those clients connect to.
    pub(super) postgresql_port: u16,
    /// Whether this node receives VRRP advertisements.
    pub(super) vrrp: bool,
    /// `monitoring.allow_from`.
    pub(super) monitors: &'a [String],
    /// The ports of this node's metrics, in ascending order.
    pub(super) metrics_ports: Vec<u16>,
    /// The port of etcd's metrics on this node. etcd cannot restrict it by address.
    pub(super) etcd_metrics_port: Option<u16>,
}

impl<'a> Openings<'a> {
    /// Returns the openings of a node.
    pub(super) fn of(cluster: &'a Cluster, node: &Node) -> Self {
        let (mut ports, mut client_ports, mut vrrp) = (Vec::new(), Vec::new(), false);
        for traffic in super::all()
            .filter(|component| node.runs(component.name))
            .flat_map(|component| (component.traffic)(cluster))
        {
            match traffic {
                Traffic::FromNodes(port) => ports.push(port),
                Traffic::FromClients(port) => client_ports.push(port),
                Traffic::Vrrp => vrrp = true,
            }
        }
        let metrics_port = |component| cluster.metrics_address(component, node).map(|address| address.port());
        let mut metrics_ports: Vec<u16> = Cluster::WITH_METRICS.into_iter().filter_map(metrics_port).collect();
        metrics_ports.sort_unstable();
        Self {
            nodes: cluster.nodes.iter().chain(cluster.remote_nodes()).map(|node| node.address).collect(),
            ipv6: cluster.is_ipv6(),
            allow_from: &cluster.firewall.allow_from,
            ports,
            client_ports,
            direct_from: if node.runs(ComponentName::Postgresql) { &cluster.postgresql.direct_from } else { &[] },
            postgresql_port: cluster.postgresql.port,
            vrrp,
            monitors: &cluster.monitoring.allow_from,
            metrics_ports,
            etcd_metrics_port: metrics_port(ComponentName::Etcd),
        }
    }

    /// Checks that the rules rendered from the template `name` admit the direct clients and the monitoring servers. An outdated
    /// custom template does not.
    pub(super) fn check_sources(&self, name: &'static str, rules: &str) -> Result<(), TemplateError> {
        if !self.direct_from.iter().all(|network| rules.contains(network)) {
            return Err(TemplateError::Ignores { name, key: "postgresql.direct_from", variable: "direct_from" });
        }
        let ports = self.metrics_ports.iter().map(ToString::to_string);
        if self.monitors.iter().cloned().chain(ports).all(|word| rules.contains(&word)) {
            return Ok(());
        }
        Err(TemplateError::Ignores { name, key: Monitoring::KEY, variable: "monitors" })
    }

    /// Returns whether the node accepts traffic that only other nodes may send.
    pub(super) fn has_internal_traffic(&self) -> bool {
        self.vrrp || !self.ports.is_empty()
    }
}
