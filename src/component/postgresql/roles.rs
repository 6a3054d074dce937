//! The SQL that makes roles and databases as the inventory says.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;

use super::Object;
use super::access;
use super::locales;
use super::memberships;
use super::sessions::{SESSION_LIMITS, exemptions};
use super::sql::{self, array, identifier, literal};
use crate::cluster::{
    Cluster, EXPORTER_ROLE, POOLER_ROLE, PROBE_ROLE, REPLICATION_ROLE, REWIND_ROLE, SUPERUSER, SecretName,
    UNKNOWN_PASSWORD, elements,
};
use crate::component::desired::Content;
use crate::component::inputs::{Inputs, RenderError};

/// The verifier's table, in the database `postgres`.
pub const PROBE_TABLE: &str = "quorate.probe";

/// The roles that the cluster itself logs in as.
pub(super) const OWN_ROLES: [&str; 4] = [SUPERUSER, REPLICATION_ROLE, REWIND_ROLE, PROBE_ROLE];

/// The functions that `pg_rewind` calls on the source server.
pub(super) const REWIND_FUNCTIONS: &str = "pg_ls_dir(text, boolean, boolean), pg_stat_file(text, boolean), pg_read_binary_file(text), \
    pg_read_binary_file(text, bigint, bigint, boolean)";

/// Remembers which values sessions of a role or database were given: one that the inventory does not name any more is taken back.
const GIVEN: &str = "SET client_min_messages = warning;\nCREATE SCHEMA IF NOT EXISTS quorate;\n\
     CREATE TABLE IF NOT EXISTS quorate.given (\n\
     kind text, name text, parameter text, at timestamptz NOT NULL, PRIMARY KEY (kind, name, parameter));\n\
     SELECT clock_timestamp() AS began\n\\gset\n";

/// The SQL that makes each role and database as it shall be, by `role NAME` and `database NAME`: its own statements, which
/// change nothing when run again but passwords that differ. They hold passwords.
///
/// # Errors
/// [`RenderError::SecretMissing`].
pub fn roles(inputs: Inputs) -> Result<BTreeMap<String, Content>, RenderError> {
    let mut roles = BTreeMap::new();
    let exempt = |role| own("ROLE", role, exemptions(inputs.cluster).map(|limit| (limit, 0)));
    // Patroni makes these three when it creates the database; a new password is ours to set, before its file has it.
    for (name, may, secret) in [
        (SUPERUSER, "SUPERUSER", SecretName::Superuser),
        (REPLICATION_ROLE, "NOSUPERUSER REPLICATION", SecretName::Replication),
        (REWIND_ROLE, "NOSUPERUSER NOREPLICATION", SecretName::Rewind),
    ] {
        let password = inputs.secret(&secret)?;
        roles.insert(Object::Role(name).key(), Content::new(made_by_patroni(name, may, password) + &exempt(name)));
    }
    let probe =
        role(PROBE_ROLE, "NOREPLICATION NOBYPASSRLS NOCREATEDB NOCREATEROLE", inputs.secret(&SecretName::Probe)?);
    roles.insert(Object::Role(PROBE_ROLE).key(), Content::new(probe + &probe_table() + &exempt(PROBE_ROLE)));
    if inputs.cluster.has_pooler() {
        let options = "NOREPLICATION NOBYPASSRLS NOCREATEDB NOCREATEROLE";
        let pooler = role(POOLER_ROLE, options, inputs.secret(&SecretName::Pooler)?);
        let sql = pooler + include_str!("pooler_login.sql") + &exempt(POOLER_ROLE);
        roles.insert(Object::Role(POOLER_ROLE).key(), Content::new(sql));
    }
    if inputs.cluster.has_postgres_exporter() {
        let sql = format!(
            "{}ALTER ROLE {EXPORTER_ROLE} WITH LOGIN NOSUPERUSER NOREPLICATION NOBYPASSRLS NOCREATEDB NOCREATEROLE PASSWORD NULL \
             CONNECTION LIMIT 5;\nGRANT pg_monitor TO {EXPORTER_ROLE};\nGRANT CONNECT ON DATABASE postgres TO {EXPORTER_ROLE};\n",
            create_role(EXPORTER_ROLE, "LOGIN")
        );
        roles.insert(Object::Role(EXPORTER_ROLE).key(), Content::new(sql));
    }
    for wanted in &inputs.cluster.postgresql.roles {
        let name = wanted.name.as_str();
        let options = format!(
            "{} NOBYPASSRLS {} {}",
            if wanted.replication { "REPLICATION" } else { "NOREPLICATION" },
            if wanted.createdb { "CREATEDB" } else { "NOCREATEDB" },
            if wanted.createrole { "CREATEROLE" } else { "NOCREATEROLE" }
        );
        let attributes = if wanted.login {
            role(name, &options, inputs.secret(&SecretName::Role(name.to_owned()))?)
        } else {
            group(name, &options)
        };
        let sql = memberships::extend(wanted, attributes + &own("ROLE", name, &wanted.parameters));
        roles.insert(Object::Role(name).key(), Content::new(sql));
    }
    for database in &inputs.cluster.postgresql.databases {
        let name = database.name.as_str();
        let locale = locales::appended(inputs.cluster.postgresql.database_locale(database));
        let (quoted, owner) = (identifier(name), identifier(database.owner.as_str()));
        // CREATE DATABASE can't stand in a block of code: psql runs the statement that the query returns.
        let sql = format!(
            "SELECT {}{locale} WHERE NOT EXISTS (SELECT FROM pg_database WHERE datname = {})\n\\gexec\n\
             ALTER DATABASE {quoted} OWNER TO {owner};\n{}{}",
            literal(&format!("CREATE DATABASE {quoted} OWNER {owner}{}", super::tablespaces::clause(database))),
            literal(name),
            own("DATABASE", name, &database.parameters),
            access::grants(database) + &super::grants::definition(database)
        );
        roles.insert(Object::Database(name).key(), Content::new(sql));
    }
    roles.extend(super::tablespaces::statements(inputs.cluster));
    Ok(roles)
}

