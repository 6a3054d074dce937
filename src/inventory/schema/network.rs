//! Validates addresses, networks and DNS names.

use std::fmt;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::str::FromStr;

use super::words::{Refusal, refuse};
use crate::cluster::Network;
use crate::inventory::diagnostic::Code;
use crate::inventory::syntax::write_this;
use crate::inventory::value::NoVip;
use crate::message::{Message, msg};

/// The address of a node or of the VIP, before names are resolved.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Host {
    /// An IP address.
    Address(IpAddr),
    /// A DNS name, as it is written.
    Name(String),
}

impl FromStr for Host {
    type Err = Message;

    fn from_str(text: &str) -> Result<Self, Message> {
        host(text).map_err(|refusal| refusal.reason)
    }
}

impl fmt::Display for Host {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Address(address) => write!(formatter, "{address}"),
            Self::Name(name) => formatter.write_str(name),
        }
    }
}

/// Reads an address, or a network with its prefix length. Returns it with an IPv6 address in its canonical spelling.
pub(super) fn network(text: &str) -> Result<String, Refusal> {
    let (written, suffix) = text.split_at(text.find('/').unwrap_or(text.len()));
    // HAProxy and pg_hba.conf also take a netmask.
    let mask = suffix.get(1..).and_then(|mask| mask.parse::<Ipv4Addr>().ok()).map(u32::from);
    let mask = mask.filter(|mask| mask.leading_ones() == mask.count_ones() && !written.contains(':'));
    let suffix = mask.map_or_else(|| suffix.to_owned(), |mask| format!("/{}", mask.leading_ones()));
    let canonical = literal(written).map_or_default(|address| format!("{address}{suffix}"));
    if canonical.is_empty() && has_port(text) {
        return refuse(
            Code::ADDRESS,
            msg!("a port or a URL is not allowed"),
            msg!("Write only the IP address or network."),
        );
    }
    let Ok(network) = canonical.parse::<Network>() else {
        let help = msg!("Write an address such as `192.168.13.10`, or a network such as `10.1.0.0/16`.");
        let help = match text {
            "all" | "any" | "*" => {
                msg!("To allow every address, write `{address}/0`.", address = Ipv4Addr::UNSPECIFIED)
            }
            _ if text.contains(':') => ipv6_help(),
            _ => help,
        };
        return refuse(Code::ADDRESS, msg!("expected an IP address or network"), help);
    };
    let first = Network { address: network.first(), ..network };
    if first != network {
        return refuse(Code::ADDRESS, msg!("the network address has host bits set"), write_this(&first.to_string()));
    }
    let (address, plain) = (network.address, network.address.to_canonical());
    if plain != address {
        let plain = Network { address: plain, prefix: network.prefix.saturating_sub(96) };
        return refuse(Code::ADDRESS, msg!("{address} is an IPv4-mapped address"), write_this(&plain.to_string()));
    }
    Ok(canonical)
}

/// Reads an IP address or a DNS name. A text that resembles an IP address is never a name, so it causes no lookup.
pub(super) fn host(text: &str) -> Result<Host, Refusal> {
    let name = text.strip_suffix('.').unwrap_or(text);
    let labels: Vec<&str> = name.split('.').collect();
    let is_number = |label: &&&str| label.bytes().all(|byte| byte.is_ascii_digit());
    // A top-level domain never begins with a digit.
    let resembles_address = labels.last().is_some_and(|last| last.starts_with(|c: char| c.is_ascii_digit()))
        || (labels.len() == 4 && labels.iter().filter(is_number).count() >= 3);
    if resembles_address || text.contains([':', '/']) || !text.is_ascii() {
        return address(text).map(Host::Address);
    }
    let help = msg!("Write an IP address or a DNS name, such as `192.168.13.45` or `db01.example.com`.");
    domain(name).map_err(|refusal| Refusal { code: Code::ADDRESS, help: Some(help), ..refusal })?;
    if name != text {
        return refuse(Code::ADDRESS, msg!("the DNS name ends with a dot"), write_this(name));
    }
    Ok(Host::Name(text.to_owned()))
}

