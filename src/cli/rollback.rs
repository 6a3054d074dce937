//! `quorate rollback`: the inventory of an earlier generation, applied as a new one.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::process::ExitCode;

use quorate::cluster::{Cluster, Daemon, NodeName, exit};
use quorate::component;
use quorate::host::{Fleet, Output, PastRun, generations, journal, last_change, runs};
use quorate::message::{Message, msg, phrase};
use quorate::observe;
use quorate::report::{painted, text_diff};

use super::apply::Approval;
use super::context::Context;
use super::failure::Failure;
use super::run_input::RunInput;

/// Options of `rollback`.
#[derive(Debug, clap::Args)]
#[command(after_help = details())]
pub(crate) struct Rollback {
    /// The generation to return to (default: the previous generation, or the current one if a later run did not complete)
    #[arg(value_name = "GENERATION", value_parser = |text: &str| super::usage::number(text, 1..=u32::MAX))]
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
    super::help::details(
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

/// An earlier generation, as all hosts have it.
struct Former {
    number: u32,
    inventory: String,
    /// What was written about it, and about the current one.
    records: [String; 2],
}

/// Goes back, and says in what the inventory file differs from that.
pub(crate) fn run(context: &Context, verb: &Rollback) -> Result<ExitCode, Failure> {
    let file = quorate::inventory::read_text(&context.inventory)?;
    let cluster = context.cluster_to_ask()?;
    let skip = &verb.approval.limits.skip;
    let former = Context::block_on(async {
        let fleet = skip.fleet(&cluster).await?;
        let former = former(&fleet, verb.generation).await;
        fleet.close().await;
        former
    })?;
    let (number, command) = (former.number, format!("rollback {}", former.number));
    let shown = context.err.translate(msg!("inventory of configuration generation {number}"));
    let mut then = quorate::inventory::load_former(&former.inventory, Path::new(&shown), &cluster)?;
    same_nodes(&cluster, &then, number)?;
    let [record, current] = &former.records;
    for stays in component::ask_for_versions(&mut then, record, current) {
        context.remark(stays);
    }
    let later = later_versions(&cluster, &then, record);
    let mut input = RunInput::of(context, &former.inventory, then, &command, verb.approval.ignored())?;
    input.bundle = verb.source.open(context)?;
    input.skip = skip.clone();
    if verb.dry_run {
        let observation = super::observe::run(context, &input)?;
        observation.permitted(&input.run_context()).map_err(|error| Failure::from(error).redacted(&input.secrets))?;
        super::plan::show(context, &input, &observation)?;
        return Ok(ExitCode::SUCCESS);
    }
    let name = context.inventory.display().to_string();
    context.remark(msg!(
        "rolling back to configuration generation {number} as a new generation; passwords and {name} are not changed"
    ));
    let code = super::apply::drive(context, &input, &verb.approval, None)
        .map_err(|failure| Failure { retry_with: Some(command.into()), ..failure })?;
    if file != former.inventory {
        context.warning(msg!("{name} differs from the running configuration; unless you edit it as follows, the next `quorate apply` undoes this rollback"));
        let running = context.err.translate(msg!("generation {number} (running)"));
        for line in text_diff(&file, &former.inventory, &name, &running).lines() {
            Context::note(&painted(line, context.err));
        }
    }
    if !later.is_empty() {
        context.hint(msg!(
            "{name} does not pin the running software versions, so the next `quorate apply` may upgrade them. To keep these versions, add to {name}: {keys}",
            keys = later.join(", ")
        ));
    }
    Ok(code)
}

/// Returns what to write into the inventory so that the versions of an earlier generation stay: this quorate may have other defaults than the one
/// that made it.
fn later_versions(own: &Cluster, then: &Cluster, record: &str) -> Vec<String> {
    let record: serde_json::Value = serde_json::from_str(record).unwrap_or_default();
    if record.get("quorate").and_then(serde_json::Value::as_str) == Some(env!("CARGO_PKG_VERSION")) {
        return Vec::new();
    }
    let unnamed = Daemon::ALL.into_iter().filter(|daemon| own.asked(*daemon).1.is_none());
    unnamed.filter_map(|daemon| Some(format!("{daemon}: {{ version: {} }}", then.asked(daemon).1?))).collect()
}

/// Reads an earlier generation from all hosts, which must agree on it.
async fn former(fleet: &Fleet, wanted: Option<u32>) -> Result<Former, Failure> {
    let answers = observe::all_or_error(fleet.ask_all(|_| generations::current()).await)?;
    let all: Vec<generations::Generation> =
        answers.values().filter_map(|output| generations::parse(&output.stdout)).collect();
    let kept = if all.len() == answers.len() { super::history::kept(all.iter()) } else { Vec::new() };
    let Some(current) = all.iter().map(|generation| generation.number).max() else {
        return Err(refused(&msg!(
            "no configuration generation exists yet, because no run has completed on this cluster"
        )));
    };
    // What a run left that did not end well is no generation: to take that back is to go to the current one.
    let journals = observe::all_or_error(fleet.ask_all(|_| journal::last(super::history::LINES)).await)?;
    let journals = journals.into_iter().map(|(name, output)| (name, journal::records(&output.text()))).collect();
    let runs = runs(&journals, &BTreeSet::new());
    if let Some(run) =
        last_change(&runs).filter(|run| wanted.is_none() && run.generation.is_none() && !run.command.contains("--undo"))
    {
        let text =
            msg!("the last change was \"quorate {command}\", which a rollback cannot undo", command = run.command);
        let hint = if run.command.starts_with("restore") {
            msg!("Run `quorate restore --undo` to undo the restore.")
        } else {
            msg!(
                "Run `quorate upgrade --to RELEASE` to return to an earlier minor version of PostgreSQL, or `quorate rollback N` to return to configuration generation N."
            )
        };
        return Err(Failure::new(exit::REFUSED, text, hint));
    }
    let unfinished = runs.iter().find(|run| run.generation.is_some()).is_some_and(PastRun::is_unfinished);
    // Nor is a step on the way of a change that takes several.
    let is_step = |number: u32| all.iter().any(|generation| generation.steps.contains(&number));
    let newest = if unfinished { current } else { current - 1 };
    let before = |number: &&u32| **number <= newest && !is_step(**number);
    let number = match wanted.or_else(|| kept.iter().rev().find(before).copied()) {
        Some(number) if kept.contains(&number) => number,
        Some(number) => {
            let kept: Vec<String> = kept.iter().map(u32::to_string).collect();
            let text = msg!(
                "configuration generation {number} is not stored on all hosts (current generation: {current}; available: {kept})",
                kept = kept.join(", ")
            );
            let hint = msg!("Run `quorate history` to list the configuration generations.");
            return Err(Failure::new(exit::REFUSED, text, hint));
        }
        None => {
            return Err(refused(&msg!(
                "the hosts store no configuration generation before the current generation {current}"
            )));
        }
    };
    let texts = observe::all_or_error(fleet.ask_all(|_| generations::inventory(number)).await)?;
    let records = observe::all_or_error(fleet.ask_all(|_| generations::record(number)).await)?;
    let current = all.iter().find(|generation| generation.number == current);
    let records = [records.values().next().map(Output::text), current.map(|current| current.record.clone())];
    let records = records.map(Option::unwrap_or_default);
    let texts: BTreeMap<&NodeName, String> = texts.iter().map(|(name, output)| (name, output.text())).collect();
    let different: BTreeSet<&String> = texts.values().collect();
    match different.first() {
        Some(inventory) if different.len() == 1 => Ok(Former { number, inventory: (*inventory).clone(), records }),
        _ => Err(refused(&msg!("the hosts store different inventories for configuration generation {number}"))),
    }
}

/// Nodes do not come and go by a rollback.
fn same_nodes(now: &Cluster, then: &Cluster, number: u32) -> Result<(), Failure> {
    let names =
        |cluster: &Cluster| cluster.nodes.iter().map(|node| (node.name.clone(), node.address)).collect::<BTreeSet<_>>();
    if names(now) == names(then) && now.name == then.name {
        return Ok(());
    }
    let text = msg!("the nodes or the cluster name of configuration generation {number} differ from the inventory");
    let hint =
        msg!("A rollback cannot add or remove nodes. Check that `-i FILE` selects the inventory of this cluster.");
    Err(Failure::new(exit::REFUSED, text, hint))
}

fn refused(reason: &Message) -> Failure {
    let hint = msg!(
        "Run `quorate history` to list the configuration generations. You can also apply an earlier inventory from your version control system."
    );
    Failure::new(exit::REFUSED, msg!("{reason}; nothing was changed"), hint)
}
