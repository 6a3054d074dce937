//! What a lab is: its name, release, nodes and addresses, where its things are kept, and the record of it on disk.

use std::fmt;
use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};
use std::str::FromStr;

use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

use quorate::message::msg;

use super::like::Like;
use super::{Error, files};

/// Where labs keep their folders.
const LABS: &str = "/var/lib/quorate-lab";
/// The last byte of the first node's address. The following nodes count up from it and skip the VIP.
const FIRST_BYTE: u8 = 45;
/// The maximum number of nodes. Their addresses must fit into a /24 network.
const MAX_NODES: usize = 200;
/// The last byte of the VIP, as in the article.
const VIP_BYTE: u8 = 48;

/// A lab's name: 1 to 20 lower-case letters, digits and `-`, beginning with a letter.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct LabName(String);

impl FromStr for LabName {
    type Err = Error;

    fn from_str(text: &str) -> Result<Self, Error> {
        let fits = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '-';
        let good = text.len() <= 20 && text.starts_with(|c: char| c.is_ascii_lowercase()) && text.chars().all(fits);
        if good {
            Ok(Self(text.to_owned()))
        } else {
            Err(Error(msg!(
                "invalid lab name {name}: use 1 to 20 lower-case letters, digits and hyphens, and start with a letter",
                name = format!("{text:?}")
            )))
        }
    }
}

impl fmt::Display for LabName {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.0)
    }
}

impl LabName {
    /// The lab's folder.
    pub fn folder(&self) -> PathBuf {
        labs_folder().join(&self.0)
    }

    /// The file that one command at a time may hold. It stands beside the folder, which `down` removes.
    pub(super) fn lock_file(&self) -> PathBuf {
        labs_folder().join(format!(".{}.lock", self.0))
    }

    /// What the folder is called while it is being filled by a copy: an interrupted copy must not look like a lab.
    pub(super) fn copied_folder(&self) -> PathBuf {
        labs_folder().join(format!(".{}.copied", self.0))
    }

    /// What the folder is called while it is being removed: an interrupted removal must not leave half a lab that looks whole.
    pub(super) fn removed_folder(&self) -> PathBuf {
        labs_folder().join(format!(".{}.removed", self.0))
    }

    /// The lab's network namespace.
    pub(super) fn namespace(&self) -> String {
        format!("ql-{}", self.0)
    }

    /// The file that names the network namespace.
    pub(super) fn namespace_file(&self) -> PathBuf {
        Path::new("/run/netns").join(self.namespace())
    }

    /// Eight hexadecimal digits that stand for the name where only a few characters fit.
    pub(super) fn short(&self) -> String {
        let digest: [u8; 32] = Sha256::digest(self.0.as_bytes()).into();
        let start = digest.first_chunk().copied().unwrap_or_default();
        format!("{:08x}", u32::from_be_bytes(start))
    }
}

/// Where all labs of this machine have their folders.
pub(super) fn labs_folder() -> PathBuf {
    PathBuf::from(LABS)
}

/// A Debian release that hosts can run.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, clap::ValueEnum)]
#[serde(rename_all = "lowercase")]
pub enum Suite {
    /// Debian 13, PostgreSQL 17
    Trixie,
    /// Debian 12, PostgreSQL 15
    Bookworm,
    /// Debian 11, PostgreSQL 13
    Bullseye,
}

impl Suite {
    /// All of them, the newest first.
    pub const ALL: [Self; 3] = [Self::Trixie, Self::Bookworm, Self::Bullseye];

    /// Debian's name for it.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Trixie => "trixie",
            Self::Bookworm => "bookworm",
            Self::Bullseye => "bullseye",
        }
    }
}

/// One of the two /24 networks of a lab. The lab's network namespace routes between them.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Subnet {
    /// 192.168.13.0/24, which contains the VIP.
    First,
    /// 192.168.14.0/24.
    Second,
}

impl Subnet {
    /// Returns the address of the subnet's bridge, which is the default gateway of its hosts.
    pub(super) fn gateway(self) -> Ipv4Addr {
        self.address(1)
    }

    fn address(self, byte: u8) -> Ipv4Addr {
        match self {
            Self::First => Ipv4Addr::new(192, 168, 13, byte),
            Self::Second => Ipv4Addr::new(192, 168, 14, byte),
        }
    }
}

/// One host of a lab.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LabNode {
    /// `db01` and so on.
    pub name: String,
    /// Its IPv4 address on the lab's bridge.
    pub address: Ipv4Addr,
    /// The release that it was created with, if that is not the lab's.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub release: Option<Release>,
}

/// A Debian release and its base image.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Release {
    /// The release.
    pub suite: Suite,
    /// The image.
    pub image: PathBuf,
}

