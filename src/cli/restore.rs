//! `quorate restore`.

mod inspection;

use std::collections::BTreeSet;
use std::process::ExitCode;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use quorate::cluster::{NodeName, exit};
use quorate::component::pgbackrest::RESTORE;
use quorate::plan::Operation;
use serde_json::json;

use super::backup::{ask_everybody, with_backups};
use super::context::{Context, unreachable};
use super::failure::Failure;
use super::operate::{self, Request};
use super::skip::Skip;

/// Options of `restore`.
#[derive(Debug, clap::Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Restore {
    #[command(flatten)]
    what: What,
    #[command(flatten)]
    checks: inspection::Checks,
    /// Only prove that it can be restored; the cluster is not touched
    #[arg(long, conflicts_with = "forget")]
    rehearse: bool,
    /// Do not ask
    #[arg(short, long)]
    yes: bool,
}

/// What is wanted: one of these.
#[derive(Debug, clap::Args)]
#[group(required = true, multiple = false)]
struct What {
    /// The moment, with its distance from UTC: '2026-12-01 14:03:00+09:00'
    #[arg(long, value_name = "TIME")]
    time: Option<String>,
    /// All that was archived: for a new cluster in the place of one that is lost
    #[arg(long)]
    latest: bool,
    /// Take the last restore back: the data from before it takes the place of what is there now
    #[arg(long)]
    undo: bool,
    /// Remove the data from before the last restore, which is kept on the node that led
    #[arg(long)]
    forget: bool,
}

const EXAMPLES: &str = "The cluster goes on while the state of that moment is restored beside its data. You are shown what is in it, and asked.
Only then it takes the place of the data on all nodes.

Examples:
  quorate restore --time '2026-12-01 14:03:00+09:00' --rehearse
  quorate restore --time '2026-12-01 14:03:00+09:00' --database shop --show 'SELECT count(*) FROM orders'
  quorate restore --latest       the data of a cluster that is lost, into the new one of its name
  quorate restore --undo         when the restored state was the wrong one
  quorate restore --forget       when you are sure that nothing of the former data is needed";

/// What the program on a node says of a state whose cluster is lost.
const ANOTHERS: &str = "this is the data of the former cluster";

/// What the program on a node ends with if another restore is at work there.
const BUSY: i32 = 75;

/// Restores beside the cluster, shows, asks, and exchanges the data.
pub(crate) fn run(context: &Context, verb: &Restore) -> Result<ExitCode, Failure> {
    let cluster = with_backups(context)?;
    // Whether another restore was at work: what that has made is not ours to remove.
    let busy = std::cell::Cell::new(false);
    let silent = std::cell::RefCell::new(Vec::new());
    let run = |title: &str, words: &[&str]| {
        // To try it, the leader is enough; and what is left is cleared up wherever that can be done.
        let everybody = !verb.rehearse && !matches!(words, ["keep" | "drop", ..]);
        let (answers, away) = ask_everybody(context, &cluster, title, &[&[RESTORE], words].concat(), everybody)?;
        silent.replace(away);
        if let Some((node, output)) = answers.iter().find(|(_, output)| !output.success()) {
            busy.set(output.code == BUSY);
            let hint = format!("nothing was changed; `{}` shows what there is", context.command("backup list"));
            let detail = Some(output.errors().trim().to_owned());
            return Err(Failure { detail, ..Failure::new(exit::REFUSED, format!("{node} can't restore that"), hint) });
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
                let question = "to delete the data from before the last restore, type the cluster's name:";
                let typed = Context::block_on(async { Ok(context.name_typed(cluster.name.as_str(), question).await) })?;
                typed.map_err(|error| operate::not_approved(context, "restore --forget", error))?;
            }
            run("removing the former data", &["forget"])?;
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
        run("looking whether the data can be exchanged", &["possible", "quiet"])?;
        operate::possible(context, &request(&asked))?;
    }
    // The script of an earlier release expects a database and a query.
    let restored = run("restoring beside the running cluster", &["beside", &asked, "postgres", ""]);
    let begun = |failure: &Failure| failure.code != exit::UNREACHABLE && !busy.get();
    if restored.as_ref().is_err_and(begun) {
        // Where it did work, nobody will ask for it.
        let _ = run("removing what was restored", &["drop"]);
    }
    let restored = restored?;
    let Some((node, output)) = restored else {
        // One of those may lead, or have it.
        if !silent.borrow().is_empty() {
            return Err(unreachable(silent.take()));
        }
        return Err(nothing_restored(context, verb.what.undo));
    };
    let text = output.text();
    let (moment, shown) = text.split_once('\n').unwrap_or((&text, ""));
    Context::note(&format!("restored beside the data of {node}, as of {moment}\n{}", shown.trim_end()));
    if context.json {
        let record = json!({"node": node, "time": moment, "notes": shown.lines().collect::<Vec<_>>()});
        context.json_lines("restore")?.record("restored", &record)?;
    }
    let done = inspection::run(context, &cluster, &node, &verb.checks)
        .and_then(|()| if verb.rehearse { Ok(ExitCode::SUCCESS) } else { operate::run(context, &request(moment)) });
    if !verb.rehearse && done.as_ref().is_err_and(|failure| !failure.was_wished()) {
        // It may have taken hours, and another run may only have been in the way.
        match run("looking what is left", &["keep", moment]) {
            Ok(Some((node, output))) => say_kept(context, &node, &words, output.text().trim() == "follows"),
            // Hosts that an earlier version has set up keep nothing.
            Ok(None) if silent.borrow().is_empty() => drop(run("removing what was restored", &["drop", moment])),
            // It may be there all the same, and the same command finds it, some minutes later.
            Ok(None) | Err(_) => {}
        }
        return done;
    }
    let dropped = run("removing what was restored", &["drop", moment]);
    if done.is_ok() && !verb.rehearse {
        let [forget, undo] = ["restore --forget", "restore --undo"].map(|verb| context.command(verb));
        // The other cluster's data can't be archived with this one's.
        let back = if shown.contains(ANOTHERS) { String::new() } else { format!("`{undo}` brings it back; ") };
        Context::note(&format!("the former data is kept on {node}: {back}when nobody needs it, `{forget}` removes it"));
        // It took the place of the data: there is nothing to remove.
        return done;
    }
    done.and(dropped).and_then(|_| succeeded(context, false))
}

