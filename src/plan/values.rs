//! The old and new values that an action changes, with secrets masked.

use std::collections::BTreeSet;

use serde::Serialize;
use serde_json::Value;
use similar::{Algorithm, ChangeTag, capture_diff_slices};

use super::{Action, Difference, FileDifference, SettingsChange, Verb};
use crate::cluster::hba::normalized;
use crate::cluster::{Cluster, ComponentName, NodeName};
use crate::component;
use crate::health::plain;

/// The name under which the rules of `pg_hba.conf` are shown.
pub const HBA_FILE: &str = "pg_hba.conf";
/// The key of these rules in Patroni's file and in the DCS.
pub const HBA_KEY: &str = "postgresql.pg_hba";

/// One value that an action changes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct ValueChange {
    /// The nodes on which it changes. Empty for a setting in the DCS.
    pub nodes: Vec<NodeName>,
    /// The file, or `None` for a setting in the DCS and for `ALTER SYSTEM`.
    pub file: Option<String>,
    /// The setting.
    pub key: String,
    /// The old value, or null.
    pub from: Value,
    /// The new value, or null.
    pub to: Value,
    /// Whether quorate chose the new value because the inventory does not set it.
    pub derived: bool,
}

/// An item that is added to a list or removed from it. A moved item is both.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ItemChange {
    /// Whether it is added.
    pub added: bool,
    /// Whether it only changes its position.
    pub moved: bool,
    /// The item.
    pub item: String,
}

/// Compares two lists item by item. Returns `None` unless both values are lists, or one is a list and the other is null.
pub fn item_changes(key: &str, from: &Value, to: &Value) -> Option<Vec<ItemChange>> {
    let text = |item: &Value| if key.contains("hba") { normalized(&plain(item)) } else { plain(item) };
    let items = |value: &Value| match value {
        Value::Array(items) => Some(items.iter().map(text).collect::<Vec<_>>()),
        Value::Null => Some(Vec::new()),
        _ => None,
    };
    let (from, to) = (items(from)?, items(to)?);
    let [old, new]: [BTreeSet<&String>; 2] = [&from, &to].map(|items| items.iter().collect());
    let operations = capture_diff_slices(Algorithm::Myers, &from, &to);
    let changes = operations.iter().flat_map(|operation| operation.iter_changes(&from, &to));
    let changes = changes.filter(|change| change.tag() != ChangeTag::Equal).map(|change| {
        let item: String = change.value();
        ItemChange { added: change.tag() == ChangeTag::Insert, moved: old.contains(&item) && new.contains(&item), item }
    });
    Some(changes.collect::<Vec<_>>()).filter(|changes| !changes.is_empty())
}

/// Converts the texts that a file has for one key to a JSON value.
pub fn key_value(key: &str, texts: &[String]) -> Value {
    match texts {
        [] => Value::Null,
        _ if key.ends_with(" allowed_client") => texts.iter().filter_map(|line| line.rsplit(' ').next()).collect(),
        [text] => json(text),
        _ => texts.iter().map(String::as_str).collect(),
    }
}

fn json(text: &str) -> Value {
    serde_json::from_str(text).unwrap_or_else(|_| text.into())
}

/// Returns the DCS paths and the keys of files whose values quorate chooses.
pub(super) fn derived(cluster: &Cluster, settings: &SettingsChange) -> BTreeSet<String> {
    let is_set = |name: &str| cluster.postgresql.parameters.keys().any(|key| key.as_str() == name);
    let parameters = settings.parameters().filter(|(name, _)| !is_set(name));
    let parameters = parameters.map(|(name, _)| format!("postgresql.parameters.{name}"));
    parameters.chain(component::haproxy::derived_keys(cluster)).collect()
}

impl Difference {
    /// Returns whether quorate chose the new value of a key in a file.
    pub fn is_derived(&self, key: &str, [from, to]: &[Vec<String>; 2]) -> bool {
        let limit = |lines: &[String]| Some(lines.first()?.split_once(" maxconn ")?.1.split(' ').next()?.to_owned());
        let is_server_limit = limit(from).zip(limit(to)).is_some_and(|(from, to)| from != to);
        is_server_limit || (!key.starts_with("postgresql.") && self.derived.contains(key))
    }

    /// Returns the files that an action writes.
    pub fn files_of<'a>(&'a self, action: &'a Action) -> impl Iterator<Item = &'a FileDifference> {
        self.files.iter().filter(|file| !nodes_of(action, file).is_empty())
    }

    /// Returns the old and new rules of `pg_hba.conf` that an action replaces, for each group of nodes with the same old rules.
    pub fn hba_of(&self, action: &Action) -> Vec<ValueChange> {
        let mut changes: Vec<ValueChange> = Vec::new();
        let nodes = action.parts().into_keys().filter(|_| action.component() == Some(ComponentName::Patroni));
        for (node, [from, to]) in nodes.filter_map(|node| self.hba.get_key_value(node)) {
            let (from, to) = (Value::from(from.as_slice()), Value::from(to.as_slice()));
            if let Some(same) = changes.iter_mut().find(|change| change.from == from) {
                same.nodes.push(node.clone());
            } else {
                let (file, key) = (Some(HBA_FILE.to_owned()), "rules".to_owned());
                changes.push(ValueChange { nodes: vec![node.clone()], file, key, from, to, derived: false });
            }
        }
        changes
    }

    /// Returns all values that an action changes.
    pub fn values(&self, action: &Action) -> Vec<ValueChange> {
        let mut changes = self.hba_of(action);
        let has_rules = !changes.is_empty();
        for file in self.files_of(action) {
            let keys = file.keys.iter().filter(|(key, _)| !(has_rules && *key == HBA_KEY));
            changes.extend(keys.map(|(key, values)| ValueChange {
                nodes: nodes_of(action, file),
                file: Some(file.path.clone()),
                key: key.clone(),
                from: key_value(key, &values[0]),
                to: key_value(key, &values[1]),
                derived: self.is_derived(key, values),
            }));
        }
        let settings = self.settings.iter().filter(|_| action.verb() == Verb::Patch);
        changes.extend(settings.map(|setting| ValueChange {
            nodes: Vec::new(),
            file: None,
            key: setting.path.clone(),
            from: setting.from.as_deref().map_or_default(json),
            to: setting.to.as_deref().map_or_default(json),
            derived: self.derived.contains(&setting.path),
        }));
        let resets = self.running.iter().filter(|one| one.by_system && action.verb() == Verb::Reset);
        changes.extend(resets.filter(|one| action.node() == Some(&one.node)).map(|one| ValueChange {
            nodes: vec![one.node.clone()],
            file: None,
            key: one.name.clone(),
            from: one.from.english().into(),
            to: one.to.english().into(),
            derived: false,
        }));
        changes
    }
}

/// Returns the nodes on which an action writes a file.
fn nodes_of(action: &Action, file: &FileDifference) -> Vec<NodeName> {
    let parts = action.parts();
    let writes =
        |node: &&NodeName| parts.get(*node).is_some_and(|part| part.files.iter().any(|live| live.path == file.path));
    file.nodes.iter().filter(writes).cloned().collect()
}
