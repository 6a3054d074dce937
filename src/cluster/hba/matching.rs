//! Finds the first rule that matches a connection, and chooses sample connections that exercise every rule of a list.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::net::{Ipv4Addr, Ipv6Addr};

use super::HbaRule;
use super::tokens::{self, Token};
use crate::cluster::netmask;

/// Limits the samples that combine two rules, so that the work grows linearly with a long list.
const COMBINATIONS: usize = 20_000;

/// An entry of the database or user field. In a sample connection, `All` is a name that no rule mentions.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Name {
    /// `all`.
    All,
    /// `replication`: a physical replication connection.
    Replication,
    /// `sameuser`.
    SameUser,
    /// One database or role.
    Exact(String),
    /// `+group`, `samerole` or a regular expression. Only the server knows which names it matches.
    Pattern(String),
}

impl Name {
    pub(super) fn database(token: Token) -> Self {
        match (token.quoted, token.text.as_str()) {
            (false, "replication") => Self::Replication,
            (false, "sameuser") => Self::SameUser,
            (false, "samerole" | "samegroup") => Self::Pattern(token.text),
            _ => Self::of(token),
        }
    }

    pub(super) fn role(token: Token) -> Self {
        if !token.quoted && token.text.starts_with('+') { Self::Pattern(token.text) } else { Self::of(token) }
    }

    fn of(token: Token) -> Self {
        match token.text.as_str() {
            "all" if !token.quoted => Self::All,
            text if text.starts_with('/') => Self::Pattern(token.text),
            _ => Self::Exact(token.text),
        }
    }
}

/// An IPv4 network.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Network {
    start: u32,
    prefix: u8,
}

impl Network {
    /// All addresses.
    pub const ALL: Self = Self { start: 0, prefix: 0 };

    /// Reads `10.0.0.0/8`, `10.0.0.0 255.0.0.0` or a single address.
    pub fn parse(text: &str) -> Option<Self> {
        let (address, prefix) = if let Some((address, mask)) = text.split_once(' ') {
            let mask = u32::from(mask.parse::<Ipv4Addr>().ok()?);
            (address, (0..=32).find(|prefix| netmask(*prefix) == mask)?)
        } else {
            let (address, prefix) = text.split_once('/').unwrap_or((text, "32"));
            (address, prefix.parse().ok().filter(|prefix| *prefix <= 32)?)
        };
        Some(Self::around(address.parse::<Ipv4Addr>().ok()?.into(), prefix))
    }

    /// Returns the first address.
    pub fn start(self) -> Ipv4Addr {
        self.start.into()
    }

    /// Returns whether another network is part of this one.
    pub fn includes(self, other: Self) -> bool {
        self.prefix <= other.prefix && self.contains(other.start)
    }

    pub(super) fn around(address: u32, prefix: u8) -> Self {
        Self { start: address & netmask(prefix), prefix }
    }

    pub(super) fn contains(self, address: u32) -> bool {
        Self::around(address, self.prefix) == self
    }

    /// Returns the first address inside the network, and the first one after it.
    pub(super) fn bounds(self) -> [u32; 2] {
        [self.start, (self.start | !netmask(self.prefix)).wrapping_add(1)]
    }

    /// Returns whether it is more than one address and less than all.
    pub(super) const fn is_subnet(self) -> bool {
        self.prefix > 0 && self.prefix < 32
    }
}

impl fmt::Display for Network {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}/{}", self.start(), self.prefix)
    }
}

/// The address field of a rule.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Source {
    Socket,
    Network(Network),
    SameNet,
    SameHost,
    /// A host name, or a domain with its leading dot.
    Host(String),
    /// IPv6 or loopback. PostgreSQL listens on the node's IPv4 address only.
    Unreachable,
}

impl Source {
    fn of(rule: &HbaRule) -> Self {
        let Some(address) = &rule.address else { return Self::Socket };
        let words: Vec<String> = tokens::of_field(address).into_iter().map(|token| token.text).collect();
        let text = words.join(" ");
        let is_ipv6 = text.split(['/', ' ']).next().is_some_and(|first| first.parse::<Ipv6Addr>().is_ok());
        match (address.as_str(), Network::parse(&text)) {
            ("all", _) => Self::Network(Network::ALL),
            ("samenet", _) => Self::SameNet,
            ("samehost", _) => Self::SameHost,
            (_, Some(network)) if !network.start().is_loopback() => Self::Network(network),
            (_, None) if !is_ipv6 && text != "localhost" => Self::Host(text.to_ascii_lowercase()),
            _ => Self::Unreachable,
        }
    }
}

/// Where a connection comes from, as PostgreSQL sees it.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Client {
    Socket,
    /// HAProxy on a node; `same_host` if PostgreSQL runs on that node too.
    Node {
        address: u32,
        same_host: bool,
    },
    /// Another machine, known by its address.
    Address(u32),
    /// Another machine, known by its name.
    Host(String),
}

/// A database and a role.
pub(super) type Login = (Name, Name);

/// The rules that name one database and one role.
#[derive(Default)]
struct Group {
    /// The first rule for each source, without TLS and with it.
    first: [BTreeMap<Source, usize>; 2],
    prefixes: BTreeSet<u8>,
    clients: BTreeSet<Client>,
}

