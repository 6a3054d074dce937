//! A cluster that runs without quorate, as `quorate adopt` finds it. Pure: `observe::existing` reads the hosts.
//!
//! Each reader consumes what it understands or knows to be harmless, and returns everything else as a [`Leftover`]. Most types have no
//! `Debug`, because they hold passwords and commands.

mod etcd;
mod haproxy;
mod host;
mod keepalived;
mod layout;
mod patroni;
mod postgresql;
mod settings;
mod unit;

use std::net::IpAddr;

pub use etcd::{EtcdContents, OldEtcd};
pub use haproxy::{OldHaproxy, OldRoute, Target};
pub use host::{ExistingHost, OldService, Program};
pub use keepalived::OldKeepalived;
pub use patroni::{ListedMember, OldMember, OldPatroni};
pub use postgresql::{OldPostgresql, OldRules, OldSlot, is_archiving_parameter};
pub use settings::{NO_LAG_LIMIT, Setting, size};

use crate::cluster::{Catalog, NodeName, SecretName};

/// The hosts of a cluster that quorate has not installed.
#[derive(Clone, Default)]
pub struct Existing {
    /// The hosts that were read.
    pub hosts: Vec<ExistingHost>,
    /// What the members share. `None` for a single server, and if no member's REST API has responded.
    pub patroni: Option<OldPatroni>,
    /// The existing roles that have the name of one of quorate's own, but another password than its secret.
    pub foreign_passwords: Vec<(&'static str, SecretName)>,
}

/// The kind of something that quorate cannot take over. The user consents to each kind separately.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum LeftoverKind {
    /// A command that Patroni or keepalived runs at an event.
    Callback,
    /// A variable in the environment of Patroni or PostgreSQL.
    Variable,
    /// A directive of their systemd unit.
    Unit,
    /// A key of Patroni's file or of its dynamic configuration.
    Patroni,
    /// An option of etcd.
    Etcd,
    /// A directive of HAProxy.
    Haproxy,
    /// A directive of keepalived.
    Keepalived,
}

/// A key that a reader did not consume. Its value is not kept, because it can be a secret.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Leftover {
    /// Its kind.
    pub kind: LeftoverKind,
    /// The file or the unit that has it.
    pub place: String,
    /// Its name.
    pub key: String,
}

impl Leftover {
    fn new(kind: LeftoverKind, place: &str, key: impl Into<String>) -> Self {
        Self { kind, place: place.to_owned(), key: key.into() }
    }
}

/// Returns whether a list of words has a name. A word that ends with `*` matches every name that begins with it.
fn is_listed(list: &str, name: &str) -> bool {
    list.split_whitespace().any(|word| word.strip_suffix('*').map_or(word == name, |start| name.starts_with(start)))
}

/// Splits `HOST:PORT` or a URL. The host of an IPv6 address has no brackets.
pub fn host_and_port(text: &str) -> (&str, Option<u16>) {
    let text = text.rsplit_once("://").map_or(text, |(_, rest)| rest.split('/').next().unwrap_or(rest)).trim();
    let split = text.rsplit_once(':').and_then(|(host, port)| Some((host, Some(port.parse().ok()?))));
    let (host, port) = split.unwrap_or((text, None));
    (host.trim_matches(['[', ']']), port)
}

/// Returns whether a line of a configuration seems to contain a secret, so that it must not go into an inventory.
pub fn is_confidential(text: &str) -> bool {
    let text = text.to_ascii_lowercase();
    let has_login =
        text.split("://").skip(1).filter_map(|url| url.split_once('@')).any(|(login, _)| login.contains(':'));
    let marks = ["password=", "passwd=", "password ", "pass=", "secret", "token", "key=", "sshpass", "passphrase"];
    has_login || marks.iter().any(|mark| text.contains(mark))
}

impl Existing {
    /// Combines the hosts, and decides which services adoption replaces.
    pub fn of(hosts: Vec<ExistingHost>) -> Self {
        let mut members: Vec<&ExistingHost> = hosts.iter().filter(|host| host.member.is_some()).collect();
        let has_members = !members.is_empty();
        members.sort_by_key(|host| !host.is_primary());
        let patroni = members.iter().find_map(|host| host.member.as_ref()?.shared.clone());
        let mut existing = Self { hosts, patroni, foreign_passwords: Vec::new() };
        let keeps_etcd = !existing.owns_etcd();
        for host in &mut existing.hosts {
            let stays = |service: &OldService| match service.program {
                Program::Etcd => keeps_etcd,
                Program::Postgresql => has_members,
                Program::Patroni | Program::Haproxy | Program::Keepalived => false,
            };
            (host.left_alone, host.services) = std::mem::take(&mut host.services).into_iter().partition(stays);
        }
        existing
    }

