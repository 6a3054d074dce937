//! Connects to the hosts of a cluster. Each host starts the node program as soon as it has accepted the login.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use tokio::task::JoinSet;
use tokio::time::timeout;

use super::{CONNECT_LIMIT, Fleet, Host};
use crate::cluster::{Cluster, Node, NodeName};
use crate::host::folder::Folder;
use crate::host::{HostError, node_program};

/// A host that refuses or stalls sessions must not delay a command that does not use it.
const EARLY_START_LIMIT: Duration = Duration::from_secs(2);

impl Fleet {
    /// Connects to all nodes at once and waits for every verdict.
    ///
    /// # Errors
    /// What failed before any host was tried. The failures of single hosts come beside the fleet of the others.
    pub async fn connect(cluster: &Cluster) -> Result<(Self, BTreeMap<NodeName, HostError>), HostError> {
        Self::connect_to(cluster.nodes.clone()).await
    }

    /// Like [`Fleet::connect`], for the database nodes only. Such a fleet must not take the cluster lock.
    ///
    /// # Errors
    /// As [`Fleet::connect`].
    pub async fn connect_database_nodes(cluster: &Cluster) -> Result<(Self, BTreeMap<NodeName, HostError>), HostError> {
        Self::connect_to(cluster.database_nodes().cloned().collect()).await
    }

    /// Connects to these nodes, and leaves out those that cannot be reached.
    ///
    /// # Errors
    /// What failed before any host was tried.
    pub async fn connect_reachable(nodes: Vec<Node>) -> Result<Self, HostError> {
        let (mut fleet, unreachable) = Self::connect_to(nodes).await?;
        fleet.leave_out(unreachable);
        Ok(fleet)
    }

    async fn connect_to(nodes: Vec<Node>) -> Result<(Self, BTreeMap<NodeName, HostError>), HostError> {
        let folder = Folder::new().map_err(HostError::local)?;
        let folder = Arc::new(folder);
        node_program::prepare_sources();
        let mut tries = JoinSet::new();
        for node in nodes {
            let folder = Arc::clone(&folder);
            tries.spawn(async move {
                let host = Host::within(folder, &node, CONNECT_LIMIT).await;
                if let Ok(host) = &host {
                    let _ = timeout(EARLY_START_LIMIT, host.transport.start_node_program()).await;
                }
                (node.name, host)
            });
        }
        let (mut hosts, mut failures) = (BTreeMap::new(), BTreeMap::new());
        while let Some(tried) = tries.join_next().await {
            match tried {
                Ok((name, Ok(host))) => drop(hosts.insert(name, host)),
                Ok((name, Err(error))) => drop(failures.insert(name, error)),
                Err(error) => return Err(HostError::local(error)),
            }
        }
        Ok((Self { _folder: Some(folder), ..Self::new(hosts.into_values()) }, failures))
    }
}
