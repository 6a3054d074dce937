//! What files are made from: the inventory, the hosts' facts and the secrets, joined per node with every default filled in.

use std::collections::BTreeMap;

use super::templates::TemplateError;
use super::{DataFolders, parts};
use crate::cluster::{
    AccessModes, Cluster, ComponentName, Daemon, Facts, InstallMethod, Interface, Node, NodeName, PackageSource,
    SecretName, Secrets, Version,
};
use crate::message::{Message, ToMessage, impl_error, msg};
use crate::platform::{self, Platform, UnsupportedOs};

/// Everything that [`super::desired`] reads.
#[derive(Debug, Clone, Copy)]
pub struct Inputs<'a> {
    /// The inventory.
    pub cluster: &'a Cluster,
    /// The facts of every node; [`super::assumed_facts`] where no host is asked.
    pub facts: &'a BTreeMap<NodeName, Facts>,
    /// The values of the secrets.
    pub secrets: &'a Secrets,
}

impl Inputs<'_> {
    /// Returns the modes of `tls` and `firewall` that are in effect.
    pub fn access(&self) -> AccessModes {
        self.cluster.access_modes(self.facts.values().next().map_or(AccessModes::NEW, |facts| facts.access))
    }
}

/// Why the files of a cluster can't be made.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RenderError {
    /// The facts of a node are missing.
    FactsMissing {
        /// The node.
        node: NodeName,
    },
    /// A secret is missing.
    SecretMissing {
        /// Its key in the secrets file.
        key: String,
    },
    /// An operating system that nothing here knows.
    Os {
        /// The node.
        node: NodeName,
        /// Which one, and which are known.
        source: UnsupportedOs,
    },
    /// A version that the operating system's archive does not have.
    NotOffered {
        /// The node.
        node: NodeName,
        /// Names the unavailable choice, the available ones, and the inventory keys to change.
        reason: Message,
    },
    /// A setting that the chosen version does not know.
    TooOld {
        /// The node.
        node: NodeName,
        /// The setting, the version that it requires, and which keys of the inventory to change.
        reason: Message,
    },
    /// A certificate.
    Certificate(String),
    /// A template.
    Template(TemplateError),
}

impl ToMessage for RenderError {
    fn to_message(&self) -> Message {
        match self {
            Self::FactsMissing { node } => msg!("cannot render the files of {node}: its host has not been queried"),
            Self::SecretMissing { key } => msg!(
                "the secret `{key}` is missing; add it to the secrets file (`quorate init` creates a new secrets file)"
            ),
            Self::Os { node, source } => msg!("node {node}: {reason}", reason = source),
            Self::NotOffered { node, reason } | Self::TooOld { node, reason } => msg!("node {node}: {reason}"),
            Self::Certificate(error) => msg!("could not generate the cluster's certificates: {error}"),
            Self::Template(error) => error.to_message(),
        }
    }
}

impl_error!(RenderError);

impl From<TemplateError> for RenderError {
    fn from(error: TemplateError) -> Self {
        Self::Template(error)
    }
}

/// One node, every default filled in.
#[derive(Debug, Clone)]
pub struct NodeInputs<'a> {
    /// The whole.
    pub inputs: Inputs<'a>,
    /// The inventory's node.
    pub node: &'a Node,
    /// Its place in the inventory, from 0.
    pub index: usize,
    /// Its host's facts.
    pub facts: &'a Facts,
    /// Its operating system.
    pub platform: &'static dyn Platform,
    /// The version of each program that runs in the cluster.
    versions: BTreeMap<Daemon, Version>,
    /// PostgreSQL's major version in the cluster. Only a database node is sure to have packages for it.
    pub postgresql: u16,
    /// The interface that carries the VIP.
    pub interface: &'a Interface,
    /// The VIP's prefix length.
    pub prefix: u8,
}