    /// Returns whether Patroni's etcd runs only on these hosts, and has only the keys of this cluster.
    fn owns_etcd(&self) -> bool {
        self.etcd_contents().is_some_and(|contents| {
            let is_here = |url: &String| {
                let (name, port) = host_and_port(url);
                let runs_it =
                    |host: &ExistingHost| host.etcd.as_ref().is_some_and(|etcd| Some(etcd.client_port) == port);
                // A single member may advertise `localhost`.
                self.hosts.iter().any(|host| {
                    runs_it(host) && (host.is(name) || self.host_at(name).is_some_and(|at| at.name == host.name))
                })
            };
            contents.foreign_keys == Some(0) && !contents.members.is_empty() && contents.members.iter().all(is_here)
        })
    }

    /// Returns what Patroni's etcd has reported.
    pub fn etcd_contents(&self) -> Option<&EtcdContents> {
        self.patroni.as_ref()?.etcd.as_ref()
    }

    /// Returns the host of a node.
    pub fn host(&self, name: &NodeName) -> Option<&ExistingHost> {
        self.hosts.iter().find(|host| host.name == *name)
    }

    /// Returns the host that has an address or a DNS name which some configuration mentions.
    pub fn host_at(&self, name: &str) -> Option<&ExistingHost> {
        let addresses: Vec<IpAddr> = self.hosts.iter().filter_map(|host| host.resolve(name)).collect();
        self.hosts.iter().find(|host| addresses.iter().any(|address| host.has_address(*address)))
    }

    /// Returns the hosts whose PostgreSQL has responded, with the primary first.
    pub fn servers(&self) -> Vec<(&ExistingHost, &OldPostgresql)> {
        let mut servers: Vec<_> =
            self.hosts.iter().filter_map(|host| Some((host, host.postgresql.as_ref()?))).collect();
        servers.sort_by_key(|(_, server)| !server.is_primary);
        servers
    }

    /// Returns the primary and its host.
    pub fn primary(&self) -> Option<(&ExistingHost, &OldPostgresql)> {
        self.servers().into_iter().find(|(_, server)| server.is_primary)
    }

    /// Returns the catalog of the primary.
    pub fn catalog(&self) -> Option<&Catalog> {
        self.primary()?.1.catalog.as_ref()
    }

    /// Returns whether Patroni runs on any host.
    pub fn has_members(&self) -> bool {
        self.hosts.iter().any(|host| host.member.is_some())
    }

    /// Returns the address that keepalived manages, with its prefix length.
    pub fn vip(&self) -> Option<(IpAddr, u8)> {
        self.hosts.iter().find_map(|host| host.keepalived.as_ref()?.addresses.first().copied())
    }

    /// Returns the addresses and names of the cluster's hosts that have not been read: members of Patroni, peers of keepalived, and the
    /// other members of an etcd that runs on one of these hosts.
    pub fn missing_hosts(&self) -> Vec<String> {
        let members = self.patroni.iter().flat_map(|patroni| &patroni.members).map(|member| member.host.as_str());
        let peers = self.hosts.iter().filter_map(|host| host.keepalived.as_ref()).flat_map(|one| &one.peers);
        let contents = self.etcd_contents().filter(|contents| contents.foreign_keys == Some(0));
        let mut voters: Vec<&str> =
            contents.iter().flat_map(|one| &one.members).map(|url| host_and_port(url).0).collect();
        if voters.iter().all(|name| self.host_at(name).is_none()) {
            voters.clear();
        }
        let mut missing = Vec::new();
        for name in members.chain(peers.map(String::as_str)).chain(voters).filter(|name| self.host_at(name).is_none()) {
            let address = self.hosts.iter().find_map(|host| host.resolve(name));
            let name = address.map_or_else(|| name.to_owned(), |address| address.to_string());
            if !name.is_empty() && !missing.contains(&name) {
                missing.push(name);
            }
        }
        missing
    }

    /// Returns what the readers did not consume on a host.
    pub fn leftovers(&self, host: &ExistingHost) -> Vec<Leftover> {
        let mut all: Vec<Leftover> = host.services.iter().flat_map(|service| service.leftovers.clone()).collect();
        if let Some(haproxy) = &host.haproxy {
            // quorate's HAProxy listens on all addresses. That matters only if the host has one that the old HAProxy left out.
            let is_vip = |address: &IpAddr| self.vip().is_some_and(|(vip, _)| vip == *address);
            let has_lost_ipv6 =
                self.address(host).is_some_and(|own| own.is_ipv4()) && host.addresses.iter().any(IpAddr::is_ipv6);
            for route in haproxy.routes.iter().filter(|route| route.has_ipv6 && has_lost_ipv6) {
                all.push(Leftover::new(LeftoverKind::Haproxy, &haproxy.place, format!("{}: bind [::]", route.section)));
            }
            for route in haproxy.routes.iter().filter(|route| !route.addresses.is_empty()) {
                let bound: Vec<IpAddr> = route.addresses.iter().filter_map(|name| host.resolve(name)).collect();
                if !bound.iter().any(is_vip) && host.addresses.iter().any(|own| !is_vip(own) && !bound.contains(own)) {
                    all.push(Leftover::new(LeftoverKind::Haproxy, &haproxy.place, format!("{}: bind", route.section)));
                }
            }
        }
        all.sort();
        all.dedup();
        all
    }
}
