//! Gives each node and the VIP one IP address: resolves DNS names, and checks that all addresses have the same family.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::rc::Rc;

use super::diagnostic::{Code, Diagnostic};
use super::rules::unusable;
use super::schema::{Host, Shaper, entry_choices, is_switch_word};
use super::tree::Span;
use super::value::{Data, Value, get, list, read};
use crate::message::{Message, msg};

/// Returns the addresses of a DNS name, or the reason why the lookup failed. An unknown name may also give an empty list.
pub type Resolver<'a> = &'a dyn Fn(&str) -> Result<Vec<IpAddr>, Message>;

/// The `address` of a node or of the VIP.
struct Written {
    /// The position in the list of nodes, or `None` for the VIP.
    node: Option<usize>,
    path: String,
    span: Span,
    host: Host,
    /// The address itself, or the result of the lookup.
    found: Result<Vec<IpAddr>, Message>,
}

/// Replaces each [`Host`] below `root` with its [`IpAddr`]. A value that has none is reported and removed.
pub(super) fn resolve(root: &mut Value, resolver: Resolver<'_>, shaper: &mut Shaper) {
    let all = written(root, resolver, &shaper.refused);
    let is_ipv6 = is_ipv6(&all);
    for one in all {
        let address = match &one.host {
            Host::Address(address) => literal(*address, one.span, is_ipv6),
            Host::Name(name) => named(name, one.span, one.found, is_ipv6),
        };
        let owner = match (child(root, if one.node.is_some() { "nodes" } else { "vip" }), one.node) {
            (Some(Value { data: Data::List(nodes), .. }), Some(index)) => nodes.get_mut(index),
            (vip, _) => vip,
        };
        let Some(owner) = owner else { continue };
        match address {
            Ok(address) => {
                if let Some(Value { data: Data::One(_, typed), .. }) = child(owner, "address") {
                    *typed = Rc::new(address);
                }
            }
            Err(problem) => {
                if let Data::Section(entries) = &mut owner.data {
                    entries.retain(|(key, ..)| *key != "address");
                }
                shaper.refused.insert(one.path);
                let is_switch = one.node.is_none() && matches!(&one.host, Host::Name(name) if is_switch_word(name));
                shaper.problems.push(if is_switch { problem.help(entry_choices()) } else { *problem });
            }
        }
    }
}

/// Collects the addresses of the nodes and the VIP, and looks up the names among them.
fn written(root: &Value, resolver: Resolver<'_>, refused: &BTreeSet<String>) -> Vec<Written> {
    // An entry that is not a mapping is missing from the list, but counts in the paths.
    let paths = (0..).map(|index| format!("nodes[{index}]")).filter(|path| !refused.contains(path));
    let nodes = list(Some(root), "nodes").iter().enumerate().zip(paths);
    let nodes = nodes.map(|((index, node), path)| (Some(index), Some(node), path));
    let one = |(node, owner, path): (Option<usize>, Option<&Value>, String)| {
        let (host, span) = (read(owner, "address")?, get(owner, "address")?.span);
        let found = match &host {
            Host::Address(address) => Ok(vec![*address]),
            Host::Name(name) => resolver(&name.to_ascii_lowercase()),
        };
        Some(Written { node, path: format!("{path}.address"), span, host, found })
    };
    nodes.chain([(None, get(Some(root), "vip"), "vip".to_owned())]).filter_map(one).collect()
}

/// Returns the family of most IP addresses. If there are only names, it is IPv4 unless one of them has only IPv6 addresses.
fn is_ipv6(all: &[Written]) -> bool {
    let literals = all.iter().filter_map(|one| match one.host {
        Host::Address(address) if unusable(address, None).is_none() => Some(address),
        _ => None,
    });
    let (ipv6, ipv4): (Vec<IpAddr>, Vec<IpAddr>) = literals.partition(IpAddr::is_ipv6);
    if ipv6.is_empty() && ipv4.is_empty() {
        let mut answers = all.iter().filter(|one| matches!(one.host, Host::Name(_))).flat_map(|one| &one.found);
        return answers.any(|found| !found.is_empty() && found.iter().all(IpAddr::is_ipv6));
    }
    ipv6.len() > ipv4.len()
}

