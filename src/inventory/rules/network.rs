//! Addresses: of the nodes, the VIP and the load balancer.

use std::net::Ipv4Addr;

use super::Context;
use crate::cluster::{NodeRole, netmask};
use crate::inventory::diagnostic::{Code, Diagnostic};
use crate::inventory::tree::Span;
use crate::inventory::value::{Value, get, read};
use crate::message::{Message, msg};

pub(super) fn check(context: &mut Context<'_>) {
    let place = |owner: Option<&Value>| -> Option<(Ipv4Addr, Span)> {
        Some((read(owner, "address")?, get(owner, "address")?.span))
    };
    let written = context.written_nodes();
    let nodes: Vec<(Ipv4Addr, Span)> = written.iter().filter_map(|node| place(Some(node.value))).collect();
    let candidates = written.iter().filter(|node| node.has_known_roles && node.has_role(NodeRole::VipCandidate));
    let candidates: Vec<(Ipv4Addr, Span)> = candidates.filter_map(|node| place(Some(node.value))).collect();
    let vip = place(get(Some(context.root), "vip"));
    let balancer = context.value("balancer").and_then(|value| Some((value.text()?.parse().ok()?, value.span)));
    let usable_prefix = context.cluster.vip().and_then(|vip| vip.prefix).filter(|prefix| (8..31).contains(prefix));
    for entry @ (address, span) in nodes.iter().chain(&vip).chain(&balancer) {
        // The prefix length of an address in another subnet is unknown.
        let prefix = usable_prefix.filter(|prefix| {
            let shares_subnet =
                |(vip, _): (Ipv4Addr, Span)| (u32::from(vip) ^ u32::from(*address)) & netmask(*prefix) == 0;
            candidates.contains(entry) || vip.is_some_and(shares_subnet)
        });
        if let Some(title) = unusable(*address, prefix) {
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
    for (address, span) in candidates.iter().filter(|(address, _)| network(*address) != network(vip)) {
        context.report(
            Diagnostic::new(
                Code::SUBNET,
                *span,
                msg!("the node address {address} is outside the VIP's subnet {subnet}"),
            )
            .also(vip_span, msg!("the VIP"))
            .why(msg!("keepalived announces the VIP with ARP, which works only within one subnet."))
            .help(msg!("Correct the node's address, the VIP or `vip.prefix`. A node in another subnet needs a `roles` list without `keepalived`.")),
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
