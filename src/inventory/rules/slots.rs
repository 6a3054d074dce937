//! Permanent replication slots.

use super::Context;
use crate::cluster::{MIRROR_PREFIX, SlotType, member_slot};
use crate::inventory::diagnostic::{Code, Diagnostic};
use crate::inventory::value::{Value, get, list, read, text};
use crate::message::{Message, msg, phrase};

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
        |name| msg!("the replication slot `{name}` is listed twice"),
        phrase!("Slot names must be unique across all databases."),
        phrase!("Rename or remove one of the two entries."),
    );
    for (name, span) in &names {
        if let Some(why) = invalid_name(context, name) {
            let title = msg!("`{name}` cannot be used as the name of a replication slot");
            context.report(Diagnostic::new(Code::SLOT, *span, title).why(why).help(msg!("Choose another name.")));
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
    let (postgresql, nodes) = (&context.cluster.postgresql, context.cluster.database_nodes().count());
    // On PostgreSQL 17 and later, each logical slot has a mirror.
    let mirrors = postgresql.slots.iter().filter(|slot| slot.decoding.is_some()).count();
    let mirrors = if postgresql.version.is_some_and(|version| version < 17) { 0 } else { mirrors };
    let needed = nodes.saturating_sub(1) + postgresql.slots.len() + mirrors;
    let limit = postgresql.max_replication_slots().unwrap_or_else(|| context.cluster.default_replication_slots());
    if !postgresql.slots.is_empty() && i64::try_from(needed).is_ok_and(|needed| needed > limit) {
        let title = msg!("the cluster needs {needed} replication slots, but max_replication_slots is {limit}");
        let problem = context
            .about(Code::SLOT, &["postgresql.slots"], title)
            .why(msg!("Each replica and each permanent slot counts as one replication slot. On PostgreSQL 17 and later, a permanent logical slot counts as two."))
            .help(msg!("Set `max_replication_slots` in `postgresql.parameters` to at least {needed}."));
        context.report(problem);
    }
}

fn invalid_name(context: &Context<'_>, name: &str) -> Option<Message> {
    if let Some(node) = context.cluster.database_nodes().find(|node| member_slot(&node.name) == name) {
        Some(msg!("Patroni uses this slot for the node {node}.", node = node.name))
    } else if name.starts_with(MIRROR_PREFIX) {
        Some(msg!("Slot names that begin with `{prefix}` are reserved.", prefix = MIRROR_PREFIX))
    } else if name.contains('$') || name.len() > LONGEST_NAME {
        Some(msg!(
            "A slot name consists of at most {limit} characters: lower-case letters, digits and `_`.",
            limit = LONGEST_NAME
        ))
    } else {
        None
    }
}

/// `decodes` is whether `wal_level` is `logical`.
fn invalid_type(entry: &Value, decodes: bool) -> Option<Diagnostic> {
    let key = |name| get(Some(entry), name);
    let problem = |value: &Value, title| Diagnostic::new(Code::SLOT, value.span, title);
    match (read(Some(entry), "type"), key("database")) {
        (Some(SlotType::Physical), database) => database.or(key("plugin")).map(|value| {
            problem(value, msg!("a physical slot cannot have a database or a plugin"))
                .help(msg!("Remove this key, or set `type: logical`."))
        }),
        (_, None) => key("type")
            .or(key("plugin"))
            .map(|value| problem(value, msg!("a logical slot needs a database")).help(msg!("Add `database: NAME` to this slot."))),
        (_, Some(database)) => (!decodes).then(|| {
            problem(database, msg!("a logical slot requires `wal_level: logical`"))
                .why(msg!("PostgreSQL cannot decode WAL that was written with `wal_level: replica`."))
                .help(msg!("Add `wal_level: logical` to `postgresql.parameters`. The next `apply` then restarts PostgreSQL on one node at a time."))
        }),
    }
}
