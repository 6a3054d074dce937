//! A simulated PGDG repository for Debian 12 and 13. Both releases get Debian 12's PostgreSQL and Debian 13's `PgBouncer`.
//! Debian 13 also gets its own PostgreSQL.

use std::path::{Path, PathBuf};
use std::time::Instant;

use quorate::message::{Message, msg};

use super::archive::Archive;
use super::spec::Suite;
use super::{Error, cache, el, image, repository, wait};

/// The name under which the repository is cached.
pub(super) const REPOSITORY: &str = "pgdg-repository";
/// The name under which Debian 12's PostgreSQL is cached, as it is and compiled for Debian 13.
pub(super) const PACKAGES: &str = "pgdg-packages";

/// The major version of PostgreSQL in Debian 12.
const OLD: u16 = 15;
/// The major version of PostgreSQL in Debian 13.
pub(super) const NEW: u16 = 17;

/// The scripts that publish packages under PGDG's name. Simulated Ubuntu uses them too.
pub(super) const FILES: [(&str, &str); 4] = [
    MOUNT,
    ("pgdg.sh", include_str!("pgdg.sh")),
    ("tls.sh", include_str!("tls.sh")),
    ("trust.sh", include_str!("trust.sh")),
];
const MOUNT: (&str, &str) = ("mount.sh", include_str!("mount.sh"));

/// Returns the major version of PostgreSQL that a new lab of this release installs. Fails for a release that is not served.
pub(super) fn postgresql(suite: Suite) -> Result<u16, Error> {
    match suite {
        Suite::Trixie => Ok(NEW),
        Suite::Bookworm => Ok(OLD),
        Suite::Bullseye => Err(Error(msg!("the lab's PGDG repository serves only Debian 12 and Debian 13"))),
    }
}

/// Returns the layer that makes a host of this release trust the repository.
pub(super) fn layer(repository: &Path, suite: Suite) -> PathBuf {
    repository.join(suite.as_str())
}

/// Returns the repository, and builds it if it is not cached.
pub(super) fn ensure(archive: &Archive, event: &(dyn Fn(Message) + Sync)) -> Result<PathBuf, Error> {
    let bookworm = image::of_release(Suite::Bookworm, archive, event)?.to_string_lossy().into_owned();
    let trixie = image::of_release(Suite::Trixie, archive, event)?;
    let key = |lists: &[&[(&str, &str)]]| {
        let image = trixie.to_string_lossy();
        let mut parts = vec![bookworm.as_str(), &*image];
        parts.extend(lists.concat().iter().map(|(_, text)| *text));
        cache::key(&parts)
    };
    let compiler = [MOUNT, ("builder.sh", include_str!("packages.sh")), ("compile.sh", include_str!("compile.sh"))];
    let publisher =
        [&FILES[..], &[("builder.sh", include_str!("repository.sh")), ("pgbouncer.sh", include_str!("pgbouncer.sh"))]]
            .concat();
    cache::ensure(REPOSITORY, &key(&[&compiler, &publisher, &[el::SERVER]]), event, &|building| {
        let start = Instant::now();
        let packages = cache::ensure(PACKAGES, &key(&[&compiler]), event, &|building| {
            event(msg!("compiling PostgreSQL {major} for Debian 13 (only once; takes several minutes)", major = OLD));
            repository::build(&compiler, &[bookworm.clone(), OLD.to_string()], &trixie, building)
        })?;
        event(msg!("building the {like} package repository (only once; takes about a minute)", like = "PGDG"));
        let arguments = [bookworm.clone(), packages.to_string_lossy().into_owned(), NEW.to_string()];
        repository::build(&publisher, &arguments, &trixie, building)?;
        event(msg!(
            "{like} package repository built in {seconds} s",
            like = "PGDG",
            seconds = wait::seconds_since(start)
        ));
        Ok(())
    })
}
