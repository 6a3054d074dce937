//! The extensions that quorate manages: their packages, their parameters, and the SQL that creates and updates them.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;

use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::sql::identifier;
use crate::cluster::{CRON, CRON_DATABASE, Cluster, ComponentName, Extension, PRELOAD, Postgresql};
use crate::component::desired::Repository;
use crate::component::inputs::{Inputs, NodeInputs, RenderError};
use crate::health::{Database, plain};
use crate::message::{Message, ToMessage, msg};
use crate::platform::LibraryUser;

/// By default, `pg_cron` logs in over TCP without a password, which `pg_hba.conf` rejects. Background workers need no login.
const CRON_WORKERS: &str = "cron.use_background_workers";

/// The settings of a session that changes an extension. As startup options, they override the settings of the database, and no
/// statement precedes `ALTER EXTENSION`, which some extensions require. The lock timeout limits how long clients queue behind it.
const SESSION: &str = "-c search_path=public -c role=none -c default_transaction_read_only=off -c statement_timeout=0 \
    -c lock_timeout=5s -c client_min_messages=warning";

/// An extension that every database node has. Generations store it, so its fields must keep their names.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct ManagedExtension {
    /// Its name.
    pub name: String,
    /// Its packages.
    pub packages: Vec<String>,
    /// The library that is preloaded for it.
    pub library: Option<String>,
    /// The databases that list it.
    pub databases: BTreeSet<String>,
    /// Whether the inventory no longer has it, and it remains only because a database may still use it.
    pub is_retained: bool,
}

/// One extension in one database.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct ExtensionUse {
    /// The database.
    pub database: String,
    /// The extension.
    pub extension: String,
}

impl ExtensionUse {
    /// Returns the extensions of all databases in the inventory.
    pub fn all(cluster: &Cluster) -> BTreeSet<Self> {
        let mut all = BTreeSet::new();
        for database in &cluster.postgresql.databases {
            let of = |name: &String| Self { database: database.name.to_string(), extension: name.clone() };
            all.extend(database.extensions.iter().map(of));
        }
        all
    }

    /// Returns whether the leader has it, or `None` if the database was not scanned.
    pub fn exists(&self, leader: &Database) -> Option<bool> {
        match leader.contents.scanned.get(&self.database) {
            Some(objects) => Some(objects.extensions.contains_key(&self.extension)),
            None => (!leader.databases.contains_key(&self.database)).then_some(false),
        }
    }

    /// Returns whether the leader's package has a newer version than the database.
    pub fn is_outdated(&self, leader: &Database) -> bool {
        let objects = leader.contents.scanned.get(&self.database);
        let installed = objects.and_then(|objects| objects.extensions.get(&self.extension));
        let offered = leader.available.as_ref().and_then(|files| files.extensions.get(&self.extension)?.as_ref());
        installed.zip(offered).is_some_and(|(installed, offered)| super::extensions::is_older(installed, offered))
    }

    /// Returns the psql script that creates it, with the extensions that it requires. An existing extension is not changed.
    pub fn create_sql(&self, cluster: &Cluster) -> String {
        let create = format!("CREATE EXTENSION IF NOT EXISTS {} CASCADE;\n", identifier(&self.extension));
        connect(&self.database) + &super::grants::leaving_out_new_objects(cluster, &self.database, &create)
    }

    /// Returns the psql script that updates it to the version of the installed package.
    pub fn update_sql(&self) -> String {
        format!("{}ALTER EXTENSION {} UPDATE;\n", connect(&self.database), identifier(&self.extension))
    }
}

/// Returns the psql command that connects to a database. The URI is percent-encoded, so that no name needs quoting.
pub(super) fn connect(database: &str) -> String {
    let encoded = |text: &str| {
        text.bytes().fold(String::new(), |mut all, byte| {
            let _ = write!(all, "%{byte:02x}");
            all
        })
    };
    format!("\\connect -reuse-previous=on postgresql:///{}?options={}\n", encoded(database), encoded(SESSION))
}

impl ToMessage for ExtensionUse {
    fn to_message(&self) -> Message {
        msg!("extension {extension} in database {database}", extension = self.extension, database = self.database)
    }
}

/// Returns the extensions of the inventory, sorted by name. All database nodes have the same operating system release.
///
/// # Errors
/// [`RenderError`] as for [`Inputs::nodes`].
pub fn managed_extensions(inputs: Inputs) -> Result<Vec<ManagedExtension>, RenderError> {
    Ok(inputs.running(ComponentName::Postgresql)?.first().map_or_default(of_node))
}

