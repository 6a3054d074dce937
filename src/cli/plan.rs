//! `quorate plan`, and the file that it writes.

use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use quorate::apply::ApplyError;
use quorate::cluster::{Secrets, exit, shell_path};
use quorate::component::Sensitive;
use quorate::host::random_hex;
use quorate::message::{msg, phrase};
use quorate::observe::{Observation, ObserveError, RunContext};
use quorate::plan::{self, Action, Difference, PackageUpgrade, SavedPlan, SavedPlanError, Summary, ValueChange, Verb};
use quorate::report::{self, JsonLines};
use serde::Serialize;

use super::apply::Limits;
use super::context::{Context, Patient};
use super::failure::Failure;
use super::run_input::RunInput;

/// Options of `plan`.
#[derive(Debug, clap::Args)]
#[command(after_help = details())]
pub(crate) struct Plan {
    /// Save the plan to a file; `quorate apply FILE` runs exactly this plan or refuses
    #[arg(short, long, value_name = "FILE")]
    output: Option<PathBuf>,
    /// Exit with code 3 if the plan has any actions
    #[arg(long)]
    exit_code: bool,
    #[command(flatten)]
    limits: Limits,
    #[command(flatten)]
    source: super::bundle::Source,
}

fn details() -> String {
    super::help::details(
        &[],
        &[
            ("quorate plan", phrase!("Show each action, its reason and its impact on clients")),
            (
                "quorate plan -o change.plan",
                phrase!("Save the plan for review, to run later with `quorate apply change.plan`"),
            ),
            (
                "quorate plan --max-impact reload",
                phrase!("Exit with code 5 if the plan has a higher impact than a reload"),
            ),
        ],
    )
}

/// Shows what `apply` would do.
pub(crate) fn run(context: &Context, verb: &Plan) -> Result<ExitCode, Failure> {
    if let Some(file) = &verb.output {
        writable(file)?;
    }
    let mut input = RunInput::read(context, "plan", verb.limits.ignored())?;
    input.use_bundle(context, verb.source.open(context)?);
    input.skip = verb.limits.skip.clone();
    let observation = super::observe::run(context, &input)?;
    observation.permitted(&input.run_context()).map_err(|error| Failure::from(error).redacted(&input.secrets))?;
    let plan = &observation.plan;
    show(context, &input, &observation)?;
    if let Some(file) = &verb.output {
        write(file, &taken_down(&input, &observation, &random_hex::<16>().map_err(ObserveError::from)?).text())?;
        context.remark(msg!("saved the plan to {file}", file = file.display()));
        context.next(&format!("apply {}", shell_path(file)));
    }
    if let Some(above) = verb.limits.above(plan) {
        return Err(ApplyError::NotApproved(above).into());
    }
    if verb.output.is_none() && !context.json && !plan.is_empty() {
        let all = Sensitive::is_every_password(&plan::sensitive(plan, &observation.hosts));
        context.next(if all { "apply --rotate-secrets" } else { "apply" });
    }
    Ok(if verb.exit_code && !plan.is_empty() { ExitCode::from(exit::DIFFERS) } else { ExitCode::SUCCESS })
}

/// Shows a plan, and what is known to be bad of the versions in it.
pub(crate) fn show(context: &Context, input: &RunInput, observation: &Observation) -> Result<(), Failure> {
    let plan = &observation.plan;
    for note in input.replaced() {
        context.remark(note);
    }
    let bad = observation.bad_versions(&input.cluster);
    if context.json {
        let mut lines = context.json_lines("plan")?;
        for finding in &bad {
            lines.record("finding", finding)?;
        }
        write_actions(&mut lines, observation, &input.secrets)?;
        lines.closing("summary", &Summary::of(&plan.actions))?;
    } else {
        if !bad.is_empty() {
            Context::note(report::table(&bad, false, context.err).trim_end());
        }
        if plan.is_empty() {
            input.skip.nothing_to_do(context, observation.detour.is_some());
        } else {
            Context::print(&report::plan(&input.run_context(), observation, context.out));
        }
    }
    Ok(())
}

