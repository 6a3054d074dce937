//! `quorate restore`.

pub(super) mod point;
mod results;
mod run;
mod slots;

use std::fmt::Write as _;
use std::process::ExitCode;
use std::time::Duration;

use quorate::backup;
use quorate::cluster::shell_word;
use quorate::message::{Phrase, msg, phrase};
use quorate::workflow::restore::{
    Checks, INCOMPLETE_RECOVERY, Point, RestorePurpose, RestoreRequest, Target, Wish, unfinished_restores,
};

use crate::cli::context::Context;
use crate::cli::failure::Failure;
use crate::cli::help;
use crate::cli::options::InvalidValue;
use crate::cli::options::not_blank;
use crate::cli::workflow::WorkflowCommand;

const DEFAULT_DATABASE: &str = "postgres";
pub(super) const DEFAULT_TIMEOUT: &str = "5min";

/// Options of `restore`.
#[derive(Debug, clap::Args)]
#[command(after_help = details())]
pub(crate) struct Restore {
    #[command(flatten)]
    what: What,
    /// Follow this timeline instead of the one that the cluster was on at the recovery target
    #[arg(long, value_name = "NUMBER", value_parser = timeline, conflicts_with_all = ["undo", "forget", "cancel"])]
    timeline: Option<u32>,
    #[command(flatten)]
    checks: CheckOptions,
    /// Test the restore on a temporary copy, without replacing the cluster's data
    #[arg(long, conflicts_with_all = ["forget", "cancel"])]
    rehearse: bool,
    /// Run the test of --rehearse on this node instead of the leader
    #[arg(long, value_name = "NODE", requires = "rehearse", conflicts_with_all = ["undo", "in_place"])]
    node: Option<String>,
    /// Stop the cluster and restore over the leader's data; this needs no free space, but cannot be undone
    #[arg(long, conflicts_with_all = ["rehearse", "undo", "forget", "cancel"])]
    in_place: bool,
    /// Accept a recovery that ends before its target, at damaged or missing WAL; the later changes are lost
    #[arg(long, value_name = "CHECK", value_parser = [INCOMPLETE_RECOVERY], conflicts_with_all = ["undo", "forget", "cancel"])]
    ignore: Vec<String>,
    /// Do not ask for confirmation
    #[arg(short, long)]
    yes: bool,
}

/// The options that select the operation.
#[derive(Debug, clap::Args)]
#[allow(clippy::struct_excessive_bools, reason = "clap needs one field for each option")]
#[group(required = true, multiple = false)]
struct What {
    /// Restore to this time, given with its UTC offset: '2026-12-01 14:03:00+09:00', or '10 minutes ago'
    #[arg(long, value_name = "TIME")]
    time: Option<String>,
    /// Restore to just before this transaction; `extract --find` lists the IDs
    #[arg(long, value_name = "ID", value_parser = point::transaction_id)]
    before: Option<u64>,
    /// Restore to the end of the WAL archive, for example to recover a lost cluster on new hosts
    #[arg(long)]
    latest: bool,
    /// Undo the last restore: replace the current data with the data from before that restore
    #[arg(long)]
    undo: bool,
    /// Delete the data from before the last restore, and any unused restored copy, on all hosts
    #[arg(long)]
    forget: bool,
    /// Stop an unfinished restore, and delete its restored files
    #[arg(long)]
    cancel: bool,
}

fn details() -> String {
    help::details(
        &[
            phrase!(
                "quorate first restores a copy next to the leader's data directory, while the cluster keeps running. It shows the recovery point and the result of the --show query, then asks for confirmation. Only then does the copy replace the data on all nodes."
            ),
            phrase!(
                "The restore runs on the host, and continues if quorate exits or loses the connection. Run the same command again to attach to it."
            ),
        ],
        &[
            ("quorate restore --time '2026-12-01 14:03:00+09:00' --rehearse", Phrase::EMPTY),
            (
                "quorate restore --time '2026-12-01 14:03:00+09:00' --database shop --show 'SELECT count(*) FROM orders'",
                Phrase::EMPTY,
            ),
            (
                "quorate restore --latest",
                phrase!("Restore the data of a lost cluster into a new cluster of the same name"),
            ),
            ("quorate restore --latest --rehearse --node db03", phrase!("Test the backups on a replica's host")),
            ("quorate restore --undo", phrase!("Return to the data from before the last restore")),
            ("quorate restore --forget", phrase!("Delete the data from before the last restore")),
        ],
    )
}

/// The options of `restore` that control the inspection.
#[derive(Debug, clap::Args)]
struct CheckOptions {
    /// Run this query on the restored copy and print its result; if the query fails, the data is not replaced
    #[arg(long, value_name = "SQL", value_parser = not_blank, conflicts_with_all = ["forget", "cancel"])]
    show: Option<String>,
    /// Run the --show query in this database
    #[arg(short, long, value_name = "NAME", value_parser = not_blank, default_value = DEFAULT_DATABASE)]
    database: String,
    /// Cancel the --show query after this time
    #[arg(long, value_name = "DURATION", default_value = DEFAULT_TIMEOUT, value_parser = timeout, requires = "show")]
    show_timeout: Duration,
    /// Continue even if an unfinished DROP DATABASE has left an invalid database in the restored copy
    #[arg(long, conflicts_with_all = ["forget", "cancel"])]
    allow_invalid_databases: bool,
}

