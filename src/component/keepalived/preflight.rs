//! Whether the VIP and its router id are free on a host's network.

use std::net::IpAddr;

use crate::component::PreflightHost;
use crate::health::Finding;
use crate::message::{Message, msg};

pub(super) fn vip(host: &PreflightHost<'_>, vip: IpAddr) -> Finding {
    const ID: &str = "net.vip";
    let name = &host.node.name;
    match host.survey.vip_answers.as_ref().map(|answers| answers.join(", ")) {
        None => Finding::ok(
            ID,
            name,
            msg!("not checked: keepalived is already installed, and `quorate verify` checks the VIP"),
        ),
        Some(answers) if answers.is_empty() => Finding::ok(ID, name, msg!("no other host uses {vip}")),
        Some(_) if host.is_announced => Finding::ok(ID, name, msg!("a node of this cluster holds {vip}")),
        Some(hardware) => {
            Finding::down(ID, name, msg!("{vip} is already in use by the host with MAC address {hardware}"))
                .remedy(msg!("Choose another VIP, or remove the address from the host that uses it."))
        }
    }
}

pub(super) fn vrrp(host: &PreflightHost<'_>) -> Finding {
    const ID: &str = "net.vrrp";
    let (name, own) = (&host.node.name, host.cluster.keepalived.router_id);
    let is_installed = host.survey.vip_answers.is_none()
        || host.checksums.is_some_and(|files| files.contains_key(super::CONFIGURATION));
    match &host.survey.foreign_vrrp {
        Some(heard) if heard.contains(&own) && host.is_announced => {
            Finding::ok(ID, name, msg!("this cluster advertises the VRRP router ID {own}"))
        }
        Some(heard) if heard.contains(&own) => {
            let free = (1..=255).find(|id| !heard.contains(id)).unwrap_or(own);
            Finding::down(ID, name, msg!("another VRRP router on this network uses the router ID {own}"))
                .remedy(msg!("Set `keepalived: {{router_id: {free}}}` in the inventory."))
        }
        Some(heard) if heard.is_empty() => Finding::ok(ID, name, msg!("no other VRRP router was detected")),
        Some(heard) => {
            let ids = Message::list(heard.iter().map(Message::verbatim));
            Finding::ok(ID, name, msg!("the router ID {own} is free; other VRRP routers use {ids}"))
        }
        None if is_installed => Finding::ok(ID, name, msg!("not checked: keepalived is already installed")),
        None => Finding::ok(
            ID,
            name,
            msg!("not checked: could not listen for VRRP advertisements (perl is missing, failed or timed out)"),
        ),
    }
}
