//! Finds rules of the inventory that cannot do what they say.
//!
//! Each sample connection is matched twice: with the client's own address, which is what the rules say, and with the address of each
//! proxy, which is what PostgreSQL sees through HAProxy.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::ops::Range;

use super::matching::{Candidates, Client, Login, Source, Table, named_logins, next_address, sample_logins};
use super::{HbaRule, Name, Network};
use crate::cluster::{Cluster, NodeRole, Tls};

/// The faults of a rule, from the least to the most serious.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Fault {
    /// It accepts clients that neither `haproxy.allow_from` nor `firewall.allow_from` lists.
    NotAllowed,
    /// It accepts certain client addresses, but HAProxy's clients are accepted from other addresses too.
    DoesNotRestrict,
    /// It rejects a subnet that contains the nodes, and therefore all clients of HAProxy.
    RejectsAllClients,
    /// It accepts a subnet that contains the nodes, and therefore clients that a later rule rejects.
    AcceptsAllClients,
    /// It matches some nodes only, so its effect depends on the node that holds the VIP.
    DependsOnNode,
    /// Through HAProxy, its clients authenticate with the method of another rule.
    OtherMethod,
    /// It restricts the clients of HAProxy, while the default rule accepts the same login from `postgresql.direct_from`.
    SkipsDirectClients,
    /// It rejects clients that are accepted through HAProxy.
    NotRejected,
    /// It accepts clients that are rejected through HAProxy.
    LockedOut,
    /// It rejects every database and role for the nodes' addresses, and no earlier rule accepts any.
    RejectsEverything,
    /// Earlier rules match all its connections.
    Shadowed,
    /// It is for a loopback address or the other address family, on which PostgreSQL does not listen.
    Unreachable,
    /// It is a `hostssl` rule, and TLS is off.
    NeedsTls,
    /// It accepts connections without TLS, and TLS is required.
    LacksTls,
}

/// A fault of one rule.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Problem {
    /// The kind of fault.
    pub fault: Fault,
    /// Whether the result is certain to be the opposite of what the rule says.
    pub is_error: bool,
    /// The other rule that is involved, with its index if it is a rule of the inventory.
    pub other: Option<(HbaRule, Option<usize>)>,
    /// The rule's network, if it has one.
    pub network: Option<Network>,
}

/// Returns the most serious problem of each rule in `postgresql.hba`, by its index there.
pub fn review(cluster: &Cluster) -> BTreeMap<usize, Problem> {
    let first = cluster.own_hba_rules().len();
    let networks = |list: &[String]| list.iter().filter_map(|text| Network::parse(text)).collect();
    let table = Table::of_inventory(cluster.stated_hba_rules(cluster.tls));
    let other_databases = cluster.database_nodes().filter(|node| !node.has_role(NodeRole::Proxy));
    let mut review = Review {
        cluster,
        table: &table,
        written: first..first + cluster.postgresql.hba.len(),
        nodes: cluster.proxies().map(|node| node.address).collect(),
        proxied: proxied_clients(cluster),
        local: other_databases.map(|node| node.address).collect(),
        has_tls: cluster.tls != Tls::Off || cluster.gives("ssl"),
        allowed: networks(cluster.allowed_clients()),
        direct: networks(&[cluster.postgresql.direct_from.clone(), cluster.firewall.allow_from.clone()].concat()),
        first_pattern: None,
        used: BTreeSet::new(),
        reachable: BTreeSet::new(),
        problems: BTreeMap::new(),
    };
    review.first_pattern = review.written.clone().find(|index| review.may_match_nodes_unnoticed(*index));
    let logins = sample_logins(cluster.postgresql.hba.iter());
    for login in &logins {
        review.login(login, logins.len());
    }
    review.whole_rules();
    review.problems.into_iter().map(|(index, problem)| (index - first, problem)).collect()
}

/// Returns a client for each proxy. The first proxy that is also a database node stands for a connection to its own PostgreSQL.
fn proxied_clients(cluster: &Cluster) -> Vec<Client> {
    let shared = cluster.proxies().find(|node| node.has_role(NodeRole::Database)).map(|node| node.address);
    let addresses = cluster.proxies().map(|node| node.address);
    addresses.map(|address| Client::Node { address, same_host: Some(address) == shared }).collect()
}

