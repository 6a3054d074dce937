//! Who comes to the cluster, and where: the VIP, and the ports that are not for clients.

use std::net::Ipv4Addr;

use super::Word;
use super::kind::{Kind, choice, keys, optional, required};
use super::words::{Refusal, refuse};
use crate::cluster::{Firewall, FirewallMode, Vip, netmask};
use crate::inventory::diagnostic::Code;

keys!(Vip {
    address: required(
        Kind::Text(Word::Address),
        "192.168.13.48",
        "The address. It may include the prefix length: `192.168.13.48/24`."
    ),
    name: optional(
        Kind::Text(Word::Domain),
        "(none)",
        "db.example.com",
        "Its name in your DNS. PostgreSQL's certificates have it too, so clients can check the server by it.",
    ),
    prefix: optional(
        Kind::Integer(8, 32),
        "(that of the interface)",
        "24",
        "The prefix length of its subnet. If it is given, all nodes must lie in that subnet.",
    ),
    interface: optional(
        Kind::Text(Word::Interface),
        "(the one that routes to the VIP)",
        "ens192",
        "The interface that carries the VIP on every node.",
    ),
});

keys!(Firewall {
    mode: optional(
        choice!(FirewallMode),
        "manage",
        "close",
        "`manage`: a firewalld or ufw that runs on a host is told to let in what the cluster needs, the other nodes to each other and clients to HAProxy. `close`: that; and where no firewalld runs, rules in nftables keep everybody but the nodes and `allow_from` away from the ports that are not for clients. `leave`: nothing; you see to it.",
    ),
    allow_from: optional(
        Kind::List(&Kind::Text(Word::Network)),
        "[]",
        "[192.168.13.10, 10.1.0.0/16]",
        "Who else may connect to the ports of etcd, Patroni and PostgreSQL on the nodes: your monitoring, for instance. Clients of HAProxy need no entry.",
    ),
});

/// Checks an address, or a network with its prefix length.
pub(super) fn network(text: &str) -> Result<(), Refusal> {
    let help = "write an address such as 192.168.13.10, or a network such as 10.1.0.0/16";
    let (address, prefix) = match text.split_once('/') {
        Some((address, prefix)) => (address, prefix.parse::<u8>().ok().filter(|prefix| *prefix <= 32)),
        None => (text, Some(32)),
    };
    let Some((address, prefix)) = address.parse::<Ipv4Addr>().ok().zip(prefix) else {
        return refuse(Code::ADDRESS, "it is neither".to_owned(), help);
    };
    let first = Ipv4Addr::from(u32::from(address) & netmask(prefix));
    if first == address {
        return Ok(());
    }
    refuse(Code::ADDRESS, "it has bits behind its prefix".to_owned(), &format!("write {first}/{prefix}"))
}

/// Reads an IPv4 address.
pub(super) fn address(text: &str) -> Result<Ipv4Addr, Refusal> {
    text.parse::<Ipv4Addr>().or_else(|_| {
        let name = text.starts_with(|c: char| c.is_ascii_alphabetic()) && !text.contains(':');
        let help = if text.contains('/') {
            "write an address with a prefix length of at most 32, such as 192.168.13.48/24"
        } else if text.contains(':') {
            "IPv6 is not supported; write an IPv4 address, such as 192.168.13.45"
        } else if name {
            "names are not resolved; write the address here, and a name that only ssh shall use under `ssh: {host: …}`"
        } else {
            "write four numbers from 0 to 255, such as 192.168.13.45"
        };
        let reason = if name {
            "host names are not supported here"
        } else if text.is_ascii() {
            "it is not four numbers from 0 to 255"
        } else {
            "it has full-width or other non-ASCII characters"
        };
        refuse(Code::ADDRESS, reason.to_owned(), help)
    })
}

/// Checks a name in DNS, as a certificate takes it.
pub(super) fn domain(text: &str) -> Result<(), Refusal> {
    let letters = |label: &str| label.chars().all(|c| c.is_ascii_alphanumeric() || c == '-');
    let label = |label: &str| (1..64).contains(&label.len()) && letters(label) && label.trim_matches('-') == label;
    if text.len() <= 253 && text.split('.').all(label) && text.parse::<Ipv4Addr>().is_err() {
        return Ok(());
    }
    let reason = "it is not words of letters, digits and '-' with dots between them".to_owned();
    refuse(Code::NAME, reason, "write it as clients do, such as db.example.com")
}
