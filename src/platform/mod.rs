//! Operating systems: the paths, packages, units and versions that differ between them. Nothing about an operating system
//! stands anywhere else. Pure.

mod debian;
mod packages;
mod rhel;
mod rhel8_python;
mod traits;
mod ubuntu;

pub use packages::{
    daemon_of, leading_version, main_packages, oldest_package, packaged, server_packages, upstream_version,
};
pub use rhel8_python::prescribed_python;
pub use traits::{Bundles, Daemons, PackageManager, PostgresqlLayout};

use crate::cluster::{Facts, Os, OsFamily, Version};
use crate::message::{Message, Phrase, ToMessage, impl_error, msg, phrase};

/// Why nothing can be rendered or installed for an operating system.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct UnsupportedOs {
    /// The system met.
    pub os: String,
    /// The systems known.
    pub known: Phrase,
}

impl ToMessage for UnsupportedOs {
    fn to_message(&self) -> Message {
        msg!("operating system {os} is not supported; quorate supports {known}", os = self.os, known = self.known)
    }
}

impl_error!(UnsupportedOs);

/// The name of the repository that provides PostgreSQL's packages.
const PGDG: Phrase = phrase!("the PostgreSQL package repository (PGDG)");

/// The etcd that is built by default: its programs are static, so one version serves all systems.
const ETCD: Version = Version::new(3, 6, 18);

/// The etcd that `install: release` gets by default: the newest one whose release binaries have pinned checksums.
pub const ETCD_RELEASE: Version = Version::new(3, 6, 16);

/// The keepalived that every system gets unless its inventory says another.
const KEEPALIVED: Version = Version::new(2, 3, 4);

/// The default HAProxy: the release for which Debian 13 maintains security fixes.
pub const HAPROXY: Version = Version::new(3, 0, 11);

/// Patroni runs on the Python of every system that is served.
const PATRONI: Version = Version::new(5, 0, 0);

/// An archive of packages that a system does not know by itself.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Archive {
    /// What it is called.
    pub name: Phrase,
    /// Its address: what a mirror stands for.
    pub base: &'static str,
    /// The file that shows that it was set up already.
    pub mark: &'static str,
    /// Majors that the distribution has too, under the same names of packages.
    pub also_in_distribution: &'static [u16],
    /// Text in a package's version that shows that it comes from this archive and not from the distribution.
    pub version_marker: &'static str,
    /// A script that sets it up. Its arguments: the address, a package, and the text that the package's version must contain or nothing. It
    /// does nothing if such a package is offered to the host already.
    pub script: &'static str,
}

/// The tool that installs updates automatically on a family of systems.
#[derive(Debug, Clone, Copy)]
pub struct AutomaticUpdates {
    /// Its name.
    pub name: &'static str,
    /// A script that prints which of the packages in its arguments the tool can upgrade, and whether it can reboot the host.
    pub script: &'static str,
    /// Whether it upgrades the packages of the daemons. On Debian and Ubuntu, a file of quorate's excludes them.
    pub upgrades_daemons: bool,
    /// Its configuration file.
    pub file: &'static str,
    /// The sections of that file for the two settings below, if it has sections.
    pub sections: Option<[&'static str; 2]>,
    /// Returns the setting that excludes PostgreSQL and the given packages.
    pub exclusion: fn(&[&str]) -> String,
    /// The setting that disables reboots.
    pub no_reboot: &'static str,
}

/// A program that needs libraries which a distribution may lack.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LibraryUser {
    /// pgBackRest with a repository in a directory or a bucket.
    Pgbackrest,
    /// pgBackRest with a repository on an SFTP server.
    PgbackrestWithSftp,
    /// The extension `postgis`.
    Postgis,
}

/// What quorate must know of one release of an operating system, with one trait for each job.
pub trait Platform: PostgresqlLayout + Daemons + PackageManager + Bundles + std::fmt::Debug + Sync {}

impl<T: PostgresqlLayout + Daemons + PackageManager + Bundles + std::fmt::Debug + Sync> Platform for T {}

/// Home folders of the account `postgres` on all systems: data lies below them where the inventory does not say otherwise.
pub const POSTGRES_HOMES: [&str; 2] = [debian::POSTGRES_HOME, rhel::POSTGRES_HOME];

/// The systems known, for people.
pub const KNOWN: Phrase =
    phrase!("Debian 11, 12 and 13; Ubuntu 22.04, 24.04 and 26.04; and RHEL 8, 9 and 10 and their rebuilds");

/// Returns the oldest supported release of a distribution if this release is older.
pub fn needed_release(os: &Os) -> Option<Version> {
    let oldest = match (os.family, os.id.as_str()) {
        (OsFamily::Debian, "debian") => Version::parse("11").ok()?,
        (OsFamily::Debian, "ubuntu") => Version::of_two(22, 4),
        // CentOS does not report its minor release.
        (OsFamily::Rhel, "centos") if os.version.major() >= 8 => return None,
        // The units use `ExecCondition=`, which systemd has from RHEL 8.3 on.
        (OsFamily::Rhel, "rhel" | "centos" | "rocky" | "almalinux" | "ol") => Version::of_two(8, 3),
        _ => return None,
    };
    (os.version.numbers() < oldest.numbers()).then_some(oldest)
}

/// The platform of an operating system.
///
/// # Errors
/// [`UnsupportedOs`] if no file here describes it.
pub fn of(os: &Os) -> Result<&'static dyn Platform, UnsupportedOs> {
    let found = match os.family {
        OsFamily::Debian => {
            debian::release(os).or_else(|| ubuntu::release(os)).map(|release| release as &'static dyn Platform)
        }
        OsFamily::Rhel => rhel::release(os).map(|release| release as &'static dyn Platform),
    };
    found.ok_or_else(|| UnsupportedOs { os: os.to_string(), known: KNOWN })
}

/// Returns the platform of a host. Unlike [`of`], it has the Python that the host's facts prescribe.
///
/// # Errors
/// As [`of`].
pub fn of_host(facts: &Facts) -> Result<&'static dyn Platform, UnsupportedOs> {
    match facts.python.filter(|_| rhel8_python::is_rhel8(&facts.os)) {
        Some(python) => Ok(rhel::el8(python)),
        None => of(&facts.os),
    }
}
