//! The traffic that a node must accept for its roles. All three firewalls render their rules from it.

use std::net::IpAddr;

use serde::Serialize;

use crate::cluster::{Cluster, ComponentName, Endpoint, Node};

/// The ports and protocols of one node, and the addresses that may use them.
#[derive(Serialize)]
pub(super) struct Openings<'a> {
    /// The addresses of all nodes. They do not depend on roles, so a change of one node's roles affects only its own firewall.
    pub(super) nodes: Vec<IpAddr>,
    /// Whether these addresses are IPv6 addresses.
    pub(super) ipv6: bool,
    /// `firewall.allow_from`, which can have networks of both families.
    pub(super) allow_from: &'a [String],
    /// The ports of etcd, Patroni and PostgreSQL on this node.
    pub(super) ports: Vec<u16>,
    /// HAProxy's ports on this node, including the health endpoint.
    pub(super) client_ports: Vec<u16>,
    /// Whether this node receives VRRP advertisements.
    pub(super) vrrp: bool,
}

impl<'a> Openings<'a> {
    /// Returns the openings of a node.
    pub(super) fn of(cluster: &'a Cluster, node: &Node) -> Self {
        let internal = Endpoint::BETWEEN_NODES.into_iter().filter(|endpoint| node.runs(endpoint.component()));
        let haproxy = &cluster.haproxy;
        let client_ports = [haproxy.primary_port, haproxy.replica_port].into_iter().chain(haproxy.health_port);
        Self {
            nodes: cluster.nodes.iter().map(|node| node.address).collect(),
            ipv6: cluster.is_ipv6(),
            allow_from: &cluster.firewall.allow_from,
            ports: internal.map(|endpoint| cluster.port(endpoint)).collect(),
            client_ports: client_ports.filter(|_| node.runs(ComponentName::Haproxy)).collect(),
            vrrp: node.runs(ComponentName::Keepalived),
        }
    }

    /// Returns whether the node accepts traffic that only other nodes may send.
    pub(super) fn has_internal_traffic(&self) -> bool {
        self.vrrp || !self.ports.is_empty()
    }
}