struct Review<'a> {
    cluster: &'a Cluster,
    table: &'a Table,
    /// The indexes of the inventory's rules.
    written: Range<usize>,
    /// The addresses of the proxies.
    nodes: Vec<IpAddr>,
    /// The proxies as PostgreSQL sees them.
    proxied: Vec<Client>,
    /// The addresses of the database nodes that are not proxies. Programs on them connect to PostgreSQL directly.
    local: Vec<IpAddr>,
    has_tls: bool,
    /// `haproxy.allow_from`.
    allowed: Vec<Network>,
    /// `postgresql.direct_from` and `firewall.allow_from`: clients that are meant to connect to PostgreSQL directly.
    direct: Vec<Network>,
    /// The first rule that may match more connections of HAProxy than the inventory shows. Results after it are not certain.
    first_pattern: Option<usize>,
    /// The rules that are the first match for some connection.
    used: BTreeSet<usize>,
    /// The rules that are the first match for a client that can reach the cluster.
    reachable: BTreeSet<usize>,
    problems: BTreeMap<usize, Problem>,
}

impl<'a> Review<'a> {
    fn login(&mut self, login: &Login, logins: usize) {
        let candidates = self.table.candidates(login);
        let mut clients: BTreeSet<Client> = candidates.clients(logins).cloned().collect();
        let listed = self.allowed.iter().take(64).flat_map(|network| network.bounds());
        let direct = self.direct.iter().take(self.cluster.postgresql.direct_from.len()).map(|network| network.start());
        clients.extend(listed.chain(direct).chain(self.nodes.iter().copied().map(next_address)).map(Client::Address));
        let is_node = |address: &IpAddr| self.nodes.contains(address) || self.local.contains(address);
        clients.retain(|client| !matches!(client, Client::Address(address) if is_node(address)));
        self.used.extend(candidates.first_match(&Client::Socket, false));
        for tls in [false, true].into_iter().take(if self.has_tls { 2 } else { 1 }) {
            let proxied: Vec<Option<usize>> =
                self.proxied.iter().map(|node| candidates.first_match(node, tls)).collect();
            let local = self.local.iter().flat_map(|&address| {
                [true, false].map(|same_host| candidates.first_match(&Client::Node { address, same_host }, tls))
            });
            let matched: Vec<usize> = proxied.iter().copied().chain(local).flatten().collect();
            self.used.extend(&matched);
            self.reachable.extend(matched);
            if login.0 != Name::Replication {
                self.compare_nodes(&proxied);
            }
            self.compare_clients(login, &candidates, &clients, tls, &proxied.into_iter().collect());
        }
    }

    fn compare_nodes(&mut self, proxied: &[Option<usize>]) {
        let results: BTreeSet<Option<&str>> = proxied.iter().map(|rule| self.method(*rule)).collect();
        if let Some(first) = proxied.iter().flatten().min().filter(|_| results.len() > 1) {
            self.report(*first, Fault::DependsOnNode, false, None);
        }
    }

    fn compare_clients(
        &mut self,
        login: &Login,
        candidates: &Candidates<'_>,
        clients: &BTreeSet<Client>,
        tls: bool,
        proxied: &BTreeSet<Option<usize>>,
    ) {
        let stated = |client| candidates.first_match(client, tls).filter(|index| self.written.contains(index));
        let stated: Vec<(&Client, Option<usize>)> = clients.iter().map(|client| (client, stated(client))).collect();
        let admits_others = stated.iter().any(|(client, rule)| rule.is_none() && self.proxy_admits(client));
        for (client, stated) in stated {
            self.used.extend(stated);
            let accepts = self.method(stated).is_some();
            // Replication clients connect to a node directly.
            if accepts && login.0 == Name::Replication {
                continue;
            }
            let (admitted, direct) = (self.proxy_admits(client), self.is_direct(client));
            if admitted || direct {
                self.reachable.extend(stated);
            }
            // Without `direct_from`, a default rule can accept only a node of the other site.
            let is_unstated = direct && stated.is_none() && self.cluster.has_direct_clients();
            if let Some(default) = self.method(candidates.first_match(client, tls)).filter(|_| is_unstated) {
                for &actual in proxied.iter().flatten() {
                    if self.method(Some(actual)).is_none_or(|method| ![default, "md5"].contains(&method)) {
                        self.report(actual, Fault::SkipsDirectClients, true, None);
                    }
                }
            }
            if !admitted {
                continue;
            }
            for &actual in proxied.iter().filter(|actual| **actual != stated) {
                match stated {
                    Some(stated) if accepts => self.accepted(stated, actual, direct, admits_others, tls),
                    Some(stated) => self.rejected(stated, actual),
                    None => {
                        let subnet =
                            actual.filter(|actual| self.is_subnet(*actual) && self.method(Some(*actual)).is_none());
                        if let Some(actual) = subnet.filter(|_| login.0 != Name::Replication) {
                            self.report(actual, Fault::RejectsAllClients, false, None);
                        }
                    }
                }
            }
        }
    }

