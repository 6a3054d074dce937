//! `quorate os`.

use std::process::ExitCode;

use clap::builder::PossibleValuesParser;
use quorate::apply::{ApplyError, Outcome};
use quorate::health::{Dependent, DependentKind, age, size};
use quorate::message::{Message, msg, phrase, plural};
use quorate::observe::ObserveError;
use quorate::workflow::release::{Crossing, Goal, Indexes, Preparation, REHEARSAL, Report, WORKERS};
use serde_json::json;

use crate::cli::context::Context;
use crate::cli::failure::Failure;
use crate::cli::help;
use crate::cli::operate::{self, IGNORABLE};
use crate::cli::run_input::RunInput;
use crate::cli::skip::Skip;
use crate::cli::workflow::WorkflowCommand;

/// The subcommands of `os`.
#[derive(Debug, clap::Subcommand)]
pub(crate) enum Os {
    /// Take a replica out of reads and automatic failover, before you upgrade its host to the next release
    Prepare(Prepare),
    /// Move the leader to a release with other collations, and rebuild the indexes that depend on them
    Crossover(Crossover),
}

/// Options of `os prepare`.
#[derive(Debug, clap::Args)]
#[command(after_help = preparation_details())]
pub(crate) struct Prepare {
    /// The replica
    #[arg(value_name = "NODE")]
    node: String,
    /// Reverse the preparation of a host that was not upgraded
    #[arg(long)]
    cancel: bool,
    /// Do not ask for confirmation
    #[arg(short, long)]
    yes: bool,
}

/// Options of `os crossover`.
#[derive(Debug, clap::Args)]
#[command(after_help = crossover_details())]
pub(crate) struct Crossover {
    /// Only list the affected objects, and rebuild the indexes on a copy to predict the pause
    #[arg(long, conflicts_with = "cancel")]
    rehearse: bool,
    /// Reverse an interrupted crossover that has not rebuilt any index
    #[arg(long)]
    cancel: bool,
    /// Do not ask for confirmation
    #[arg(short, long)]
    yes: bool,
    #[command(flatten)]
    skip: Skip,
    /// Continue even if this preflight check fails (can be repeated)
    #[arg(long, value_name = "CHECK", value_parser = PossibleValuesParser::new(IGNORABLE.into_iter().chain([REHEARSAL, WORKERS])))]
    ignore: Vec<String>,
}

fn preparation_details() -> String {
    help::details(
        &[phrase!(
            "Then upgrade and reboot the host, and run `quorate apply`. It builds the programs again, and ends the restriction if the node compares text as the leader does."
        )],
        &[("quorate os prepare db03", phrase!("Prepare db03 for the upgrade of its operating system"))],
    )
}

fn crossover_details() -> String {
    help::details(
        &[
            phrase!(
                "Clients, subscriptions and jobs cannot use the cluster until the indexes are rebuilt. If the command is interrupted, run it again."
            ),
            phrase!("If the leader already has the new collations, it rebuilds the indexes without a switchover."),
        ],
        &[
            ("quorate os crossover --rehearse", phrase!("Show the affected indexes, and predict the pause")),
            ("quorate os crossover", phrase!("Rehearse, ask for confirmation and cross over")),
        ],
    )
}

/// Runs a subcommand.
pub(crate) fn run(context: &Context, verb: &Os) -> Result<ExitCode, Failure> {
    match verb {
        Os::Prepare(options) => prepare(context, options),
        Os::Crossover(options) => cross(context, options),
    }
}

fn prepare(context: &Context, options: &Prepare) -> Result<ExitCode, Failure> {
    let node = context.database_node(&options.node)?;
    let words = &format!("os prepare {node}{}", if options.cancel { " --cancel" } else { "" });
    let input = RunInput::read(context, words, [].into())?;
    let command = WorkflowCommand { context, cluster: &input.cluster, input: Some(&input), words, yes: options.yes };
    let mut preparation = Preparation::new(node.clone(), options.cancel);
    command.run_with_remarks(&mut preparation)?.map_err(|error| command.failure(None, error))?;
    let summary = if options.cancel {
        preparation.is_changed.then(|| msg!("the preparation of {node} was canceled"))
    } else {
        let command = context.command("apply");
        Some(msg!("{node} is prepared. Upgrade and reboot its host, then run `{command}`."))
    };
    let outcome = Outcome { changed: preparation.is_changed, ..Outcome::UNCHANGED };
    operate::print_outcome(context, words, outcome, summary, Vec::new())
}

