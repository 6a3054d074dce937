//! The SQL that makes roles and databases as the inventory says.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;

use super::sessions::{SESSION_LIMITS, exemptions};
use super::sql::{array, identifier, literal};
use crate::cluster::{PROBE_ROLE, REPLICATION_ROLE, REWIND_ROLE, SUPERUSER, SecretName, elements};
use crate::component::desired::Content;
use crate::component::inputs::{Inputs, RenderError};

/// The verifier's table, in the database `postgres`.
pub const PROBE_TABLE: &str = "quorate.probe";

/// The roles that the cluster itself logs in as.
pub(super) const OWN_ROLES: [&str; 4] = [SUPERUSER, REPLICATION_ROLE, REWIND_ROLE, PROBE_ROLE];

/// The functions that `pg_rewind` calls on the source server.
const REWIND_FUNCTIONS: &str = "pg_ls_dir(text, boolean, boolean), pg_stat_file(text, boolean), pg_read_binary_file(text), \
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
        roles.insert(format!("role {name}"), Content::new(made_by_patroni(name, may, password) + &exempt(name)));
    }
    let probe =
        role(PROBE_ROLE, "NOREPLICATION NOBYPASSRLS NOCREATEDB NOCREATEROLE", inputs.secret(&SecretName::Probe)?);
    roles.insert(format!("role {PROBE_ROLE}"), Content::new(probe + &probe_table() + &exempt(PROBE_ROLE)));
    for wanted in &inputs.cluster.postgresql.roles {
        let password = inputs.secret(&SecretName::Role(wanted.name.as_str().to_owned()))?;
        let options = format!(
            "{} NOBYPASSRLS {} {}",
            if wanted.replication { "REPLICATION" } else { "NOREPLICATION" },
            if wanted.createdb { "CREATEDB" } else { "NOCREATEDB" },
            if wanted.createrole { "CREATEROLE" } else { "NOCREATEROLE" }
        );
        let sql =
            role(wanted.name.as_str(), &options, password) + &own("ROLE", wanted.name.as_str(), &wanted.parameters);
        roles.insert(format!("role {}", wanted.name), Content::new(sql));
    }
    for database in &inputs.cluster.postgresql.databases {
        let name = database.name.as_str();
        let (quoted, owner) = (identifier(name), identifier(database.owner.as_str()));
        // CREATE DATABASE can't stand in a block of code: psql runs the statement that the query returns.
        let sql = format!(
            "SELECT {} WHERE NOT EXISTS (SELECT FROM pg_database WHERE datname = {})\n\\gexec\n\
             ALTER DATABASE {quoted} OWNER TO {owner};\n{}",
            literal(&format!("CREATE DATABASE {quoted} OWNER {owner}")),
            literal(name),
            own("DATABASE", name, &database.parameters)
        );
        roles.insert(format!("database {name}"), Content::new(sql));
    }
    Ok(roles)
}

/// Returns whether the cluster itself logs in as a role.
pub fn is_own_role(name: &str) -> bool {
    OWN_ROLES.contains(&name)
}

/// The SQL of the roles and databases named, in the order in which they need each other: roles before what they own. Feed it
/// to `psql -X -v ON_ERROR_STOP=1 -d postgres` on the leader by standard input.
pub fn roles_sql(roles: &BTreeMap<String, Content>, named: &BTreeSet<String>) -> Content {
    let mut sql = String::from(
        "-- Made by quorate. Passwords: no log, no history and no view of what is or was run may keep these statements.\n\
         SET log_statement = 'none';\nSET log_min_duration_statement = -1;\nSET log_min_error_statement = 'panic';\n\
         SET track_activities = off;\nSET pg_stat_statements.track = 'none';\nSET pgaudit.log = 'none';\n\
         SET password_encryption = 'scram-sha-256';\nSET standard_conforming_strings = on;\n\
         -- Where commits wait for a standby and none is there, a new password could wait for one that needs it to log in.\n\
         SELECT 'SET synchronous_commit = local' WHERE NOT EXISTS (\n\
             SELECT FROM pg_stat_replication WHERE sync_state IN ('sync', 'quorum'))\n\\gexec\n",
    );
    let limits = array(SESSION_LIMITS);
    sql.extend([
        "SELECT count(set_config(name, '0', false)) AS disabled FROM pg_settings WHERE name = ANY (",
        &limits,
        ")\n\\gset\n",
    ]);
    sql.push_str(GIVEN);
    sql.push_str(&replication_roles(named));
    for kind in ["role ", "database "] {
        for (_, content) in roles.iter().filter(|(name, _)| name.starts_with(kind) && named.contains(*name)) {
            sql.push_str(content.expose());
        }
    }
    sql.push_str(&reopened(named));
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

/// Recreates the roles that Patroni created at bootstrap, and restores their privileges.
fn replication_roles(named: &BTreeSet<String>) -> String {
    let mut sql = String::new();
    for role in [REPLICATION_ROLE, REWIND_ROLE].into_iter().filter(|role| named.contains(&format!("role {role}"))) {
        sql.extend([&create_role(role), "GRANT CONNECT ON DATABASE postgres TO ", role, ";\n"]);
        if role == REWIND_ROLE {
            sql.extend(["GRANT EXECUTE ON FUNCTION ", REWIND_FUNCTIONS, " TO ", role, ";\n"]);
        }
    }
    sql
}

/// Lets the owners of the named databases connect again. Other connection limits and privileges are not changed.
fn reopened(named: &BTreeSet<String>) -> String {
    let databases = array(named.iter().filter_map(|name| name.strip_prefix("database ")));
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
fn create_role(name: &str) -> String {
    let create = literal(&format!("CREATE ROLE {} LOGIN", identifier(name)));
    format!("SELECT {create} WHERE NOT EXISTS (SELECT FROM pg_roles WHERE rolname = {})\n\\gexec\n", literal(name))
}

/// Creates a role if it does not exist, and sets its attributes and its password.
fn role(name: &str, options: &str, password: &str) -> String {
    let (create, quoted, password) = (create_role(name), identifier(name), literal(password));
    format!("{create}ALTER ROLE {quoted} WITH LOGIN NOSUPERUSER {options} PASSWORD {password};\n{}", unlocked(name))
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
