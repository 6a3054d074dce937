//! The rules that all names share: the nearest known name, names that differ only in case, reserved names and repeated list items.

use std::collections::{BTreeMap, BTreeSet};

use super::Context;
use super::databases::{OWN_DATABASES, OWN_ROLES};
use crate::cluster::hba::Name;
use crate::cluster::{EXPORTER_ROLE, HbaRule, POOLER_AUTH_DATABASE, POOLER_ROLE};
use crate::inventory::diagnostic::{Code, Diagnostic};
use crate::inventory::parameter::Parameter;
use crate::inventory::schema::{Kind, Word, Written, closest, did_you_mean, neighbor_hint};
use crate::inventory::tree::{Span, show};
use crate::inventory::value::{Data, Take};
use crate::message::{Message, msg};

/// Each suggestion compares a name with all known ones.
const MOST_SUGGESTIONS: usize = 20;

const ROLES: &str = "postgresql.roles[].name";
const DATABASES: &str = "postgresql.databases[].name";

/// The names that an optional feature uses, with the key of that feature.
const RESERVED: [(&str, &str, &str); 4] = [
    (ROLES, EXPORTER_ROLE, "monitoring.postgres_exporter"),
    (ROLES, POOLER_ROLE, "pgbouncer"),
    (DATABASES, POOLER_AUTH_DATABASE, "pgbouncer"),
    (DATABASES, "pgbouncer", "pgbouncer"),
];

/// A name with its place.
type Named = (String, Span);

impl Context<'_> {
    /// Returns the texts at a path such as `nodes[].name`.
    pub(super) fn texts(&self, path: &str) -> Vec<Named> {
        let values = self.written.iter().filter(|written| &*written.path == path);
        values.filter_map(|written| Some((written.value.text()?.to_owned(), written.value.span))).collect()
    }

    /// Returns the known name that a misspelled one most likely means.
    fn nearest<'a>(&self, name: &str, known: impl IntoIterator<Item = &'a str>) -> Option<&'a str> {
        if self.suggestions.replace(self.suggestions.get() + 1) >= MOST_SUGGESTIONS {
            return None;
        }
        let known: BTreeMap<String, &str> =
            known.into_iter().map(|one| (one.to_lowercase().replace('-', "_"), one)).collect();
        known.get(closest(name, &known.keys().map(String::as_str).collect::<Vec<_>>())?).copied()
    }

    /// Returns the hint for a name that is not one of the known ones.
    pub(super) fn with_nearest<'a>(
        &self,
        name: &str,
        known: impl IntoIterator<Item = &'a str>,
        help: Message,
    ) -> Message {
        let nearest = self.nearest(name, known).map(|nearest| did_you_mean(&show(nearest)));
        Message::sentences(nearest.into_iter().chain([help]))
    }

    /// Returns the hint for a name that is not in `postgresql.roles`. A reserved name cannot be added there.
    pub(super) fn with_nearest_role(&self, name: &str, help: Message) -> Message {
        if OWN_ROLES.contains(&name) || name.eq_ignore_ascii_case("public") || name.starts_with("pg_") {
            return msg!("`{name}` is reserved. Name one of your own roles from `postgresql.roles`.");
        }
        self.with_nearest(name, self.cluster.postgresql.roles.iter().map(|role| role.name.as_str()), help)
    }

    /// Returns the hint for a key that needs a database node. The name of an unsuitable node is no misspelling.
    pub(super) fn with_nearest_node(&self, name: &str, help: Message) -> Message {
        if self.cluster.nodes.iter().any(|node| node.name.as_str() == name) {
            return help;
        }
        self.with_nearest(name, self.cluster.database_nodes().map(|node| node.name.as_str()), help)
    }
}

/// Runs after the other rules, and skips the values that they have reported.
pub(super) fn check(context: &mut Context<'_>) {
    let mut found =
        [case_twins(context), reserved(context), repeated_items(context), misspelled(context), no_paths(context)]
            .concat();
    let reported: BTreeSet<Span> = context.problems.iter().map(|problem| problem.primary.span).collect();
    found.retain(|problem| !reported.contains(&problem.primary.span));
    point_to_neighbors(context);
    context.problems.extend(found.into_iter().map(Diagnostic::warning));
}

fn case_twins(context: &Context<'_>) -> Vec<Diagnostic> {
    let built_in = OWN_ROLES.iter().chain(&["public"]).map(|name| (ROLES, *name));
    let built_in = built_in.chain(OWN_DATABASES.map(|name| (DATABASES, name)));
    let mut first: BTreeMap<_, _> = built_in.map(|(path, name)| ((path, name.to_owned()), name)).collect();
    let defines_name = |written: &&Written<'_>| {
        matches!(written.kind, Kind::Text(Word::Object | Word::Zone | Word::Extension))
            && ["name", "zone", "schema"].contains(&written.field.key)
    };
    let mut found = Vec::new();
    for written in context.written.iter().filter(defines_name) {
        let Some(name) = written.value.text() else { continue };
        let other = *first.entry((&*written.path, name.to_lowercase())).or_insert(name);
        if other != name {
            let title = msg!("`{name}` and `{other}` differ only in case", name = show(name), other = show(other));
            let why = msg!("These names are case-sensitive, so they count as two.");
            let help = msg!("Use one spelling, or names that differ more.");
            found.push(Diagnostic::new(Code::MISREAD, written.value.span, title).why(why).help(help));
        }
    }
    found
}

