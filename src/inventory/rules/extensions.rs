//! Extensions: each one must be known or declared, and the parameters must not prevent it from working.

use super::Context;
use super::modules::not_an_extension;
use crate::cluster::{CRON, CRON_DATABASE, Extension, NodeRole, PRELOAD};
use crate::inventory::diagnostic::{Code, Diagnostic};
use crate::inventory::schema::closest;
use crate::inventory::tree::Span;
use crate::inventory::value::{Take, Value, get, list, parameters};
use crate::message::{Message, msg, phrase};

/// Each suggestion compares a name with all known ones.
const MOST_SUGGESTIONS: usize = 5;

/// The names of extensions, each with its place.
type Names = Vec<(String, Span)>;

pub(super) fn check(context: &mut Context<'_>) {
    let postgresql = get(Some(context.root), "postgresql");
    let named = |value: &Value| Some((String::take(Some(value))?, value.span));
    let entries: Names =
        list(postgresql, "extensions").iter().filter_map(|one| named(get(Some(one), "name")?)).collect();
    let of_database = |database| list(Some(database), "extensions").iter().filter_map(named).collect::<Names>();
    let of_databases: Vec<Names> = list(postgresql, "databases").iter().map(of_database).collect();
    for names in of_databases.iter().chain([&entries]) {
        context.twice(
            names,
            Code::DUPLICATE_ENTRY,
            |name| msg!("the extension `{name}` is listed twice"),
            phrase!("An extension can appear only once in each list."),
            phrase!("Merge the two entries."),
        );
    }
    if context.known(&["postgresql.extensions"]) {
        unknown(context, &entries, &of_databases);
    }
    if context.known(&["postgresql.databases"]) {
        cron(context, &of_databases);
    }
    own_libraries(context);
}

fn unknown(context: &mut Context<'_>, entries: &[(String, Span)], of_databases: &[Names]) {
    let mut known: Vec<&str> = Extension::known().collect();
    known.extend(entries.iter().map(|(name, _)| name.as_str()));
    let mut unknown = Vec::new();
    for (name, span) in of_databases.iter().flatten() {
        let is_known = known.contains(&name.as_str());
        match not_an_extension(name, *span) {
            Some(problem) => context.report(if is_known { problem.warning() } else { problem }),
            None => unknown.extend((!is_known).then_some((name, span))),
        }
    }
    for (index, (name, span)) in unknown.into_iter().enumerate() {
        let close = (index < MOST_SUGGESTIONS).then(|| closest(name, &known)).flatten();
        let close = close.map(|close| msg!("Did you mean `{close}`?"));
        let help =
            msg!("For any other extension, add `{{name: {name}, package: PACKAGE}}` to `postgresql.extensions`.");
        context.report(
            Diagnostic::new(Code::CHOICE, *span, msg!("the package of the extension `{name}` is not known"))
                .why(msg!("quorate installs the package of each extension on every database node."))
                .help(Message::sentences(close.into_iter().chain([help]))),
        );
    }
}

fn cron(context: &mut Context<'_>, of_databases: &[Names]) {
    let why = msg!("pg_cron can be created only in the one database that `cron.database_name` names.");
    let mut places = of_databases.iter().filter_map(|names| names.iter().find(|(name, _)| name == CRON));
    let Some((_, first)) = places.next() else { return };
    if let Some((_, second)) = places.next() {
        context.report(
            Diagnostic::new(Code::DUPLICATE_ENTRY, *second, msg!("pg_cron is listed in more than one database"))
                .also(*first, msg!("first used here"))
                .why(why)
                .help(msg!("List pg_cron in one database, and use `cron.schedule_in_database` for the others.")),
        );
        return;
    }
    let cluster = context.cluster;
    let Some(database) = cluster.postgresql.databases_with(CRON).next() else { return };
    let nodes = context.written_nodes();
    let owners = nodes.iter().map(|node| Some(node.value)).chain([get(Some(context.root), "postgresql")]);
    let given = owners.flat_map(parameters).filter(|parameter| parameter.name.as_str() == CRON_DATABASE);
    for parameter in given.filter(|parameter| parameter.value.to_string() != database) {
        let title = msg!("`cron.database_name` does not name the database that lists pg_cron");
        context.report(
            Diagnostic::new(Code::PARAMETER_VALUE, parameter.span, title)
                .also(*first, Message::default())
                .why(why.clone())
                .help(msg!("Remove the parameter. quorate sets it to `{database}`.")),
        );
    }
}

/// A node's own list of libraries replaces the one that quorate completes.
fn own_libraries(context: &mut Context<'_>) {
    let extensions = context.cluster.postgresql.all_extensions();
    let nodes = context.written_nodes();
    let database_nodes = nodes.iter().filter(|node| node.has_role(NodeRole::Database));
    let given = database_nodes.flat_map(|node| parameters(Some(node.value)));
    for parameter in given.filter(|parameter| parameter.name.as_str() == PRELOAD) {
        let listed = parameter.value.to_string();
        let needed = extensions.iter().filter_map(|extension| extension.library.as_deref());
        let missing: Vec<&str> = needed.filter(|library| !Extension::is_preloaded(library, &listed)).collect();
        if !missing.is_empty() {
            let title = msg!("this node does not preload {libraries}", libraries = missing.join(", "));
            context.report(
                Diagnostic::new(Code::PARAMETER_VALUE, parameter.span, title)
                    .why(msg!(
                        "A node's own value replaces the cluster's, so the extensions would not work on this node."
                    ))
                    .help(msg!("Add the libraries to the value, or move the parameter to `postgresql.parameters`.")),
            );
        }
    }
}
