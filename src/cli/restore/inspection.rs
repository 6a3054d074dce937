//! Checks a restored state before it replaces the data: invalid databases, open prepared transactions, and the `--show` query.
//!
//! The inspection script is sent with each run, so the checks also work on nodes that an earlier release has set up.

use std::fmt::Write as _;
use std::time::Duration;

use quorate::cluster::{Cluster, NodeName, exit, shell_word};
use quorate::component::pgbackrest::CONFIGURATION;
use quorate::host::{Command, HostError};
use quorate::message::{Message, Phrase, ToMessage, msg, phrase};
use serde::Deserialize;
use serde_json::json;

use crate::cli::backup::{LONGEST, WHILE_WE_WAIT};
use crate::cli::context::{Context, unreachable};
use crate::cli::failure::Failure;
use crate::cli::usage::InvalidValue;

const DEFAULT_DATABASE: &str = "postgres";
const DEFAULT_TIMEOUT: &str = "5min";

/// The hint that ends every refusal of a restore.
pub(super) const UNCHANGED: Phrase = phrase!("The cluster's live data was not changed.");

/// The options of `restore` that control the inspection.
#[derive(Debug, clap::Args)]
pub(super) struct Checks {
    /// Run this query on the restored copy and print its result; if the query fails, the data is not replaced
    #[arg(long, value_name = "SQL", conflicts_with = "forget")]
    show: Option<String>,
    /// Run the --show query in this database
    #[arg(long, value_name = "NAME", default_value = DEFAULT_DATABASE)]
    database: String,
    /// Cancel the --show query after this time
    #[arg(long, value_name = "DURATION", default_value = DEFAULT_TIMEOUT, value_parser = timeout, requires = "show")]
    show_timeout: Duration,
    /// Continue even if an unfinished DROP DATABASE has left an invalid database in the restored copy
    #[arg(long, conflicts_with = "forget")]
    allow_invalid_databases: bool,
}

/// Parses `--show-timeout` within the range of `statement_timeout`.
fn timeout(text: &str) -> Result<Duration, InvalidValue> {
    let allowed = Duration::from_millis(1)..=LONGEST;
    let duration = humantime::parse_duration(text).ok().filter(|duration| allowed.contains(duration));
    duration.ok_or_else(|| InvalidValue(msg!("expected a duration from 1ms to 7d, such as 30s or 2h")))
}

impl Checks {
    /// Returns these options as they are typed in a shell, each after a space.
    pub(super) fn words(&self) -> String {
        let mut words = String::new();
        if let Some(query) = &self.show {
            if self.database != DEFAULT_DATABASE {
                let _ = write!(words, " --database={}", shell_word(&self.database));
            }
            let _ = write!(words, " --show={}", shell_word(query));
            if timeout(DEFAULT_TIMEOUT).ok() != Some(self.show_timeout) {
                let _ = write!(words, " --show-timeout={}", self.timeout_text());
            }
        }
        if self.allow_invalid_databases {
            words.push_str(" --allow-invalid-databases");
        }
        words
    }

    fn timeout_text(&self) -> String {
        humantime::format_duration(self.show_timeout).to_string().replace(' ', "")
    }
}

/// The cluster whose backups were restored, by its system identifier.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Origin {
    ThisCluster,
    OtherCluster,
}

/// The output of `inspection.py`.
#[derive(Debug, Deserialize)]
struct Inspection {
    is_other_cluster: bool,
    /// Whether the node's restore script is of an earlier release, which recovers up to the first commit after the time.
    has_time_target: bool,
    invalid_databases: Vec<String>,
    prepared: Vec<Prepared>,
    /// Why the prepared transactions could not be listed.
    prepared_error: Option<String>,
    query: Option<Query>,
}

/// A prepared transaction that is open in the restored state.
#[derive(Debug, Deserialize)]
struct Prepared {
    gid: String,
    database: String,
    owner: String,
    #[serde(rename = "prepared")]
    time: String,
}

/// The outcome of the `--show` query.
#[derive(Debug, Deserialize)]
#[serde(tag = "outcome", rename_all = "snake_case")]
enum Query {
    Done { role: String, output: String },
    Failed { message: String },
    Locked { message: String },
    TimedOut { message: String },
    NoRole,
}

/// Inspects the state that was restored on `node` and prints the results. Fails if that state must not replace the data.
pub(super) fn run(context: &Context, cluster: &Cluster, node: &NodeName, checks: &Checks) -> Result<Origin, Failure> {
    let inspection = collect(context, cluster, node, checks)?;
    if inspection.has_time_target {
        context.warning(msg!("the restore script on {node} is from an earlier release and may replay part of a transaction that committed after the recovery target; `quorate apply` updates the script"));
    }
    if let Some(error) = &inspection.prepared_error {
        context.warning(msg!("could not list the open prepared transactions: {error}"));
    }
    list_prepared(context, &inspection.prepared)?;
    for database in &inspection.invalid_databases {
        if context.json {
            context.json_lines("restore")?.record("invalid_database", &json!({"database": database}))?;
        }
        if checks.allow_invalid_databases {
            context.warning(invalid_database(database));
        }
    }
    if !inspection.invalid_databases.is_empty() && !checks.allow_invalid_databases {
        return Err(invalid_databases(&inspection.invalid_databases));
    }
    inspection.query.map_or(Ok(()), |query| show(context, checks, query))?;
    Ok(if inspection.is_other_cluster { Origin::OtherCluster } else { Origin::ThisCluster })
}