/// A list of rules, indexed by database and role.
pub(super) struct Table {
    pub(super) rules: Vec<HbaRule>,
    pub(super) sources: Vec<Source>,
    groups: BTreeMap<Login, Group>,
}

impl Table {
    pub(super) fn new(rules: Vec<HbaRule>) -> Self {
        let sources: Vec<Source> = rules.iter().map(Source::of).collect();
        let mut groups: BTreeMap<Login, Group> = BTreeMap::new();
        for (index, (rule, source)) in rules.iter().zip(&sources).enumerate() {
            for login in named_logins(rule) {
                let group = groups.entry(login).or_default();
                for (first, excluded) in group.first.iter_mut().zip(["hostssl", "hostnossl"]) {
                    if rule.kind != excluded {
                        first.entry(source.clone()).or_insert(index);
                    }
                }
                match source {
                    Source::Network(network) => {
                        group.prefixes.insert(network.prefix);
                        group.clients.extend(network.bounds().map(Client::Address));
                    }
                    Source::Host(name) => drop(group.clients.insert(Client::Host(name.clone()))),
                    _ => {}
                }
            }
        }
        Self { rules, sources, groups }
    }

    /// Returns a view of the rules that apply to a login.
    pub(super) fn candidates(&self, (database, role): &Login) -> Candidates<'_> {
        let mut databases = vec![database.clone()];
        if *database != Name::Replication {
            databases.extend((*database != Name::All).then_some(Name::All));
            databases.extend((database == role && *role != Name::All).then_some(Name::SameUser));
        }
        let mut roles = vec![role.clone()];
        roles.extend((*role != Name::All).then_some(Name::All));
        if let Name::Exact(name) = role {
            roles.push(Name::Pattern(format!("+{name}")));
        }
        let logins = product(&databases, &roles);
        Candidates { groups: logins.filter_map(|login| self.groups.get(&login)).collect() }
    }
}

/// The rules that apply to one login, the most specific group first.
pub(super) struct Candidates<'a> {
    groups: Vec<&'a Group>,
}

impl Candidates<'_> {
    /// Returns the index of the rule that PostgreSQL uses for a connection.
    pub(super) fn first_match(&self, client: &Client, tls: bool) -> Option<usize> {
        let in_group = |group: &&Group| {
            let networks = |address: u32| {
                group.prefixes.iter().map(move |prefix| Source::Network(Network::around(address, *prefix)))
            };
            let sources: Vec<Source> = match client {
                Client::Socket => vec![Source::Socket],
                Client::Address(address) => networks(*address).collect(),
                Client::Node { address, same_host } => {
                    networks(*address).chain([Source::SameNet]).chain(same_host.then_some(Source::SameHost)).collect()
                }
                Client::Host(name) => {
                    let domains = name.match_indices('.').filter_map(|(at, _)| name.get(at..));
                    let names = domains.chain([name.as_str()]).map(|name| Source::Host(name.to_owned()));
                    names.chain([Source::Network(Network::ALL)]).collect()
                }
            };
            sources.iter().filter_map(|source| group.first[usize::from(tls)].get(source)).min().copied()
        };
        self.groups.iter().filter_map(in_group).min()
    }

    /// Returns other machines from which these rules give different results. `logins` is the number of logins that are sampled.
    pub(super) fn clients(&self, logins: usize) -> impl Iterator<Item = &Client> {
        let inherited = (COMBINATIONS / logins.max(1)).max(8);
        let groups = self.groups.iter().enumerate();
        groups
            .flat_map(move |(index, group)| group.clients.iter().take(if index == 0 { usize::MAX } else { inherited }))
    }
}

/// Returns the logins that some rules name, and the combinations of a rule for a database with a rule for a role.
pub(super) fn sample_logins<'a>(rules: impl Iterator<Item = &'a HbaRule>) -> BTreeSet<Login> {
    let concrete = |login: Login| match login {
        (Name::SameUser, role @ Name::Exact(_)) => (role.clone(), role),
        other => other,
    };
    let mut logins: BTreeSet<Login> = rules.flat_map(named_logins).map(concrete).collect();
    let databases: Vec<Name> = logins.iter().filter(|one| one.1 == Name::All).map(|one| one.0.clone()).collect();
    let users: Vec<Name> = logins.iter().filter(|one| one.0 == Name::All).map(|one| one.1.clone()).collect();
    logins.extend(product(&databases, &users).take(COMBINATIONS / 10).map(concrete));
    logins
}

pub(super) fn named_logins(rule: &HbaRule) -> Vec<Login> {
    product(&rule.databases(), &rule.roles()).collect()
}

fn product<'a>(databases: &'a [Name], roles: &'a [Name]) -> impl Iterator<Item = Login> + 'a {
    databases.iter().flat_map(move |database| roles.iter().map(move |role| (database.clone(), role.clone())))
}

/// Returns a client for each node. The first one stands for the case that HAProxy and PostgreSQL run on the same node.
pub(super) fn node_clients(nodes: &[u32]) -> Vec<Client> {
    nodes.iter().enumerate().map(|(index, address)| Client::Node { address: *address, same_host: index == 0 }).collect()
}
