//! The base image of a release: a plain, bare Debian server that all hosts share read-only, or one that looks like another system.
//!
//! It is built once by mmdebstrap and kept under a name that holds a hash of all that went into it: another archive or another CA
//! makes another image.

use std::path::{Path, PathBuf};
use std::time::Instant;

use quorate::message::{Message, msg, phrase};

use super::archive::Archive;
use super::like::{Like, Rhel};
use super::spec::Suite;
use super::{Error, cache, el, program, wait};

/// What a plain Debian server has and the product meets; no python3: hosts are bare.
const PACKAGES: &str = "systemd,systemd-sysv,dbus,openssh-server,sudo,iproute2,iputils-ping,procps,netbase,nftables,tzdata,\
    less,ca-certificates";
/// Run with the image's folder as its first argument, after the packages are there.
const CUSTOMIZE: &str = include_str!("image.sh");

/// How an image is made.
struct Recipe {
    /// What the hosts are, for people.
    name: &'static str,
    suite: Suite,
    packages: String,
    /// More arguments for mmdebstrap.
    options: Vec<String>,
    /// What its face is made of, if it has another one.
    look: Option<Rhel>,
}

/// The image of a release, built if it isn't there.
pub(super) fn of_release(suite: Suite, archive: &Archive, event: &(dyn Fn(Message) + Sync)) -> Result<PathBuf, Error> {
    let key = cache::key(&[suite.as_str(), PACKAGES, CUSTOMIZE, &archive.root, &archive.security]);
    let options = vec![format!("--customize-hook={CUSTOMIZE}")];
    let recipe = Recipe { name: suite.as_str(), suite, packages: PACKAGES.to_owned(), options, look: None };
    ensure(&recipe, &key, archive, event)
}

/// The image of what looks like another system, built if it isn't there.
pub(super) fn of_look(like: Like, archive: &Archive, event: &(dyn Fn(Message) + Sync)) -> Result<PathBuf, Error> {
    // Simulated Ubuntu is a layer over the plain image.
    let Like::Rhel(release) = like else { return of_release(like.suite(), archive, event) };
    let packages = el::packages(release);
    let mut parts = vec![like.as_str(), release.version().1, &packages, el::OPTIONS, &archive.root, &archive.security];
    parts.extend(el::IMAGE_FILES.iter().map(|(_, text)| *text));
    let key = cache::key(&parts);
    let recipe = Recipe {
        name: like.as_str(),
        suite: like.suite(),
        options: el::options(release),
        look: Some(release),
        packages,
    };
    ensure(&recipe, &key, archive, event)
}

/// The image of a recipe, built if it isn't there.
fn ensure(recipe: &Recipe, key: &str, archive: &Archive, event: &(dyn Fn(Message) + Sync)) -> Result<PathBuf, Error> {
    cache::ensure(recipe.name, key, event, &|building| {
        let start = Instant::now();
        let left_out = |suite: &str| {
            event(msg!("the mirror does not provide {suite}-updates or {suite}-security; continuing without them"));
        };
        event(msg!(
            "building the {suite} image from {archive} (only once; takes about a minute)",
            suite = recipe.name,
            archive = archive.root
        ));
        let sources = archive.sources(recipe.suite, &left_out)?;
        if let Err(error) = build(recipe, &sources, building) {
            cache::clear(building)?;
            // A suite may answer and still be incomplete; the release alone is enough.
            if sources.len() == 1 {
                return Err(error);
            }
            left_out(recipe.suite.as_str());
            build(recipe, &sources[..1], building)?;
        }
        event(msg!("{suite} image built in {seconds} s", suite = recipe.name, seconds = wait::seconds_since(start)));
        Ok(())
    })
}

/// Runs mmdebstrap.
fn build(recipe: &Recipe, sources: &[String], folder: &Path) -> Result<(), Error> {
    let include = format!("--include={}", recipe.packages);
    let folder_name = folder.to_string_lossy();
    let mut arguments = vec!["-n", "10", "mmdebstrap", "--mode=root", "--variant=minbase", &include];
    arguments.extend(["--aptopt=Acquire::Languages \"none\"", "--aptopt=Acquire::Retries \"3\""]);
    arguments.extend(recipe.options.iter().map(String::as_str));
    if recipe.suite == Suite::Bullseye {
        // An archived release is not signed anew; its lists are as good as ever.
        arguments.push("--aptopt=Acquire::Check-Valid-Until \"false\"");
    }
    arguments.extend([recipe.suite.as_str(), &folder_name]);
    arguments.extend(sources.iter().map(String::as_str));
    program::run(phrase!("building the base image"), "nice", &arguments)?;
    recipe.look.map_or(Ok(()), |like| el::disguise(like, folder))
}
