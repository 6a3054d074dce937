//! `quorate extract`.

mod find;
mod missing;
mod recorded;
mod values;

use std::cell::RefCell;
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

use quorate::apply::{ApplyError, FailureKind};
use quorate::cluster::{Cluster, NodeName, exit};
use quorate::host::Fleet;
use quorate::message::{Message, Phrase, msg, phrase, plural};
use quorate::observe::{Events, ObserveError};
use quorate::workflow::extract::{self, Destination, Extracted, ExtractedTable, Extraction, OutputFile};
use quorate::workflow::restore::{INCOMPLETE_RECOVERY, Target, Wish};
use serde_json::json;

use self::values::{directory, name, new_name, output_file, source};
use super::restore::{DEFAULT_TIMEOUT, point, timeline, timeout};
use crate::cli::context::Context;
use crate::cli::failure::Failure;
use crate::cli::options::not_blank;
use crate::cli::{help, output, progress, run_input};

const VERB: &str = "extract";

/// Options of `extract`.
#[derive(Debug, clap::Args)]
#[command(after_help = details())]
#[command(group = clap::ArgGroup::new("work").multiple(true).args(["time", "before", "find", "since", "latest", "from", "timeline", "node", "directory", "database", "table", "dependents", "output", "into", "show", "ignore"]))]
#[command(group = clap::ArgGroup::new("source").multiple(true).required(true).args(["time", "before", "find", "latest", "from", "release", "cancel"]))]
#[allow(clippy::struct_excessive_bools, reason = "clap needs one field for each option")]
pub(crate) struct Extract {
    /// List the transactions that dropped, truncated or most changed the --table; without one, list all drops and truncations
    #[arg(long, requires = "since", conflicts_with_all = ["time", "before", "latest", "from", "dependents", "output", "into", "show"])]
    find: bool,
    /// Begin the search of --find at this time, such as '2 hours ago'
    #[arg(long, value_name = "TIME", requires = "find")]
    since: Option<String>,
    /// Take the data as it was just before this transaction, which --find has listed
    #[arg(long, value_name = "ID", value_parser = point::transaction_id, conflicts_with_all = ["time", "latest"])]
    before: Option<u64>,
    /// Take the data as it was at this time, given with its UTC offset: '2026-12-01 14:03:00+09:00', or '10 minutes ago'
    #[arg(long, value_name = "TIME")]
    time: Option<String>,
    /// Take the data at the end of the WAL
    #[arg(long, conflicts_with = "time")]
    latest: bool,
    /// Follow this timeline instead of the one that the cluster was on at the recovery target
    #[arg(long, value_name = "NUMBER", value_parser = timeline, conflicts_with = "from")]
    timeline: Option<u32>,
    /// Copy a delayed replica (NODE) or data that was set aside (NODE:DIRECTORY) instead of a backup
    #[arg(long, value_name = "SOURCE")]
    from: Option<String>,
    /// Restore the backup on this node instead of the leader
    #[arg(long, value_name = "NODE", conflicts_with = "from")]
    node: Option<String>,
    /// Put the copy and the dump below this directory on the node, instead of beside the data directory
    #[arg(long, value_name = "DIR", value_parser = directory)]
    directory: Option<String>,
    /// Take the data from this database
    #[arg(short, long, value_name = "NAME", value_parser = name, required_unless_present_any = ["release", "cancel"])]
    database: Option<String>,
    /// Take only this table, with its partitions; the option can be repeated
    #[arg(short, long, value_name = "NAME", value_parser = not_blank)]
    table: Vec<String>,
    /// Write all that the cluster lacks of the tables: also their views, types and publications, and the foreign keys to them
    #[arg(long, requires_all = ["table", "output"], conflicts_with = "into")]
    dependents: bool,
    /// Write the data to this new file, which `pg_restore` reads
    #[arg(short, long, value_name = "FILE", conflicts_with = "into")]
    output: Option<PathBuf>,
    /// Create a new database with this name in the cluster
    #[arg(long, value_name = "NAME", value_parser = new_name)]
    into: Option<String>,
    /// Run this query on the copy first and print its result; if the query fails, nothing is extracted
    #[arg(long, value_name = "SQL", value_parser = not_blank)]
    show: Option<String>,
    /// Cancel the --show query after this time
    #[arg(long, value_name = "DURATION", default_value = DEFAULT_TIMEOUT, value_parser = timeout, requires = "show")]
    show_timeout: Duration,
    /// Accept a recovery that ends before its target, at damaged or missing WAL; the later changes are lost
    #[arg(long, value_name = "CHECK", value_parser = [INCOMPLETE_RECOVERY])]
    ignore: Vec<String>,
    /// Let a delayed replica that an extraction has held replay again
    #[arg(long, value_name = "NODE", conflicts_with_all = ["work", "cancel"])]
    release: Option<String>,
    /// Stop an unfinished extraction, and delete its files
    #[arg(long, conflicts_with = "work")]
    cancel: bool,
}

