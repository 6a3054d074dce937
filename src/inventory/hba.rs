//! Reads a rule of `postgresql.hba` and validates its syntax. `rules::hba` checks its method, its options and its effect.

use std::net::{IpAddr, Ipv6Addr};

use crate::cluster::hba::{Field, Network, fields};
use crate::cluster::{HbaRule, full_prefix};
use crate::message::{Message, msg};

/// Reads a rule. The error says what is wrong with it.
pub(super) fn parse(line: &str) -> Result<HbaRule, Message> {
    let fields = fields(line)?;
    for field in &fields {
        check_field(field)?;
    }
    let rule = HbaRule::parse(line)?;
    if rule.method.ends_with('\\') {
        return Err(msg!("the rule ends with a backslash, which would join it to the next rule"));
    }
    if let Some(address) = &rule.address {
        check_address(address)?;
    }
    Ok(rule)
}

fn check_field(field: &Field<'_>) -> Result<(), Message> {
    let mut unquoted = field.written.split('"').step_by(2).flat_map(str::chars);
    if let Some(bad) = unquoted.find(|c| !c.is_ascii() && (c.is_whitespace() || "“”，".contains(*c))) {
        let character = format!("{bad:?}");
        return Err(msg!("PostgreSQL reads {character} as part of a name; use an ASCII space, comma or double quote"));
    }
    for token in &field.tokens {
        if token.text.is_empty() {
            return Err(msg!("the rule contains an empty name"));
        }
        if !token.quoted && token.text.len() > 1 && token.text.starts_with('@') {
            let name = &token.text;
            return Err(msg!(
                "`{name}` includes a file, which is not supported; list the names, or write \"{name}\" if it is a name"
            ));
        }
    }
    Ok(())
}

fn check_address(written: &str) -> Result<(), Message> {
    if written.contains(',') {
        return Err(msg!("the address `{written}` is a list; write one rule for each address"));
    }
    let address = written.replace('"', "");
    let (first, mask) =
        address.split_once(['/', ' ']).map_or((address.as_str(), None), |(first, mask)| (first, Some(mask)));
    match (first.parse::<IpAddr>(), mask) {
        (Ok(ip), None) if ip.is_unspecified() => {
            Err(msg!("`{ip}` has no prefix length; write {ip}/0 for all addresses"))
        }
        (Ok(ip), None) => {
            let prefix = full_prefix(ip);
            Err(msg!("`{ip}` has no prefix length; write {ip}/{prefix} for a single address"))
        }
        (Ok(ip @ IpAddr::V4(_)), Some(_)) => check_network(&address, ip),
        (Ok(IpAddr::V6(_)), Some(mask)) => {
            let is_prefix = mask.parse::<u8>().is_ok_and(|prefix| prefix <= 128);
            let is_valid = if address.contains('/') { is_prefix } else { mask.parse::<Ipv6Addr>().is_ok() };
            if is_valid { Ok(()) } else { Err(msg!("`{address}` is not an IPv6 network, such as 2001:db8::/32")) }
        }
        (Err(_), None) if is_host_name(first) => Ok(()),
        (Err(_), _) => match first.strip_prefix('*').filter(|domain| domain.starts_with('.') && is_host_name(domain)) {
            Some(domain) => Err(msg!("`{address}` is not a host name; write {domain} for all hosts of the domain")),
            None => Err(msg!("`{address}` is not a network or a host name")),
        },
    }
}

/// Checks the mask and the host bits of an IPv6 rule. [`parse`] accepts both, because the rule has no effect in an IPv4 cluster.
pub(super) fn check_ipv6_network(rule: &HbaRule) -> Result<(), Message> {
    let address = rule.address.as_deref().unwrap_or_default().replace('"', "");
    match address.split(['/', ' ']).next().map(str::parse) {
        Some(Ok(ip @ IpAddr::V6(_))) => check_network(&address, ip),
        _ => Ok(()),
    }
}

fn check_network(address: &str, ip: IpAddr) -> Result<(), Message> {
    match Network::parse(address) {
        None if ip.is_ipv6() => Err(msg!("`{address}` is not an IPv6 network, such as 2001:db8::/32")),
        None => Err(msg!("`{address}` is not a network, such as 10.0.0.0/8 or 10.0.0.0 255.0.0.0")),
        Some(network) if network.start() != ip => Err(msg!(
            "`{address}` has host bits set; write {network} for the network, or {ip}/{prefix} for the host",
            prefix = full_prefix(ip)
        )),
        Some(_) => Ok(()),
    }
}

/// Returns whether a text is a host name, or a domain with a leading dot. A last label of digits is a mistyped address.
fn is_host_name(text: &str) -> bool {
    let name = text.strip_prefix('.').unwrap_or(text);
    let is_label = |label: &str| {
        (1..64).contains(&label.len()) && label.chars().all(|c| c.is_ascii_alphanumeric() || matches!(c, '-' | '_'))
    };
    name.split('.').all(is_label) && name.rsplit('.').next().is_some_and(|last| last.contains(char::is_alphabetic))
}
