//! Connects to the hosts that a command needs: all of them, or all except those that the operator allows it to skip.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use super::error::HostError;
use super::fleet::Fleet;
use super::frame::Command;
use crate::cluster::{Cluster, Node, NodeName, NodeRole};
use crate::message::msg;

/// Writes one byte to the disk and flushes it.
const TEST_WRITE: &str =
    "file=$(mktemp /var/lib/quorate-try-XXXXXX) && echo >$file && flush $file; code=$?; rm -f $file; exit $code";

const TEST_WRITE_LIMIT: Duration = Duration::from_secs(5);

static REACHED: Mutex<BTreeMap<NodeName, Node>> = Mutex::new(BTreeMap::new());

/// Records that a node has accepted a login.
pub(super) fn note_login(node: &Node) {
    REACHED.lock().unwrap_or_else(PoisonError::into_inner).insert(node.name.clone(), node.clone());
}

/// Returns the nodes that have accepted a login of this process.
pub fn reached_nodes() -> Vec<Node> {
    REACHED.lock().unwrap_or_else(PoisonError::into_inner).values().cloned().collect()
}

/// Why [`connect_skipping`] failed.
#[derive(Debug)]
pub struct Unreachable {
    /// The errors of the hosts that are required.
    pub errors: Vec<HostError>,
    /// The nodes that the command would have to skip. Empty if the other nodes have no quorum.
    pub to_skip: Vec<NodeName>,
}

impl From<HostError> for Unreachable {
    fn from(error: HostError) -> Self {
        Self { errors: vec![error], to_skip: Vec::new() }
    }
}

/// Connects to all nodes, and fails if any of them is unreachable.
pub async fn connect_all(cluster: &Cluster) -> Result<Fleet, Vec<HostError>> {
    connect_skipping(cluster, &BTreeSet::new()).await.map_err(|unreachable| unreachable.errors)
}

/// Connects to all nodes. A node in `skippable` is left out if it is unreachable or cannot write to its disk.
pub async fn connect_skipping(cluster: &Cluster, skippable: &BTreeSet<NodeName>) -> Result<Fleet, Unreachable> {
    let (mut fleet, mut failures) = Fleet::connect(cluster).await?;
    // sshd can still accept logins on a host whose disk is full or hangs.
    let test = Command::new("try", msg!("testing a write to the disk"), TEST_WRITE).timeout(TEST_WRITE_LIMIT);
    for (name, answer) in fleet.ask_some(|host| skippable.contains(&host.name).then(|| test.clone())).await {
        match answer {
            Ok(output) if output.success() => {}
            Ok(output) => {
                let reason = msg!("could not write to the disk: {error}", error = output.errors().trim());
                failures.insert(name.clone(), HostError::Shell { host: name.to_string(), reason });
            }
            Err(error) if error.is_unsupported_state() => {
                fleet.close().await;
                return Err(error.into());
            }
            Err(error) => drop(failures.insert(name, error)),
        }
    }
    let required = failures.iter().filter(|(name, _)| !skippable.contains(*name));
    let errors: Vec<HostError> = required.map(|(_, error)| error.clone()).collect();
    if errors.is_empty() {
        fleet.leave_out(failures);
        return Ok(fleet);
    }
    // Two runs that each lock a majority of the voters have a host in common, so they exclude each other.
    let voters = fleet.with_role(NodeRole::Voter).filter(|host| !failures.contains_key(&host.name)).count();
    let to_skip = if voters >= cluster.quorum() { failures.into_keys().collect() } else { Vec::new() };
    fleet.close().await;
    Err(Unreachable { errors, to_skip })
}
