//! Seals what is built once and shared: a sum over all that is there, to notice that something was changed, lost or added since.
//!
//! Hosts stand on an image by an overlay and can't change it; a half-emptied disk or a hand can. File contents are not read: what changes
//! them changes a size or a date.

use std::fs;
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use quorate::cluster::hex;
use sha2::{Digest, Sha256};

use super::error::{FileOperation, file};
use super::{Error, files};

/// The seal's file, beside what is sealed.
fn path(folder: &Path) -> PathBuf {
    folder.with_extension("seal")
}

/// Seals a folder as it is.
pub(super) fn put(folder: &Path) -> Result<(), Error> {
    files::write(&path(folder), 0o600, &sum(folder)?)
}

/// Whether a folder is as it was sealed. One without a seal, from before there were any, gets its seal now.
pub(super) fn holds(folder: &Path) -> Result<bool, Error> {
    match files::read(&path(folder))? {
        Some(sealed) => Ok(sealed == sum(folder)?),
        None => put(folder).map(|()| true),
    }
}

/// Removes a folder's seal.
pub(super) fn remove(folder: &Path) {
    let _ = fs::remove_file(path(folder));
}

/// A sum over names, kinds, modes, owners, sizes, dates and targets of links, of all below a folder.
fn sum(folder: &Path) -> Result<String, Error> {
    let mut hash = Sha256::new();
    add(folder, Path::new(""), &mut hash)?;
    let digest: [u8; 32] = hash.finalize().into();
    Ok(hex(&digest))
}

fn add(root: &Path, below: &Path, hash: &mut Sha256) -> Result<(), Error> {
    let folder = root.join(below);
    let entries = fs::read_dir(&folder).and_then(Iterator::collect::<Result<Vec<_>, _>>);
    let mut entries = entries.map_err(file(FileOperation::Read, &folder))?;
    entries.sort_by_key(fs::DirEntry::file_name);
    for entry in entries {
        let path = entry.path();
        let metadata = entry.metadata().map_err(file(FileOperation::Read, &path))?;
        let name = below.join(entry.file_name());
        hash.update(name.as_os_str().as_bytes());
        let (size, date) =
            if metadata.is_dir() { (0, (0, 0)) } else { (metadata.size(), (metadata.mtime(), metadata.mtime_nsec())) };
        for number in
            [u64::from(metadata.mode()), u64::from(metadata.uid()), u64::from(metadata.gid()), size, metadata.rdev()]
        {
            hash.update(number.to_be_bytes());
        }
        hash.update(date.0.to_be_bytes());
        hash.update(date.1.to_be_bytes());
        if metadata.is_symlink() {
            hash.update(fs::read_link(&path).map_err(file(FileOperation::Read, &path))?.as_os_str().as_bytes());
        }
        if metadata.is_dir() {
            add(root, &name, hash)?;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt as _;

    use super::*;

    #[test]
    fn what_is_changed_lost_or_added_breaks_the_seal() {
        let cache = tempfile::tempdir().unwrap();
        let folder = cache.path().join("image");
        let text = |name: &str, text: &str| fs::write(folder.join(name), text).unwrap();
        fs::create_dir_all(folder.join("etc/ssh")).unwrap();
        text("etc/hostname", "db01\n");
        text("etc/ssh/key", "key");
        std::os::unix::fs::symlink("hostname", folder.join("etc/name")).unwrap();
        assert!(holds(&folder).unwrap(), "the first look seals");
        assert!(holds(&folder).unwrap(), "nothing changed");
        let changes: [&dyn Fn(); 5] = [
            &|| text("etc/hostname", "db1\n"),
            &|| text("etc/other", ""),
            &|| fs::remove_file(folder.join("etc/ssh/key")).unwrap(),
            &|| fs::set_permissions(folder.join("etc/ssh"), fs::Permissions::from_mode(0o700)).unwrap(),
            &|| {
                fs::remove_file(folder.join("etc/name")).unwrap();
                std::os::unix::fs::symlink("elsewhere", folder.join("etc/name")).unwrap();
            },
        ];
        for (number, change) in changes.into_iter().enumerate() {
            put(&folder).unwrap();
            change();
            assert!(!holds(&folder).unwrap(), "change {number} was not noticed");
        }
        remove(&folder);
        assert!(holds(&folder).unwrap());
    }
}
