//! `quorate failover`.

use std::process::ExitCode;

use quorate::message::phrase;
use quorate::plan::Operation;

use crate::cli::context::Context;
use crate::cli::failure::Failure;
use crate::cli::help;
use crate::cli::operate::{self, Request};
use crate::cli::skip::Skip;

/// Options of `failover`.
#[derive(Debug, clap::Args)]
#[command(after_help = details())]
pub(crate) struct Failover {
    /// The replica to promote
    #[arg(value_name = "NODE")]
    node: String,
    /// Do not ask for confirmation
    #[arg(short, long)]
    yes: bool,
    #[command(flatten)]
    skip: Skip,
    /// Continue even if this preflight check fails (can be repeated)
    #[arg(long, value_name = "CHECK", value_parser = ["change.candidate"])]
    ignore: Vec<String>,
}

fn details() -> String {
    help::details(
        &[
            phrase!(
                "Patroni replaces a failed leader automatically. Use this command when the synchronous standby was lost together with the leader. Patroni then does not promote any replica, because the remaining replicas may be missing commits."
            ),
            phrase!("Make sure that the former leader is shut down first."),
        ],
        &[(
            "quorate failover db03 --skip-unreachable db01 --skip-unreachable db02",
            phrase!("Promote db03 after losing db01 and db02"),
        )],
    )
}

/// Makes a replica the leader.
pub(crate) fn run(context: &Context, verb: &Failover) -> Result<ExitCode, Failure> {
    let node = context.database_node(&verb.node)?;
    let (words, ignored, skip) = (format!("failover {node}"), verb.ignore.iter().cloned().collect(), &verb.skip);
    operate::run(
        context,
        &Request { words: &words, operation: Operation::Failover(node), yes: verb.yes, ignored, skip },
    )
}
