//! `quorate restore`.

use std::collections::BTreeSet;
use std::fmt::Write as _;
use std::process::ExitCode;
use std::time::Duration;

use quorate::backup::{self, Checks, KeptCopy, PreparedTransaction, RestoredCopy, Target};
use quorate::cluster::{Cluster, NodeName, exit, shell_word};
use quorate::message::{Message, Phrase, msg, phrase};
use quorate::plan::Operation;
use serde_json::json;

use crate::cli::context::Context;
use crate::cli::failure::Failure;
use crate::cli::operate::{self, Request};
use crate::cli::options::InvalidValue;
use crate::cli::skip::Skip;
use crate::cli::{help, output, run_input, signals};

const DEFAULT_DATABASE: &str = "postgres";
const DEFAULT_TIMEOUT: &str = "5min";

/// Options of `restore`.
#[derive(Debug, clap::Args)]
#[command(after_help = details())]
pub(crate) struct Restore {
    #[command(flatten)]
    what: What,
    #[command(flatten)]
    checks: CheckOptions,
    /// Test the restore on a temporary copy, without replacing the cluster's data
    #[arg(long, conflicts_with = "forget")]
    rehearse: bool,
    /// Do not ask for confirmation
    #[arg(short, long)]
    yes: bool,
}

/// The options that select the operation.
#[derive(Debug, clap::Args)]
#[group(required = true, multiple = false)]
struct What {
    /// Restore to this time, given with its UTC offset: '2026-12-01 14:03:00+09:00'
    #[arg(long, value_name = "TIME")]
    time: Option<String>,
    /// Restore to the end of the WAL archive, for example to recover a lost cluster on new hosts
    #[arg(long)]
    latest: bool,
    /// Undo the last restore: replace the current data with the data from before that restore
    #[arg(long)]
    undo: bool,
    /// Delete the data from before the last restore, which is kept on the node that was the leader
    #[arg(long)]
    forget: bool,
}

fn details() -> String {
    help::details(
        &[phrase!(
            "quorate first restores a copy next to the leader's data directory, while the cluster keeps running. It shows the recovery point and the result of the --show query, then asks for confirmation. Only then does the copy replace the data on all nodes."
        )],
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
            ("quorate restore --undo", phrase!("Return to the data from before the last restore")),
            ("quorate restore --forget", phrase!("Delete the data from before the last restore")),
        ],
    )
}

/// The options of `restore` that control the inspection.
#[derive(Debug, clap::Args)]
struct CheckOptions {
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
    let allowed = Duration::from_millis(1)..=backup::TIME_LIMIT;
    let duration = humantime::parse_duration(text).ok().filter(|duration| allowed.contains(duration));
    duration.ok_or_else(|| InvalidValue(msg!("expected a duration from 1ms to 7d, such as 30s or 2h")))
}

impl CheckOptions {
    fn checks(&self) -> Checks<'_> {
        let (query, database, timeout) = (self.show.as_deref(), self.database.as_str(), self.show_timeout);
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

/// Runs the steps of a restore, which [`quorate::backup`] lists, with the confirmation before the data is replaced.
pub(crate) fn run(context: &Context, verb: &Restore) -> Result<ExitCode, Failure> {
    let cluster = super::backup::with_backups(context)?;
    context.begin_json("restore")?;
    let (target, words) = match &verb.what.time {
        Some(time) => (Target::time(time)?, format!("restore --time '{time}'")),
        None if verb.what.latest => (Target::Latest, "restore --latest".to_owned()),
        None if verb.what.undo => (Target::Undo, "restore --undo".to_owned()),
        None => return forget(context, &cluster, verb.yes),
    };
    let (words, skip) = (words + &verb.checks.words(), Skip::default());
    let request = |time: &str| {
        let operation = Operation::Restore(time.to_owned());
        Request { words: &words, operation, yes: verb.yes, ignored: BTreeSet::new(), skip: &skip }
    };
    if !verb.rehearse && target != Target::Undo {
        context.step(backup::CHECKING_DATA, backup::check_replaceable(&cluster))?;
        operate::preflight(context, &request(target.as_str()))?;
    }
    let copy = context.step(backup::RESTORING, backup::restore_copy(&cluster, &target, verb.rehearse));
    if copy.as_ref().is_err_and(|failure| failure.code >= exit::SIGNALS) {
        let _ = context.step(backup::DISCARDING, backup::discard_unfinished(&cluster));
    }
    let copy = copy?;
    show_copy(context, &copy)?;
    let inspected = inspect(context, &cluster, &copy, &verb.checks.checks());
    let discard = || context.step(backup::DISCARDING, copy.discard(&cluster));
    if verb.rehearse {
        inspected.and(discard())?;
        context.remark(msg!(
            "the restore test succeeded; the restored copy was deleted, and the cluster's data was not changed"
        ));
        return succeeded(context, false);
    }
    match inspected.and_then(|can_undo| Ok((operate::run(context, &request(&copy.time))?, can_undo))) {
        Ok((code, can_undo)) => {
            let _ = discard();
            context.remark(kept_data(&copy.node, target == Target::Undo, can_undo));
            Ok(code)
        }
        Err(failure) => {
            // The copy may have taken hours to restore, and the cause of the failure may be temporary.
            if failure.was_canceled() {
                let _ = discard();
            } else if let Ok(Some(kept)) = context.step(backup::KEEPING, copy.keep(&cluster)) {
                context.remark(how_to_resume(&kept, &context.command(&words)));
            }
            Err(failure)
        }
    }
}

/// Asks for the cluster name, and deletes the data from before the last restore.
fn forget(context: &Context, cluster: &Cluster, yes: bool) -> Result<ExitCode, Failure> {
    const WORDS: &str = "restore --forget";
    if !yes {
        let question = msg!("To delete the data from before the last restore permanently, type the cluster name:");
        let typed = signals::block_on(async { Ok(context.name_typed(cluster.name.as_str(), question).await) })?;
        typed.map_err(|error| operate::not_approved(context, WORDS, error))?;
    }
    let operator = run_input::operator(WORDS, &quorate::inventory::read_text(&context.inventory)?);
    context.step(backup::FORGETTING, async {
        let mut fleet = quorate::host::connect_all(cluster).await?;
        let result = backup::forget(&operator, &mut fleet).await;
        fleet.close().await;
        result
    })?;
    context.remark(msg!("no data from before a restore remains on the nodes"));
    succeeded(context, true)
}

/// Prints the time of the restored copy, and the script's notes about it.
fn show_copy(context: &Context, RestoredCopy { node, time, notes }: &RestoredCopy) -> Result<(), Failure> {
    context.remark(msg!("restored a copy on {node} as of {time}"));
    for note in notes {
        context.remark(note);
    }
    if context.json {
        context.json_lines("restore")?.record("restored", &json!({"node": node, "time": time, "notes": notes}))?;
    }
    Ok(())
}

/// Inspects the copy and prints the results. Returns whether the restore can be undone, and fails if the copy is not accepted.
fn inspect(context: &Context, cluster: &Cluster, copy: &RestoredCopy, checks: &Checks<'_>) -> Result<bool, Failure> {
    let (inspection, node) = (context.step(backup::INSPECTING, copy.inspect(cluster, checks))?, &copy.node);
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
            context.warning(msg!("database \"{name}\" is invalid in the restored copy", name = database));
        }
    }
    let can_undo = !inspection.is_other_cluster;
    if let Some(result) = inspection.accept(checks)? {
        if context.json {
            let record = json!({"database": checks.database, "role": result.role, "output": result.output});
            context.json_lines("restore")?.record("query", &record)?;
        }
        output::note(result.output.trim_end());
    }
    Ok(can_undo)
}

