//! Compares two versions of `pg_hba.conf` by their effect on clients.

use std::collections::BTreeSet;
use std::net::IpAddr;

use super::matching::{Client, Source, Table, node_clients, sample_logins};
use super::{HbaRule, Name, Network, OWN_ROLES};
use crate::cluster::{POOLER_ROLE, PROBE_ROLE, REPLICATION_ROLE};
use crate::message::{Message, ToMessage, msg};

/// A way in which a change of the rules affects clients that can connect now.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum AccessLoss {
    /// This `reject` rule starts to match them.
    RejectedBy(String),
    /// This rule is removed, and no other rule accepts its clients.
    Removed(String),
    /// The same, but its clients can still connect through HAProxy, or never could.
    RemovedDirect(String),
    /// [`AccessLoss::RemovedDirect`] in a cluster without a VIP.
    RemovedDirectWithoutVip(String),
    /// They must use TLS.
    NeedsTls,
    /// They must use another authentication method: the rule that is added or removed, the old method and the new one.
    Method(String, String, String),
}

impl AccessLoss {
    /// Returns the same loss for a cluster without a VIP.
    #[must_use]
    pub fn without_vip(self) -> Self {
        match self {
            Self::RemovedDirect(rule) => Self::RemovedDirectWithoutVip(rule),
            other => other,
        }
    }
}

impl ToMessage for AccessLoss {
    fn to_message(&self) -> Message {
        match self {
            Self::RejectedBy(rule) => {
                msg!("the pg_hba.conf rule `{rule}` will reject clients that can currently connect")
            }
            Self::Removed(rule) => {
                msg!("clients that the pg_hba.conf rule `{rule}` currently accepts will be rejected")
            }
            Self::RemovedDirect(rule) => msg!(
                "direct connections that the pg_hba.conf rule `{rule}` currently accepts will be rejected (this does not affect clients of the VIP)"
            ),
            Self::RemovedDirectWithoutVip(rule) => msg!(
                "direct connections that the pg_hba.conf rule `{rule}` currently accepts will be rejected (this does not affect clients of HAProxy)"
            ),
            Self::NeedsTls => msg!("clients that connect without TLS will be rejected"),
            Self::Method(rule, from, to) => {
                msg!("clients that `{rule}` matches will have to authenticate with `{to}` instead of `{from}`")
            }
        }
    }
}

/// Returns how clients are affected when the lines `from` are replaced by the lines `to`. The cluster's own connections are ignored.
/// Rules are quoted without their options, which may contain a password. `prefix` is the prefix length of the nodes' subnet, if it is known.
pub fn access_losses(from: &[String], to: &[String], prefix: Option<u8>) -> BTreeSet<AccessLoss> {
    let [old, new] = [from, to].map(|lines| Table::new(lines.iter().flat_map(|line| HbaRule::parse(line)).collect()));
    let kept: BTreeSet<String> = new.rules.iter().map(ToString::to_string).collect();
    let is_kept: Vec<bool> = old.rules.iter().map(|rule| kept.contains(&rule.to_string())).collect();
    let (old_nodes, new_nodes) = (nodes(&old), nodes(&new));
    let staying: Vec<IpAddr> = old_nodes.iter().copied().filter(|node| new_nodes.contains(node)).collect();
    let is_node = |client: &&Client| matches!(client, Client::Address(address) if old_nodes.contains(address));
    let subnet = staying.first().zip(prefix).map(|(node, prefix)| Network::around(*node, prefix));
    let neighbor = subnet.map(|subnet| Client::Address(subnet.start()));
    // `samenet` matches other machines in the subnet as it matches the nodes.
    let seen = |client: &Client| match *client {
        Client::Address(address) if subnet.is_some_and(|subnet| subnet.contains(address)) => {
            Client::Node { address, same_host: false }
        }
        _ => client.clone(),
    };
    let mut logins = sample_logins(old.rules.iter().chain(&new.rules));
    logins.retain(
        |(_, role)| !matches!(role, Name::Exact(name) if OWN_ROLES.contains(&name.as_str()) || name == POOLER_ROLE),
    );
    let mut losses = BTreeSet::new();
    for login in &logins {
        let (before, after) = (old.candidates(login), new.candidates(login));
        let others = before
            .clients(logins.len())
            .chain(after.clients(logins.len()))
            .chain(&neighbor)
            .filter(|client| !is_node(client));
        let clients: BTreeSet<Client> = others.cloned().chain(node_clients(&staying)).chain([Client::Socket]).collect();
        for (client, tls) in clients.iter().flat_map(|client| [(client, false), (client, true)]) {
            let Some(index) = before.first_match(&seen(client), tls).filter(|index| !old.rules[*index].rejects())
            else {
                continue;
            };
            let rule = |tls| after.first_match(&seen(client), tls).map(|index| &new.rules[index]);
            let (was, is) = (&old.rules[index], rule(tls));
            losses.extend(match is {
                Some(is) if !is.rejects() => {
                    let changed = if is_kept[index] { is } else { was };
                    (method(was) != method(is)).then(|| AccessLoss::Method(shown(changed), method(was), method(is)))
                }
                Some(is) if is_kept[index] => Some(AccessLoss::RejectedBy(shown(is))),
                _ if !tls && rule(true).is_some_and(|rule| !rule.rejects()) => Some(AccessLoss::NeedsTls),
                _ if matches!(client, Client::Node { .. } | Client::Socket) => Some(AccessLoss::Removed(shown(was))),
                _ => Some(AccessLoss::RemovedDirect(shown(was))),
            });
        }
    }
    let is_redundant = |loss: &AccessLoss| match loss {
        AccessLoss::RemovedDirect(rule) => losses.contains(&AccessLoss::Removed(rule.clone())),
        _ => false,
    };
    losses.iter().filter(|loss| !is_redundant(loss)).cloned().collect()
}

/// Returns the addresses of the database nodes, which have a rule for the replication role, and then those of the other proxies, which
/// have one for the probe role.
fn nodes(table: &Table) -> Vec<IpAddr> {
    let networks = |role: &'static str| {
        let rules = table.rules.iter().zip(&table.sources).filter(move |(rule, _)| rule.user == role);
        rules.filter_map(|(_, source)| if let Source::Network(network) = source { Some(*network) } else { None })
    };
    let databases: Vec<IpAddr> = networks(REPLICATION_ROLE).map(Network::start).collect();
    let probes = networks(PROBE_ROLE).filter(|network| !network.is_subnet() && !network.is_all()).map(Network::start);
    databases.iter().copied().chain(probes.filter(|node| !databases.contains(node))).collect()
}

/// Returns the method of a rule, with the option that makes clients present a certificate.
fn method(rule: &HbaRule) -> String {
    let certificate = rule.method.split(' ').skip(1).find(|option| option.starts_with("clientcert="));
    certificate.map_or_else(|| rule.method_name().to_owned(), |option| format!("{} {option}", rule.method_name()))
}

fn shown(rule: &HbaRule) -> String {
    HbaRule { method: rule.method_name().to_owned(), ..rule.clone() }.to_string()
}
