//! The entry address, through which clients connect to the cluster.

use std::net::IpAddr;

use super::{Cluster, Interface, Node, NodeRole, Vip};

/// How clients reach HAProxy.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum EntryAddress {
    /// Through an address that keepalived assigns to one proxy.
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

impl Cluster {
    /// Returns the VIP, if the cluster has one.
    pub const fn vip(&self) -> Option<&Vip> {
        match &self.entry {
            EntryAddress::Vip(vip) => Some(vip),
            EntryAddress::Balancer(_) | EntryAddress::Proxies => None,
        }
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
        match &self.entry {
            EntryAddress::Proxies => {
                self.proxies().map(|node| node.dns_name.clone().unwrap_or_else(|| node.address.to_string())).collect()
            }
            EntryAddress::Vip(_) | EntryAddress::Balancer(_) => self.entry_addresses(),
        }
    }

    /// Returns [`Cluster::entry_hosts`] for commands that run on a node: only a load balancer can have a DNS name.
    pub fn entry_addresses(&self) -> Vec<String> {
        match &self.entry {
            EntryAddress::Vip(vip) => vec![vip.address.to_string()],
            EntryAddress::Balancer(host) => vec![host.clone()],
            EntryAddress::Proxies => self.proxies().map(|node| node.address.to_string()).collect(),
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
