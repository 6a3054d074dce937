//! Checks that every node has the libraries and extensions that the databases use. Replication copies the catalog, but not these files.

use std::collections::{BTreeMap, BTreeSet};

use crate::cluster::{Cluster, Extension, NodeName, elements};
use crate::health::{Available, Database, Finding};
use crate::message::{Message, Phrase, ToMessage, msg, phrase};

pub(super) const ID: &str = "postgresql.extensions";
/// The query that runs in each database.
pub(super) const QUERY: &str = include_str!("contents.sql");
/// The remedy for a missing file.
pub const INSTALL: Phrase = phrase!(
    "Install the package that provides the extension or library on that node, in the same version as on the other nodes."
);

/// The libraries that PostgreSQL loads on demand, without an entry that the query of a database would list.
const OWN_LIBRARIES: [&str; 4] = ["dict_snowball", "libpqwalreceiver", "pgoutput", "plpgsql"];

/// Describes each extension and library that the leader's data needs and `node` lacks, by its name.
fn missing(name: &NodeName, node: &Database, leader: &Database) -> BTreeMap<String, Message> {
    let Some(available) = &node.available else { return BTreeMap::new() };
    let mut found: BTreeMap<&str, Message> = BTreeMap::new();
    for (database, objects) in &leader.contents.scanned {
        for (extension, version) in &objects.extensions {
            // An extension without a control file, such as one of pg_tle, is stored in the database.
            let has_files = leader.available.as_ref().is_some_and(|own| own.extensions.contains_key(extension));
            let text = match available.extensions.get(extension) {
                None if has_files => msg!("{name} lacks the extension {extension}, which database {database} uses"),
                Some(Some(offered)) if is_older(offered, version) => {
                    msg!(
                        "{name} has version {offered} of the extension {extension}, but database {database} uses {version}"
                    )
                }
                _ => continue,
            };
            found.entry(extension).or_insert(text);
        }
        for library in objects.libraries.iter().filter_map(|library| lacked(available, library)) {
            let text = || msg!("{name} lacks the library {library}, which database {database} uses");
            found.entry(library).or_insert_with(text);
        }
    }
    let is_on_leader = |library: &&str| leader.available.as_ref().is_some_and(|own| lacked(own, library).is_none());
    for library in OWN_LIBRARIES.into_iter().filter(is_on_leader).filter_map(|library| lacked(available, library)) {
        found.entry(library).or_insert_with(|| msg!("{name} lacks the library {library}, which is part of PostgreSQL"));
    }
    let preloaded = preloaded(node, leader);
    for (library, parameter) in preloaded.iter().filter_map(|(library, by)| Some((lacked(available, library)?, by))) {
        found.entry(library).or_insert_with(|| msg!("{name} lacks the library {library}, which {parameter} loads"));
    }
    for (slot, state) in &leader.replication.slots {
        if let Some(library) = state.plugin.as_ref().and_then(|plugin| lacked(available, plugin)) {
            found
                .entry(library)
                .or_insert_with(|| msg!("{name} lacks the library {library}, which the replication slot {slot} uses"));
        }
    }
    found.into_iter().map(|(file, text)| (file.to_owned(), text)).collect()
}

/// Describes each extension and library that works on the leader and would not work after the promotion of `node`.
pub fn lost_by_promotion(name: &NodeName, node: &Database, leader: &Database) -> Vec<Message> {
    let already = missing(name, leader, leader);
    missing(name, node, leader)
        .into_iter()
        .filter(|(file, _)| !already.contains_key(file))
        .map(|(_, text)| text)
        .collect()
}

/// Describes a library that `node` could not preload with the `ALTER SYSTEM` settings that a copy of the leader brings.
pub fn lost_by_copy(name: &NodeName, node: &Database, leader: &Database) -> Option<Message> {
    let (available, parameter) = (node.available.as_ref()?, "shared_preload_libraries");
    let libraries = elements("session_preload_libraries", leader.system.get(parameter)?)?;
    let library = libraries.iter().find_map(|library| lacked(available, library))?;
    Some(msg!("{name} lacks the library {library}, which {parameter} loads"))
}

/// As [`lost_by_promotion`], for a node that first gets the packages of the inventory's extensions.
pub fn lost_after_installation(cluster: &Cluster, name: &NodeName, node: &Database, leader: &Database) -> Vec<Message> {
    let (managed, already) = (cluster.postgresql.all_extensions(), missing(name, leader, leader));
    // A library can have a version after the name of its extension, as in `postgis-3`.
    let provides = |one: &Extension, file: &str| {
        let names = [Some(one.name.as_str()), one.library.as_deref()];
        names.contains(&Some(file)) || file.split_once('-').is_some_and(|(stem, _)| stem == one.name)
    };
    let mut lost = missing(name, node, leader);
    lost.retain(|file, _| !already.contains_key(file) && !managed.iter().any(|one| provides(one, file)));
    lost.into_values().collect()
}

/// Returns the libraries that are loaded at the start of the server or of a session, each with its parameter.
fn preloaded<'a>(node: &'a Database, leader: &'a Database) -> BTreeSet<(String, &'a str)> {
    const PARAMETERS: [&str; 2] = ["shared_preload_libraries", "session_preload_libraries"];
    let of_server = PARAMETERS.into_iter().filter_map(|name| Some((name, &node.parameters.get(name)?.setting)));
    let of_sessions = leader.own.iter().map(|own| (own.name.as_str(), &own.value));
    let lists = of_server.chain(of_sessions.filter(|(name, _)| PARAMETERS.contains(name)));
    // Both parameters have the same syntax.
    let split = |(name, list): (&'a str, &String)| {
        elements("session_preload_libraries", list).into_iter().flatten().map(move |library| (library, name))
    };
    lists.flat_map(split).collect()
}

/// Returns the name of a library if the host does not have it. A path outside the library directories is not checked.
fn lacked<'a>(available: &Available, library: &'a str) -> Option<&'a str> {
    let name = library.strip_prefix("$libdir/").unwrap_or(library);
    let exists = available.libraries.contains(name) || available.libraries.contains(&format!("{name}.so"));
    (!exists && !name.contains('/')).then_some(name)
}

/// Compares two numeric versions. Other version names have no order.
pub(super) fn is_older(offered: &str, installed: &str) -> bool {
    let numbers = |version: &str| version.split(['.', '-']).map(str::parse).collect::<Result<Vec<u64>, _>>().ok();
    numbers(offered).zip(numbers(installed)).is_some_and(|(offered, installed)| offered < installed)
}

/// Returns a finding for each node that lacks a file, or one finding that all nodes are complete.
pub(super) fn findings(servers: &BTreeMap<&NodeName, &Database>, leader: &Database) -> Vec<Finding> {
    let (scanned, total) = (leader.contents.scanned.len(), leader.contents.total);
    if total == 0 {
        return Vec::new();
    }
    let of_node = |(name, node): (&&NodeName, &&Database)| {
        let missing = Message::clauses(missing(name, node, leader).into_values());
        (!missing.is_empty()).then(|| Finding::degraded(ID, name, missing).naming([name]).remedy(INSTALL.to_message()))
    };
    let found: Vec<Finding> = servers.iter().filter_map(of_node).collect();
    if !found.is_empty() {
        return found;
    }
    let text =
        msg!("all nodes have the libraries of the installed extensions ({scanned} of {total} databases checked)");
    vec![Finding::ok(ID, "cluster", text)]
}
