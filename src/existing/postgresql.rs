//! A running server, as `src/observe/existing/server.sql` reports it, and what of it the inventory keeps.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::path::Path;

use serde::Deserialize;

use super::{Existing, ExistingHost, is_listed};
use crate::cluster::hba::{Name, Network};
use crate::cluster::{Catalog, Durability, HbaRule, REPLICATION_ROLE, REWIND_ROLE, SUPERUSER, Secret};
use crate::health::{Verifier, plain};

/// The parameters that Patroni or quorate sets from other keys. The findings describe those that clients notice.
const MANAGED: &str = "cluster_name config_file data_directory external_pid_file hba_file ident_file hot_standby listen_addresses port \
    primary_conninfo primary_slot_name recovery_target* stats_temp_directory unix_socket_directories wal_log_hints password_encryption \
    lc_messages";

/// The parameters that keep their running value even if no file sets it. quorate's defaults would need a restart or change query plans.
const PINNED: &str = "max_connections shared_buffers max_wal_senders max_replication_slots logging_collector work_mem \
    maintenance_work_mem effective_cache_size";

/// The rule that rejects all further clients without TLS.
const NO_PLAIN_TEXT: &str = "hostnossl all all all reject";

/// The PostgreSQL of one host.
#[derive(Clone, Default, Deserialize)]
#[serde(default)]
pub struct OldPostgresql {
    /// Whether it accepts writes.
    pub is_primary: bool,
    /// Its data directory.
    pub data_dir: String,
    /// The path of `postgresql.conf`.
    pub config_file: String,
    /// The path of `pg_hba.conf`.
    pub hba_file: String,
    /// The path of `pg_ident.conf`.
    pub ident_file: String,
    /// Its major version.
    pub major: u16,
    /// Its port.
    pub port: u16,
    /// Its system identifier.
    pub identifier: String,
    /// The directory of its programs.
    pub bin_dir: String,
    /// The target of `pg_wal`, if that is a symbolic link.
    pub wal_link: Option<String>,
    /// Whether it is a standby that receives WAL.
    pub is_streaming: bool,
    /// The parameters in its files and on its command line. They may hold secrets.
    pub configured: BTreeMap<String, String>,
    /// The running values of all parameters. They may hold secrets.
    pub running: BTreeMap<String, String>,
    /// The parameters that wait for a restart.
    pub pending_restart: Vec<String>,
    /// The configuration files that have an error, so that the server does not run with their content.
    pub invalid_files: BTreeSet<String>,
    /// The rules of `pg_hba.conf`. Their options may hold secrets.
    pub rules: Vec<String>,
    /// The names of the maps in `pg_ident.conf` that a rule uses.
    pub maps: BTreeSet<String>,
    /// Its permanent replication slots.
    pub slots: Vec<OldSlot>,
    /// The addresses of its physical replication clients.
    pub standbys: BTreeSet<IpAddr>,
    /// The stored passwords of the roles that have the name of one of quorate's own.
    pub verifiers: BTreeMap<String, String>,
    /// Its catalog, on the primary.
    #[serde(skip)]
    pub catalog: Option<Catalog>,
}

/// A replication slot.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
#[serde(default)]
pub struct OldSlot {
    /// Its name.
    pub name: String,
    /// The database of a logical slot.
    pub database: Option<String>,
    /// The output plugin of a logical slot.
    pub plugin: Option<String>,
}

/// The rules of an old `pg_hba.conf`, by what becomes of them.
#[derive(Default)]
pub struct OldRules {
    /// The rules that the inventory must have.
    pub kept: Vec<String>,
    /// The rules for clients on an address that PostgreSQL will no longer listen on.
    pub unreachable: Vec<String>,
    /// The rules that quorate's own replace, or that match no client now either.
    pub replaced: Vec<String>,
}

/// Returns whether a parameter stores WAL in an archive, or fetches it from there.
pub fn is_archiving_parameter(name: &str) -> bool {
    is_listed(
        "archive_mode archive_command archive_library archive_cleanup_command restore_command recovery_end_command",
        name,
    )
}

impl OldPostgresql {
    /// Returns the running value of a parameter.
    pub fn setting(&self, name: &str) -> &str {
        self.running.get(name).map_or("", String::as_str)
    }

    /// Returns whether a role has this password, as far as that can be told. An MD5 hash is compared on the host.
    pub fn may_have_password(&self, role: &str, password: &Secret) -> bool {
        self.verifiers
            .get(role)
            .is_none_or(|stored| stored.starts_with("md5") || Verifier::new(stored.clone()).accepts(password.expose()))
    }

