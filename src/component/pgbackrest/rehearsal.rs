//! The systemd units for scheduled restore rehearsals (`backup.rehearse_every`).

use serde::Serialize;

use super::PROGRAM;
use crate::cluster::{Backup, ComponentName, NodeName};
use crate::component::desired::{Activation, DesiredNode, File};
use crate::component::inputs::{NodeInputs, RenderError};
use crate::component::parts;
use crate::component::templates::Templates;

/// The unit that performs a rehearsal if one is due on its node.
pub(super) const SERVICE: &str = "/etc/systemd/system/quorate-rehearsal.service";
/// Its timer.
pub(super) const TIMER: &str = "/etc/systemd/system/quorate-rehearsal.timer";
/// The drop-in with which the backup service starts that timer. A plan starts only one unit for each component.
pub(super) const DROP_IN: &str = "/etc/systemd/system/quorate-backup.service.d/quorate-rehearsal.conf";
const DROP_IN_DIRECTORY: &str = "/etc/systemd/system/quorate-backup.service.d";

#[derive(Serialize)]
struct Context<'a> {
    cluster: &'a str,
    node: &'a NodeName,
    program: &'static str,
    /// The seconds between two rehearsals.
    interval: u32,
    /// The prefix of Patroni's keys.
    etcd_prefix: String,
}

/// Adds the units to a node, if the inventory schedules rehearsals.
pub(super) fn add_units(
    mut desired: DesiredNode,
    node: &NodeInputs,
    backup: &Backup,
    templates: &Templates,
) -> Result<DesiredNode, RenderError> {
    let Some(interval) = backup.rehearse_every.filter(|_| !backup.read_only) else { return Ok(desired) };
    let cluster = node.inputs.cluster;
    let context = Context {
        cluster: cluster.name.as_str(),
        node: &node.node.name,
        program: PROGRAM,
        interval,
        etcd_prefix: format!("/{}/{}/", cluster.patroni.namespace, cluster.name),
    };
    for (path, template) in [
        (SERVICE, "pgbackrest/quorate-rehearsal.service"),
        (TIMER, "pgbackrest/quorate-rehearsal.timer"),
        (DROP_IN, "pgbackrest/rehearsal.conf"),
    ] {
        let text = templates.render(template, &context)?;
        let file = parts::file(ComponentName::Pgbackrest, path, text, None, Activation::None);
        desired.files.push(File { mode: 0o644, ..file });
    }
    desired.directories.push(parts::directory(DROP_IN_DIRECTORY, "root", "root", 0o755));
    Ok(desired)
}
