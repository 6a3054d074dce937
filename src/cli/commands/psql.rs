//! `quorate psql`.

use std::process::ExitCode;

use quorate::cluster::{NodeName, exit};
use quorate::message::{Message, ToMessage, msg, phrase};
use quorate::observe::psql::{self, ServerError};

use crate::cli::context::Context;
use crate::cli::failure::Failure;
use crate::cli::help;

/// Options of `psql`.
#[derive(Debug, clap::Args)]
#[command(after_help = details())]
pub(crate) struct Psql {
    /// Connect to this database node, whether it is the leader or a replica
    #[arg(value_name = "NODE", conflicts_with_all = ["leader", "replica"])]
    node: Option<String>,
    /// Connect to the leader (default)
    #[arg(long)]
    leader: bool,
    /// Connect to a replica
    #[arg(long, conflicts_with = "leader")]
    replica: bool,
    /// Arguments for psql, after `--`
    #[arg(last = true, value_name = "ARGS")]
    args: Vec<String>,
}

fn details() -> String {
    help::details(
        &[phrase!(
            "psql runs on the node over SSH and connects as the superuser `postgres` through the local socket. It needs no password and does not use HAProxy."
        )],
        &[
            ("quorate psql", phrase!("Open a session on the leader")),
            ("quorate psql --replica -- -d app -c 'TABLE t'", phrase!("Run one statement on a replica")),
            ("quorate psql db03 -- -l", phrase!("List the databases on db03")),
        ],
    )
}

/// Finds the node, and runs psql there.
pub(crate) fn run(context: &Context, verb: &Psql) -> Result<ExitCode, Failure> {
    context.refuse_json()?;
    let node = match &verb.node {
        Some(name) => context.database_node(name)?,
        None => find(context, verb.replica)?,
    };
    super::ssh::log_in_to(context, node.as_str(), &psql::session(&context.cluster()?, &verb.args))
}

fn find(context: &Context, is_replica: bool) -> Result<NodeName, Failure> {
    let cluster = context.cluster_to_ask()?;
    let failure = |error| match error {
        ServerError::Hosts(error) => Failure::from(error),
        ServerError::NotFound(errors) => {
            let message = if is_replica {
                msg!("could not find a running replica")
            } else {
                msg!("could not find a running leader")
            };
            let detail = (!errors.is_empty()).then(|| Message::lines(errors.iter().map(ToMessage::to_message)));
            let hint = msg!("Run `quorate verify` to check the state of the cluster.");
            Failure { detail, ..Failure::new(exit::UNREACHABLE, message, hint) }
        }
        ServerError::TwoLeaders(first, second) => {
            let hint = msg!("Specify the node, for example `quorate psql {first}`.");
            Failure::new(exit::DOWN, msg!("both {first} and {second} accept writes"), hint)
        }
    };
    context.step(psql::FINDING, async { psql::find_server(&cluster, is_replica).await.map_err(failure) })
}
