//! `quorate adopt`.

mod inspect;

use std::process::ExitCode;

use crate::cli::context::Context;
use crate::cli::failure::Failure;

/// Options of `adopt`.
#[derive(Debug, clap::Args)]
#[command(args_conflicts_with_subcommands = true)]
pub(crate) struct Adopt {
    #[command(subcommand)]
    command: Option<Command>,
}

/// The subcommands of `adopt`.
#[derive(Debug, clap::Subcommand)]
enum Command {
    /// Read a running cluster, write its inventory, and list the obstacles (changes nothing)
    Inspect(inspect::Inspect),
}

/// Runs an `adopt` command.
pub(crate) fn run(context: &Context, verb: &Adopt) -> Result<ExitCode, Failure> {
    match &verb.command {
        Some(Command::Inspect(options)) => inspect::run(context, options),
        None => inspect::run(context, &inspect::Inspect::default()),
    }
}
