//! The CONNECT privilege on the databases of the inventory.
//!
//! With `connect`, only the owner and the roles that the database lists have it. If other keys suggest that a role needs a database, a
//! missing privilege is reported and not granted, because a DBA may have revoked it on purpose.

use std::collections::{BTreeMap, BTreeSet};

use super::Object;
use super::sql::{self, array, identifier, literal};
use crate::cluster::hba::Name;
use crate::cluster::{self, Cluster, ObjectName, Role, SUPERUSER};
use crate::component::Sensitive;
use crate::health::{Database, Finding};
use crate::message::{Message, msg};

pub(super) const ID: &str = "postgresql.connect";

/// The predefined roles that give access to the tables of every database.
const ALL_DATA: [&str; 2] = ["pg_read_all_data", "pg_write_all_data"];

/// The number of roles that one finding names.
const NAMED: usize = 10;

/// The databases on which quorate has revoked CONNECT from PUBLIC. Members of `pg_write_all_data` must not add a row.
pub(super) const RESTRICTED_TABLE: &str =
    "CREATE TABLE IF NOT EXISTS quorate.restricted (name text PRIMARY KEY CHECK (session_user = 'postgres'));\n";

/// Returns the SQL that restricts a database to the roles in `connect`, and records that. It is empty without that key.
pub(super) fn grants(database: &cluster::Database) -> String {
    let name = database.name.as_str();
    let grant = |role: &str| {
        format!(
            "GRANT CONNECT ON DATABASE {} TO {};\n\
             INSERT INTO quorate.given VALUES ('connect', {}, {}, clock_timestamp())\n\
             ON CONFLICT (kind, name, parameter) DO UPDATE SET at = excluded.at;\n",
            identifier(name),
            identifier(role),
            literal(name),
            literal(role)
        )
    };
    let (quoted, name) = (identifier(name), literal(name));
    let revoke = format!(
        "INSERT INTO quorate.restricted SELECT {name} WHERE has_database_privilege('public', {name}, 'CONNECT') ON CONFLICT DO NOTHING;\n\
         GRANT CONNECT ON DATABASE {quoted} TO {};\nREVOKE CONNECT ON DATABASE {quoted} FROM PUBLIC;\n",
        identifier(database.owner.as_str())
    );
    database.connect.as_ref().map_or_default(|_| admitted(database).into_iter().map(grant).chain([revoke]).collect())
}

/// Returns the SQL that reverts the restriction of the databases that have lost `connect`. `databases` is an array constant.
pub(super) fn reopenings(databases: &str) -> String {
    let former = format!("FROM quorate.restricted WHERE name = ANY ({databases})");
    format!("SELECT format('GRANT CONNECT ON DATABASE %I TO PUBLIC', name) {former}\n\\gexec\nDELETE {former};\n")
}

/// Returns the roles that the inventory admits to a database, besides its owner.
fn admitted(database: &cluster::Database) -> BTreeSet<&str> {
    listed(database).chain(database.grants.iter().map(|grant| grant.role.as_str())).collect()
}

/// Returns the roles that will be admitted to each database with `connect`, as JSON for `database.sql`.
pub(super) fn admitted_roles(cluster: &Cluster) -> String {
    let restricted = cluster.postgresql.databases.iter().filter(|database| database.connect.is_some());
    let roles = |database: &cluster::Database| {
        let roles = admitted(database).into_iter().chain([database.owner.as_str()]);
        (database.name.to_string(), roles.collect::<serde_json::Value>())
    };
    restricted.map(roles).collect::<serde_json::Value>().to_string()
}

/// Returns whether the inventory admits a role to a database with `connect`, directly or through a membership.
pub fn admits(cluster: &Cluster, database: &cluster::Database) -> impl Fn(&str) -> bool {
    let (roles, admitted) = (by_name(cluster), admitted(database));
    move |role| {
        with_groups(role, &roles).iter().any(|group| *group == database.owner.as_str() || admitted.contains(group))
    }
}

/// Returns these roles, and the roles of the inventory that inherit the privileges of one of them.
pub fn with_members<'a>(cluster: &'a Cluster, groups: &BTreeSet<&'a str>) -> BTreeSet<&'a str> {
    let roles = by_name(cluster);
    let members = roles.keys().filter(|role| !groups.is_empty() && !with_groups(role, &roles).is_disjoint(groups));
    members.chain(groups).copied().collect()
}