impl LabNode {
    /// Returns the last node of a lab with `count` nodes. The last byte of its address is the same in both subnets.
    pub(super) fn numbered(count: usize, subnet: Subnet) -> Result<Self, Error> {
        let mut bytes = (FIRST_BYTE..u8::MAX).filter(|byte| *byte != VIP_BYTE).take(MAX_NODES);
        let byte = count.checked_sub(1).and_then(|index| bytes.nth(index)).ok_or_else(|| {
            Error(msg!("a lab must have 1 to {limit} nodes, not {nodes}", limit = MAX_NODES, nodes = count))
        })?;
        Ok(Self { name: format!("db{count:02}"), address: subnet.address(byte), release: None })
    }

    /// Returns the subnet that contains the node's address.
    pub(super) fn subnet(&self) -> Subnet {
        let [.., byte] = self.address.octets();
        if self.address == Subnet::Second.address(byte) { Subnet::Second } else { Subnet::First }
    }
}

/// A lab, as recorded in its folder.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Lab {
    /// Its name.
    pub name: LabName,
    /// What its hosts run.
    pub suite: Suite,
    /// What they look like, if not like that.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub like: Option<Like>,
    /// Its hosts.
    pub nodes: Vec<LabNode>,
    /// Whether the hosts also have IPv6 addresses, which the inventory and SSH then use.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub ipv6: bool,
    /// The address that the cluster on it will share.
    pub vip: Ipv4Addr,
    /// The gateway of the first subnet. The lab's package server listens on this address.
    pub gateway: Ipv4Addr,
    /// The Debian archive's root, from this machine's apt sources.
    pub archive: String,
    /// First address of the network (of four) between the lab and this machine.
    pub uplink: Ipv4Addr,
    /// The base image under the hosts.
    pub image: PathBuf,
    /// The package repository that is served to them: that of the system that they look like, or else PGDG's.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub repository: Option<PathBuf>,
    /// The lab that this one is a copy of: its hosts' layers lie under this one's.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub base: Option<LabName>,
}

impl Lab {
    /// Returns the nodes of a new lab. The nodes named in `second_subnet` get an address in that subnet.
    pub(super) fn new_nodes(count: usize, second_subnet: &[String]) -> Result<Vec<LabNode>, Error> {
        let last = LabNode::numbered(count, Subnet::First)?;
        let node = |number| match LabNode::numbered(number, Subnet::Second)? {
            node if second_subnet.contains(&node.name) => Ok(node),
            _ => LabNode::numbered(number, Subnet::First),
        };
        let nodes = (1..=count).map(node).collect::<Result<Vec<_>, Error>>()?;
        match second_subnet.iter().find(|name| nodes.iter().all(|node| node.name != **name)) {
            Some(name) => Err(Error(msg!(
                "`--second-subnet {node}` does not name a host of the lab; the last host is {last}",
                node = name,
                last = last.name
            ))),
            None => Ok(nodes),
        }
    }

    /// Returns whether a host is in the second subnet.
    pub(super) fn uses_second_subnet(&self) -> bool {
        self.nodes.iter().any(|node| node.subnet() == Subnet::Second)
    }

    /// The VIP of every lab.
    pub(super) fn default_vip() -> Ipv4Addr {
        Subnet::First.address(VIP_BYTE)
    }

    /// The gateway of every lab.
    pub(super) fn default_gateway() -> Ipv4Addr {
        Subnet::First.gateway()
    }

    /// Reads the record of a lab; `None` if there is no such lab.
    pub(super) fn find(name: &LabName) -> Result<Option<Self>, Error> {
        let path = record(name);
        let Some(text) = files::read(&path)? else { return Ok(None) };
        let lab = serde_json::from_str(&text);
        lab.map(Some).map_err(|source| Error::bad_record(&path, name, &source))
    }

    /// Reads the record of a lab that must exist.
    pub fn load(name: &LabName) -> Result<Self, Error> {
        Self::find(name)?.ok_or_else(|| Error::no_lab(name))
    }

    /// Writes the record.
    pub(super) fn save(&self) -> Result<(), Error> {
        self.save_in(&self.name.folder())
    }

    /// Writes the record into a folder.
    pub(super) fn save_in(&self, folder: &Path) -> Result<(), Error> {
        let path = folder.join(RECORD);
        let text =
            serde_json::to_string_pretty(self).map_err(|source| Error::bad_record(&path, &self.name, &source))?;
        files::write(&path, 0o600, &text)
    }

