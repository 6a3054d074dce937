//! What a PostgreSQL runs with, by its own word, and in what that is differs from the inventory: parameters, rules of login, roles.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use super::{Object, clients_authority, logins, memberships, own_parameters, sessions, sql};
use crate::cluster::{
    COMMAND_PARAMETERS, Cluster, Durability, NodeName, ObjectName, POOLER_ROLE, PROBE_ROLE, REPLICATION_ROLE,
    REWIND_ROLE, SUPERUSER,
};
use crate::component::{masking, patroni};
use crate::health::{Database, Guc, plain};
use crate::message::{Message, msg};

/// The attributes of a role, in the order in which `database.sql` reports them.
const ATTRIBUTES: [&str; 7] = ["LOGIN", "PASSWORD", "SUPERUSER", "REPLICATION", "BYPASSRLS", "CREATEDB", "CREATEROLE"];

/// A parameter with which a server runs otherwise than the inventory says.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Deviation {
    /// The parameter.
    pub name: String,
    /// What the server has, or will have once it reads its files again.
    pub running: Message,
    /// What the inventory says.
    pub wanted: Message,
    /// Whether `ALTER SYSTEM` set it; otherwise a file on the host did, or a hand on the command line.
    pub by_system: bool,
    /// Whether the wrong value is in effect, and only a restart of the server replaces it.
    pub needs_restart: bool,
}

impl Deviation {
    /// Makes one that can be shown: commands and login rules may hold a password that nobody here knows.
    fn new(name: &str, running: &str, wanted: &str, by_system: bool) -> Self {
        let shown = |text: &str| Message::verbatim(masking::text(name, text));
        Self { name: name.to_owned(), running: shown(running), wanted: shown(wanted), by_system, needs_restart: false }
    }
}

/// Values that the promises of every inventory rest on, though none names them: what its rules refuse.
fn implied(cluster: &Cluster) -> impl Iterator<Item = (&'static str, &'static str)> {
    let commits = (cluster.durability != Durability::Async).then_some(("synchronous_commit", "on"));
    let always = [
        ("autovacuum", "on"),
        ("default_transaction_isolation", "read committed"),
        ("default_transaction_read_only", "off"),
        ("fsync", "on"),
        ("full_page_writes", "on"),
        ("recovery_min_apply_delay", "0"),
    ];
    always.into_iter().chain(commits).chain(COMMAND_PARAMETERS.map(|name| (name, "")))
}

/// The parameters that a node's server shall run with.
pub(super) fn wanted(cluster: &Cluster, node: Option<&NodeName>, dcs: &Value) -> BTreeMap<String, Value> {
    let mut all: BTreeMap<String, Value> =
        implied(cluster).map(|(name, value)| (name.to_owned(), Value::from(value))).collect();
    // Only the dynamic configuration shows whether an existing cluster without backups runs the archiver.
    let archive = super::archive_command(cluster).filter(|_| cluster.backup.is_some() || super::enables_archiving(dcs));
    all.extend(archive.map(|command| ("archive_command".to_owned(), command.into())));
    all.extend(patroni::restore_command(cluster).map(|command| ("restore_command".to_owned(), command.into())));
    let shared = dcs.pointer("/postgresql/parameters").and_then(Value::as_object);
    all.extend(shared.into_iter().flatten().map(|(name, value)| (name.clone(), value.clone())));
    let own = node.and_then(|node| cluster.node(node)).map(|node| &node.parameters);
    all.extend(own.into_iter().flatten().map(|(name, value)| (name.as_str().to_owned(), value.clone().into())));
    all.extend(clients_authority(cluster).map(|(name, value)| (name.to_owned(), value.into())));
    all
}

/// Whether a value of this parameter is as good as the wanted one. A commit may wait for more than the promise needs: `remote_write` is less, the
/// standby's memory.
pub(super) fn fits(guc: &Guc, name: &str, value: &str, wanted: &str) -> bool {
    let waits = name == "synchronous_commit" && wanted == "on" && value == "remote_apply";
    let runs = *value == guc.setting && guc.is_as(wanted);
    waits || runs || guc.same(value, wanted)
}

