//! The variables of the scripts that keepalived runs.

use std::net::IpAddr;

use serde::Serialize;

use crate::cluster::{Cluster, Endpoint, Node, NodeRole, Preset};
use crate::component::haproxy::{LEADER_URI, MONITOR_URI};
use crate::component::pgbouncer;

#[derive(Serialize)]
pub(super) struct Script {
    vip: IpAddr,
    ipv6: bool,
    primary_port: u16,
    replica_port: u16,
    route_ports: Vec<u16>,
    /// PostgreSQL's port, if the VIP follows the leader.
    direct_port: Option<u16>,
    stats_port: u16,
    monitor_uri: &'static str,
    leader_uri: &'static str,
    pooler_ports: Vec<u16>,
    pooler_port_files: Vec<String>,
    fast_check: bool,
    /// The other nodes that can hold the VIP.
    other_holders: Vec<IpAddr>,
    /// The address and the port of Patroni on each other node that has it, or else of etcd.
    other_services: Vec<(IpAddr, u16)>,
}

impl Script {
    pub(super) fn new(cluster: &Cluster, node: &Node, vip: IpAddr) -> Self {
        let others = || cluster.nodes.iter().filter(|other| other.name != node.name);
        let service = |other: &Node| {
            let services = [(NodeRole::Database, Endpoint::Patroni), (NodeRole::Voter, Endpoint::EtcdClient)];
            let (_, endpoint) = services.into_iter().find(|(role, _)| other.has_role(*role))?;
            Some((other.address, cluster.port(endpoint)))
        };
        Self {
            vip,
            ipv6: cluster.is_ipv6(),
            primary_port: cluster.haproxy.primary_port,
            replica_port: cluster.haproxy.replica_port,
            direct_port: cluster.leader_vip().map(|_| cluster.postgresql.port),
            route_ports: cluster.route_ports(),
            stats_port: cluster.haproxy.stats_port,
            monitor_uri: MONITOR_URI,
            leader_uri: LEADER_URI,
            pooler_ports: pgbouncer::ports(cluster),
            pooler_port_files: cluster.poolers().map(pgbouncer::port_file).collect(),
            fast_check: cluster.timings.preset == Preset::Fast,
            other_holders: others()
                .filter(|other| other.has_role(NodeRole::VipCandidate))
                .map(|other| other.address)
                .collect(),
            other_services: others().filter_map(service).collect(),
        }
    }
}
