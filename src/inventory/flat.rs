//! Converts an inventory to a flat map of keys and values, so that two inventories can be compared by their meaning.

use std::collections::BTreeMap;

use super::quantity::{show_bytes, show_seconds};
use super::schema::{self, Field, INVENTORY, Kind, Shaper, field};
use super::tree;
use super::value::{Data, Value, get, text};
use crate::cluster::hba::normalized;

/// Returns every value of an inventory by its key, such as `postgresql.roles[app].createdb`, or `None` if the text is not a YAML
/// mapping.
///
/// Constant defaults are filled in, and each number has one spelling. Every item of a list of single values ends with a line break,
/// and an empty list has no key, except `connect`. Invalid values are skipped, because another release may have stored the text. No file is read and no
/// DNS name is resolved.
pub fn flatten(text: &str) -> Option<BTreeMap<String, String>> {
    let mut shaper = Shaper::default();
    let mut tree = tree::read(text, tree::Anchors::Expand, &mut shaper.problems)?;
    schema::normalize(&mut tree, &mut shaper.problems);
    let root = shaper.value(&tree, &Kind::Section(INVENTORY), "")?;
    Some(flatten_value(&root))
}

/// Like [`flatten`], for an inventory that has been read.
pub(super) fn flatten_value(root: &Value) -> BTreeMap<String, String> {
    let mut flat = BTreeMap::new();
    add_section(&mut flat, "", Some(root), INVENTORY);
    flat
}

/// Returns whether a key of [`flatten`] concerns only the control machine, so that it can differ between operators.
pub fn is_local_key(key: &str) -> bool {
    let below_item = key.rsplit_once("].").map_or(key, |(_, rest)| rest);
    matches!(below_item.split('.').next(), Some("format" | "ssh" | "secrets" | "password"))
        || key.starts_with("artifacts.")
        || key.starts_with("migrate.ssh.")
}

/// Returns the result of [`flatten`] without the keys that concern only the control machine.
pub fn cluster_settings(text: &str) -> Option<BTreeMap<String, String>> {
    Some(flatten(text)?.into_iter().filter(|(key, _)| !is_local_key(key)).collect())
}

fn add_section(flat: &mut BTreeMap<String, String>, prefix: &str, section: Option<&Value>, fields: &[Field]) {
    for row in fields {
        let key = format!("{prefix}{}", row.key);
        let written = get(section, row.key);
        match (written.map(|value| &value.data), row.kind) {
            // A feature that is off has no settings.
            (_, Kind::Short("enabled", inner))
                if written.is_none() || field(written, inner, "enabled") == Some(false) => {}
            (Some(Data::Section(_)), Kind::Section(inner) | Kind::Short(_, inner)) => {
                add_section(flat, &format!("{key}."), written, inner);
            }
            // A section with a required key, such as `backup`, does not exist unless it is written.
            (None, Kind::Section(inner) | Kind::Short(_, inner)) if !inner.iter().any(|row| row.required) => {
                add_section(flat, &format!("{key}."), None, inner);
            }
            (Some(Data::Parameters(parameters)), _) => {
                flat.extend(parameters.iter().map(|one| (format!("{key}.{}", one.name), one.value.to_string())));
            }
            (Some(Data::List(items)), Kind::List(Kind::Section(inner) | Kind::Short(_, inner))) => {
                for (index, item) in items.iter().enumerate() {
                    let name = text(Some(item), "name").map_or_else(|| index.to_string(), str::to_owned);
                    add_section(flat, &format!("{key}[{name}]."), Some(item), inner);
                }
            }
            (Some(Data::List(items)), _) if !items.is_empty() => {
                let line = |item: &str| if row.key == "hba" { normalized(item) } else { item.to_owned() } + "\n";
                flat.insert(key, items.iter().filter_map(Value::text).map(line).collect());
            }
            (Some(Data::List(_)), _) if row.key == "connect" => drop(flat.insert(key, String::new())),
            (_, Kind::List(_) | Kind::Parameters) => {}
            // The defaults of the timings depend on the preset.
            (None, _) if prefix == "timings." && row.key != "preset" => {}
            _ => flat.extend(single_value(section, fields, row).map(|value| (key, value))),
        }
    }
}

/// Returns the written value of a key, or its default if that is a constant.
fn single_value(section: Option<&Value>, fields: &[Field], row: &Field) -> Option<String> {
    let number = || field::<i64>(section, fields, row.key);
    let default = Some(row.default).filter(|default| !default.is_empty() && !default.starts_with('('));
    let value = text(section, row.key).or(default)?;
    Some(match row.kind {
        Kind::Bool => if field::<bool>(section, fields, row.key)? { "on" } else { "off" }.to_owned(),
        Kind::Integer(..) => number()?.to_string(),
        Kind::Seconds(..) => show_seconds(number()?),
        Kind::Bytes(..) => show_bytes(number()?),
        Kind::Choice(words, _) => {
            // `false` and `no` are spellings of `off`.
            let word = words.iter().find(|word| word.eq_ignore_ascii_case(value));
            word.or_else(|| words.iter().find(|word| **word == "off")).map_or(value, |word| *word).to_owned()
        }
        _ => value.to_owned(),
    })
}