/// With what a node's server runs otherwise than wanted, though the settings that the members share are right. `waits`: a restart is due
/// there, so what only a start takes over may still be the former value.
pub fn deviations(
    cluster: &Cluster,
    node: &NodeName,
    dcs: &Value,
    live: Option<&Value>,
    database: &Database,
    waits: bool,
) -> Vec<Deviation> {
    let shared = |name: &str| live.and_then(|live| live.pointer("/postgresql/parameters")?.get(name));
    let own = |name: &str| cluster.node(node).is_some_and(|node| node.has_own(name));
    let mut found = Vec::new();
    for (name, value) in wanted(cluster, Some(node), dcs) {
        let Some(guc) = database.parameters.get(&name) else { continue };
        // Patroni sets it on standbys only.
        if name == "restore_command" && !database.in_recovery && !database.system.contains_key(&name) {
            continue;
        }
        // `patroni.hold` reports this value.
        if name == patroni::DELAY && guc.is_as(patroni::HELD_DELAY) && !database.system.contains_key(&name) {
            continue;
        }
        let text = plain(&value);
        let system = database.system.get(&name).filter(|set| !fits(guc, &name, set, &text));
        // A value that is not yet in the dynamic configuration is no deviation, unless `ALTER SYSTEM` would override it.
        let asked = dcs.pointer("/postgresql/parameters").is_some_and(|all| all.get(&name).is_some());
        let there = shared(&name).map_or(!asked, |live| patroni::same(&value, live));
        if !own(&name) && !there && system.is_none() {
            continue;
        }
        let runs = guc.is_of_session() || fits(guc, &name, &guc.setting, &text) || (waits && guc.postmaster);
        if system.is_some() || !runs {
            let running = system.cloned().unwrap_or_else(|| guc.shown());
            let by_system = system.is_some();
            let needs_restart = guc.postmaster && !guc.is_as(&text);
            found.push(Deviation { needs_restart, ..Deviation::new(&name, &running, &text, by_system) });
        }
    }
    // Patroni writes this parameter to postgresql.conf, so `ALTER SYSTEM` overrides its choice of standbys.
    if let Some((name, value)) = database.system.get_key_value("synchronous_standby_names") {
        found.push(Deviation { wanted: msg!("(chosen by Patroni)"), ..Deviation::new(name, value, "", true) });
    }
    found
}

/// Like [`roles`], and also describes the databases whose privileges differ from their grants.
pub fn wrong_roles(cluster: &Cluster, database: &Database) -> BTreeMap<String, Message> {
    super::grants::deviations(cluster, database).into_iter().chain(roles(cluster, database)).collect()
}

/// Describes the roles and databases that differ from the inventory, by [`Object::key`].
pub(super) fn roles(cluster: &Cluster, database: &Database) -> BTreeMap<String, Message> {
    let mut wrong = BTreeMap::new();
    for (role, may) in expected(cluster) {
        let text = match database.roles.get(role) {
            None => Some(msg!("role {role} does not exist")),
            Some(found) => found.iter().zip(may).zip(ATTRIBUTES).find_map(|((found, wanted), attribute)| {
                Some(match (wanted.filter(|wanted| wanted != found)?, attribute) {
                    (true, "LOGIN") => logins::cannot_log_in(role),
                    (true, "PASSWORD") => logins::no_password(role),
                    (true, _) => msg!("role {role} lacks the {attribute} attribute"),
                    (false, _) => msg!("role {role} has the {attribute} attribute, which the inventory does not grant"),
                })
            }),
        };
        wrong.extend(text.map(|text| (Object::Role(role).key(), text)));
    }
    for wanted in &cluster.postgresql.databases {
        let (name, owner) = (wanted.name.as_str(), wanted.owner.as_str());
        let text = match database.databases.get(name) {
            None => msg!("database {name} does not exist"),
            Some(found) if found != owner => msg!("database {name} is owned by {found} instead of {owner}"),
            Some(_) => continue,
        };
        wrong.insert(Object::Database(name).key(), text);
    }
    wrong.extend(super::tablespaces::deviations(cluster, database));
    for (name, text) in logins::failures(cluster, database).into_iter().chain(sessions::deviations(cluster, database)) {
        wrong.entry(name).or_insert(text);
    }
    for (name, text) in memberships::deviations(cluster, database) {
        wrong.entry(name).or_insert(text);
    }
    wrong
}

