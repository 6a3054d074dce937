//! The inventory that `quorate init` writes.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;

use crate::cluster::{ClusterName, NodeName};

/// How the hosts are reached; what is left out is ssh's own choice.
#[derive(Debug, Clone, Default)]
pub struct Login<'a> {
    /// The login name.
    pub user: Option<&'a str>,
    /// The private key file.
    pub key: Option<&'a str>,
    /// The hosts' own keys, as far as they are pinned.
    pub host_keys: BTreeMap<Ipv4Addr, String>,
}

impl Login<'_> {
    /// Returns the lines of `ssh:`, as a comment if nothing was chosen.
    fn lines(&self) -> String {
        if self.user.is_none() && self.key.is_none() {
            return "# ssh:\n#   user: deploy\n#   key: ~/.ssh/id_ed25519\n".to_owned();
        }
        // Between single quotes YAML reads everything as it is but the quote itself.
        let line = |(key, value): (&str, &str)| format!("  {key}: '{}'\n", value.replace('\'', "''"));
        let chosen = [self.user.map(|user| ("user", user)), self.key.map(|key| ("key", key))];
        std::iter::once("ssh:\n".to_owned()).chain(chosen.into_iter().flatten().map(line)).collect()
    }
}

/// A commented starter; what it leaves out has defaults. It is a valid inventory as long as the nodes, the VIP and the login are.
pub fn starter(cluster: &ClusterName, nodes: &[(NodeName, Ipv4Addr)], vip: Ipv4Addr, login: &Login<'_>) -> String {
    let nodes = nodes.iter().map(|(name, address)| {
        let key = login.host_keys.get(address).map(|key| format!("    ssh: {{ host_key: \"{key}\" }}\n"));
        format!("  - name: {name}\n    address: {address}\n{}", key.unwrap_or_default())
    });
    include_str!("starter.yml")
        .replace("{nodes}", &nodes.collect::<String>())
        .replace("{cluster}", cluster.as_str())
        .replace("{vip}", &vip.to_string())
        .replace("{login}", &login.lines())
}
