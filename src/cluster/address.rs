//! Networks of IPv4 or IPv6 addresses.

use std::fmt;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::str::FromStr;

/// Returns the prefix length of a single address: 32 or 128.
pub const fn full_prefix(address: IpAddr) -> u8 {
    if address.is_ipv6() { 128 } else { 32 }
}

/// An address with a prefix length. The address may have host bits, as in `192.168.13.45/24`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Network {
    /// An address in the network.
    pub address: IpAddr,
    /// The prefix length.
    pub prefix: u8,
}

impl Network {
    /// Returns the network, or `None` if the prefix is longer than the address.
    pub const fn new(address: IpAddr, prefix: u8) -> Option<Self> {
        if prefix <= full_prefix(address) { Some(Self { address, prefix }) } else { None }
    }

    /// Returns the network that contains only this address.
    pub const fn host(address: IpAddr) -> Self {
        Self { address, prefix: full_prefix(address) }
    }

    /// Returns whether the address is in the network. An address of the other family never is.
    pub fn contains(self, address: IpAddr) -> bool {
        Self { address, ..self }.first() == self.first()
    }

    /// Returns the lowest address: the host bits are cleared.
    pub fn first(self) -> IpAddr {
        match self.address {
            IpAddr::V4(address) => Ipv4Addr::from(u32::from(address) & !self.ipv4_host_bits()).into(),
            IpAddr::V6(address) => Ipv6Addr::from(u128::from(address) & !self.ipv6_host_bits()).into(),
        }
    }

    /// Returns the highest address: the host bits are set.
    pub fn last(self) -> IpAddr {
        match self.address {
            IpAddr::V4(address) => Ipv4Addr::from(u32::from(address) | self.ipv4_host_bits()).into(),
            IpAddr::V6(address) => Ipv6Addr::from(u128::from(address) | self.ipv6_host_bits()).into(),
        }
    }

    fn ipv4_host_bits(self) -> u32 {
        u32::MAX.checked_shr(self.prefix.into()).unwrap_or(0)
    }

    fn ipv6_host_bits(self) -> u128 {
        u128::MAX.checked_shr(self.prefix.into()).unwrap_or(0)
    }
}

/// The text is not `ADDRESS` or `ADDRESS/PREFIX`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct InvalidNetwork;

impl FromStr for Network {
    type Err = InvalidNetwork;

    fn from_str(text: &str) -> Result<Self, InvalidNetwork> {
        let Some((address, prefix)) = text.split_once('/') else {
            return text.parse().map(Self::host).map_err(|_| InvalidNetwork);
        };
        let prefix = prefix.parse().ok().filter(|_| prefix.bytes().all(|byte| byte.is_ascii_digit()));
        address.parse().ok().zip(prefix).and_then(|(address, prefix)| Self::new(address, prefix)).ok_or(InvalidNetwork)
    }
}

impl fmt::Display for Network {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}/{}", self.address, self.prefix)
    }
}
