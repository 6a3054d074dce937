//! `quorate inventory`.

use std::process::ExitCode;

use quorate::cluster::{Cluster, exit};
use quorate::host::{Fleet, HostError, StoredInventory};
use quorate::inventory;
use quorate::message::{Message, msg, phrase};
use quorate::observe::{Inventories, differing_keys};
use serde_json::json;

use crate::cli::context::Context;
use crate::cli::failure::Failure;
use crate::cli::outdated::minute;
use crate::cli::run_input::CHECKING_HOSTS;
use crate::cli::{help, options, output, sudo};

/// Options of `inventory`.
#[derive(Debug, clap::Args)]
#[command(after_help = details())]
pub(crate) struct Inventory {
    /// Print the inventory of this configuration generation (default: the current one)
    #[arg(value_name = "GENERATION", value_parser = |text: &str| options::number(text, 1..=u32::MAX))]
    generation: Option<u32>,
}

fn details() -> String {
    help::details(
        &[phrase!(
            "The hosts store the last 50 inventories, including their comments. Your own inventory file may be outdated, because it is used only to log in. One reachable host is enough. Do not redirect the output to that file: the shell would empty it before quorate reads it."
        )],
        &[
            ("quorate inventory > current.yml", phrase!("Save the inventory that was applied last")),
            ("quorate inventory | diff - quorate.yml", phrase!("Compare it with your file")),
            ("quorate inventory 6", phrase!("Print the inventory of configuration generation 6")),
        ],
    )
}

/// Prints an inventory exactly as it was applied.
pub(crate) fn run(context: &Context, verb: &Inventory) -> Result<ExitCode, Failure> {
    let own = inventory::read_text(&context.inventory)?;
    if own.is_empty() {
        return Err(Failure::usage(
            msg!("{file} is empty, so the hosts are unknown", file = context.inventory.display()),
            msg!(
                "If you redirected the output to this file, the shell has emptied it. Restore it from version control, or copy /var/lib/quorate/generations/current/inventory.yml from any host."
            ),
        ));
    }
    let cluster = context.cluster_of(&own)?;
    sudo::ready(&cluster)?;
    let (inventories, unreachable) = context.step(CHECKING_HOSTS, read(&cluster))?;
    for error in &unreachable {
        context.warning(msg!("{error}; the inventory was read from the other hosts"));
    }
    let (Some(oldest), Some(newest)) = (inventories.stored.first(), inventories.stored.last()) else {
        return Err(Failure::new(
            exit::REFUSED,
            msg!("no host stores an inventory of cluster {name}", name = cluster.name),
            msg!("Check the cluster name and the nodes. The hosts store an inventory when `quorate apply` completes."),
        ));
    };
    let (oldest, current) = (oldest.run.generation, newest.run.generation);
    let number = verb.generation.unwrap_or(current);
    let Some(StoredInventory { run, text }) = inventories.stored.iter().find(|one| one.run.generation == number) else {
        return Err(Failure::new(
            exit::REFUSED,
            msg!("the hosts do not store the inventory of configuration generation {number}"),
            msg!("Specify a generation from {oldest} to {current}."),
        ));
    };
    context.remark(msg!(
        "configuration generation {number}, applied by {who} at {time} UTC",
        who = run.who,
        time = minute(&run.at)
    ));
    warn_about_local_keys(context, &own, text);
    if !context.json {
        output::print_exactly(text);
    }
    context.result(&json!({"generation": number, "current": current, "who": run.who, "at": run.at, "text": text}))
}

/// Reads the inventories. Also returns the errors of the hosts that are unreachable.
async fn read(cluster: &Cluster) -> Result<(Inventories, Vec<HostError>), Failure> {
    let (fleet, unreachable) = Fleet::connect(cluster).await?;
    let inventories = Inventories::read(&fleet, &cluster.name).await;
    fleet.close().await;
    let (inventories, unreachable) = (inventories?, unreachable.into_values().collect::<Vec<_>>());
    if inventories.stored.is_empty() && !unreachable.is_empty() {
        return Err(unreachable.into());
    }
    Ok((inventories, unreachable))
}

/// Names the keys that would make quorate read other files or run other commands on this machine than the operator's own file does.
fn warn_about_local_keys(context: &Context, own: &str, stored: &str) {
    let (Some(own), Some(stored)) = (inventory::flatten(own), inventory::flatten(stored)) else { return };
    let is_set = |key: &&str| inventory::is_local_key(key) && stored.contains_key(*key);
    let keys: Vec<Message> = differing_keys(&own, &stored).into_iter().filter(is_set).map(Message::verbatim).collect();
    if !keys.is_empty() {
        context.warning(msg!(
            "review these keys before you use the printed inventory, because they take effect on this machine and differ from {file}: {keys}",
            file = context.inventory.display(),
            keys = Message::list(keys)
        ));
    }
}
