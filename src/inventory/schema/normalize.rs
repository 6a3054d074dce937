//! Rewrites alternative notations in the parsed YAML into the form that the schema describes.

use std::net::{IpAddr, Ipv6Addr};

use super::kind::is_off_word;
use super::{Host, lists};
use crate::inventory::diagnostic::{Code, Diagnostic};
use crate::inventory::tree::{Entry, Node, Span, Tree};
use crate::inventory::value::NoVip;
use crate::message::msg;

/// The names that Patroni, etcd, HAProxy and keepalived have for a setting, and its key in the inventory.
const SYNONYMS: &[(&str, &str)] = &[
    ("scope", "cluster"),
    ("namespace", "patroni.namespace"),
    ("patroni.scope", "cluster"),
    ("patroni.ttl", "timings.ttl"),
    ("patroni.loop_wait", "timings.loop_wait"),
    ("patroni.retry_timeout", "timings.retry_timeout"),
    ("patroni.primary_start_timeout", "timings.primary_start_timeout"),
    ("patroni.master_start_timeout", "timings.primary_start_timeout"),
    ("timings.master_start_timeout", "timings.primary_start_timeout"),
    ("patroni.slots", "postgresql.slots"),
    ("patroni.pg_hba", "postgresql.hba"),
    ("postgresql.pg_hba", "postgresql.hba"),
    ("etcd.heartbeat-interval", "etcd.heartbeat_ms"),
    ("etcd.election-timeout", "etcd.election_ms"),
    ("etcd.quota-backend-bytes", "etcd.quota"),
    ("haproxy.maxconn", "haproxy.max_connections"),
    ("keepalived.virtual_router_id", "keepalived.router_id"),
];

/// Gives keys their names in the inventory, and lists their usual notation.
pub(super) fn respell(root: &mut Tree, problems: &mut Vec<Diagnostic>) {
    for (synonym, path) in SYNONYMS {
        rename(root, synonym, path, problems);
    }
    // Patroni writes `watchdog: {mode: automatic}`.
    if let Some(watchdog) = child(root, "patroni").and_then(|patroni| child(patroni, "watchdog"))
        && let Node::Map(entries) = &watchdog.node
        && let [entry] = entries.as_slice()
        && entry.key == "mode"
    {
        *watchdog = entry.value.clone();
    }
    lists::expand(root);
}

fn rename(root: &mut Tree, synonym: &str, path: &str, problems: &mut Vec<Diagnostic>) -> Option<()> {
    let (section, key) = synonym.rsplit_once('.').unwrap_or(("", synonym));
    let entry = remove(if section.is_empty() { &mut *root } else { child(root, section)? }, key)?;
    let (section, key) = path.rsplit_once('.').unwrap_or(("", path));
    let empty = Tree { node: Node::Map(Vec::new()), span: entry.key_span };
    if !section.is_empty() && child(root, section).is_none_or(|section| section.is_empty()) {
        remove(root, section);
        let Node::Map(entries) = &mut root.node else { return None };
        entries.push(Entry { key: section.to_owned(), key_span: entry.key_span, value: empty });
    }
    // The shaper reports a section that is not a mapping.
    let owner = if section.is_empty() { root } else { child(root, section)? };
    let Node::Map(entries) = &mut owner.node else { return None };
    match entries.iter().find(|other| other.key == key) {
        Some(other) => problems.push(
            Diagnostic::new(Code::DUPLICATE_KEY, entry.key_span, msg!("`{path}` is set twice"))
                .also(other.key_span, msg!("also set here"))
                .help(msg!("Delete one of the two lines.")),
        ),
        None => entries.push(Entry { key: key.to_owned(), ..entry }),
    }
    Some(())
}

fn remove(tree: &mut Tree, key: &str) -> Option<Entry> {
    let Node::Map(entries) = &mut tree.node else { return None };
    Some(entries.remove(entries.iter().position(|entry| entry.key == key)?))
}

