//! Where clients connect, who is let in, and what is encrypted.

use std::net::IpAddr;

use super::{Cluster, Identifier, Interface, ParameterValue, words};

/// Where the nodes have [`Cluster::server_certificate`], with its key.
pub const SERVER_CERTIFICATE: &str = "/etc/patroni/tls/server.pem";

impl Cluster {
    /// Lets PostgreSQL show certificates (PEM) that another authority has signed, if there are any. From here on that is the same as a file which
    /// the inventory's parameters name.
    #[must_use]
    pub fn showing(mut self, chain: Option<String>) -> Self {
        if chain.is_some() {
            let names = ["ssl_cert_file", "ssl_key_file"].into_iter().flat_map(Identifier::new);
            self.postgresql
                .parameters
                .extend(names.map(|name| (name, ParameterValue::Text(SERVER_CERTIFICATE.to_owned()))));
        }
        Self { server_certificate: chain, ..self }
    }
}

/// The virtual address that clients connect to.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Vip {
    /// The address.
    pub address: IpAddr,
    /// Its name in DNS, for the servers' certificates.
    pub name: Option<String>,
    /// Its prefix length; by default that of the interface.
    pub prefix: Option<u8>,
    /// The interface on every node; by default the one that routes to it.
    pub interface: Option<Interface>,
    /// The node that holds it.
    pub follows: Follows,
}

words! {
    /// The node to which keepalived assigns the VIP.
    #[derive(Debug, Clone, Copy, PartialEq, Eq)]
    pub enum Follows {
        /// Any node with a working HAProxy.
        Proxy = "proxy",
        /// The leader, so that clients can use PostgreSQL's own port.
        Leader = "leader",
    }
}

words! {
    /// What is encrypted, and who shows a certificate.
    #[derive(Debug, Clone, Copy, PartialEq, Eq)]
    pub enum Tls {
        /// Nothing, nobody.
        Off = "off",
        /// etcd's members and clients show certificates; PostgreSQL's clients may encrypt.
        Allow = "allow",
        /// That, and PostgreSQL's clients must encrypt.
        Require = "require",
    }
}

/// Where the value of [`Tls`] comes from.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TlsOrigin {
    /// The inventory sets `tls`.
    Inventory,
    /// The inventory does not set `tls`. The value is `allow`, and [`super::Cluster::access_modes`] says whether it means `require`.
    Default,
    /// An earlier generation neither sets nor records `tls`. It had `allow`, if it had certificates.
    Generation,
    /// The inventory does not set `tls`, and there is no `certificates` secret. Releases without TLS wrote such files, so TLS is
    /// off. This is valid only for a cluster that already runs without TLS.
    MissingSecret,
}

/// How far a running cluster is on its way from the certificates of one secret to those of another.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Renewal {
    /// Its nodes trust both authorities, and still show certificates of the former one.
    Trusted,
    /// They trust both, and show certificates of the new one.
    Shown,
    /// The new one alone counts.
    Done,
}

/// Who reaches the nodes' own ports: those of etcd, Patroni and PostgreSQL.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Firewall {
    /// The mode, if the inventory sets it. [`super::Cluster::access_modes`] has the one in effect.
    pub mode: Option<FirewallMode>,
    /// Who does besides the nodes: addresses, or networks with their prefix length.
    pub allow_from: Vec<String>,
}

words! {
    /// What quorate does about the hosts' firewalls.
    #[derive(Debug, Clone, Copy, PartialEq, Eq)]
    pub enum FirewallMode {
        /// A firewalld or ufw that runs is told to let in what the cluster needs.
        Manage = "manage",
        /// That; and where no firewalld runs, rules of ours keep strangers away from the nodes' own ports.
        Close = "close",
        /// Nothing: the operator sees to it.
        Leave = "leave",
    }
}
