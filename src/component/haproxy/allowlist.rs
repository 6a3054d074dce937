//! `haproxy.allow_from`: checks that the rendered file enforces it, and finds the clients that a change of it refuses.

use std::collections::BTreeSet;

use crate::cluster::hba::Network;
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
    let [from, to]: [Vec<Network>; 2] =
        [from, to].map(|lines| lines.split_whitespace().filter_map(Network::parse).collect());
    if !KEYS.contains(&key) || to.is_empty() || to.contains(&Network::ALL) {
        return Vec::new();
    }
    if from.is_empty() {
        return vec![Sensitive::Allowlist];
    }
    let lost = from.iter().filter(|old| !to.iter().any(|new| new.includes(**old)));
    let lost: Vec<String> = lost.map(ToString::to_string).collect();
    (!lost.is_empty()).then(|| Sensitive::NoLongerAllowed(lost.join(", "))).into_iter().collect()
}
