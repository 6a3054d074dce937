//! Permanent replication slots.

use super::Context;
use crate::cluster::{MIRROR_PREFIX, SlotType, member_slot};
use crate::inventory::diagnostic::{Code, Diagnostic};
use crate::inventory::value::{Value, get, list, read, text};

/// PostgreSQL allows 63 characters, and the name of the mirror slot must fit too.
const LONGEST_NAME: usize = 63 - MIRROR_PREFIX.len();

pub(super) fn check(context: &mut Context<'_>) {
    if !context.known(&["postgresql.slots", "postgresql.parameters", "nodes"]) {
        return;
    }
    let entries = list(get(Some(context.root), "postgresql"), "slots");
    let name = |entry: &Value| Some((text(Some(entry), "name")?.to_owned(), get(Some(entry), "name")?.span));
    let names: Vec<_> = entries.iter().filter_map(name).collect();
    context.twice(
        &names,
        Code::DUPLICATE_ENTRY,
        |name| format!("the replication slot `{name}` is listed twice"),
        "slot names are unique across all databases",
        "rename or delete one entry",
    );
    for (name, span) in &names {
        if let Some(why) = invalid_name(context, name) {
            let title = format!("`{name}` cannot be used as the name of a replication slot");
            context.report(Diagnostic::new(Code::SLOT, *span, title).why(why).help("choose another name"));
        }
    }
    let mut parameters = context.cluster.postgresql.parameters.iter();
    let decodes = parameters
        .any(|(name, value)| name.as_str() == "wal_level" && value.to_string().eq_ignore_ascii_case("logical"));
    for entry in entries {
        if let Some(problem) = invalid_type(entry, decodes) {
            context.report(problem);
        }
    }
    let (postgresql, nodes) = (&context.cluster.postgresql, context.cluster.nodes.len());
    // On PostgreSQL 17 and later, each logical slot has a mirror.
    let mirrors = postgresql.slots.iter().filter(|slot| slot.decoding.is_some()).count();
    let mirrors = if postgresql.version.is_some_and(|version| version < 17) { 0 } else { mirrors };
    let needed = nodes.saturating_sub(1) + postgresql.slots.len() + mirrors;
    let limit = postgresql.max_replication_slots();
    if !postgresql.slots.is_empty() && i64::try_from(needed).is_ok_and(|needed| needed > limit) {
        let title = format!("the cluster needs {needed} replication slots, but max_replication_slots is {limit}");
        let problem = context
            .about(Code::SLOT, &["postgresql.slots"], title)
            .why("each replica needs one slot, and a permanent logical slot needs two on PostgreSQL 17 and later")
            .help(format!("set `max_replication_slots` in `postgresql.parameters` to at least {needed}"));
        context.report(problem);
    }
}

fn invalid_name(context: &Context<'_>, name: &str) -> Option<String> {
    if let Some(node) = context.cluster.nodes.iter().find(|node| member_slot(&node.name) == name) {
        Some(format!("Patroni uses this slot for the node {}", node.name))
    } else if name.starts_with(MIRROR_PREFIX) {
        Some(format!("names that begin with `{MIRROR_PREFIX}` are reserved"))
    } else if name.contains('$') || name.len() > LONGEST_NAME {
        Some(format!("a slot name has at most {LONGEST_NAME} characters: lower-case letters, digits and `_`"))
    } else {
        None
    }
}

/// `decodes` is whether `wal_level` is `logical`.
fn invalid_type(entry: &Value, decodes: bool) -> Option<Diagnostic> {
    let key = |name| get(Some(entry), name);
    let problem = |value: &Value, title: &str| Diagnostic::new(Code::SLOT, value.span, title);
    match (read(Some(entry), "type"), key("database")) {
        (Some(SlotType::Physical), database) => database.or(key("plugin")).map(|value| {
            problem(value, "a physical slot has no database and no plugin")
                .help("delete this key, or write `type: logical`")
        }),
        (_, None) => key("type")
            .or(key("plugin"))
            .map(|value| problem(value, "a logical slot needs a database").help("add `database: NAME` to this slot")),
        (_, Some(database)) => (!decodes).then(|| {
            problem(database, "a logical slot requires `wal_level: logical`")
                .why("PostgreSQL cannot decode WAL that was written with `wal_level: replica`")
                .help("add `wal_level: logical` to `postgresql.parameters`; `apply` then restarts the nodes one by one")
        }),
    }
}
