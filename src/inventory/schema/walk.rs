//! Pairs each value of an inventory with its row of the table, for the rules that apply to every key of a type.

use std::rc::Rc;

use super::{Field, INVENTORY, Kind};
use crate::inventory::tree::Span;
use crate::inventory::value::{Data, Value};

/// A value that the shaper has accepted. A list appears itself, followed by its items.
#[derive(Clone)]
pub(in crate::inventory) struct Written<'a> {
    /// The path without positions, such as `haproxy.routes[].max_lag`.
    pub(in crate::inventory) path: Rc<str>,
    pub(in crate::inventory) field: &'static Field,
    /// The kind of the field, or of its items.
    pub(in crate::inventory) kind: &'static Kind,
    pub(in crate::inventory) key_span: Span,
    pub(in crate::inventory) value: &'a Value,
    /// The mapping that has the key.
    pub(in crate::inventory) section: &'a Value,
    /// The rows of that mapping.
    pub(in crate::inventory) neighbors: &'static [Field],
}

/// Returns all values, in the order of the file.
pub(in crate::inventory) fn written(root: &Value) -> Vec<Written<'_>> {
    let mut all = Vec::new();
    visit_section(root, INVENTORY, "", &mut all);
    all
}

fn visit_section<'a>(section: &'a Value, neighbors: &'static [Field], prefix: &str, all: &mut Vec<Written<'a>>) {
    let Data::Section(entries) = &section.data else { return };
    for (key, key_span, value) in entries {
        if let Some(field) = neighbors.iter().find(|field| field.key == *key) {
            let path = format!("{prefix}{key}").into();
            visit(&Written { path, field, kind: &field.kind, key_span: *key_span, value, section, neighbors }, all);
        }
    }
}

fn visit<'a>(one: &Written<'a>, all: &mut Vec<Written<'a>>) {
    all.push(one.clone());
    match (one.kind, &one.value.data) {
        (Kind::Section(fields) | Kind::Short(_, fields), _) => {
            visit_section(one.value, fields, &format!("{}.", one.path), all);
        }
        (Kind::List(kind), Data::List(items)) => {
            let path: Rc<str> = format!("{}[]", one.path).into();
            for value in items {
                visit(&Written { path: Rc::clone(&path), kind, value, ..one.clone() }, all);
            }
        }
        _ => {}
    }
}