    /// Returns whether it accepts connections on a loopback address.
    pub fn listens_on_loopback(&self) -> bool {
        let is_local = |address: IpAddr| address.is_loopback() || address.is_unspecified();
        let mut entries = self.setting("listen_addresses").split(',').map(str::trim);
        entries.any(|entry| matches!(entry, "*" | "localhost") || entry.parse().is_ok_and(is_local))
    }

    /// Returns the rule that lets other users of the host log in as the superuser through the socket.
    pub fn superuser_rule(&self) -> Option<&String> {
        let names_it = |name: &Name| matches!(name, Name::All) || *name == Name::Exact(SUPERUSER.to_owned());
        let rules = self.rules.iter().filter_map(|line| Some((line, HbaRule::parse(line).ok()?)));
        let rules = rules.filter(|(_, rule)| {
            rule.address.is_none() && rule.roles().iter().any(names_it) && rule.databases() != [Name::Replication]
        });
        let is_closed = |rule: &HbaRule| rule.method == "peer" || rule.rejects();
        let mut reached = rules.take_while(|(_, rule)| !is_closed(rule) || !rule.databases().contains(&Name::All));
        reached.find(|(_, rule)| !is_closed(rule)).map(|(line, _)| line)
    }

    /// Returns whether its archiver stores WAL.
    fn archives(&self) -> bool {
        let does_nothing = matches!(
            self.setting("archive_command").trim(),
            "" | ":" | "true" | "/bin/true" | "/usr/bin/true" | "cd ." | "exit 0"
        );
        self.setting("archive_mode") != "off" && (!does_nothing || !self.setting("archive_library").is_empty())
    }
}

impl Existing {
    /// Returns the roles that log in with an MD5 hash, except those whose password `adopt` stores again.
    pub fn md5_roles(&self) -> Vec<&String> {
        let roles = self.catalog().into_iter().flat_map(|catalog| &catalog.roles);
        let roles = roles.filter(|role| role.has("login") && role.password.as_deref() == Some("md5"));
        roles.map(|role| &role.name).filter(|name| *name != REPLICATION_ROLE && *name != REWIND_ROLE).collect()
    }

    /// Returns the slots of the primary that do not belong to a member.
    pub fn slots(&self) -> Vec<&OldSlot> {
        let members = self.patroni.iter().flat_map(|patroni| &patroni.members);
        let own: Vec<String> = members.map(|member| member.name.to_lowercase().replace(['-', '.'], "_")).collect();
        self.primary()
            .into_iter()
            .flat_map(|(_, server)| &server.slots)
            .filter(|slot| !own.contains(&slot.name))
            .collect()
    }

    /// Returns the value of `max_replication_slots` that a cluster of so many database nodes needs.
    pub fn needed_slots(&self, nodes: usize) -> usize {
        let has_mirrors = self.primary().is_some_and(|(_, server)| server.major >= 17);
        let slots = self.slots();
        nodes.saturating_sub(1)
            + slots.len()
            + slots.iter().filter(|slot| has_mirrors && slot.database.is_some()).count()
    }

    /// Returns the parameters that the inventory must give a server so that it runs as before.
    pub fn parameters(&self, host: &ExistingHost) -> BTreeMap<String, String> {
        let Some(server) = &host.postgresql else { return BTreeMap::new() };
        let mut all = server.configured.clone();
        // Patroni writes the recovery parameters only to the files of the replicas.
        if let Some(member) = &host.member {
            let shared = member.shared.iter().map(|shared| &shared.dynamic);
            for source in shared.chain([&member.configuration]) {
                let section =
                    |name| source.get("postgresql").and_then(|all| all.get(name)?.as_object()).into_iter().flatten();
                let commands = section("parameters")
                    .filter(|(name, _)| is_listed("restore_command archive_cleanup_command recovery_*", name));
                let recovery = commands
                    .chain(section("recovery_conf"))
                    .filter(|(name, value)| !value.is_null() && *name != "standby_mode");
                all.extend(recovery.map(|(name, value)| (name.clone(), plain(value))));
            }
        }
        // quorate's default limit could invalidate a slot that lags.
        let slot_limit = (!self.slots().is_empty()).then_some("max_slot_wal_keep_size");
        let has_tls = server.setting("ssl") == "on";
        let tls_files = ["ssl_cert_file", "ssl_key_file"].into_iter().filter(|_| has_tls);
        for name in PINNED.split_whitespace().chain(slot_limit).chain(tls_files) {
            all.entry(name.to_owned()).or_insert_with(|| server.setting(name).to_owned());
        }
        // Patroni writes YAML's Boolean values as `True` and `False`.
        for (name, value) in all.iter_mut().filter(|(_, value)| matches!(value.as_str(), "True" | "False")) {
            if let running @ ("on" | "off") = server.setting(name) {
                running.clone_into(value);
            }
        }
        // Patroni writes the obsolete name `hot_standby`.
        all.insert("wal_level".to_owned(), server.setting("wal_level").to_owned());
        let is_synchronous = self.patroni.as_ref().is_some_and(|patroni| patroni.durability() != Durability::Async);
        all.retain(|name, value| match name.as_str() {
            "synchronous_standby_names" => !is_synchronous && !value.is_empty(),
            "archive_mode" | "archive_command" | "archive_library" => server.archives() && !value.is_empty(),
            _ if name.starts_with("ssl") => has_tls && !value.is_empty(),
            // An empty value matters only if the default is another one.
            _ => !is_listed(MANAGED, name) && (!value.is_empty() || is_listed("search_path log_line_prefix", name)),
        });
        for (_, path) in all
            .iter_mut()
            .filter(|(name, _)| name.starts_with("ssl_") && (name.ends_with("_file") || name.ends_with("_dir")))
        {
            *path = Path::new(&server.data_dir).join(&*path).display().to_string();
        }
        all
    }

