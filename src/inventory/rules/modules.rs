//! Warns about extensions, modules and their parameters that would have no effect. These libraries are not added automatically,
//! because that would restart an installed cluster.

use super::Context;
use crate::cluster::{Cluster, Extension, PRELOAD};
use crate::inventory::diagnostic::{Code, Diagnostic};
use crate::inventory::schema::closest;
use crate::inventory::tree::Span;
use crate::inventory::value::{Take, get, list, parameters};
use crate::message::{Message, msg};

/// Libraries that work only if they are preloaded, and that have no `CREATE EXTENSION`.
const PRELOADED_MODULES: &str = "auth_delay auto_explain basebackup_to_shell passwordcheck pg_failover_slots pg_overexplain plan_filter safeupdate sepgsql";

/// Extensions that work only if the library of the same name is preloaded.
const PRELOADED_EXTENSIONS: &str = "citus credcheck pg_cron pg_duckdb pg_hint_plan pg_net pg_qualstats pg_show_plans pg_squeeze \
    pg_stat_kcache pg_stat_monitor pg_stat_statements pg_store_plans pg_tde pg_wait_sampling pgaudit pgauditlogtofile pglogical \
    set_user timescaledb";

/// Libraries that PostgreSQL loads on demand, and that have no `CREATE EXTENSION`.
const PLUGINS: &str = "basic_archive pgoutput test_decoding wal2json";

/// Each suggestion compares a name with all known ones.
const MOST_SUGGESTIONS: usize = 5;

fn is_in(names: &str, name: &str) -> bool {
    names.split(' ').any(|one| one == name)
}

fn needs_preloading(name: &str) -> bool {
    is_in(PRELOADED_MODULES, name) || is_in(PRELOADED_EXTENSIONS, name)
}

/// Returns the problem with a module that is listed for a database, or `None` if the name may be an extension.
pub(super) fn not_an_extension(name: &str, span: Span) -> Option<Diagnostic> {
    (is_in(PRELOADED_MODULES, name) || is_in(PLUGINS, name)).then(|| {
        let remove = msg!("Remove it from the extensions of the database.");
        let help = Message::sentences([remove].into_iter().chain(needs_preloading(name).then(|| how_to_preload(name))));
        Diagnostic::new(Code::CHOICE, span, msg!("`{name}` is a module, which `CREATE EXTENSION` cannot create"))
            .help(help)
    })
}

fn how_to_preload(name: &str) -> Message {
    msg!(
        "To preload it, set `library: {name}` in an entry `name: {name}` of `postgresql.extensions`. On an installed cluster, this restarts PostgreSQL on one node at a time."
    )
}

/// Returns whether the inventory loads a library for some server or session.
fn is_loaded(cluster: &Cluster, extensions: &[Extension], library: &str) -> bool {
    let postgresql = &cluster.postgresql;
    let of_sessions = postgresql.roles.iter().map(|role| &role.parameters);
    let of_sessions = of_sessions.chain(postgresql.databases.iter().map(|database| &database.parameters));
    let all = cluster.nodes.iter().map(|node| &node.parameters).chain([&postgresql.parameters]).chain(of_sessions);
    let lists = all.flatten().filter(|(name, _)| [PRELOAD, "session_preload_libraries"].contains(&name.as_str()));
    let mut lists =
        lists.map(|(_, list)| list.to_string()).chain(extensions.iter().filter_map(|one| one.library.clone()));
    lists.any(|list| Extension::is_preloaded(library, &list))
}

pub(super) fn check(context: &mut Context<'_>) {
    if !context.known(&["postgresql", "nodes"]) {
        return;
    }
    let (cluster, postgresql) = (context.cluster, get(Some(context.root), "postgresql"));
    let extensions = cluster.postgresql.all_extensions();
    let mut problems = Vec::new();
    let mut mentions = Vec::new();
    for value in list(postgresql, "extensions") {
        let Some(entry) = Extension::take(Some(value)) else { continue };
        let name = entry.name.as_str();
        if needs_preloading(name) {
            mentions.push((entry.name.clone(), value.span));
        } else if entry.package.is_none()
            && entry.library.is_none()
            && !Extension::has_known_package(name)
            && cluster.postgresql.databases_with(name).next().is_none()
        {
            problems.push(unused(name, value.span, problems.len() < MOST_SUGGESTIONS));
        }
        if let (Some(version), Some(package)) = (cluster.postgresql.version, get(Some(value), "package")) {
            let mismatch = entry.other_major_version(version);
            problems.extend(mismatch.map(|title| {
                Diagnostic::new(Code::MISREAD, package.span, title)
                    .help(msg!("Name the package for PostgreSQL {version}. A server cannot load the extensions of another major version."))
            }));
        }
    }
    let nodes = context.written_nodes();
    for parameter in nodes.iter().map(|node| Some(node.value)).chain([postgresql]).flat_map(parameters) {
        let Some((prefix, _)) = parameter.name.as_str().split_once('.') else { continue };
        let library = if prefix == "cron" { "pg_cron" } else { prefix };
        if needs_preloading(library) && mentions.iter().all(|(name, _)| name != library) {
            mentions.push((library.to_owned(), parameter.name_span));
        }
    }
    for (name, span) in mentions.iter().filter(|(name, _)| !is_loaded(cluster, &extensions, name)) {
        let title = msg!("`{name}` has no effect, because its library is not preloaded");
        problems.push(Diagnostic::new(Code::MISREAD, *span, title).help(how_to_preload(name)));
    }
    context.problems.extend(problems.into_iter().map(Diagnostic::warning));
}

fn unused(name: &str, span: Span, suggests: bool) -> Diagnostic {
    let known: Vec<&str> = Extension::known().chain(PRELOADED_MODULES.split(' ')).collect();
    let close = suggests.then(|| closest(name, &known)).flatten().filter(|close| *close != name);
    let close = close.map(|close| msg!("Did you mean `{close}`?"));
    let help = msg!(
        "To create the extension, list it in `postgresql.databases[].extensions`. If it is not part of PostgreSQL, also set its `package` here."
    );
    Diagnostic::new(Code::MISREAD, span, msg!("this entry neither installs nor creates `{name}`"))
        .help(Message::sentences(close.into_iter().chain([help])))
}
