//! The files that a node has only with `postgresql.wal_dir` or `postgresql.tablespaces`.

use serde::Serialize;

use crate::cluster::{Cluster, ComponentName};
use crate::component::desired::{Activation, File};
use crate::component::inputs::{NodeInputs, RenderError};
use crate::component::parts;
use crate::component::templates::{TemplateError, Templates};

/// The script that checks the mounts and keeps `pg_wal` in the WAL directory.
pub(super) const SCRIPT: &str = "/etc/patroni/storage";
/// The drop-in that makes Patroni wait for the mounts, and runs that script.
pub const STORAGE_DROP_IN: &str = "/etc/systemd/system/patroni.service.d/quorate-storage.conf";

#[derive(Serialize)]
struct Context {
    data_dir: String,
    bin_dir: String,
    major: u16,
    wal_dir: Option<String>,
    locations: Vec<String>,
}

/// Renders the files for a node. They take effect at the next start of Patroni, so nothing restarts.
pub(super) fn files(node: &NodeInputs, templates: &Templates) -> Result<Vec<File>, RenderError> {
    let postgresql = &node.inputs.cluster.postgresql;
    if postgresql.storage_directories().is_empty() {
        return Ok(Vec::new());
    }
    let context = Context {
        data_dir: node.postgresql_data_dir(),
        bin_dir: node.postgresql_bin_dir(),
        major: node.postgresql,
        wal_dir: postgresql.wal_directory(),
        locations: postgresql.tablespace_locations(),
    };
    let render = |(path, template, mode): (&str, &str, u32)| {
        let text = templates.render(template, &context)?;
        Ok(File { mode, ..parts::file(ComponentName::Patroni, path, text, None, Activation::None) })
    };
    [(SCRIPT, "patroni/storage", 0o755), (STORAGE_DROP_IN, "patroni/storage.conf", 0o644)]
        .into_iter()
        .map(render)
        .collect()
}

/// Fails if a custom template would create a data directory without the WAL directory.
pub(super) fn require_wal_dir(cluster: &Cluster, name: &'static str, rendered: &str) -> Result<(), TemplateError> {
    match cluster.postgresql.wal_directory() {
        Some(directory) if !rendered.contains(&directory) => {
            Err(TemplateError::Ignores { name, key: "postgresql.wal_dir", variable: "wal_dir" })
        }
        _ => Ok(()),
    }
}
