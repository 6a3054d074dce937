//! `quorate switchover`.

use std::process::ExitCode;

use clap::builder::PossibleValuesParser;
use quorate::message::phrase;
use quorate::plan::Operation;

use crate::cli::context::Context;
use crate::cli::failure::Failure;
use crate::cli::help;
use crate::cli::operate::{self, Request};
use crate::cli::skip::Skip;

/// Options of `switchover`.
#[derive(Debug, clap::Args)]
#[command(after_help = details())]
pub(crate) struct Switchover {
    /// The node to promote (default: a standby that has all commits)
    #[arg(long, value_name = "NODE")]
    to: Option<String>,
    /// Do not ask for confirmation
    #[arg(short, long)]
    yes: bool,
    #[command(flatten)]
    skip: Skip,
    /// Continue even if this preflight check fails (can be repeated)
    #[arg(long, value_name = "CHECK", value_parser = PossibleValuesParser::new(operate::IGNORABLE))]
    ignore: Vec<String>,
}

fn details() -> String {
    help::details(
        &[phrase!(
            "Sessions on the current leader are closed, and writes stop for a few seconds. The former leader becomes a replica."
        )],
        &[
            ("quorate switchover", phrase!("Show the candidate, ask for confirmation and switch over")),
            ("quorate switchover --to db02 --yes", phrase!("In a script: switch over to db02")),
        ],
    )
}

/// Hands the lead over.
pub(crate) fn run(context: &Context, verb: &Switchover) -> Result<ExitCode, Failure> {
    let to = verb.to.as_deref().map(|name| context.database_node(name)).transpose()?;
    let words = to.as_ref().map_or_else(|| "switchover".to_owned(), |to| format!("switchover --to {to}"));
    let ignored = verb.ignore.iter().cloned().collect();
    let skip = &verb.skip;
    operate::run(
        context,
        &Request { words: &words, operation: Operation::Switchover(to), yes: verb.yes, ignored, skip },
    )
}
