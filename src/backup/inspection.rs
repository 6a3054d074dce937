//! Checks a restored copy before it replaces the data: invalid databases, open prepared transactions, and the `--show` query.
//!
//! The inspection program is sent with each run, so the checks also work on nodes that an earlier release has set up.

use std::fmt::Write as _;
use std::time::Duration;

use serde::Deserialize;

use super::error::BackupError;
use super::nodes::{AS_POSTGRES_WATCHED, TIME_LIMIT};
use crate::cluster::{Cluster, NodeName, shell_word};
use crate::component::pgbackrest::CONFIGURATION;
use crate::host::{Command, Fleet};
use crate::message::{Phrase, ToMessage, phrase};
use crate::observe::psql;

/// The title of the inspection.
pub const INSPECTING: Phrase = phrase!("inspecting the restored copy");

/// The checks that a restored copy must pass.
#[derive(Debug)]
pub struct Checks<'a> {
    /// A query that must succeed.
    pub query: Option<&'a str>,
    /// The database of the query.
    pub database: &'a str,
    /// The time limit of the query.
    pub timeout: Duration,
    /// Whether the copy may have invalid databases.
    pub allow_invalid_databases: bool,
}

impl Checks<'_> {
    /// Returns the time limit as `--show-timeout` takes it.
    pub fn timeout_text(&self) -> String {
        humantime::format_duration(self.timeout).to_string().replace(' ', "")
    }
}

/// The output of `inspection.py`.
#[derive(Debug, Deserialize)]
pub struct Inspection {
    /// The databases that an unfinished `DROP DATABASE` has left invalid.
    pub invalid_databases: Vec<String>,
    /// The open prepared transactions.
    pub prepared: Vec<PreparedTransaction>,
    /// Why the prepared transactions could not be listed.
    pub prepared_error: Option<String>,
    query: Option<Query>,
}

/// A prepared transaction that is open in the restored copy.
#[derive(Debug, Deserialize)]
pub struct PreparedTransaction {
    /// The global transaction identifier.
    pub gid: String,
    /// The database of the transaction.
    pub database: String,
    /// The role that prepared it.
    pub owner: String,
    /// When it was prepared.
    #[serde(rename = "prepared")]
    pub time: String,
}

/// The result of a successful `--show` query.
#[derive(Debug, Deserialize)]
pub struct QueryResult {
    /// The role that ran the query.
    pub role: String,
    /// The output of psql.
    pub output: String,
}

/// The outcome of the `--show` query.
#[derive(Debug, Deserialize)]
#[serde(tag = "outcome", rename_all = "snake_case")]
enum Query {
    Done(QueryResult),
    Failed { message: String },
    Locked { message: String },
    TimedOut { message: String },
    NoRole,
}

pub(super) async fn run(cluster: &Cluster, node: &NodeName, checks: &Checks<'_>) -> Result<Inspection, BackupError> {
    let script = format!("{}{AS_POSTGRES_WATCHED}", include_str!("inspection.sh"));
    let (port, timeout) = (cluster.postgresql.port.to_string(), checks.timeout.as_millis().to_string());
    let query = checks.query.unwrap_or_default();
    let args = [include_str!("inspection.py"), CONFIGURATION, &port, checks.database, query, &timeout];
    let command = Command::new("restore", INSPECTING.to_message(), script).args(args).timeout(TIME_LIMIT).watched();
    let (fleet, mut unreachable) = Fleet::connect_database_nodes(cluster).await?;
    let output = match fleet.host(node) {
        Some(host) => host.run(&command).await.map_err(|error| vec![error]),
        None => Err(unreachable.remove(node).into_iter().collect()),
    };
    fleet.close().await;
    let output = output?;
    serde_json::from_slice(&output.stdout)
        .map_err(|_| BackupError::Inspection(node.clone(), output.errors().trim().to_owned()))
}

impl Inspection {
    /// Fails if the copy must not replace the data. Otherwise returns the result of the query, if there is one.
    pub fn accept(self, checks: &Checks<'_>) -> Result<Option<QueryResult>, BackupError> {
        if !self.invalid_databases.is_empty() && !checks.allow_invalid_databases {
            return Err(BackupError::InvalidDatabases(self.invalid_databases));
        }
        match self.query {
            None => Ok(None),
            Some(Query::Done(result)) => Ok(Some(result)),
            Some(Query::Failed { message }) => Err(BackupError::QueryFailed(message)),
            Some(Query::Locked { message }) => Err(BackupError::QueryBlocked(message)),
            Some(Query::TimedOut { message }) => {
                Err(BackupError::QueryTimedOut { timeout: checks.timeout_text(), error: message })
            }
            Some(Query::NoRole) => Err(BackupError::NoQueryRole(checks.database.to_owned())),
        }
    }
}

impl PreparedTransaction {
    /// Returns the identifier as an SQL string constant.
    pub fn quoted_gid(&self) -> String {
        literal(&self.gid)
    }

    /// Returns the psql arguments, quoted for a shell, that commit the transaction and that roll it back.
    pub fn psql_arguments(&self) -> [String; 2] {
        ["COMMIT", "ROLLBACK"].map(|verb| {
            let statement = format!("{verb} PREPARED {}", self.quoted_gid());
            format!("-d {} -c {}", shell_word(psql::dbname(&self.database)), shell_word(statement))
        })
    }
}

/// Quotes `text` as an SQL string constant on one line, for any value of `standard_conforming_strings`.
fn literal(text: &str) -> String {
    let mut quoted = String::new();
    for c in text.chars() {
        match c {
            '\'' | '\\' => quoted.extend([c, c]),
            c if c.is_ascii_control() => drop(write!(quoted, "\\x{:02X}", u32::from(c))),
            c => quoted.push(c),
        }
    }
    format!("{}'{quoted}'", if quoted.contains('\\') { "E" } else { "" })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_identifier_stays_text_in_sql() {
        assert_eq!(literal("it's"), "'it''s'");
        assert_eq!(literal("a\\b\n1"), r"E'a\\b\x0A1'");
    }

    #[test]
    fn a_copy_is_accepted_only_if_it_passes_the_checks() {
        let accept = |invalid: &str, query: &str, allow_invalid_databases| {
            let text = format!(r#"{{"prepared": [], "invalid_databases": [{invalid}], "query": {query}}}"#);
            let checks =
                Checks { query: None, database: "shop", timeout: Duration::from_secs(90), allow_invalid_databases };
            serde_json::from_str::<Inspection>(&text).unwrap().accept(&checks)
        };
        let done = r#"{"outcome": "done", "role": "app", "output": "1"}"#;
        assert!(matches!(accept(r#""old""#, done, false), Err(BackupError::InvalidDatabases(_))));
        assert_eq!(accept(r#""old""#, done, true).unwrap().unwrap().role, "app");
        let timed_out = accept("", r#"{"outcome": "timed_out", "message": "canceled"}"#, false).unwrap_err();
        assert_eq!((timed_out.exit_code(), timed_out.to_string().ends_with("within 1m30s")), (5, true));
    }
}