fn reserved(context: &Context<'_>) -> Vec<Diagnostic> {
    let mut found = Vec::new();
    for (path, name, key) in RESERVED {
        for (_, span) in context.texts(path).iter().filter(|(written, _)| written == name) {
            let problem = match path {
                ROLES => Diagnostic::new(Code::BUILT_IN_ROLE, *span, msg!("the role name `{name}` is reserved")),
                _ => Diagnostic::new(Code::BUILT_IN_DATABASE, *span, msg!("the database name `{name}` is reserved")),
            };
            found.push(problem.why(msg!("quorate uses this name for `{key}`.")).help(msg!("Choose another name.")));
        }
    }
    found
}

/// The arguments of a command may repeat, and so may the directives of a unit.
fn repeated_items(context: &Context<'_>) -> Vec<Diagnostic> {
    let mut found = Vec::new();
    for written in context.written {
        let (Kind::List(Kind::Text(word)), Data::List(items)) = (written.kind, &written.value.data) else { continue };
        let mut seen = BTreeSet::new();
        for item in items.iter().filter(|_| !matches!(word, Word::Argument | Word::Protection | Word::Hba)) {
            if let Some(text) = item.text().filter(|text| !seen.insert(*text)) {
                let title = msg!("`{key}` lists `{name}` twice", key = written.field.key, name = show(text));
                found.push(
                    Diagnostic::new(Code::DUPLICATE_ENTRY, item.span, title)
                        .help(msg!("Remove one of the two entries.")),
                );
            }
        }
    }
    found
}

/// These keys may also name an object that the inventory lacks, so only a similar name that is otherwise unused shows a mistake.
fn misspelled(context: &Context<'_>) -> Vec<Diagnostic> {
    let in_rules = |field: fn(&HbaRule) -> Vec<Name>| -> Vec<Named> {
        let rules = context.written.iter().filter(|written| matches!(written.kind, Kind::Text(Word::Hba)));
        let rules = rules.filter_map(|written| Some((HbaRule::take(Some(written.value))?, written.value.span)));
        let names = rules.flat_map(|(rule, span)| field(&rule).into_iter().map(move |name| (name, span)));
        let exact = names.filter_map(|(name, span)| match name {
            Name::Exact(name) => Some((name, span)),
            Name::Pattern(pattern) => Some((pattern.strip_prefix('+')?.to_owned(), span)),
            Name::All | Name::Replication | Name::SameUser => None,
        });
        exact.collect()
    };
    let in_parameters = |names: &[&str]| -> Vec<Named> {
        let all = context.written.iter().flat_map(|written| match &written.value.data {
            Data::Parameters(parameters) => parameters.as_slice(),
            _ => &[],
        });
        let items = |one: &Parameter| -> Vec<Named> {
            one.value.to_string().split(',').map(|item| (item.trim().to_owned(), one.span)).collect()
        };
        all.filter(|one| names.contains(&one.name.as_str())).flat_map(items).collect()
    };
    let mut found = Vec::new();
    for (references, path) in [
        (context.texts("pgbouncer.databases[].name"), DATABASES),
        (context.texts("postgresql.slots[].database"), DATABASES),
        (in_rules(HbaRule::databases), DATABASES),
        (in_rules(HbaRule::roles), ROLES),
        (in_parameters(&["role"]), ROLES),
        (in_parameters(&["default_tablespace", "temp_tablespaces"]), "postgresql.tablespaces[].name"),
        (in_parameters(&["synchronized_standby_slots"]), "postgresql.slots[].name"),
    ] {
        let declared = context.texts(path);
        let declared: BTreeSet<&str> = declared.iter().map(|(name, _)| name.as_str()).collect();
        let used: BTreeSet<&str> = references.iter().map(|(name, _)| name.as_str()).collect();
        let is_known = |name: &str| {
            declared.contains(name)
                || OWN_ROLES.contains(&name)
                || OWN_DATABASES.contains(&name)
                || name.starts_with("pg_")
        };
        for (name, span) in references.iter().filter(|(name, _)| !is_known(name)) {
            if let Some(nearest) = context.nearest(name, declared.difference(&used).copied()) {
                let title =
                    msg!("`{name}` is not in `{key}`", name = show(name), key = path.trim_end_matches("[].name"));
                found.push(Diagnostic::new(Code::MISREAD, *span, title).help(did_you_mean(&show(nearest))));
            }
        }
    }
    found
}

/// Any text is a valid path, also a URL or a public key that belongs to another key.
fn no_paths(context: &Context<'_>) -> Vec<Diagnostic> {
    let paths = context.written.iter().filter(|written| matches!(written.kind, Kind::Text(Word::Path | Word::SshPath)));
    let misread = paths.filter_map(|written| {
        let text = written.value.text().filter(|text| text.contains("://") || text.contains(" AAAA"))?;
        let title = msg!("`{key}` is read as a path", key = &*written.path);
        let help = neighbor_hint(text, written.field, written.neighbors).into_iter();
        let help = Message::sentences(help.chain([msg!("Write the path of a file or directory.")]));
        Some(Diagnostic::new(Code::MISREAD, written.value.span, title).hide().help(help))
    });
    misread.collect()
}

/// Adds a hint to an error about a name that is a value of another key, as in `nodes: sync` for `to: sync`.
fn point_to_neighbors(context: &mut Context<'_>) {
    let is_name = |written: &&Written<'_>| matches!(written.kind, Kind::Text(Word::Node | Word::Object | Word::Locale));
    let names: BTreeMap<Span, _> =
        context.written.iter().filter(is_name).map(|written| (written.value.span, written)).collect();
    for problem in context.problems.iter_mut().filter(|problem| !problem.is_warning && problem.others.is_empty()) {
        if let Some(written) = names.get(&problem.primary.span).filter(|written| written.field.key != "name") {
            problem
                .suggest(written.value.text().and_then(|text| neighbor_hint(text, written.field, written.neighbors)));
        }
    }
}