const fn family_name(is_ipv6: bool) -> &'static str {
    if is_ipv6 { "IPv6" } else { "IPv4" }
}

fn literal(address: IpAddr, span: Span, is_ipv6: bool) -> Result<IpAddr, Box<Diagnostic>> {
    // The rules have a more specific error for an unusable address.
    if address.is_ipv6() == is_ipv6 || unusable(address, None).is_some() {
        return Ok(address);
    }
    let family = family_name(is_ipv6);
    let problem = Diagnostic::new(Code::ADDRESS_FAMILY, span, msg!("{address} is not an {family} address"))
        .why(msg!("All nodes and the VIP must have the same address family, and this cluster uses {family}."))
        .help(msg!("Write only IPv4 addresses or only IPv6 addresses for the nodes and the VIP."));
    Err(Box::new(problem))
}

/// Chooses the address of a name from the result of its lookup.
fn named(
    name: &str,
    span: Span,
    found: Result<Vec<IpAddr>, Message>,
    is_ipv6: bool,
) -> Result<IpAddr, Box<Diagnostic>> {
    let family = family_name(is_ipv6);
    let unresolved = |title| Diagnostic::new(Code::UNRESOLVED, span, title);
    let found: BTreeSet<IpAddr> = match found {
        Ok(found) if !found.is_empty() => found.into_iter().collect(),
        failed => {
            let title = match failed {
                Ok(_) => msg!("the DNS name `{name}` was not found"),
                Err(cause) => msg!("could not resolve the DNS name `{name}`: {cause}"),
            };
            return Err(Box::new(unresolved(title).help(msg!(
                "Correct the name or its DNS record, add the name to /etc/hosts on this machine, or write the IP address instead. For a lost host whose record was deleted, use its last address."
            ))));
        }
    };
    let usable = |address: &IpAddr| address.is_ipv6() == is_ipv6 && unusable(*address, None).is_none();
    let candidates: Vec<IpAddr> = found.iter().copied().filter(usable).collect();
    let problem = match (candidates.as_slice(), found.iter().find(|address| address.is_loopback())) {
        ([address], _) => return Ok(*address),
        ([], Some(address)) => unresolved(msg!("`{name}` resolves to the loopback address {address} on this machine"))
            .why(msg!("Other hosts cannot connect to this address."))
            .help(msg!("Correct the entry in /etc/hosts, or write the IP address instead. Debian and Ubuntu map a machine's own name to 127.0.1.1 there.")),
        ([], None) => {
            let addresses = joined(&found);
            let title = msg!("`{name}` has no usable {family} address; it resolves to {addresses}");
            Diagnostic::new(Code::ADDRESS_FAMILY, span, title)
                .why(msg!("All nodes and the VIP must have the same address family, and this cluster uses {family}."))
                .help(msg!("Correct the DNS records, or write the IP address instead."))
        }
        _ => unresolved(msg!("`{name}` has several {family} addresses: {addresses}", addresses = joined(&candidates)))
            .why(msg!("Each node and the VIP need one fixed address."))
            .help(msg!("Write one of these addresses, or a name that has only one address.")),
    };
    Err(Box::new(problem))
}

fn joined<'a>(addresses: impl IntoIterator<Item = &'a IpAddr>) -> String {
    addresses.into_iter().map(ToString::to_string).collect::<Vec<_>>().join(", ")
}

fn child<'a>(group: &'a mut Value, key: &str) -> Option<&'a mut Value> {
    let Data::Section(entries) = &mut group.data else { return None };
    entries.iter_mut().find(|(name, ..)| *name == key).map(|(_, _, value)| value)
}
