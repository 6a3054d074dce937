//! The current generation of a host, as the state query reports it.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use crate::cluster::{read_sha256sum, sha256};
use crate::component::File;

/// The last verified state, as its generation records it.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct Applied {
    /// Its number.
    pub generation: u32,
    /// The sum of the inventory towards which it is a step, if a change went on from it: the next step takes its number too.
    pub step: Option<String>,
    /// The version and commit of the quorate that recorded it. Earlier releases did not record this.
    pub build: Option<String>,
    /// Sums of the files, by path.
    pub sums: BTreeMap<String, String>,
    /// Patroni's settings in the DCS, as we wanted them.
    pub settings: Value,
    /// Marks of roles and databases: see `role_mark`.
    pub roles: BTreeMap<String, String>,
    /// The salt of the role marks.
    pub salt: String,
    /// The extensions that quorate managed or retained.
    pub extensions: Vec<crate::component::postgresql::ManagedExtension>,
    /// The text of its inventory.
    pub inventory: String,
    /// The modes of `tls` and `firewall`. Earlier releases did not record them.
    pub access: Option<crate::cluster::AccessModes>,
    /// The roles that have lost their login in this generation or an earlier one.
    pub disabled_roles: BTreeSet<String>,
}

impl Applied {
    /// Returns the checksum of the paths of a generation's files, which its record stores.
    pub fn paths_mark<'a>(paths: impl IntoIterator<Item = &'a String>) -> String {
        let sorted: BTreeSet<&str> = paths.into_iter().map(String::as_str).collect();
        sha256(Vec::from_iter(sorted).join("\n").as_bytes())
    }

    /// Returns whether a file was applied with that content.
    pub fn has(&self, file: &File) -> bool {
        self.sums.get(&file.path) == Some(&file.content.sha256())
    }
}

/// The generation that is current; `None` where there is none, or none that can be read.
pub(super) fn applied<'a>(text: &impl Fn(&str) -> &'a str, generation: Option<&str>) -> Option<Applied> {
    let record: Value = serde_json::from_str(text("record")).ok()?;
    let roles = record.get("roles").and_then(Value::as_object).into_iter().flatten();
    let mut sums = read_sha256sum(text("applied"));
    // A truncated list would look like a generation without some of the node's roles.
    if record.get("paths").and_then(Value::as_str).is_some_and(|mark| mark != Applied::paths_mark(sums.keys())) {
        sums.clear();
    }
    Some(Applied {
        generation: generation?.rsplit('/').next()?.parse().ok()?,
        step: record.get("step").and_then(Value::as_str).map(str::to_owned),
        build: record.get("build").and_then(Value::as_str).map(str::to_owned),
        sums,
        settings: serde_json::from_str(text("settings")).ok()?,
        roles: roles.filter_map(|(name, mark)| Some((name.clone(), mark.as_str()?.to_owned()))).collect(),
        extensions: serde_json::from_value(record.get("extensions").cloned().unwrap_or_default()).unwrap_or_default(),
        salt: record.get("salt").and_then(Value::as_str).unwrap_or_default().to_owned(),
        inventory: text("inventory").to_owned(),
        access: crate::cluster::AccessModes::of_record(&record),
        disabled_roles: record
            .get("disabled_roles")
            .and_then(|names| serde_json::from_value(names.clone()).ok())
            .unwrap_or_default(),
    })
}
