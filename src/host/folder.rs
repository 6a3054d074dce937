//! A folder of the run's own on the operator's machine, for ssh's sockets and settings; those that killed runs left are removed.

use std::fs::{self, File, Permissions};
use std::io::Result;
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _};
use std::path::Path;

use rustix::fs::{FlockOperation, flock};

/// Its name begins so; short, since a socket's path has little room.
const PREFIX: &str = "q-";
/// Locked as long as its run lives, however that ends.
const ALIVE: &str = "alive";

/// The folder; it goes when this is dropped.
pub(super) struct Folder {
    folder: tempfile::TempDir,
    _alive: File,
}

impl Folder {
    /// Makes one under `XDG_RUNTIME_DIR` if that is short, else under /tmp.
    pub(super) fn new() -> Result<Self> {
        let runtime = std::env::var_os("XDG_RUNTIME_DIR").filter(|path| path.len() < 40 && Path::new(path).is_dir());
        Self::within(Path::new(runtime.as_deref().unwrap_or("/tmp".as_ref())))
    }

    fn within(place: &Path) -> Result<Self> {
        let mut builder = tempfile::Builder::new();
        // Whatever the umask: who can write here can have a command of theirs run as the operator.
        let folder =
            builder.prefix(PREFIX).rand_bytes(8).permissions(Permissions::from_mode(0o700)).tempdir_in(place)?;
        // Locked before it has its name: another run that looks just now must not find it free.
        let unnamed = folder.path().join("new");
        let alive = File::create(&unnamed)?;
        flock(&alive, FlockOperation::NonBlockingLockExclusive)?;
        fs::rename(unnamed, folder.path().join(ALIVE))?;
        remove_abandoned(place, folder.path().metadata()?.uid());
        Ok(Self { folder, _alive: alive })
    }

    pub(super) fn path(&self) -> &Path {
        self.folder.path()
    }
}

/// Removes the folders of runs that are gone. What can't be read or removed is left: it is no matter of this run.
fn remove_abandoned(place: &Path, me: u32) {
    for entry in fs::read_dir(place).into_iter().flatten().flatten() {
        let ours = entry.file_name().to_str().is_some_and(|name| name.starts_with(PREFIX))
            && entry.metadata().is_ok_and(|found| found.is_dir() && found.uid() == me);
        // Without that file it is another program's, or has just been made.
        if ours
            && let Ok(alive) = File::open(entry.path().join(ALIVE))
            && flock(&alive, FlockOperation::NonBlockingLockExclusive).is_ok()
        {
            let _ = fs::remove_dir_all(entry.path());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_folder_is_the_operators_alone_and_outlives_its_run_until_the_next() {
        let place = tempfile::tempdir().unwrap();
        let count = || fs::read_dir(place.path()).unwrap().count();
        let folder = Folder::within(place.path()).unwrap();
        assert_eq!(folder.path().metadata().unwrap().mode() & 0o777, 0o700);
        let Folder { folder: killed, _alive: alive } = Folder::within(place.path()).unwrap();
        let _ = killed.keep();
        assert_eq!(count(), 2, "those in use stay");
        drop(alive);
        fs::create_dir(place.path().join("q-another")).unwrap();
        // A process that another test has just forked holds the lock until it becomes its program.
        for _ in 0..3000 {
            drop(Folder::within(place.path()).unwrap());
            if count() == 2 {
                break;
            }
            std::thread::sleep(std::time::Duration::from_millis(20));
        }
        assert_eq!(count(), 2, "the killed run's is gone, another program's is not");
    }
}
