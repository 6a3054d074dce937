//! Reads the run history and the stored configuration generations from the hosts.

use std::collections::{BTreeMap, BTreeSet};

use futures_util::future::join_all;

use super::error::ObserveError;
use crate::cluster::{Cluster, NodeName};
use crate::host::generations::{self, Generation};
use crate::host::{Fleet, Holder, Host, HostError, Output, PastRun, journal, look, runs, split_answers};

/// The number of journal lines to read. It is more than a host keeps.
pub(super) const JOURNAL_LINES: u32 = 10_000;

/// The history of a cluster, merged from the hosts that responded.
#[derive(Debug)]
pub struct History {
    /// The runs, newest first.
    pub runs: Vec<PastRun>,
    /// The number of the current generation.
    pub current: Option<u32>,
    /// The generations that all these hosts store.
    pub kept: Vec<u32>,
    /// The inventory of each kept generation that could be read.
    pub inventories: BTreeMap<u32, String>,
    /// The hosts that did not respond.
    pub unreachable: BTreeMap<NodeName, HostError>,
}

/// Reads the history. Every host stores it, so one reachable host is enough.
pub async fn history(cluster: &Cluster) -> Result<History, ObserveError> {
    let (fleet, mut unreachable) = Fleet::connect(cluster).await?;
    let answers = tokio::join!(
        fleet.ask_all(|_| journal::last(JOURNAL_LINES)),
        fleet.ask_all(|_| generations::current()),
        fleet.ask_all(|_| look()),
        fleet.ask_all(|_| journal::extractions()),
    );
    let [journals, generations, locks, extractions] = <[_; 4]>::from(answers).map(|answers| {
        let (outputs, failures) = split_answers(answers);
        unreachable.extend(failures);
        outputs
    });
    // A host that was just added has no generation yet.
    let source = generations.iter().find(|(_, output)| generations::parse(&output.stdout).is_some());
    let source = source.and_then(|(name, _)| fleet.host(name));
    let generations = parse_generations(&generations);
    let kept = kept(&generations);
    let inventories = inventories(source, &kept).await;
    fleet.close().await;
    if journals.is_empty() {
        return Err(ObserveError::Hosts(unreachable.into_values().collect()));
    }
    let holders = locks.values().filter_map(|output| serde_json::from_slice::<Holder>(&output.stdout).ok());
    let mut running: BTreeSet<String> = holders.map(|holder| holder.run).collect();
    // An extraction has no lock. The newest one is in progress while its job exists.
    let is_extracting = extractions.values().any(Output::success);
    let (mut journals, extractions) = (parse_journals(journals), parse_journals(extractions));
    running.extend(runs(&extractions, &running).into_iter().take(is_extracting.into()).map(|newest| newest.run));
    for (name, records) in extractions {
        journals.entry(name).or_default().extend(records);
    }
    let runs = runs(&journals, &running);
    let current = generations.iter().map(|generation| generation.number).max();
    Ok(History { runs, current, kept, inventories, unreachable })
}

/// Reads the inventories of some generations from one host that stores them.
async fn inventories(host: Option<&Host>, numbers: &[u32]) -> BTreeMap<u32, String> {
    let Some(host) = host else { return BTreeMap::new() };
    let read = numbers.iter().map(async |number| {
        let output = host.run(&generations::inventory(*number)).await.ok().filter(Output::success)?;
        Some((*number, output.text()))
    });
    join_all(read).await.into_iter().flatten().collect()
}

pub(super) fn parse_journals(outputs: BTreeMap<NodeName, Output>) -> BTreeMap<NodeName, Vec<journal::Record>> {
    outputs.into_iter().map(|(name, output)| (name, journal::records(&output.text()))).collect()
}

/// Returns the current generation of each host that has one.
pub(super) fn parse_generations(outputs: &BTreeMap<NodeName, Output>) -> Vec<Generation> {
    outputs.values().filter_map(|output| generations::parse(&output.stdout)).collect()
}

/// Returns the numbers of the generations that all of these hosts store.
pub(super) fn kept(hosts: &[Generation]) -> Vec<u32> {
    let first = hosts.iter().take(1).flat_map(|host| host.kept.iter().copied());
    first.filter(|number| hosts.iter().all(|host| host.kept.contains(number))).collect()
}
