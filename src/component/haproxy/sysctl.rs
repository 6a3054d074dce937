//! `net.ipv4.tcp_retries2` on a proxy without Patroni. HAProxy relies on it to detect dead clients and servers.

use std::collections::BTreeMap;

use crate::cluster::ComponentName;
use crate::component::{Activation, DesiredNode, File, NodeInputs, RenderError, Templates, parts};

/// The file with the kernel setting.
pub const SYSCTL: &str = "/etc/sysctl.d/60-quorate-haproxy.conf";

/// The drop-in that applies the setting when HAProxy starts or reloads.
pub const SYSCTL_DROP_IN: &str = "/etc/systemd/system/haproxy.service.d/quorate-sysctl.conf";

/// Adds both files, unless Patroni sets the value on this node.
pub(super) fn add(node: &NodeInputs, templates: &Templates, desired: &mut DesiredNode) -> Result<(), RenderError> {
    if node.node.runs(ComponentName::Patroni) {
        return Ok(());
    }
    desired.directories.push(parts::directory("/etc/sysctl.d", "root", "root", 0o755));
    for (path, template, activation) in [
        (SYSCTL, "patroni/sysctl.conf", Activation::Reload),
        (SYSCTL_DROP_IN, "haproxy/sysctl-drop-in.conf", Activation::None),
    ] {
        let text = templates.render(template, &BTreeMap::<&str, &str>::new())?;
        desired.files.push(File { mode: 0o644, ..parts::file(ComponentName::Haproxy, path, text, None, activation) });
    }
    Ok(())
}