/// Ends a run that did not replace the data.
fn succeeded(context: &Context, changed: bool) -> Result<ExitCode, Failure> {
    if context.json {
        context.json_lines("restore")?.record("result", &json!({"exit": 0, "changed": changed, "findings": []}))?;
    }
    Ok(ExitCode::SUCCESS)
}

/// The failure that every node answered, but none restored anything.
fn nothing_restored(context: &Context, undo: bool) -> Failure {
    if undo {
        let hint = format!("`{}` goes to any moment that the backups have", context.command("restore --time TIME"));
        let what = "no node has data from before a restore, so there is nothing to go back to";
        return Failure::new(exit::REFUSED, what, hint);
    }
    let hint = format!("`{}` says how the cluster stands", context.command("verify"));
    Failure::new(exit::REFUSED, "cannot restore, because the cluster has no leader", hint)
}

/// Tells the user how to continue with a restored state that was kept on `node`.
fn say_kept(context: &Context, node: &NodeName, words: &str, is_replica: bool) {
    let again = context.command(words);
    context.remark(&if is_replica {
        let first = context.command(&format!("switchover --to {node}"));
        format!("the restored state is kept on {node}, which is no longer the leader: `{first}`, then `{again}` resumes the restore")
    } else {
        format!("the restored state is kept on {node}: `{again}` resumes the restore")
    });
}

/// Reads a moment; returns it as PostgreSQL takes it, in UTC.
fn moment(text: &str) -> Result<String, Failure> {
    let wrong = || {
        let hint = "write date, time and distance from UTC: '2026-12-01 14:03:00+09:00'; for UTC itself '2026-12-01 05:03:00Z'";
        Failure::usage(format!("{text:?} is not a valid time"), hint)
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
    let time = humantime::parse_rfc3339_weak(local.trim()).map_err(|_| wrong())?;
    let since = time.duration_since(UNIX_EPOCH).map_err(|_| wrong())?;
    let away = Duration::from_secs(distance.unsigned_abs());
    let utc = if distance < 0 { since + away } else { since.saturating_sub(away) };
    if UNIX_EPOCH + utc > SystemTime::now() {
        let hint = "the latest moment that can be restored is the present one, less a second or two";
        return Err(Failure::usage(format!("{text:?} is in the future"), hint));
    }
    Ok(humantime::format_rfc3339_micros(UNIX_EPOCH + utc).to_string().replace('T', " ").replace('Z', "+00"))
}

#[cfg(test)]
mod tests {
    use super::moment;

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
