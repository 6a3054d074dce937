//! `quorate apply`, and the run that `rollback` shares with it.

use std::path::PathBuf;
use std::process::ExitCode;

use quorate::apply::{self, ApplyError, Outcome};
use quorate::cluster::{Endpoint, SecretName};
use quorate::component::checks::migration;
use quorate::health::{Level, Verdict};
use quorate::message::{msg, phrase};
use quorate::observe::{Events, Observation};
use quorate::plan::SavedPlan;
use quorate::report::table;
use quorate::verify::entry_address;

use crate::cli::approval::Approval;
use crate::cli::context::Context;
use crate::cli::failure::Failure;
use crate::cli::run_input::RunInput;
use crate::cli::{help, output, plan_output, progress};

/// Options of `apply`.
#[derive(Debug, clap::Args)]
#[command(after_help = details())]
pub(crate) struct Apply {
    /// Apply a plan saved by `quorate plan -o FILE` without confirmation; exit with code 6 if the inventory or the hosts have changed since
    #[arg(value_name = "FILE")]
    plan: Option<PathBuf>,
    #[command(flatten)]
    approval: Approval,
    #[command(flatten)]
    source: super::bundle::Source,
}

fn details() -> String {
    help::details(
        &[],
        &[
            ("quorate apply", phrase!("Show the plan, ask for confirmation, apply it and verify the cluster")),
            (
                "quorate apply --max-impact reload",
                phrase!("In a script: apply only if no service needs a restart, otherwise exit with code 5"),
            ),
            ("quorate apply change.plan", phrase!("Apply a saved plan")),
            ("quorate apply --bundle pg.bundle", phrase!("Install offline from a bundle")),
        ],
    )
}

/// Installs the cluster, or updates it to match the inventory.
pub(crate) fn run(context: &Context, verb: &Apply) -> Result<ExitCode, Failure> {
    let saved = verb.plan.as_deref().map(super::plan::read).transpose()?;
    let command = verb.plan.as_ref().map_or_else(|| "apply".to_owned(), |file| format!("apply {}", file.display()));
    let mut input = RunInput::read(context, &command, verb.approval.ignored())?;
    if input.cluster.templates.is_none() && input.run_context().templates.has_overrides() {
        context.hint(msg!(
            "Set `templates` in the inventory. An `apply` without `--templates` would remove your overrides."
        ));
    }
    input.use_bundle(context, verb.source.open(context)?);
    input.skip = verb.approval.limits.skip.clone();
    if let Some(moved) =
        saved.as_ref().and_then(|saved| saved.moved_here(input.cluster.name.as_str(), &input.operator.inventory))
    {
        return Err(ApplyError::Stale(moved).into());
    }
    drive(context, &input, &verb.approval, saved.as_ref())
}

/// Applies an inventory and prints the result.
pub(crate) fn drive(
    context: &Context,
    input: &RunInput,
    approval: &Approval,
    saved: Option<&SavedPlan>,
) -> Result<ExitCode, Failure> {
    let (outcome, progress) =
        progress::follow(context, "apply", async |events| perform(context, input, approval, saved, events).await)?;
    if saved.is_some_and(|saved| !saved.actions.is_empty()) && !outcome.changed {
        return Err(ApplyError::Stale(msg!("all of its actions have already been applied")).into());
    }
    if approval.forget_old && outcome.is_complete() {
        context
            .remark(msg!("deleted the old passwords and keys from the earlier configuration generations on the hosts"));
    } else if approval.forget_old {
        context.warning(msg!("the old passwords and keys are still on the hosts"));
        context.hint(msg!("Run `quorate apply --forget-old` when all changes are applied and the cluster is healthy."));
    }
    let level = Verdict::of(&outcome.findings).level();
    let code = level.exit_code();
    if context.json {
        let result = serde_json::json!({"exit": code, "changed": outcome.changed, "generation": outcome.generation});
        context.json_lines("apply")?.record("result", &result)?;
        return Ok(ExitCode::from(code));
    }
    if outcome.changed {
        let heading = context.err.strong(context.err.translate(phrase!("elapsed time")));
        output::note(&format!("{heading}\n{}", progress.times().trim_end()));
    } else {
        input.skip.nothing_to_do(context, outcome.has_next_stage);
        if let Some(generation) = outcome.generation {
            context.remark(msg!("recorded the current state as configuration generation {generation}"));
        }
    }
    if saved.is_some() && outcome.has_next_stage {
        context.hint(msg!(
            "This change has more stages, each with its own plan. Run `quorate plan` to see the next stage."
        ));
    }
    if !input.skip.is_empty() && input.secrets.get(&SecretName::FormerCertificates).is_some() {
        context.hint(msg!("Keep `certificates_former` in the secrets file until `apply` has run on all hosts without `--skip-unreachable`."));
    }
    output::print(&table(&outcome.findings, false, context.out));
    if level == Level::Ok {
        let [write, read] = [Endpoint::Primary, Endpoint::Replicas].map(|port| entry_address(&input.cluster, port));
        let cluster = &input.cluster.name;
        if outcome.findings.iter().any(|finding| finding.id == migration::ID) {
            context
                .say(msg!("{cluster} follows the source, and is read-only at {read} until `quorate migrate cutover`"));
            return Ok(ExitCode::from(code));
        }
        context.say(msg!("{cluster} is up: read-write at {write}, read-only at {read}"));
        if input.cluster.has_endpoint(Endpoint::PooledPrimary) {
            let [write, read] =
                [Endpoint::PooledPrimary, Endpoint::PooledReplicas].map(|port| entry_address(&input.cluster, port));
            context.say(msg!("Through PgBouncer: read-write at {write}, read-only at {read}"));
        }
    }
    Ok(ExitCode::from(code))
}

/// Connects to the hosts and applies the inventory, with a confirmation before each stage.
async fn perform(
    context: &Context,
    input: &RunInput,
    approval: &Approval,
    saved: Option<&SavedPlan>,
    events: &Events,
) -> Result<Outcome, Failure> {
    let run = input.run_context();
    let approve = async |observation: &Observation| {
        if let Some(saved) = saved
            && let Some(moved) = saved.moved(&super::plan::saved(input, observation, &saved.salt))
        {
            return Err(ApplyError::Stale(moved));
        }
        progress::flush().await;
        for note in input.replaced() {
            context.remark(note);
        }
        let explanation = plan_output::explain(input, observation);
        if !observation.plan.is_empty() || !explanation.losses.is_empty() {
            plan_output::show_explained(context, &run, observation, &explanation);
        }
        approval.ask(context, &input.cluster, observation, &explanation, saved.is_some()).await
    };
    // A saved plan approves only its own stage.
    let options = apply::Options {
        one_stage: saved.is_some(),
        forget_old: approval.forget_old,
        read_inventory: quorate::inventory::cluster_settings,
    };
    let mut fleet = input.connect(context).await?;
    let outcome = apply::apply_stages(&run, &mut fleet, events, options, approve).await;
    fleet.close().await;
    outcome.map_err(|error| Failure::from(error).redacted(&input.secrets))
}
