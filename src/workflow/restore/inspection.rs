//! Checks a restored copy before it replaces the data: invalid databases, open prepared transactions, and the `--show` query.

use std::fmt::Write as _;
use std::time::Duration;

use serde::Deserialize;

use super::{Restore, RestoreReport, steps};
use crate::backup::{BackupError, Task, nodes};
use crate::cluster::shell_word;
use crate::message::{Phrase, ToMessage, msg, phrase};
use crate::observe::{millis, psql};
use crate::protocol::{InspectionRequest, QueryOutput, TaskRequest};
use crate::workflow::{Session, Stage, StageKind};

pub(super) const INSPECTING: Phrase = phrase!("inspecting the restored copy");

/// The checks that a restored copy must pass.
#[derive(Debug, Clone, Default)]
pub struct Checks {
    /// A query that must succeed.
    pub query: Option<String>,
    /// The database of the query.
    pub database: String,
    /// The time limit of the query.
    pub timeout: Duration,
    /// Whether the copy may have invalid databases.
    pub allow_invalid_databases: bool,
}

impl Checks {
    /// Returns the time limit as `--show-timeout` takes it.
    pub fn timeout_text(&self) -> String {
        humantime::format_duration(self.timeout).to_string().replace(' ', "")
    }
}

/// The result of `node/quorate_node/restore/inspection.py`.
#[derive(Debug, Deserialize)]
pub struct Inspection {
    /// The databases that an unfinished `DROP DATABASE` has left invalid.
    pub invalid_databases: Vec<String>,
    /// The open prepared transactions.
    pub prepared: Vec<PreparedTransaction>,
    /// Why the prepared transactions could not be listed.
    pub prepared_error: Option<String>,
    /// The subscriptions, each as `DATABASE.NAME` with its slot.
    subscriptions: Vec<String>,
    /// The names of all databases.
    databases: Vec<String>,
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

/// The outcome of the `--show` query.
#[derive(Debug, Clone, Deserialize)]
#[serde(tag = "outcome", rename_all = "snake_case")]
enum Query {
    Done(QueryOutput),
    Failed { message: String },
    Locked { message: String },
    TimedOut { message: String },
    NoRole,
}

/// Runs the checks and the `--show` query on the temporary server, and fails if the copy must not replace the data.
pub(super) struct InspectCopy;

impl Stage<Restore> for InspectCopy {
    const NAME: &'static str = "inspect-copy";
    const KIND: StageKind = StageKind::Check;

    async fn run(&self, restore: &mut Restore, session: &Session<'_>) -> Result<(), BackupError> {
        let (host, checks) = (steps::host(session.fleet, &restore.copy()?.node)?, &restore.checks);
        let request = TaskRequest::Inspect(InspectionRequest {
            database: checks.database.clone(),
            query: checks.query.clone(),
            timeout_ms: millis(checks.timeout),
        });
        let inspect = async {
            let answer = nodes::perform::<Inspection>(host, Task::Restore, INSPECTING, &request).await?;
            answer.map_err(|failure| BackupError::Inspection(host.name.clone(), failure.cause().english().to_owned()))
        };
        let inspection = session.events.step(host.name.as_str(), INSPECTING.to_message(), inspect).await?;
        let accepted = inspection.accept(checks);
        // A publisher never sends a change again that the subscription has confirmed.
        let skipped = (!inspection.subscriptions.is_empty() && !restore.is_rehearsal()).then(|| {
            let names = inspection.subscriptions.join(", ");
            if session.cluster.backup.is_none() {
                return msg!("these subscriptions will be disabled in the copy; do not drop their slots, which the original uses: {names}");
            }
            msg!(
                "these subscriptions will be disabled, because they would skip changes: {names}; after the restore, drop each one and its slot on the publisher, empty its tables and create it again"
            )
        });
        let declared = session.cluster.postgresql.databases.iter().map(|database| database.name.as_str());
        let absent: Vec<&str> = declared.filter(|name| !inspection.databases.iter().any(|one| one == name)).collect();
        let created = (!absent.is_empty() && !restore.is_rehearsal()).then(|| {
            msg!(
                "these databases of the inventory do not exist at the recovery target, and will be created empty: {names}; if they were dropped, choose an earlier time",
                names = absent.join(", ")
            )
        });
        restore.reports.push(RestoreReport::Inspected(inspection, restore.slots.clone()));
        restore.reports.extend(skipped.into_iter().chain(created).map(RestoreReport::Warning));
        restore.reports.extend(accepted?.map(RestoreReport::Queried));
        Ok(())
    }
}

impl Inspection {
    /// Fails if the copy must not replace the data. Otherwise returns the result of the query, if there is one.
    fn accept(&self, checks: &Checks) -> Result<Option<QueryOutput>, BackupError> {
        if !self.invalid_databases.is_empty() && !checks.allow_invalid_databases {
            return Err(BackupError::InvalidDatabases(self.invalid_databases.clone()));
        }
        match self.query.clone() {
            None => Ok(None),
            Some(Query::Done(result)) => Ok(Some(result)),
            Some(Query::Failed { message }) => Err(BackupError::QueryFailed(message)),
            Some(Query::Locked { message }) => Err(BackupError::QueryBlocked(message)),
            Some(Query::TimedOut { message }) => {
                Err(BackupError::QueryTimedOut { timeout: checks.timeout_text(), error: message })
            }
            Some(Query::NoRole) => Err(BackupError::NoQueryRole(checks.database.clone())),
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
            let text = format!(
                r#"{{"prepared": [], "subscriptions": [], "databases": [], "invalid_databases": [{invalid}], "query": {query}}}"#
            );
            let checks = Checks {
                query: None,
                database: "shop".to_owned(),
                timeout: Duration::from_secs(90),
                allow_invalid_databases,
            };
            serde_json::from_str::<Inspection>(&text).unwrap().accept(&checks)
        };
        let done = r#"{"outcome": "done", "role": "app", "output": "1"}"#;
        assert!(matches!(accept(r#""old""#, done, false), Err(BackupError::InvalidDatabases(_))));
        assert_eq!(accept(r#""old""#, done, true).unwrap().unwrap().role, "app");
        let timed_out = accept("", r#"{"outcome": "timed_out", "message": "canceled"}"#, false).unwrap_err();
        assert_eq!((timed_out.exit_code(), timed_out.to_string().ends_with("within 1m30s")), (5, true));
    }
}