/// Reads an IP address. An IPv6 address may be in brackets.
fn literal(text: &str) -> Option<IpAddr> {
    match text.strip_prefix('[').and_then(|rest| rest.strip_suffix(']')) {
        Some(inner) => inner.parse::<Ipv6Addr>().ok().map(IpAddr::V6),
        None => text.parse().ok(),
    }
}

fn ipv6_help() -> Message {
    msg!("Write an IPv6 address such as `2001:db8::45`. A prefix length is at most 128.")
}

/// Returns whether a text has the form `HOST:PORT` or `[ADDRESS]:PORT`, or is a URL.
pub(in crate::inventory) fn has_port(text: &str) -> bool {
    text.matches(':').count() == 1 || text.contains("]:") || text.contains("://")
}

/// Reads an IP address, or explains why the text is none.
fn address(text: &str) -> Result<IpAddr, Refusal> {
    if let Some(address) = literal(text) {
        return Ok(address);
    }
    let ipv4_help = msg!("Write four numbers from 0 to 255, such as `192.168.13.45`.");
    let (reason, help) = if !text.is_ascii() {
        (msg!("the address contains full-width or other non-ASCII characters"), ipv4_help)
    } else if has_port(text) {
        (msg!("a port or a URL is not allowed"), msg!("Write only the IP address or DNS name."))
    } else if text.contains(':') && text.contains('%') {
        let help = msg!("Write a global or unique local IPv6 address, without `%` and the interface name.");
        (msg!("an IPv6 zone ID is not allowed"), help)
    } else if text.contains(':') {
        (msg!("expected an IPv6 address"), ipv6_help())
    } else if text.contains('/') {
        let help = msg!("Write an address with a prefix length of at most 32, such as `192.168.13.48/24`.");
        (msg!("expected an IPv4 address"), help)
    } else {
        (msg!("expected an IPv4 address"), ipv4_help)
    };
    refuse(Code::ADDRESS, reason, help)
}

/// Returns the hint that lists the three kinds of entry address.
pub(in crate::inventory) fn entry_choices() -> Message {
    msg!(
        "Write `vip: ADDRESS`. For a cluster without a VIP, write `balancer: HOST` for your own load balancer, or `vip: none` if clients list all proxies."
    )
}

/// Returns the hint for a `balancer` that is meant to be off.
pub(in crate::inventory) fn without_balancer() -> Message {
    msg!("For a cluster without a load balancer and without a VIP, write only `vip: none`.")
}

/// Reads the IP address or DNS name of a load balancer. Returns an address in its canonical spelling, without brackets.
pub(in crate::inventory) fn balancer(text: &str) -> Result<String, Refusal> {
    if text.eq_ignore_ascii_case(NoVip::WORD) {
        return refuse(Code::NAME, msg!("`none` is not a host name"), without_balancer());
    }
    if text.contains('/') || has_port(text) {
        let help = msg!("Write only the IP address or DNS name. The load balancer must use the same ports as HAProxy.");
        return refuse(Code::ADDRESS, msg!("a port, a prefix length or a URL is not allowed"), help);
    }
    // The last label of a DNS name is never a number, so such a text is a mistyped address.
    let ends_with_number = text.rsplit('.').next().is_some_and(|label| label.parse::<u64>().is_ok());
    if ends_with_number || text.contains(':') {
        address(text).map(|address| address.to_string())
    } else {
        domain(text).map(|()| text.to_owned())
    }
}

/// Checks a name in DNS, as a certificate takes it.
pub(super) fn domain(text: &str) -> Result<(), Refusal> {
    let letters = |label: &str| label.chars().all(|c| c.is_ascii_alphanumeric() || c == '-');
    let label = |label: &str| (1..64).contains(&label.len()) && letters(label) && label.trim_matches('-') == label;
    if text.len() <= 253 && text.split('.').all(label) && text.parse::<Ipv4Addr>().is_err() {
        return Ok(());
    }
    if has_port(text) {
        return refuse(Code::NAME, msg!("a port or a URL is not allowed"), msg!("Write only the DNS name."));
    }
    let reason = msg!("a DNS name consists of letters, digits and `-`, with dots between its labels");
    refuse(Code::NAME, reason, msg!("Write the name that clients connect to, such as `db.example.com`."))
}