fn details() -> String {
    help::details(
        &[
            phrase!(
                "quorate recovers an isolated copy beside the cluster, takes the data out of it, and deletes the copy. It changes no existing object. With only --show or --table, it shows the result and keeps no data."
            ),
            phrase!(
                "The work runs on the host, and continues if quorate exits or loses the connection. Run the same command again to attach to it."
            ),
        ],
        &[
            ("quorate extract --find --database shop --table orders --since '2 hours ago'", Phrase::EMPTY),
            ("quorate extract --before 48213 --database shop --table orders --output orders.dump", Phrase::EMPTY),
            (
                "quorate extract --time '2026-12-01 14:03:00+09:00' --database shop --into shop_recovered --from db03",
                Phrase::EMPTY,
            ),
            ("quorate extract --release db03", Phrase::EMPTY),
        ],
    )
}

impl Extract {
    fn extraction(&self, context: &Context) -> Result<Extraction, Failure> {
        let file = self.output.clone().map(Destination::File);
        let destination = file.or_else(|| self.into.clone().map(Destination::Database));
        if !self.find && destination.is_none() && self.show.is_none() && self.table.is_empty() {
            return Err(Failure::usage(
                msg!("the extraction has no destination"),
                msg!("Add `--output FILE`, `--into NAME` or `--show SQL`."),
            ));
        }
        Ok(Extraction {
            from: self.from.as_deref().map(|text| source(context, text)).transpose()?,
            node: self.node.as_deref().map(|name| context.database_node(name)).transpose()?,
            work_directory: self.directory.clone(),
            target: None,
            resolution: None,
            timeline: self.timeline,
            accepts_loss: !self.ignore.is_empty(),
            database: self.database.clone().unwrap_or_default(),
            tables: self.table.clone(),
            dependents: self.dependents,
            query: self.show.clone().map(|query| (query, self.show_timeout)),
            destination,
        })
    }

    /// Gives the extraction its target. That can take long, so it follows the other checks.
    fn resolve(&self, context: &Context, cluster: &Cluster, extraction: &mut Extraction) -> Result<(), Failure> {
        let wish = match (&self.time, &self.since, self.before) {
            (Some(time), ..) => Wish::time("--time", time, self.timeline)?,
            (_, Some(time), _) => Wish::time("--since", time, self.timeline)?,
            (.., Some(xid)) => Wish::before(xid, self.timeline),
            _ if self.latest => Wish::exact(Target::Latest, self.timeline),
            _ => return Ok(()),
        };
        let point =
            point::resolve(context, cluster, VERB, &wish, async |fleet| Ok(extract::unfinished_targets(fleet).await?))?;
        (extraction.target, extraction.timeline) = (Some(Target::stored(&point.target)), point.timeline);
        extraction.resolution = point.resolution;
        Ok(())
    }
}

