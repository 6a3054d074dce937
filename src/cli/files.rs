//! Reads and writes files on the control machine.

use std::io::Write as _;
use std::path::Path;

use quorate::cluster::Secret;
use quorate::message::msg;

use super::failure::Failure;

/// Returns the directory that contains a file.
pub(super) fn directory(file: &Path) -> &Path {
    file.parent().filter(|parent| !parent.as_os_str().is_empty()).unwrap_or_else(|| Path::new("."))
}

/// Creates or replaces a file atomically, with mode 0600.
pub(super) fn replace(file: &Path, content: &[u8]) -> std::io::Result<()> {
    let mut new = tempfile::NamedTempFile::new_in(directory(file))?;
    new.write_all(content)?;
    new.as_file().sync_all()?;
    new.persist(file)?;
    Ok(())
}

/// Replaces the content of an existing file atomically, and keeps its mode.
pub(super) fn rewrite(file: &Path, content: &[u8]) -> std::io::Result<()> {
    let permissions = std::fs::metadata(file)?.permissions();
    replace(file, content)?;
    std::fs::set_permissions(file, permissions)
}

/// Reads a file that contains only a password.
pub(super) fn password(path: &Path) -> Result<Secret, Failure> {
    let text = std::fs::read_to_string(path).map_err(|error| {
        let problem = msg!("cannot read {path}: {error}", path = path.display(), error = error.to_string());
        Failure::usage(problem, msg!("Name a file that contains only the password."))
    })?;
    Ok(Secret::new(text.trim_start_matches('\u{feff}').trim_end_matches(['\r', '\n']).to_owned()))
}
