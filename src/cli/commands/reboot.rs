//! `quorate reboot`.

use std::collections::BTreeSet;
use std::process::ExitCode;

use clap::builder::PossibleValuesParser;
use quorate::apply::Outcome;
use quorate::message::{msg, phrase};
use quorate::plan::{self, RebootRequest};
use quorate::workflow::reboot::{self, CancelReboot};

use crate::cli::context::Context;
use crate::cli::failure::Failure;
use crate::cli::operate::{self, IGNORABLE};
use crate::cli::run_input::RunInput;
use crate::cli::workflow::WorkflowCommand;
use crate::cli::{help, options};

/// Options of `reboot`.
#[derive(Debug, clap::Args)]
#[command(after_help = details())]
pub(crate) struct Reboot {
    /// Reboot only these nodes (default: all nodes)
    #[arg(value_name = "NODE")]
    nodes: Vec<String>,
    /// Install operating system updates before each reboot, except for PostgreSQL and the cluster's services
    #[arg(long)]
    update: bool,
    /// Give up an interrupted reboot, so that the next one starts again with the first host
    #[arg(long, conflicts_with_all = ["nodes", "update", "timeout", "ignore"])]
    cancel: bool,
    /// Fail if a host does not accept SSH logins this many seconds after the reboot command
    #[arg(long, value_name = "SECONDS", default_value_t = 1800, value_parser = |text: &str| options::number(text, 1..=86400))]
    timeout: u32,
    /// Do not ask for confirmation
    #[arg(short, long)]
    yes: bool,
    /// Continue even if this preflight check fails (can be repeated)
    #[arg(long, value_name = "CHECK", value_parser = PossibleValuesParser::new(IGNORABLE.into_iter().chain([plan::OUTAGE])))]
    ignore: Vec<String>,
}

fn details() -> String {
    help::details(
        &[
            phrase!(
                "Before each reboot, quorate checks that the cluster is healthy, and moves the PostgreSQL leader, the etcd leader and the VIP to other hosts. The PostgreSQL leader reboots last."
            ),
            phrase!(
                "If the command is interrupted, run it again within 24 hours. It skips the hosts that it has already rebooted."
            ),
        ],
        &[
            ("quorate reboot --update", phrase!("Update and reboot all hosts")),
            ("quorate reboot db02", phrase!("Reboot db02 only")),
        ],
    )
}

/// Reboots hosts.
pub(crate) fn run(context: &Context, verb: &Reboot) -> Result<ExitCode, Failure> {
    if verb.cancel {
        return cancel(context);
    }
    let cluster = context.cluster()?;
    let named = verb.nodes.iter().map(|name| Context::node_of(&cluster, name)).collect::<Result<BTreeSet<_>, _>>()?;
    let words = std::iter::once("reboot").chain(verb.nodes.iter().map(String::as_str));
    let words = words.chain(verb.update.then_some("--update")).collect::<Vec<_>>().join(" ");
    let nodes = if named.is_empty() { cluster.nodes.iter().map(|node| node.name.clone()).collect() } else { named };
    let request = RebootRequest { nodes, update: verb.update, timeout_seconds: verb.timeout.into() };
    let input = RunInput::read(context, &words, verb.ignore.iter().cloned().collect())?;
    let command =
        WorkflowCommand { context, cluster: &input.cluster, input: Some(&input), words: &words, yes: verb.yes };
    let outcome = command.run(&mut reboot::Reboot::new(request, &words), &|()| Ok(()))?;
    operate::print_outcome(context, &words, outcome.map_err(|error| command.failure(None, error))?, None, Vec::new())
}

fn cancel(context: &Context) -> Result<ExitCode, Failure> {
    let (cluster, words, mut cancel) = (context.cluster_to_ask()?, "reboot --cancel", CancelReboot::default());
    let command = WorkflowCommand { context, cluster: &cluster, input: None, words, yes: true };
    let outcome = command.run(&mut cancel, &|()| Ok(()))?.map_err(|error| command.failure(None, error))?;
    let summary =
        if cancel.was_unfinished { msg!("the reboot was canceled") } else { msg!("no reboot is in progress") };
    operate::print_outcome(
        context,
        words,
        Outcome { changed: cancel.was_unfinished, ..outcome },
        Some(summary),
        Vec::new(),
    )
}
