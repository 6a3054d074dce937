//! The look before a cluster is taken away: what of it does each host have?

use std::collections::BTreeMap;
use std::time::Duration;

use super::collect::{all_or_error, wanted};
use super::fitness::facts;
use super::surveys::ask_first;
use super::{Events, ObserveError, RunContext};
use crate::cluster::{Cluster, NodeName};
use crate::component::Desired;
use crate::health::{Finding, Level};
use crate::host::{Command, Fleet, Host, Output};
use crate::message::msg;
use crate::plan::{self, DataFate, Hosts, Leftovers, Removal, RemovalInput};
use crate::platform;

/// What was seen of the hosts of a cluster that is to go, and what follows from it.
pub struct RemovalView {
    /// What goes, in order.
    pub removal: Removal,
    /// What was seen of each host.
    pub hosts: Hosts,
    /// What all nodes should hold; packages among it stay.
    pub desired: Desired,
}

impl RemovalView {
    /// Whether it may be done.
    ///
    /// # Errors
    /// [`ObserveError::Refused`] with all that forbids it.
    pub fn permitted(&self) -> Result<(), ObserveError> {
        let refused: Vec<Finding> =
            self.removal.refused.iter().filter(|finding| finding.level == Level::Down).cloned().collect();
        if refused.is_empty() { Ok(()) } else { Err(ObserveError::Refused(refused)) }
    }
}

/// Looks at all hosts of the fleet, and says what would go.
///
/// # Errors
/// [`ObserveError::Hosts`] when any of them could not be asked.
pub async fn removal_view(
    context: &RunContext<'_>,
    fleet: &Fleet,
    events: &Events,
    data: DataFate,
) -> Result<RemovalView, ObserveError> {
    let first = ask_first(context, fleet);
    let (mut hosts, answers, absent) =
        events.step("", msg!("collecting system information from all hosts"), first).await?;
    if !absent.is_empty() {
        return Err(ObserveError::Hosts(absent.into_values().collect()));
    }
    let facts = facts(context, &hosts, &answers)?;
    let desired = wanted(context, facts, &mut hosts)?;
    let found = events
        .step("", msg!("finding the cluster's files, services and data"), ask(context.cluster, fleet, &hosts, &desired))
        .await?;
    for (name, leftovers) in found {
        hosts.entry(name).or_default().leftovers = Some(leftovers);
    }
    let removal = Removal::make(RemovalInput { cluster: context.cluster, desired: &desired, hosts: &hosts, data });
    Ok(RemovalView { removal, hosts, desired })
}

async fn ask(
    cluster: &Cluster,
    fleet: &Fleet,
    hosts: &Hosts,
    desired: &Desired,
) -> Result<BTreeMap<NodeName, Leftovers>, ObserveError> {
    let question = |host: &Host| {
        let seen = hosts.get(&host.name)?;
        let platform = platform::of(&seen.facts.as_ref()?.os).ok()?;
        // A node that has lost a role keeps its data at the same path as the nodes that have the role.
        let others = hosts.values().flat_map(|other| other.folders.clone());
        let folders = others.chain(seen.folders.clone()).collect();
        let args = plan::leftovers_args(cluster, desired.nodes.get(&host.name)?, &folders, platform);
        // Sizes of data are counted for as long as a look may take.
        let command =
            Command::new("leftovers", msg!("finding the cluster's files, services and data"), plan::leftovers_script())
                .args(args);
        Some(command.timeout(Duration::from_secs(120)))
    };
    let read = |(name, output): (NodeName, Output)| {
        let leftovers = Leftovers::parse(&output.stdout).ok_or_else(|| {
            ObserveError::Unreadable(msg!(
                "could not parse the list of files, services and data from {name}: {error}",
                error = output.errors()
            ))
        })?;
        Ok((name, leftovers))
    };
    all_or_error(fleet.ask_some(question).await)?.into_iter().map(read).collect()
}
