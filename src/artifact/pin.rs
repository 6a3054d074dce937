//! Pins the Go modules of a version that is not in the built-in catalog.

use std::path::Path;
use std::process::{Command, Stdio};

use crate::cluster::Version;
use crate::component::store::PIN;

/// Removes the temporary directory if a signal terminates quorate before it can do so.
const CLEAN_UP: &str = r#"new=$2; trap 'rm -rf "$new"; exit 1' HUP INT TERM; "#;

/// Why a version could not be pinned.
#[derive(Debug)]
pub enum PinError {
    /// The directory could not be written, or the script could not be started.
    Io(std::io::Error),
    /// The script failed, and has printed the cause.
    Script,
}

/// Writes the checksums to the new directory `name` in `parent`, atomically. An existing directory is left as it is.
pub fn pin_modules(version: Version, parent: &Path, name: &str, stdout: Stdio) -> Result<(), PinError> {
    let directory = parent.join(name);
    if directory.exists() {
        return Ok(());
    }
    let temporary = tempfile::tempdir_in(parent).map_err(PinError::Io)?;
    let mut script = Command::new("sh");
    script.args(["-c", &[CLEAN_UP, PIN].concat(), "pin", &version.to_string()]).arg(temporary.path()).stdout(stdout);
    if !script.status().map_err(PinError::Io)?.success() {
        return Err(PinError::Script);
    }
    std::fs::rename(temporary.path(), directory).map_err(PinError::Io)
}
