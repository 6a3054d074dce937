//! Addresses: of the nodes, the VIP and the load balancer.

use std::net::IpAddr;

use super::Context;
use crate::cluster::{Network, NodeRole, full_prefix};
use crate::inventory::diagnostic::{Code, Diagnostic};
use crate::inventory::tree::Span;
use crate::inventory::value::{Value, get, read};
use crate::message::{Message, msg};

pub(super) fn check(context: &mut Context<'_>) {
    let place = |owner: Option<&Value>| -> Option<(IpAddr, Span)> {
        Some((read(owner, "address")?, get(owner, "address")?.span))
    };
    let written = context.written_nodes();
    let nodes: Vec<(IpAddr, Span)> = written.iter().filter_map(|node| place(Some(node.value))).collect();
    let candidates = written.iter().filter(|node| node.has_known_roles && node.has_role(NodeRole::VipCandidate));
    let candidates: Vec<(IpAddr, Span)> = candidates.filter_map(|node| place(Some(node.value))).collect();
    let vip = place(get(Some(context.root), "vip"));
    let balancer = context
        .value("balancer")
        .and_then(|value| Some((read::<String>(Some(context.root), "balancer")?.parse().ok()?, value.span)));
    let prefix = context.cluster.vip().and_then(|vip| vip.prefix);
    let subnet = vip.zip(prefix).map(|((address, _), prefix)| Network { address, prefix });
    if subnet.is_some_and(|subnet| subnet.prefix > full_prefix(subnet.address)) {
        let title = msg!("the prefix length of an IPv4 address is at most 32");
        let help = msg!("Write the prefix length of the nodes' subnet, such as 24.");
        context.report(context.about(Code::OUT_OF_RANGE, &["vip.prefix"], title).help(help));
    }
    // A subnet of one or two addresses has no network address, and no room for the nodes.
    let subnet = subnet.filter(|subnet| subnet.prefix < full_prefix(subnet.address) - 1);
    for entry @ (address, span) in nodes.iter().chain(&vip).chain(&balancer) {
        // The prefix length of an address in another subnet is unknown.
        let prefix = subnet.filter(|subnet| candidates.contains(entry) || subnet.contains(*address));
        let prefix = prefix.map(|subnet| subnet.prefix);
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
    let Some(network) = subnet else { return };
    let subnet = Network { address: network.first(), ..network };
    let why = if vip.is_ipv6() {
        msg!("keepalived announces the VIP with neighbor discovery, which works only within one subnet.")
    } else {
        msg!("keepalived announces the VIP with ARP, which works only within one subnet.")
    };
    // An address of the other family already has an error.
    let is_outside = |address: IpAddr| address.is_ipv6() == vip.is_ipv6() && !subnet.contains(address);
    for (address, span) in candidates.iter().filter(|(address, _)| is_outside(*address)) {
        context.report(
            Diagnostic::new(
                Code::SUBNET,
                *span,
                msg!("the node address {address} is outside the VIP's subnet {subnet}"),
            )
            .also(vip_span, msg!("the VIP"))
            .why(why.clone())
            .help(msg!("Correct the node's address, the VIP or `vip.prefix`. A node in another subnet needs a `roles` list without `keepalived`.")),
        );
    }
}

/// Why no host of a cluster can have this address.
pub(in crate::inventory) fn unusable(address: IpAddr, prefix: Option<u8>) -> Option<Message> {
    if address.is_loopback() {
        return Some(msg!("{address} is a loopback address"));
    }
    if address.is_multicast() {
        return Some(msg!("{address} is a multicast address"));
    }
    let is_reserved = match address {
        IpAddr::V4(ipv4) => matches!(ipv4.octets(), [0 | 240.., ..]),
        IpAddr::V6(ipv6) if ipv6.is_unicast_link_local() => return Some(msg!("{address} is a link-local address")),
        IpAddr::V6(ipv6) if ipv6.to_ipv4_mapped().is_some() => {
            return Some(msg!("{address} is an IPv4-mapped address"));
        }
        IpAddr::V6(ipv6) => matches!(ipv6.segments(), [0, ..]),
    };
    if is_reserved {
        return Some(msg!("{address} is a reserved address"));
    }
    let subnet = Network::new(address, prefix?)?;
    if address == subnet.first() {
        return Some(msg!("{address} is the network address of its subnet"));
    }
    (address.is_ipv4() && address == subnet.last()).then(|| msg!("{address} is the broadcast address of its subnet"))
}
