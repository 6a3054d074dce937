//! Decides which database nodes may serve clients while they run different releases. design/releases.md has the reasons.

mod crossover;
mod texts;

use std::collections::{BTreeMap, BTreeSet};

pub use crossover::Crossover;
pub(super) use texts::{changed_standing, unfinished};
pub use texts::{indexes_at_risk, last_reader_warnings, next_step, redundancy, restriction_warning};

use super::Hosts;
use crate::cluster::{Cluster, ComponentName, Duty, Libraries, NodeName, Standing};
use crate::component::patroni;
use crate::health::{ClusterState, Dependents, Releases, Survey, WorkflowKind};

/// The query for a host's [`Libraries`].
pub const LIBRARIES_SCRIPT: &str = include_str!("../queries/libraries.sh");

/// A standing for each database node that has responded.
pub type Standings = BTreeMap<NodeName, Standing>;

fn surveys<'a>(cluster: &'a Cluster, hosts: &'a Hosts) -> impl Iterator<Item = (&'a NodeName, &'a Survey)> {
    cluster.database_nodes().filter_map(|node| Some((&node.name, hosts.get(&node.name)?.survey.as_ref()?)))
}

/// Returns the standings in the nodes' files.
pub fn stored(cluster: &Cluster, hosts: &Hosts) -> Standings {
    surveys(cluster, hosts).map(|(name, survey)| (name.clone(), survey.standing.clone())).collect()
}

/// Returns whether the libraries of the nodes have to be compared. With two sites, the releases must not differ at all.
pub fn is_changing(cluster: &Cluster, hosts: &Hosts, releases: &Releases) -> bool {
    let has_changed = |survey: &Survey| survey.standing != Standing::default() || survey.former_release().is_some();
    !cluster.can_be_standby() && (releases.are_mixed() || surveys(cluster, hosts).any(|(_, one)| has_changed(one)))
}

/// Returns the libraries that a node's indexes were built with, as far as that node knows.
///
/// Of a release that was replaced without preparation, only the name is known. PostgreSQL itself notices another ICU.
fn indexed_with(survey: &Survey, own: &Libraries) -> Libraries {
    let former = survey.former_release().zip(survey.os.as_ref()).map(|(release, os)| {
        let keeps_order = [release, &own.release].iter().all(|release| os.sorts_by_code_point_in(release));
        let utf8_order = if keeps_order { own.utf8_order.clone() } else { String::new() };
        Libraries { release: release.to_owned(), icu: own.icu.clone(), utf8_order, ..Libraries::default() }
    });
    survey.standing.indexed_with.clone().or(former).unwrap_or_else(|| own.clone())
}

/// Returns whether two sets of libraries can give different results. If the databases are unknown, any difference counts.
fn conflict(dependents: Option<&Dependents>, one: &Libraries, other: &Libraries) -> bool {
    let changed = one.differences(other);
    !changed.is_empty() && dependents.is_none_or(|dependents| dependents.depend_on(&changed))
}

/// Returns the standing that each database node must have.
///
/// A replica is restricted if its libraries conflict with the leader's. While the leader or the databases are unknown, only a node that
/// is new or newly upgraded is judged, and no restriction ends.
pub fn standings(cluster: &Cluster, hosts: &Hosts, state: &ClusterState) -> Standings {
    let Releases { libraries, dependents, .. } = &state.releases;
    let mut standings = stored(cluster, hosts);
    if state.workflow.as_ref().is_some_and(|workflow| workflow.kind() == Some(WorkflowKind::Crossover)) {
        return standings;
    }
    let nodes = || surveys(cluster, hosts).filter_map(|(name, survey)| Some((name, survey, libraries.get(name)?)));
    let is_empty = |name| hosts.get(name).and_then(|host| host.has_data(ComponentName::Postgresql)) == Some(false);
    let fresh = nodes().filter(|(name, survey, _)| survey.former_release().is_some() || is_empty(*name));
    let fresh: BTreeSet<&NodeName> = fresh.map(|(name, ..)| name).collect();
    let leader = nodes().find(|(name, ..)| state.leader.as_ref() == Some(*name));
    let unchanged = || nodes().find(|(name, survey, _)| !fresh.contains(name) && survey.standing.duty == Duty::Full);
    let model = leader.or_else(unchanged);
    let is_certain = leader.is_some() && dependents.is_some();

    for (name, survey, own) in nodes().filter(|(name, ..)| is_certain || fresh.contains(name)) {
        let conflicts = |other: &Libraries| conflict(dependents.as_ref(), own, other);
        let built_with = model.map_or_else(|| indexed_with(survey, own), |(_, survey, own)| indexed_with(survey, own));
        let stored = &survey.standing;
        let wanted = Standing { duty: Duty::Full, indexed_with: Some(built_with).filter(conflicts) };
        // The rebuilt indexes reach a replica through the WAL, and the new libraries reach its server with a restart.
        let has_caught_up =
            state.delayed.contains(name) || state.lag.get(name).is_some_and(|lag| *lag <= patroni::NEAR);
        let is_ready = has_caught_up && !state.releases.restart_due.contains(name);
        let is_premature = stored.indexed_with.is_some() && wanted.indexed_with.is_none() && !is_ready;
        let standing = match &stored.duty {
            _ if state.leader.as_ref() == Some(name) => wanted,
            Duty::Prepared(release) if *release == own.release => wanted.with_duty(stored.duty.clone()),
            _ if model.is_some_and(|(.., other)| conflicts(other)) => wanted.with_duty(Duty::Restricted),
            Duty::Full => wanted,
            _ if is_premature => stored.with_duty(Duty::Restricted),
            _ if model.is_none() => wanted.with_duty(Duty::Restricted),
            _ => wanted,
        };
        standings.insert(name.clone(), standing);
    }
    standings
}
