//! Finds the first rule that matches a connection, and chooses sample connections that exercise every rule of a list.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use super::HbaRule;
use super::tokens::{self, Token};
use crate::cluster::{self, REPLICATION_ROLE, SUPERUSER, full_prefix};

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

/// A network without host bits.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Network(cluster::Network);

impl Network {
    /// All IPv4 addresses.
    pub const ALL: Self = Self(cluster::Network { address: IpAddr::V4(Ipv4Addr::UNSPECIFIED), prefix: 0 });
    /// All IPv6 addresses.
    pub const ALL_IPV6: Self = Self(cluster::Network { address: IpAddr::V6(Ipv6Addr::UNSPECIFIED), prefix: 0 });

    /// Reads `10.0.0.0/8`, `10.0.0.0 255.0.0.0` or a single address, or the same notations of IPv6.
    pub fn parse(text: &str) -> Option<Self> {
        let network: cluster::Network = if let Some((address, mask)) = text.split_once(' ') {
            let (address, mask): (IpAddr, IpAddr) = (address.parse().ok()?, mask.parse().ok()?);
            let ones = cluster::Network { address, prefix: 0 }.last();
            let prefix = (0..=full_prefix(address)).find(|prefix| Self::around(ones, *prefix).start() == mask)?;
            cluster::Network { address, prefix }
        } else {
            text.parse().ok()?
        };
        Some(Self::around(network.address, network.prefix))
    }

    /// Returns the first address.
    pub const fn start(self) -> IpAddr {
        self.0.address
    }

    /// Returns whether it contains all addresses of its family.
    pub const fn is_all(self) -> bool {
        self.0.prefix == 0
    }

    pub(super) fn around(address: IpAddr, prefix: u8) -> Self {
        Self(cluster::Network { address: cluster::Network { address, prefix }.first(), prefix })
    }

    pub(super) fn contains(self, address: IpAddr) -> bool {
        self.0.contains(address)
    }

    /// Returns the first address inside the network, and the first one after it.
    pub(super) fn bounds(self) -> [IpAddr; 2] {
        [self.start(), next_address(self.0.last())]
    }

    /// Returns whether it is more than one address and less than all.
    pub(super) const fn is_subnet(self) -> bool {
        self.0.prefix > 0 && self.0.prefix < full_prefix(self.0.address)
    }
}

/// Returns the following address. The first address of a family follows its last.
pub(super) fn next_address(address: IpAddr) -> IpAddr {
    match address {
        IpAddr::V4(address) => Ipv4Addr::from(u32::from(address).wrapping_add(1)).into(),
        IpAddr::V6(address) => Ipv6Addr::from(u128::from(address).wrapping_add(1)).into(),
    }
}

impl fmt::Display for Network {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(&self.0, formatter)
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
    /// Loopback, or the other address family. PostgreSQL listens on the node's address only.
    Unreachable,
}

impl Source {
    fn of(rule: &HbaRule, is_ipv6: bool) -> Self {
        let Some(address) = &rule.address else { return Self::Socket };
        let words: Vec<String> = tokens::of_field(address).into_iter().map(|token| token.text).collect();
        let text = words.join(" ");
        let is_address = text.split(['/', ' ']).next().is_some_and(|first| first.parse::<IpAddr>().is_ok());
        let is_reachable = |start: IpAddr| start.is_ipv6() == is_ipv6 && !start.is_loopback();
        match (address.as_str(), Network::parse(&text)) {
            ("all", _) => Self::Network(if is_ipv6 { Network::ALL_IPV6 } else { Network::ALL }),
            ("samenet", _) => Self::SameNet,
            ("samehost", _) => Self::SameHost,
            (_, Some(network)) if is_reachable(network.start()) => Self::Network(network),
            (_, None) if !is_address && text != "localhost" => Self::Host(text.to_ascii_lowercase()),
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
        address: IpAddr,
        same_host: bool,
    },
    /// Another machine, known by its address.
    Address(IpAddr),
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
    /// Whether the superuser's groups have all rules that apply to it.
    separates_superuser: bool,
}

impl Table {
    /// Reads the rules as PostgreSQL does.
    pub(super) fn new(rules: Vec<HbaRule>) -> Self {
        Self::indexed(rules, false)
    }

    /// Reads the rules as an inventory means them: `all` does not admit the superuser over the network.
    pub(super) fn of_inventory(rules: Vec<HbaRule>) -> Self {
        Self::indexed(rules, true)
    }

    fn indexed(rules: Vec<HbaRule>, separates_superuser: bool) -> Self {
        // The cluster's own rules come first and name the nodes, so they show the address family.
        let mut own = rules.iter().filter(|rule| rule.user == REPLICATION_ROLE);
        let node = own.find_map(|rule| Network::parse(rule.address.as_deref()?));
        let is_ipv6 = node.is_some_and(|node| node.start().is_ipv6());
        let sources: Vec<Source> = rules.iter().map(|rule| Source::of(rule, is_ipv6)).collect();
        let mut groups: BTreeMap<Login, Group> = BTreeMap::new();
        for (index, (rule, source)) in rules.iter().zip(&sources).enumerate() {
            let mut logins = named_logins(rule);
            if separates_superuser && !rule.opens_network() && rule.roles().contains(&Name::All) {
                logins.extend(product(&rule.databases(), &[Name::Exact(SUPERUSER.to_owned())]));
            }
            for login in logins {
                let group = groups.entry(login).or_default();
                for (first, excluded) in group.first.iter_mut().zip(["hostssl", "hostnossl"]) {
                    if rule.kind != excluded {
                        first.entry(source.clone()).or_insert(index);
                    }
                }
                match source {
                    Source::Network(network) => {
                        group.prefixes.insert(network.0.prefix);
                        group.clients.extend(network.bounds().map(Client::Address));
                    }
                    Source::Host(name) => drop(group.clients.insert(Client::Host(name.clone()))),
                    _ => {}
                }
            }
        }
        Self { rules, sources, groups, separates_superuser }
    }

    /// Returns a view of the rules that apply to a login.
    pub(super) fn candidates(&self, (database, role): &Login) -> Candidates<'_> {
        let mut databases = vec![database.clone()];
        if *database != Name::Replication {
            databases.extend((*database != Name::All).then_some(Name::All));
            databases.extend((database == role && *role != Name::All).then_some(Name::SameUser));
        }
        let mut roles = vec![role.clone()];
        match role {
            Name::All => {}
            Name::Exact(name) if self.separates_superuser && name == SUPERUSER => {}
            Name::Exact(name) => roles.extend([Name::All, Name::Pattern(format!("+{name}"))]),
            _ => roles.push(Name::All),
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
            let networks = |address: IpAddr| {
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
                    names.chain([Network::ALL, Network::ALL_IPV6].map(Source::Network)).collect()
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
pub(super) fn node_clients(nodes: &[IpAddr]) -> Vec<Client> {
    nodes.iter().enumerate().map(|(index, address)| Client::Node { address: *address, same_host: index == 0 }).collect()
}
