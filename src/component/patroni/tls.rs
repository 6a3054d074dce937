//! The certificates in Patroni's folder: its own, and those of the PostgreSQL that it runs.

use crate::cluster::{ComponentName, SERVER_CERTIFICATE, Tls};
use crate::component::certificates::{self, Purpose};
use crate::component::desired::{Activation, Directory, File};
use crate::component::inputs::{NodeInputs, RenderError};
use crate::component::{parts, postgresql};

/// Adds them to what a node shall hold.
pub(super) fn add(
    node: &NodeInputs,
    directories: &mut Vec<Directory>,
    files: &mut Vec<File>,
) -> Result<(), RenderError> {
    let (cluster, secrets) = (node.inputs.cluster, node.inputs.secrets);
    // While the REST API turns away from TLS, it still shows one.
    if cluster.tls == Tls::Off && !cluster.transition.api_keeps_scheme {
        return Ok(());
    }
    directories.push(parts::directory("/etc/patroni/tls", "root", "postgres", 0o750));
    let file = |path: &str, text| File {
        owner: "postgres".to_owned(),
        group: "postgres".to_owned(),
        ..parts::file(ComponentName::Patroni, path, text, None, Activation::Reload)
    };
    files.push(file(postgresql::OWN_AUTHORITY, certificates::authority(cluster, secrets)?));
    for purpose in [Purpose::EtcdClient, Purpose::Postgresql] {
        files.push(file(purpose.path(), certificates::of_node(node, purpose)?));
    }
    if let Some(chain) = &cluster.server_certificate {
        files.push(file(SERVER_CERTIFICATE, certificates::with_key(chain, secrets)?));
    }
    Ok(())
}
