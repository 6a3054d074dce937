//! `quorate rollback`: the inventory of an earlier generation, applied as a new one.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::process::ExitCode;

use quorate::cluster::{Cluster, Daemon, NodeName, exit};
use quorate::component;
use quorate::host::{Fleet, Output, PastRun, generations, journal, last_change, runs};
use quorate::observe;
use quorate::report::{painted, text_diff};

use super::apply::Approval;
use super::context::Context;
use super::failure::Failure;
use super::run_input::RunInput;

/// Options of `rollback`.
#[derive(Debug, clap::Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Rollback {
    /// The generation to go back to; without it, the one before the current one, or the current one if a run since has not ended well
    #[arg(value_name = "GENERATION", value_parser = clap::value_parser!(u32).range(1..))]
    generation: Option<u32>,
    /// Show what it would do, and do nothing
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    approval: Approval,
    #[command(flatten)]
    source: super::bundle::Source,
}

const EXAMPLES: &str =
    "The hosts keep the inventories of the last five generations (`quorate history`). Passwords are not in
them and stay as they are now. Roles and databases that were made since are not dropped. Logins,
sources of secrets and of downloads are always those of the inventory file, which is not touched.

Examples:
  quorate rollback             takes the last change back, whether it ended well or was stopped
  quorate rollback 6           another one that is kept
  quorate rollback 6 --dry-run shows what that would do";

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
        let former = former(context, &fleet, verb.generation).await;
        fleet.close().await;
        former
    })?;
    let (number, command) = (former.number, format!("rollback {}", former.number));
    let shown = format!("the inventory of generation {number}");
    let mut then = quorate::inventory::load_former(&former.inventory, Path::new(&shown), &cluster)?;
    same_nodes(&cluster, &then, number)?;
    let [record, current] = &former.records;
    for stays in component::ask_for_versions(&mut then, record, current) {
        context.remark(&stays);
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
    context.remark(&format!("back to generation {number}, as a new one; passwords and {name} stay as they are now"));
    let (again, dry_run) = (context.command(&command), context.command(&format!("{command} --dry-run")));
    let code = super::apply::drive(context, &input, &verb.approval, None).map_err(|mut failure| {
        for hint in &mut failure.hints {
            *hint = hint.replace("`quorate apply`", &format!("`{again}`"));
            *hint = hint.replace("`quorate plan`", &format!("`{dry_run}`"));
        }
        failure
    })?;
    if file != former.inventory {
        context.remark(&format!(
            "{name} says something else than what runs now: the next `quorate apply` would bring that back"
        ));
        for line in text_diff(&file, &former.inventory, &name, &format!("generation {number}, which runs now")).lines()
        {
            Context::note(&painted(line, context.err));
        }
    }
    if !later.is_empty() {
        context.remark(&format!(
            "{name} names no version of what runs now, and the next `quorate apply` may bring a later one; to keep it, write into {name}: {}",
            later.join(", ")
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
async fn former(context: &Context, fleet: &Fleet, wanted: Option<u32>) -> Result<Former, Failure> {
    let answers = observe::all_or_error(fleet.ask_all(|_| generations::current()).await)?;
    let all: Vec<generations::Generation> =
        answers.values().filter_map(|output| generations::parse(&output.stdout)).collect();
    let kept = if all.len() == answers.len() { super::history::kept(all.iter()) } else { Vec::new() };
    let Some(current) = all.iter().map(|generation| generation.number).max() else {
        return Err(refused("no host has a generation yet: no run of this cluster has ended well", context));
    };
    // What a run left that did not end well is no generation: to take that back is to go to the current one.
    let journals = observe::all_or_error(fleet.ask_all(|_| journal::last(super::history::LINES)).await)?;
    let journals = journals.into_iter().map(|(name, output)| (name, journal::records(&output.text()))).collect();
    let runs = runs(&journals, &BTreeSet::new());
    if let Some(run) =
        last_change(&runs).filter(|run| wanted.is_none() && run.generation.is_none() && !run.command.contains("--undo"))
    {
        let text = format!("the last change was `quorate {}`, which a rollback does not take back", run.command);
        let hint = if run.command.starts_with("restore") {
            "`quorate restore --undo` takes it back"
        } else {
            "`quorate upgrade --to RELEASE` brings an earlier release of PostgreSQL back; `quorate rollback N` goes back to a generation"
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
            let text = format!(
                "generation {number} is not kept on all hosts; {} is current, and kept are {}",
                current,
                kept.join(", ")
            );
            let hint = format!("`{}` lists them", context.command("history"));
            return Err(Failure::new(exit::REFUSED, text, hint));
        }
        None => {
            return Err(refused(
                &format!("generation {current} is current, and the hosts keep none before it"),
                context,
            ));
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
        _ => Err(refused(&format!("the hosts have different inventories of generation {number}"), context)),
    }
}

/// Nodes do not come and go by a rollback.
fn same_nodes(now: &Cluster, then: &Cluster, number: u32) -> Result<(), Failure> {
    let names =
        |cluster: &Cluster| cluster.nodes.iter().map(|node| (node.name.clone(), node.address)).collect::<BTreeSet<_>>();
    if names(now) == names(then) && now.name == then.name {
        return Ok(());
    }
    let text = format!("generation {number} has other nodes, or another cluster's name, than the inventory");
    let hint = "name the inventory of that cluster with `-i FILE`; nodes are not added or removed by a rollback";
    Err(Failure::new(exit::REFUSED, text, hint))
}

fn refused(text: &str, context: &Context) -> Failure {
    let hint = format!(
        "`{}` shows what there is; an inventory from your version control, applied, does the same",
        context.command("history")
    );
    Failure::new(exit::REFUSED, format!("{text}; nothing was changed"), hint)
}
