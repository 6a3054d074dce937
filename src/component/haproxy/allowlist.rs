//! `haproxy.allow_from`: checks that the rendered file enforces it, and finds the clients that a change of it refuses.

use std::collections::BTreeSet;

use crate::cluster::Network;
use crate::component::Sensitive;
use crate::component::templates::TemplateError;

/// The keys of `haproxy.cfg` that hold the list, one for each client port.
pub(super) const KEYS: [&str; 2] = ["listen primary acl allowed_client", "listen replicas acl allowed_client"];

/// Returns the rendered `haproxy.cfg`, unless it comes from a custom template that ignores the list.
pub(super) fn enforced(text: String, allow_from: &[String]) -> Result<String, TemplateError> {
    let words: BTreeSet<&str> = text.split_whitespace().collect();
    if allow_from.iter().all(|network| words.contains(network.as_str())) {
        return Ok(text);
    }
    Err(TemplateError::Ignores { name: "haproxy/haproxy.cfg", key: "haproxy.allow_from", variable: "allow_from" })
}

/// Returns the clients that can connect with the `acl` lines `from`, but not with the lines `to`. No line means no restriction.
pub(super) fn sensitive(key: &str, from: &str, to: &str) -> Vec<Sensitive> {
    let [from, to]: [Vec<Network>; 2] = [from, to].map(|lines| lines.split_whitespace().filter_map(network).collect());
    if !KEYS.contains(&key) || to.is_empty() || allows_all(&to) {
        return Vec::new();
    }
    if from.is_empty() {
        return vec![Sensitive::Allowlist];
    }
    let lost = from.iter().filter(|old| !to.iter().any(|new| new.prefix <= old.prefix && new.contains(old.address)));
    let lost: Vec<String> = lost.map(ToString::to_string).collect();
    (!lost.is_empty()).then(|| Sensitive::NoLongerAllowed(lost.join(", "))).into_iter().collect()
}

/// Reads a word of an `acl` line, and clears its host bits.
fn network(word: &str) -> Option<Network> {
    let network: Network = word.parse().ok()?;
    Network::new(network.first(), network.prefix)
}

/// Returns whether a list admits every client. In HAProxy, `::/0` also matches IPv4 clients. `0.0.0.0/0` is enough only for an IPv4
/// cluster, and the list of an IPv6 cluster always contains `::1`, which the template puts in `allowed_client` for this purpose.
fn allows_all(list: &[Network]) -> bool {
    let only_ipv4 = list.iter().all(|network| network.address.is_ipv4());
    list.iter().any(|network| network.prefix == 0 && (only_ipv4 || network.address.is_ipv6()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_change_is_compared_per_address_family() {
        let change = |from: &str, to: &str| sensitive("listen primary acl allowed_client", from, to);
        assert!(change("", "0.0.0.0/0").is_empty());
        assert!(change("::1 10.0.0.0/8", "::1 ::/0").is_empty());
        assert!(change("::1 fd00:1::/64", "::1 fd00::/16").is_empty());
        assert!(matches!(change("", "::1 0.0.0.0/0").as_slice(), [Sensitive::Allowlist]));
        let lost = change("::1 fd00::/64 10.0.0.0/8", "::1 0.0.0.0/0");
        assert!(matches!(lost.as_slice(), [Sensitive::NoLongerAllowed(lost)] if lost == "fd00::/64"));
    }
}
