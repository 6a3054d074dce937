//! The addresses, roles and ports that an inventory gives the existing hosts.

use std::collections::BTreeSet;
use std::net::IpAddr;

use super::{Existing, ExistingHost, OldRoute, Program, Target};
use crate::cluster::{NodeName, NodeRole, Readers};

impl Existing {
    /// Returns the address at which the other members reach a host's PostgreSQL, or else its first address that is not the VIP.
    pub fn address(&self, host: &ExistingHost) -> Option<IpAddr> {
        let members = self.patroni.iter().flat_map(|patroni| &patroni.members).map(|member| member.host.as_str());
        let voters =
            self.etcd_contents().into_iter().flat_map(|etcd| &etcd.members).map(|url| super::host_and_port(url).0);
        let peers = self.hosts.iter().filter_map(|other| other.keepalived.as_ref()).flat_map(|other| &other.peers);
        let named = members.chain(voters).chain(peers.map(String::as_str));
        let named = named.flat_map(|name| self.hosts.iter().filter_map(move |other| other.resolve(name)));
        let vip = self.vip().map(|(vip, _)| vip);
        named.chain(host.addresses.iter().copied()).find(|address| host.has_address(*address) && Some(*address) != vip)
    }

    /// Returns the roles of each host, in the order of [`Self::hosts`]. A host keeps its services, and the database nodes get those that
    /// no host has yet. Without Patroni, every host becomes a database node.
    pub fn roles(&self, has_vip: bool) -> Vec<BTreeSet<NodeRole>> {
        let runs = |program| self.hosts.iter().any(|host| host.service(program).is_some());
        let of_host = |host: &ExistingHost| {
            let is_database = !self.has_members() || host.member.is_some();
            let is_proxy = if runs(Program::Haproxy) { host.haproxy.is_some() } else { is_database };
            let is_candidate = has_vip && is_proxy && (host.keepalived.is_some() || !runs(Program::Keepalived));
            let roles = [
                (NodeRole::Voter, host.service(Program::Etcd).is_some()),
                (NodeRole::Database, is_database),
                (NodeRole::Proxy, is_proxy),
                (NodeRole::VipCandidate, is_candidate),
            ];
            roles.into_iter().filter(|(_, has)| *has).map(|(role, _)| role).collect::<BTreeSet<_>>()
        };
        let mut all: Vec<_> = self.hosts.iter().map(of_host).collect();
        let voters = all.iter().filter(|roles| roles.contains(&NodeRole::Voter)).count();
        let mut others: Vec<_> = all.iter_mut().filter(|roles| !roles.contains(&NodeRole::Voter)).collect();
        others.sort_by_key(|roles| (!roles.contains(&NodeRole::Database), !roles.is_empty()));
        for roles in others.into_iter().take(if voters > 3 { 5_usize } else { 3 }.saturating_sub(voters)) {
            roles.insert(NodeRole::Voter);
        }
        all
    }

    /// Returns the first port from `first` on, in steps of `step`, on which nothing listens.
    pub(super) fn free_port(&self, first: u16, step: usize) -> u16 {
        (first..=u16::MAX)
            .step_by(step)
            .find(|port| self.hosts.iter().all(|host| !host.ports.contains(port)))
            .unwrap_or(first)
    }

    /// Returns the nodes that a port of a proxy leads to, and its servers that are no database hosts.
    pub fn route_servers<'a>(
        &'a self,
        proxy: &ExistingHost,
        route: &'a OldRoute,
    ) -> (BTreeSet<&'a NodeName>, Vec<&'a str>) {
        let (mut nodes, mut strangers) = (BTreeSet::new(), Vec::new());
        for (name, _) in &route.servers {
            let is_server = |host: &&ExistingHost| proxy.resolve(name).is_some_and(|address| host.has_address(address));
            match self
                .hosts
                .iter()
                .filter(|host| host.member.is_some() || !host.server_ports.is_empty())
                .find(is_server)
            {
                Some(host) => drop(nodes.insert(&host.name)),
                None => strangers.push(name.as_str()),
            }
        }
        (nodes, strangers)
    }

    /// Returns the first proxy's ports that lead to this cluster's PostgreSQL.
    pub fn routes(&self) -> Vec<(&ExistingHost, &OldRoute)> {
        let Some((proxy, haproxy)) = self.hosts.iter().find_map(|host| Some((host, host.haproxy.as_ref()?))) else {
            return Vec::new();
        };
        let routes = haproxy.routes.iter().filter(|route| !self.route_servers(proxy, route).0.is_empty());
        routes.map(|route| (proxy, route)).collect()
    }

    /// Returns the ports that become the primary port and the replica port.
    pub fn main_routes(&self) -> [Option<&OldRoute>; 2] {
        let port = self.primary().map(|(_, server)| server.port);
        [Target::Primary, Target::Readers(Readers::Replicas)].map(|target| {
            let routes = self.routes().into_iter().map(|(_, route)| route).filter(|route| route.target == target);
            routes.min_by_key(|route| {
                (route.servers.iter().any(|(_, own)| Some(*own) != port), std::cmp::Reverse(route.servers.len()))
            })
        })
    }
}
