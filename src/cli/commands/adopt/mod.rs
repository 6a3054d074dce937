//! `quorate adopt`.

mod inspect;
mod takeover;

use std::process::ExitCode;

use quorate::message::phrase;

use crate::cli::context::Context;
use crate::cli::failure::Failure;
use crate::cli::help;

/// Options of `adopt`.
#[derive(Debug, clap::Args)]
#[command(after_help = details(), args_conflicts_with_subcommands = true)]
pub(crate) struct Adopt {
    #[command(subcommand)]
    verb: Option<Verb>,
    #[command(flatten)]
    takeover: takeover::Takeover,
}

#[derive(Debug, clap::Subcommand)]
enum Verb {
    /// Read a running cluster, write its inventory, and list the obstacles (changes nothing)
    Inspect(inspect::Inspect),
}

fn details() -> String {
    help::details(
        &[phrase!(
            "The data stays where it is, and PostgreSQL is not restarted before `--finish`. If the command is interrupted, repeat it."
        )],
        &[
            (
                "quorate adopt inspect 192.168.13.45",
                phrase!("Write the inventory of the cluster that this host belongs to"),
            ),
            ("quorate adopt", phrase!("Replace the old etcd, Patroni, HAProxy and keepalived")),
            ("quorate adopt --finish", phrase!("End the way back, and apply the inventory")),
        ],
    )
}

/// Runs `adopt` or its subcommand.
pub(crate) fn run(context: &Context, options: &Adopt) -> Result<ExitCode, Failure> {
    match &options.verb {
        Some(Verb::Inspect(options)) => inspect::run(context, options),
        None => takeover::run(context, &options.takeover),
    }
}
