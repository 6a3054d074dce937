//! The keys that hosts show to anybody who asks, for a look before the first login.

use std::collections::BTreeMap;
use std::fmt::Display;
use std::str::FromStr;

use base64::Engine as _;
use base64::engine::general_purpose::{STANDARD, STANDARD_NO_PAD};
use sha2::{Digest as _, Sha256};
use tokio::process::Command;

/// The key of a host, as it is written in `known_hosts` and in the inventory: `ssh-ed25519 AAAA…`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HostKey(String);

impl HostKey {
    /// Returns the key as it is written.
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// Returns its kind, as the names of the host's files have it: `ed25519` or `ecdsa`.
    pub fn kind(&self) -> &'static str {
        if self.0.starts_with("ssh-ed25519 ") { "ed25519" } else { "ecdsa" }
    }

    /// Returns what `ssh-keygen -l` shows of it: `SHA256:…`.
    pub fn fingerprint(&self) -> Option<String> {
        let key = STANDARD.decode(self.0.split(' ').nth(1)?).ok()?;
        Some(format!("SHA256:{}", STANDARD_NO_PAD.encode(Sha256::digest(key))))
    }
}

/// Asks all hosts at once for their keys, but those that the user's ssh knows already. One that does not answer within 3 seconds, or is behind
/// a jump host, is not among them. A host is an IP address or a DNS name.
pub async fn unknown_keys<H: Display + FromStr + Ord>(addresses: impl IntoIterator<Item = H>) -> BTreeMap<H, HostKey> {
    let mut unknown = Vec::new();
    for address in addresses {
        let found = Command::new("ssh-keygen").args(["-F", &address.to_string()]).output().await;
        if !found.is_ok_and(|found| found.status.success()) {
            unknown.push(address.to_string());
        }
    }
    if unknown.is_empty() {
        return BTreeMap::new();
    }
    let mut command = Command::new("ssh-keyscan");
    command.args(["-T", "3", "-t", "ed25519,ecdsa"]).args(unknown).kill_on_drop(true);
    let output = command.output().await;
    output.map_or_else(|_| BTreeMap::new(), |output| read(&String::from_utf8_lossy(&output.stdout)))
}

/// Reads lines of `known_hosts`. Of two keys it takes the one that ssh prefers; hosts in FIPS mode have none of its kind.
fn read<H: FromStr + Ord>(lines: &str) -> BTreeMap<H, HostKey> {
    let line = |line: &str| {
        let (address, key) = line.split_once(' ')?;
        Some((address.parse().ok()?, HostKey(key.trim().to_owned())))
    };
    let mut keys: Vec<(H, HostKey)> = lines.lines().filter(|line| !line.starts_with('#')).filter_map(line).collect();
    keys.sort_by_key(|(_, key)| key.kind() == "ed25519");
    keys.into_iter().collect()
}

#[cfg(test)]
mod tests {
    use std::net::{IpAddr, Ipv4Addr};

    use super::*;

    #[test]
    fn a_host_may_be_an_ipv6_address_or_a_dns_name() {
        let lines = "# fd00::1:22 SSH-2.0-OpenSSH\nfd00::1 ssh-ed25519 AAAA\ndb01.example ssh-ed25519 BBBB\n";
        assert_eq!(read::<IpAddr>(lines).into_keys().collect::<Vec<_>>(), ["fd00::1".parse::<IpAddr>().unwrap()]);
        assert_eq!(read::<String>(lines).into_keys().collect::<Vec<_>>(), ["db01.example", "fd00::1"]);
    }

    #[test]
    fn a_key_has_the_fingerprint_that_ssh_shows() {
        let key = "AAAAC3NzaC1lZDI1NTE5AAAAIOMqqnkVzrm0SdG6UOoqKLsabgH5C9okWi0dh2l9GKJl";
        let other = "192.0.2.1 ecdsa-sha2-nistp256 AAAA";
        let lines = format!("# 192.0.2.1:22 SSH-2.0-OpenSSH\n192.0.2.1 ssh-ed25519 {key}\n{other}\nnowhere x\n");
        let keys = read::<Ipv4Addr>(&lines);
        let key = &keys[&Ipv4Addr::new(192, 0, 2, 1)];
        assert!(keys.len() == 1 && key.as_str().starts_with("ssh-ed25519 AAAA"));
        assert_eq!(key.fingerprint().unwrap(), "SHA256:+DiY3wvvV6TuJJhbpZisF/zLDA0zPMSvHdkr4UvCOqU");
    }
}
