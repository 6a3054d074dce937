//! What only a host can tell about itself, as far as the files that quorate writes depend on it.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use super::{Daemon, Interface, Standing, Version, words};

/// A family of operating systems that share package names and paths.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, serde::Serialize)]
#[serde(rename_all = "lowercase")]
pub enum OsFamily {
    /// Debian, Ubuntu.
    Debian,
    /// RHEL, Rocky, Alma, Oracle.
    Rhel,
}

/// An operating system's release.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Os {
    /// The family.
    pub family: OsFamily,
    /// `ID` of `/etc/os-release`, such as `debian`.
    pub id: String,
    /// `VERSION_ID`, such as 13 or 9.4.
    pub version: Version,
}

impl Os {
    /// Reads the variables of `/etc/os-release`.
    pub fn of(release: &BTreeMap<String, String>) -> Option<Self> {
        let id = release.get("ID")?.clone();
        let like = release.get("ID_LIKE").map_or("", String::as_str);
        let is = |names: &[&str]| names.iter().any(|name| id == *name || like.split(' ').any(|word| word == *name));
        let family = if is(&["debian", "ubuntu"]) {
            OsFamily::Debian
        } else if is(&["rhel", "centos", "fedora"]) {
            OsFamily::Rhel
        } else {
            return None;
        };
        Some(Self { family, id, version: Version::parse(release.get("VERSION_ID")?).ok()? })
    }

    /// Returns whether `C.UTF-8` sorts by code point in another release of this system, such as `debian-12`. glibc has done so
    /// since 2.35, and in RHEL 9.
    pub fn sorts_by_code_point_in(&self, release: &str) -> bool {
        let first = match self.family {
            OsFamily::Rhel => 9,
            OsFamily::Debian if self.id == "ubuntu" => 22,
            OsFamily::Debian => 12,
        };
        let major = release.rsplit('-').next().and_then(|version| version.split('.').next()?.parse::<u32>().ok());
        major.is_some_and(|major| major >= first)
    }

    /// Returns the name of the system that a program is built for.
    pub fn build_system(&self, arch: Arch) -> String {
        format!("{self}-{arch}")
    }

    /// Returns the release as the distribution writes it.
    pub fn release(&self) -> String {
        // Ubuntu's second number is a month of two digits.
        if self.id == "ubuntu" {
            format!("{}.{:02}", self.version.major(), self.version.minor())
        } else {
            self.version.to_string()
        }
    }
}

impl fmt::Display for Os {
    /// `debian-13`: the key builds are kept under.
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.family {
            OsFamily::Debian => write!(formatter, "{}-{}", self.id, self.release()),
            // Builds are compatible within a major release.
            OsFamily::Rhel => write!(formatter, "{}-{}", self.id, self.version.major()),
        }
    }
}

words! {
    /// A processor architecture, by Debian's name for it.
    #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
    pub enum Arch {
        /// x86-64.
        Amd64 = "amd64",
        /// `AArch64`.
        Arm64 = "arm64",
    }
}

impl Arch {
    /// From `uname -m`.
    pub fn from_machine(machine: &str) -> Option<Self> {
        match machine {
            "x86_64" | "amd64" => Some(Self::Amd64),
            "aarch64" | "arm64" => Some(Self::Arm64),
            _ => None,
        }
    }
}

/// The PostgreSQL servers that a host has.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct InstalledServers {
    /// The major versions whose programs are installed.
    pub majors: BTreeSet<u16>,
    /// The major version of the last configuration generation.
    pub of_cluster: Option<u16>,
    /// The major version of the data that `destroy --keep-data` has kept, until the cluster is installed again.
    pub of_kept_data: Option<u16>,
}

/// One host's facts.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Facts {
    /// The operating system.
    pub os: Os,
    /// The architecture.
    pub arch: Arch,
    /// Memory in bytes that programs may use: `MemTotal`, or the control group's limit where that is lower.
    pub memory_bytes: u64,
    /// Size in bytes of the file system that PostgreSQL's data folder is in, or will be; `None` where the host does not say.
    pub database_disk_bytes: Option<u64>,
    /// Online processors.
    pub cpus: u32,
    /// How many commands a connection of ssh may run at once; `None` where the host does not say.
    pub sessions: Option<u32>,
    /// The interface whose subnet holds the VIP, by the route to it.
    pub interface: Interface,
    /// That interface's prefix length.
    pub prefix: u8,
    /// The version of firewalld, if it runs.
    pub firewalld: Option<Version>,
    /// Whether ufw is on.
    pub ufw: bool,
    /// The modes that the cluster runs with, or those of a new cluster. They are the same on all hosts.
    pub access: super::AccessModes,
    /// Whether `SELinux` judges, or would (enforcing or permissive).
    pub selinux: bool,
    /// Whether `quorate extract` has held the replay of this delayed replica.
    pub holds_replay: bool,
    /// Its state in a change of release.
    pub standing: Standing,
    /// Its PostgreSQL servers.
    pub postgresql: InstalledServers,
    /// The name of the systemd-networkd file that configures the VIP's interface, such as `10-netplan-eth0.network`; `None` if networkd
    /// does not manage it.
    pub network_file: Option<String>,
    /// The version of each daemon's package that the host has or is about to install, if it is known.
    pub packages: BTreeMap<Daemon, Version>,
    /// The major and minor version of OpenSSL that builds for this host are linked against. It is set only while a program is to be
    /// installed, and only on systems whose minor releases differ in it.
    pub openssl: Option<Version>,
    /// The Python that an earlier installation or an offline bundle prescribes, on a system that offers several.
    pub python: Option<Version>,
}