fn by_name(cluster: &Cluster) -> BTreeMap<&str, &Role> {
    cluster.postgresql.roles.iter().map(|role| (role.name.as_str(), role)).collect()
}

/// Returns the SQL that terminates the sessions which a change of these roles and databases has left without the CONNECT privilege.
pub fn terminate_shut_out_sql(cluster: &Cluster, changed: &BTreeSet<String>) -> String {
    let restricted = cluster.postgresql.databases.iter().filter(|database| database.connect.is_some());
    let objects = || changed.iter().filter_map(|key| Object::from_key(key));
    let roles = objects().filter_map(|object| if let Object::Role(name) = object { Some(name) } else { None });
    let condition = format!(
        "datname = ANY ({}) AND NOT has_database_privilege(usesysid, datid, 'CONNECT') AND (datname = ANY ({})\n\
         OR EXISTS (SELECT FROM pg_roles WHERE rolname = ANY ({}) AND pg_has_role(usesysid, oid, 'MEMBER')))",
        array(restricted.map(|database| database.name.as_str())),
        array(objects().filter_map(Object::database)),
        array(roles),
    );
    sql::terminate(&condition)
}

/// Returns whether a change of these roles and databases can take the access to a restricted database from a role of the inventory.
pub fn revokes_access(cluster: &Cluster, leader: &Database, changed: &BTreeSet<String>) -> bool {
    let roles = by_name(cluster);
    let is_changed = |object: Object<'_>| changed.contains(&object.key());
    cluster.postgresql.databases.iter().filter(|database| database.connect.is_some()).any(|database| {
        let (name, is_admitted) = (database.name.as_str(), admits(cluster, database));
        let mut losing = leader.restricted.get(name).into_iter().flatten().filter(|role| !is_admitted(role));
        losing.any(|role| {
            roles.contains_key(role.as_str())
                && (is_changed(Object::Database(name))
                    || with_groups(role, &roles).into_iter().map(Object::Role).any(is_changed))
        })
    })
}

/// Returns each database that `connect` is about to restrict, with the roles that lose access to it.
pub fn shut_out_roles(cluster: &Cluster, leader: &Database) -> Vec<Sensitive> {
    let of_database = |database: &cluster::Database| {
        // The plan may add the membership that admits a role.
        let dependent = leader.public.get(database.name.as_str())?.iter();
        let is_admitted = admits(cluster, database);
        let roles: Vec<String> = dependent.filter(|role| !is_admitted(role)).cloned().collect();
        (!roles.is_empty()).then(|| Sensitive::Connect { database: database.name.to_string(), roles })
    };
    cluster.postgresql.databases.iter().filter_map(of_database).collect()
}

/// Returns the SQL that revokes the recorded grants which this run has not repeated. `databases` is an array constant.
pub(super) fn revocations(databases: &str) -> String {
    let former = format!("FROM quorate.given WHERE at < :'began' AND kind = 'connect' AND name = ANY ({databases})");
    format!(
        "SELECT format('REVOKE CONNECT ON DATABASE %I FROM %I', name, parameter) {former}\n\
         AND parameter IN (SELECT rolname FROM pg_roles JOIN pg_database ON datname = name AND datdba <> pg_roles.oid)\n\\gexec\n\
         DELETE {former};\n"
    )
}

fn listed(database: &cluster::Database) -> impl Iterator<Item = &str> {
    database.connect.iter().flatten().map(ObjectName::as_str)
}

/// Describes how the privilege differs from `connect`. `quorate apply` corrects it.
pub(super) fn deviation(wanted: &cluster::Database, leader: &Database) -> Option<Message> {
    let name = wanted.name.as_str();
    if leader.public.contains_key(name) {
        return Some(msg!("every role can connect to database {name}, although it has `connect`"));
    }
    let roles: Vec<&str> =
        listed(wanted).filter(|role| *role != SUPERUSER && !leader.may_connect(role, name)).take(NAMED).collect();
    (!roles.is_empty()).then(|| msg!("database {name} does not grant CONNECT to {roles}", roles = roles.join(", ")))
}

