//! The inventory that `quorate init` writes.

use std::collections::{BTreeMap, BTreeSet};

use super::schema::{self, Host};
use super::value::{NoBackups, NoVip};
use crate::cluster::{ClusterName, EntryAddress, NodeName, NodeRole};
use crate::message::Message;

/// How the hosts are reached; what is left out is ssh's own choice.
#[derive(Debug, Clone, Default)]
pub struct Login<'a> {
    /// The login name.
    pub user: Option<&'a str>,
    /// The private key file.
    pub key: Option<&'a str>,
    /// The hosts' own keys, as far as they are pinned.
    pub host_keys: BTreeMap<NodeName, String>,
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

/// The hosts of a new cluster, grouped by their purpose.
#[derive(Debug, Clone, Default)]
pub struct Hosts {
    /// The database nodes. They also run etcd and HAProxy, unless there are dedicated hosts for those.
    pub database: Vec<(NodeName, Host)>,
    /// Hosts that run only etcd, in addition to the database nodes.
    pub witnesses: Vec<(NodeName, Host)>,
    /// Hosts that run only etcd, instead of the database nodes.
    pub voters: Vec<(NodeName, Host)>,
    /// Hosts that run only HAProxy and keepalived, instead of the database nodes.
    pub proxies: Vec<(NodeName, Host)>,
    /// Whether the hosts that run HAProxy also run PgBouncer.
    pub have_pooler: bool,
}

impl Hosts {
    /// Returns all hosts in the order of the inventory.
    pub fn all(&self) -> impl Iterator<Item = &(NodeName, Host)> {
        self.database.iter().chain(&self.witnesses).chain(&self.voters).chain(&self.proxies)
    }

    /// Returns how many database nodes run etcd. Where all of them would be an invalid number, the first three or five do.
    fn database_voters(&self) -> usize {
        match self.database.len() {
            _ if !self.voters.is_empty() => 0,
            count if !self.witnesses.is_empty() => count,
            4 => 3,
            count => count.min(5),
        }
    }

    /// Returns the roles of each host, in the order of [`Self::all`].
    fn roles(&self, has_vip: bool) -> Vec<BTreeSet<NodeRole>> {
        let proxy = || [NodeRole::Proxy].into_iter().chain(has_vip.then_some(NodeRole::VipCandidate));
        let database = (0..self.database.len()).map(|index| {
            let voter = (index < self.database_voters()).then_some(NodeRole::Voter);
            voter.into_iter().chain([NodeRole::Database]).chain(proxy().filter(|_| self.proxies.is_empty())).collect()
        });
        let voters = self.witnesses.iter().chain(&self.voters).map(|_| BTreeSet::from([NodeRole::Voter]));
        database.chain(voters).chain(self.proxies.iter().map(|_| proxy().collect())).collect()
    }
}

/// Reads the IP address or DNS name of a load balancer.
///
/// # Errors
/// The reason why the text is neither.
pub fn balancer_host(text: &str) -> Result<String, Message> {
    schema::balancer(text).map_err(|refusal| refusal.reason)
}

/// Quotes an IPv6 address. Some YAML readers take its colons for a mapping or a number.
fn scalar(host: &str) -> String {
    if host.contains(':') { format!("\"{host}\"") } else { host.to_owned() }
}

/// A commented starter; what it leaves out has defaults. It is a valid inventory as long as the hosts, the entry address and the login are.
/// A VIP that has a name is written as that name.
pub fn starter(cluster: &ClusterName, hosts: &Hosts, entry: &EntryAddress, login: &Login<'_>) -> String {
    let has_vip = matches!(entry, EntryAddress::Vip(_));
    let roles = hosts.roles(has_vip);
    let are_default = roles.iter().all(|roles| *roles == NodeRole::defaults(has_vip));
    let nodes = hosts.all().zip(&roles).map(|((name, address), roles)| {
        let roles: Vec<&str> = roles.iter().map(|role| role.as_str()).collect();
        let roles = if are_default { String::new() } else { format!("    roles: [{}]\n", roles.join(", ")) };
        let key = login.host_keys.get(name).map(|key| format!("    ssh: {{ host_key: \"{key}\" }}\n"));
        let address = scalar(&address.to_string());
        format!("  - name: {name}\n    address: {address}\n{roles}{}", key.unwrap_or_default())
    });
    let (template, value) = match entry {
        EntryAddress::Vip(vip) => {
            (include_str!("starter/vip.yml"), vip.name.clone().unwrap_or_else(|| vip.address.to_string()))
        }
        EntryAddress::Balancer(host) => (include_str!("starter/balancer.yml"), host.clone()),
        EntryAddress::Proxies => (include_str!("starter/no_vip.yml"), NoVip::WORD.to_owned()),
    };
    let vrrp = if has_vip { include_str!("starter/vrrp.yml") } else { "" };
    [include_str!("starter.yml"), vrrp]
        .concat()
        .replace("{nodes}", &nodes.collect::<String>())
        .replace("{pgbouncer}", if hosts.have_pooler { "pgbouncer: on" } else { "# pgbouncer: on" })
        .replace("{cluster}", cluster.as_str())
        .replace("{entry}", &template.replace("{value}", &scalar(&value)))
        .replace("{login}", &login.lines())
}

/// Returns the end of a starter: the section `backup` for a repository or for `none`, and otherwise an example.
pub fn starter_backups(repository: Option<&str>) -> String {
    let value = match repository {
        None => "# backup:\n#   repository: /mnt/backup".to_owned(),
        Some(text) if text.eq_ignore_ascii_case(NoBackups::WORD) => format!("backup: {}", NoBackups::WORD),
        Some(text) => format!("backup:\n  repository: '{}'", text.replace('\'', "''")),
    };
    format!("{}{value}\n", include_str!("starter/backup.yml"))
}
