//! `quorate node`.

use std::collections::BTreeSet;
use std::process::ExitCode;

use quorate::cluster::NodeName;
use quorate::plan::Operation;

use super::context::Context;
use super::failure::Failure;
use super::operate::{self, Request};
use super::skip::Skip;

/// Verbs of `node`.
#[derive(Debug, clap::Subcommand)]
pub(crate) enum Node {
    /// Take nodes out of the running cluster, for good or to put others in their place
    Remove(Remove),
}

/// Options of `node remove`.
#[derive(Debug, clap::Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Remove {
    /// The nodes
    #[arg(value_name = "NODE", required = true)]
    nodes: Vec<String>,
    /// Do not ask
    #[arg(short, long)]
    yes: bool,
    #[command(flatten)]
    skip: Skip,
}

const EXAMPLES: &str = "Their services stop for good, and the other members forget them; their data stays.
Nodes join by the inventory and `quorate apply`.

Examples:
  quorate node remove db04 db05                      five nodes become three
  quorate node remove db02 --skip-unreachable db02   its host is lost";

/// Changes which nodes belong to the cluster.
pub(crate) fn run(context: &Context, verb: &Node) -> Result<ExitCode, Failure> {
    let Node::Remove(verb) = verb;
    let cluster = context.cluster()?;
    let name = |name: &String| {
        let wrong = |error| Failure::usage(format!("{name:?} is no node's name: {error}"), "a name is like db02");
        Context::node_of(&cluster, name).or_else(|_| NodeName::new(name).map_err(wrong))
    };
    let nodes: BTreeSet<NodeName> = verb.nodes.iter().map(name).collect::<Result<_, _>>()?;
    let names = nodes.iter().map(NodeName::as_str).collect::<Vec<_>>().join(" ");
    let words = format!("node remove {names}");
    let listed = nodes.iter().any(|name| cluster.node(name).is_some());
    let (operation, ignored, skip) = (Operation::Remove(nodes), BTreeSet::new(), &verb.skip);
    let code = operate::run(context, &Request { words: &words, operation, yes: verb.yes, ignored, skip })?;
    let apply = context.command("apply");
    Context::note(&if listed {
        format!("next: in the inventory, delete {names} or write what takes its place; then `{apply}` tells the others")
    } else {
        format!("next: `{apply}`")
    });
    let rotate = context.command("secrets rotate certificates");
    context.remark(&format!(
        "the disk of {names} keeps certificates that the cluster accepts: if others may get it, `{rotate}`, then `{apply}`, replaces all"
    ));
    Ok(code)
}
