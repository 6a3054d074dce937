//! The checks of the packages that a host has or is about to install. Pure.

use super::Preflight;
use crate::cluster::{Daemon, Node, Version};
use crate::component::{etcd, parts};
use crate::health::{Finding, Login};
use crate::message::msg;
use crate::plan::{HostView, host};
use crate::platform;

const AVAILABLE: &str = "package.available";
const VERSION: &str = "package.version";

impl Preflight<'_> {
    /// Returns the findings about the packages of all nodes.
    pub fn packages(&self) -> Vec<Finding> {
        self.cluster.nodes.iter().flat_map(|node| self.packages_of(node)).collect()
    }

    pub(super) fn packages_of(&self, node: &Node) -> Vec<Finding> {
        let Some(host) = self.hosts.get(&node.name).filter(|host| host.survey.is_some()) else { return Vec::new() };
        let version = |daemon| self.version(node, host, daemon, *host.facts.as_ref()?.packages.get(&daemon)?);
        let daemons = platform::packaged(self.cluster).filter(|daemon| node.runs(daemon.component()));
        available(node, host)
            .into_iter()
            .chain(daemons.filter_map(version))
            .chain(distribution_packages(node, host))
            .collect()
    }

    fn version(&self, node: &Node, host: &HostView, daemon: Daemon, version: Version) -> Option<Finding> {
        let (program, oldest) = (daemon.component().title(), platform::oldest_package(daemon));
        if version < oldest {
            let text = msg!("the {program} package has version {version}, but quorate needs {oldest} or later");
            let unit = host.state.as_ref().and_then(|state| state.units.get(&daemon.component().unit()));
            let is_in_use = unit.is_some_and(|unit| unit.active == "active") && !self.is_built(daemon);
            let finding = if is_in_use {
                Finding::degraded(VERSION, &node.name, text)
            } else {
                Finding::down(VERSION, &node.name, text)
            };
            return Some(finding.remedy(msg!("Provide a newer package, or set `{daemon}.install: source`.")));
        }
        // Changing to `install: package` is the operator's decision, and the plan shows its effect.
        if self.disables_authentication(daemon, version) && !self.is_built(daemon) {
            let text = msg!(
                "the cluster uses etcd authentication, which would be disabled because the {program} package has version {version}"
            );
            return Some(
                Finding::down(VERSION, &node.name, text)
                    .remedy(msg!("Provide a newer package, or set `etcd.auth: false` to disable authentication.")),
            );
        }
        let named = self
            .cluster
            .asked(daemon)
            .1
            .filter(|named| (named.major(), named.minor()) != (version.major(), version.minor()))?;
        let text = msg!(
            "`{daemon}.version` is {named}, but the files are rendered for the package, which has version {version}"
        );
        Some(
            Finding::degraded(VERSION, &node.name, text)
                .remedy(msg!("Remove `{daemon}.version`, or set `{daemon}.install: source` to choose the version.")),
        )
    }

    /// Returns whether authentication is enabled and would be disabled only because of this version.
    fn disables_authentication(&self, daemon: Daemon, version: Version) -> bool {
        let is_enabled = self.cluster_state.is_some_and(|state| state.voters.login == Some(Login::Accepted));
        is_enabled && etcd::prevents_auth(self.cluster, daemon, version)
    }

    /// Returns whether any node runs a build of a daemon that quorate installed.
    fn is_built(&self, daemon: Daemon) -> bool {
        let component = daemon.component();
        let mut units = host::states(self.hosts).filter_map(|(_, state)| state.units.get(&component.unit()));
        units.any(|unit| parts::program_version(component, &unit.program).is_some())
    }
}

/// Checks the packages that a node is about to install for its components, or else the installed ones.
fn distribution_packages(node: &Node, host: &HostView) -> impl Iterator<Item = Finding> {
    let packages = crate::component::all().filter(|one| node.runs(one.name)).filter_map(|one| one.package);
    packages.filter_map(|package| (package.check)(&node.name, host.package_version(package.name)?))
}

/// Judges the simulated installation of a node's missing packages.
fn available(node: &Node, host: &HostView) -> Option<Finding> {
    let transaction = host.forecast.as_ref()?.transaction.as_ref()?;
    let Some(problem) = transaction.problem.clone() else {
        return Some(Finding::ok(AVAILABLE, &node.name, msg!("all required packages are available")));
    };
    if transaction.absent.is_empty() {
        let hint =
            msg!("Check the host's package repositories and its access to them, because the installation may fail.");
        return Some(Finding::degraded(AVAILABLE, &node.name, problem).remedy(hint));
    }
    let server = platform::of(&host.facts.as_ref()?.os).ok()?.postgresql_packages(host.postgresql).pop()?;
    let daemon = transaction.absent.iter().find_map(|package| platform::daemon_of(package));
    let hint = match daemon {
        _ if transaction.absent.contains(&server) => msg!(
            "PostgreSQL {version} is not published for this system; PGDG removes a major version after its end of life. Set `postgresql.version` to a supported version, or give the hosts a repository that has this one, such as PGDG's archived repositories.",
            version = host.postgresql
        ),
        Some(daemon) => msg!("Enable a repository that provides the package, or set `{daemon}.install: source`."),
        None => msg!(
            "Enable a repository that provides the packages, or install from an offline bundle that contains them."
        ),
    };
    Some(Finding::down(AVAILABLE, &node.name, problem).remedy(hint))
}
