//! Facts to render with where no host is asked.

use std::collections::BTreeMap;

use crate::cluster::{Arch, Cluster, Facts, Interface, Network, NodeName, Os, OsFamily, Version, Vip};
use crate::message::{Message, msg};

/// What `render` takes for granted of hosts that it does not ask.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AssumedFacts {
    /// The facts, by node.
    pub facts: BTreeMap<NodeName, Facts>,
    /// One sentence for each assumption that shows in the files.
    pub assumptions: Vec<Message>,
}

impl AssumedFacts {
    /// Assumes another operating system on every node.
    #[must_use]
    pub fn on(mut self, os: &Os) -> Self {
        for facts in self.facts.values_mut() {
            facts.os.clone_from(os);
        }
        if let Some(first) = self.assumptions.first_mut() {
            *first = msg!("operating system: {os} on x86-64, without firewalld, ufw and SELinux");
        }
        self
    }
}

/// The facts of a plain Debian 13 host with 4 GiB of memory and 40 GiB of disk, without firewalld and `SELinux`. What the inventory says is not assumed.
pub fn assumed_facts(cluster: &Cluster) -> AssumedFacts {
    let mut assumptions = vec![
        msg!("operating system: Debian 13 on x86-64 (determines paths, versions and packages; use `--os` to override)"),
        msg!("memory: 4 GiB on every node (determines PostgreSQL's memory parameters)"),
        msg!("PostgreSQL data disk: 40 GB on every node (determines the WAL size limits)"),
    ];
    let eth0 = Interface::new("eth0").unwrap_or_else(|_| unreachable!("the literal is a valid name"));
    if let Some(vip) = cluster.vip() {
        assumptions.extend(vip_assumptions(cluster, vip));
    }
    let facts = Facts {
        os: Os {
            family: OsFamily::Debian,
            id: "debian".to_owned(),
            version: Version::parse("13").unwrap_or(Version::new(13, 0, 0)),
        },
        arch: Arch::Amd64,
        memory_bytes: 4 << 30,
        database_disk_bytes: Some(40 << 30),
        cpus: 2,
        sessions: None,
        interface: eth0,
        prefix: cluster.vip().and_then(|vip| vip.prefix).unwrap_or_else(|| usual_prefix(cluster)),
        firewalld: None,
        ufw: false,
        access: crate::cluster::AccessModes::NEW,
        selinux: false,
        holds_replay: false,
        standing: crate::cluster::Standing::default(),
        postgresql: crate::cluster::InstalledServers::default(),
        network_file: None,
        packages: BTreeMap::new(),
        openssl: None,
        python: None,
    };
    AssumedFacts { facts: cluster.nodes.iter().map(|node| (node.name.clone(), facts.clone())).collect(), assumptions }
}

/// Returns the most common prefix length of a subnet in the cluster's address family.
fn usual_prefix(cluster: &Cluster) -> u8 {
    if cluster.is_ipv6() { 64 } else { 24 }
}

/// Returns the assumptions about the network of the nodes that can hold the VIP.
fn vip_assumptions(cluster: &Cluster, vip: &Vip) -> Vec<Message> {
    let mut assumptions = Vec::new();
    let unnamed = cluster.vip_candidates().filter(|node| node.interface.is_none());
    let unnamed: Vec<&str> = unnamed.map(|node| node.name.as_str()).collect();
    if vip.interface.is_none() && !unnamed.is_empty() {
        assumptions
            .push(msg!("VIP interface: eth0 on {nodes} (set `vip.interface` to override)", nodes = unnamed.join(", ")));
    }
    if vip.prefix.is_none() {
        let prefix = usual_prefix(cluster);
        let subnet = Network::new(vip.address, prefix);
        let outside =
            cluster.vip_candidates().filter(|node| !subnet.is_some_and(|subnet| subnet.contains(node.address)));
        let outside: Vec<&str> = outside.map(|node| node.name.as_str()).collect();
        assumptions.push(msg!("VIP prefix length: /{prefix} (set `vip.prefix` to override)"));
        if !outside.is_empty() {
            assumptions.push(msg!(
                "the VIP {vip} is not in the same /{prefix} subnet as {nodes}: correct the addresses, or set `vip.prefix`",
                nodes = outside.join(", "),
                vip = vip.address
            ));
        }
    }
    assumptions
}
