//! The addresses of a lab that was created with `--ipv6`. Each is derived from the IPv4 address, which the host keeps for downloads.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use super::spec::{Lab, LabNode};

/// The network that contains both subnets. Hosts have no other IPv6 route, so their downloads use IPv4.
pub(super) const SUBNETS: &str = "fd00::/16";

/// The domain of the host names that the SSH configuration accepts. The lab does not resolve them.
pub(super) const DOMAIN: &str = "lab.test";

/// Returns the IPv6 address that is written with the same digits: `fd00:13::45` for 192.168.13.45.
pub(super) fn of(address: Ipv4Addr) -> Ipv6Addr {
    let same_digits = |byte: u16| byte / 100 * 0x100 + byte / 10 % 10 * 0x10 + byte % 10;
    let [_, _, subnet, host] = address.octets().map(u16::from).map(same_digits);
    Ipv6Addr::new(0xfd00, subnet, 0, 0, 0, 0, 0, host)
}

impl Lab {
    /// Returns the address that the inventory and SSH use for a host.
    pub(super) fn address(&self, node: &LabNode) -> IpAddr {
        self.in_family(node.address)
    }

    /// Returns the VIP of the inventory.
    pub(super) fn vip_address(&self) -> IpAddr {
        self.in_family(self.vip)
    }

    fn in_family(&self, address: Ipv4Addr) -> IpAddr {
        if self.ipv6 { of(address).into() } else { address.into() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_ipv6_address_has_the_digits_of_the_ipv4_address() {
        for (ipv4, ipv6) in
            [("192.168.13.1", "fd00:13::1"), ("192.168.13.45", "fd00:13::45"), ("192.168.14.209", "fd00:14::209")]
        {
            assert_eq!(of(ipv4.parse().unwrap()).to_string(), ipv6);
        }
    }
}
