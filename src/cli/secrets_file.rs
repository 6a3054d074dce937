//! Writes the secrets file and reports the result, for the commands that change it.

use std::os::unix::fs::DirBuilderExt as _;
use std::path::Path;
use std::process::ExitCode;

use quorate::cluster::{Cluster, SecretName};
use quorate::inventory;
use quorate::message::msg;
use serde_json::json;

use super::context::Context;
use super::failure::Failure;
use super::files;

/// Reminds the user to install the new public key on the SFTP server, if that key changes.
pub(super) fn remind_of_backup_key(context: &Context, keys: &[String]) {
    if keys.contains(&SecretName::BackupKey.key()) {
        context.hint(msg!("Before you apply this change, add the output of `quorate backup key` to authorized_keys on the SFTP server."));
    }
}

/// Prints the remaining steps of a certificate rotation.
pub(super) fn explain_rotation(context: &Context, cluster: &Cluster) {
    if cluster.server_certificate.is_some() {
        context.hint(msg!("The private key of `server_certificate` changes too. Keep `certificates_former` until your CA has signed the new request from `quorate certs request`."));
    }
    context.hint(inventory::complete_rotation_hint(cluster));
}

/// Replaces the secrets file atomically, so that a failed write loses no secret. For a symbolic link, its target is replaced.
pub(super) fn store(path: &Path, content: &[u8]) -> Result<(), Failure> {
    let target = path.canonicalize().unwrap_or_else(|_| path.to_owned());
    let directory = std::fs::DirBuilder::new().recursive(true).mode(0o700).create(files::directory(&target));
    directory.and_then(|()| files::replace(&target, content)).map_err(|error| Failure::unwritable(path, &error))
}

/// Ends a `secrets` command. The result names the keys that have a new value, and never a value.
pub(super) fn result(context: &Context, cluster: &Cluster, keys: &[String]) -> Result<ExitCode, Failure> {
    context.result(&json!({"secrets_file": cluster.secrets_file.to_string_lossy(), "keys": keys}))
}
