//! Rules of `pg_hba.conf`: their syntax, the cluster's complete list, and what a list means for a connection.

mod changes;
mod matching;
mod review;
mod tokens;

use std::fmt;
use std::net::IpAddr;

pub use changes::{AccessLoss, access_losses};
pub use matching::{Name, Network};
pub use review::{Fault, Problem, review};
pub use tokens::{Field, Token, fields, normalized};

use super::{Cluster, Node, NodeRole, POOLER_ROLE, PROBE_ROLE, REPLICATION_ROLE, REWIND_ROLE, SUPERUSER, Tls};
use crate::message::{Message, msg};

/// The roles that the nodes use to connect to each other.
const OWN_ROLES: [&str; 3] = [REPLICATION_ROLE, REWIND_ROLE, PROBE_ROLE];

/// One rule of `pg_hba.conf`. Each field is kept as it is written, with its quotes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HbaRule {
    /// `host`, `hostssl`, `hostnossl` or `local`.
    pub kind: String,
    /// The databases, or `all`.
    pub database: String,
    /// The roles, or `all`.
    pub user: String,
    /// A network (`192.168.13.0/24`, or an address and a netmask), a host name or a keyword. `local` rules have none.
    pub address: Option<String>,
    /// The authentication method, followed by its options.
    pub method: String,
}

impl HbaRule {
    /// Splits a line into the fields of a rule, and drops its comment. The values are not validated.
    ///
    /// # Errors
    /// The reason why the line is not a rule.
    pub fn parse(line: &str) -> Result<Self, Message> {
        let mut fields = fields(line)?.into_iter().map(|field| field.written).peekable();
        let kind = fields.next().ok_or_else(|| msg!("the connection type is missing"))?;
        if !matches!(kind, "local" | "host" | "hostssl" | "hostnossl") {
            return Err(msg!("the connection type must be host, hostssl, hostnossl or local, not `{kind}`"));
        }
        let database = fields.next().ok_or_else(|| msg!("the database field is missing"))?;
        let user = fields.next().ok_or_else(|| msg!("the user field is missing"))?;
        let mut address = None;
        if kind != "local" {
            let first = fields.next().ok_or_else(|| msg!("the address field is missing"))?;
            let mask = fields.next_if(|next| next.parse::<IpAddr>().is_ok());
            address = Some(mask.map_or_else(|| first.to_owned(), |mask| format!("{first} {mask}")));
        }
        let method = fields.collect::<Vec<_>>().join(" ");
        if method.is_empty() {
            let is_network = address.as_ref().is_none_or(|address| address.contains(['/', '.', ':']));
            return Err(if is_network {
                msg!("the authentication method is missing")
            } else {
                msg!("the address or the authentication method is missing")
            });
        }
        Ok(Self { kind: kind.to_owned(), database: database.to_owned(), user: user.to_owned(), address, method })
    }

    /// Returns the authentication method without its options.
    pub fn method_name(&self) -> &str {
        self.method.split(' ').next().unwrap_or_default().trim_matches('"')
    }

    /// Returns whether the rule rejects the connections that it matches.
    pub fn rejects(&self) -> bool {
        self.method_name() == "reject"
    }

    /// Returns the options after the method. An unquoted comma separates two options.
    pub fn options(&self) -> Vec<String> {
        let options = fields(&self.method).unwrap_or_default().into_iter().skip(1);
        options.flat_map(|field| field.tokens).map(|token| token.text).collect()
    }

    /// Returns the entries of the database field.
    pub fn databases(&self) -> Vec<Name> {
        tokens::of_field(&self.database).into_iter().map(Name::database).collect()
    }

    /// Returns the entries of the user field.
    pub fn roles(&self) -> Vec<Name> {
        tokens::of_field(&self.user).into_iter().map(Name::role).collect()
    }

    /// Returns whether the rule accepts connections over the network.
    fn opens_network(&self) -> bool {
        self.address.is_some() && !self.rejects()
    }

    /// Returns whether the user field has the superuser's name.
    fn names_superuser(&self) -> bool {
        self.roles().contains(&Name::Exact(SUPERUSER.to_owned()))
    }