/// Runs `work` on the hosts that can be reached.
fn on_hosts<T>(
    context: &Context,
    cluster: &Cluster,
    work: impl AsyncFnOnce(&mut Fleet, &Events) -> Result<T, ApplyError>,
) -> Result<T, Failure> {
    let connected = async |events: &Events| {
        let (mut fleet, unreachable) = Fleet::connect(cluster).await.map_err(ObserveError::from)?;
        if fleet.hosts().next().is_none() {
            return Err(ObserveError::Hosts(unreachable.into_values().collect()).into());
        }
        fleet.leave_out(unreachable);
        let result = Box::pin(work(&mut fleet, events)).await;
        fleet.close().await;
        result
    };
    let (result, _) = progress::follow(context, VERB, async |events| connected(events).await.map_err(failure))?;
    Ok(result)
}

fn failure(error: ApplyError) -> Failure {
    match &error {
        ApplyError::Lost(_) => Failure { hints: vec![continues()], ..error.into() },
        ApplyError::Step(step) if step.kind == FailureKind::Exit => {
            let hint = msg!("Correct the problem shown above, then run the command again.");
            Failure { code: extract::exit_code(&error), hints: vec![hint], ..error.into() }
        }
        ApplyError::Step(_) => Failure { hints: vec![msg!("Run the same command again.")], ..error.into() },
        ApplyError::Observe(ObserveError::Refused(_)) => Failure { hints: Vec::new(), ..error.into() },
        _ => error.into(),
    }
}

fn continues() -> Message {
    msg!(
        "A job that has begun continues on the host. Run the same command again to finish it, or `quorate extract --cancel` to discard it."
    )
}

fn still_held(node: &NodeName) -> Message {
    msg!(
        "The replay of {node} stays held, so that you can extract again. Afterwards, run `quorate extract --release {node}`."
    )
}

fn still_kept(extraction: &Extraction, place: &str) -> Vec<Message> {
    let kept = msg!(
        "The dump is complete, and is kept in {place}. The same command continues with it, and `quorate extract --cancel` deletes it."
    );
    let is_load = matches!(extraction.destination, Some(Destination::Database(_)));
    let other = is_load.then(|| msg!("You can also give `--into` another name, or replace it with `--output FILE`."));
    [kept].into_iter().chain(other).collect()
}

/// Runs `extract`.
pub(crate) fn run(context: &Context, verb: &Extract) -> Result<ExitCode, Failure> {
    let needs_backups = (verb.from.is_none() || verb.before.is_some()) && verb.release.is_none() && !verb.cancel;
    let cluster = &if needs_backups { super::backup::with_backups(context)? } else { context.cluster_to_ask()? };
    let changed = if let Some(name) = &verb.release {
        release(context, cluster, &context.database_node(name)?)?
    } else if verb.cancel {
        let existed = on_hosts(context, cluster, async |fleet, events| extract::cancel(cluster, fleet, events).await)?;
        context.remark(if existed {
            msg!("the extraction was canceled, and its files were deleted")
        } else {
            msg!("no extraction is in progress")
        });
        existed
    } else {
        let mut extraction = verb.extraction(context)?;
        let output = verb.output.as_deref().map(output_file).transpose()?;
        verb.resolve(context, cluster, &mut extraction)?;
        if verb.find { search(context, cluster, &extraction) } else { take(context, cluster, &extraction, output) }?;
        verb.into.is_some()
    };
    if context.json {
        context.json_lines(VERB)?.record("result", &json!({"exit": 0, "changed": changed, "findings": []}))?;
    }
    Ok(ExitCode::SUCCESS)
}

fn search(context: &Context, cluster: &Cluster, extraction: &Extraction) -> Result<(), Failure> {
    let result =
        on_hosts(context, cluster, async |fleet, events| extract::find(cluster, fleet, events, extraction).await);
    let found = result.map_err(|failure| {
        if failure.code >= exit::SIGNALS { Failure { hints: vec![continues()], ..failure } } else { failure }
    })?;
    find::show(context, VERB, found)
}

fn release(context: &Context, cluster: &Cluster, node: &NodeName) -> Result<bool, Failure> {
    let inventory = quorate::inventory::read_text(&context.inventory)?;
    let operator = run_input::operator(&format!("{VERB} --release {node}"), &inventory);
    let was_held = on_hosts(context, cluster, async |fleet, events| {
        extract::release(cluster, &operator, fleet, events, node).await
    })?;
    context.remark(if was_held {
        msg!("{node} replays WAL with its delay again")
    } else {
        msg!("nothing to do: {node} is not held")
    });
    Ok(was_held)
}

