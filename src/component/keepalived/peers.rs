//! Reads the VRRP peers from a `keepalived.conf`.

use std::collections::BTreeSet;
use std::net::Ipv4Addr;

/// Returns the addresses in the `unicast_peer` block, or `None` if the configuration lists no peers.
pub fn unicast_peers(configuration: &str) -> Option<BTreeSet<Ipv4Addr>> {
    let lines = configuration.lines().filter_map(|line| line.split(['#', '!']).next());
    let block = lines.flat_map(str::split_whitespace).skip_while(|word| *word != "unicast_peer");
    let peers: BTreeSet<Ipv4Addr> =
        block.take_while(|word| *word != "}").filter_map(|word| word.parse().ok()).collect();
    (!peers.is_empty()).then_some(peers)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_addresses_in_the_peer_block_are_peers() {
        let vip = "virtual_ipaddress {\n 192.0.2.9\n}\n";
        let peers = "# unicast_peer { 192.0.2.7 }\nunicast_peer {\n 192.0.2.2 min_ttl 2\n ! 192.0.2.8\n 192.0.2.3\n}\n";
        let expected = [2, 3].map(|host| Ipv4Addr::new(192, 0, 2, host));
        assert_eq!(unicast_peers(&format!("{vip}{peers}{vip}")), Some(expected.into()));
        assert_eq!(unicast_peers(vip), None);
    }
}
