//! Versions that are known to be bad, or newer than any tested one: of what the inventory asks for, and of what runs.

use super::{HostView, Hosts, host};
use crate::cluster::{Cluster, ComponentName, Daemon, Node, NodeName, OsFamily, Version};
use crate::component::releases::{self, Versions};
use crate::component::{Desired, haproxy, parts, tested};
use crate::health::{ClusterState, Finding};
use crate::message::msg;
use crate::platform;

/// Returns the known bugs of the planned programs, of the running PostgreSQL servers, and of the packages that the hosts have or are
/// about to install.
pub fn bad_versions_planned(
    cluster: &Cluster,
    desired: &Desired,
    hosts: &Hosts,
    cluster_state: Option<&ClusterState>,
) -> Vec<Finding> {
    let mut versions = Versions::new();
    for (name, host) in hosts {
        for daemon in platform::packaged(cluster).filter(|daemon| runs(cluster, name, *daemon)) {
            let Some(version) = upstream_package(host, daemon) else { continue };
            versions.entry((daemon.component(), version)).or_default().insert(name);
        }
    }
    for program in desired.nodes.values().flat_map(|node| &node.programs) {
        versions.entry((program.component, program.version)).or_default();
    }
    if let Some(cluster_state) = cluster_state {
        servers(cluster_state, &mut versions);
    }
    let mut findings = releases::judge(cluster, &versions);
    findings.extend(haproxy::missing_workaround(desired));
    findings
}

/// Judges the versions that run. Of programs those that quorate has brought: a distribution fixes its own under an unchanged number. On hosts like
/// RHEL that is not so of voters: their packages come from PostgreSQL's own archive, which takes upstream's releases as they are.
pub fn bad_versions_running(cluster: &Cluster, hosts: &Hosts, cluster_state: &ClusterState) -> Vec<Finding> {
    let mut versions = Versions::new();
    for (name, node) in host::states(hosts) {
        for daemon in Daemon::ALL.into_iter().filter(|daemon| runs(cluster, name, *daemon)) {
            let component = daemon.component();
            let unit = node.units.get(&component.unit());
            let facts = hosts.get(name).and_then(|host| host.facts.as_ref());
            let as_released = || {
                facts.filter(|facts| daemon == Daemon::Etcd && facts.os.family == OsFamily::Rhel)?;
                cluster_state.voters.versions.get(name).copied()
            };
            let version = unit.and_then(|unit| parts::program_version(component, &unit.program));
            let version = version.or_else(as_released).or_else(|| upstream_package(hosts.get(name)?, daemon));
            let Some(version) = version else { continue };
            versions.entry((component, version)).or_default().insert(name);
        }
    }
    servers(cluster_state, &mut versions);
    releases::judge(cluster, &versions)
}

/// Returns the warning for a PostgreSQL that is installed, but that the hosts' operating system no longer offers.
pub fn unmaintained_server(cluster: &Cluster, hosts: &Hosts) -> Option<Finding> {
    let is_unmaintained = |host: &HostView| {
        let platform = host.survey.as_ref().and_then(|survey| platform::of(survey.os.as_ref()?).ok());
        platform.is_some_and(|platform| {
            !platform.postgresql_versions(cluster.postgresql.packages).contains(&host.postgresql)
        })
    };
    let servers = cluster.database_nodes().filter_map(|node| Some((&node.name, hosts.get(&node.name)?)));
    let (affected, others): (Vec<_>, Vec<_>) =
        servers.filter(|(_, host)| host.facts.is_some()).partition(|(_, host)| is_unmaintained(host));
    let text = msg!(
        "PostgreSQL {major} gets no updates on {nodes}, because the operating system no longer offers it",
        major = affected.first()?.1.postgresql,
        nodes = parts::listed(affected.iter().map(|(name, _)| *name))
    );
    let is_mixed = !others.is_empty();
    let hint = if is_mixed {
        msg!("When all hosts have the new release, raise `postgresql.version` and run `quorate upgrade --major`.")
    } else {
        msg!(
            "Raise `postgresql.version` and run `quorate upgrade --major`, or set `postgresql.packages: pgdg` and add that repository to the hosts."
        )
    };
    Some(Finding::degraded("version.unmaintained", "cluster", text).remedy(hint))
}

/// Returns the notices about the programs that the hosts have or are about to get, if they are newer than any tested one or get no updates.
pub fn untested_versions(cluster: &Cluster, desired: &Desired, hosts: &Hosts) -> Vec<Finding> {
    let mut versions = Versions::new();
    for program in desired.nodes.values().flat_map(|node| &node.programs) {
        versions.entry((program.component, program.version)).or_default();
    }
    for (node, host) in cluster.nodes.iter().filter_map(|node| Some((node, hosts.get(&node.name)?))) {
        let daemons = platform::packaged(cluster).filter(|daemon| node.runs(daemon.component()));
        let daemons = daemons.filter_map(|daemon| {
            Some((daemon.component(), *host.survey.as_ref().and(host.facts.as_ref())?.packages.get(&daemon)?))
        });
        let others = other_packages(cluster, node).into_iter().filter_map(|(component, package)| {
            let offered = host.offered_server.as_ref().filter(|_| component == ComponentName::Postgresql);
            Some((component, platform::leading_version(offered.or_else(|| host.package_version(&package))?)?))
        });
        for version in daemons.chain(others) {
            versions.entry(version).or_default().insert(&node.name);
        }
    }
    tested::notices(&versions).into_iter().chain(unmaintained_server(cluster, hosts)).collect()
}

/// Returns the packages of a node whose version the inventory cannot choose, with the names that they have on any supported system.
/// Only the newest major version of PostgreSQL can be newer than any tested one.
pub(super) fn other_packages(cluster: &Cluster, node: &Node) -> Vec<(ComponentName, String)> {
    let own = crate::component::all().filter(|one| node.runs(one.name));
    let mut packages: Vec<_> = own.filter_map(|one| Some((one.name, one.package?.name.to_owned()))).collect();
    if node.runs(ComponentName::Postgresql) {
        packages.extend(cluster.repository().map(|_| (ComponentName::Pgbackrest, "pgbackrest".to_owned())));
        let newest = cluster.postgresql.version.filter(|major| *major == tested::POSTGRESQL.newest.major());
        let servers = newest.into_iter().flat_map(platform::server_packages);
        packages.extend(servers.map(|package| (ComponentName::Postgresql, package)));
    }
    packages
}

fn runs(cluster: &Cluster, name: &NodeName, daemon: Daemon) -> bool {
    cluster.node(name).is_some_and(|node| node.runs(daemon.component()))
}

/// Returns the version of a daemon's package on a host that answered, if the package is an unpatched upstream release.
fn upstream_package(host: &HostView, daemon: Daemon) -> Option<Version> {
    let facts = host.facts.as_ref().filter(|_| host.survey.is_some())?;
    facts
        .packages
        .get(&daemon)
        .copied()
        .filter(|_| platform::of(&facts.os).is_ok_and(|one| one.packages_upstream_release(daemon)))
}

/// The versions of the servers that said theirs.
fn servers<'a>(cluster_state: &'a ClusterState, versions: &mut Versions<'a>) {
    for (name, database) in &cluster_state.databases {
        // 170012 is 17.12.
        let number = database.parameters.get("server_version_num").and_then(|row| row.setting.parse::<u32>().ok());
        let Some(number) = number else { continue };
        let Ok(version) = Version::parse(&format!("{}.{}", number / 10_000, number % 10_000)) else { continue };
        versions.entry((ComponentName::Postgresql, version)).or_default().insert(name);
    }
}
