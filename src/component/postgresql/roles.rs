//! The SQL that makes roles and databases as the inventory says.

use std::collections::{BTreeMap, BTreeSet};

use crate::cluster::{
    Identifier, PROBE_ROLE, ParameterValue, REPLICATION_ROLE, REWIND_ROLE, SUPERUSER, SecretName, elements,
};
use crate::component::desired::Content;
use crate::component::inputs::{Inputs, RenderError};

/// The verifier's table, in the database `postgres`.
pub const PROBE_TABLE: &str = "quorate.probe";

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
    // Patroni makes these three when it creates the database; a new password is ours to set, before its file has it.
    for (name, may, secret) in [
        (SUPERUSER, "SUPERUSER", SecretName::Superuser),
        (REPLICATION_ROLE, "NOSUPERUSER REPLICATION", SecretName::Replication),
        (REWIND_ROLE, "NOSUPERUSER NOREPLICATION", SecretName::Rewind),
    ] {
        let password = inputs.secret(&secret)?;
        roles.insert(format!("role {name}"), Content::new(made_by_patroni(name, may, password)));
    }
    let probe =
        role(PROBE_ROLE, "NOREPLICATION NOBYPASSRLS NOCREATEDB NOCREATEROLE", inputs.secret(&SecretName::Probe)?);
    roles.insert(format!("role {PROBE_ROLE}"), Content::new(probe + &probe_table()));
    for wanted in &inputs.cluster.postgresql.roles {
        let password = inputs.secret(&SecretName::Role(wanted.name.as_str().to_owned()))?;
        let options = format!(
            "{} NOBYPASSRLS {} {}",
            if wanted.replication { "REPLICATION" } else { "NOREPLICATION" },
            if wanted.createdb { "CREATEDB" } else { "NOCREATEDB" },
            if wanted.createrole { "CREATEROLE" } else { "NOCREATEROLE" }
        );
        let sql = role(wanted.name.as_str(), &options, password) + &own("ROLE", &wanted.name, &wanted.parameters);
        roles.insert(format!("role {}", wanted.name), Content::new(sql));
    }
    for database in &inputs.cluster.postgresql.databases {
        let name = database.name.as_str();
        let owner = database.owner.as_str();
        // CREATE DATABASE can't stand in a block of code: psql runs the statement that the query returns.
        let (create, literal) = (format!("CREATE DATABASE \"{name}\" OWNER \"{owner}\""), quoted(name));
        let sql = format!(
            "SELECT {} WHERE NOT EXISTS (SELECT FROM pg_database WHERE datname = {literal})\n\\gexec\n\
             ALTER DATABASE \"{name}\" OWNER TO \"{owner}\";\n{}",
            quoted(&create),
            own("DATABASE", &database.name, &database.parameters)
        );
        roles.insert(format!("database {name}"), Content::new(sql));
    }
    Ok(roles)
}

/// Returns whether the cluster itself logs in as a role.
pub fn is_own_role(name: &str) -> bool {
    [SUPERUSER, REPLICATION_ROLE, REWIND_ROLE, PROBE_ROLE].contains(&name)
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
    sql.push_str(GIVEN);
    for kind in ["role ", "database "] {
        for (_, content) in roles.iter().filter(|(name, _)| name.starts_with(kind) && named.contains(*name)) {
            sql.push_str(content.expose());
        }
    }
    let named: Vec<String> = named.iter().map(|name| quoted(name)).collect();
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
    let alter = quoted(&format!("ALTER ROLE \"{name}\" LOGIN {may} PASSWORD {}", quoted(password)));
    let exists = format!("EXISTS (SELECT FROM pg_roles WHERE rolname = {})", quoted(name));
    format!("SELECT {alter} WHERE {exists}\n\\gexec\n{}", unlocked(name))
}

/// Lets a role in that was shut out by an end of its password or a limit of no connection; any other end or limit stays.
fn unlocked(name: &str) -> String {
    let statement = |change: &str, condition: &str| {
        let alter = quoted(&format!("ALTER ROLE \"{name}\" {change}"));
        format!("SELECT {alter} FROM pg_roles WHERE rolname = {} AND {condition}\n\\gexec\n", quoted(name))
    };
    statement("VALID UNTIL 'infinity'", "rolvaliduntil < now()") + &statement("CONNECTION LIMIT -1", "rolconnlimit = 0")
}

/// Creates the role if it is not there, then sets what it may do and its password.
fn role(name: &str, options: &str, password: &str) -> String {
    let create = quoted(&format!("CREATE ROLE \"{name}\" LOGIN"));
    format!(
        "SELECT {create} WHERE NOT EXISTS (SELECT FROM pg_roles WHERE rolname = {})\n\\gexec\n\
         ALTER ROLE \"{name}\" WITH LOGIN NOSUPERUSER {options} PASSWORD {};\n{}",
        quoted(name),
        quoted(password),
        unlocked(name)
    )
}

/// Gives a role or database the values that its sessions begin with.
fn own(kind: &str, name: &Identifier, parameters: &BTreeMap<Identifier, ParameterValue>) -> String {
    let set = |(parameter, value): (&Identifier, &ParameterValue)| {
        let value = value.to_string();
        let values = elements(parameter.as_str(), &value).unwrap_or_else(|| vec![value]);
        let values: Vec<String> = values.iter().map(|value| quoted(value)).collect();
        let values = if values.is_empty() { quoted("") } else { values.join(", ") };
        // The name of an extension's parameter has two parts, each quoted by itself.
        format!(
            "ALTER {kind} \"{name}\" SET \"{}\" TO {values};\n\
             INSERT INTO quorate.given VALUES ('{}', '{name}', '{parameter}', clock_timestamp())\n\
             ON CONFLICT (kind, name, parameter) DO UPDATE SET at = excluded.at;\n",
            parameter.as_str().replace('.', "\".\""),
            kind.to_lowercase()
        )
    };
    parameters.iter().map(set).collect()
}

/// A string constant of SQL. A backslash is itself, because `standard_conforming_strings` is on; a NUL or a line break is
/// refused when a secret is read. psql would take `:name` for a variable, but not inside a constant.
fn quoted(text: &str) -> String {
    format!("'{}'", text.replace('\'', "''"))
}
