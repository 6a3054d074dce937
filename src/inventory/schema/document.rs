//! Converts an inventory to plain data, from which a modified copy can be written to another directory.

use std::path::Path;

use serde_json::Value;

use super::{Field, INVENTORY, Kind, Word};
use crate::inventory::tree::{self, Anchors, Entry, Node, Tree};

/// Returns the keys and values of a valid inventory. Aliases are expanded, `x-` keys are dropped, and relative paths are joined to
/// `directory`. Returns `None` if the text is not YAML.
pub fn document(text: &str, directory: &Path) -> Option<Value> {
    let mut root = tree::read(text, Anchors::Expand, &mut Vec::new())?;
    super::normalize::respell(&mut root, &mut Vec::new());
    Some(convert(&root, &Kind::Section(INVENTORY), directory))
}

fn convert(tree: &Tree, kind: &Kind, directory: &Path) -> Value {
    match (&tree.node, kind) {
        _ if tree.is_empty() => Value::Null,
        (Node::List(items), Kind::List(item)) => items.iter().map(|one| convert(one, item, directory)).collect(),
        (Node::List(items), _) => items.iter().map(|one| convert(one, kind, directory)).collect(),
        (Node::Map(entries), Kind::Section(fields) | Kind::Short(_, fields)) => section(entries, fields, directory),
        (Node::Map(entries), _) => {
            entries.iter().map(|entry| (entry.key.clone(), convert(&entry.value, kind, directory))).collect()
        }
        (Node::Scalar { text, .. }, Kind::Text(Word::Path | Word::SshPath)) if !text.starts_with("~/") => {
            directory.join(text).to_string_lossy().into()
        }
        (Node::Scalar { text, plain }, _) => {
            // A number such as `3.10` stays text, because it would not be written back with the same digits.
            let is_exact = |value: &Value| (value.is_number() || value.is_boolean()) && value.to_string().eq(text);
            serde_json::from_str(text).ok().filter(|value| *plain && is_exact(value)).unwrap_or_else(|| text[..].into())
        }
    }
}

fn section(entries: &[Entry], fields: &[Field], directory: &Path) -> Value {
    // In the pin of a download, `file` is the name of the download and not a path.
    let is_download = |entry: &Entry| entry.key == "kind" && matches!(entry.value.text(), Some("source" | "release"));
    let directory = if entries.iter().any(is_download) { Path::new("") } else { directory };
    let pair = |entry: &Entry| {
        let field = fields.iter().find(|field| field.key == entry.key)?;
        Some((field.key, convert(&entry.value, &field.kind, directory)))
    };
    entries.iter().filter_map(pair).collect()
}