/// Returns whether the cluster itself logs in as a role.
pub fn is_own_role(name: &str) -> bool {
    OWN_ROLES.contains(&name) || name == POOLER_ROLE
}

/// The SQL of the roles and databases named, in the order in which they need each other: roles before what they own. Feed it
/// to `psql -X -v ON_ERROR_STOP=1 -d postgres` on the leader by standard input.
pub fn roles_sql(cluster: &Cluster, roles: &BTreeMap<String, Content>, named: &BTreeSet<String>) -> Content {
    let mut sql = String::from(
        "-- Generated by quorate. These statements contain passwords, so logging and statement tracking are disabled.\n\
         SET log_statement = 'none';\nSET log_min_duration_statement = -1;\nSET log_min_error_statement = 'panic';\n\
         SET track_activities = off;\nSET pg_stat_statements.track = 'none';\nSET pgaudit.log = 'none';\n\
         SET password_encryption = 'scram-sha-256';\nSET standard_conforming_strings = on;\n\
         -- Without a synchronous standby, commit locally: the standby may need the new password to connect.\n\
         SELECT 'SET synchronous_commit = local' WHERE NOT EXISTS (\n\
             SELECT FROM pg_stat_replication WHERE sync_state IN ('sync', 'quorum'))\n\\gexec\n",
    );
    let limits = array(SESSION_LIMITS);
    sql.extend([
        "SELECT count(set_config(name, '0', false)) AS disabled FROM pg_settings WHERE name = ANY (",
        &limits,
        ")\n\\gset\n",
    ]);
    sql.extend([GIVEN, access::RESTRICTED_TABLE]);
    sql.push_str(&replication_roles(named));
    let (databases, roles): (Vec<_>, Vec<_>) = roles
        .iter()
        .filter(|(key, _)| named.contains(*key))
        .partition(|(key, _)| matches!(Object::from_key(key), Some(Object::Database(_))));
    sql.push_str(&memberships::ordered(roles.into_iter().map(|(_, content)| content.expose()), named));
    sql.extend(databases.into_iter().map(|(_, content)| content.expose()));
    let databases = array(named.iter().filter_map(|key| Object::from_key(key)?.database()));
    let open = cluster.postgresql.databases.iter().filter(|one| one.connect.is_none()).map(|one| one.name.as_str());
    let open = array(open.filter(|name| named.contains(&Object::Database(name).key())));
    sql.extend([access::reopenings(&open), access::revocations(&databases), reopened(&databases)]);
    let named: Vec<String> = named.iter().map(|name| literal(name)).collect();
    let former = format!("FROM quorate.given WHERE at < :'began' AND kind || ' ' || name IN ({})", named.join(", "));
    // Others may have been let write to all tables, so no statement stands there. An extension's parameter has a name of two parts.
    let back = format!(
        "SELECT format('ALTER %s %I RESET %s', CASE kind WHEN 'role' THEN 'ROLE' ELSE 'DATABASE' END, name, (\n\
         SELECT string_agg(quote_ident(part), '.') FROM regexp_split_to_table(parameter, '[.]') part)) {former}\n\\gexec\n\
         DELETE {former};\n"
    );
    sql.push_str(&back);
    Content::new(sql)
}