    /// Returns whether PostgreSQL may accept the superuser over the network by this rule, although the rule does not name it.
    pub fn implies_superuser(&self) -> bool {
        let has_wildcard = self.roles().iter().any(|role| !matches!(role, Name::Exact(_)));
        self.opens_network() && has_wildcard && !self.names_superuser()
    }

    /// Returns whether the rule is only for accepting connections without TLS.
    fn accepts_only_plain_text(&self) -> bool {
        self.kind == "hostnossl" && !self.rejects()
    }

    /// Returns the rule as a line of the file, with aligned columns.
    pub fn line(&self) -> String {
        let Self { kind, database, user, address, method } = self;
        format!("{kind:<7} {database:<11} {user:<13} {:<18} {method}", address.as_deref().unwrap_or_default())
    }
}

impl fmt::Display for HbaRule {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&normalized(&self.line()))
    }
}

impl Cluster {
    /// Returns all rules of `pg_hba.conf` in order, for the TLS mode that is in effect.
    pub fn hba_rules(&self, tls: Tls) -> Vec<HbaRule> {
        let (mut rules, first) = (self.stated_hba_rules(tls), self.own_hba_rules().len());
        if self.enforces(tls) {
            rules.retain(|rule| !rule.accepts_only_plain_text());
        }
        if self.postgresql.hba.iter().any(HbaRule::implies_superuser) {
            let of_superuser = superuser_rules(rules.iter().skip(first));
            rules.splice(first..first, of_superuser);
        }
        rules
    }

    /// Returns whether clients must use TLS now. PostgreSQL does not encrypt yet while a cluster is being converted.
    pub fn enforces(&self, tls: Tls) -> bool {
        tls == Tls::Require && !self.transition.etcd_accepts_both
    }

    /// Returns the rules of the inventory between the built-in ones. The rules for Patroni, replication and `verify` come first, so that
    /// the inventory cannot lock the cluster out. The defaults come last, so that the inventory can override them.
    fn stated_hba_rules(&self, tls: Tls) -> Vec<HbaRule> {
        let mut rules = self.own_hba_rules();
        let method = self.postgresql.password_method();
        rules.extend(self.postgresql.hba.iter().map(|rule| match rule.method.strip_prefix("scram-sha-256") {
            Some(options) => HbaRule { method: format!("{method}{options}"), ..rule.clone() },
            None => rule.clone(),
        }));
        // The superuser connects through the socket, unless a rule of the inventory opens the network to it.
        let everywhere = if self.is_ipv6() { "::/0" } else { "0.0.0.0/0" };
        rules.push(rule("host", "all", SUPERUSER, Some(everywhere), "reject"));
        rules.push(rule("local", "all", "all", None, method));
        // Clients of HAProxy have the address of a proxy.
        let nodes = self.connecting_nodes().map(|(_, network)| network).chain(self.leader_vip_network());
        let direct = self.postgresql.direct_from.iter().filter_map(|text| Network::parse(text));
        let networks = nodes.chain(direct.map(|network| network.to_string()));
        rules.extend(networks.map(|network| rule("host", "all", "all", Some(&network), method)));
        if self.enforces(tls) {
            for rule in rules.iter_mut().filter(|rule| rule.kind == "host" && !rule.rejects()) {
                "hostssl".clone_into(&mut rule.kind);
            }
        }
        rules
    }

    /// Returns the rules that reject every client, while the cluster's own roles keep their logins.
    pub fn closing_hba_lines(&self, tls: Tls) -> Vec<String> {
        let mut rules = self.hba_rules(tls);
        rules.truncate(self.own_hba_rules().len());
        rules.extend([rule("local", "all", "all", None, "reject"), rule("host", "all", "all", Some("all"), "reject")]);
        rules.iter().map(|rule| format!("{} {}", rule.line(), super::Standing::CLOSING_MARK)).collect()
    }

