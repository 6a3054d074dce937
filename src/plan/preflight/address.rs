//! Checks that a host has its node's address and can use it.

use super::{CHECK_ADDRESS, failed_query};
use crate::cluster::{Cluster, Node};
use crate::health::{AddressFault, Finding, Survey};
use crate::message::{Message, ToMessage, msg};

const ID: &str = "net.address";

pub(super) fn check(cluster: &Cluster, node: &Node, survey: &Survey) -> Finding {
    if let Some(finding) = failed_query(ID, node, survey, "ip") {
        return finding;
    }
    let problem = missing(node, survey).or_else(|| unusable(node, survey));
    match problem.or_else(|| other_source(cluster, node, survey)) {
        Some((text, remedy)) => Finding::down(ID, &node.name, text).remedy(remedy),
        None => Finding::ok(ID, &node.name, msg!("the host has the address {address}", address = node.address)),
    }
}

/// Returns the problem and its remedy if the host lacks the address.
fn missing(node: &Node, survey: &Survey) -> Option<(Message, Message)> {
    let address = node.address;
    if survey.addresses.iter().any(|(_, found, _)| *found == address) {
        return None;
    }
    let mut found: Vec<_> = survey.addresses_like(address).filter(|(name, ..)| name != "lo").collect();
    if found.is_empty() {
        // The addresses of the other family show that the inventory has the wrong one.
        found.extend(survey.addresses.iter().filter(|(name, ..)| name != "lo"));
    }
    let found = found.iter().map(|(_, address, _)| address.to_string()).collect::<Vec<_>>().join(", ");
    let text = msg!("the host does not have the address {address}; its addresses are {found}");
    let remedy = match &node.dns_name {
        Some(name) => msg!(
            "{name} resolves to {address} on the control machine. Correct the DNS record, or write the node's address in the inventory."
        ),
        None => CHECK_ADDRESS.to_message(),
    };
    Some((text, remedy))
}

/// Returns the problem and its remedy if the state of an IPv6 address makes it unsuitable.
fn unusable(node: &Node, survey: &Survey) -> Option<(Message, Message)> {
    let address = node.address;
    Some(match survey.address_faults.get(&address)? {
        AddressFault::Duplicate => (
            msg!(
                "the host cannot use {address}, because duplicate address detection found another machine with this address"
            ),
            msg!("Remove the address from the other machine, then assign it to this host again."),
        ),
        AddressFault::Tentative => (
            msg!("the host cannot use {address} yet, because duplicate address detection has not finished"),
            msg!("Check that the network interface is connected, then run the command again."),
        ),
        AddressFault::Temporary => (
            msg!("{address} is a temporary IPv6 address, which the host replaces regularly"),
            msg!("Use a permanent address of the host in the inventory."),
        ),
    })
}

/// Returns the problem and its remedy if the host connects to another node from an address that is not in the inventory. An IPv6
/// interface often has several addresses, and none of them is the primary one.
fn other_source(cluster: &Cluster, node: &Node, survey: &Survey) -> Option<(Message, Message)> {
    let (address, vip) = (node.address, cluster.vip().map(|vip| vip.address));
    let source = survey.source_addresses.iter().find(|source| **source != address && Some(**source) != vip)?;
    Some((
        msg!(
            "the host connects to other nodes from {source} instead of {address}, so their pg_hba.conf rules and firewalls would reject it"
        ),
        msg!(
            "Make {address} the source address: remove or deprecate {source} (`preferred_lft 0`), or set `src` on the route to the other nodes."
        ),
    ))
}