/// Returns the SQL that takes the login from these roles, on the leader. They keep their objects and their passwords.
pub fn lock_sql(roles: &BTreeSet<String>) -> String {
    format!(
        "SET standard_conforming_strings = on;\n\
         SELECT format('ALTER ROLE %I NOLOGIN', rolname) FROM pg_roles WHERE rolname = ANY ({})\n\\gexec\n",
        array(roles.iter().map(String::as_str))
    )
}

/// Returns the SQL that fails with `error` if one of these roles can log in.
pub fn assert_locked_sql(roles: &BTreeSet<String>, error: &str) -> String {
    let check = format!(
        "BEGIN IF EXISTS (SELECT FROM pg_catalog.pg_roles WHERE rolname = ANY ({}) AND rolcanlogin) THEN \
         RAISE EXCEPTION USING MESSAGE = {}; END IF; END",
        array(roles.iter().map(String::as_str)),
        literal(error)
    );
    format!("SET standard_conforming_strings = on;\nDO {};\n", literal(&check))
}

/// Returns the SQL that terminates the sessions of these roles on any server.
pub fn terminate_sql(roles: &BTreeSet<String>) -> String {
    sql::terminate(&format!("usename = ANY ({})", array(roles.iter().map(String::as_str))))
}

/// Recreates the roles that Patroni created at bootstrap, and restores their privileges.
fn replication_roles(named: &BTreeSet<String>) -> String {
    let mut sql = String::new();
    for role in [REPLICATION_ROLE, REWIND_ROLE].into_iter().filter(|role| named.contains(&Object::Role(role).key())) {
        sql.extend([&create_role(role, "LOGIN"), "GRANT CONNECT ON DATABASE postgres TO ", role, ";\n"]);
        if role == REWIND_ROLE {
            sql.extend(["GRANT EXECUTE ON FUNCTION ", REWIND_FUNCTIONS, " TO ", role, ";\n"]);
        }
    }
    sql
}

/// Lets the owners of the databases in an array constant connect again. Other connection limits and privileges are not changed.
fn reopened(databases: &str) -> String {
    let repairs = [
        ("format('ALTER DATABASE %I ALLOW_CONNECTIONS true', datname)", "NOT datallowconn"),
        ("format('ALTER DATABASE %I CONNECTION LIMIT -1', datname)", "datconnlimit = 0"),
        (
            "format('GRANT CONNECT ON DATABASE %I TO %s', datname, datdba::regrole)",
            "NOT has_database_privilege(datdba, oid, 'CONNECT')",
        ),
    ];
    let repair = |(statement, condition)| {
        format!("SELECT {statement} FROM pg_database WHERE datname = ANY ({databases}) AND {condition}\n\\gexec\n")
    };
    repairs.map(repair).concat()
}

