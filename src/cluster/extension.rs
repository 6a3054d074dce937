//! The extensions of the inventory, and what is known about the common ones on every operating system.

use std::collections::BTreeSet;

use super::{Postgresql, elements};
use crate::message::{Message, msg};

/// The parameter that lists the libraries which the server loads when it starts.
pub const PRELOAD: &str = "shared_preload_libraries";

/// The job scheduler. It can be created only in the database that [`CRON_DATABASE`] names.
pub const CRON: &str = "pg_cron";

/// The parameter that names the database of [`CRON`].
pub const CRON_DATABASE: &str = "cron.database_name";

/// The extensions that come with PostgreSQL's own packages, in at least one supported version.
const CONTRIB: &str = "adminpack amcheck autoinc bloom btree_gin btree_gist citext cube dblink dict_int dict_xsyn \
    earthdistance file_fdw fuzzystrmatch hstore insert_username intagg intarray isn lo ltree moddatetime old_snapshot \
    pageinspect pg_buffercache pg_freespacemap pg_logicalinspect pg_prewarm pg_stat_statements pg_surgery pg_trgm \
    pg_visibility pg_walinspect pgcrypto pgrowlocks pgstattuple plpgsql postgres_fdw refint seg sslinfo tablefunc tcn \
    tsm_system_rows tsm_system_time unaccent uuid-ossp xml2";

/// The extensions whose packages every platform knows.
const PACKAGED: [&str; 5] = [CRON, "pg_repack", "pgaudit", "postgis", "vector"];

/// The other extensions in the package of `postgis`.
const PARTS_OF_POSTGIS: [&str; 3] = ["postgis_raster", "postgis_sfcgal", "postgis_topology"];

/// The extensions that work only if the library of the same name is preloaded.
const PRELOADED: [&str; 3] = [CRON, "pg_stat_statements", "pgaudit"];

/// An extension or a module that every database node has.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Extension {
    /// Its name in `CREATE EXTENSION`.
    pub name: String,
    /// The package that provides it, instead of the platform's.
    pub package: Option<String>,
    /// The library to preload.
    pub library: Option<String>,
}

impl Extension {
    /// Returns the names that need no entry in `postgresql.extensions`.
    pub fn known() -> impl Iterator<Item = &'static str> {
        CONTRIB.split(' ').chain(PACKAGED).chain(PARTS_OF_POSTGIS)
    }

    /// Returns the SQL name of an extension whose project has another name. Other names are unchanged.
    pub fn sql_name(name: &str) -> &str {
        match name {
            "pgvector" => "vector",
            "PostGIS" => "postgis",
            "pgAudit" => "pgaudit",
            other => other,
        }
    }

    /// Returns the name of the extension whose package contains this one.
    pub fn provider(name: &str) -> &str {
        if PARTS_OF_POSTGIS.contains(&name) { "postgis" } else { name }
    }

    /// Returns whether every platform knows the separate package of an extension.
    pub fn has_known_package(name: &str) -> bool {
        PACKAGED.contains(&Self::provider(name))
    }

    /// Returns a warning if the name of the package contains another major version of PostgreSQL, as in `postgresql-17-hypopg`,
    /// `postgresql-plperl-17`, `postgresql17-plperl` or `hypopg_17`.
    pub fn other_major_version(&self, version: u16) -> Option<Message> {
        let package = self.package.as_deref()?;
        let major = |word: &str| word.parse::<u16>().ok().filter(|major| (10..=29).contains(major));
        let named = match package.split_once("postgresql") {
            Some((_, rest)) => rest.split(['-', '_']).find_map(major),
            None => package.split('-').find_map(|word| major(word.rsplit_once('_')?.1)),
        };
        let named = named.filter(|named| *named != version)?;
        Some(msg!("the package {package} is for PostgreSQL {named}, but the cluster has PostgreSQL {version}"))
    }

    /// Returns whether a value of [`PRELOAD`] lists a library.
    pub fn is_preloaded(library: &str, list: &str) -> bool {
        let is_same = |listed: &String| {
            let file = listed.strip_prefix("$libdir/").unwrap_or(listed);
            file.strip_suffix(".so").unwrap_or(file) == library.strip_suffix(".so").unwrap_or(library)
        };
        // Both parameters have the same syntax.
        elements("session_preload_libraries", list).unwrap_or_default().iter().any(is_same)
    }
}

impl Postgresql {
    /// Returns the extensions of `postgresql.extensions` and of all databases, sorted by name, each with its library.
    pub fn all_extensions(&self) -> Vec<Extension> {
        let of_databases = self.databases.iter().flat_map(|database| &database.extensions);
        let names: BTreeSet<&String> = self.extensions.iter().map(|entry| &entry.name).chain(of_databases).collect();
        let entry = |name: &str| self.extensions.iter().find(|entry| entry.name == name);
        let package = |name: &str| entry(name)?.package.clone();
        let complete = |name: &String| Extension {
            name: name.clone(),
            package: package(name).or_else(|| package(Extension::provider(name))),
            library: entry(name)
                .and_then(|entry| entry.library.clone())
                .or_else(|| PRELOADED.contains(&name.as_str()).then(|| name.clone())),
        };
        names.into_iter().map(complete).collect()
    }

    /// Returns the names of the databases that list an extension.
    pub fn databases_with<'a>(&'a self, extension: &'a str) -> impl Iterator<Item = &'a str> {
        let listing = self.databases.iter().filter(move |one| one.extensions.iter().any(|name| name == extension));
        listing.map(|database| database.name.as_str())
    }
}
