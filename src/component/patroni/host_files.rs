//! Files that keep the operating system's own services from disturbing the cluster: needrestart, unattended-upgrades and udev.

use std::collections::BTreeMap;

use crate::cluster::{ComponentName, Daemon, InstallMethod, OsFamily, Watchdog};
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
    let no_variables = BTreeMap::<&str, &str>::new();
    let mut push = |parents: &[&str], path: &str, text: String| {
        directories.extend(parents.iter().map(|parent| directory(parent, "root", "root", 0o755)));
        files.push(File { mode: 0o644, ..parts::file(ComponentName::Patroni, path, text, None, Activation::None) });
    };
    // The files are written even if the program that reads them is not installed, because it may be installed later.
    if node.facts.os.family == OsFamily::Debian {
        let text = templates.render("patroni/needrestart.conf", &no_variables)?;
        push(&["/etc/needrestart", "/etc/needrestart/conf.d"], "/etc/needrestart/conf.d/quorate.conf", text);
        let packages = daemon_packages(node);
        if !packages.is_empty() {
            let text =
                templates.render("patroni/unattended-upgrades.conf", &BTreeMap::from([("packages", packages)]))?;
            push(&[], "/etc/apt/apt.conf.d/60quorate", text);
        }
    }
    if node.inputs.cluster.patroni.watchdog != Watchdog::Off {
        let text = templates.render("patroni/watchdog.rules", &no_variables)?;
        push(&["/etc/udev", "/etc/udev/rules.d"], "/etc/udev/rules.d/60-quorate-watchdog.rules", text);
    }
    Ok(())
}

/// Returns the packages of the daemons that have `install: package`. Upgrading one of them restarts the daemon.
fn daemon_packages(node: &NodeInputs) -> Vec<&'static str> {
    let packaged = Daemon::ALL.iter().copied().filter(|daemon| node.method(*daemon) == InstallMethod::Package);
    packaged.flat_map(|daemon| node.platform.daemon_packages(daemon)).copied().collect()
}
