//! The WAL directory and the tablespaces.

use std::path::Path;

use super::Context;
use crate::cluster::SUPERUSER;
use crate::inventory::diagnostic::{Code, Diagnostic};
use crate::inventory::tree::Span;
use crate::inventory::value::{get, list, text};
use crate::message::{msg, phrase};

/// The directories that contain the default data directories of the operating systems.
const DEFAULT_HOMES: [&str; 2] = ["/var/lib/postgresql", "/var/lib/pgsql"];

pub(super) fn check(context: &mut Context<'_>) {
    directories(context);
    names(context);
    references(context);
}

/// Returns one key of each entry of a list in `postgresql`.
fn column(context: &Context<'_>, entries: &str, key: &str) -> Vec<(String, Span)> {
    let items = list(get(Some(context.root), "postgresql"), entries).iter();
    items.filter_map(|item| Some((text(Some(item), key)?.to_owned(), get(Some(item), key)?.span))).collect()
}

fn directories(context: &mut Context<'_>) {
    let (cluster, postgresql) = (context.cluster, get(Some(context.root), "postgresql"));
    let wal = text(postgresql, "wal_dir").map(str::to_owned).zip(get(postgresql, "wal_dir").map(|value| value.span));
    let written: Vec<(String, Span)> = wal.into_iter().chain(column(context, "tablespaces", "location")).collect();
    let data_directories = super::components::data_directories(context);
    let are_known = data_directories.is_some();
    let mut taken = data_directories.unwrap_or_default();
    for (directory, span) in &written {
        let path = Path::new(directory);
        let overlapping = taken.iter().copied().find(|other| path.starts_with(other) || other.starts_with(path));
        let default = default_data(path).filter(|_| cluster.postgresql.data_dir.is_none());
        let overlapping = overlapping.or(default).filter(|_| are_known);
        let help = msg!("Choose a separate directory on the disk, such as `/srv/wal` or `/srv/fast/pg`.");
        if let Some(other) = overlapping {
            let title = msg!("the directory {directory} overlaps {other}", other = other.display().to_string());
            let why = msg!("Patroni deletes each of these directories as a whole, and a restore renames them.");
            context.report(Diagnostic::new(Code::PATH, *span, title).why(why).help(help));
        } else if path.starts_with("/usr") {
            let why = msg!("Patroni's systemd unit makes /usr read-only.");
            let title = msg!("the path is inside a system directory");
            context.report(Diagnostic::new(Code::PATH, *span, title).why(why).help(help));
        }
        taken.push(path);
    }
}

/// Returns the directory of default data directories that a path overlaps. Those are in a subdirectory for each major version.
fn default_data(path: &Path) -> Option<&Path> {
    DEFAULT_HOMES.map(Path::new).into_iter().find_map(|home| {
        let is_version = |name: &std::ffi::OsStr| name.to_string_lossy().parse::<u16>().is_ok();
        let version =
            path.ancestors().find(|one| one.parent() == Some(home) && one.file_name().is_some_and(is_version));
        version.or_else(|| home.starts_with(path).then_some(home))
    })
}

fn names(context: &mut Context<'_>) {
    let names = column(context, "tablespaces", "name");
    for (name, span) in names.iter().filter(|(name, _)| name.starts_with("pg_")) {
        context.report(
            Diagnostic::new(Code::TABLESPACE, *span, msg!("the tablespace name `{name}` is reserved"))
                .why(msg!("PostgreSQL reserves all tablespace names that begin with `pg_`."))
                .help(msg!("Choose another name.")),
        );
    }
    let (why, help) = (phrase!("Two tablespaces cannot have the same name."), phrase!("Merge the two entries."));
    context.twice(&names, Code::DUPLICATE_ENTRY, |name| msg!("the tablespace `{name}` is listed twice"), why, help);
}

fn references(context: &mut Context<'_>) {
    if !context.known(&["postgresql.roles", "postgresql.tablespaces"]) {
        return;
    }
    let (roles, tablespaces) = (column(context, "roles", "name"), column(context, "tablespaces", "name"));
    for (owner, span) in column(context, "tablespaces", "owner") {
        if owner != SUPERUSER && roles.iter().all(|(role, _)| *role != owner) {
            let known = roles.iter().map(|(role, _)| role.as_str()).chain([SUPERUSER]);
            let title = msg!("the tablespace owner `{owner}` is not listed in `postgresql.roles`");
            context.report(
                Diagnostic::new(Code::TABLESPACE, span, title)
                    .why(msg!("The owner must exist before the tablespace is created."))
                    .help(context.with_nearest(
                        &owner,
                        known,
                        msg!("Add the role to `postgresql.roles`, or remove `owner`."),
                    )),
            );
        }
    }
    for (name, span) in column(context, "databases", "tablespace") {
        if name != "pg_default" && tablespaces.iter().all(|(listed, _)| *listed != name) {
            let known = tablespaces.iter().map(|(listed, _)| listed.as_str()).chain(["pg_default"]);
            let help = msg!("Add the tablespace to `postgresql.tablespaces`, or remove `tablespace`.");
            let title = msg!("the tablespace `{name}` is not listed in `postgresql.tablespaces`");
            context.report(
                Diagnostic::new(Code::TABLESPACE, span, title)
                    .why(msg!("The tablespace must exist on every database node before the database is created."))
                    .help(context.with_nearest(&name, known, help)),
            );
        }
    }
}