    /// What its hosts are, as said on the command line.
    pub(super) fn kind(&self) -> &'static str {
        self.like.map_or_else(|| self.suite.as_str(), Like::as_str)
    }

    /// Returns whether the hosts are plain Debian with the lab's PGDG repository.
    pub(super) fn has_pgdg(&self) -> bool {
        self.like.is_none() && self.repository.is_some()
    }

    /// Returns the release that a host was created with.
    pub(super) fn release_of(&self, node: &LabNode) -> Release {
        node.release.clone().unwrap_or_else(|| Release { suite: self.suite, image: self.image.clone() })
    }

    /// The node of that name.
    pub(super) fn node(&self, name: &str) -> Result<&LabNode, Error> {
        let nodes = self.nodes.iter().map(|node| node.name.as_str()).collect::<Vec<_>>().join(", ");
        self.nodes.iter().find(|node| node.name == name).ok_or_else(|| {
            Error(msg!("lab `{lab}` has no node `{node}`; its nodes are {nodes}", lab = self.name, node = name))
        })
    }

    /// The folder that all hosts see as [`SHARED`].
    pub(super) fn shared_folder(&self) -> PathBuf {
        self.name.folder().join("shared")
    }

    /// Where a node's things are kept.
    pub(super) fn node_folder(&self, node: &LabNode) -> PathBuf {
        self.name.folder().join(node_folder(node))
    }
}

/// The labs that are copies of one, in the order of their names.
pub(super) fn copies_of(name: &LabName) -> Vec<LabName> {
    let copies = all_labs().into_iter().filter(|lab| lab.base.as_ref() == Some(name)).map(|lab| lab.name);
    copies.collect::<std::collections::BTreeSet<_>>().into_iter().collect()
}

/// All labs with a record on this machine.
pub(super) fn all_labs() -> Vec<Lab> {
    let Ok(entries) = std::fs::read_dir(labs_folder()) else { return Vec::new() };
    let names = entries.flatten().filter_map(|entry| entry.file_name().to_str()?.parse::<LabName>().ok());
    names.filter_map(|name| Lab::find(&name).ok().flatten()).collect()
}

/// The file in a lab's folder that it is recorded in.
pub(super) const RECORD: &str = "lab.json";

/// What on a real host is a folder of another machine, such as one for backups.
pub(super) const SHARED: &str = "/mnt/shared";

/// Where in a lab's folder a node's things are kept.
pub(super) fn node_folder(node: &LabNode) -> PathBuf {
    Path::new("hosts").join(&node.name)
}

/// The file a lab is recorded in.
fn record(name: &LabName) -> PathBuf {
    name.folder().join(RECORD)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_safe_as_file_interface_and_namespace() {
        for good in ["lab", "h1", "a-b", "abcdefghijklmnopqrst"] {
            assert!(good.parse::<LabName>().is_ok(), "{good}");
        }
        for bad in ["", "1a", "-a", "A", "a/b", "..", "a b", "a_b", "abcdefghijklmnopqrstu", "ä"] {
            assert!(bad.parse::<LabName>().is_err(), "{bad}");
        }
    }

    #[test]
    fn five_nodes_step_over_the_vip() {
        let nodes = Lab::new_nodes(5, &[]).unwrap();
        let shown: Vec<_> = nodes.iter().map(|node| format!("{}={}", node.name, node.address)).collect();
        let expected = [
            "db01=192.168.13.45",
            "db02=192.168.13.46",
            "db03=192.168.13.47",
            "db04=192.168.13.49",
            "db05=192.168.13.50",
        ];
        assert_eq!(shown, expected);
        assert!(Lab::new_nodes(0, &[]).is_err() && Lab::new_nodes(MAX_NODES + 1, &[]).is_err());
        assert!(Lab::new_nodes(MAX_NODES, &[]).unwrap().iter().all(|node| node.address != Lab::default_vip()));
    }

    #[test]
    fn a_node_in_the_second_subnet_keeps_its_last_byte() {
        let nodes = Lab::new_nodes(12, &["db12".to_owned()]).unwrap();
        assert_eq!((nodes[10].address, nodes[10].subnet()), (Ipv4Addr::new(192, 168, 13, 56), Subnet::First));
        assert_eq!((nodes[11].address, nodes[11].subnet()), (Ipv4Addr::new(192, 168, 14, 57), Subnet::Second));
        assert!(Lab::new_nodes(3, &["db04".to_owned()]).is_err());
    }

    #[test]
    fn a_record_from_before_other_looks_is_still_read() {
        let text = r#"{"name": "a", "suite": "bookworm", "nodes": [], "vip": "192.168.13.48", "gateway": "192.168.13.1",
            "archive": "http://archive.example/debian", "uplink": "10.213.0.0", "image": "/image"}"#;
        let mut lab: Lab = serde_json::from_str(text).unwrap();
        assert_eq!((lab.like, lab.kind(), &lab.base), (None, "bookworm", &None));
        assert!(!lab.ipv6);
        lab.like = Some(Like::Rhel(crate::Rhel::Rhel9));
        let again: Lab = serde_json::from_str(&serde_json::to_string(&lab).unwrap()).unwrap();
        assert_eq!((&again, again.kind()), (&lab, "rhel9"));
    }
}
