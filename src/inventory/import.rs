//! Adds the description of a migration's source to an inventory.
//!
//! Each object and each parameter is one line. A line that the inventory's own rules reject becomes a comment with the reason, so this
//! file repeats none of those rules.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::path::Path;

use super::{Diagnostics, load_text};
use crate::cluster::{
    Catalog, Cluster, Extension, FileOrigin, LocaleName, MAX_REPLICATION_SLOTS, Migration, POOLER_ROLE, PRELOAD,
    PROBE_ROLE, REPLICATION_ROLE, REWIND_ROLE, SUPERUSER, SourceDatabase, SourceRole,
};

/// The beginnings of the names of the parameters that stay behind: they concern the source's hosts, archive, replication or log files.
const LEFT_BEHIND: &str = "archive_ cluster_name config_file data_directory dynamic_shared_memory_type event_source \
    external_pid_file hba_file hosts_file hot_standby ident_file krb_ lc_messages listen_addresses log_destination log_directory log_file \
    log_line_prefix log_rotation_ log_truncate_ logging_collector max_slot_wal_keep_size password_encryption port primary_ \
    promote_trigger_file recovery_ repmgr. restore_command ssl stats_temp_directory sync_replication_slots \
    synchronized_standby_slots synchronous_standby_names syslog_ unix_socket_ wal_keep_ wal_log_hints";

/// The keys of `postgresql` that have entries. The empty one holds its single values.
const GROUPS: [&str; 6] = ["", "parameters", "extensions", "roles", "tablespaces", "databases"];

/// One line of the section `postgresql`.
pub(super) struct Entry {
    pub(super) group: &'static str,
    pub(super) text: String,
    /// Why the inventory's rules have rejected it.
    rejection: Option<String>,
}

/// Quotes a text for YAML. Only letters, digits and printable ASCII stay as they are, so that it remains one line.
pub(super) fn quoted(text: &str) -> String {
    let mut result = String::from('"');
    for letter in text.chars() {
        match letter {
            '"' | '\\' => result.extend(['\\', letter]),
            ' '..='~' => result.push(letter),
            _ if letter.is_alphanumeric() => result.push(letter),
            _ => _ = write!(result, "\\U{:08x}", u32::from(letter)),
        }
    }
    result + "\""
}

fn list<'a>(texts: impl IntoIterator<Item = &'a String>) -> String {
    format!("[{}]", texts.into_iter().map(|text| quoted(text)).collect::<Vec<_>>().join(", "))
}

/// Returns an item of a list of mappings.
fn item(name: &str, keys: impl IntoIterator<Item = String>) -> String {
    let keys: Vec<String> = [format!("name: {}", quoted(name))].into_iter().chain(keys).collect();
    format!("- {{{}}}", keys.join(", "))
}

/// Returns the keys that describe the locale of a database. There are none if the inventory cannot describe it.
fn locale(database: &SourceDatabase) -> Vec<String> {
    let name = match (database.provider.as_str(), &database.locale) {
        ("libc", _) if database.collate == database.ctype => &database.collate,
        ("icu", Some(tag)) => tag,
        _ => return Vec::new(),
    };
    let keys = [("locale", name), ("encoding", &database.encoding), ("locale_provider", &database.provider)];
    keys.map(|(key, value)| format!("{key}: {}", quoted(value))).into()
}

fn parameters(catalog: &Catalog) -> impl Iterator<Item = String> {
    let languages: BTreeSet<_> = catalog.databases.iter().map(|one| LocaleName::of(&one.collate).language()).collect();
    let is_kept = move |name: &str, value: &str| match name {
        "max_wal_senders" | "max_replication_slots" => {
            value.parse().is_ok_and(|count: i64| count > MAX_REPLICATION_SLOTS)
        }
        "wal_level" => value == "logical",
        // The new hosts get only the locales of the databases.
        "lc_monetary" | "lc_numeric" | "lc_time" => {
            LocaleName::of(value).language().is_none_or(|language| languages.contains(&Some(language)))
        }
        _ => !value.is_empty() && !LEFT_BEHIND.split(' ').any(|start| name.starts_with(start)),
    };
    catalog.parameters.iter().filter_map(move |(name, value)| {
        let value = if name == PRELOAD { catalog.preloaded(PRELOAD).join(",") } else { value.clone() };
        let is_number = value.parse::<i64>().is_ok_and(|number| number.to_string() == value);
        let is_word = name.chars().all(|letter| letter.is_ascii_alphanumeric() || "_.".contains(letter));
        let key = if is_word { name.clone() } else { quoted(name) };
        is_kept(name, &value).then(|| format!("{key}: {}", if is_number { value } else { quoted(&value) }))
    })
}

