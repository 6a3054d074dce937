//! `quorate restart`.

use std::process::ExitCode;

use quorate::message::phrase;
use quorate::plan::Operation;

use crate::cli::context::Context;
use crate::cli::failure::Failure;
use crate::cli::help;
use crate::cli::operate::NodeByNode;

/// Options of `restart`.
#[derive(Debug, clap::Args)]
#[command(after_help = details())]
pub(crate) struct Restart {
    #[command(flatten)]
    on: NodeByNode,
}

fn details() -> String {
    help::details(
        &[phrase!(
            "Replicas restart first, each one only when all other members are healthy. Before the leader restarts, quorate switches over to a replica. The former leader then stays a replica."
        )],
        &[
            ("quorate restart", phrase!("Restart PostgreSQL on all database nodes")),
            ("quorate restart db02", phrase!("Restart PostgreSQL on db02 only")),
        ],
    )
}

/// Restarts PostgreSQL.
pub(crate) fn run(context: &Context, verb: &Restart) -> Result<ExitCode, Failure> {
    verb.on.run(context, "restart", Operation::Restart)
}