    /// Returns the rules that come before those of the inventory.
    fn own_hba_rules(&self) -> Vec<HbaRule> {
        let mut rules = vec![
            rule("local", "all", SUPERUSER, None, "peer"),
            // Patroni reads the local timeline through this login. A server that has missed a new password must still be rewound.
            rule("local", "replication", REPLICATION_ROLE, None, "peer map=quorate"),
        ];
        rules.extend(
            self.has_postgres_exporter().then(|| rule("local", "postgres", super::EXPORTER_ROLE, None, "peer")),
        );
        // A client of HAProxy has the address of a node, but not the certificate of one.
        let certified = self.own_roles_are_certified();
        let (kind, method) =
            if certified { ("hostssl", "scram-sha-256 clientcert=verify-ca") } else { ("host", "scram-sha-256") };
        // Standbys connect to the database `postgres` to synchronize logical slots.
        let replicated = if certified { "replication,postgres" } else { "replication" };
        for (node, network) in self.connecting_nodes() {
            if node.has_role(NodeRole::Database) {
                rules.push(rule(kind, replicated, REPLICATION_ROLE, Some(&network), method));
            }
            // `status` logs in as this role through HAProxy.
            rules.push(rule(kind, "postgres", REWIND_ROLE, Some(&network), method));
            // PgBouncer has no client certificate, because it would present it for every client. `verify` writes through PgBouncer.
            let probe_method = if node.has_pooler { "scram-sha-256" } else { method };
            rules.push(rule(kind, "postgres", PROBE_ROLE, Some(&network), probe_method));
            if node.has_pooler {
                rules.push(rule(kind, "postgres", POOLER_ROLE, Some(&network), "scram-sha-256"));
            }
        }
        rules.extend(self.leader_vip_network().map(|vip| rule(kind, "postgres", PROBE_ROLE, Some(&vip), method)));
        // For that VIP, PostgreSQL listens on all addresses. A rule for `all` must not open the loopback address too.
        let loopback = if self.is_ipv6() { "::1/128" } else { "127.0.0.0/8" };
        rules.extend(self.leader_vip().map(|_| rule("host", "all,replication", "all", Some(loopback), "reject")));
        if self.has_pooler() {
            rules.push(rule("host", "all", POOLER_ROLE, Some("all"), "reject"));
        }
        if certified {
            // No later rule may accept these roles without a certificate.
            rules.push(rule("host", "all,replication", &OWN_ROLES.join(","), Some("all"), "reject"));
        }
        rules
    }

    /// Returns the VIP that follows the leader, as a network. It can be the source of the leader's own connections to it.
    fn leader_vip_network(&self) -> Option<String> {
        self.leader_vip().map(|vip| super::Network::host(vip.address).to_string())
    }

    /// Returns the nodes that connect to PostgreSQL, each with its address as a network: the database nodes and the proxies of both sites.
    fn connecting_nodes(&self) -> impl Iterator<Item = (&Node, String)> {
        let connects = |node: &&Node| node.has_role(NodeRole::Database) || node.has_role(NodeRole::Proxy);
        self.nodes
            .iter()
            .chain(self.remote_nodes())
            .filter(connects)
            .map(|node| (node, super::Network::host(node.address).to_string()))
    }
}

/// Returns the rules that decide all network logins of the superuser. `pg_hba.conf` cannot exclude a role from `all`, so they come first.
fn superuser_rules<'a>(rules: impl Iterator<Item = &'a HbaRule>) -> Vec<HbaRule> {
    let applies = |rule: &&HbaRule| rule.names_superuser() || (rule.rejects() && rule.roles().contains(&Name::All));
    let network = rules.filter(|rule| rule.address.is_some()).filter(applies);
    let mut own: Vec<HbaRule> = network.map(|rule| HbaRule { user: SUPERUSER.to_owned(), ..rule.clone() }).collect();
    while own.pop_if(|last| last.rejects()).is_some() {}
    own.push(rule("host", "all", SUPERUSER, Some("all"), "reject"));
    own
}

fn rule(kind: &str, database: &str, user: &str, address: Option<&str>, method: &str) -> HbaRule {
    let [kind, database, user, method] = [kind, database, user, method].map(str::to_owned);
    HbaRule { kind, database, user, address: address.map(str::to_owned), method }
}
