//! One host as it was seen. All that looks find out about it stands in one place.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use super::{Applied, Forecast, Leftovers, LiveFiles, ObservedNode};
use crate::cluster::{Cluster, ComponentName, Facts, NodeName};
use crate::component::{DataFolders, keepalived};
use crate::health::Survey;

/// The hosts of a cluster, those too that could not be asked.
pub type Hosts = BTreeMap<NodeName, HostView>;

/// What was seen of a host, and where the inventory puts things on it.
#[derive(Debug, Clone, Default)]
pub struct HostView {
    /// What it is; `None` where it could not be asked.
    pub survey: Option<Survey>,
    /// What its files depend on. A host that could not be asked is taken to be like the others.
    pub facts: Option<Facts>,
    /// What it has of the desired state; `None` where it could not be asked that far.
    pub state: Option<ObservedNode>,
    /// What stands in those of its files that differ from the desired ones. For a damaged file, this is the text that was applied last, if
    /// that is known.
    pub live: LiveFiles,
    /// What it has of a cluster that is to be taken away, if that was asked.
    pub leftovers: Option<Leftovers>,
    /// What installing its missing packages and programs involves, if that was simulated.
    pub forecast: Option<Forecast>,
    /// The version of PostgreSQL's package that a minor upgrade is about to install.
    pub offered_server: Option<String>,
    /// Its data folders.
    pub folders: DataFolders,
    /// PostgreSQL's major version.
    pub postgresql: u16,
    /// The folder of PostgreSQL's programs.
    pub programs: String,
    /// The interpreter of Patroni.
    pub python: String,
}

impl HostView {
    /// Returns whether a program is installed in a build for another system, as after an upgrade of the operating system.
    /// A static program is built for `linux`.
    pub(super) fn has_foreign_build(&self, program: &crate::component::Program) -> bool {
        // The host reports an empty system for a program that it does not have.
        let state = self.state.as_ref().filter(|state| state.programs.contains_key(&program.root));
        let built = state.and_then(|state| state.builds.get(&program.root));
        built
            .zip(self.facts.as_ref())
            .is_some_and(|(built, facts)| *built != facts.os.build_system(facts.arch) && !built.starts_with("linux-"))
    }

    /// Returns a component's data folder; empty if it has none.
    pub fn folder(&self, component: ComponentName) -> &str {
        self.folders.get(&component).map_or("", String::as_str)
    }

    /// Returns the version of a package that the host is about to install, or else the installed one.
    pub(super) fn package_version(&self, package: &str) -> Option<&String> {
        let transaction = self.forecast.as_ref().and_then(|forecast| forecast.transaction.as_ref());
        let new = transaction.and_then(|transaction| transaction.installs.get(package));
        new.or_else(|| self.survey.as_ref()?.package_versions.get(package))
    }

    /// The file that names a host's cluster.
    pub const OWNER: &str = "/var/lib/quorate/cluster";

    /// Returns the actual text of a file, if it is damaged. That of a deleted file is empty.
    pub fn damaged(&self, path: &str) -> Option<&String> {
        self.live.get(&damaged_key(path))
    }

    /// Records the actual text of a damaged file.
    pub fn set_damaged(&mut self, path: &str, text: String) {
        self.live.insert(damaged_key(path), text);
    }

    /// Returns the checksum of a file. For a damaged file, it is that of the text that was applied last.
    pub fn intact_sum(&self, path: &str) -> Option<&String> {
        let state = self.state.as_ref()?;
        if self.damaged(path).is_some() {
            state.applied.as_ref().filter(|_| self.live.contains_key(path))?.sums.get(path)
        } else {
            state.sums.get(path)
        }
    }

    /// Returns whether the host answered, but its systemd did not. systemd reports a state even for a unit that does not exist.
    pub(super) fn lacks_unit_states(&self) -> bool {
        self.state.as_ref().is_some_and(|state| state.units.values().all(|unit| unit.active.is_empty()))
    }

    /// Returns the VRRP peers in the host's `keepalived.conf`. The file is read only if it differs from the target state.
    pub(super) fn outdated_vrrp_peers(&self) -> Option<BTreeSet<IpAddr>> {
        keepalived::unicast_peers(self.live.get(keepalived::CONFIGURATION)?)
    }

    /// Returns whether a component's data is there; `None` if nobody knows.
    pub fn has_data(&self, component: ComponentName) -> Option<bool> {
        Some(self.state.as_ref()?.data.contains(self.folders.get(&component)?))
    }
}

/// Returns the key in [`HostView::live`] of a damaged file's actual text. It is no path.
fn damaged_key(path: &str) -> String {
    format!("damaged {path}")
}

/// Returns the state of each host that could be asked for it.
pub(super) fn states(hosts: &Hosts) -> impl Iterator<Item = (&NodeName, &ObservedNode)> {
    hosts.iter().filter_map(|(name, host)| Some((name, host.state.as_ref()?)))
}

/// Returns the nodes that could not be asked. A plan is made with such only where somebody said to go on without them.
pub fn left_out<'a>(cluster: &'a Cluster, hosts: &'a Hosts) -> impl Iterator<Item = &'a NodeName> {
    let absent = |name: &&NodeName| hosts.get(*name).is_none_or(|host| host.state.is_none());
    cluster.nodes.iter().map(|node| &node.name).filter(absent)
}

/// Returns the newest generation that has the dynamic configuration, or else the newest one. Only database nodes record the dynamic
/// configuration and the roles.
pub fn applied(hosts: &Hosts) -> Option<&Applied> {
    states(hosts)
        .filter_map(|(_, node)| node.applied.as_ref())
        .max_by_key(|applied| (!applied.settings.is_null(), applied.generation))
}

/// Returns the survey of each host that answered.
pub(super) fn surveys(hosts: &Hosts) -> impl Iterator<Item = (&NodeName, &Survey)> {
    hosts.iter().filter_map(|(name, host)| Some((name, host.survey.as_ref()?)))
}
