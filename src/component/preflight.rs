//! What a component is shown of a host before anything is installed or changed there.

use std::collections::BTreeMap;

use serde_json::Value;

use crate::cluster::{Cluster, Identifier, Node, ParameterValue};
use crate::health::Survey;
use crate::message::{Message, msg};

/// The facts about one host that the preflight checks evaluate.
#[derive(Clone, Copy)]
pub struct PreflightHost<'a> {
    /// The inventory.
    pub cluster: &'a Cluster,
    /// Its node in there.
    pub node: &'a Node,
    /// What it is.
    pub survey: &'a Survey,
    /// The firewall mode that is in effect.
    pub firewall: crate::cluster::FirewallMode,
    /// Patroni's settings as they shall be, if they could be worked out.
    pub settings: Option<&'a Value>,
    /// Whether a node of this cluster holds the VIP: what is heard of it on the network is then the cluster's own.
    pub is_announced: bool,
    /// The checksums of the managed files that exist on the host, by path, if they are known.
    pub checksums: Option<&'a BTreeMap<String, String>>,
}

impl<'a> PreflightHost<'a> {
    /// Returns the hint to run a command on the host of a finding.
    pub(crate) fn run_as_root(command: &str) -> Message {
        msg!("Run this as root on the host: `{command}`")
    }

    /// Returns what the inventory says of a parameter of PostgreSQL on the node.
    pub fn parameter(&self, name: &str) -> Option<&'a ParameterValue> {
        let name = Identifier::new(name).ok()?;
        self.node.parameters.get(&name).or_else(|| self.cluster.postgresql.parameters.get(&name))
    }
}

/// A setting of the kernel that a component suffers from.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct KernelFault {
    /// What is wrong with it.
    pub text: Message,
    /// The line for `/etc/sysctl.d` that fixes it.
    pub line: String,
    /// Whether the component does not even start with it.
    pub fatal: bool,
}
