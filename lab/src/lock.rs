//! One lab command at a time per lab, and one image build at a time: a file lock that dies with its holder.

use std::fs::{self, DirBuilder, File, OpenOptions};
use std::io::ErrorKind;
use std::os::unix::fs::{DirBuilderExt, MetadataExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::time::Duration;

use rustix::fs::{FlockOperation, flock};

use super::error::{FileOperation, file};
use super::{Error, wait};

/// How long a lock is waited for that is held only for a moment.
const MOMENT: Duration = Duration::from_secs(60);

/// A held lock. Dropping it lets go and removes the file.
pub(super) struct Lock {
    path: PathBuf,
    _file: File,
}

impl Lock {
    /// Takes the lock; `None` if someone else holds it. Makes its folder if it isn't there.
    pub(super) fn try_take(path: &Path) -> Result<Option<Self>, Error> {
        let mut made = 0;
        loop {
            let opened = OpenOptions::new().write(true).create(true).truncate(false).mode(0o600).open(path);
            let file_handle = match opened {
                Ok(file_handle) => file_handle,
                // Whoever takes the last lab down removes the folder of all, also while we want a lock in it.
                Err(error) if error.kind() == ErrorKind::NotFound && made < 100 => {
                    made += 1;
                    let folder = path.parent().unwrap_or(path);
                    // If it fails, opening the file says so.
                    let _ = DirBuilder::new().recursive(true).mode(0o700).create(folder);
                    continue;
                }
                Err(error) => return Err(file(FileOperation::Open, path)(error)),
            };
            match flock(&file_handle, FlockOperation::NonBlockingLockExclusive) {
                Ok(()) => {}
                Err(rustix::io::Errno::WOULDBLOCK) => return Ok(None),
                Err(error) => return Err(file(FileOperation::Lock, path)(error.into())),
            }
            // The former holder removed the file between our open and our lock: then ours is a lock on nothing.
            let ours = file_handle.metadata().map_err(file(FileOperation::Read, path))?;
            if fs::metadata(path).is_ok_and(|there| there.ino() == ours.ino() && there.dev() == ours.dev()) {
                return Ok(Some(Self { path: path.to_owned(), _file: file_handle }));
            }
        }
    }

    /// Takes the lock as soon as it is free; for what others hold only for a moment.
    pub(super) fn wait(path: &Path) -> Result<Self, Error> {
        let taken = wait::until(MOMENT, Duration::from_millis(50), || Self::try_take(path).transpose());
        taken.unwrap_or_else(|| Err(Error::locked(path)))
    }

    /// Takes the lock, or says who has it.
    pub(super) fn take(path: &Path) -> Result<Self, Error> {
        Self::try_take(path)?.ok_or_else(|| Error::locked(path))
    }
}

impl Drop for Lock {
    fn drop(&mut self) {
        let _ = fs::remove_file(&self.path);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_one_holds_it_and_it_is_free_again_afterwards() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("lock");
        let first = Lock::try_take(&path).unwrap();
        assert!(first.is_some());
        assert!(Lock::try_take(&path).unwrap().is_none());
        drop(first);
        assert!(!path.exists());
        assert!(Lock::try_take(&path).unwrap().is_some());
    }

    #[test]
    fn a_folder_that_others_remove_meanwhile_is_made_again() {
        let top = tempfile::tempdir().unwrap();
        let folder = top.path().join("labs");
        std::thread::scope(|scope| {
            let takes = scope.spawn(|| {
                for _ in 0..2000 {
                    assert!(Lock::try_take(&folder.join("lock")).unwrap().is_some());
                }
            });
            while !takes.is_finished() {
                let _ = fs::remove_dir(&folder);
                std::thread::sleep(Duration::from_micros(50));
            }
        });
    }
}
