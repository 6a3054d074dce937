//! Roles and databases.

use std::collections::BTreeSet;

use super::Context;
use crate::cluster::{PROBE_ROLE, REPLICATION_ROLE, REWIND_ROLE, SUPERUSER};
use crate::inventory::diagnostic::{Code, Diagnostic};
use crate::inventory::tree::Span;
use crate::inventory::value::{get, list, text};
use crate::message::{msg, phrase};

/// The roles that quorate creates.
pub(super) const OWN_ROLES: [&str; 4] = [SUPERUSER, REPLICATION_ROLE, REWIND_ROLE, PROBE_ROLE];
pub(super) const OWN_DATABASES: [&str; 3] = ["postgres", "template0", "template1"];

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
            "public" | "none" => msg!("PostgreSQL reserves this name."),
            _ if name.starts_with("pg_") => msg!("PostgreSQL reserves all role names that begin with `pg_`."),
            name if OWN_ROLES.contains(&name) => {
                msg!("quorate creates this role for the cluster's own use. Its password is configured under `secrets`.")
            }
            _ => continue,
        };
        let title = msg!("the role name `{name}` is reserved");
        context.report(Diagnostic::new(Code::BUILT_IN_ROLE, *span, title).why(why).help(msg!("Choose another name.")));
    }
    for (name, span) in databases.iter().filter(|(name, _)| OWN_DATABASES.contains(&name.as_str())) {
        context.report(
            Diagnostic::new(Code::BUILT_IN_DATABASE, *span, msg!("the database name `{name}` is reserved"))
                .why(msg!("initdb creates this database in every cluster."))
                .help(msg!("Choose another name, or remove the entry.")),
        );
    }
    let (why, help) =
        (phrase!("Two roles or two databases cannot have the same name."), phrase!("Merge the two entries."));
    context.twice(&roles, Code::DUPLICATE_ENTRY, |name| msg!("the role `{name}` is listed twice"), why, help);
    context.twice(&databases, Code::DUPLICATE_ENTRY, |name| msg!("the database `{name}` is listed twice"), why, help);
    if !context.known(&["postgresql.roles"]) {
        return;
    }
    let exists: BTreeSet<&str> = roles.iter().map(|(name, _)| name.as_str()).chain([SUPERUSER]).collect();
    let unknown_owners = owners.iter().filter(|(owner, _)| !exists.contains(owner.as_str())).map(|(owner, span)| {
        let title = msg!("the database owner `{owner}` is not listed in `postgresql.roles`");
        let problem = Diagnostic::new(Code::UNKNOWN_OWNER, *span, title)
            .why(msg!("The owner must exist before the database is created."));
        (owner.as_str(), problem, msg!("Add the role to `postgresql.roles`, or remove `owner`."))
    });
    let grantees = list(postgresql, "databases").iter().flat_map(|database| list(Some(database), "connect"));
    let unknown_grantees = grantees.filter_map(|grantee| {
        let role = grantee.text().filter(|role| !exists.contains(role))?;
        let title = msg!("the role `{role}` in `connect` is not listed in `postgresql.roles`");
        let help = msg!("Add the role to `postgresql.roles`, or remove it from `connect`.");
        Some((role, Diagnostic::new(Code::UNKNOWN_OWNER, grantee.span, title), help))
    });
    for (name, problem, help) in unknown_owners.chain(unknown_grantees) {
        context.report(problem.help(context.with_nearest_role(name, help)));
    }
}
