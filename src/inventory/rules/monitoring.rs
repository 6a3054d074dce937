//! `monitoring.allow_from` must list an address that can connect to the nodes.

use super::Context;
use crate::cluster::Monitoring;
use crate::inventory::diagnostic::Code;
use crate::message::msg;

pub(super) fn check(context: &mut Context<'_>) {
    let cluster = context.cluster;
    let has_family = cluster.monitoring.allow_from.iter().any(|network| network.contains(':') == cluster.is_ipv6());
    if has_family || !cluster.monitoring.is_enabled() || !context.known(&["nodes", Monitoring::KEY]) {
        return;
    }
    let family = if cluster.is_ipv6() { "IPv6" } else { "IPv4" };
    let problem = context
        .about(Code::ADDRESS_FAMILY, &[Monitoring::KEY], msg!("`monitoring.allow_from` has no {family} address"))
        .why(msg!("The services listen for scrapes only on the {family} address of their node."))
        .help(msg!("Add the {family} address of your monitoring server."));
    context.report(problem);
}