/// The roles that quorate cares for, and what each may do; `None`: that is nobody's business.
pub(super) fn expected(cluster: &Cluster) -> Vec<(&str, [Option<bool>; 7])> {
    let plain =
        |replication, createdb, createrole| [true, true, false, replication, false, createdb, createrole].map(Some);
    let mut roles = vec![
        (SUPERUSER, [Some(true), Some(true), Some(true), None, None, None, None]),
        (REPLICATION_ROLE, plain(true, false, false)),
        (REWIND_ROLE, plain(false, false, false)),
        (PROBE_ROLE, plain(false, false, false)),
    ];
    roles.extend(cluster.has_pooler().then(|| (POOLER_ROLE, plain(false, false, false))));
    let by_peer = [true, false, false, false, false, false, false].map(Some);
    roles.extend(cluster.has_postgres_exporter().then_some((crate::cluster::EXPORTER_ROLE, by_peer)));
    for role in &cluster.postgresql.roles {
        let attributes = [role.login, role.login, false, role.replication, false, role.createdb, role.createrole];
        roles.push((role.name.as_str(), attributes.map(Some)));
    }
    roles
}

/// Returns the SQL that tells `database.sql` which roles and databases to report. The lists can be too long for a command line.
pub(super) fn objects(cluster: &Cluster) -> String {
    let postgresql = &cluster.postgresql;
    let of_slots = postgresql.slots.iter().filter_map(|slot| Some(&slot.decoding.as_ref()?.database));
    let databases = postgresql.databases.iter().map(|database| &database.name).chain(of_slots);
    format!(
        "SET standard_conforming_strings = on;\nSELECT {} AS roles, {} AS databases, {} AS admitted \\gset\n",
        sql::array(expected(cluster).into_iter().map(|(name, _)| name)),
        sql::array(databases.map(ObjectName::as_str)),
        sql::literal(&super::access::admitted_roles(cluster))
    )
}

/// Returns the parameters that `database.sql` reports even if they have their default value, separated by commas.
pub(super) fn parameter_names(cluster: &Cluster) -> String {
    let postgresql = &cluster.postgresql;
    let given = postgresql.roles.iter().map(|role| &role.parameters);
    let given = given.chain(postgresql.databases.iter().map(|database| &database.parameters));
    let given = given.chain(cluster.database_nodes().map(|node| &node.parameters)).chain([&postgresql.parameters]);
    let parameters = given.flat_map(BTreeMap::keys).map(ToString::to_string).chain(own_parameters());
    let parameters = parameters.chain(implied(cluster).map(|(name, _)| name.to_owned()));
    let parameters = parameters.chain(super::managed::parameters(postgresql).into_keys());
    // The release: `plan/versions.rs`.
    let parameters: BTreeSet<String> = parameters.chain(["server_version_num".to_owned()]).collect();
    parameters.into_iter().collect::<Vec<_>>().join(",")
}

/// Compares a server's `pg_hba.conf` with the wanted lines, however they are indented. Returns, if they differ, the first line that only
/// the server has and the first that only the inventory has; neither is there if only the order differs.
pub(super) fn login_lines(wanted: &[String], database: &Database) -> Option<(Option<String>, Option<String>)> {
    let words = |line: &String| crate::cluster::hba::normalized(line);
    let (found, right): (Vec<String>, Vec<String>) =
        (database.hba.iter().map(words).collect(), wanted.iter().map(words).collect());
    if found == right {
        return None;
    }
    let (had, shall): (BTreeSet<&String>, BTreeSet<&String>) = (found.iter().collect(), right.iter().collect());
    let only =
        |one: &BTreeSet<&String>, other: &BTreeSet<&String>| one.difference(other).next().map(ToString::to_string);
    Some((only(&had, &shall), only(&shall, &had)))
}

/// Returns that difference as a deviation.
pub fn login_rules(wanted: &[String], database: &Database) -> Option<Deviation> {
    const NAME: &str = "pg_hba.conf";
    let shown = |line: Option<String>| {
        line.map_or_else(|| msg!("(no such rule)"), |line| Message::verbatim(masking::text(NAME, &line)))
    };
    let (running, wanted) = match login_lines(wanted, database)? {
        (None, None) => (msg!("(the rules in a different order)"), msg!("(the rules in the inventory's order)")),
        (more, less) => (shown(more), shown(less)),
    };
    Some(Deviation { name: NAME.to_owned(), running, wanted, by_system: false, needs_restart: false })
}
