//! Roles and databases.

use std::collections::BTreeSet;

use super::Context;
use crate::cluster::{PROBE_ROLE, REPLICATION_ROLE, REWIND_ROLE, SUPERUSER};
use crate::inventory::diagnostic::{Code, Diagnostic};
use crate::inventory::schema::closest;
use crate::inventory::tree::{Span, show};
use crate::inventory::value::{get, list, text};

/// The roles that quorate creates.
const OWN_ROLES: [&str; 4] = [SUPERUSER, REPLICATION_ROLE, REWIND_ROLE, PROBE_ROLE];
/// Each suggestion compares a name with all roles.
const MOST_SUGGESTIONS: usize = 5;
const DATABASES: [&str; 3] = ["postgres", "template0", "template1"];

pub(super) fn check(context: &mut Context<'_>) {
    let postgresql = get(Some(context.root), "postgresql");
    let column = |list_key: &str, key: &str| -> Vec<(String, Span)> {
        list(postgresql, list_key)
            .iter()
            .filter_map(|item| Some((text(Some(item), key)?.to_owned(), get(Some(item), key)?.span)))
            .collect()
    };
    let roles = column("roles", "name");
    let databases = column("databases", "name");
    let owners = column("databases", "owner");
    for (name, span) in &roles {
        let why = match name.as_str() {
            "public" | "none" => "PostgreSQL reserves this name",
            _ if name.starts_with("pg_") => "PostgreSQL reserves all role names that begin with `pg_`",
            name if OWN_ROLES.contains(&name) => {
                "quorate creates this role itself; its password is set under `secrets:`"
            }
            _ => continue,
        };
        let title = format!("the role name `{name}` is reserved");
        context.report(Diagnostic::new(Code::BUILT_IN_ROLE, *span, title).why(why).help("choose another name"));
    }
    for (name, span) in databases.iter().filter(|(name, _)| DATABASES.contains(&name.as_str())) {
        context.report(
            Diagnostic::new(Code::BUILT_IN_DATABASE, *span, format!("the database `{name}` exists from the start"))
                .help("choose another name, or delete the entry"),
        );
    }
    for (items, what) in [(&roles, "role"), (&databases, "database")] {
        context.twice(
            items,
            Code::DUPLICATE_ENTRY,
            |name| format!("the {what} `{name}` is listed twice"),
            "only one can be created",
            "merge the two entries",
        );
    }
    if !context.known(&["postgresql.roles"]) {
        return;
    }
    let known: Vec<&str> = roles.iter().map(|(name, _)| name.as_str()).chain([SUPERUSER]).collect();
    let exists: BTreeSet<&str> = known.iter().copied().collect();
    for (index, (owner, span)) in owners.iter().filter(|(owner, _)| !exists.contains(owner.as_str())).enumerate() {
        let suggest =
            || known.iter().copied().find(|role| role.eq_ignore_ascii_case(owner)).or_else(|| closest(owner, &known));
        let close = (index < MOST_SUGGESTIONS).then(suggest).flatten();
        let close = close.map(|close| format!("did you mean `{}`? ", show(close))).unwrap_or_default();
        context.report(
            Diagnostic::new(Code::UNKNOWN_OWNER, *span, format!("the owner `{owner}` is not among the roles"))
                .why("the owner must exist before the database is created")
                .help(format!("{close}add the role to `postgresql.roles`, or delete the owner")),
        );
    }
}