    /// Checks a client that the rule `stated` accepts, and that the rule `actual` matches through HAProxy.
    fn accepted(&mut self, stated: usize, actual: Option<usize>, direct: bool, admits_others: bool, tls: bool) {
        let rule = &self.table.rules[stated];
        // An earlier rule for exactly the nodes is a deliberate exception for clients of the VIP.
        let reserved = actual.is_some_and(|actual| actual < stated && self.is_only_for_nodes(actual));
        if reserved && (direct || self.covers_a_node(stated)) {
            return;
        }
        if let Some(method) = self.method(actual) {
            if !direct && rule.method != method {
                self.report(stated, Fault::OtherMethod, false, actual);
            } else if !direct && admits_others && !self.covers_a_node(stated) {
                self.report(stated, Fault::DoesNotRestrict, false, actual);
            }
            return;
        }
        // The client can use TLS instead. That case has its own sample.
        if self.has_tls && !tls && rule.kind == "host" {
            return;
        }
        let by_inventory = actual.filter(|actual| self.written.contains(actual));
        if direct && by_inventory.is_none() {
            return;
        }
        let is_error = !direct && !reserved && by_inventory.is_some_and(|actual| self.is_certain(stated, actual));
        self.report(stated, Fault::LockedOut, is_error, actual);
    }

    /// Checks a client that the rule `stated` rejects, and that the rule `actual` matches through HAProxy.
    fn rejected(&mut self, stated: usize, actual: Option<usize>) {
        let Some(actual) = actual.filter(|actual| !self.table.rules[*actual].rejects()) else { return };
        if !self.covers_a_node(stated) {
            self.report(stated, Fault::NotRejected, self.is_certain(stated, actual), Some(actual));
        } else if self.is_subnet(actual) {
            self.report(actual, Fault::AcceptsAllClients, false, Some(stated));
        }
    }

    /// Checks each rule as a whole, after all samples.
    fn whole_rules(&mut self) {
        let mut accepts_nodes = false;
        for index in self.written.clone() {
            let rule = &self.table.rules[index];
            let covers = self.covers_a_node(index) && self.table.sources[index] != Source::SameHost;
            accepts_nodes |= !rule.rejects() && (covers || self.may_match_nodes_unnoticed(index));
            let is_everything = rule.kind == "host" && named_logins(rule).contains(&(Name::All, Name::All));
            let is_explained = |problem: &Problem| {
                problem.is_error
                    && problem.other.as_ref().is_some_and(|other| other.1 == Some(index - self.written.start))
            };
            if rule.kind == "hostssl" && !self.has_tls {
                self.report(index, Fault::NeedsTls, false, None);
            } else if rule.accepts_only_plain_text() && self.cluster.tls == Tls::Require {
                self.report(index, Fault::LacksTls, false, None);
            } else if self.table.sources[index] == Source::Unreachable {
                if !self.rejects_other_family(rule) {
                    self.report(index, Fault::Unreachable, false, None);
                }
            } else if !self.used.contains(&index) {
                self.report(index, Fault::Shadowed, false, self.shadowing(index));
            } else if rule.rejects() && covers && is_everything && !accepts_nodes {
                if !self.problems.values().any(is_explained) {
                    self.report(index, Fault::RejectsEverything, true, None);
                }
                // One error explains all such rules.
                accepts_nodes = true;
            } else if !rule.rejects() && !self.reachable.contains(&index) && self.is_for_clients(index) {
                self.report(index, Fault::NotAllowed, false, None);
            }
        }
    }

    /// Returns whether a rule rejects the address family that the cluster does not use, and does what it says.
    fn rejects_other_family(&self, rule: &HbaRule) -> bool {
        if !self.cluster.is_ipv6() {
            return rule.rejects() && rule.address.as_ref().is_some_and(|address| address.contains(':'));
        }
        // `0.0.0.0/0` is often meant as "all clients". It rejects none of them unless the same rule exists for IPv6.
        let is_twin = |(other, source): (&HbaRule, &Source)| {
            *source == Source::Network(Network::ALL_IPV6)
                && *other == HbaRule { address: other.address.clone(), ..rule.clone() }
        };
        rule.rejects()
            && rule.address.as_deref().and_then(Network::parse) == Some(Network::ALL)
            && self.table.rules.iter().zip(&self.table.sources).any(is_twin)
    }

