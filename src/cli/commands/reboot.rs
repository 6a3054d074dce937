//! `quorate reboot`.

use std::collections::BTreeSet;
use std::process::ExitCode;

use clap::builder::PossibleValuesParser;
use quorate::message::phrase;
use quorate::plan::{self, Operation, RebootRequest};

use crate::cli::context::Context;
use crate::cli::failure::Failure;
use crate::cli::operate::{self, IGNORABLE, Request};
use crate::cli::skip::Skip;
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
    let cluster = context.cluster()?;
    let named = verb.nodes.iter().map(|name| Context::node_of(&cluster, name)).collect::<Result<BTreeSet<_>, _>>()?;
    let words = std::iter::once("reboot").chain(verb.nodes.iter().map(String::as_str));
    let words = words.chain(verb.update.then_some("--update")).collect::<Vec<_>>().join(" ");
    let nodes = if named.is_empty() { cluster.nodes.iter().map(|node| node.name.clone()).collect() } else { named };
    let request = RebootRequest { nodes, update: verb.update, timeout_seconds: verb.timeout.into() };
    let operation = Operation::Reboot(plan::Reboot { request, ..plan::Reboot::default() });
    let ignored = verb.ignore.iter().cloned().collect();
    operate::run(context, &Request { words: &words, operation, yes: verb.yes, ignored, skip: &Skip::default() })
}
