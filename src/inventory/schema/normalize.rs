//! Rewrites alternative notations in the parsed YAML into the form that the schema describes.

use std::net::{IpAddr, Ipv6Addr};

use super::Host;
use crate::inventory::diagnostic::{Code, Diagnostic};
use crate::inventory::tree::{Entry, Node, Span, Tree};
use crate::inventory::value::NoVip;
use crate::message::msg;

/// Moves the prefix length of `vip: ADDRESS/PREFIX` to `vip.prefix`, and drops that of a node's address. With
/// `balancer`, a missing `vip` means `vip: none`. An IPv6 address in brackets needs no quotes.
pub(in crate::inventory) fn normalize(root: &mut Tree, problems: &mut Vec<Diagnostic>) {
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
