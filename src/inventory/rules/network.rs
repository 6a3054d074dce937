//! Addresses: of nodes and of the VIP.

use std::net::Ipv4Addr;

use super::Context;
use crate::cluster::netmask;
use crate::inventory::diagnostic::{Code, Diagnostic};
use crate::inventory::tree::Span;
use crate::inventory::value::{Value, get, list, read};
use crate::message::{Message, msg};

pub(super) fn check(context: &mut Context<'_>) {
    let place = |owner: Option<&Value>| -> Option<(Ipv4Addr, Span)> {
        Some((read(owner, "address")?, get(owner, "address")?.span))
    };
    let nodes: Vec<(Ipv4Addr, Span)> =
        list(Some(context.root), "nodes").iter().filter_map(|node| place(Some(node))).collect();
    let vip = place(get(Some(context.root), "vip"));
    let usable_prefix = context.cluster.vip.prefix.filter(|prefix| (8..31).contains(prefix));
    for (address, span) in nodes.iter().chain(&vip) {
        if let Some(title) = unusable(*address, usable_prefix) {
            context.report(
                Diagnostic::new(Code::UNUSABLE_ADDRESS, *span, title)
                    .why(msg!("Other hosts cannot connect to this address."))
                    .help(msg!("Specify a host address in the network that the nodes share. On a node, `ip address` shows its addresses.")),
            );
        }
    }
    let Some((vip, vip_span)) = vip else { return };
    for (_, span) in nodes.iter().filter(|(address, _)| *address == vip) {
        context.report(
            Diagnostic::new(Code::VIP_IS_NODE, vip_span, msg!("the VIP {vip} is also the address of a node"))
                .label(msg!("the VIP"))
                .also(*span, msg!("the node's address"))
                .why(msg!("The VIP moves between the nodes, so it cannot be the permanent address of one node."))
                .help(msg!("Choose an unused address in the same subnet.")),
        );
    }
    let Some(prefix) = usable_prefix else { return };
    let network = |address: Ipv4Addr| u32::from(address) & netmask(prefix);
    let subnet = format!("{}/{prefix}", Ipv4Addr::from(network(vip)));
    for (address, span) in nodes.iter().filter(|(address, _)| network(*address) != network(vip)) {
        context.report(
            Diagnostic::new(
                Code::SUBNET,
                *span,
                msg!("the node address {address} is outside the VIP's subnet {subnet}"),
            )
            .also(vip_span, msg!("the VIP"))
            .why(msg!("keepalived announces the VIP with ARP, which works only within one subnet."))
            .help(msg!("Correct the node's address, the VIP or `vip.prefix`.")),
        );
    }
}

/// Why no host of a cluster can have this address.
fn unusable(address: Ipv4Addr, prefix: Option<u8>) -> Option<Message> {
    if address.is_loopback() {
        return Some(msg!("{address} is a loopback address"));
    }
    if address.is_multicast() {
        return Some(msg!("{address} is a multicast address"));
    }
    if address.octets()[0] == 0 || address.octets()[0] >= 240 {
        return Some(msg!("{address} is a reserved address"));
    }
    let host_bits = !netmask(prefix?);
    match u32::from(address) & host_bits {
        0 => Some(msg!("{address} is the network address of its subnet")),
        bits if bits == host_bits => Some(msg!("{address} is the broadcast address of its subnet")),
        _ => None,
    }
}
