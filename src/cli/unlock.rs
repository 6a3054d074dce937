//! `quorate unlock`.

use std::collections::BTreeMap;
use std::process::ExitCode;

use quorate::cluster::{NodeName, exit};
use quorate::host::{Fleet, Holder, HostError, Output, break_lock, look};
use quorate::message::{Message, msg, phrase};
use quorate::observe::ObserveError;
use serde_json::json;

use super::context::Context;
use super::failure::{Failure, no_terminal};

/// Options of `unlock`.
#[derive(Debug, clap::Args)]
#[command(after_help = details())]
pub(crate) struct Unlock {
    /// Do not ask for confirmation
    #[arg(short, long)]
    yes: bool,
}

fn details() -> String {
    super::help::details(
        &[phrase!(
            "The cluster lock of a quorate run that was killed is released automatically within 30 seconds. If you release the lock of an active run, that run stops before its next step."
        )],
        &[
            ("quorate unlock", phrase!("Show the lock holder, then ask for confirmation")),
            ("quorate unlock --yes", phrase!("Release the lock without confirmation")),
        ],
    )
}

/// Shows who has the lock, asks, and frees it.
pub(crate) fn run(context: &Context, verb: &Unlock) -> Result<ExitCode, Failure> {
    let cluster = context.cluster_to_ask()?;
    Context::block_on(async {
        let (fleet, mut silent) = Context::reachable(&cluster).await?;
        let done = free(context, verb, &fleet, &mut silent).await;
        fleet.close().await;
        done?;
        // What could be freed is free; the others are named.
        if silent.is_empty() {
            Ok(ExitCode::SUCCESS)
        } else {
            Err(ObserveError::Hosts(silent.into_values().collect()).into())
        }
    })
}

async fn free(
    context: &Context,
    verb: &Unlock,
    fleet: &Fleet,
    silent: &mut BTreeMap<NodeName, HostError>,
) -> Result<(), Failure> {
    let holders = answers(fleet.ask_all(|_| look()).await, silent)?;
    if silent.values().any(HostError::is_unsupported_state) {
        // The caller reports the error.
        return Ok(());
    }
    if context.json {
        let mut lines = context.json_lines("unlock")?;
        for (name, holder) in &holders {
            lines.record("holder", &record(name, holder.as_ref()))?;
        }
    }
    if holders.is_empty() {
        context.remark(msg!("no reachable host is locked"));
        return Ok(());
    }
    for (name, holder) in &holders {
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
    let freed = answers(fleet.ask_some(|host| holders.contains_key(&host.name).then(break_lock)).await, silent)?;
    if context.json {
        let mut lines = context.json_lines("unlock")?;
        for (name, holder) in &freed {
            lines.record("freed", &record(name, holder.as_ref()))?;
        }
        return Ok(());
    }
    for name in holders.keys() {
        // The run may have ended while we asked.
        context.say(if freed.contains_key(name) {
            msg!("{name}: lock released")
        } else {
            msg!("{name}: the lock was already released")
        });
    }
    Ok(())
}

/// Whose locks the answers tell of; a host that is not locked tells nothing, and one that says something else has no name.
fn answers(
    answers: BTreeMap<NodeName, Result<Output, HostError>>,
    silent: &mut BTreeMap<NodeName, HostError>,
) -> Result<BTreeMap<NodeName, Option<Holder>>, Failure> {
    let mut holders = BTreeMap::new();
    for (name, answer) in answers {
        match answer {
            Ok(output) if !output.success() => {
                return Err(Failure::new(
                    exit::HALF_WAY,
                    msg!("could not read or release the lock on {name}: {error}", error = output.errors().trim()),
                    msg!("Run `fuser -v /run/quorate/lock` on {name} to find the process that holds the lock."),
                ));
            }
            Ok(output) if output.text().is_empty() => {}
            Ok(output) => drop(holders.insert(name, serde_json::from_slice(&output.stdout).ok())),
            Err(error) => drop(silent.insert(name, error)),
        }
    }
    Ok(holders)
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
    // The token is the holder's own.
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
