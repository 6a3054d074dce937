//! Operating systems: the paths, packages, units and versions that differ between them. Nothing about an operating system
//! stands anywhere else. Pure.

mod debian;
mod packages;
mod rhel;
mod rhel8_python;
mod ubuntu;

pub use packages::{daemon_of, main_packages, oldest_package, packaged, upstream_version};
pub use rhel8_python::prescribed_python;

use crate::cluster::{Daemon, Facts, Os, OsFamily, PackageSource, Version};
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

/// Patroni runs on the Python of every system that is served.
const PATRONI: Version = Version::new(4, 1, 6);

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

/// What quorate must know of one release of an operating system.
pub trait Platform: std::fmt::Debug + Sync {
    /// Major versions of PostgreSQL that its archive offers, the default first.
    fn postgresql_versions(&self, source: PackageSource) -> &'static [u16];

    /// Packages that bring PostgreSQL's server.
    fn postgresql_packages(&self, major: u16) -> Vec<String>;

    /// The packages of a common extension. There are none for an extension that comes with the server, or that is not known.
    fn extension_packages(&self, extension: &str, major: u16) -> Vec<String>;

    /// The archive that PostgreSQL's packages come from, if it is not the distribution's own.
    fn postgresql_archive(&self, source: PackageSource) -> Option<Archive>;

    /// The package that has the compiled locales of a language, such as `ja`.
    fn locale_package(&self, language: &str) -> String;

    /// Folder of PostgreSQL's programs.
    fn postgresql_bin_dir(&self, major: u16) -> String;

    /// Data folder of the cluster of that scope.
    fn postgresql_data_dir(&self, major: u16, scope: &str) -> String;

    /// Units that start PostgreSQL without Patroni and must therefore be masked.
    fn postgresql_units(&self, major: u16) -> Vec<String>;

    /// Home folder of the account `postgres`.
    fn postgres_home(&self) -> &'static str;

    /// The version built by default: the one proven on this release.
    fn proven_version(&self, daemon: Daemon) -> Version;

    /// The version that is assumed for this release's own package while no host has reported one; `None` if it has none that works here.
    fn packaged_version(&self, daemon: Daemon) -> Option<Version>;

    /// Whether a daemon's package is an unpatched upstream release. Distributions fix bugs without changing the upstream version, so the
    /// version of their own packages does not show which bugs remain.
    fn packages_upstream_release(&self, _: Daemon) -> bool {
        false
    }

    /// The package of OpenSSL's libraries, on a system whose minor releases have different minor versions of OpenSSL.
    fn changing_openssl(&self) -> Option<&'static str> {
        None
    }

    /// A command that prints the version of the package that is its argument. Only systems with
    /// [`changing_openssl`](Platform::changing_openssl) need it.
    fn version_query(&self) -> &'static str {
        "false"
    }

    /// Where the family's package puts a program.
    fn packaged_program(&self, daemon: Daemon) -> &'static str {
        match daemon {
            Daemon::Etcd => "/usr/bin/etcd",
            Daemon::Patroni => "/usr/bin/patroni",
            Daemon::Haproxy => "/usr/sbin/haproxy",
            Daemon::Keepalived => "/usr/sbin/keepalived",
        }
    }

    /// The family's packages that bring a daemon (`install: package`).
    fn daemon_packages(&self, daemon: Daemon) -> &'static [&'static str];

    /// Packages that a source build's result needs to run.
    fn runtime_packages(&self, daemon: Daemon) -> &'static [&'static str];

    /// Packages that bring the program which makes backups.
    fn backup_packages(&self) -> &'static [&'static str] {
        &["pgbackrest"]
    }

    /// Returns the additional package repository for a program's libraries, with a requirement that shows whether the host's own
    /// repositories make it unnecessary.
    fn library_archive(&self, _: LibraryUser) -> Option<(Archive, &'static str)> {
        None
    }

    /// Packages that unpacking needs: sources come as archives, and so does what was built of them.
    fn archive_packages(&self) -> &'static [&'static str] {
        &[]
    }

    /// Packages that building from source needs, on the host that builds.
    fn build_packages(&self, daemon: Daemon) -> &'static [&'static str];

    /// A shell command that prints those of its arguments that are installed packages, one in a line, as a name alone or with `installed`
    /// behind it; lines of another form count for nothing.
    fn package_query(&self) -> &'static str;

    /// Files that the scripts of this family write beside what packages bring; each has our name in it.
    fn script_files(&self) -> &'static [&'static str] {
        &[]
    }

    /// A script that installs the packages named by its arguments and starts none of their services.
    fn install_script(&self) -> &'static str;

    /// A script that says which release of a package is installed, and which one it could have: `Offer::parse` reads it.
    fn offer_script(&self) -> &'static str;

    /// A script that brings the newest release, or a named one, of a package and of those that belong to it.
    fn upgrade_script(&self) -> &'static str;

    /// A job's script that installs all updates, except for the packages in its arguments and the others from the same sources.
    fn os_update_script(&self) -> &'static str;

    /// The Python that Patroni's virtual environment is made with.
    fn python(&self) -> &'static str;

    /// The packages that provide [`python`](Platform::python).
    fn python_packages(&self) -> &'static [&'static str] {
        self.runtime_packages(Daemon::Patroni)
    }

    /// A script that gives what was brought the labels of its place: arguments are pairs, `path PATH` or `boolean NAME`. It runs only
    /// where `SELinux` judges, which is no family's alone.
    fn selinux_script(&self) -> &'static str {
        include_str!("selinux.sh")
    }

    /// A script that tries whether the host reaches the archives of its packages; it prints each that it does not reach, a tab and the reason.
    /// Its arguments are the addresses of those that are still to be set up. The host's own lists stay as they are.
    fn reach_script(&self) -> &'static str;

    /// A script that simulates an installation, also from repositories that are not set up yet; `forecast.sh` describes it.
    fn forecast_script(&self) -> &'static str;

    /// As [`forecast_script`](Platform::forecast_script), from the package index of a bundle, whose directory is the first argument.
    fn bundle_forecast_script(&self) -> &'static str;

    /// The tool that installs updates automatically.
    fn automatic_updates(&self) -> AutomaticUpdates;

    /// A shell function, `get ADDRESS FILE`, for hosts that may have no program of their own for downloads.
    fn download_function(&self) -> &'static str {
        ""
    }

    /// The Python that the family's package of Patroni runs under.
    fn packaged_python(&self) -> &'static str {
        self.python()
    }

    /// Whether `SELinux`'s policy has a domain of its own for the family's package of a daemon.
    fn has_own_domain(&self, _: Daemon) -> bool {
        false
    }

    /// systemd's version: it decides which options `systemd-analyze verify` takes.
    fn systemd_version(&self) -> u16;

    /// A script that fetches packages with all that they depend on, as for a system without any, and makes an index of them: arguments are a
    /// folder that is not there yet, and the packages' names. The host's own lists and packages stay as they are.
    fn fetch_script(&self) -> &'static str;

    /// What the names of the index's files begin with, in such a folder.
    fn bundle_index(&self) -> &'static str;

    /// A script that prints which files of such a folder installing packages on this host would take: arguments are a folder that holds
    /// the index alone, and the packages' names. It changes nothing.
    fn bundle_needs_script(&self) -> &'static str;

    /// As [`install_script`](Platform::install_script), from such a folder alone, which is the first argument.
    fn bundle_install_script(&self) -> &'static str;
}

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