    /// Sorts the rules of a server. `md5` becomes `scram-sha-256`.
    pub fn rules(&self, server: &OldPostgresql) -> OldRules {
        let addresses: Vec<IpAddr> = self.hosts.iter().flat_map(|host| host.addresses.clone()).collect();
        let is_ipv6 = self.primary().and_then(|(host, _)| self.address(host)).is_some_and(|address| address.is_ipv6());
        let has_other_standbys =
            self.servers().iter().flat_map(|(_, one)| &one.standbys).any(|one| !addresses.contains(one));
        let rewind = self.hosts.iter().find_map(|host| host.member.as_ref()?.role("rewind"));
        let OldRules { mut kept, mut unreachable, mut replaced } = OldRules::default();
        for line in &server.rules {
            let Ok(mut rule) = HbaRule::parse(line) else {
                kept.push(line.clone());
                continue;
            };
            if let Some(options) = rule.method.strip_prefix("md5") {
                rule.method = format!("scram-sha-256{options}");
            }
            let network = rule.address.as_deref().and_then(Network::parse);
            rule.address = network.map(|network| network.to_string()).or(rule.address);
            let is_unreachable = rule.address.as_deref() == Some("localhost")
                || network.is_some_and(|network| network.start().is_loopback() || network.start().is_ipv6() != is_ipv6);
            let range = rule.address.as_deref().and_then(|text| text.parse::<crate::cluster::Network>().ok());
            let has_nodes = range.is_some_and(|range| addresses.iter().any(|address| range.contains(*address)))
                || rule.address.as_deref().is_none_or(|address| {
                    is_listed("all samenet samehost", address) || self.host_at(address).is_some()
                });
            let is_one_node = range.is_some_and(|range| range.first() == range.last()) && has_nodes;
            let is_replication =
                rule.databases() == [Name::Replication] && (rule.user == REPLICATION_ROLE || rule.address.is_none());
            let is_rewind =
                rule.user == REWIND_ROLE || Some(&rule.user) == rewind.as_ref().filter(|role| *role != SUPERUSER);
            let is_own = (is_replication || is_rewind) && has_nodes && !rule.rejects();
            let is_superuser = rule.address.is_none() && rule.user == SUPERUSER && rule.method == "peer";
            let list = if is_superuser || (is_own && is_one_node) {
                continue;
            } else if is_unreachable
                && server.listens_on_loopback()
                && !rule.rejects()
                && rule.databases() != [Name::Replication]
            {
                &mut unreachable
            } else if is_unreachable || (is_own && !has_other_standbys) {
                &mut replaced
            } else {
                &mut kept
            };
            // In an inventory, `all` does not admit the superuser over the network.
            if rule.implies_superuser() && rule.roles().contains(&Name::All) && !is_unreachable && !is_replication {
                rule.user = format!("{},{SUPERUSER}", rule.user);
            }
            if !list.contains(&rule.to_string()) {
                list.push(rule.to_string());
            }
        }
        // The old file has no rule for clients without TLS, but quorate's last rules would accept them.
        let has = |kind: &str| {
            let mut rules = kept.iter().filter_map(|line| HbaRule::parse(line).ok());
            rules.any(|rule| rule.kind == kind && !rule.rejects() && rule.databases() != [Name::Replication])
        };
        if server.setting("ssl") == "on"
            && has("hostssl")
            && !has("host")
            && !has("hostnossl")
            && !kept.iter().any(|rule| rule == NO_PLAIN_TEXT)
        {
            kept.push(NO_PLAIN_TEXT.to_owned());
        }
        OldRules { kept, unreachable, replaced }
    }
}
