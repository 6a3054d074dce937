//! The VRRP peers of a node: those to render, and those in an existing `keepalived.conf`.

use std::collections::BTreeSet;
use std::net::IpAddr;

use crate::cluster::{Cluster, Node, NodeRole};

/// The end of a line in the `unicast_peer` block whose node does not run keepalived.
const PLACEHOLDER: &str = "# placeholder";

/// The end of a line in the `unicast_peer` block whose node is a member of neither etcd nor Patroni.
const DEDICATED: &str = "# dedicated proxy";

/// Returns the addresses for a node's `unicast_peer` block: the other candidates for the VIP.
///
/// The only candidate gets another node as a placeholder. Without a peer, keepalived would use multicast, and a later
/// change to unicast would replace the VRRP instance that holds the VIP.
pub(super) fn addresses(cluster: &Cluster, node: &Node) -> Vec<IpAddr> {
    let other = |peer: &Node| (peer.name != node.name).then_some(peer.address);
    let peers: Vec<IpAddr> = cluster.vip_candidates().filter_map(other).collect();
    if peers.is_empty() { cluster.nodes.iter().filter_map(other).take(1).collect() } else { peers }
}

/// Returns the addresses of the candidates that no member list of etcd or Patroni contains.
pub(super) fn dedicated(cluster: &Cluster) -> Vec<IpAddr> {
    let is_dedicated = |node: &&Node| !node.has_role(NodeRole::Voter) && !node.has_role(NodeRole::Database);
    cluster.vip_candidates().filter(is_dedicated).map(|node| node.address).collect()
}

/// Returns the peers that a configuration marks as dedicated proxies.
pub fn dedicated_peers(configuration: &str) -> BTreeSet<IpAddr> {
    configuration.lines().filter_map(|line| line.strip_suffix(DEDICATED)?.trim().parse().ok()).collect()
}

/// Returns the addresses in the `unicast_peer` block, or `None` if the configuration lists no peers. The set is empty
/// if the block has only a placeholder.
pub fn unicast_peers(configuration: &str) -> Option<BTreeSet<IpAddr>> {
    let is_placeholder = |line: &&str| line.ends_with(PLACEHOLDER);
    let has_placeholder = configuration.lines().any(|line| is_placeholder(&line));
    let lines = configuration.lines().filter(|line| !is_placeholder(line));
    let lines = lines.filter_map(|line| line.split(['#', '!']).next());
    let block = lines.flat_map(str::split_whitespace).skip_while(|word| *word != "unicast_peer");
    let peers: BTreeSet<IpAddr> = block.take_while(|word| *word != "}").filter_map(|word| word.parse().ok()).collect();
    (has_placeholder || !peers.is_empty()).then_some(peers)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_addresses_in_the_peer_block_are_peers() {
        let vip = "virtual_ipaddress {\n 192.0.2.9\n}\n";
        let peers = "# unicast_peer { 192.0.2.7 }\nunicast_peer {\n 192.0.2.2 min_ttl 2\n ! 192.0.2.8\n 192.0.2.3\n}\n";
        let expected = [2, 3].map(|host| IpAddr::from([192, 0, 2, host]));
        assert_eq!(unicast_peers(&format!("{vip}{peers}{vip}")), Some(expected.into()));
        assert_eq!(unicast_peers(vip), None);
    }
}