/// Returns an entry for each extension that is not in PostgreSQL's own packages, and for each library in a further package.
fn extensions(catalog: &Catalog) -> Vec<String> {
    let (mut names, mut packages, mut entries) = (BTreeSet::new(), BTreeSet::new(), Vec::new());
    let server = catalog.origins.get(&catalog.program());
    for (path, name) in catalog.files() {
        let is_extension = path.ends_with(".control");
        let package = match catalog.origins.get(&path) {
            origin if origin == server => continue,
            Some(FileOrigin::Package(package)) if package.ends_with("-contrib") => continue,
            Some(FileOrigin::Package(package)) => Some(package),
            _ => None,
        };
        let is_new_package = package.is_some_and(|package| packages.insert(package));
        if (is_extension || is_new_package) && names.insert(name.clone()) {
            let package = package.and_then(|package| on_new_hosts(&name, package, catalog.major));
            entries.push(item(&name, package.map(|package| format!("package: {}", quoted(&package)))));
        }
    }
    entries
}

/// Returns the name of a source's package on the new hosts, or `None` if the platform knows it. RHEL's own packages have no major
/// version in their names, and are built for another server than PGDG's.
fn on_new_hosts(extension: &str, package: &str, major: u16) -> Option<String> {
    if package.contains(&major.to_string()) {
        return Some(package.to_owned());
    }
    match package.strip_prefix("postgresql-pl") {
        Some(language) => Some(format!("postgresql{major}-pl{language}")),
        None => (!Extension::has_known_package(extension)).then(|| package.to_owned()),
    }
}

/// Returns whether quorate could manage a role without changing it.
fn is_describable(role: &SourceRole) -> bool {
    let is_own = [SUPERUSER, REPLICATION_ROLE, REWIND_ROLE, PROBE_ROLE, POOLER_ROLE].contains(&role.name.as_str());
    !(is_own || role.has("superuser") || role.has("bypassrls") || role.is_locked)
        && role.has("login") == role.password.is_some()
}

fn role(role: &SourceRole, listed: &BTreeSet<&String>) -> String {
    let granted = ["createdb", "createrole", "replication"].into_iter().filter(|attribute| role.has(attribute));
    let groups = role.member_of.iter().filter(|group| listed.contains(group) || group.starts_with("pg_"));
    let keys = granted
        .map(|attribute| format!("{attribute}: yes"))
        .chain((!role.has("login")).then(|| "login: no".to_owned()))
        .chain(role.connection_limit.map(|limit| format!("connection_limit: {limit}")))
        .chain(groups.clone().next().map(|_| format!("member_of: {}", list(groups))));
    item(&role.name, keys)
}

fn database(catalog: &Catalog, database: &SourceDatabase, cluster_locale: &[String]) -> String {
    let extensions = catalog.contents.get(&database.name).map(|contents| &contents.extensions);
    let extensions = extensions.filter(|names| !names.is_empty()).map(|names| format!("extensions: {}", list(names)));
    let locale = Some(locale(database)).filter(|keys| keys != cluster_locale).into_iter().flatten();
    item(&database.name, [format!("owner: {}", quoted(&database.owner))].into_iter().chain(locale).chain(extensions))
}

