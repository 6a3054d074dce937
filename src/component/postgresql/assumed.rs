//! What PostgreSQL would report on a node that runs exactly with its inventory. A plan without hosts uses it.

use std::collections::BTreeMap;

use serde_json::Value;

use super::{deviation, sessions};
use crate::cluster::quantity::{self, ParameterDefinition};
use crate::cluster::{Cluster, Encoding, Locale, LocaleProvider, Node};
use crate::component::{Desired, changes, patroni};
use crate::health::{Database, DatabaseLocale, ExistingTablespace, Guc, SlotState, plain};

/// The defaults of the limits that a standby must not have lower than its primary. The order of the restarts depends on them.
const DEFAULTS: [(&str, &str); 5] = [
    ("max_connections", "100"),
    ("max_locks_per_transaction", "64"),
    ("max_prepared_transactions", "0"),
    ("max_wal_senders", "10"),
    ("max_worker_processes", "8"),
];

/// The parameters of common extensions that only a start of the server reads.
const OF_EXTENSIONS: [&str; 9] = [
    "cron.database_name",
    "cron.host",
    "cron.log_run",
    "cron.log_statement",
    "cron.max_running_jobs",
    "cron.timezone",
    "cron.use_background_workers",
    "pg_stat_statements.max",
    "timescaledb.max_background_workers",
];

/// Returns the state of a server on which the inventory was applied. `definitions` are the parameters of its major version.
pub fn assumed_server(
    cluster: &Cluster,
    desired: &Desired,
    node: &Node,
    in_recovery: bool,
    definitions: impl Iterator<Item = ParameterDefinition>,
) -> Database {
    let postgresql = &cluster.postgresql;
    let mut server = Database {
        in_recovery,
        parameters: parameters(&values(cluster, desired, node), definitions),
        own: sessions::given_settings(cluster).collect(),
        hba: desired.hba.clone(),
        ..Database::default()
    };
    for (name, attributes) in deviation::expected(cluster) {
        server.roles.insert(name.to_owned(), attributes.map(Option::unwrap_or_default).to_vec());
    }
    for role in &postgresql.roles {
        server.memberships.insert(role.name.to_string(), role.member_of.iter().map(ToString::to_string).collect());
        let limit = role.connection_limit.and_then(|limit| u32::try_from(limit).ok());
        server.connection_limits.extend(limit.map(|limit| (role.name.to_string(), limit)));
    }
    let of_cluster =
        postgresql.cluster_locale().unwrap_or_else(|| Locale::new(LocaleProvider::Libc, None, Encoding::UTF8));
    server.locales.insert("template0".to_owned(), locale(&of_cluster));
    for database in &postgresql.databases {
        let name = || database.name.to_string();
        server.databases.insert(name(), database.owner.to_string());
        server.locales.insert(name(), locale(postgresql.database_locale(database).as_ref().unwrap_or(&of_cluster)));
        let tablespace = database.tablespace.as_ref().map_or("pg_default", |tablespace| tablespace.as_str());
        server.default_tablespaces.insert(name(), tablespace.to_owned());
    }
    for tablespace in &postgresql.tablespaces {
        let (owner, location) = (tablespace.owner.to_string(), tablespace.location.display().to_string());
        server.tablespaces.insert(tablespace.name.to_string(), ExistingTablespace { owner, location });
    }
    for slot in &postgresql.slots {
        let database = slot.decoding.as_ref().map(|decoding| decoding.database.to_string());
        let plugin = slot.decoding.as_ref().map(|decoding| decoding.plugin.to_string());
        if let Some(database) = &database {
            server.databases.entry(database.clone()).or_default();
        }
        server.replication.slots.insert(slot.name.to_string(), SlotState { database, plugin, ..SlotState::default() });
    }
    server
}

/// Returns the values of the dynamic configuration, overridden by those of the node's `patroni.yml`.
fn values(cluster: &Cluster, desired: &Desired, node: &Node) -> BTreeMap<String, String> {
    let mut values = deviation::wanted(cluster, Some(&node.name), &desired.dcs);
    let files = desired.nodes.get(&node.name).into_iter().flat_map(|wanted| &wanted.files);
    for file in files.filter(|file| file.path == patroni::CONFIGURATION) {
        for (key, [_, texts]) in changes(&file.path, "{}", file.content.expose()) {
            let value = texts.first().and_then(|text| serde_json::from_str::<Value>(text).ok());
            values.extend(key.strip_prefix("postgresql.parameters.").map(str::to_owned).zip(value));
        }
    }
    values.into_iter().map(|(name, value)| (name, plain(&value))).collect()
}

/// Most defaults are unknown, so a parameter that gets its first value counts as changed.
fn parameters(
    values: &BTreeMap<String, String>,
    definitions: impl Iterator<Item = ParameterDefinition>,
) -> BTreeMap<String, Guc> {
    let of_extensions =
        OF_EXTENSIONS.map(|name| ParameterDefinition { name, kind: "string", unit: "", needs_restart: true });
    let known = definitions.chain(of_extensions).filter(|one| one.needs_restart || values.contains_key(one.name));
    let guc = |ParameterDefinition { name, kind, unit, needs_restart }| {
        let (value, boot) =
            (values.get(name), DEFAULTS.iter().find(|(known, _)| *known == name).map(|(_, boot)| *boot));
        let text = value.map(String::as_str).or(boot).unwrap_or_default();
        let number = quantity::number(text, kind == "integer", unit).filter(|_| !unit.is_empty());
        let guc = Guc {
            name: name.to_owned(),
            setting: number.map_or_else(|| text.to_owned(), |number| number.to_string()),
            unit: unit.to_owned(),
            kind: kind.to_owned(),
            postmaster: needs_restart,
            source: if value.is_some() { "configuration file" } else { "default" }.to_owned(),
            boot: boot.map(str::to_owned),
            from_main_file: value.is_some(),
        };
        (name.to_owned(), guc)
    };
    known.map(guc).collect()
}

fn locale(locale: &Locale) -> DatabaseLocale {
    DatabaseLocale {
        encoding: locale.encoding.as_str().to_owned(),
        collate: locale.libc.clone(),
        ctype: locale.libc.clone(),
        provider: if locale.icu.is_some() { "icu" } else { "libc" }.to_owned(),
        locale: locale.icu.clone().unwrap_or_default(),
    }
}
