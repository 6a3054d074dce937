//! `quorate node`.

use std::collections::BTreeSet;
use std::process::ExitCode;

use quorate::cluster::{InvalidName, NodeName};
use quorate::message::{msg, phrase};
use quorate::plan::Operation;

use crate::cli::context::Context;
use crate::cli::failure::Failure;
use crate::cli::help;
use crate::cli::operate::{self, Request};
use crate::cli::skip::Skip;

/// Verbs of `node`.
#[derive(Debug, clap::Subcommand)]
pub(crate) enum Node {
    /// Remove nodes from a running cluster, permanently or to replace them
    Remove(Remove),
}

/// Options of `node remove`.
#[derive(Debug, clap::Args)]
#[command(after_help = details())]
pub(crate) struct Remove {
    /// The nodes to remove
    #[arg(value_name = "NODE", required = true)]
    nodes: Vec<String>,
    /// Do not ask for confirmation
    #[arg(short, long)]
    yes: bool,
    #[command(flatten)]
    skip: Skip,
}

fn details() -> String {
    help::details(
        &[phrase!(
            "The services on these nodes are stopped permanently, and the nodes lose their cluster membership. Their data is not deleted. To add a node, list it in the inventory and run `quorate apply`."
        )],
        &[
            ("quorate node remove db04 db05", phrase!("Reduce the cluster from five nodes to three")),
            ("quorate node remove db02 --skip-unreachable db02", phrase!("Remove a node whose host is lost")),
        ],
    )
}

/// Changes which nodes belong to the cluster.
pub(crate) fn run(context: &Context, verb: &Node) -> Result<ExitCode, Failure> {
    let Node::Remove(verb) = verb;
    let cluster = context.cluster()?;
    let name = |name: &String| {
        let wrong = |error: InvalidName| {
            Failure::usage(msg!("invalid node name `{name}`: {error}"), msg!("Specify a node name such as `db02`."))
        };
        Context::node_of(&cluster, name).or_else(|_| NodeName::new(name).map_err(wrong))
    };
    let nodes: BTreeSet<NodeName> = verb.nodes.iter().map(name).collect::<Result<_, _>>()?;
    let names = nodes.iter().map(NodeName::as_str).collect::<Vec<_>>().join(" ");
    let words = format!("node remove {names}");
    let listed = nodes.iter().any(|name| cluster.node(name).is_some());
    let (operation, ignored, skip) = (Operation::Remove(nodes), BTreeSet::new(), &verb.skip);
    let code = operate::run(context, &Request { words: &words, operation, yes: verb.yes, ignored, skip })?;
    if listed {
        context.hint(msg!(
            "Delete or replace {names} in the inventory, then run `quorate apply` to update the other nodes."
        ));
    } else {
        context.next("apply");
    }
    context.hint(msg!("The cluster still accepts the certificates stored on {names}. If others may gain access to those disks, run `quorate secrets rotate certificates` and then `quorate apply` to replace all certificates."));
    Ok(code)
}
