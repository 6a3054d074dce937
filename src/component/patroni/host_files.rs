//! Files that keep the operating system's own services from disturbing the cluster: needrestart, unattended-upgrades and udev.

use std::collections::BTreeMap;

use crate::cluster::{ComponentName, Watchdog};
use crate::component::base;
use crate::component::desired::{Activation, Directory, File};
use crate::component::inputs::{NodeInputs, RenderError};
use crate::component::parts::{self, directory};
use crate::component::templates::Templates;

/// Adds the files that apply to a node, and their directories. No service has to load them.
pub(super) fn add(
    node: &NodeInputs,
    templates: &Templates,
    directories: &mut Vec<Directory>,
    files: &mut Vec<File>,
) -> Result<(), RenderError> {
    base::add_update_exclusions(node, ComponentName::Patroni, templates, directories, files)?;
    if node.inputs.cluster.patroni.watchdog != Watchdog::Off {
        let text = templates.render("patroni/watchdog.rules", &BTreeMap::<&str, &str>::new())?;
        let path = "/etc/udev/rules.d/60-quorate-watchdog.rules";
        directories.extend(["/etc/udev", "/etc/udev/rules.d"].map(|parent| directory(parent, "root", "root", 0o755)));
        files.push(File { mode: 0o644, ..parts::file(ComponentName::Patroni, path, text, None, Activation::None) });
    }
    Ok(())
}
