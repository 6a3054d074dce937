//! Validates addresses, networks and DNS names.

use std::net::Ipv4Addr;

use super::words::{Refusal, refuse};
use crate::cluster::netmask;
use crate::inventory::diagnostic::Code;
use crate::inventory::syntax::write_this;
use crate::inventory::value::NoVip;
use crate::message::msg;

/// Checks an address, or a network with its prefix length.
pub(super) fn network(text: &str) -> Result<(), Refusal> {
    let help = msg!("Write an address such as `192.168.13.10`, or a network such as `10.1.0.0/16`.");
    let (address, prefix) = match text.split_once('/') {
        Some((address, prefix)) => (address, prefix.parse::<u8>().ok().filter(|prefix| *prefix <= 32)),
        None => (text, Some(32)),
    };
    let Some((address, prefix)) = address.parse::<Ipv4Addr>().ok().zip(prefix) else {
        return refuse(Code::ADDRESS, msg!("expected an IPv4 address or network"), help);
    };
    let first = Ipv4Addr::from(u32::from(address) & netmask(prefix));
    if first == address {
        return Ok(());
    }
    refuse(Code::ADDRESS, msg!("the network address has host bits set"), write_this(&format!("{first}/{prefix}")))
}

/// Reads an IPv4 address.
pub(super) fn address(text: &str) -> Result<Ipv4Addr, Refusal> {
    text.parse::<Ipv4Addr>().or_else(|_| {
        let name = text.starts_with(|c: char| c.is_ascii_alphabetic()) && !text.contains(':');
        let help = if text.contains('/') {
            msg!("Write an address with a prefix length of at most 32, such as `192.168.13.48/24`.")
        } else if text.contains(':') {
            msg!("IPv6 is not supported. Write an IPv4 address, such as `192.168.13.45`.")
        } else if name {
            msg!("Write the IPv4 address here. To use a host name for SSH, set `ssh: {{host: …}}`.")
        } else {
            msg!("Write four numbers from 0 to 255, such as `192.168.13.45`.")
        };
        let reason = if name {
            msg!("host names are not supported here")
        } else if text.is_ascii() {
            msg!("expected an IPv4 address")
        } else {
            msg!("the address contains full-width or other non-ASCII characters")
        };
        refuse(Code::ADDRESS, reason, help)
    })
}

/// Checks the IPv4 address or DNS name of a load balancer.
pub(in crate::inventory) fn balancer(text: &str) -> Result<(), Refusal> {
    if text.eq_ignore_ascii_case(NoVip::WORD) {
        let help = msg!("For a cluster without a load balancer and without a VIP, write only `vip: none`.");
        return refuse(Code::NAME, msg!("`none` is not a host name"), help);
    }
    if text.contains('/') || text.matches(':').count() == 1 {
        let help =
            msg!("Write only the IPv4 address or DNS name. The load balancer must use the same ports as HAProxy.");
        return refuse(Code::ADDRESS, msg!("a port, a prefix length or a URL is not allowed"), help);
    }
    // The last label of a DNS name is never a number, so such a text is a mistyped address.
    let ends_with_number = text.rsplit('.').next().is_some_and(|label| label.parse::<u64>().is_ok());
    if ends_with_number || text.contains(':') { address(text).map(drop) } else { domain(text) }
}

/// Checks a name in DNS, as a certificate takes it.
pub(super) fn domain(text: &str) -> Result<(), Refusal> {
    let letters = |label: &str| label.chars().all(|c| c.is_ascii_alphanumeric() || c == '-');
    let label = |label: &str| (1..64).contains(&label.len()) && letters(label) && label.trim_matches('-') == label;
    if text.len() <= 253 && text.split('.').all(label) && text.parse::<Ipv4Addr>().is_err() {
        return Ok(());
    }
    let reason = msg!("a DNS name consists of letters, digits and `-`, with dots between its labels");
    refuse(Code::NAME, reason, msg!("Write the name that clients connect to, such as `db.example.com`."))
}
