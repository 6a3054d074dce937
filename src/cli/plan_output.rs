//! Prints a plan as text or as JSON records.

use quorate::cluster::Secrets;
use quorate::component::checks::runtime;
use quorate::message::msg;
use quorate::observe::{Observation, RunContext};
use quorate::plan::{Action, ActionJson, ActionKind, Difference, PackageUpgrade, Summary, ValueChange};
use quorate::report::{self, JsonLines};
use serde::Serialize;

use super::context::Context;
use super::failure::Failure;
use super::output::{self, Stdout};
use super::run_input::RunInput;

/// Shows a plan, the known bugs of the versions in it, and the runtime state that it leaves to the operator.
pub(crate) fn show(context: &Context, input: &RunInput, observation: &Observation) -> Result<(), Failure> {
    let plan = &observation.plan;
    for note in input.replaced() {
        context.remark(note);
    }
    let manual = runtime::report(plan.runtime.iter().filter(|one| one.is_manual()));
    let has_manual = !manual.is_empty();
    let bad = [observation.bad_versions(&input.cluster), manual].concat();
    if context.json {
        let mut lines = context.json_lines("plan")?;
        for finding in &bad {
            lines.record("finding", finding)?;
        }
        write_actions(&mut lines, observation, &input.secrets)?;
        lines.closing("summary", &Summary::of(&plan.actions))?;
    } else {
        if !bad.is_empty() {
            output::note(report::table(&bad, false, context.err).trim_end());
        }
        if plan.is_empty() && has_manual {
            context.remark(msg!("the plan has no actions: `quorate apply` does not clear the state above"));
        } else if plan.is_empty() {
            input.skip.nothing_to_do(context, observation.detour.is_some());
        } else {
            output::print(&report::plan(&input.run_context(), observation, context.out));
        }
    }
    Ok(())
}

/// Shows the plan of a command that is about to ask for approval: as text on standard error, or as the records of `plan --json`.
pub(super) fn show_before_approval(context: &Context, run: &RunContext<'_>, observation: &Observation) {
    if !context.json {
        output::note(report::plan(run, observation, context.err).trim_end());
    } else if let Ok(mut lines) = context.json_lines("plan") {
        // As with progress records, a write error does not stop the run. Writing the last record reports it.
        let summary = Summary::of(&observation.plan.actions);
        let _ = write_actions(&mut lines, observation, run.secrets).and_then(|()| lines.record("summary", &summary));
    }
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
