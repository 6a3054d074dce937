//! The entry address: a cluster has either a VIP, a load balancer or neither.

use super::Context;
use crate::cluster::{EntryAddress, NodeRole};
use crate::inventory::diagnostic::Code;
use crate::message::msg;

/// The keys that only keepalived uses.
const VIP_KEYS: [&str; 2] = [NodeRole::VipCandidate.as_str(), "timings.advert_interval"];

pub(super) fn check(context: &mut Context<'_>) {
    let cluster = context.cluster;
    if cluster.vip().is_some() {
        if context.value("vip").is_some() && context.value("balancer").is_some() {
            let problem = context
                .about(Code::TWO_ENTRIES, &["balancer", "vip"], msg!("the cluster has both a VIP and a load balancer"))
                .why(msg!("A cluster has one entry address, which its certificates name and `quorate verify` tests."))
                .help(msg!("Delete either `vip` or `balancer`."));
            context.report(problem);
        }
        return;
    }
    for key in VIP_KEYS {
        if context.value(key).is_some() {
            let problem = context
                .about(Code::NO_EFFECT, &[key], msg!("`{key}` has no effect without a VIP"))
                .why(msg!("A cluster without a VIP does not run keepalived."))
                .help(msg!("Delete the key."));
            context.report(problem.warning());
        }
    }
    if let EntryAddress::Balancer(host) = &cluster.entry
        && let Some(node) = cluster.nodes.iter().find(|node| {
            host.parse() == Ok(node.address)
                || node.dns_name.as_ref().is_some_and(|name| name.eq_ignore_ascii_case(host))
        })
    {
        let title = msg!("the load balancer has the address of {node}", node = node.name);
        let problem = context
            .about(Code::SINGLE_ENTRY, &["balancer"], title)
            .why(msg!("While this node is down, clients cannot connect, even if the leader is running."))
            .help(msg!("Write the address of a separate load balancer. If there is none, replace `balancer` with `vip: none`, and list all proxies in the connection string."));
        context.report(problem.warning());
    }
}
