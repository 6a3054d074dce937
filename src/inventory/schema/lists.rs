//! Rewrites the other notations of a list: a single value, values with commas or line breaks between them, and a mapping from names to entries.

use super::{Field, INVENTORY, Kind, Word};
use crate::inventory::limits;
use crate::inventory::text::COMMAS;
use crate::inventory::tree::{Entry, Node, Span, Tree};

/// Rewrites every list of an inventory. A value that has none of these notations is left for the shaper to report.
pub(super) fn expand(root: &mut Tree) {
    let mut budget = limits::VALUES;
    visit(root, &Kind::Section(INVENTORY), &mut budget);
}

/// `budget` is the number of values that splitting may still add.
fn visit(tree: &mut Tree, kind: &Kind, budget: &mut usize) {
    match (kind, &mut tree.node) {
        (Kind::Section(fields) | Kind::Short(_, fields), Node::Map(entries)) => {
            for entry in entries {
                if let Some(field) = fields.iter().find(|field| field.key == entry.key) {
                    visit(&mut entry.value, &field.kind, budget);
                }
            }
        }
        (Kind::List(item), _) => {
            if let Some(mut items) = items(tree, item, budget) {
                for one in &mut items {
                    visit(one, item, budget);
                }
                tree.node = Node::List(items);
            }
        }
        _ => {}
    }
}

fn items(tree: &Tree, item: &Kind, budget: &mut usize) -> Option<Vec<Tree>> {
    match (&tree.node, item) {
        _ if tree.is_empty() => None,
        (Node::List(items), _) => {
            let each = |one: &Tree| {
                match &one.node {
                    // In `- hostname: db01`, the key is a mistake and not a name.
                    Node::Map(entries) => match entries.as_slice() {
                        [entry] if entry.value.text().is_none() || entry.value.is_empty() => by_name(entries, item),
                        _ => None,
                    },
                    // The name of a role or database may contain a comma.
                    _ if word_of(item) == Some(Word::Object) => None,
                    _ => split(one, item, false, budget),
                }
                .unwrap_or_else(|| vec![one.clone()])
            };
            Some(items.iter().flat_map(each).collect())
        }
        (Node::Map(entries), Kind::Section(fields) | Kind::Short(_, fields)) => {
            let is_one_item = entries.iter().any(|entry| fields.iter().any(|field| field.key == entry.key));
            by_name(entries, item).or_else(|| is_one_item.then(|| vec![tree.clone()]))
        }
        // Only a shell could tell where the arguments of a command line end.
        (Node::Scalar { text, .. }, Kind::Text(Word::Argument)) if text.contains(char::is_whitespace) => None,
        (Node::Map(_), _) | (_, Kind::Section(_)) => None,
        (Node::Scalar { .. }, _) => Some(split(tree, item, true, budget).unwrap_or_else(|| vec![tree.clone()])),
    }
}

/// Returns the kind of text that a single item is.
fn word_of(item: &Kind) -> Option<Word> {
    match item {
        Kind::Text(word) => Some(*word),
        Kind::Short(key, fields) => word_of(&fields.iter().find(|field| field.key == *key)?.kind),
        _ => None,
    }
}

/// Splits a text at the commas and spaces that cannot be part of an item.
fn split(tree: &Tree, item: &Kind, at_lines: bool, budget: &mut usize) -> Option<Vec<Tree>> {
    let Node::Scalar { text, plain } = &tree.node else { return None };
    let (at_commas, at_spaces) = match (item, word_of(item)) {
        (Kind::Section(_), _) | (_, Some(Word::Argument | Word::Hba | Word::Protection | Word::Path)) => (false, false),
        (_, Some(Word::Object)) => (true, false),
        _ => (true, true),
    };
    let is_separator = |c: char| match c {
        '\n' => at_lines,
        ' ' | '\t' => at_spaces,
        _ => at_commas && COMMAS.contains(&c),
    };
    // A template is reported as a whole.
    if !text.contains(is_separator) || text.contains('{') {
        return None;
    }
    let parts = text.split(is_separator).map(str::trim).filter(|part| !part.is_empty());
    *budget = budget.checked_sub(parts.clone().count())?;
    let part = |text: &str| Tree { node: Node::Scalar { text: text.to_owned(), plain: *plain }, span: tree.span };
    // An empty `allow_from` would allow all clients.
    Some(parts.map(part).collect::<Vec<_>>()).filter(|parts| !parts.is_empty())
}

/// Reads `NAME: {KEY: VALUE}` entries, as Patroni writes its slots and users, and `NAME: ADDRESS` for nodes.
fn by_name(entries: &[Entry], item: &Kind) -> Option<Vec<Tree>> {
    let (Kind::Section(fields) | Kind::Short(_, fields)) = item else { return None };
    let has = |key: &str| fields.iter().any(|field: &Field| field.key == key);
    // `{name: app}` and `{parameters: {…}}` are one entry with its own keys.
    if !has("name") || entries.iter().any(|entry| entry.key == "name") || matches!(entries, [one] if has(&one.key)) {
        return None;
    }
    let pair = |key: &str, key_span: Span, value: Tree| Entry { key: key.to_owned(), key_span, value };
    let named = |entry: &Entry| {
        let mut keys = match &entry.value.node {
            _ if entry.value.is_empty() => Vec::new(),
            Node::Map(keys) if keys.iter().all(|key| key.key != "name") => keys.clone(),
            Node::Scalar { .. } if has("address") => {
                vec![pair("address", entry.key_span, entry.value.clone())]
            }
            _ => return None,
        };
        let name = Tree { node: Node::Scalar { text: entry.key.clone(), plain: true }, span: entry.key_span };
        keys.insert(0, pair("name", entry.key_span, name));
        Some(Tree { node: Node::Map(keys), span: entry.key_span })
    };
    entries.iter().map(named).collect()
}
