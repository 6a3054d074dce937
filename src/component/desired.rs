//! What a node shall hold: the vocabulary in which components state it and in which plan and apply read it.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use crate::cluster::{ComponentName, InstallMethod, NodeName, Secrets, Version, sha256};
use crate::message::Phrase;

/// What all nodes shall hold, and the settings that live in the DCS.
#[derive(Debug, Clone, Default)]
pub struct Desired {
    /// By node.
    pub nodes: BTreeMap<NodeName, DesiredNode>,
    /// Patroni's settings in the DCS (`GET /config` shall equal it).
    pub dcs: serde_json::Value,
    /// The lines of `pg_hba.conf`, which each Patroni's file has.
    pub hba: Vec<String>,
    /// The modes of `tls` and `firewall` that the files are rendered for.
    pub access: crate::cluster::AccessModes,
    /// The SQL that creates or repairs each role and database, by [`Object::key`](super::postgresql::Object::key). It holds passwords.
    pub roles: BTreeMap<String, Content>,
    /// The extensions that every database node has, sorted by name.
    pub extensions: Vec<super::postgresql::ManagedExtension>,
}

/// What one node shall hold.
#[derive(Debug, Clone, Default)]
pub struct DesiredNode {
    /// Operating system packages that must be present to run (not those needed only to build).
    pub packages: Vec<String>,
    /// System accounts, in the order in which they can be made.
    pub accounts: Vec<Account>,
    /// Folders, parents first.
    pub directories: Vec<Directory>,
    /// Files.
    pub files: Vec<File>,
    /// Programs that do not come from a package of the operating system.
    pub programs: Vec<Program>,
    /// Services, in the order in which they are started.
    pub services: Vec<Service>,
    /// Units that must never start by themselves: another starter of PostgreSQL can split the brain.
    pub masked: Vec<String>,
    /// Services of the host that read a file from quorate. They are reloaded after a change, but never started or stopped.
    pub reload_only_services: Vec<Service>,
    /// Archives that packages come from, set up before the first package is installed.
    pub repositories: Vec<Repository>,
    /// Whether `SELinux` judges here: what is brought gets the label of its place.
    pub labelled: bool,
    /// Booleans of `SELinux` that must be on.
    pub booleans: Vec<String>,
}

/// A system account without a login.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Account {
    /// User and group name.
    pub name: String,
    /// Home folder.
    pub home: String,
}

/// A folder.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Directory {
    /// Absolute path.
    pub path: String,
    /// User.
    pub owner: String,
    /// Group.
    pub group: String,
    /// Permission bits.
    pub mode: u32,
}

/// A file that quorate owns.
#[derive(Debug, Clone)]
pub struct File {
    /// The system that reads it.
    pub component: ComponentName,
    /// Absolute path.
    pub path: String,
    /// User.
    pub owner: String,
    /// Group.
    pub group: String,
    /// Permission bits.
    pub mode: u32,
    /// The bytes.
    pub content: Content,
    /// How the real daemon judges it before it goes live.
    pub check: Option<Check>,
    /// What makes the running daemon take it over.
    pub activation: Activation,
}

/// A file's bytes; they may hold secrets and are therefore shown only through [`Content::masked`].
#[derive(Clone, PartialEq, Eq)]
pub struct Content {
    text: Arc<str>,
    sha256: Arc<str>,
}

impl Content {
    /// Takes rendered text over. Plans hold copies of it, which cost nothing.
    pub fn new(text: String) -> Self {
        Self { sha256: sha256(text.as_bytes()).into(), text: text.into() }
    }

    /// The bytes as they go to the host.
    pub fn expose(&self) -> &str {
        &self.text
    }

    /// The text for people: every secret replaced.
    pub fn masked(&self, secrets: &Secrets) -> String {
        secrets.redact(&self.text)
    }

    /// The sum that `sha256sum` prints on the host, in lower-case hexadecimal digits.
    pub fn sha256(&self) -> String {
        self.sha256.to_string()
    }

    /// Returns whether the text has a certificate in PEM format. Source code that mentions the marker has none.
    pub fn has_certificate(&self) -> bool {
        const MARKER: &str = "-----BEGIN CERTIFICATE-----";
        // Most of the text is source code without the marker, and a search is much faster than a loop over its lines.
        self.text.contains(MARKER) && self.text.lines().any(|line| line.trim_start().starts_with(MARKER))
    }
}

impl fmt::Debug for Content {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "Content({} bytes)", self.text.len())
    }
}

/// A command that judges a file on its host: 0 means good. `{}` stands for the candidate's path.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Check {
    /// Program and arguments, run without a shell.
    pub argv: Vec<String>,
    /// The user to run it as, if not root.
    pub user: Option<String>,
    /// The candidate must bear the file's own name (systemd judges a unit by it).
    pub keep_name: bool,
}

/// What makes the running daemon take a changed file over.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Activation {
    /// Nothing: it is read when needed.
    None,
    /// A reload of the component's service.
    Reload,
    /// A restart of the component's service.
    Restart,
    /// `systemctl daemon-reload`, then a restart of the service.
    Unit,
}

/// A program that quorate brings itself, under `/opt/quorate/<component>-<version>`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Program {
    /// The system.
    pub component: ComponentName,
    /// Source or release.
    pub method: InstallMethod,
    /// The version.
    pub version: Version,
    /// The host's own program that it runs under, such as `/usr/bin/python3.11`, if it is none by itself.
    pub interpreter: Option<String>,
    /// The folder it is unpacked to.
    pub root: String,
    /// Links to its executables: (absolute link, target below `root`).
    pub links: Vec<(String, String)>,
}

impl Program {
    /// Returns whether this is the build of HAProxy with its Prometheus exporter.
    pub fn has_exporter(&self) -> bool {
        self.root.ends_with(super::parts::WITH_EXPORTER)
    }

    /// Returns whether this is the build of HAProxy with Debian's patches.
    pub fn has_patches(&self) -> bool {
        self.root.contains(super::parts::WITH_PATCHES)
    }
}

/// A file that a component's programs create outside its own directories.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum LeftoverFile {
    /// It goes with the component.
    File(String),
    /// So do the two folders above it, if nothing else is in them.
    WithFolders(String),
}

/// A service that systemd runs.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Service {
    /// The system.
    pub component: ComponentName,
    /// The unit, `.service` included.
    pub unit: String,
    /// The version that is to run, where not each can follow each.
    pub version: Option<Version>,
}

impl Service {
    /// Returns the service of a component, whatever its version.
    pub fn of(component: ComponentName) -> Self {
        Self { component, unit: component.unit(), version: None }
    }
}

/// An archive of packages, and how it is set up.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Repository {
    /// What it is called.
    pub name: Phrase,
    /// The file that shows that it was set up already.
    pub mark: &'static str,
    /// The script; it changes nothing where the host offers the packages anyway.
    pub script: &'static str,
    /// Its arguments: the address of the archive, the package that must be offered, and what its version must contain (or nothing).
    pub args: Vec<String>,
}