fn collect(context: &Context, cluster: &Cluster, node: &NodeName, checks: &Checks) -> Result<Inspection, Failure> {
    const TITLE: Phrase = phrase!("inspecting the restored copy");
    let script = format!("{}{WHILE_WE_WAIT}", include_str!("inspection.sh"));
    let (port, timeout) = (cluster.postgresql.port.to_string(), checks.show_timeout.as_millis().to_string());
    let query = checks.show.as_deref().unwrap_or_default();
    let args = [include_str!("inspection.py"), CONFIGURATION, &port, &checks.database, query, &timeout];
    let work = async {
        let (fleet, mut away) = Context::reachable(cluster).await?;
        let command = Command::new("restore", TITLE.to_message(), &script).args(args).timeout(LONGEST).watched();
        let answer: Result<_, Vec<HostError>> = match fleet.hosts().find(|host| host.name == *node) {
            Some(host) => host.run(&command).await.map_err(|error| vec![error]),
            None => Err(away.remove(node).into_iter().collect()),
        };
        fleet.close().await;
        answer.map_err(unreachable)
    };
    let output = Context::block_on(context.watched(TITLE, work))?;
    serde_json::from_slice(&output.stdout).map_err(|_| {
        let message = msg!("could not inspect the restored copy on {node}");
        let hint = msg!("Correct the problem shown above, then run the command again.");
        Failure { detail: Some(output.errors().trim().to_owned()), ..refusal(message, hint) }
    })
}

fn refusal(message: Message, hint: Message) -> Failure {
    Failure { code: exit::REFUSED, hints: vec![hint, UNCHANGED.to_message()], ..Failure::bug(message) }
}

fn invalid_database(name: &str) -> Message {
    msg!("database \"{name}\" is invalid in the restored copy")
}

fn invalid_databases(names: &[String]) -> Failure {
    let hint = msg!(
        "DROP DATABASE was in progress at the recovery target. Choose a --time before it began. If you do not need the database, add --allow-invalid-databases."
    );
    refusal(Message::lines(names.iter().map(|name| invalid_database(name))), hint)
}

/// Prints the result of the query, or returns why it has none.
fn show(context: &Context, checks: &Checks, query: Query) -> Result<(), Failure> {
    let (message, detail, hint) = match query {
        Query::Done { role, output } => {
            if context.json {
                let record = json!({"database": checks.database, "role": role, "output": output});
                context.json_lines("restore")?.record("query", &record)?;
            }
            Context::note(output.trim_end());
            return Ok(());
        }
        Query::Failed { message } => (
            msg!("the --show query failed"),
            Some(message),
            msg!("Check the query, --database and the recovery target."),
        ),
        Query::Locked { message } => (
            msg!(
                "the --show query is blocked by a lock of a transaction that was open or prepared at the recovery target"
            ),
            Some(message),
            msg!("Query another table, or choose a --time before that transaction began or after it ended."),
        ),
        Query::TimedOut { message } => (
            msg!("the --show query did not finish within {timeout}", timeout = checks.timeout_text()),
            Some(message),
            msg!("Use a faster query, or allow more time with --show-timeout."),
        ),
        Query::NoRole => (
            msg!(
                "no role can run the --show query in database \"{database}\": its objects belong to roles without LOGIN, and querying them as a superuser is not safe",
                database = checks.database
            ),
            None,
            msg!("Choose another --database, or omit --show."),
        ),
    };
    Err(Failure { detail, ..refusal(message, hint) })
}

/// Lists the open prepared transactions, with the commands that finish them after the restore.
fn list_prepared(context: &Context, prepared: &[Prepared]) -> Result<(), Failure> {
    if !prepared.is_empty() {
        context.warning(msg!("prepared transactions are open in the restored copy and hold their locks until you finish them; after the restore, commit or roll back each one as its transaction manager decided"));
    }
    for Prepared { gid, database, owner, time } in prepared {
        let [commit, rollback] = ["COMMIT", "ROLLBACK"].map(|verb| {
            let statement = format!("{verb} PREPARED {}", literal(gid));
            format!("{} -- -d {} -c {}", context.command("psql"), shell_word(dbname(database)), shell_word(statement))
        });
        let description =
            msg!("{gid} in database \"{database}\", prepared by \"{owner}\" at {time}", gid = literal(gid));
        // The commands are not wrapped, so that they can be pasted.
        Context::note(&format!("  {}\n    {commit}\n    {rollback}", context.err.translate(description)));
        if context.json {
            let record = json!({
                "gid": gid, "database": database, "owner": owner, "prepared": time, "commit": commit, "rollback": rollback,
            });
            context.json_lines("restore")?.record("prepared_transaction", &record)?;
        }
    }
    Ok(())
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

/// Returns the argument of psql's `-d` for a database. psql reads a name with `=` or a URI prefix as a connection string.
fn dbname(name: &str) -> String {
    if name.contains('=') || name.contains("://") {
        format!("dbname='{}'", name.replace('\\', r"\\").replace('\'', r"\'"))
    } else {
        name.to_owned()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_stay_text_in_the_printed_commands() {
        assert_eq!(literal("it's"), "'it''s'");
        assert_eq!(literal("a\\b\n1"), r"E'a\\b\x0A1'");
        assert_eq!(dbname("my shop's"), "my shop's");
        assert_eq!(dbname(r"host=a'b\"), r"dbname='host=a\'b\\'");
        assert_eq!(dbname("postgres://a"), "dbname='postgres://a'");
    }

    #[test]
    fn the_timeout_is_never_unlimited() {
        assert_eq!(timeout("90s").ok(), Some(Duration::from_secs(90)));
        for text in ["0s", "1ns", "30d", "5", ""] {
            assert!(timeout(text).is_err(), "{text}");
        }
    }
}