/// Drops `vip: false` beside a load balancer, and `balancer: false` beside a VIP.
fn drop_unused_entry(root: &mut Tree) {
    let mut is_set = |key| child(root, key).map(|value| !value.is_empty() && !value.text().is_some_and(is_off_word));
    match (is_set("vip"), is_set("balancer")) {
        (Some(false), Some(true)) => remove(root, "vip"),
        (Some(true), Some(false)) => remove(root, "balancer"),
        _ => None,
    };
}

/// Moves the prefix length of `vip: ADDRESS/PREFIX` to `vip.prefix`, and drops that of a node's address. With
/// `balancer`, a missing `vip` means `vip: none`. An IPv6 address in brackets needs no quotes.
pub(in crate::inventory) fn normalize(root: &mut Tree, problems: &mut Vec<Diagnostic>) {
    respell(root, problems);
    drop_unused_entry(root);
    if let Some(balancer) = child(root, "balancer") {
        remove_brackets(balancer);
    }
    if let Some(vip) = child(root, "vip") {
        split_vip(vip, problems);
    } else if let Some(span) = child(root, "balancer").map(|balancer| balancer.span)
        && let Node::Map(entries) = &mut root.node
    {
        let value = Tree { node: Node::Scalar { text: NoVip::WORD.to_owned(), plain: true }, span };
        entries.push(Entry { key: "vip".to_owned(), key_span: span, value });
    }
    if let Some(Tree { node: Node::List(nodes), .. }) = child(root, "nodes") {
        for address in nodes.iter_mut().filter_map(|node| child(node, "address")) {
            take_prefix(address);
        }
    }
}

fn split_vip(vip: &mut Tree, problems: &mut Vec<Diagnostic>) {
    let entry = |key: &str, value: Tree| Entry { key: key.to_owned(), key_span: value.span, value };
    if let Some(prefix) = take_prefix(vip) {
        vip.node = Node::Map(vec![entry("address", vip.clone()), entry("prefix", prefix)]);
        return;
    }
    let Some(prefix) = child(vip, "address").and_then(take_prefix) else { return };
    if let Some(other) = child(vip, "prefix") {
        if other.text() != prefix.text() {
            problems.push(
                Diagnostic::new(Code::SUBNET, prefix.span, msg!("the VIP has two different prefix lengths"))
                    .also(other.span, msg!("the other prefix length"))
                    .help(msg!("Delete one of the two prefix lengths.")),
            );
        }
    } else if let Node::Map(entries) = &mut vip.node {
        entries.push(entry("prefix", prefix));
    }
}

/// Turns `[2001:db8::1]`, which YAML reads as a list, into the address.
fn remove_brackets(value: &mut Tree) {
    if let Node::List(items) = &value.node
        && let [item] = items.as_slice()
        && item.text().is_some_and(|text| text.parse::<Ipv6Addr>().is_ok())
    {
        value.node = item.node.clone();
    }
}

/// Removes `/PREFIX` from an address and returns the prefix length as a value of its own.
fn take_prefix(value: &mut Tree) -> Option<Tree> {
    remove_brackets(value);
    let (address, prefix) = value.text()?.split_once('/')?;
    let longest = if matches!(address.parse::<Host>().ok()?, Host::Address(IpAddr::V4(_))) { 32 } else { 128 };
    let prefix = prefix.parse::<u8>().ok().filter(|prefix| *prefix <= longest)?;
    let span: Span = value.span;
    value.node = Node::Scalar { text: address.to_owned(), plain: true };
    Some(Tree { node: Node::Scalar { text: prefix.to_string(), plain: true }, span })
}

fn child<'a>(tree: &'a mut Tree, key: &str) -> Option<&'a mut Tree> {
    let Node::Map(entries) = &mut tree.node else { return None };
    entries.iter_mut().find(|entry| entry.key == key).map(|entry| &mut entry.value)
}
