//! The list of components. Each entry says which of the [traits](super::traits) a component implements.

use super::firewall::Traffic;
use super::releases::Fault;
use super::routing::Routing;
use super::rules::Rule;
use super::traits::{Health, HostChecks, Render, Rollout, ServiceStatus};
use super::{FindingKind, KeepsRunning, NodeInputs, Template};
use super::{etcd, firewalld, haproxy, keepalived, nftables, patroni, pgbackrest, pgbouncer, postgresql, ufw};
use crate::cluster::{Cluster, ComponentName, NodeName, Version};
use crate::health::Finding;

/// A service or firewall that quorate manages on the nodes.
pub struct Component {
    /// The name, which also determines the systemd unit.
    pub name: ComponentName,
    /// Computes what the component installs on a node.
    pub render: &'static dyn Render,
    /// Describes how a running cluster is changed.
    pub rollout: &'static dyn Rollout,
    /// The health checks.
    pub health: Option<&'static dyn Health>,
    /// The column in `quorate status`. Only a component that runs its own service has one.
    pub service: Option<&'static dyn ServiceStatus>,
    /// How it carries clients.
    pub routing: Option<&'static dyn Routing>,
    /// The distribution's package with its program, if the inventory cannot choose the version.
    pub package: Option<Package>,
    /// The preflight checks.
    pub host_checks: Option<&'static dyn HostChecks>,
    /// Returns the traffic that a node with the component must accept. All three firewalls render their rules from it.
    pub traffic: fn(&Cluster) -> Vec<Traffic>,
    /// The option with which its program prints its version. `quorate reboot` uses it to test that the program can still start.
    pub version_option: Option<&'static str>,
    /// The built-in templates of its files.
    pub templates: &'static [Template],
    /// The files that `quorate apply` keeps on a host when the inventory no longer requires them.
    pub retained_files: &'static [&'static str],
    /// The cost of each class of change. The first matching rule applies.
    pub rules: &'static [Rule],
    /// The shell command that reloads the service, if `systemctl reload` is not sufficient.
    pub reload_command: Option<&'static str>,
    /// The properties of its findings. A finding that is not listed has those of [`FindingKind::new`].
    pub finding_kinds: &'static [FindingKind],
    /// The ids of the findings that also fail while its service is stopped.
    pub symptoms: &'static [&'static str],
    /// The data directory.
    pub data: Option<DataDirectory>,
    /// What may remain after the service is killed, so that `quorate destroy` must remove it separately.
    pub keeps_running: Option<KeepsRunning>,
    /// The known bugs of its releases, the most severe first.
    pub known_bugs: &'static [Fault],
    /// The newest installable release of each minor version, in ascending order. A finding about a known bug recommends one of them.
    pub recommended_releases: &'static [Version],
}

impl Component {
    /// Returns a component that implements only the two required traits.
    pub(super) const fn new<T: Render + Rollout>(name: ComponentName, implementation: &'static T) -> Self {
        Self {
            name,
            render: implementation,
            rollout: implementation,
            health: None,
            service: None,
            routing: None,
            package: None,
            host_checks: None,
            traffic: |_| Vec::new(),
            version_option: None,
            templates: &[],
            retained_files: &[],
            rules: &[],
            reload_command: None,
            finding_kinds: &[],
            symptoms: &[],
            data: None,
            keeps_running: None,
            known_bugs: &[],
            recommended_releases: &[],
        }
    }
}

/// A package of the distribution.
#[derive(Debug, Clone, Copy)]
pub struct Package {
    /// Its name on every supported system.
    pub name: &'static str,
    /// Returns the finding about a version that a node has, or is about to install.
    pub check: fn(&NodeName, &str) -> Option<Finding>,
}

/// The directory in which a component stores its data.
#[derive(Debug, Clone, Copy)]
pub struct DataDirectory {
    /// Returns the path on a node.
    pub path: fn(&NodeInputs<'_>) -> String,
    /// Returns the directories to search before the host's operating system is known.
    pub search_paths: fn(&Cluster) -> Vec<String>,
    /// The account that owns the data. A directory with another owner is never treated as the component's data.
    pub account: &'static str,
    /// The id of the preflight check that reports existing data.
    pub finding: &'static str,
}

/// Returns all components, in the order of installation.
pub fn all() -> impl Iterator<Item = &'static Component> {
    ComponentName::ALL.into_iter().map(of)
}

/// Returns the component with this name.
pub fn of(name: ComponentName) -> &'static Component {
    match name {
        ComponentName::Firewalld => &firewalld::COMPONENT,
        ComponentName::Ufw => &ufw::COMPONENT,
        ComponentName::Nftables => &nftables::COMPONENT,
        ComponentName::Etcd => &etcd::COMPONENT,
        ComponentName::Postgresql => &postgresql::COMPONENT,
        ComponentName::Patroni => &patroni::COMPONENT,
        ComponentName::Haproxy => &haproxy::COMPONENT,
        ComponentName::PgbouncerRw => &pgbouncer::PRIMARY,
        ComponentName::PgbouncerRo => &pgbouncer::REPLICAS,
        ComponentName::Keepalived => &keepalived::COMPONENT,
        ComponentName::PostgresExporter => &super::postgres_exporter::COMPONENT,
        ComponentName::Pgbackrest => &pgbackrest::COMPONENT,
    }
}

/// Returns the health checks of all components.
pub fn health() -> impl Iterator<Item = &'static dyn Health> {
    all().filter_map(|component| component.health)
}

/// Returns the components that run their own service on the nodes with their role.
pub fn services() -> impl Iterator<Item = (ComponentName, &'static dyn ServiceStatus)> {
    all().filter_map(|component| Some((component.name, component.service?)))
}
