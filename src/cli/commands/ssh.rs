//! `quorate ssh`.

use std::io::IsTerminal as _;
use std::process::ExitCode;

use quorate::host::log_in;
use quorate::message::{Phrase, msg, phrase};
use quorate::observe::ObserveError;

use crate::cli::context::Context;
use crate::cli::failure::Failure;
use crate::cli::{help, signals};

/// Options of `ssh`.
#[derive(Debug, clap::Args)]
#[command(after_help = details())]
pub(crate) struct Ssh {
    /// The node to log in to
    #[arg(value_name = "NODE")]
    node: String,
    /// The command to run instead of a shell, after `--`
    #[arg(last = true, value_name = "COMMAND")]
    command: Vec<String>,
}

fn details() -> String {
    help::details(
        &[phrase!(
            "The user, host keys and jump hosts come from the inventory and your SSH configuration. quorate exits with the exit code of the remote command."
        )],
        &[
            ("quorate ssh db02", Phrase::EMPTY),
            ("quorate ssh db02 -- sudo timeout 9 /usr/local/sbin/patronictl list", Phrase::EMPTY),
        ],
    )
}

/// Logs in, or runs one command.
pub(crate) fn run(context: &Context, verb: &Ssh) -> Result<ExitCode, Failure> {
    context.refuse_json()?;
    let name = context.node(&verb.node)?;
    log_in_to(context, name.as_str(), &verb.command.join(" "))
}

/// Logs in to a node of the inventory; the exit code is the command's.
pub(super) fn log_in_to(context: &Context, name: &str, command: &str) -> Result<ExitCode, Failure> {
    let cluster = context.cluster()?;
    let node = cluster.nodes.iter().find(|node| node.name.as_str() == name);
    let node = node.ok_or_else(|| Failure::bug(msg!("node `{name}` is not in the inventory")))?;
    let terminal = std::io::stdin().is_terminal() && std::io::stdout().is_terminal();
    let code = signals::block_on(async { Ok(log_in(node, command, terminal).await.map_err(ObserveError::from)?) })?;
    Ok(ExitCode::from(u8::try_from(code).unwrap_or(1)))
}
