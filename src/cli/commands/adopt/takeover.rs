//! `quorate adopt`, with `--undo` and `--finish`.

use std::process::ExitCode;

use clap::builder::PossibleValuesParser;
use quorate::apply::{ApplyError, Outcome};
use quorate::message::{Message, msg};
use quorate::observe::ObserveError;
use quorate::plan::adoption::CONSENTS;
use quorate::report::table;
use quorate::workflow::adoption::{Adoption, DIRECT_CLIENTS, Goal, Report};
use serde_json::json;

use crate::cli::approval::{Approval, IGNORABLE};
use crate::cli::commands::apply;
use crate::cli::commands::bundle::Source;
use crate::cli::context::Context;
use crate::cli::failure::Failure;
use crate::cli::run_input::RunInput;
use crate::cli::skip::Skip;
use crate::cli::workflow::WorkflowCommand;
use crate::cli::{operate, output, plan_output};

/// The options of `adopt`.
#[derive(Debug, clap::Args)]
#[expect(clippy::struct_excessive_bools, reason = "each is an independent option")]
pub(super) struct Takeover {
    /// Return to the old files and services; all commits are kept
    #[arg(long, conflicts_with = "finish")]
    undo: bool,
    /// End the way back, and apply the inventory
    #[arg(long)]
    finish: bool,
    /// Do not ask for confirmation
    #[arg(short, long)]
    yes: bool,
    /// Accept a loss that `adopt inspect` has reported, or continue even if this check fails (can be repeated)
    #[arg(long, value_name = "CHECK", value_parser = ignorable(), hide_possible_values = true)]
    ignore: Vec<String>,
    /// Allow a final plan that disables or weakens backups, TLS, the firewall or durability
    #[arg(long, requires = "finish")]
    remove_protection: bool,
    #[command(flatten)]
    skip: Skip,
    #[command(flatten)]
    source: Source,
}

fn ignorable() -> PossibleValuesParser {
    PossibleValuesParser::new(CONSENTS.iter().copied().chain([DIRECT_CLIENTS]).chain(IGNORABLE))
}

fn show(context: &Context, input: &RunInput, options: &Takeover, report: Report) -> Result<(), Failure> {
    match report {
        Report::Effect(effect) => context.remark(effect),
        Report::Findings(findings) if context.json => {
            let mut lines = context.json_lines("adopt")?;
            findings.iter().try_for_each(|finding| lines.record("finding", finding))?;
        }
        Report::Findings(findings) => output::note(table(&findings, true, context.err).trim_end()),
        Report::Plan(observation) => {
            let explanation = plan_output::explain(input, &observation);
            if explanation.needs_option() && !options.remove_protection {
                let kinds = explanation.losses.iter().map(|loss| Message::verbatim(loss.kind));
                return Err(ApplyError::RemovesProtection(Message::list(kinds)).into());
            }
            // Without a question, the final `apply` shows the plan.
            if !options.yes {
                plan_output::show_explained(context, &input.run_context(), &observation, &explanation);
            }
        }
    }
    Ok(())
}

/// Replaces the hints of a failure after which the cluster may be between the two sides.
fn failed(command: &WorkflowCommand<'_>, goal: Goal, adoption: &Adoption, error: ApplyError) -> Failure {
    let is_unreachable = matches!(error, ApplyError::Observe(ObserveError::Hosts(_)) | ApplyError::Lost(_));
    let is_untouched = matches!(error, ApplyError::Observe(_) | ApplyError::Locked(_) | ApplyError::Declined)
        || matches!(error, ApplyError::NotApproved(_));
    let own_hint = if let ApplyError::ServiceDefect { hint, .. } = &error { Some(hint.clone()) } else { None };
    let mut failure = command.failure(None, error);
    let (again, undo) = (command.context.command(command.words), command.context.command("adopt --undo"));
    if !is_untouched {
        let next = match goal {
            Goal::Adopt if adoption.has_begun() => msg!(
                "Automatic failover may be off. Fix the cause and run `{again}` again, or run `{undo}` to return to the old services."
            ),
            Goal::Adopt => msg!("The old services are still running. Fix the cause, then run `{again}` again."),
            Goal::Undo => msg!("Automatic failover may be off. Fix the cause, then run `{again}` again."),
            Goal::Finish => msg!("Fix the problems listed above, then run `{command}` again.", command = again),
        };
        failure.hints = own_hint.into_iter().filter(|hint| !hint.is_empty()).chain([next]).collect();
    }
    failure.hints.extend(
        is_unreachable
            .then(|| msg!("If a host is lost during an adoption, power it off, and add `--skip-unreachable NODE`.")),
    );
    failure
}

fn summary(context: &Context, goal: Goal, adoption: &Adoption, has_skipped: bool) -> Message {
    let (finish, undo) = (context.command("adopt --finish"), context.command("adopt --undo"));
    let off = adoption.failover_off_seconds.map(|seconds| msg!("automatic failover was off for {seconds} s"));
    let (state, next) = match goal {
        Goal::Undo if !adoption.was_unfinished => return msg!("no adoption is in progress"),
        Goal::Undo => (msg!("the cluster runs its old services"), None),
        Goal::Adopt | Goal::Finish => (
            msg!("the cluster runs quorate's services"),
            Some(msg!("Test your applications, then run `{finish}`. To return to the old services, run `{undo}`.")),
        ),
    };
    let again = context.command(goal.command().as_str());
    let skipped = has_skipped.then(|| msg!("When a skipped host is back, run `{again}` again."));
    Message::lines([Message::clauses([state].into_iter().chain(off))].into_iter().chain(next).chain(skipped))
}

pub(super) fn run(context: &Context, options: &Takeover) -> Result<ExitCode, Failure> {
    let goal = match options {
        Takeover { undo: true, .. } => Goal::Undo,
        Takeover { finish: true, .. } => Goal::Finish,
        _ => Goal::Adopt,
    };
    let words = goal.command().as_str();
    let mut input = RunInput::read(context, words, options.ignore.iter().cloned().collect())?;
    // The existing clients may connect directly.
    input.cluster.firewall.mode.get_or_insert(quorate::cluster::FirewallMode::Manage);
    input.use_bundle(context, options.source.open(context)?);
    input.skip = options.skip.clone();
    context.begin_json("adopt")?;
    let command = &WorkflowCommand { context, cluster: &input.cluster, input: Some(&input), words, yes: options.yes };
    let mut adoption = Adoption::new(goal, options.skip.nodes(&input.cluster)?);
    if let Err(error) = command.run(&mut adoption, &|report| show(context, &input, options, report))? {
        return Err(failed(command, goal, &adoption, error));
    }
    if goal == Goal::Finish {
        context.remark(msg!("the adoption is finished; applying the inventory"));
        return apply::drive(
            context,
            &input,
            &Approval::confirmed(options.skip.clone(), options.remove_protection),
            None,
        );
    }
    let outcome = Outcome { changed: goal == Goal::Adopt || adoption.was_unfinished, ..Outcome::UNCHANGED };
    let fields = vec![("failover_off_seconds", json!(adoption.failover_off_seconds))];
    operate::print_outcome(
        context,
        words,
        outcome,
        Some(summary(context, goal, &adoption, !options.skip.is_empty())),
        fields,
    )
}