pub(super) fn entries(catalog: &Catalog) -> Vec<Entry> {
    let template = catalog.databases.iter().find(|database| database.name == "template0");
    let cluster_locale = template.map_or_default(locale);
    let has_md5 = catalog.roles.iter().any(|role| {
        role.has("login")
            && role.password.as_deref() == Some("md5")
            && role.verifier.is_none()
            && role.name != SUPERUSER
    });
    let values = [format!("version: {}", catalog.major)].into_iter().chain(cluster_locale.clone());
    let roles = || catalog.roles.iter().filter(|role| is_describable(role));
    let listed: BTreeSet<&String> = roles().map(|role| &role.name).collect();
    let tablespaces = catalog.tablespaces.iter().map(|tablespace| {
        let owner = listed.contains(&tablespace.owner).then(|| format!("owner: {}", quoted(&tablespace.owner)));
        item(&tablespace.name, [format!("location: {}", quoted(&tablespace.location))].into_iter().chain(owner))
    });
    let databases = catalog.databases.iter().filter(|one| one.is_open && one.name != "postgres");
    let texts: [Vec<String>; 6] = [
        values.chain(has_md5.then(|| "md5_passwords: yes".to_owned())).collect(),
        parameters(catalog).collect(),
        extensions(catalog),
        roles().map(|one| role(one, &listed)).collect(),
        tablespaces.collect(),
        databases.map(|one| database(catalog, one, &cluster_locale)).collect(),
    ];
    let of_group = |(group, texts): (&'static str, Vec<String>)| {
        texts.into_iter().map(move |text| Entry { group, text, rejection: None })
    };
    GROUPS.into_iter().zip(texts).flat_map(of_group).collect()
}

/// Appends the section `postgresql`. Also returns the index of the entry on each line that is no comment.
fn render(start: &str, entries: &[Entry]) -> (String, BTreeMap<usize, usize>) {
    let (mut lines, mut indexes) = (vec!["postgresql:".to_owned()], BTreeMap::new());
    let before = start.lines().count();
    for group in GROUPS {
        let of_group = || entries.iter().enumerate().filter(|(_, entry)| entry.group == group);
        if !group.is_empty() && of_group().any(|(_, entry)| entry.rejection.is_none()) {
            lines.push(format!("  {group}:"));
        }
        let indent = if group.is_empty() { "  " } else { "    " };
        for (index, Entry { text, rejection, .. }) in of_group() {
            if let Some(reason) = rejection {
                lines.extend([format!("{indent}# Left out: {}", quoted(reason)), format!("{indent}# {text}")]);
            } else {
                lines.push(format!("{indent}{text}"));
                indexes.insert(before + lines.len(), index);
            }
        }
    }
    (format!("{start}{}\n", lines.join("\n")), indexes)
}

/// Returns the text of an inventory with the section `migrate` appended.
pub fn with_migration(text: &str, source: &[String], port: u16, data_dir: &str) -> String {
    format!(
        "{}\n\n{}migrate:\n  source: {}\n  port: {port}\n  data_dir: {}\n\n",
        text.trim_end(),
        include_str!("starter/migrate.yml"),
        list(source),
        quoted(data_dir)
    )
}

/// An inventory that describes a source.
pub struct Imported {
    /// Its text.
    pub text: String,
    /// Its content.
    pub cluster: Cluster,
    /// The number of lines that were left out.
    pub left_out: usize,
}

/// Appends the sections `migrate` and `postgresql` to the text of an inventory that has neither.
///
/// # Errors
/// [`Diagnostics`] for the errors that are not in one of the appended entries.
pub fn import(text: &str, path: &Path, migration: &Migration, catalog: &Catalog) -> Result<Imported, Diagnostics> {
    let start = with_migration(text, &migration.source, migration.port, &catalog.data_dir);
    let mut entries = entries(catalog);
    // Each round rejects at least one more entry. The first entry is the version, without which there is no migration.
    loop {
        let (text, indexes) = render(&start, &entries);
        let errors = match load_text(&text, path) {
            Ok(cluster) => {
                let left_out = entries.iter().filter(|entry| entry.rejection.is_some()).count();
                return Ok(Imported { text, cluster, left_out });
            }
            Err(errors) => errors,
        };
        let rejections =
            errors.findings().filter_map(|error| Some((*indexes.get(&error.line)?, error.title.to_owned())));
        let mut rejections: BTreeMap<usize, String> = rejections.filter(|(index, _)| *index > 0).collect();
        if rejections.is_empty() {
            return Err(errors);
        }
        for (index, entry) in entries.iter_mut().enumerate() {
            entry.rejection = rejections.remove(&index).or_else(|| entry.rejection.take());
        }
    }
}
