//! Reads and checks the values of the options of `extract`.

use std::path::Path;

use quorate::message::msg;
use quorate::workflow::extract::{NamedSource, OutputFile, WORKING_PREFIX};

use crate::cli::context::Context;
use crate::cli::failure::Failure;
use crate::cli::options::InvalidValue;

/// PostgreSQL cuts a longer name off.
const NAME_BYTES: usize = 63;

/// Reads the name of a database.
pub(super) fn name(text: &str) -> Result<String, InvalidValue> {
    let is_valid = (1..=NAME_BYTES).contains(&text.len());
    is_valid.then(|| text.to_owned()).ok_or_else(|| InvalidValue(msg!("expected a name of 1 to 63 bytes")))
}

/// Reads the value of `--directory`.
pub(super) fn directory(text: &str) -> Result<String, InvalidValue> {
    let is_absolute = text.starts_with('/');
    is_absolute.then(|| text.to_owned()).ok_or_else(|| InvalidValue(msg!("expected an absolute path on the node")))
}

/// `pg_dump` and `pg_upgrade` reject a database whose name has a line break.
pub(super) fn new_name(text: &str) -> Result<String, InvalidValue> {
    if text.starts_with(WORKING_PREFIX) || text.contains(['\n', '\r']) {
        return Err(InvalidValue(msg!(
            "the name cannot begin with `{prefix}` or have a line break",
            prefix = WORKING_PREFIX
        )));
    }
    name(text)
}

/// Reads the value of `--from`.
pub(super) fn source(context: &Context, text: &str) -> Result<NamedSource, Failure> {
    let (node, directory) = match text.split_once(':') {
        _ if text.starts_with('/') => (None, Some(text)),
        Some((node, directory)) => (Some(node), Some(directory)),
        None => (Some(text), None),
    };
    if ["backup", "backups", "repository", "archive"].contains(&text) && context.node(text).is_err() {
        return Err(Failure::usage(
            msg!("node `{name}` is not in the inventory", name = text),
            msg!("To extract from a backup, omit `--from`."),
        ));
    }
    Ok(NamedSource {
        node: node.map(|node| context.database_node(node)).transpose()?,
        directory: directory.map(str::to_owned),
    })
}

pub(super) fn output_file(path: &Path) -> Result<OutputFile, Failure> {
    let (text, other) =
        (path.display().to_string(), msg!("Give `--output` the path of a new file, such as `orders.dump`."));
    if text == "-" {
        return Err(Failure::usage(msg!("the dump cannot be written to standard output"), other));
    }
    if path.file_name().is_none_or(|name| !text.ends_with(&*name.to_string_lossy())) {
        return Err(Failure::usage(msg!("`{path}` does not end with a file name", path = text), other));
    }
    OutputFile::create(path).map_err(|error| match error.kind() {
        std::io::ErrorKind::AlreadyExists => Failure::usage(
            msg!("{path} already exists", path = text),
            msg!("Choose another path for `--output`, or delete the file."),
        ),
        _ => Failure::unwritable(path, &error),
    })
}
