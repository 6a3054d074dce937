//! The package repository of hosts that don't look like Debian: packages under the real archives' names, built once and kept.
//!
//! With it is kept what belongs to it: the authority that the hosts trust, and the layer over their image.

use std::path::{Path, PathBuf};
use std::time::Instant;

use quorate::message::{Message, msg, phrase};

use super::archive::Archive;
use super::error::{FileOperation, file};
use super::like::{Like, Ubuntu};
use super::{Error, cache, el, files, pgdg, program, ubuntu, wait};

/// The kind of thing it is in the cache.
pub(super) fn kind(like: Like) -> String {
    format!("{}-repository", like.as_str())
}

/// The layer over the image.
pub(super) fn layer(repository: &Path) -> PathBuf {
    repository.join("layer")
}

/// The names under which it is served, separated by spaces.
pub(super) fn names(repository: &Path) -> Result<String, Error> {
    let path = repository.join("names");
    std::fs::read_to_string(&path).map(|text| text.trim().to_owned()).map_err(file(FileOperation::Read, path))
}

/// The repository for such hosts, built if it isn't there.
pub(super) fn ensure(
    like: Like,
    image: &Path,
    archive: &Archive,
    event: &(dyn Fn(Message) + Sync),
) -> Result<PathBuf, Error> {
    let image_name = image.to_string_lossy();
    let mut parts = vec![like.as_str(), &*image_name, el::SERVER.1];
    let scripts = match like {
        Like::Rhel(_) => el::REPOSITORY_FILES.to_vec(),
        Like::Ubuntu(_) => [&ubuntu::FILES[..], &pgdg::FILES].concat(),
    };
    parts.extend(scripts.iter().map(|(_, text)| *text));
    if like == Like::Ubuntu(Ubuntu::Ubuntu26) {
        parts.push(ubuntu::TOOLS_SCRIPT);
    }
    cache::ensure(&kind(like), &cache::key(&parts), event, &|building| {
        let arguments = match like {
            Like::Rhel(release) => {
                let (major, minor) = release.version();
                let later = format!("deb {} {} main", archive.root, release.later().as_str());
                vec![major.to_owned(), minor.to_owned(), later]
            }
            Like::Ubuntu(release) => ubuntu::arguments(release, event)?,
        };
        let start = Instant::now();
        event(msg!("building the {like} package repository (only once; takes about a minute)", like = like.as_str()));
        build(&scripts, &arguments, image, building)?;
        event(msg!(
            "{like} package repository built in {seconds} s",
            like = like.as_str(),
            seconds = wait::seconds_since(start)
        ));
        Ok(())
    })
}

/// Builds it inside the image, in a layer that is thrown away. `more` are the last arguments of `builder.sh`, one of the `scripts`.
pub(super) fn build(
    scripts: &[(&'static str, &'static str)],
    more: &[String],
    image: &Path,
    folder: &Path,
) -> Result<(), Error> {
    let scripts = el::unpack(scripts)?;
    files::make_folder(folder, 0o700)?;
    files::write(&folder.join(el::SERVER.0), 0o644, el::SERVER.1)?;
    // Beside the result: an overlay's layers must lie on one file system, and not every temporary folder's will do.
    let work = folder.join("work");
    files::make_folder(&work, 0o700)?;
    let script = scripts.path().join("builder.sh");
    let paths =
        [script.as_path(), image, &work, folder, scripts.path()].map(|path| path.to_string_lossy().into_owned());
    let mut arguments = vec!["-n", "10", "unshare", "--mount", "--pid", "--fork", "--kill-child", "--", "sh"];
    arguments.extend(paths.iter().chain(more).map(String::as_str));
    program::run(phrase!("building the package repository"), "nice", &arguments)?;
    files::remove_folder(&work)
}
