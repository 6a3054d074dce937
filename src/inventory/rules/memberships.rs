//! The memberships of PostgreSQL roles, and the keys of a role that cannot log in.

use std::collections::{BTreeMap, BTreeSet};

use super::Context;
use crate::cluster::{PREDEFINED_ROLES, PROBE_ROLE, REPLICATION_ROLE, REWIND_ROLE, SUPERUSER};
use crate::inventory::diagnostic::{Code, Diagnostic};
use crate::inventory::tree::Span;
use crate::inventory::value::{Value, get, key_span, list, parameters, read, text};
use crate::message::{msg, phrase};

/// The groups of each role, with the places where they are written.
type Groups<'a> = BTreeMap<&'a str, Vec<(String, Span)>>;

pub(super) fn check(context: &mut Context<'_>) {
    let mut groups = Groups::new();
    for role in list(get(Some(context.root), "postgresql"), "roles") {
        let Some(name) = text(Some(role), "name") else { continue };
        let written = list(Some(role), "member_of").iter();
        let written: Vec<_> = written.filter_map(|group| Some((group.text()?.to_owned(), group.span))).collect();
        context.twice(
            &written,
            Code::DUPLICATE_ENTRY,
            |name| msg!("the role `{name}` is listed twice"),
            phrase!("A membership is granted only once."),
            phrase!("List each role once."),
        );
        groups.insert(name, written);
        without_connections(context, role);
        if read::<bool>(Some(role), "login") == Some(false) {
            without_login(context, role, name);
        }
    }
    if context.known(&["postgresql.roles"]) {
        unknown_groups(context, &groups);
        cycles(context, &groups);
    }
}

fn without_connections(context: &mut Context<'_>, role: &Value) {
    if let Some(limit) =
        get(Some(role), "connection_limit").filter(|_| read::<i32>(Some(role), "connection_limit") == Some(0))
    {
        let problem = Diagnostic::new(Code::OUT_OF_RANGE, limit.span, msg!("the connection limit 0 is out of range"));
        context.report(problem.help(msg!("For no limit, write `-1`. To prevent logins, write `login: no`.")));
    }
}

fn without_login(context: &mut Context<'_>, role: &Value, name: &str) {
    let role = Some(role);
    for (key, is_set) in [("password", true), ("connection_limit", true), ("parameters", !parameters(role).is_empty())]
    {
        let Some(span) = key_span(role, key).filter(|_| is_set) else { continue };
        let title = msg!("`{key}` has no effect, because the role `{name}` cannot log in");
        let problem = Diagnostic::new(Code::WITHOUT_LOGIN, span, title)
            .why(msg!("This key applies when a role logs in. The members of the role do not inherit it."))
            .help(msg!("Move the key to the roles that log in, or remove `login: no`."));
        context.report(problem.warning());
    }
}

fn unknown_groups(context: &mut Context<'_>, groups: &Groups<'_>) {
    let known: Vec<&str> = groups.keys().copied().chain(PREDEFINED_ROLES.map(|(name, _)| name)).collect();
    let exists: BTreeSet<&str> = known.iter().copied().collect();
    let all = groups.iter().flat_map(|(name, written)| written.iter().map(move |group| (*name, group)));
    for (name, (group, span)) in all.filter(|(_, (group, _))| !exists.contains(group.as_str())) {
        let problem =
            Diagnostic::new(Code::MEMBERSHIP, *span, msg!("the role `{name}` cannot be a member of `{group}`"));
        if [SUPERUSER, REPLICATION_ROLE, REWIND_ROLE, PROBE_ROLE].contains(&group.as_str()) {
            let why = msg!("A member of one of the cluster's internal roles could take control of the cluster.");
            context.report(problem.why(why).help(msg!("Use a predefined role such as `pg_monitor` instead.")));
            continue;
        }
        let help = if group.starts_with("pg_") {
            msg!("Valid values: {choices}.", choices = PREDEFINED_ROLES.map(|(name, _)| name).join(", "))
        } else {
            msg!("Add the role to `postgresql.roles`, with `login: no` if it is only a group.")
        };
        let why = msg!(
            "`member_of` accepts the roles in `postgresql.roles` and the predefined roles of PostgreSQL that can have members."
        );
        context.report(problem.why(why).help(context.with_nearest(group, known.iter().copied(), help)));
    }
}

/// Reports each membership that closes a cycle. The search is iterative, because a chain of memberships can be long.
fn cycles(context: &mut Context<'_>, groups: &Groups<'_>) {
    let (mut visited, mut on_path) = (BTreeSet::new(), BTreeSet::new());
    for (start, written) in groups {
        if !visited.insert(*start) {
            continue;
        }
        on_path.insert(*start);
        let mut path = vec![(*start, written.iter())];
        while let Some((name, remaining)) = path.last_mut() {
            let name = *name;
            let Some((group, span)) = remaining.next() else {
                on_path.remove(name);
                path.pop();
                continue;
            };
            if on_path.contains(group.as_str()) {
                context.report(
                    Diagnostic::new(Code::MEMBERSHIP, *span, msg!("the role `{name}` cannot be a member of `{group}`"))
                        .why(msg!("A role cannot be a member of itself, directly or through other roles."))
                        .help(msg!("Remove one of the memberships that form the cycle.")),
                );
            } else if let Some(next) = groups.get(group.as_str())
                && visited.insert(group.as_str())
            {
                on_path.insert(group.as_str());
                path.push((group.as_str(), next.iter()));
            }
        }
    }
}
