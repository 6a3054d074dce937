//! Reads the files that the command line names: the inventory, its secrets and the templates.

use std::collections::BTreeMap;
use std::path::Path;

use quorate::cluster::{Cluster, NodeName, NodeRole, Secrets};
use quorate::component::{TemplateError, Templates, patroni};
use quorate::inventory::{self, Diagnostics};
use quorate::message::{Message, ToMessage, msg};

use super::context::Context;
use super::failure::Failure;
use super::{output, sudo};

impl Context {
    /// Reads and validates the inventory.
    pub(crate) fn cluster(&self) -> Result<Cluster, Failure> {
        self.cluster_of(&inventory::read_text(&self.inventory)?)
    }

    /// Validates the text of the inventory, and shows its warnings.
    pub(crate) fn cluster_of(&self, text: &str) -> Result<Cluster, Failure> {
        let (cluster, warnings) = inventory::load_for(self.purpose, text, &self.inventory)?;
        self.warn(&warnings);
        self.comparison.file.get_or_init(|| (cluster.clone(), text.to_owned()));
        Ok(cluster)
    }

    /// Reads the secrets of a cluster, for a command that does not need the `certificates` secret.
    pub(crate) fn secrets(cluster: &Cluster) -> Result<Secrets, Failure> {
        Ok(inventory::read_secrets_with_warnings(&mut cluster.clone())?.0)
    }

    /// Reads the secrets of a cluster, and shows the warnings about the secrets file. Turns TLS off for the files of a release
    /// without TLS.
    pub(crate) fn checked_secrets(&self, cluster: &mut Cluster) -> Result<Secrets, Failure> {
        let (secrets, warnings) = inventory::read_secrets_with_warnings(cluster)?;
        self.warn(&warnings);
        Ok(secrets)
    }

    /// Reads the inventory, and the sudo password if the hosts require one.
    pub(crate) fn cluster_to_ask(&self) -> Result<Cluster, Failure> {
        let cluster = self.cluster()?;
        sudo::ready(&cluster)?;
        Ok(cluster)
    }

    /// Returns the node of that name, if the inventory has it.
    pub(crate) fn node(&self, name: &str) -> Result<NodeName, Failure> {
        Self::node_of(&self.cluster()?, name)
    }

    /// Returns the node of that name, if the cluster has it.
    pub(crate) fn node_of(cluster: &Cluster, name: &str) -> Result<NodeName, Failure> {
        let names: Vec<&str> = cluster.nodes.iter().map(|node| node.name.as_str()).collect();
        let found = cluster.nodes.iter().find(|node| node.name.as_str().eq_ignore_ascii_case(name));
        found.map(|node| node.name.clone()).ok_or_else(|| {
            Failure::usage(
                msg!("node `{name}` is not in the inventory"),
                msg!("Specify one of these nodes: {nodes}.", nodes = names.join(", ")),
            )
        })
    }

    /// Returns the node of that name, if the inventory gives it the role.
    pub(crate) fn node_with_role(&self, name: &str, role: NodeRole) -> Result<NodeName, Failure> {
        let cluster = self.cluster()?;
        let node = Self::node_of(&cluster, name)?;
        if cluster.has_role(&node, role) { Ok(node) } else { Err(lacks_role(&cluster, &node, role)) }
    }

    /// Returns the node of that name, if it runs PostgreSQL.
    pub(crate) fn database_node(&self, name: &str) -> Result<NodeName, Failure> {
        self.node_with_role(name, NodeRole::Database)
    }

    /// Returns the directory of the template overrides.
    pub(crate) fn template_directory<'a>(&'a self, cluster: &'a Cluster) -> Option<&'a Path> {
        self.templates.as_deref().or(cluster.templates.as_deref())
    }

    /// Returns the built-in templates with their overrides.
    pub(crate) fn templates(&self, cluster: &Cluster) -> Result<Templates, Failure> {
        let mut overrides = BTreeMap::new();
        if let Some(directory) = self.template_directory(cluster) {
            read_directory(directory, directory, &mut overrides)?;
        }
        for name in Templates::RETIRED.into_iter().filter(|name| overrides.contains_key(*name)) {
            self.warning(msg!(
                "the custom template {name} is ignored, because quorate's built-in backup program replaced it; delete the file"
            ));
        }
        let version = patroni::API_TIMEOUTS_SINCE;
        let selects_older_patroni = cluster.patroni.version.is_some_and(|own| own < version);
        for name in ["patroni/api-guard", "patroni/quorate-api-guard.service"] {
            if overrides.contains_key(name) && !selects_older_patroni {
                self.warning(msg!(
                    "the custom template {name} is ignored with Patroni {version} and later, where `restapi.request_timeout` and `restapi.handshake_timeout` replace the API guard"
                ));
            }
        }
        Templates::with_overrides(&overrides).map_err(|error| Failure {
            detail: error.report().map(Message::verbatim),
            ..Failure::usage(error.headline(), TemplateError::HINT.to_message())
        })
    }

    fn warn(&self, diagnostics: &Diagnostics) {
        if self.warnings.borrow_mut().add(diagnostics) {
            output::print_diagnostics(diagnostics, self.err);
        }
    }
}

/// Returns the error for a node argument that lacks the role that the command needs.
pub(crate) fn lacks_role(cluster: &Cluster, node: &NodeName, role: NodeRole) -> Failure {
    let names: Vec<&str> = cluster.with_role(role).map(|node| node.name.as_str()).collect();
    let hint = if names.is_empty() {
        msg!("No node in the inventory has this role.")
    } else {
        msg!("Specify one of these nodes: {nodes}.", nodes = names.join(", "))
    };
    Failure::usage(msg!("node `{node}` does not have the role `{role}`"), hint)
}

/// Reads all files below `directory` into a map by their path relative to `root`.
fn read_directory(root: &Path, directory: &Path, into: &mut BTreeMap<String, String>) -> Result<(), Failure> {
    let failed = |error: std::io::Error| {
        Failure::usage(
            msg!("could not read the templates in {directory}: {error}", directory = directory.display()),
            msg!(
                "The key `templates` and the option `--templates` must name a directory that contains only text files."
            ),
        )
    };
    for entry in std::fs::read_dir(directory).map_err(failed)? {
        let path = entry.map_err(failed)?.path();
        if path.is_dir() {
            read_directory(root, &path, into)?;
        } else {
            let name = path.strip_prefix(root).unwrap_or(&path).to_string_lossy().into_owned();
            into.insert(name, std::fs::read_to_string(&path).map_err(failed)?);
        }
    }
    Ok(())
}
