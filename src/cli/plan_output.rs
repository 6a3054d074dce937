//! Prints a plan as text or as JSON records.

use quorate::cluster::Secrets;
use quorate::component::checks::runtime;
use quorate::inventory;
use quorate::message::{Message, msg};
use quorate::observe::{Observation, RunContext};
use quorate::plan::{
    Action, ActionJson, ActionKind, Difference, Explanation, PackageUpgrade, ProtectionLoss, Summary, ValueChange,
};
use quorate::report::{self, JsonLines};
use serde::Serialize;

use super::context::Context;
use super::failure::Failure;
use super::output::{self, Stdout};
use super::run_input::RunInput;

/// Explains the plan for an inventory.
pub(crate) fn explain(input: &RunInput, observation: &Observation) -> Explanation {
    let situation = observation.situation(&input.run_context());
    Explanation::of(
        situation,
        &observation.plan,
        &input.secrets,
        &input.operator.inventory,
        inventory::cluster_settings,
    )
}

/// Shows a plan, the known bugs of the versions in it, and the runtime state that it leaves to the operator. Returns the
/// explanation of the plan.
pub(crate) fn show(context: &Context, input: &RunInput, observation: &Observation) -> Result<Explanation, Failure> {
    let (plan, explanation) = (&observation.plan, explain(input, observation));
    for note in input.replaced() {
        context.remark(note);
    }
    let manual = runtime::report(plan.runtime.iter().filter(|one| one.is_manual()));
    let has_manual = !manual.is_empty();
    let bad = [observation.bad_versions(&input.cluster), manual, observation.warnings(&input.run_context())].concat();
    if context.json {
        let mut lines = context.json_lines("plan")?;
        write_losses(&mut lines, &explanation)?;
        for finding in &bad {
            lines.record("finding", finding)?;
        }
        write_actions(&mut lines, observation, &input.secrets)?;
        lines.closing("summary", &SummaryRecord::of(observation, &explanation))?;
    } else {
        if !bad.is_empty() {
            output::note(report::table(&bad, false, context.err).trim_end());
        }
        if !plan.is_empty() || !explanation.losses.is_empty() {
            output::print(&report::plan(&input.run_context(), observation, &explanation, context.out));
        } else if has_manual {
            context.remark(msg!("the plan has no actions: `quorate apply` does not clear the state above"));
        } else {
            input.skip.nothing_to_do(context, observation.detour.is_some());
        }
    }
    Ok(explanation)
}

/// Shows the plan of an operator's request that is about to ask for approval.
pub(super) fn show_before_approval(context: &Context, run: &RunContext<'_>, observation: &Observation) {
    show_explained(context, run, observation, &Explanation::default());
}

/// Shows a plan before its approval: as text on standard error, or as the records of `plan --json`.
pub(crate) fn show_explained(
    context: &Context,
    run: &RunContext<'_>,
    observation: &Observation,
    explanation: &Explanation,
) {
    let warnings = observation.warnings(run);
    if !context.json {
        if !warnings.is_empty() {
            output::note(report::table(&warnings, false, context.err).trim_end());
        }
        output::note(report::plan(run, observation, explanation, context.err).trim_end());
    } else if let Ok(mut lines) = context.json_lines("plan") {
        // As with progress records, a write error does not stop the run. Writing the last record reports it.
        let _ = write_losses(&mut lines, explanation)
            .and_then(|()| warnings.iter().try_for_each(|warning| lines.record("finding", warning)))
            .and_then(|()| write_actions(&mut lines, observation, run.secrets))
            .and_then(|()| lines.record("summary", &SummaryRecord::of(observation, explanation)));
    }
}

/// The totals of a plan, with its explanation.
#[derive(Serialize)]
struct SummaryRecord<'a> {
    #[serde(flatten)]
    totals: Summary,
    removes_protection: &'a [ProtectionLoss],
    needs_remove_protection: bool,
    changes: &'a [Message],
    effects: &'a [Message],
}

impl<'a> SummaryRecord<'a> {
    fn of(observation: &Observation, explanation: &'a Explanation) -> Self {
        Self {
            totals: Summary::of(&observation.plan.actions),
            removes_protection: &explanation.losses,
            needs_remove_protection: explanation.needs_option(),
            changes: &explanation.changes,
            effects: &explanation.effects,
        }
    }
}

fn write_losses(lines: &mut JsonLines<Stdout>, explanation: &Explanation) -> std::io::Result<()> {
    explanation.losses.iter().try_for_each(|loss| lines.record("protection", loss))
}

/// An action with the old and new values of the settings that it changes.
#[derive(Serialize)]
struct ActionRecord<'a> {
    #[serde(flatten)]
    action: ActionJson<'a>,
    changes: Vec<ValueChange>,
    #[serde(flatten)]
    preparation: Option<Preparation<'a>>,
}

/// The fields that only the action `prepare` has.
#[derive(Serialize)]
struct Preparation<'a> {
    /// The installed packages that are upgraded; `None` if they could not be determined.
    upgrades: Option<&'a [PackageUpgrade]>,
}

fn preparation<'a>(action: &Action, observation: &'a Observation) -> Option<Preparation<'a>> {
    let ActionKind::Prepare { node } = &action.kind else { return None };
    let host = observation.hosts.get(node)?;
    let upgrades = match host.forecast.as_ref().and_then(|forecast| forecast.transaction.as_ref()) {
        Some(transaction) => transaction.problem.is_none().then_some(transaction.upgrades.as_slice()),
        None => Some([].as_slice()),
    };
    Some(Preparation { upgrades })
}

fn write_actions(lines: &mut JsonLines<Stdout>, observation: &Observation, secrets: &Secrets) -> std::io::Result<()> {
    let difference = Difference::of(&observation.plan, &observation.hosts, secrets);
    let mut actions = observation.plan.actions.iter();
    actions.try_for_each(|action| {
        lines.record(
            "action",
            &ActionRecord {
                action: action.json(),
                changes: difference.values(action),
                preparation: preparation(action, observation),
            },
        )
    })
}
