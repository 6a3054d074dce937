//! Predicts which ports for reads lose their last server when nodes stop, or when another node becomes the leader.

use crate::cluster::{ClientRoute, Cluster, Durability, Node, NodeName, Readers};
use crate::health::ClusterState;

/// Returns the ports for reads that have a server now, and none while the `stopped` nodes are down and `promoted` is the leader.
pub fn emptied_routes<'a>(
    cluster: &'a Cluster,
    state: &ClusterState,
    stopped: &[&NodeName],
    promoted: Option<&NodeName>,
) -> Vec<ClientRoute<'a>> {
    let now = Members::of(cluster, state, &[], state.leader.as_ref());
    let then = Members::of(cluster, state, stopped, promoted.or(state.leader.as_ref()));
    cluster.read_routes().filter(|route| !route.fallback && now.can_serve(route) && !then.can_serve(route)).collect()
}

/// The running members in their roles.
struct Members<'a> {
    leader: Option<&'a Node>,
    replicas: Vec<&'a Node>,
    /// How many of the replicas Patroni makes synchronous.
    synchronous_count: usize,
}

impl<'a> Members<'a> {
    fn of(cluster: &'a Cluster, state: &ClusterState, stopped: &[&NodeName], leader: Option<&NodeName>) -> Self {
        let running =
            cluster.database_nodes().filter(|node| state.is_well(&node.name) && !stopped.contains(&&node.name));
        let (leaders, replicas): (Vec<&Node>, _) = running.partition(|node| Some(&node.name) == leader);
        let synchronous_count = match state.durability(cluster) {
            Durability::Async => 0,
            Durability::Quorum | Durability::QuorumStrict => usize::MAX,
            Durability::Sync | Durability::SyncStrict => {
                usize::try_from(cluster.patroni.synchronous_node_count).unwrap_or(usize::MAX)
            }
        };
        Self { leader: leaders.first().copied(), replicas, synchronous_count }
    }

    /// Returns whether a route has a server for at least one of Patroni's possible choices of synchronous standbys.
    fn can_serve(&self, route: &ClientRoute<'_>) -> bool {
        let eligible = self.replicas.iter().filter(|node| !node.tags.nosync).count();
        let has_role = |replica: &&Node| match route.readers {
            Some(Readers::Sync) => !replica.tags.nosync && self.synchronous_count > 0,
            Some(Readers::Async) => replica.tags.nosync || eligible > self.synchronous_count,
            _ => true,
        };
        let leader = self.leader.filter(|_| route.readers == Some(Readers::Any));
        self.replicas.iter().copied().filter(has_role).chain(leader).any(|node| route.offers(&node.name))
    }
}