impl<'a> Inputs<'a> {
    /// All nodes, in the order of the inventory.
    ///
    /// # Errors
    /// [`RenderError`]: missing facts, an unknown operating system, a version that can't be had or that lacks a setting.
    pub fn nodes(self) -> Result<Vec<NodeInputs<'a>>, RenderError> {
        self.cluster.nodes.iter().enumerate().map(|(index, node)| self.resolve(index, node)).collect()
    }

    /// Returns the nodes that run a component, in the order of the inventory.
    ///
    /// # Errors
    /// As [`Inputs::nodes`].
    pub fn running(self, component: ComponentName) -> Result<Vec<NodeInputs<'a>>, RenderError> {
        let nodes = self.cluster.nodes.iter().enumerate().filter(|(_, node)| node.runs(component));
        nodes.map(|(index, node)| self.resolve(index, node)).collect()
    }

    /// One node.
    ///
    /// # Errors
    /// As [`Inputs::nodes`]; a node that is not in the inventory has no facts either.
    pub fn node(self, name: &NodeName) -> Result<NodeInputs<'a>, RenderError> {
        let mut nodes = self.cluster.nodes.iter().enumerate();
        let found = nodes.find(|(_, node)| node.name == *name);
        let (index, node) = found.ok_or_else(|| RenderError::FactsMissing { node: name.clone() })?;
        self.resolve(index, node)
    }

    /// The value of a secret.
    pub(super) fn secret(self, name: &SecretName) -> Result<&'a str, RenderError> {
        let secret = self.secrets.get(name).ok_or_else(|| RenderError::SecretMissing { key: name.key() })?;
        Ok(secret.expose())
    }

    fn resolve(self, index: usize, node: &'a Node) -> Result<NodeInputs<'a>, RenderError> {
        let facts = self.facts.get(&node.name).ok_or_else(|| RenderError::FactsMissing { node: node.name.clone() })?;
        let platform =
            platform::of_host(facts).map_err(|source| RenderError::Os { node: node.name.clone(), source })?;
        let postgresql = self.postgresql_version(node, facts, platform);
        let mut versions = BTreeMap::new();
        for daemon in Daemon::ALL {
            // What can't be had is told in the order in which a cluster is built.
            if daemon.component() > ComponentName::Postgresql {
                postgresql.clone()?;
            }
            if node.runs(daemon.component()) {
                versions.insert(daemon, self.version(node, facts, platform, daemon)?);
            } else if let Some(version) = self.version_on_first_node(daemon) {
                versions.insert(daemon, version);
            }
        }
        let network = self.cluster.client_network(node);
        let interface = network.interface.unwrap_or(&facts.interface);
        let prefix = network.prefix.unwrap_or(facts.prefix);
        let postgresql = postgresql?;
        Ok(NodeInputs { inputs: self, node, index, facts, platform, versions, postgresql, interface, prefix })
    }

    /// Returns the version of a program on the first node that runs it. If it has none, rendering that node reports the error.
    fn version_on_first_node(self, daemon: Daemon) -> Option<Version> {
        self.cluster.running(daemon.component()).find_map(|node| {
            let facts = self.facts.get(&node.name)?;
            self.version(node, facts, platform::of(&facts.os).ok()?, daemon).ok()
        })
    }

    /// Returns the package versions of a program that the nodes with its role have reported.
    fn package_versions(self, daemon: Daemon) -> impl Iterator<Item = &'a Version> {
        let nodes = self.cluster.running(daemon.component());
        nodes.filter_map(move |node| self.facts.get(&node.name)?.packages.get(&daemon))
    }

    /// The version of a program: that of the host's package, the one that the inventory asks for, or the one that is proven on that system.
    fn version(
        self,
        node: &Node,
        facts: &Facts,
        platform: &dyn Platform,
        daemon: Daemon,
    ) -> Result<Version, RenderError> {
        let (method, asked) = self.cluster.asked(daemon);
        if method == Some(InstallMethod::Package) {
            // A node whose version is unknown is most likely to get the one that the other nodes have.
            let of_others = || self.package_versions(daemon).min();
            let known = facts.packages.get(&daemon).or_else(of_others);
            // The preflight check `package.version` reports one that is too old.
            if let Some(version) = known.filter(|version| **version >= platform::oldest_package(daemon)) {
                return Ok(*version);
            }
        }
        let default = match method.unwrap_or_default() {
            InstallMethod::Release if daemon == Daemon::Etcd => Some(platform::ETCD_RELEASE),
            InstallMethod::Source | InstallMethod::Release => Some(platform.proven_version(daemon)),
            InstallMethod::Package => platform.packaged_version(daemon),
        };
        let default = default.ok_or_else(|| RenderError::NotOffered {
            node: node.name.clone(),
            reason: msg!("the package repositories of {os} have no {program} package, or only one that is too old; set `{daemon}.install: source`", os = facts.os, program = daemon.component().title()),
        })?;
        Ok(asked.unwrap_or(default))
    }

    /// Returns PostgreSQL's major version, which all nodes share. By default, a cluster with data keeps its version, and a new one gets
    /// that of the first database node's system.
    fn postgresql_version(self, node: &Node, facts: &Facts, platform: &dyn Platform) -> Result<u16, RenderError> {
        let source = self.cluster.postgresql.packages;
        let offered = platform.postgresql_versions(source);
        let first = self.cluster.database_nodes().next().and_then(|first| self.facts.get(&first.name));
        let default = match first.and_then(|first| platform::of(&first.os).ok()) {
            Some(first) => first.postgresql_versions(source).first(),
            None => offered.first(),
        };
        let hosts = || self.cluster.database_nodes().filter_map(|node| self.facts.get(&node.name));
        // A host that was skipped in a major upgrade still has the old version.
        let installed = hosts().filter_map(|facts| facts.postgresql.of_cluster).max();
        let kept = hosts().filter_map(|facts| facts.postgresql.of_kept_data).max();
        let version = self.cluster.postgresql.version.or(installed).or(kept).or(default.copied()).unwrap_or_default();
        if offered.contains(&version)
            || facts.postgresql.majors.contains(&version)
            || !node.runs(ComponentName::Postgresql)
        {
            return Ok(version);
        }
        let list = offered.iter().map(u16::to_string).collect::<Vec<_>>().join(", ");
        let os = &facts.os;
        let reason = match source {
            PackageSource::Distribution => msg!(
                "PostgreSQL {version} is not available for {os}: the distribution provides {list}; change `postgresql.version`, or set `postgresql.packages: pgdg`"
            ),
            PackageSource::Pgdg => msg!(
                "PostgreSQL {version} is not available for {os}: the PGDG package repository provides {list}; change `postgresql.version`"
            ),
        };
        Err(RenderError::NotOffered { node: node.name.clone(), reason })
    }
}