/// Shows the plan of a command that is about to ask for approval: as text on standard error, or as the records of `plan --json`.
pub(super) fn show_before_approval(context: &Context, run: &RunContext<'_>, observation: &Observation) {
    if !context.json {
        Context::note(report::plan(run, observation, context.err).trim_end());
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
    action: &'a Action,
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
    let host = observation.hosts.get(action.node.as_ref().filter(|_| action.verb == Verb::Prepare)?)?;
    let upgrades = match host.forecast.as_ref().and_then(|forecast| forecast.transaction.as_ref()) {
        Some(transaction) => transaction.problem.is_none().then_some(transaction.upgrades.as_slice()),
        None => Some([].as_slice()),
    };
    Some(Preparation { upgrades })
}

fn write_actions(lines: &mut JsonLines<Patient>, observation: &Observation, secrets: &Secrets) -> std::io::Result<()> {
    let difference = Difference::of(&observation.plan, &observation.hosts, secrets);
    let mut actions = observation.plan.actions.iter();
    actions.try_for_each(|action| {
        lines.record(
            "action",
            &ActionRecord { action, changes: difference.values(action), preparation: preparation(action, observation) },
        )
    })
}

/// The plan of an observation, as it is kept in a file.
pub(crate) fn taken_down(input: &RunInput, observation: &Observation, salt: &str) -> SavedPlan {
    let run = input.run_context();
    SavedPlan::of(observation.situation(&run), &observation.plan.actions, &input.operator.inventory, salt)
}

/// Reads a file that `plan -o` wrote.
pub(crate) fn read(file: &Path) -> Result<SavedPlan, Failure> {
    let text = std::fs::read(file).map_err(|error| {
        Failure::usage(
            msg!("could not read plan file {file}: {error}", file = file.display()),
            msg!("Create a plan file with `quorate plan -o FILE`, or run `quorate apply` without a file."),
        )
    })?;
    SavedPlan::parse(&String::from_utf8_lossy(&text)).map_err(|error| {
        Failure::usage(
            msg!("could not read plan file {file}: {error}", file = file.display()),
            msg!("Create a plan file with `quorate plan -o FILE`. To select an inventory, use `-i FILE`."),
        )
    })
}

/// A plan may be written over, anything else not: an inventory is easily named by mistake.
fn writable(file: &Path) -> Result<(), Failure> {
    // Reading a pipe or a device might never end.
    if std::fs::metadata(file).is_ok_and(|found| !found.is_file()) {
        return Err(Failure::usage(
            msg!("{file} is not a regular file", file = file.display()),
            msg!("Pass a file name to `-o`. To write the plan to standard output, use `quorate plan --json`."),
        ));
    }
    match std::fs::read(file).map(|bytes| SavedPlan::parse(&String::from_utf8_lossy(&bytes))) {
        Err(error) if error.kind() == std::io::ErrorKind::NotFound && folder(file).is_dir() => Ok(()),
        Err(error) => Err(Failure::unwritable(file, &error)),
        Ok(Err(SavedPlanError::Foreign(_))) => Err(Failure::usage(
            msg!("{file} already exists and is not a saved plan", file = file.display()),
            msg!("Choose another file name. `-o` overwrites only saved plans."),
        )),
        Ok(_) => Ok(()),
    }
}

/// The folder that a file stands in.
pub(super) fn folder(file: &Path) -> &Path {
    file.parent().filter(|folder| !folder.as_os_str().is_empty()).unwrap_or_else(|| Path::new("."))
}

/// Whole or not at all, for the owner alone: it says how the hosts look.
fn write(file: &Path, text: &str) -> Result<(), Failure> {
    let failed = |error: &std::io::Error| Failure::unwritable(file, error);
    // Such a file is made with mode 0600.
    let mut new = tempfile::NamedTempFile::new_in(folder(file)).map_err(|error| failed(&error))?;
    new.write_all(text.as_bytes()).and_then(|()| new.as_file().sync_all()).map_err(|error| failed(&error))?;
    new.persist(file).map_err(|error| failed(&error.error))?;
    Ok(())
}
