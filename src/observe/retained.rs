//! Keeps the library and the packages of an extension that has left the inventory, for as long as a database uses it.
//!
//! quorate never drops an extension. Without its library, its objects would fail, and a new node could not start PostgreSQL.

use crate::cluster::{Cluster, ComponentName};
use crate::component::{Desired, postgresql};
use crate::health::ClusterState;
use crate::plan::{self, Hosts};

/// Adds those extensions to the target state.
pub(super) fn extensions(cluster: &Cluster, hosts: &Hosts, state: &ClusterState, desired: &mut Desired) {
    let Some(applied) = plan::applied(hosts).filter(|applied| !applied.extensions.is_empty()) else { return };
    let leader = state.leader.as_ref().and_then(|leader| state.databases.get(leader));
    let retained = postgresql::retained_extensions(&desired.extensions, &applied.extensions, leader);
    // The hosts were not queried for these packages. A node that has data received them earlier.
    for (name, node) in &mut desired.nodes {
        if hosts.get(name).and_then(|host| host.has_data(ComponentName::Postgresql)) != Some(false) {
            continue;
        }
        for package in retained.iter().flat_map(|extension| &extension.packages) {
            if !node.packages.contains(package) {
                node.packages.push(package.clone());
            }
        }
    }
    desired.extensions.extend(retained);
    desired.extensions.sort_by(|one, other| one.name.cmp(&other.name));
    postgresql::retain_parameters(cluster, &desired.extensions, &mut desired.dcs, &applied.settings);
}