    /// Returns an earlier rule that matches a connection of this one.
    fn shadowing(&self, index: usize) -> Option<usize> {
        let rule = &self.table.rules[index];
        let client = match &self.table.sources[index] {
            Source::Socket => Client::Socket,
            Source::Host(name) => Client::Host(name.clone()),
            Source::Network(network) if !self.nodes.contains(&network.start()) => Client::Address(network.start()),
            Source::Network(network) => Client::Node { address: network.start(), same_host: false },
            _ => self.proxied.first()?.clone(),
        };
        let login = sample_logins([rule].into_iter()).into_iter().next()?;
        self.table.candidates(&login).first_match(&client, self.has_tls && rule.kind != "hostnossl")
    }

    fn report(&mut self, index: usize, fault: Fault, is_error: bool, other: Option<usize>) {
        let is_known =
            self.problems.get(&index).is_some_and(|known| (known.is_error, known.fault) >= (is_error, fault));
        if is_known || !self.written.contains(&index) {
            return;
        }
        let place = |other: usize| self.written.contains(&other).then(|| other - self.written.start);
        let other = other.map(|other| (self.table.rules[other].clone(), place(other)));
        self.problems.insert(index, Problem { fault, is_error, other, network: self.network(index) });
    }

    fn network(&self, index: usize) -> Option<Network> {
        if let Source::Network(network) = self.table.sources[index] { Some(network) } else { None }
    }

    fn is_subnet(&self, index: usize) -> bool {
        self.network(index).is_some_and(Network::is_subnet)
    }

    fn covers_a_node(&self, index: usize) -> bool {
        match self.table.sources[index] {
            Source::SameNet => true,
            Source::SameHost => self.proxied.iter().any(|proxy| matches!(proxy, Client::Node { same_host: true, .. })),
            Source::Network(network) => self.nodes.iter().any(|node| network.contains(*node)),
            Source::Socket | Source::Host(_) | Source::Unreachable => false,
        }
    }

    fn is_only_for_nodes(&self, index: usize) -> bool {
        self.covers_a_node(index) && !self.is_subnet(index) && !self.network(index).is_some_and(Network::is_all)
    }

    fn is_for_clients(&self, index: usize) -> bool {
        self.network(index).is_some() && self.table.rules[index].databases() != [Name::Replication]
    }

    /// Returns whether a rule depends on role membership, a regular expression or reverse DNS, and may apply to the nodes' addresses.
    fn may_match_nodes_unnoticed(&self, index: usize) -> bool {
        let rule = &self.table.rules[index];
        let has_pattern = || rule.databases().iter().chain(&rule.roles()).any(|name| matches!(name, Name::Pattern(_)));
        let may_be_node = |host: &str| {
            let label = |name: &str| name.split('.').next().map(str::to_ascii_lowercase);
            host.starts_with('.') || self.cluster.proxies().any(|node| label(node.name.as_str()) == label(host))
        };
        matches!(&self.table.sources[index], Source::Host(name) if may_be_node(name))
            || (self.covers_a_node(index) && has_pattern())
    }

    fn is_certain(&self, stated: usize, actual: usize) -> bool {
        // The address of a host name is not known, so HAProxy may refuse it already.
        let is_name = matches!(self.table.sources[stated], Source::Host(_));
        self.first_pattern.is_none_or(|pattern| pattern >= actual) && (!is_name || self.allowed.is_empty())
    }

    fn proxy_admits(&self, client: &Client) -> bool {
        let Client::Address(address) = client else { return true };
        self.allowed.is_empty() || self.allowed.iter().any(|network| network.contains(*address))
    }

    fn is_direct(&self, client: &Client) -> bool {
        matches!(client, Client::Address(address) if self.direct.iter().any(|network| network.contains(*address)))
    }

    /// Returns the method of a rule with its options, or `None` if the connection is rejected.
    fn method(&self, index: Option<usize>) -> Option<&'a str> {
        let rule = &self.table.rules[index?];
        (!rule.rejects()).then_some(rule.method.as_str())
    }
}