/// Returns the extensions of the inventory, with the packages for a node.
pub(super) fn of_node(node: &NodeInputs<'_>) -> Vec<ManagedExtension> {
    let postgresql = &node.inputs.cluster.postgresql;
    let managed = |Extension { name, package, library }| {
        let usual = || node.platform.extension_packages(Extension::provider(&name), node.postgresql);
        let packages = package.map_or_else(usual, |package| vec![package]);
        let databases = postgresql.databases_with(&name).map(str::to_owned).collect();
        ManagedExtension { name, packages, library, databases, is_retained: false }
    };
    postgresql.all_extensions().into_iter().map(managed).collect()
}

/// Returns the additional package repository that the extensions need. On RHEL, `postgis` needs EPEL, as the backups do.
pub(super) fn repository(node: &NodeInputs<'_>, extensions: &[ManagedExtension]) -> Option<Repository> {
    let has_postgis = extensions.iter().any(|one| Extension::provider(&one.name) == "postgis");
    let (archive, package) = node.platform.library_archive(LibraryUser::Postgis).filter(|_| has_postgis)?;
    let args = vec![archive.base.to_owned(), package.to_owned()];
    Some(Repository { name: archive.name, mark: archive.mark, script: archive.script, args })
}

/// Returns the parameters that the inventory's extensions need. They replace the inventory's own values.
pub(super) fn parameters(postgresql: &Postgresql) -> BTreeMap<String, Value> {
    let extensions = postgresql.all_extensions();
    let libraries = extensions.iter().filter_map(|extension| extension.library.as_deref());
    let mut parameters: BTreeMap<String, Value> = preload(postgresql, libraries).into_iter().collect();
    if let Some(database) = postgresql.databases_with(CRON).next() {
        parameters.insert(CRON_DATABASE.to_owned(), database.into());
    }
    let is_set = postgresql.parameters.keys().any(|name| name.as_str() == CRON_WORKERS);
    if !is_set && extensions.iter().any(|extension| extension.name == CRON) {
        parameters.insert(CRON_WORKERS.to_owned(), "on".into());
    }
    parameters
}

/// Returns `shared_preload_libraries` with these libraries after the inventory's own, or `None` if there is no library to add.
fn preload<'a>(postgresql: &Postgresql, libraries: impl Iterator<Item = &'a str>) -> Option<(String, Value)> {
    let mut libraries = libraries.peekable();
    libraries.peek()?;
    let own = postgresql.parameters.iter().find(|(name, _)| name.as_str() == PRELOAD);
    let mut list = own.map_or_default(|(_, value)| value.to_string().trim().to_owned());
    for library in libraries {
        if !Extension::is_preloaded(library, &list) {
            let separator = if list.is_empty() { "" } else { "," };
            list.extend([separator, library]);
        }
    }
    Some((PRELOAD.to_owned(), list.into()))
}

/// Returns the extensions that have left the inventory and that a database may still use. `applied` are those of the last generation.
pub fn retained_extensions(
    wanted: &[ManagedExtension],
    applied: &[ManagedExtension],
    leader: Option<&Database>,
) -> Vec<ManagedExtension> {
    let may_be_used = |name: &String| {
        let Some(Database { contents, available, .. }) = leader else { return true };
        let is_complete = contents.total > 0 && contents.scanned.len() >= contents.total;
        // A module without a control file, such as `auto_explain`, cannot be in any database.
        let is_extension = available.as_ref().is_none_or(|files| files.extensions.contains_key(name));
        contents.scanned.values().any(|objects| objects.extensions.contains_key(name)) || (!is_complete && is_extension)
    };
    let removed = applied.iter().filter(|old| wanted.iter().all(|one| one.name != old.name));
    let retained = removed.filter(|old| (old.library.is_some() || !old.packages.is_empty()) && may_be_used(&old.name));
    retained.map(|old| ManagedExtension { databases: BTreeSet::new(), is_retained: true, ..old.clone() }).collect()
}

/// Adds the parameters of retained extensions to the dynamic configuration `dcs`. `applied` is that of the last generation.
pub fn retain_parameters(cluster: &Cluster, extensions: &[ManagedExtension], dcs: &mut Value, applied: &Value) {
    const PLACE: &str = "/postgresql/parameters";
    let Some(parameters) = dcs.pointer_mut(PLACE).and_then(Value::as_object_mut) else { return };
    let libraries = extensions.iter().filter_map(|extension| extension.library.as_deref());
    parameters.extend(preload(&cluster.postgresql, libraries));
    // The jobs are in the database that had the extension, even if no database lists it any more.
    if extensions.iter().any(|extension| extension.name == CRON) {
        for name in [CRON_DATABASE, CRON_WORKERS] {
            if let Some(value) = applied.pointer(PLACE).and_then(|all| all.get(name)) {
                parameters.entry(name).or_insert_with(|| plain(value).into());
            }
        }
    }
}
