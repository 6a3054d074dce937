//! The SQL for tablespaces, and their differences from the inventory.

use std::collections::BTreeSet;

use super::Object;
use super::sql::{identifier, literal};
use crate::cluster::{self, Cluster};
use crate::component::desired::Content;
use crate::health::{ClusterState, Database};
use crate::message::{Message, msg};

/// Returns the statements of each tablespace. Their keys sort after those of the roles, so the owner exists.
pub(super) fn statements(cluster: &Cluster) -> impl Iterator<Item = (String, Content)> {
    cluster.postgresql.tablespaces.iter().map(|tablespace| {
        let name = tablespace.name.as_str();
        let (quoted, owner) = (identifier(name), identifier(tablespace.owner.as_str()));
        let location = literal(&tablespace.location.display().to_string());
        let sql = format!(
            "SELECT {} WHERE NOT EXISTS (SELECT FROM pg_tablespace WHERE spcname = {})\n\\gexec\n\
             ALTER TABLESPACE {quoted} OWNER TO {owner};\n",
            literal(&format!("CREATE TABLESPACE {quoted} OWNER {owner} LOCATION {location}")),
            literal(name)
        );
        (Object::Tablespace(name).key(), Content::new(sql))
    })
}

/// Returns the clause of `CREATE DATABASE` that selects the tablespace, with a leading space.
pub(super) fn clause(database: &cluster::Database) -> String {
    database.tablespace.as_ref().map_or_else(String::new, |name| format!(" TABLESPACE {}", identifier(name.as_str())))
}

/// Describes the tablespaces that are missing or have another owner, by [`Object::key`]. Only a primary reports its tablespaces.
pub(super) fn deviations(cluster: &Cluster, server: &Database) -> Vec<(String, Message)> {
    let listed = cluster.postgresql.tablespaces.iter().filter(|_| !server.in_recovery);
    listed
        .filter_map(|wanted| {
            let (name, owner) = (wanted.name.as_str(), wanted.owner.as_str());
            let text = match server.tablespaces.get(name).map(|found| found.owner.as_str()) {
                None => msg!("tablespace {name} does not exist"),
                Some(found) if found != owner => msg!("tablespace {name} is owned by {found} instead of {owner}"),
                Some(_) => return None,
            };
            Some((Object::Tablespace(name).key(), text))
        })
        .collect()
}

/// Returns the keys of the tablespaces that `quorate apply` has not created yet, and of their databases. A restore must not create
/// them, because their directories may not exist.
pub fn pending_tablespaces(cluster: &Cluster, state: &ClusterState) -> BTreeSet<String> {
    let Some(primary) = state.databases.values().find(|server| !server.in_recovery) else { return BTreeSet::new() };
    let names = cluster.postgresql.tablespaces.iter().map(|tablespace| tablespace.name.as_str());
    let pending: Vec<&str> = names.filter(|name| !primary.tablespaces.contains_key(*name)).collect();
    let databases = cluster.postgresql.databases.iter();
    let databases =
        databases.filter(|one| one.tablespace.as_ref().is_some_and(|name| pending.contains(&name.as_str())));
    let keys = databases.map(|one| Object::Database(one.name.as_str()).key());
    keys.chain(pending.iter().map(|name| Object::Tablespace(name).key())).collect()
}
