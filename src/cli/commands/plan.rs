//! `quorate plan`, and the file that it writes.

use std::path::{Path, PathBuf};
use std::process::ExitCode;

use quorate::apply::ApplyError;
use quorate::cluster::{exit, shell_path};
use quorate::component::Sensitive;
use quorate::host::random_hex;
use quorate::message::{msg, phrase};
use quorate::observe::Observation;
use quorate::plan::{self, SavedPlan, SavedPlanError};

use crate::cli::approval::Limits;
use crate::cli::context::Context;
use crate::cli::failure::Failure;
use crate::cli::former::Former;
use crate::cli::run_input::RunInput;
use crate::cli::{files, help, plan_output};

/// Options of `plan`.
#[derive(Debug, clap::Args)]
#[command(after_help = details())]
#[command(group = clap::ArgGroup::new("without-hosts").args(["from"]).conflicts_with("bundle"))]
pub(crate) struct Plan {
    /// Save the plan to a file; `quorate apply FILE` runs exactly this plan or refuses
    #[arg(short, long, value_name = "FILE", conflicts_with = "from")]
    output: Option<PathBuf>,
    /// Exit with code 3 if the plan has any actions
    #[arg(long)]
    exit_code: bool,
    #[command(flatten)]
    limits: Limits,
    #[command(flatten)]
    source: super::bundle::Source,
    #[command(flatten)]
    former: Former,
}

fn details() -> String {
    help::details(
        &[],
        &[
            ("quorate plan", phrase!("Show each action, its reason and its impact on clients")),
            (
                "quorate plan -o change.plan",
                phrase!("Save the plan for review, to run later with `quorate apply change.plan`"),
            ),
            ("quorate plan --from old.yml", phrase!("Preview a change in a pull request, without hosts or secrets")),
            (
                "quorate plan --max-impact reload",
                phrase!("Exit with code 5 if the plan has a higher impact than a reload"),
            ),
        ],
    )
}

/// Shows what `apply` would do.
pub(crate) fn run(context: &Context, verb: &Plan) -> Result<ExitCode, Failure> {
    if let Some((input, observation)) = verb.former.preview(context, "plan", verb.limits.ignored())? {
        observation.permitted_change(&input.run_context())?;
        plan_output::show(context, &input, &observation)?;
        return exit_code(verb, &observation.plan);
    }
    if let Some(file) = &verb.output {
        writable(file)?;
    }
    let mut input = RunInput::read(context, "plan", verb.limits.ignored())?;
    input.use_bundle(context, verb.source.open(context)?);
    input.skip = verb.limits.skip.clone();
    let observation = input.preview(context)?;
    observation.permitted(&input.run_context()).map_err(|error| Failure::from(error).redacted(&input.secrets))?;
    let plan = &observation.plan;
    // A plan that removes protection may come from the wrong file, so no command to apply it is suggested. Neither is one for a plan
    // that hides a loss of data.
    let suggests_apply =
        plan_output::show(context, &input, &observation)?.losses.is_empty() && !plan.risks().any(Sensitive::hides_loss);
    if let Some(file) = &verb.output {
        let text = saved(&input, &observation, &random_hex::<16>()?).text();
        files::replace(file, text.as_bytes()).map_err(|error| Failure::unwritable(file, &error))?;
        context.remark(msg!("saved the plan to {file}", file = file.display()));
        if suggests_apply {
            context.next(&format!("apply {}", shell_path(file)));
        }
    }
    let code = exit_code(verb, plan)?;
    if suggests_apply && verb.output.is_none() && !context.json && !plan.is_empty() {
        let all = Sensitive::is_every_password(&plan::sensitive(plan, &observation.hosts));
        context.next(if all { "apply --rotate-secrets" } else { "apply" });
    }
    Ok(code)
}

fn exit_code(verb: &Plan, plan: &plan::Plan) -> Result<ExitCode, Failure> {
    if let Some(above) = verb.limits.above(plan) {
        return Err(ApplyError::NotApproved(above).into());
    }
    Ok(if verb.exit_code && !plan.is_empty() { ExitCode::from(exit::DIFFERS) } else { ExitCode::SUCCESS })
}

/// Returns the plan of an observation in the format of a plan file.
pub(crate) fn saved(input: &RunInput, observation: &Observation, salt: &str) -> SavedPlan {
    let run = input.run_context();
    SavedPlan::of(observation.situation(&run), &observation.plan, &input.operator.inventory, salt)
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

/// Refuses to overwrite anything but a saved plan, because `-o` is easily confused with `-i`.
fn writable(file: &Path) -> Result<(), Failure> {
    // Reading a pipe or a device might never end.
    if std::fs::metadata(file).is_ok_and(|found| !found.is_file()) {
        return Err(Failure::usage(
            msg!("{file} is not a regular file", file = file.display()),
            msg!("Pass a file name to `-o`. To write the plan to standard output, use `quorate plan --json`."),
        ));
    }
    match std::fs::read(file).map(|bytes| SavedPlan::parse(&String::from_utf8_lossy(&bytes))) {
        Err(error) if error.kind() == std::io::ErrorKind::NotFound && files::directory(file).is_dir() => Ok(()),
        Err(error) => Err(Failure::unwritable(file, &error)),
        Ok(Err(SavedPlanError::Foreign(_))) => Err(Failure::usage(
            msg!("{file} already exists and is not a saved plan", file = file.display()),
            msg!("Choose another file name. `-o` overwrites only saved plans."),
        )),
        Ok(_) => Ok(()),
    }
}
