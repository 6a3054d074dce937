//! `quorate rollback`: the inventory of an earlier generation, applied as a new one.

use std::path::Path;
use std::process::ExitCode;

use quorate::message::{ToMessage, msg, phrase};
use quorate::observe::{RollbackError, RollbackTarget};
use quorate::report::{painted, text_diff};

use crate::cli::approval::Approval;
use crate::cli::context::Context;
use crate::cli::failure::Failure;
use crate::cli::run_input::RunInput;
use crate::cli::{help, options, output, plan_output, signals};

/// Options of `rollback`.
#[derive(Debug, clap::Args)]
#[command(after_help = details())]
pub(crate) struct Rollback {
    /// The generation to return to (default: the previous generation, or the current one if a later run did not complete)
    #[arg(value_name = "GENERATION", value_parser = |text: &str| options::number(text, 1..=u32::MAX))]
    generation: Option<u32>,
    /// Show the plan without applying it
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    approval: Approval,
    #[command(flatten)]
    source: super::bundle::Source,
}

fn details() -> String {
    help::details(
        &[
            phrase!(
                "The hosts store the inventories of the last five configuration generations; `quorate history` lists them. A rollback applies one of them as a new generation, with the same plan and health checks as `quorate apply`."
            ),
            phrase!(
                "A rollback does not change passwords, drop roles or databases, or edit the inventory file. SSH settings and the sources of secrets and downloads always come from the current inventory file."
            ),
        ],
        &[
            ("quorate rollback", phrase!("Undo the last change, whether it completed or was interrupted")),
            ("quorate rollback 6 --dry-run", phrase!("Preview a rollback to configuration generation 6")),
            ("quorate rollback 6", phrase!("Roll back to configuration generation 6")),
        ],
    )
}

impl From<RollbackError> for Failure {
    fn from(error: RollbackError) -> Self {
        Self { code: error.exit_code(), hints: error.hints(), ..Self::bug(error.to_message()) }
    }
}

/// Applies an earlier generation, and shows how the inventory file differs from it.
pub(crate) fn run(context: &Context, verb: &Rollback) -> Result<ExitCode, Failure> {
    let file = quorate::inventory::read_text(&context.inventory)?;
    let cluster = context.cluster_to_ask()?;
    let skip = &verb.approval.limits.skip;
    let target = signals::block_on(async {
        let fleet = skip.fleet(&cluster).await?;
        let target = RollbackTarget::read(&fleet, verb.generation).await;
        fleet.close().await;
        Ok(target?)
    })?;
    let (number, command) = (target.number, format!("rollback {}", target.number));
    let shown = context.err.translate(msg!("inventory of configuration generation {number}"));
    let mut earlier = quorate::inventory::load_former(&target.inventory, Path::new(&shown), &cluster)?;
    for note in target.prepare(&cluster, &mut earlier)? {
        context.remark(note);
    }
    let unpinned = target.versions_to_pin(&cluster, &earlier);
    let mut input = RunInput::of(context, &target.inventory, earlier, &command, verb.approval.ignored())?;
    input.use_bundle(context, verb.source.open(context)?);
    input.skip = skip.clone();
    if verb.dry_run {
        let observation = input.preview(context)?;
        observation.permitted(&input.run_context()).map_err(|error| Failure::from(error).redacted(&input.secrets))?;
        plan_output::show(context, &input, &observation)?;
        return Ok(ExitCode::SUCCESS);
    }
    let name = context.inventory.display().to_string();
    context.remark(msg!(
        "rolling back to configuration generation {number} as a new generation; passwords and {name} are not changed"
    ));
    let code = super::apply::drive(context, &input, &verb.approval, None)
        .map_err(|failure| Failure { retry_with: Some(command.into()), ..failure })?;
    if file != target.inventory {
        context.warning(msg!("{name} differs from the running configuration; unless you edit it as follows, the next `quorate apply` undoes this rollback"));
        let running = context.err.translate(msg!("generation {number} (running)"));
        for line in text_diff(&file, &target.inventory, &name, &running).lines() {
            output::note(&painted(line, context.err));
        }
    }
    if !unpinned.is_empty() {
        context.hint(msg!(
            "{name} does not pin the running software versions, so the next `quorate apply` may upgrade them. To keep these versions, add to {name}: {keys}",
            keys = unpinned.join(", ")
        ));
    }
    Ok(code)
}