/// The table that the verifier writes to.
fn probe_table() -> String {
    format!(
        "BEGIN;\nSET LOCAL client_min_messages = warning;\n\
         CREATE SCHEMA IF NOT EXISTS quorate;\n\
         CREATE TABLE IF NOT EXISTS {PROBE_TABLE} (id bigint PRIMARY KEY, token text NOT NULL, at timestamptz NOT NULL DEFAULT now());\n\
         GRANT CONNECT ON DATABASE postgres TO {PROBE_ROLE};\nGRANT USAGE ON SCHEMA quorate TO {PROBE_ROLE};\n\
         GRANT SELECT, INSERT, UPDATE, DELETE ON {PROBE_TABLE} TO {PROBE_ROLE};\nCOMMIT;\n"
    )
}

/// Sets what a role may do that Patroni makes, and its password, if it is there.
fn made_by_patroni(name: &str, may: &str, password: &str) -> String {
    let alter = literal(&format!("ALTER ROLE \"{name}\" LOGIN {may} PASSWORD {}", literal(password)));
    let exists = format!("EXISTS (SELECT FROM pg_roles WHERE rolname = {})", literal(name));
    format!("SELECT {alter} WHERE {exists}\n\\gexec\n{}", unlocked(name))
}

/// Lets a role in that was shut out by an end of its password or a limit of no connection; any other end or limit stays.
fn unlocked(name: &str) -> String {
    let statement = |change: &str, condition: &str| {
        let alter = literal(&format!("ALTER ROLE {} {change}", identifier(name)));
        format!("SELECT {alter} FROM pg_roles WHERE rolname = {} AND {condition}\n\\gexec\n", literal(name))
    };
    statement("VALID UNTIL 'infinity'", "rolvaliduntil < now()") + &statement("CONNECTION LIMIT -1", "rolconnlimit = 0")
}

/// Creates a role if it does not exist.
fn create_role(name: &str, login: &str) -> String {
    let create = literal(&format!("CREATE ROLE {} {login}", identifier(name)));
    format!("SELECT {create} WHERE NOT EXISTS (SELECT FROM pg_roles WHERE rolname = {})\n\\gexec\n", literal(name))
}

/// Creates a role if it does not exist, and sets its attributes and its password.
fn role(name: &str, options: &str, password: &str) -> String {
    let (create, quoted) = (create_role(name, "LOGIN"), identifier(name));
    let password =
        if password == UNKNOWN_PASSWORD { String::new() } else { format!(" PASSWORD {}", literal(password)) };
    format!("{create}ALTER ROLE {quoted} WITH LOGIN NOSUPERUSER {options}{password};\n{}", unlocked(name))
}

/// Creates a role without login if it does not exist, and sets its attributes.
fn group(name: &str, options: &str) -> String {
    let (create, quoted) = (create_role(name, "NOLOGIN"), identifier(name));
    format!("{create}ALTER ROLE {quoted} WITH NOLOGIN NOSUPERUSER {options} PASSWORD NULL;\n")
}

/// Sets the session defaults of a role or database, and records them in `quorate.given`.
fn own<N: Display, V: Display>(kind: &str, name: &str, parameters: impl IntoIterator<Item = (N, V)>) -> String {
    let set = |(parameter, value): (N, V)| {
        format!(
            "ALTER {kind} {} SET {};\n\
             INSERT INTO quorate.given VALUES ('{}', {}, '{parameter}', clock_timestamp())\n\
             ON CONFLICT (kind, name, parameter) DO UPDATE SET at = excluded.at;\n",
            identifier(name),
            setting(&parameter.to_string(), &value.to_string()),
            kind.to_lowercase(),
            literal(name)
        )
    };
    parameters.into_iter().map(set).collect()
}

/// Returns the clause that follows `SET`.
pub(super) fn setting(parameter: &str, value: &str) -> String {
    let values = elements(parameter, value).unwrap_or_else(|| vec![value.to_owned()]);
    let values: Vec<String> = values.iter().map(|value| literal(value)).collect();
    let values = if values.is_empty() { literal("") } else { values.join(", ") };
    // The two parts of an extension's parameter are quoted separately.
    let name: Vec<String> = parameter.split('.').map(identifier).collect();
    format!("{} TO {values}", name.join("."))
}
