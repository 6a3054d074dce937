//! What a node needs beside the components of its roles: the node program, Python, and protection from automatic updates.

use std::collections::BTreeMap;

use super::desired::{Activation, DesiredNode, Directory, File};
use super::inputs::{NodeInputs, RenderError};
use super::templates::Templates;
use super::{node_program, parts};
use crate::cluster::{ComponentName, Daemon, InstallMethod, NodeRole, OsFamily};

/// Returns these items. On a database node, Python and the exclusions from updates are part of Patroni and PostgreSQL.
pub(super) fn desired(node: &NodeInputs, templates: &Templates) -> Result<DesiredNode, RenderError> {
    let mut desired = DesiredNode::default();
    if node.node.has_role(NodeRole::Database) {
        node_program::add(ComponentName::Patroni, &mut desired);
        return Ok(desired);
    }
    desired.packages = node.platform.python_packages().iter().map(|name| (*name).to_owned()).collect();
    // Every file is activated with a service, and a node without a database runs at least one of these two.
    let owner = if node.node.has_role(NodeRole::Voter) { ComponentName::Etcd } else { ComponentName::Haproxy };
    node_program::add(owner, &mut desired);
    add_update_exclusions(node, owner, templates, &mut desired.directories, &mut desired.files)?;
    // On RHEL, the etcd package is in PostgreSQL's package repository.
    if packaged_daemons(node).any(|daemon| node.platform.packages_upstream_release(daemon)) {
        desired.repositories = super::of(ComponentName::Postgresql).render.desired(node, templates)?.repositories;
    }
    Ok(desired)
}

/// Adds the files that prevent needrestart and unattended-upgrades from restarting the node's services.
///
/// The files are written even if these programs are not installed, because they may be installed later.
pub(super) fn add_update_exclusions(
    node: &NodeInputs,
    owner: ComponentName,
    templates: &Templates,
    directories: &mut Vec<Directory>,
    files: &mut Vec<File>,
) -> Result<(), RenderError> {
    if node.facts.os.family != OsFamily::Debian {
        return Ok(());
    }
    let file = |path, text| File { mode: 0o644, ..parts::file(owner, path, text, None, Activation::None) };
    let parents = ["/etc/needrestart", "/etc/needrestart/conf.d"];
    directories.extend(parents.map(|path| parts::directory(path, "root", "root", 0o755)));
    let text = templates.render("patroni/needrestart.conf", &BTreeMap::<&str, &str>::new())?;
    files.push(file("/etc/needrestart/conf.d/quorate.conf", text));
    let packages: Vec<&str> =
        packaged_daemons(node).flat_map(|daemon| node.platform.daemon_packages(daemon)).copied().collect();
    if !packages.is_empty() {
        let text = templates.render("patroni/unattended-upgrades.conf", &BTreeMap::from([("packages", packages)]))?;
        files.push(file("/etc/apt/apt.conf.d/60quorate", text));
    }
    Ok(())
}

/// Returns the daemons of the node that have `install: package`.
fn packaged_daemons(node: &NodeInputs) -> impl Iterator<Item = Daemon> {
    let is_packaged = |daemon: &Daemon| node.method(*daemon) == InstallMethod::Package;
    Daemon::ALL.into_iter().filter(|daemon| node.node.runs(daemon.component())).filter(is_packaged)
}