fn take(
    context: &Context,
    cluster: &Cluster,
    extraction: &Extraction,
    output: Option<OutputFile>,
) -> Result<(), Failure> {
    let command = recorded::command(VERB, std::env::args_os().map(|word| word.to_string_lossy().into_owned()));
    let operator = run_input::operator(&command, &quorate::inventory::read_text(&context.inventory)?);
    let (held, kept, shown) = (RefCell::new(None), RefCell::new(Vec::new()), RefCell::new(Ok(())));
    let report = async |report: extract::Report<'_>| match report {
        extract::Report::Held(node) => drop(held.replace(Some(still_held(node)))),
        extract::Report::Kept(place) => drop(kept.replace(still_kept(extraction, &place))),
        extract::Report::Recovered(extracted) => {
            progress::flush().await;
            drop(shown.replace(show(context, extraction, extracted)));
        }
    };
    let result = on_hosts(context, cluster, async |fleet, events| {
        extract::extract(cluster, &operator, fleet, events, extraction, output, report).await
    });
    let extracted = result.map_err(|mut failure| {
        if failure.code >= exit::SIGNALS {
            failure.hints = vec![continues()];
        }
        failure.hints.extend(kept.take().into_iter().chain(held.take()));
        failure
    })?;
    shown.into_inner()?;
    let (mut file, mut database) = (None, None);
    match &extraction.destination {
        Some(Destination::File(path)) => {
            context.remark(msg!("wrote {path}", path = file.insert(path.display().to_string())));
        }
        Some(Destination::Database(name)) => {
            context.remark(msg!("created the database {name}", name = database.insert(name)));
        }
        None => {}
    }
    if context.json {
        let Extracted { node, source, dumped } = &extracted;
        let record = json!({
            "node": node, "source": source, "database": extraction.database, "last_commit": dumped.last_commit, "tables": dumped.tables,
            "output": file, "into": database, "held": held.borrow().is_some(), "loss": dumped.loss,
            "timeline": dumped.timeline, "abandoned": dumped.is_abandoned,
            "dependents": extraction.dependents, "missing": dumped.missing, "owners": dumped.owners,
        });
        context.json_lines(VERB)?.record("extracted", &record)?;
    }
    held.take().into_iter().for_each(|hint| context.hint(hint));
    Ok(())
}

fn show(context: &Context, extraction: &Extraction, extracted: &Extracted) -> Result<(), Failure> {
    let Extracted { node, dumped, .. } = extracted;
    context.remark(match &dumped.last_commit {
        Some(time) => msg!("the last commit in the copy on {node} is from {time}"),
        None => msg!("the copy on {node} has no commit after its last checkpoint"),
    });
    if let Some(timeline) = dumped.timeline {
        context.remark(msg!("the copy follows timeline {timeline}"));
    }
    if dumped.is_abandoned == Some(true) {
        context.warning(msg!("the copy has changes that the cluster has abandoned in a restore or a failover"));
    }
    if dumped.needs.is_some() && matches!(extraction.destination, Some(Destination::File(_))) {
        context.warning(msg!(
            "this dump was made for `--into`, so it lacks pg_cron and can have further tables that the named ones need; do not load it with `pg_restore --create`, because quorate drops a database with its temporary name"
        ));
    }
    for note in &dumped.notes {
        context.warning(note);
    }
    if let Some(query) = &dumped.query {
        if context.json {
            let record = json!({"database": extraction.database, "role": query.role, "output": query.output});
            context.json_lines(VERB)?.record("query", &record)?;
            output::note(query.output.trim_end());
        } else {
            output::print_exactly(&query.output);
        }
    }
    for ExtractedTable { name, rows } in &dumped.tables {
        context.remark(plural!(*rows, "table {name} has {count} row", "table {name} has {count} rows"));
    }
    missing::show(context, extraction, extracted);
    Ok(())
}
