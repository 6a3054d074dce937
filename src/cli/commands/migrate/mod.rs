//! `quorate migrate`.

mod inspect;

use std::process::ExitCode;

use clap::builder::PossibleValuesParser;
use quorate::apply::{ApplyError, Outcome};
use quorate::message::{Message, msg, phrase};
use quorate::observe::source::Source;
use quorate::plan::migration::CUTOVER_CHECKS;
use quorate::workflow::cutover;
use serde_json::json;

use crate::cli::context::Context;
use crate::cli::failure::Failure;
use crate::cli::run_input::RunInput;
use crate::cli::workflow::WorkflowCommand;
use crate::cli::{help, operate, sudo};

/// The subcommands of `migrate`.
#[derive(Debug, clap::Subcommand)]
pub(crate) enum Migrate {
    /// Read an existing server, add it to the inventory, and show how to prepare it
    Inspect(inspect::Inspect),
    /// Promote the cluster after the source has stopped
    Cutover(Cutover),
}

/// Options of `migrate cutover`.
#[derive(Debug, clap::Args)]
#[command(after_help = details())]
pub(crate) struct Cutover {
    /// Check everything while the source runs, then wait up to an hour for you to stop it
    #[arg(long)]
    wait: bool,
    /// Confirm that PostgreSQL stays stopped on the hosts that cannot be checked; `--yes` alone does not confirm that
    #[arg(long)]
    source_is_off: bool,
    /// Do not ask for confirmation
    #[arg(short, long)]
    yes: bool,
    /// Continue even if this preflight check fails (can be repeated)
    #[arg(long, value_name = "CHECK", value_parser = PossibleValuesParser::new(CUTOVER_CHECKS))]
    ignore: Vec<String>,
}

fn details() -> String {
    help::details(
        &[phrase!(
            "quorate never changes the source, so you stop it yourself. If the command is interrupted, repeat it."
        )],
        &[("quorate migrate cutover --wait", phrase!("Promote the cluster as soon as the source has stopped"))],
    )
}

/// Runs a `migrate` command.
pub(crate) fn run(context: &Context, verb: &Migrate) -> Result<ExitCode, Failure> {
    match verb {
        Migrate::Inspect(options) => inspect::run(context, options),
        Migrate::Cutover(options) => cut_over(context, options),
    }
}

fn cut_over(context: &Context, options: &Cutover) -> Result<ExitCode, Failure> {
    const WORDS: &str = "migrate cutover";
    let input = RunInput::read(context, WORDS, options.ignore.iter().cloned().collect())?;
    let migration = input.cluster.migrate.clone().ok_or_else(inspect::no_source)?;
    sudo::ready(&input.cluster.with_source_hosts())?;
    context.begin_json("migrate")?;
    let command =
        WorkflowCommand { context, cluster: &input.cluster, input: Some(&input), words: WORDS, yes: options.yes };
    let connector: cutover::SourceConnector = Box::new(|cluster| Box::pin(Source::connect(cluster)));
    let mut workflow = cutover::Cutover::new(migration, connector, options.wait, options.source_is_off || !options.yes);
    let with_warning = |mut failure: Failure| {
        failure.hints = vec![msg!(
            "Repeat `quorate migrate cutover` to continue. Start the source again only if `quorate status` still shows the line `migration`."
        )];
        failure
    };
    match command.run_with_remarks(&mut workflow).map_err(with_warning)? {
        Ok(_) => {}
        Err(
            error @ (ApplyError::Observe(_) | ApplyError::Declined | ApplyError::NotApproved(_) | ApplyError::Stale(_)),
        ) => {
            return Err(command.failure(None, error));
        }
        Err(error) => return Err(with_warning(command.failure(None, error))),
    }
    let time = workflow.promotion.map(|time| {
        msg!(
            "the promotion took {duration}",
            duration = msg!("{seconds} s", seconds = format!("{:.1}", time.as_secs_f64()))
        )
    });
    let summary = Message::lines([
        Message::clauses([msg!("the cluster accepts writes")].into_iter().chain(time)),
        msg!(
            "Point the applications to the cluster (`quorate connection ROLE`). Then remove `migrate` from the inventory, and run `quorate apply`."
        ),
    ]);
    let fields = vec![
        ("lost_slots", json!(workflow.lost_slots)),
        ("promotion_ms", json!(workflow.promotion.map(|time| time.as_millis()))),
    ];
    let outcome = Outcome { changed: workflow.lost_slots.is_some(), findings: workflow.findings, ..Outcome::UNCHANGED };
    operate::print_outcome(context, WORDS, outcome, Some(summary), fields)
}
