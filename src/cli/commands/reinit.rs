//! `quorate reinit`.

use std::process::ExitCode;

use quorate::message::{Phrase, phrase};
use quorate::plan::Operation;

use crate::cli::context::Context;
use crate::cli::failure::Failure;
use crate::cli::help;
use crate::cli::operate::{self, Request};
use crate::cli::skip::Skip;

/// Options of `reinit`.
#[derive(Debug, clap::Args)]
#[command(after_help = details())]
pub(crate) struct Reinit {
    /// The replica to reinitialize
    #[arg(value_name = "NODE")]
    node: String,
    /// Do not ask for confirmation
    #[arg(short, long)]
    yes: bool,
    #[command(flatten)]
    skip: Skip,
    /// Continue even if this preflight check fails (can be repeated)
    #[arg(long, value_name = "CHECK", value_parser = ["change.candidate", "change.roles", "change.extensions", "change.startup"])]
    ignore: Vec<String>,
}

fn details() -> String {
    help::details(
        &[phrase!(
            "Use this command when the data of a replica is no longer usable. It requires a healthy leader, and it refuses to reinitialize the leader."
        )],
        &[("quorate reinit db03", Phrase::EMPTY)],
    )
}

/// Replaces a replica's data.
pub(crate) fn run(context: &Context, verb: &Reinit) -> Result<ExitCode, Failure> {
    let node = context.database_node(&verb.node)?;
    let words = format!("reinit {node}");
    let ignored = verb.ignore.iter().cloned().collect();
    let skip = &verb.skip;
    operate::run(context, &Request { words: &words, operation: Operation::Reinit(node), yes: verb.yes, ignored, skip })
}
