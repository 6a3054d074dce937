//! The configuration that a temporary PostgreSQL instance is tested with before a change goes live.

use std::collections::BTreeSet;

use super::{Object, deviation, locales, roles};
use crate::cluster::{Cluster, Node, PRELOAD, elements};
use crate::component::Desired;
use crate::health::{Database, plain};
use crate::protocol::Rehearsal;

/// The parts of a plan that affect the configuration of one node.
pub struct Changes<'a> {
    /// The cluster-wide parameters that get a value.
    pub parameters: BTreeSet<String>,
    /// Whether the node's `patroni.yml` changes.
    pub node_file: bool,
    /// The roles and databases that are created or altered.
    pub roles: &'a BTreeSet<String>,
    /// The extensions that are created in any database.
    pub extensions: BTreeSet<String>,
}

/// Returns the test for a node, or `None` if the plan activates nothing that the user wrote. `server` is the node's running PostgreSQL.
pub fn rehearsal(
    cluster: &Cluster,
    node: &Node,
    desired: &Desired,
    changes: Changes<'_>,
    server: Option<&Database>,
    leader: Option<&Database>,
) -> Option<Rehearsal> {
    let mut rehearsal =
        Rehearsal { changed: changes.parameters, extensions: changes.extensions, ..Rehearsal::default() };
    let postgresql = &cluster.postgresql;
    let mut rules_change = false;
    if changes.node_file {
        let shared = postgresql.parameters.keys().filter(|_| server.is_none());
        rehearsal.changed.extend(node.parameters.keys().chain(shared).map(ToString::to_string));
        if server.is_none() {
            // A new node must be able to run the extensions that exist already.
            let in_use = desired.extensions.iter().filter(|extension| !extension.databases.is_empty());
            rehearsal.extensions.extend(in_use.map(|extension| extension.name.clone()));
            let preloads = desired.extensions.iter().any(|extension| extension.library.is_some());
            rehearsal.changed.extend(preloads.then(|| PRELOAD.to_owned()));
        }
        let differs = |server| deviation::login_lines(&desired.hba, server).is_some();
        rules_change = !postgresql.hba.is_empty() && server.is_none_or(differs);
    }
    let of_roles = postgresql.roles.iter().map(|role| (Object::Role(role.name.as_str()).key(), &role.parameters));
    let of_databases =
        postgresql.databases.iter().map(|one| (Object::Database(one.name.as_str()).key(), &one.parameters));
    let planned = of_roles.chain(of_databases).filter(|(name, _)| changes.roles.contains(name));
    for (name, value) in planned.flat_map(|(_, parameters)| parameters) {
        let (name, value) = (name.as_str(), value.to_string());
        let directory = match name {
            "session_preload_libraries" => Some(""),
            "local_preload_libraries" => Some("$libdir/plugins/"),
            _ => None,
        };
        if let Some((directory, libraries)) = directory.zip(elements(name, &value)) {
            let path = |name: String| if name.contains('/') { name } else { format!("{directory}{name}") };
            rehearsal.session_libraries.extend(libraries.into_iter().map(path));
        }
        rehearsal.session_settings.insert(roles::setting(name, &value));
    }
    rehearsal.locales = locales::to_test(cluster, changes.roles, changes.node_file && server.is_none(), leader);
    if rehearsal.changed.is_empty()
        && rehearsal.locales.is_empty()
        && rehearsal.session_settings.is_empty()
        && rehearsal.extensions.is_empty()
        && !rules_change
    {
        return None;
    }
    let wanted = deviation::wanted(cluster, Some(&node.name), &desired.dcs);
    rehearsal.parameters = wanted.into_iter().map(|(name, value)| (name, plain(&value))).collect();
    rehearsal.hba.clone_from(&desired.hba);
    let scanned = leader.into_iter().flat_map(|leader| leader.contents.scanned.values());
    rehearsal.installed_libraries = scanned.flat_map(|objects| objects.libraries.iter().cloned()).collect();
    Some(rehearsal)
}
