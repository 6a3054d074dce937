//! What installing a node's missing packages would do, according to a simulation by its package manager.

use std::collections::BTreeMap;

use serde::Serialize;

use crate::cluster::{Daemon, NodeName, Version};
use crate::message::{Message, msg, plural};
use crate::platform;

/// The forecast of each node that is to install packages or programs.
pub type Forecasts = BTreeMap<NodeName, Forecast>;

/// The versions of the daemons' packages that each node is about to install.
pub type PackageVersions = BTreeMap<NodeName, BTreeMap<Daemon, Version>>;

/// What preparing a node involves besides the packages and programs that the plan names.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Forecast {
    /// The simulated installation; `None` if no package is to be installed.
    pub transaction: Option<Transaction>,
    /// Whether the node builds a program.
    pub builds: bool,
    /// The version of OpenSSL that its programs are built against: see [`Facts::openssl`](crate::cluster::Facts::openssl).
    pub openssl: Option<Version>,
    /// The package to install if the node would not get that version otherwise.
    pub openssl_package: Option<String>,
}

/// An installed package that a transaction upgrades.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub struct PackageUpgrade {
    /// Its name.
    pub package: String,
    /// The installed version.
    pub from: String,
    /// The new version.
    pub to: String,
}

/// A simulated installation.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Transaction {
    /// The new version of each package that is installed or upgraded.
    pub installs: BTreeMap<String, String>,
    /// The installed packages that are upgraded, by name.
    pub upgrades: Vec<PackageUpgrade>,
    /// The packages that no repository offers. It is empty unless all repositories were reachable.
    pub absent: Vec<String>,
    /// Why the simulation has no result; `None` if it has one.
    pub problem: Option<Message>,
}

impl Transaction {
    /// Returns a simulation without a result.
    pub fn unknown(problem: Message) -> Self {
        Self { problem: Some(problem), ..Self::default() }
    }

    /// Reads the output of `PackageManager::forecast_script`.
    pub fn parse(output: &str) -> Self {
        let lines = |kind: &'static str| output.lines().filter_map(move |line| line.strip_prefix(kind));
        if !output.lines().any(|line| line == "done") {
            // The repository that did not answer may have what is missing.
            if let Some(error) = lines("unreachable ").next() {
                return Self::unknown(msg!("could not load the package list of a repository: {error}"));
            }
            let absent: Vec<String> = lines("absent ").map(str::to_owned).collect();
            let problem = match lines("unresolved ").next() {
                _ if !absent.is_empty() => {
                    msg!("no package repository offers {packages}", packages = absent.join(", "))
                }
                Some(error) => {
                    msg!("the package manager could not resolve the dependencies: {error}", error = error.trim())
                }
                None => msg!("the package manager gave no result"),
            };
            return Self { absent, ..Self::unknown(problem) };
        }
        let mut transaction = Self::default();
        for line in lines("install ") {
            let mut words = line.split_whitespace().map(str::to_owned);
            let (Some(package), Some(to)) = (words.next(), words.next()) else { continue };
            transaction.installs.insert(package.clone(), to.clone());
            transaction.upgrades.extend(words.next().map(|from| PackageUpgrade { package, from, to }));
        }
        transaction.upgrades.sort();
        transaction.upgrades.dedup();
        transaction
    }

    /// Returns the versions of the daemons that it installs.
    pub fn daemons(&self) -> BTreeMap<Daemon, Version> {
        let daemon = |(package, version): (&String, &String)| {
            Some((platform::daemon_of(package)?, platform::upstream_version(version)?))
        };
        self.installs.iter().filter_map(daemon).collect()
    }

    /// Returns the line of a plan about the upgrades, unless it is known that there are none.
    pub(super) fn describe(&self) -> Option<Message> {
        if let Some(problem) = &self.problem {
            return Some(msg!("may upgrade installed packages, which could not be determined ({problem})"));
        }
        let upgrades = self.upgrades.iter().map(|one| format!("{} {} → {}", one.package, one.from, one.to));
        let (count, names) = (self.upgrades.len(), upgrades.collect::<Vec<_>>().join(", "));
        (count > 0).then(|| {
            plural!(
                count,
                "upgrade {count} installed package ({names})",
                "upgrade {count} installed packages ({names})"
            )
        })
    }
}