/// Parses `--show-timeout` within the range of `statement_timeout`.
pub(super) fn timeout(text: &str) -> Result<Duration, InvalidValue> {
    let allowed = Duration::from_millis(1)..=backup::TIME_LIMIT;
    let duration = humantime::parse_duration(text).ok().filter(|duration| allowed.contains(duration));
    duration.ok_or_else(|| InvalidValue(msg!("expected a duration from 1ms to 7d, such as 30s or 2h")))
}

/// Parses `--timeline`. The names of WAL files have the timeline in hexadecimal with leading zeros, which must not pass for decimal.
pub(super) fn timeline(text: &str) -> Result<u32, InvalidValue> {
    let number = text.parse::<u32>().ok().filter(|number| *number > 0 && number.to_string() == text);
    number.ok_or_else(|| InvalidValue(msg!("expected a decimal timeline number without leading zeros, such as 12")))
}

impl CheckOptions {
    fn checks(&self) -> Checks {
        let (query, database, timeout) = (self.show.clone(), self.database.clone(), self.show_timeout);
        Checks { query, database, timeout, allow_invalid_databases: self.allow_invalid_databases }
    }

    /// Returns these options as they are typed in a shell, each after a space.
    fn words(&self) -> String {
        let mut words = String::new();
        if let Some(query) = &self.show {
            if self.database != DEFAULT_DATABASE {
                let _ = write!(words, " --database={}", shell_word(&self.database));
            }
            let _ = write!(words, " --show={}", shell_word(query));
            if timeout(DEFAULT_TIMEOUT).ok() != Some(self.show_timeout) {
                let _ = write!(words, " --show-timeout={}", self.checks().timeout_text());
            }
        }
        if self.allow_invalid_databases {
            words.push_str(" --allow-invalid-databases");
        }
        words
    }
}

/// Runs `restore`.
pub(crate) fn run(context: &Context, verb: &Restore) -> Result<ExitCode, Failure> {
    // The data of a restore stays on the hosts when backups are disabled.
    let only_deletes = verb.what.forget || verb.what.cancel;
    let cluster = if only_deletes { context.cluster_to_ask()? } else { super::backup::with_repository(context)? };
    context.begin_json("restore")?;
    let command = WorkflowCommand { context, cluster: &cluster, input: None, words: "", yes: verb.yes };
    let wish = match (&verb.what.time, verb.what.before) {
        (Some(time), _) => Wish::time("--time", time, verb.timeline)?,
        (_, Some(xid)) => Wish::before(xid, verb.timeline),
        _ if verb.what.latest => Wish::exact(Target::Latest, verb.timeline),
        _ if verb.what.undo => Wish::exact(Target::Undo, verb.timeline),
        _ if verb.what.cancel => return run::cancel(&WorkflowCommand { words: "restore --cancel", ..command }),
        _ => return run::forget(&WorkflowCommand { words: "restore --forget", ..command }),
    };
    let node = verb.node.as_deref().map(|name| context.database_node(name)).transpose()?;
    let Point { target, timeline, resolution } =
        point::resolve(context, &cluster, "restore", &wish, unfinished_restores)?;
    // A relative time means another one when a hint is followed.
    let mut words = match (&verb.what.time, verb.what.before) {
        (Some(time), _) => format!("restore --time '{}'", if resolution.is_some() { &target } else { time }),
        (_, Some(xid)) => format!("restore --before {xid}"),
        _ => format!("restore --{target}"),
    };
    if let Some(timeline) = verb.timeline {
        let _ = write!(words, " --timeline {timeline}");
    }
    let purpose = if verb.rehearse {
        RestorePurpose::Rehearsal
    } else if verb.in_place {
        words.push_str(" --in-place");
        RestorePurpose::InPlace
    } else {
        RestorePurpose::Replace
    };
    words.push_str(&verb.checks.words());
    let accepts_loss = !verb.ignore.is_empty();
    if accepts_loss {
        let _ = write!(words, " --ignore {INCOMPLETE_RECOVERY}");
    }
    let request = RestoreRequest { target: Target::stored(&target), timeline, resolution, purpose, node, accepts_loss };
    run::restore(&WorkflowCommand { words: &words, ..command }, request, &verb.checks.checks())
}

#[cfg(test)]
mod tests {
    use quorate::cluster::NodeName;

    use super::results::kept_data;
    use super::{Duration, timeout};

    #[test]
    fn the_last_message_says_which_data_is_kept() {
        let text =
            |was_undo, can_undo| kept_data(&NodeName::new("db02").unwrap(), was_undo, can_undo).english().to_owned();
        assert!(text(true, true).contains("(the restored data and everything written to it since) is kept on db02"));
        assert!(
            text(false, true)
                .starts_with("The data from before this restore is kept on db02. Run `quorate restore --undo`")
        );
        assert!(!text(false, false).contains("--undo"));
    }

    #[test]
    fn the_timeout_is_never_unlimited() {
        assert_eq!(timeout("90s").ok(), Some(Duration::from_secs(90)));
        for text in ["0s", "1ns", "30d", "5", ""] {
            assert!(timeout(text).is_err(), "{text}");
        }
    }
}
