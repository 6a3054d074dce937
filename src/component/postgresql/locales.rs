//! Locales and encodings: their packages, their options of `CREATE DATABASE`, and the comparison with existing databases.

use std::collections::BTreeSet;

use super::Object;
use super::sql::literal;
use crate::cluster::{Cluster, Locale, LocaleName};
use crate::component::inputs::NodeInputs;
use crate::health::{Database, DatabaseLocale};
use crate::message::{Message, msg};

/// Returns the packages of the declared locales. ICU's locales come with PostgreSQL.
pub(super) fn packages(node: &NodeInputs<'_>) -> BTreeSet<String> {
    let package = |locale: Locale| Some(node.platform.locale_package(LocaleName::of(&locale.libc).language()?));
    node.inputs.cluster.postgresql.locales().filter_map(package).collect()
}

fn libc_options(encoding: &str, collate: &str, ctype: &str) -> String {
    let [encoding, collate, ctype] = [encoding, collate, ctype].map(literal);
    format!("TEMPLATE template0 ENCODING {encoding} LC_COLLATE {collate} LC_CTYPE {ctype}")
}

fn options(locale: &Locale) -> String {
    let icu = locale.icu.as_ref().map(|tag| format!(" LOCALE_PROVIDER icu ICU_LOCALE {}", literal(tag)));
    libc_options(locale.encoding.as_str(), &locale.libc, &locale.libc) + &icu.unwrap_or_default()
}

/// Returns the SQL that appends a database's options to the text of its `CREATE DATABASE` statement. It is empty without a locale.
pub(super) fn appended(locale: Option<Locale>) -> String {
    let Some(locale) = locale else { return String::new() };
    // The template may use ICU. PostgreSQL 13 and 14 do not have this option.
    let provider = if locale.icu.is_some() {
        ""
    } else {
        " || CASE WHEN current_setting('server_version_num')::int >= 150000 THEN ' LOCALE_PROVIDER libc' ELSE '' END"
    };
    format!(" || ' ' || {}{provider}", literal(&options(&locale)))
}

/// Returns the options that a node tests on a temporary instance: those of the `planned` databases. A node without a running server
/// also tests the cluster's, and every locale that the leader uses, whether or not the inventory declares it.
pub(super) fn to_test(
    cluster: &Cluster,
    planned: &BTreeSet<String>,
    is_new: bool,
    leader: Option<&Database>,
) -> BTreeSet<String> {
    let postgresql = &cluster.postgresql;
    let databases = postgresql.databases.iter();
    let databases = databases.filter(|one| is_new || planned.contains(&Object::Database(one.name.as_str()).key()));
    let declared = databases.filter_map(|one| postgresql.database_locale(one));
    let declared = declared.chain(postgresql.cluster_locale().filter(|_| is_new)).map(|locale| options(&locale));
    let in_use = leader.filter(|_| is_new).into_iter().flat_map(|leader| leader.locales.values());
    let in_use = in_use
        .filter(|found| [&found.collate, &found.ctype].iter().any(|name| LocaleName::of(name).language().is_some()));
    declared.chain(in_use.map(|found| libc_options(&found.encoding, &found.collate, &found.ctype))).collect()
}

/// Describes how the cluster was initialized, if the inventory asks for something else.
pub fn changed_cluster_locale(cluster: &Cluster, leader: &Database) -> Option<Message> {
    // Unlike the other two databases of initdb, template0 is practically never recreated.
    let (found, wanted) = difference(leader.locales.get("template0")?, &cluster.postgresql.cluster_locale()?)?;
    Some(msg!("the cluster was created with {found}, but the inventory requires {wanted}"))
}

/// Describes the existing databases for which the inventory asks for other settings.
pub fn changed_database_locales(cluster: &Cluster, leader: &Database) -> Vec<Message> {
    let changed = |database: &crate::cluster::Database| {
        let name = database.name.as_str();
        let (found, wanted) = difference(leader.locales.get(name)?, &cluster.postgresql.database_locale(database)?)?;
        Some(msg!("database {name} was created with {found}, but the inventory requires {wanted}"))
    };
    cluster.postgresql.databases.iter().filter_map(changed).collect()
}

/// Returns the existing and the wanted settings in the inventory's notation, if they differ.
fn difference(found: &DatabaseLocale, wanted: &Locale) -> Option<(String, String)> {
    let is_same = match &wanted.icu {
        Some(tag) => found.provider == "icu" && subtags(&found.locale) == subtags(tag),
        None => found.provider == "libc" && [&found.collate, &found.ctype].iter().all(|name| same(name, &wanted.libc)),
    };
    if is_same && found.encoding == wanted.encoding.as_str() {
        return None;
    }
    let show = |locale: &str, encoding: &str, provider: &str| {
        format!("`locale: {locale}, encoding: {encoding}, locale_provider: {provider}`")
    };
    let name = if found.provider != "libc" {
        found.locale.clone()
    } else if found.collate == found.ctype {
        found.collate.clone()
    } else {
        format!("LC_COLLATE={} LC_CTYPE={}", found.collate, found.ctype)
    };
    let (locale, provider) = wanted.icu.as_ref().map_or((&wanted.libc, "libc"), |tag| (tag, "icu"));
    Some((show(&name, &found.encoding, &found.provider), show(locale, wanted.encoding.as_str(), provider)))
}

/// Compares locales of the C library. The codeset has several spellings and follows from the encoding, but `C` is not `C.UTF-8`.
fn same(one: &str, other: &str) -> bool {
    let (one, other) = (LocaleName::of(one), LocaleName::of(other));
    (one.base, one.modifier) == (other.base, other.modifier)
        && (one.language().is_some() || one.codeset.is_some() == other.codeset.is_some())
}

/// PostgreSQL 16 and later store a canonical tag: they change the case, sort the keywords and omit the value `true`.
fn subtags(tag: &str) -> Vec<String> {
    let tag = tag.to_ascii_lowercase().replace('_', "-").replace("-true", "").replace("-false", "=false");
    let mut subtags: Vec<String> = tag.split('-').map(str::to_owned).collect();
    subtags.sort();
    subtags
}