impl NodeInputs<'_> {
    /// How a program is installed: as the inventory says, or else from source.
    pub fn method(&self, daemon: Daemon) -> InstallMethod {
        self.inputs.cluster.asked(daemon).0.unwrap_or_default()
    }

    /// The version of a program on this node. If the node does not run it, the version on the first node that does.
    pub fn version(&self, daemon: Daemon) -> Version {
        self.versions.get(&daemon).copied().unwrap_or_else(|| self.platform.proven_version(daemon))
    }

    /// The versions of a program on the nodes that run it. Packages can differ between hosts, and a feature of the whole cluster needs all of them.
    pub fn versions_in_cluster(&self, daemon: Daemon) -> impl Iterator<Item = Version> {
        let is_packaged = self.method(daemon) == InstallMethod::Package;
        self.inputs.package_versions(daemon).filter(move |_| is_packaged).copied().chain([self.version(daemon)])
    }

    /// The data folder of PostgreSQL.
    pub fn postgresql_data_dir(&self) -> String {
        match &self.inputs.cluster.postgresql.data_dir {
            Some(path) => path.to_string_lossy().into_owned(),
            None => self.platform.postgresql_data_dir(self.postgresql, self.inputs.cluster.name.as_str()),
        }
    }

    /// The data directories of the node's roles.
    pub fn data_folders(&self) -> DataFolders {
        let components = super::all().filter(|component| self.node.runs(component.name));
        components.filter_map(|component| Some((component.name, (component.data?.path)(self)))).collect()
    }

    /// The folder of PostgreSQL's programs.
    pub fn postgresql_bin_dir(&self) -> String {
        self.platform.postgresql_bin_dir(self.postgresql)
    }

    /// The Python that Patroni runs under: it has a PostgreSQL driver, so the probe runs under it too.
    pub fn patroni_python(&self) -> String {
        match self.method(Daemon::Patroni) {
            InstallMethod::Source | InstallMethod::Release => {
                format!("{}/bin/python3", parts::program_root(ComponentName::Patroni, self.version(Daemon::Patroni)))
            }
            InstallMethod::Package => self.platform.packaged_python().to_owned(),
        }
    }

    /// Returns the operating system's Python that quorate installs on this node.
    pub fn system_python(&self) -> &'static str {
        if self.node.runs(ComponentName::Patroni) && self.method(Daemon::Patroni) == InstallMethod::Package {
            self.platform.packaged_python()
        } else {
            self.platform.python()
        }
    }

    /// The program that judges a daemon's files before they go live: that of the version wanted, though the link may still
    /// lead to the one that runs.
    pub fn judge(&self, daemon: Daemon) -> String {
        match self.method(daemon) {
            InstallMethod::Source | InstallMethod::Release => {
                let root = parts::daemon_root(self, daemon);
                format!("{root}/{}/{daemon}", daemon.folder())
            }
            InstallMethod::Package => self.program(daemon),
        }
    }

    /// Where a daemon's program is found: our own link, or the place of the family's package.
    pub fn program(&self, daemon: Daemon) -> String {
        match self.method(daemon) {
            InstallMethod::Source | InstallMethod::Release => format!("/usr/local/{}/{daemon}", daemon.folder()),
            InstallMethod::Package => self.platform.packaged_program(daemon).to_owned(),
        }
    }
}