/// Lists the open prepared transactions, with the commands that finish them after the restore.
fn list_prepared(context: &Context, prepared: &[PreparedTransaction]) -> Result<(), Failure> {
    if !prepared.is_empty() {
        context.warning(msg!("prepared transactions are open in the restored copy and hold their locks until you finish them; after the restore, commit or roll back each one as its transaction manager decided"));
    }
    for transaction @ PreparedTransaction { gid, database, owner, time } in prepared {
        let [commit, rollback] =
            transaction.psql_arguments().map(|arguments| format!("{} -- {arguments}", context.command("psql")));
        let description =
            msg!("{gid} in database \"{database}\", prepared by \"{owner}\" at {time}", gid = transaction.quoted_gid());
        // The commands are not wrapped, so that they can be pasted.
        output::note(&format!("  {}\n    {commit}\n    {rollback}", context.err.translate(description)));
        if context.json {
            let record = json!({
                "gid": gid, "database": database, "owner": owner, "prepared": time, "commit": commit, "rollback": rollback,
            });
            context.json_lines("restore")?.record("prepared_transaction", &record)?;
        }
    }
    Ok(())
}

/// Says which data is kept on `node` after the data was replaced, and what can be done with it.
fn kept_data(node: &NodeName, was_undo: bool, can_undo: bool) -> Message {
    if was_undo {
        msg!(
            "The cluster now runs on the data from before the last restore. The data that this undo replaced (the restored data and everything written to it since) is kept on {node}. Run `quorate restore --undo` again to return to it, or `quorate restore --forget` to delete it."
        )
    } else if can_undo {
        msg!(
            "The data from before this restore is kept on {node}. Run `quorate restore --undo` to return to it, or `quorate restore --forget` to delete it."
        )
    } else {
        msg!(
            "The data from before this restore is kept on {node}, but the restore cannot be undone, because the backups came from another cluster. Run `quorate restore --forget` to delete that data."
        )
    }
}

/// Ends a run that did not replace the data.
fn succeeded(context: &Context, changed: bool) -> Result<ExitCode, Failure> {
    if context.json {
        context.json_lines("restore")?.record("result", &json!({"exit": 0, "changed": changed, "findings": []}))?;
    }
    Ok(ExitCode::SUCCESS)
}

/// Tells the user how to continue with a copy that was kept. `again` is the command of this run.
fn how_to_resume(KeptCopy { node, is_replica }: &KeptCopy, again: &str) -> Message {
    if *is_replica {
        msg!(
            "The restored copy is kept on {node}, which is no longer the leader. Run `quorate switchover --to {node}`, then `{again}` to resume the restore."
        )
    } else {
        msg!("The restored copy is kept on {node}. Run `{again}` to resume the restore.")
    }
}

#[cfg(test)]
mod tests {
    use super::{Duration, NodeName, kept_data, timeout};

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
