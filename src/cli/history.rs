//! `quorate history`.

use std::collections::{BTreeMap, BTreeSet};
use std::process::ExitCode;

use futures_util::future::join_all;
use quorate::cluster::NodeName;
use quorate::component;
use quorate::host::{Fleet, Holder, HostError, Output, generations, journal, look, runs, split_answers};
use quorate::message::{msg, phrase};
use quorate::observe::ObserveError;
use quorate::report::{self, KeyChanges};
use serde_json::json;

use super::context::Context;
use super::failure::Failure;

/// More than a host keeps.
pub(super) const LINES: u32 = 10_000;

/// Options of `history`.
#[derive(Debug, clap::Args)]
#[command(after_help = details())]
pub(crate) struct History {}

fn details() -> String {
    super::help::details(
        &[phrase!(
            "The newest run is listed first. Every host stores the history, so this command works while some hosts are down."
        )],
        &[("quorate history --json", phrase!("Print the runs as JSON, with the hosts that recorded each run"))],
    )
}

/// What all hosts that answer tell.
#[derive(Default)]
struct Told {
    journals: BTreeMap<NodeName, Vec<journal::Record>>,
    current: BTreeMap<NodeName, generations::Generation>,
    running: BTreeSet<String>,
    silent: BTreeMap<NodeName, HostError>,
    /// The inventory of each generation that is kept.
    inventories: BTreeMap<u32, String>,
}

/// Shows which runs changed the cluster.
pub(crate) fn run(context: &Context, _: &History) -> Result<ExitCode, Failure> {
    let cluster = context.cluster_to_ask()?;
    let told = Context::block_on(async {
        let (fleet, silent) = Context::reachable(&cluster).await?;
        let mut told = ask(&fleet, silent).await;
        told.inventories = inventories(&fleet, &kept(told.current.values())).await;
        fleet.close().await;
        Ok(told)
    })?;
    if told.journals.is_empty() {
        return Err(ObserveError::Hosts(told.silent.into_values().collect()).into());
    }
    let runs = runs(&told.journals, &told.running);
    let current = told.current.values().map(|generation| generation.number).max();
    let kept = kept(told.current.values());
    if context.json {
        let mut lines = context.json_lines("history")?;
        for run in &runs {
            lines.record("run", run)?;
        }
        lines.record("generations", &json!({"current": current, "kept": kept}))?;
        for (name, error) in &told.silent {
            lines.record("unreachable", &json!({"host": name.as_str(), "message": error.to_string()}))?;
        }
    } else if runs.is_empty() {
        context.remark(msg!("the history is empty: no run has changed this cluster yet"));
    } else {
        Context::print(&report::history(&runs, current, &kept, &changed(&told.inventories), context.out));
    }
    for error in told.silent.values() {
        context.warning(msg!("{error}; the history was read from the other hosts"));
    }
    Ok(ExitCode::SUCCESS)
}

/// What each generation changed in the inventory, where the one before it is kept too.
fn changed(inventories: &BTreeMap<u32, String>) -> BTreeMap<u32, KeyChanges> {
    let before = |number: &u32| inventories.get(&number.checked_sub(1)?);
    let pairs = inventories.iter().filter_map(|(number, text)| Some((*number, before(number)?, text)));
    pairs.map(|(number, former, text)| (number, component::changes("inventory.yml", former, text))).collect()
}

/// Reads the inventories of some generations; any host will do, since all of them have the same.
async fn inventories(fleet: &Fleet, numbers: &[u32]) -> BTreeMap<u32, String> {
    let Some(host) = fleet.hosts().next() else { return BTreeMap::new() };
    let read = numbers.iter().map(async |number| {
        let output = host.run(&generations::inventory(*number)).await.ok().filter(Output::success)?;
        Some((*number, output.text()))
    });
    join_all(read).await.into_iter().flatten().collect()
}

async fn ask(fleet: &Fleet, mut silent: BTreeMap<NodeName, HostError>) -> Told {
    let (journals, current, locks) = tokio::join!(
        fleet.ask_all(|_| journal::last(LINES)),
        fleet.ask_all(|_| generations::current()),
        fleet.ask_all(|_| look()),
    );
    let mut told = Told::default();
    let mut good = |answers: BTreeMap<NodeName, Result<Output, HostError>>| {
        let (given, failed) = split_answers(answers);
        silent.extend(failed);
        given
    };
    told.journals = good(journals).into_iter().map(|(name, output)| (name, journal::records(&output.text()))).collect();
    let current = good(current).into_iter();
    told.current = current.filter_map(|(name, output)| Some((name, generations::parse(&output.stdout)?))).collect();
    let holders = good(locks).into_iter();
    let holders = holders.filter_map(|(_, output)| serde_json::from_slice::<Holder>(&output.stdout).ok());
    told.running = holders.map(|holder| holder.run).collect();
    told.silent = silent;
    told
}

/// The generations that every host of them still has.
pub(crate) fn kept<'a>(mut all: impl Iterator<Item = &'a generations::Generation>) -> Vec<u32> {
    let Some(first) = all.next() else { return Vec::new() };
    let mut kept = first.kept.clone();
    for other in all {
        kept.retain(|number| other.kept.contains(number));
    }
    kept
}