/// Reports the roles that cannot connect to a database which they seem to need, and that `quorate apply` does not repair.
pub(super) fn finding(cluster: &Cluster, leader: &Database) -> Option<Finding> {
    if leader.restricted.is_empty() {
        return None;
    }
    let postgresql = &cluster.postgresql;
    let roles = by_name(cluster);
    let named = named_databases(cluster, leader);
    let databases: BTreeMap<&str, &cluster::Database> =
        postgresql.databases.iter().map(|database| (database.name.as_str(), database)).collect();
    let (mut texts, mut faults) = (Vec::new(), Vec::new());
    for (&name, role) in roles.iter().filter(|(name, role)| role.login && leader.roles.contains_key(**name)) {
        let groups = with_groups(name, &roles);
        let is_granted = |database: &cluster::Database| {
            groups.contains(database.owner.as_str())
                || listed(database).any(|role| groups.contains(role))
                || database.grants.iter().any(|grant| groups.contains(grant.role.as_str()))
        };
        let mut needed = named.get(name).cloned().unwrap_or_default();
        let has_database =
            || postgresql.databases.iter().any(|one| is_granted(one) || leader.may_connect(name, one.name.as_str()));
        // A role with other predefined roles or with these attributes may need only the database `postgres`, or its own.
        let has_other_purpose =
            role.replication || role.createdb || role.createrole || groups.iter().any(|group| group.starts_with("pg_"));
        let has_all_data = ALL_DATA.iter().any(|group| groups.contains(group));
        if has_all_data && !has_database() {
            needed.extend(databases.keys().map(ToString::to_string));
        } else if has_all_data || (needed.is_empty() && !has_other_purpose && !has_database()) {
            let unlisted = databases.iter().filter(|(_, database)| database.connect.is_none());
            needed.extend(unlisted.map(|(database, _)| (*database).to_owned()));
        }
        needed.retain(|database| {
            !leader.may_connect(name, database) && !databases.get(database.as_str()).is_some_and(|one| is_granted(one))
        });
        if !needed.is_empty() {
            let shown = needed.iter().take(NAMED).map(String::as_str).collect::<Vec<_>>().join(", ");
            texts.push(msg!("role {name} lacks the CONNECT privilege on {databases}", databases = shown));
            faults.push(format!("{name}/{shown}"));
        }
    }
    (!texts.is_empty()).then(|| {
        Finding::degraded(ID, "cluster", Message::clauses(texts.into_iter().take(NAMED))).with_faults(faults).remedy(msg!(
            "Add the role to `connect` of the database in `postgresql.databases` and run `quorate apply`, or run GRANT CONNECT yourself. If the role must not connect, set `connect` without it (`connect: []` is valid), and remove any `hba` rule that names both."
        ))
    })
}

/// Returns the databases that the inventory names for each role: in a `pg_hba.conf` rule, or as the database of a logical slot.
fn named_databases(cluster: &Cluster, leader: &Database) -> BTreeMap<String, BTreeSet<String>> {
    let postgresql = &cluster.postgresql;
    let mut named: BTreeMap<String, BTreeSet<String>> = BTreeMap::new();
    for rule in postgresql.hba.iter().filter(|rule| !rule.rejects()) {
        for role in rule.roles() {
            let Name::Exact(role) = role else { continue };
            let databases = rule.databases().into_iter().filter_map(|database| match database {
                Name::Exact(name) => Some(name),
                Name::SameUser => Some(role.clone()),
                Name::All | Name::Replication | Name::Pattern(_) => None,
            });
            named.entry(role.clone()).or_default().extend(databases);
        }
    }
    // The inventory does not name the client of a slot, so one replication role that can connect is enough.
    let clients = postgresql.roles.iter().filter(|role| role.login && role.replication).map(|role| role.name.as_str());
    for database in postgresql.slots.iter().filter_map(|slot| Some(slot.decoding.as_ref()?.database.as_str())) {
        if !clients.clone().any(|role| leader.may_connect(role, database)) {
            for role in clients.clone() {
                named.entry(role.to_owned()).or_default().insert(database.to_owned());
            }
        }
    }
    named
}

/// Returns a role, and the roles whose privileges it inherits according to the inventory.
fn with_groups<'a>(role: &'a str, roles: &BTreeMap<&str, &'a Role>) -> BTreeSet<&'a str> {
    let (mut found, mut open) = (BTreeSet::new(), vec![role]);
    while let Some(name) = open.pop() {
        if let Some(&role) = roles.get(name).filter(|_| !found.contains(name)) {
            open.extend(role.member_of.iter().map(ObjectName::as_str));
        }
        found.insert(name);
    }
    found
}