fn show_affected(context: &Context, affected: &[Dependent]) {
    let (indexes, others): (Vec<_>, Vec<_>) = affected.iter().partition(|object| object.kind == DependentKind::Index);
    let list = |heading: Message, objects: &[&Dependent]| {
        let item = |object: &&Dependent| Message::concat([Message::verbatim("  "), object.label()]);
        Message::lines([heading].into_iter().chain(objects.iter().map(item)))
    };
    let bytes = size(indexes.iter().map(|index| index.bytes).sum());
    context.remark(if indexes.is_empty() {
        msg!("No index has to be rebuilt.")
    } else {
        list(
            plural!(indexes.len(), "{count} index is rebuilt ({bytes}):", "{count} indexes are rebuilt ({bytes}):"),
            &indexes,
        )
    });
    if !others.is_empty() {
        context.warning(list(msg!("quorate cannot repair these objects, so check their rows afterwards:"), &others));
    }
}

/// Replaces the hints of a failure that has left the crossover unfinished.
fn failed(command: &WorkflowCommand<'_>, crossing: &Crossing, error: ApplyError) -> Failure {
    let is_unreachable = matches!(error, ApplyError::Observe(ObserveError::Hosts(_)) | ApplyError::Lost(_));
    let is_refused = matches!(error, ApplyError::Observe(ObserveError::Refused(_)) | ApplyError::Locked(_));
    let own_hint = if let ApplyError::ServiceDefect { hint, .. } = &error { Some(hint.clone()) } else { None };
    let mut failure = command.failure(None, error);
    let [again, cancel] = [Goal::Cross, Goal::Cancel].map(|goal| command.context.command(goal.command().as_str()));
    if crossing.is_under_way && !is_refused {
        let next = match crossing.indexes {
            Indexes::Unchanged => msg!("Clients may be rejected. Run `{again}` to continue, or `{cancel}` to go back."),
            Indexes::Rebuilding => msg!("Clients are rejected until `{again}` has succeeded."),
            Indexes::Rebuilt => msg!("Run `{again}` again to complete the remaining steps."),
        };
        failure.hints = own_hint.into_iter().filter(|hint| !hint.is_empty()).chain([next]).collect();
    }
    failure
        .hints
        .extend(is_unreachable.then(|| msg!("To continue without a lost host, add `--skip-unreachable NODE`.")));
    failure
}

fn summary(context: &Context, goal: Goal, crossing: &Crossing, has_backups: bool) -> Message {
    match goal {
        Goal::Cancel if crossing.had_work() => msg!("the crossover was canceled"),
        Goal::Cancel => msg!("no crossover is in progress"),
        _ if !crossing.had_work() => {
            msg!("no crossover is needed: the indexes suit the leader, and no newer node compares text differently")
        }
        Goal::Rehearse => {
            msg!(
                "The rehearsal predicts a pause of about {time}.",
                time = age(crossing.prediction.unwrap_or_default().as_secs())
            )
        }
        Goal::Cross => {
            let pause = crossing.pause.map(|pause| msg!("clients had to wait for {time}", time = age(pause.as_secs())));
            let backup = has_backups.then(|| {
                msg!(
                    "Run `{command}`, because the earlier backups have the old indexes.",
                    command = context.command("backup now")
                )
            });
            let done = Message::clauses([msg!("the crossover is complete")].into_iter().chain(pause));
            Message::lines([done].into_iter().chain(backup))
        }
    }
}

fn cross(context: &Context, options: &Crossover) -> Result<ExitCode, Failure> {
    let goal = match options {
        Crossover { rehearse: true, .. } => Goal::Rehearse,
        Crossover { cancel: true, .. } => Goal::Cancel,
        _ => Goal::Cross,
    };
    let words = goal.command().as_str();
    let input = RunInput::read(context, words, options.ignore.iter().cloned().collect())?;
    let command = &WorkflowCommand { context, cluster: &input.cluster, input: Some(&input), words, yes: options.yes };
    let mut crossing = Crossing::new(goal, options.skip.nodes(&input.cluster)?);
    let result = command.run(&mut crossing, &|report| {
        match report {
            Report::Affected(affected) => show_affected(context, &affected),
            Report::Effect(effect) => context.remark(effect),
            Report::Warning(warning) => context.warning(warning),
        }
        Ok(())
    });
    result?.map_err(|error| failed(command, &crossing, error))?;
    let fields = vec![
        ("affected", json!(crossing.affected)),
        ("predicted_pause_ms", json!(crossing.prediction.map(|pause| pause.as_millis()))),
        ("pause_ms", json!(crossing.pause.map(|pause| pause.as_millis()))),
    ];
    let outcome = Outcome { changed: goal != Goal::Rehearse && crossing.had_work(), ..Outcome::UNCHANGED };
    let summary = summary(context, goal, &crossing, input.cluster.backup.is_some());
    operate::print_outcome(context, words, outcome, Some(summary), fields)
}
