//! `quorate restore`.

mod inspection;

use std::collections::BTreeSet;
use std::process::ExitCode;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use quorate::cluster::{NodeName, exit};
use quorate::component::pgbackrest::RESTORE;
use quorate::host::Output;
use quorate::message::{Message, Phrase, ToMessage, msg, phrase};
use quorate::plan::Operation;
use serde_json::json;

use super::backup::{NO_LEADER_HINT, ask_everybody, script, with_backups};
use super::context::{Context, unreachable};
use super::failure::Failure;
use super::operate::{self, Request};
use super::skip::Skip;

/// Options of `restore`.
#[derive(Debug, clap::Args)]
#[command(after_help = details())]
pub(crate) struct Restore {
    #[command(flatten)]
    what: What,
    #[command(flatten)]
    checks: inspection::Checks,
    /// Test the restore on a temporary copy, without replacing the cluster's data
    #[arg(long, conflicts_with = "forget")]
    rehearse: bool,
    /// Do not ask for confirmation
    #[arg(short, long)]
    yes: bool,
}

/// What is wanted: one of these.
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
    super::help::details(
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

const DELETING_COPY: Phrase = phrase!("cleaning up the restored copy");

/// What the program on a node ends with if another restore is at work there.
const BUSY: i32 = 75;

/// Restores beside the cluster, shows, asks, and exchanges the data.
pub(crate) fn run(context: &Context, verb: &Restore) -> Result<ExitCode, Failure> {
    let cluster = with_backups(context)?;
    // Whether another restore was at work: what that has made is not ours to remove.
    let busy = std::cell::Cell::new(false);
    let silent = std::cell::RefCell::new(Vec::new());
    let run = |title: Phrase, words: &[&str]| {
        // To try it, the leader is enough; and what is left is cleared up wherever that can be done.
        let everybody = !verb.rehearse && !matches!(words, ["keep" | "drop", ..]);
        let (answers, away) = ask_everybody(context, &cluster, title, &[&[RESTORE], words].concat(), everybody)?;
        silent.replace(away);
        if let Some((node, output)) = answers.iter().find(|(_, output)| !output.success()) {
            busy.set(output.code == BUSY);
            return Err(script_failed(node, words, output));
        }
        Ok(answers.into_iter().find(|(_, output)| !output.stdout.is_empty()))
    };
    if context.json {
        drop(context.json_lines("restore")?);
    }
    let (asked, words) = match &verb.what.time {
        Some(time) => (moment(time)?, format!("restore --time '{time}'")),
        None if verb.what.latest => ("latest".to_owned(), "restore --latest".to_owned()),
        None if verb.what.undo => ("undo".to_owned(), "restore --undo".to_owned()),
        None => {
            if !verb.yes {
                let question =
                    msg!("To delete the data from before the last restore permanently, type the cluster name:");
                let typed = Context::block_on(async { Ok(context.name_typed(cluster.name.as_str(), question).await) })?;
                typed.map_err(|error| operate::not_approved(context, "restore --forget", error))?;
            }
            run(phrase!("deleting the data from before the restore"), &["forget"])?;
            context.remark(msg!("no data from before a restore remains on the nodes"));
            return succeeded(context, true);
        }
    };
    let words = words + &verb.checks.words();
    let skip = Skip::default();
    let request = |moment: &str| {
        let operation = Operation::Restore(moment.to_owned());
        Request { words: &words, operation, yes: verb.yes, ignored: BTreeSet::new(), skip: &skip }
    };
    if !verb.rehearse && !verb.what.undo {
        // Said now, and not after hours.
        run(phrase!("checking that the data directory can be replaced"), &["possible", "quiet"])?;
        operate::possible(context, &request(&asked))?;
    }
    // The script of an earlier release expects a database and a query.
    let restored =
        run(phrase!("restoring a copy while the cluster keeps running"), &["beside", &asked, "postgres", ""]);
    let begun = |failure: &Failure| failure.code != exit::UNREACHABLE && !busy.get();
    if restored.as_ref().is_err_and(begun) {
        // Where it did work, nobody will ask for it.
        let _ = run(DELETING_COPY, &["drop"]);
    }
    let restored = restored?;
    let Some((node, output)) = restored else {
        // One of those may lead, or have it.
        if !silent.borrow().is_empty() {
            return Err(unreachable(silent.take()));
        }
        return Err(nothing_restored(verb.what.undo));
    };
    let text = output.text();
    let (moment, notes) = text.split_once('\n').unwrap_or((&text, ""));
    show_restored(context, &node, moment, notes)?;
    let mut can_undo = true;
    let done = inspection::run(context, &cluster, &node, &verb.checks).and_then(|origin| {
        // The replaced cluster's WAL cannot be archived together with the restored one's.
        can_undo = origin == inspection::Origin::ThisCluster;
        if verb.rehearse { Ok(ExitCode::SUCCESS) } else { operate::run(context, &request(moment)) }
    });
    if !verb.rehearse && done.as_ref().is_err_and(|failure| !failure.was_wished()) {
        // It may have taken hours, and another run may only have been in the way.
        match run(phrase!("keeping the restored copy for another attempt"), &["keep", moment]) {
            Ok(Some((node, output))) => say_kept(context, &node, &words, output.text().trim() == "follows"),
            // Hosts that an earlier version has set up keep nothing.
            Ok(None) if silent.borrow().is_empty() => drop(run(DELETING_COPY, &["drop", moment])),
            // It may be there all the same, and the same command finds it, some minutes later.
            Ok(None) | Err(_) => {}
        }
        return done;
    }
    let dropped = run(DELETING_COPY, &["drop", moment]);
    if done.is_ok() && !verb.rehearse {
        context.remark(kept_data(&node, verb.what.undo, can_undo));
        // It took the place of the data: there is nothing to remove.
        return done;
    }
    done.and(dropped)?;
    context.remark(msg!(
        "the restore test succeeded; the restored copy was deleted, and the cluster's data was not changed"
    ));
    succeeded(context, false)
}

/// Describes a failed step of the restore script. `words` are the script's arguments.
fn script_failed(node: &NodeName, words: &[&str], output: &Output) -> Failure {
    let (summary, is_cleanup) = match words {
        ["forget"] => (msg!("could not delete the data from before the restore on {node}"), true),
        ["keep" | "drop", ..] => (msg!("could not clean up the restored copy on {node}"), true),
        _ => (msg!("could not restore on {node}"), false),
    };
    let mut failure = script::failure(exit::REFUSED, summary, output);
    if failure.hints.is_empty() && failure.detail.is_some() && !is_cleanup && !words.contains(&"undo") {
        failure.hints.push(msg!("Run `quorate backup list` to see the available backups."));
    }
    failure.hints.push(inspection::UNCHANGED.to_message());
    failure
}

/// Prints the time of the restored copy, and the script's notes about it.
fn show_restored(context: &Context, node: &NodeName, time: &str, notes: &str) -> Result<(), Failure> {
    let notes: Vec<Message> = script::lines(notes).map(|line| line.message()).collect();
    context.remark(msg!("restored a copy on {node} as of {time}"));
    for note in &notes {
        context.remark(note);
    }
    if context.json {
        context.json_lines("restore")?.record("restored", &json!({"node": node, "time": time, "notes": notes}))?;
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

/// The failure that every node answered, but none restored anything.
fn nothing_restored(undo: bool) -> Failure {
    if undo {
        let hint = msg!("Use `quorate restore --time TIME` to restore to any time that the backups cover.");
        let message = msg!("there is nothing to undo: no node has data from before a restore");
        return Failure::new(exit::REFUSED, message, hint);
    }
    let message = msg!("could not restore: the cluster has no leader");
    Failure::new(exit::REFUSED, message, NO_LEADER_HINT.to_message())
}

/// Tells the user how to continue with a restored state that was kept on `node`.
fn say_kept(context: &Context, node: &NodeName, words: &str, is_replica: bool) {
    let again = context.command(words);
    context.remark(if is_replica {
        msg!("The restored copy is kept on {node}, which is no longer the leader. Run `quorate switchover --to {node}`, then `{again}` to resume the restore.")
    } else {
        msg!("The restored copy is kept on {node}. Run `{again}` to resume the restore.")
    });
}

/// Reads a moment; returns it as PostgreSQL takes it, in UTC.
fn moment(text: &str) -> Result<String, Failure> {
    let time = format!("{text:?}");
    let wrong = || {
        let hint = msg!(
            "Give the date, the time and the UTC offset, as in '2026-12-01 14:03:00+09:00'. For UTC, write '2026-12-01 05:03:00Z'."
        );
        Failure::usage(msg!("{time} is not a valid time"), hint)
    };
    // The sign of the distance stands behind the time; those of the date before it.
    let (local, distance) = if let Some(local) = text.strip_suffix('Z').or_else(|| text.strip_suffix("UTC")) {
        (local, 0)
    } else {
        let at = text.rfind(['+', '-']).filter(|at| *at > "2026-12-01".len()).ok_or_else(wrong)?;
        let (local, distance) = text.split_at(at);
        // PostgreSQL itself writes `+09`, and `date` writes `+0900`.
        let digits: String = distance.chars().skip(1).filter(|letter| *letter != ':').collect();
        let (hours, minutes) = match digits.len() {
            2 => (digits.as_str(), "0"),
            4 => digits.split_at(2),
            _ => return Err(wrong()),
        };
        let number = |part: &str, below: i64| part.parse::<i64>().ok().filter(|number| (0..below).contains(number));
        let (hours, minutes) = number(hours, 15).zip(number(minutes, 60)).ok_or_else(wrong)?;
        let seconds = hours * 3600 + minutes * 60;
        (local, if distance.starts_with('-') { -seconds } else { seconds })
    };
    let parsed = humantime::parse_rfc3339_weak(local.trim()).map_err(|_| wrong())?;
    let since = parsed.duration_since(UNIX_EPOCH).map_err(|_| wrong())?;
    let away = Duration::from_secs(distance.unsigned_abs());
    let utc = if distance < 0 { since + away } else { since.saturating_sub(away) };
    if UNIX_EPOCH + utc > SystemTime::now() {
        let hint = msg!("Choose a time at least a few seconds in the past, and check the UTC offset.");
        return Err(Failure::usage(msg!("recovery target {time} is in the future"), hint));
    }
    Ok(humantime::format_rfc3339_micros(UNIX_EPOCH + utc).to_string().replace('T', " ").replace('Z', "+00"))
}

#[cfg(test)]
mod tests {
    use super::{NodeName, kept_data, moment};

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
    fn moments_are_told_in_utc() {
        for (text, utc) in [
            ("2026-12-01 14:03:00+09:00", "2026-12-01 05:03:00.000000+00"),
            ("2026-12-01T05:03:00.5Z", "2026-12-01 05:03:00.500000+00"),
            ("2026-12-01 00:03:00-05:00", "2026-12-01 05:03:00.000000+00"),
            // As PostgreSQL, `date` and `quorate backup list` write it.
            ("2026-12-01 14:02:29.254437+09", "2026-12-01 05:02:29.254437+00"),
            ("2026-12-01 05:02:29+00", "2026-12-01 05:02:29.000000+00"),
            ("2026-12-01 14:03:00+0900", "2026-12-01 05:03:00.000000+00"),
            ("2026-12-01 05:03:00 UTC", "2026-12-01 05:03:00.000000+00"),
        ] {
            assert_eq!(moment(text).unwrap(), utc, "{text}");
        }
        for text in [
            "2026-12-01 14:03:00",
            "14:03",
            "yesterday",
            "2026-12-01 14:03:00+9",
            "2026-13-01 14:03:00Z",
            "2026-12-01 14:03:00+25:00",
            "2026-12-01 14:03:00+é9",
            "2026-12-01 14:03:00+09é",
        ] {
            assert!(moment(text).is_err(), "{text}");
        }
    }
}
