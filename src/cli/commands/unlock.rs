//! `quorate unlock`.

use std::collections::BTreeMap;
use std::process::ExitCode;

use quorate::cluster::{NodeName, exit};
use quorate::host::{Fleet, Holder, HostError, Locks, UnlockError};
use quorate::message::{Message, msg, phrase};
use serde_json::json;

use crate::cli::context::Context;
use crate::cli::failure::{Failure, no_terminal};
use crate::cli::{help, signals};

/// Options of `unlock`.
#[derive(Debug, clap::Args)]
#[command(after_help = details())]
pub(crate) struct Unlock {
    /// Do not ask for confirmation
    #[arg(short, long)]
    yes: bool,
}

fn details() -> String {
    help::details(
        &[phrase!(
            "The cluster lock of a quorate run that was killed is released automatically within 30 seconds. If you release the lock of an active run, that run stops before its next step."
        )],
        &[
            ("quorate unlock", phrase!("Show the lock holder, then ask for confirmation")),
            ("quorate unlock --yes", phrase!("Release the lock without confirmation")),
        ],
    )
}

/// Shows the lock holder, asks for confirmation and releases the lock on the reachable hosts.
pub(crate) fn run(context: &Context, verb: &Unlock) -> Result<ExitCode, Failure> {
    let cluster = context.cluster_to_ask()?;
    signals::block_on(async {
        let (fleet, mut unreachable) = Fleet::connect(&cluster).await?;
        let done = release(context, verb, &fleet, &mut unreachable).await;
        fleet.close().await;
        done?;
        if unreachable.is_empty() {
            Ok(ExitCode::SUCCESS)
        } else {
            Err(unreachable.into_values().collect::<Vec<_>>().into())
        }
    })
}

async fn release(
    context: &Context,
    verb: &Unlock,
    fleet: &Fleet,
    unreachable: &mut BTreeMap<NodeName, HostError>,
) -> Result<(), Failure> {
    let mut locks = Locks::read(fleet).await?;
    unreachable.append(&mut locks.unreachable);
    let holders = &locks.holders;
    if unreachable.values().any(HostError::is_unsupported_state) {
        // The caller reports the error.
        return Ok(());
    }
    if context.json {
        let mut lines = context.json_lines("unlock")?;
        for (name, holder) in holders {
            lines.record("holder", &record(name, holder.as_ref()))?;
        }
    }
    if holders.is_empty() {
        context.remark(msg!("no reachable host is locked"));
        return Ok(());
    }
    for (name, holder) in holders {
        context.remark(describe(name, holder.as_ref()));
    }
    if !verb.yes {
        match context
            .confirm(msg!("The quorate run that holds the lock will stop before its next step. Release the lock?"))
            .await
        {
            Some(true) => {}
            Some(false) => return Err(refused(&msg!("you declined the confirmation"))),
            None => return Err(refused(&no_terminal())),
        }
    }
    let Locks { holders: released, unreachable: lost } = locks.release(fleet).await?;
    unreachable.extend(lost);
    if context.json {
        let mut lines = context.json_lines("unlock")?;
        for (name, holder) in &released {
            lines.record("freed", &record(name, holder.as_ref()))?;
        }
        return Ok(());
    }
    for name in holders.keys() {
        // The run may have ended during the prompt.
        context.say(if released.contains_key(name) {
            msg!("{name}: lock released")
        } else {
            msg!("{name}: the lock was already released")
        });
    }
    Ok(())
}

impl From<UnlockError> for Failure {
    fn from(UnlockError { node: name, stderr: error }: UnlockError) -> Self {
        Self::new(
            exit::HALF_WAY,
            msg!("could not read or release the lock on {name}: {error}"),
            msg!("Run `fuser -v /run/quorate/lock` on {name} to find the process that holds the lock."),
        )
    }
}

fn describe(node: &NodeName, holder: Option<&Holder>) -> Message {
    match holder {
        Some(Holder { who, host, since, command, .. }) => {
            msg!("{node}: locked since {since} by {who} on {host}, running \"quorate {command}\"")
        }
        None => msg!("{node}: locked by an unknown process"),
    }
}

fn record(name: &NodeName, holder: Option<&Holder>) -> serde_json::Value {
    let mut record = json!({"node": name.as_str()});
    // The holder's token is not printed.
    if let Some(Holder { run, who, host, since, command, .. }) = holder {
        record =
            json!({"node": name.as_str(), "run": run, "who": who, "host": host, "since": since, "command": command});
    }
    record
}

fn refused(reason: &Message) -> Failure {
    let hint = msg!("Run `quorate unlock --yes` to release the lock without confirmation.");
    Failure::new(exit::REFUSED, msg!("the lock was not released: {reason}"), hint)
}
