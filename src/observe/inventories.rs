//! Reads the inventories that were applied to a cluster, from the host with the newest generation.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::time::Duration;

use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use tokio::time::{Instant, timeout, timeout_at};

use super::error::ObserveError;
use crate::cluster::{Cluster, ClusterName};
use crate::host::journal::{self, Record};
use crate::host::{Fleet, Host, HostError, Listing, StoredInventory, reached_nodes, split_answers};

/// The number of journal lines that are searched for `node remove`.
const JOURNAL_LINES: u32 = 500;
/// The time for a new connection, and again for reading the inventories through it.
const RECONNECT_LIMIT: Duration = Duration::from_secs(10);
/// The time that the other hosts get after the first one has responded.
const GRACE: Duration = Duration::from_secs(2);

/// The inventories that were applied to a cluster.
#[derive(Debug, Clone, Default)]
pub struct Inventories {
    /// The inventories, oldest first. The last one is the current one. The list is empty if the cluster is not installed.
    pub stored: Vec<StoredInventory>,
    /// The nodes that `node remove` has named since the current generation. Their entries in the inventory are expected to change.
    pub removed_nodes: BTreeSet<String>,
}

impl Inventories {
    /// Reads them through open connections. One host that responds is enough.
    pub async fn read(fleet: &Fleet, cluster: &ClusterName) -> Result<Self, ObserveError> {
        let (outputs, failures) = split_answers(fleet.ask_all(|_| Listing::query(cluster)).await);
        let listings = outputs.iter().filter_map(|(name, output)| {
            let listing = Listing::parse(&output.text())?;
            Some((fleet.host(name)?.clone(), listing))
        });
        match newest(listings.collect()) {
            Some((host, listing)) => Ok(Self::of_host(&host, &listing).await?),
            None if failures.is_empty() => Ok(Self::default()),
            None => Err(ObserveError::Hosts(failures.into_values().collect())),
        }
    }

    /// Reads them after a command has closed its connections. Only the hosts that accepted its login are contacted, so no timeout
    /// and no failed login is repeated. The hosts of another site have the same cluster name, but their own inventory.
    pub async fn read_from_reached_hosts(cluster: &Cluster) -> Option<Self> {
        let list = |node| async move {
            let host = Host::connect(&node, RECONNECT_LIMIT).await.ok()?;
            let listing = Listing::parse(&host.run(&Listing::query(&cluster.name)).await.ok()?.text())?;
            Some((host, listing))
        };
        let own = reached_nodes().into_iter().filter(|node| cluster.node(&node.name).is_some());
        let mut pending: FuturesUnordered<_> = own.map(list).collect();
        let (mut listings, mut deadline) = (Vec::new(), Instant::now() + RECONNECT_LIMIT);
        while let Ok(Some(response)) = timeout_at(deadline, pending.next()).await {
            if let Some(listing) = response {
                listings.push(listing);
                deadline = deadline.min(Instant::now() + GRACE);
            }
        }
        let (host, listing) = newest(listings)?;
        timeout(RECONNECT_LIMIT, Self::of_host(&host, &listing)).await.ok()?.ok()
    }

    async fn of_host(host: &Host, listing: &Listing) -> Result<Self, HostError> {
        let (read, history) = (listing.read(), journal::last(JOURNAL_LINES));
        let (files, history) = tokio::try_join!(host.run(&read), host.run(&history))?;
        let lost = || HostError::Lost { host: host.name.to_string(), step: read.step.clone() };
        let stored = listing.split(&files.stdout).ok_or_else(lost)?;
        Ok(Self { stored, removed_nodes: removed_nodes(&journal::records(&history.text()), listing.current) })
    }
}

/// Chooses the host to read from. A host that was skipped or removed lacks the newest generations, and a new host the oldest.
fn newest(listings: Vec<(Host, Listing)>) -> Option<(Host, Listing)> {
    listings.into_iter().min_by_key(|(host, listing)| (Reverse((listing.current, listing.count())), host.name.clone()))
}

fn removed_nodes(records: &[Record], current: u32) -> BTreeSet<String> {
    let runs = records.iter().rev().filter_map(|record| match record {
        Record::Begin { command, generation, .. } => Some((command, *generation)),
        _ => None,
    });
    let later = runs.take_while(|(_, generation)| *generation != Some(current));
    let arguments = later.filter_map(|(command, _)| command.strip_prefix("node remove "));
    arguments.flat_map(|words| words.split(' ').take_while(|word| *word != "--role")).map(str::to_owned).collect()
}
