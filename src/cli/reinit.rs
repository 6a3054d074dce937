//! `quorate reinit`.

use std::process::ExitCode;

use quorate::plan::Operation;

use super::context::Context;
use super::failure::Failure;
use super::operate::{self, Request};
use super::skip::Skip;

/// Options of `reinit`.
#[derive(Debug, clap::Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Reinit {
    /// The replica
    #[arg(value_name = "NODE")]
    node: String,
    /// Do not ask
    #[arg(short, long)]
    yes: bool,
    #[command(flatten)]
    skip: Skip,
    /// Go on although this check forbids it
    #[arg(long, value_name = "CHECK", value_parser = ["change.candidate", "change.roles", "change.extensions"])]
    ignore: Vec<String>,
}

const EXAMPLES: &str =
    "For a replica whose data can't be used any more. Never done to the leader, nor without one that is well.

Example:
  quorate reinit db03";

/// Replaces a replica's data.
pub(crate) fn run(context: &Context, verb: &Reinit) -> Result<ExitCode, Failure> {
    let node = context.node(&verb.node)?;
    let words = format!("reinit {node}");
    let ignored = verb.ignore.iter().cloned().collect();
    let skip = &verb.skip;
    operate::run(context, &Request { words: &words, operation: Operation::Reinit(node), yes: verb.yes, ignored, skip })
}
