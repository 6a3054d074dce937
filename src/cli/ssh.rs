//! `quorate ssh`.

use std::io::IsTerminal as _;
use std::process::ExitCode;

use quorate::host::log_in;
use quorate::observe::ObserveError;

use super::context::Context;
use super::failure::Failure;

/// Options of `ssh`.
#[derive(Debug, clap::Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Ssh {
    /// Where
    #[arg(value_name = "NODE")]
    node: String,
    /// What to run there instead of a shell, as ssh takes it
    #[arg(last = true, value_name = "COMMAND")]
    command: Vec<String>,
}

const EXAMPLES: &str =
    "Host keys, logins and jump hosts are those of the inventory and of your own ssh. The exit code is the command's.

Examples:
  quorate ssh db02
  quorate ssh db02 -- sudo timeout 9 /usr/local/sbin/patronictl list";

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
    let node = node.ok_or_else(|| Failure::bug(format!("{name} is not in the inventory")))?;
    let terminal = std::io::stdin().is_terminal() && std::io::stdout().is_terminal();
    let code = Context::block_on(async { Ok(log_in(node, command, terminal).await.map_err(ObserveError::from)?) })?;
    Ok(ExitCode::from(u8::try_from(code).unwrap_or(1)))
}
