//! The entry address, through which clients connect to the cluster.

use std::net::IpAddr;

use super::{Cluster, Follows, Interface, Node, NodeRole, Vip};

/// How clients reach HAProxy.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum EntryAddress {
    /// Through an address that keepalived assigns to one proxy. If it follows the leader instead, HAProxy's clients list all proxies.
    Vip(Vip),
    /// Through a load balancer that the user provides. Contains its IP address (without brackets) or DNS name. It uses HAProxy's port numbers.
    Balancer(String),
    /// Through a connection string that lists all proxies.
    Proxies,
}

/// The network whose interface and prefix length a node reports in its facts.
#[derive(Debug, Clone, Copy)]
pub struct ClientNetwork<'a> {
    /// An address in the network.
    pub address: IpAddr,
    /// The interface, if the inventory sets it.
    pub interface: Option<&'a Interface>,
    /// The prefix length, if the inventory sets it.
    pub prefix: Option<u8>,
}

impl Node {
    /// Returns its DNS name, or else its address.
    pub fn host(&self) -> String {
        self.dns_name.clone().unwrap_or_else(|| self.address.to_string())
    }
}

impl Cluster {
    /// Returns the VIP, if the cluster has one.
    pub const fn vip(&self) -> Option<&Vip> {
        match &self.entry {
            EntryAddress::Vip(vip) => Some(vip),
            EntryAddress::Balancer(_) | EntryAddress::Proxies => None,
        }
    }

    /// Returns the VIP, if HAProxy's clients connect through it.
    pub fn proxy_vip(&self) -> Option<&Vip> {
        self.vip().filter(|vip| vip.follows == Follows::Proxy)
    }

    /// Returns the VIP, if the leader holds it.
    pub fn leader_vip(&self) -> Option<&Vip> {
        self.vip().filter(|vip| vip.follows == Follows::Leader)
    }

    /// Returns the port on which the clients of the VIP reach the leader.
    pub fn vip_port(&self) -> u16 {
        if self.leader_vip().is_some() { self.postgresql.port } else { self.haproxy.primary_port }
    }

    /// Returns the role of the nodes through which HAProxy's clients can connect.
    pub fn entry_role(&self) -> NodeRole {
        if self.proxy_vip().is_some() { NodeRole::VipCandidate } else { NodeRole::Proxy }
    }

    /// Returns whether some clients connect to PostgreSQL without a proxy.
    pub const fn has_direct_clients(&self) -> bool {
        !self.postgresql.direct_from.is_empty()
    }

    /// Returns the nodes that a direct client lists to find the leader. It needs none with a VIP that follows the leader.
    pub fn listed_servers(&self) -> impl Iterator<Item = &Node> + Clone {
        let is_listed = self.has_direct_clients() && self.leader_vip().is_none();
        self.database_nodes().filter(move |node| is_listed && node.delay.is_none())
    }

    /// Returns the addresses that direct clients connect to. It is empty if the cluster has no such clients.
    pub fn direct_addresses(&self) -> Vec<String> {
        let vip = self.leader_vip().map(|vip| vip.address);
        self.listed_servers().map(|node| node.address).chain(vip).map(|address| address.to_string()).collect()
    }

    /// Returns the VIP if this node can hold it.
    pub fn vip_of(&self, node: &Node) -> Option<&Vip> {
        self.vip().filter(|_| node.has_role(NodeRole::VipCandidate))
    }

    /// Returns whether the nodes and the VIP have IPv6 addresses. They all have the same address family.
    pub fn is_ipv6(&self) -> bool {
        self.nodes.iter().any(|node| node.address.is_ipv6())
    }

    /// Returns the addresses or DNS names that clients connect to, in the order in which they try them. IPv6 addresses have no brackets.
    pub fn entry_hosts(&self) -> Vec<String> {
        self.single_entry().map_or_else(|| self.proxies().map(Node::host).collect(), |host| vec![host])
    }

    /// Returns [`Cluster::entry_hosts`] for commands that run on a node: only a load balancer can have a DNS name.
    pub fn entry_addresses(&self) -> Vec<String> {
        let proxies = || self.proxies().map(|node| node.address.to_string()).collect();
        self.single_entry().map_or_else(proxies, |host| vec![host])
    }

    /// Returns the address or DNS name that leads to one of the proxies, unless clients list all of them.
    fn single_entry(&self) -> Option<String> {
        match &self.entry {
            EntryAddress::Balancer(host) => Some(host.clone()),
            EntryAddress::Vip(_) | EntryAddress::Proxies => self.proxy_vip().map(|vip| vip.address.to_string()),
        }
    }

    /// Returns the VIP's network for a node that can hold the VIP, and the node's own network otherwise.
    pub fn client_network<'a>(&'a self, node: &'a Node) -> ClientNetwork<'a> {
        match self.vip_of(node) {
            Some(vip) => ClientNetwork {
                address: vip.address,
                interface: node.interface.as_ref().or(vip.interface.as_ref()),
                prefix: vip.prefix,
            },
            None => ClientNetwork { address: node.address, interface: None, prefix: None },
        }
    }
}
