//! `quorate secrets`.

use std::collections::BTreeSet;
use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use quorate::cluster::{Cluster, Secret, SecretName, TlsOrigin};
use quorate::inventory::{self, SecretError};
use quorate::message::{Message, msg};
use serde_json::json;

use super::context::Context;
use super::failure::Failure;

/// Verbs of `secrets`.
#[derive(Debug, clap::Subcommand)]
pub(crate) enum Secrets {
    /// Generate random values for the secrets that are missing from the secrets file
    Add(Add),
    /// Replace secrets with new random values, which the next `quorate apply` sets in the cluster
    Rotate(Rotate),
    /// Edit the secrets with your editor or the `secrets.edit` command of the inventory, then validate them
    Edit,
}

/// Options of `secrets add`.
#[derive(Debug, clap::Args)]
pub(crate) struct Add {
    /// Add only these keys, such as `role_app` (default: all missing keys)
    #[arg(value_name = "KEY")]
    keys: Vec<String>,
}

/// Options of `secrets rotate`.
#[derive(Debug, clap::Args)]
pub(crate) struct Rotate {
    /// The keys to rotate, such as `role_app`
    #[arg(value_name = "KEY", required_unless_present = "all")]
    keys: Vec<String>,
    /// Rotate the internal passwords of the cluster and the passwords of all roles
    #[arg(long, conflicts_with = "keys")]
    all: bool,
}

/// Why a secret can't be replaced by a random value, if it can't.
fn stays(key: &str) -> Option<Message> {
    if key == SecretName::Backup.key() {
        Some(msg!("A new backup passphrase would make the existing backups unreadable. See docs/guides/backup.md."))
    } else if key == SecretName::BackupLogin.key() {
        Some(msg!(
            "This secret holds your credentials for the backup bucket. Enter the new credentials manually, then run `quorate apply`."
        ))
    } else if key == SecretName::Sudo.key() {
        Some(msg!("This secret is your own sudo password. Change it on the hosts, then update it manually."))
    } else {
        None
    }
}

/// Whether a secret is a password of the cluster or of one of its roles.
fn is_password(key: &str) -> bool {
    stays(key).is_none()
        && ![SecretName::Certificates.key(), SecretName::BackupKey.key()].iter().any(|made| key == made)
}

/// Says where a public key belongs that follows from one of these, before anything needs it.
fn tell_key(context: &Context, keys: &[String]) {
    if keys.contains(&SecretName::BackupKey.key()) {
        context.hint(msg!("Before you apply this change, add the output of `quorate backup key` to authorized_keys on the SFTP server."));
    }
}

/// Changes the secrets file.
pub(crate) fn run(context: &Context, verb: &Secrets) -> Result<ExitCode, Failure> {
    match verb {
        Secrets::Add(verb) => add(context, verb),
        Secrets::Rotate(verb) => rotate(context, verb),
        Secrets::Edit => edit(context),
    }
}

/// Lets a person change the secrets where they are kept: nothing decrypted is written by us.
fn edit(context: &Context) -> Result<ExitCode, Failure> {
    let cluster = context.cluster()?;
    let mut editor = std::process::Command::new(cluster.secrets_editor.first().map_or("sh", String::as_str));
    if let Some((_, words)) = cluster.secrets_editor.split_first() {
        editor.args(words);
    } else if cluster.secrets_command.is_empty() {
        // The variables may hold options too, as for git.
        editor.args(["-c", include_str!("edit.sh"), "sh"]).arg(&cluster.secrets_file);
    } else {
        return Err(Failure::usage(
            msg!("cannot edit secrets that come from `secrets.command`"),
            msg!("Set an edit command in the inventory, such as `secrets: {{edit: [sops, edit, FILE]}}`."),
        ));
    }
    // What can't be read may be just what is to be fixed.
    let before = Context::secrets(&cluster).unwrap_or_default();
    let failed = |error: String| {
        Failure::usage(msg!("the editor failed: {error}"), msg!("Run the editor manually to see its error message."))
    };
    let status = editor.stdout(context.child_output()).status().map_err(|error| failed(error.to_string()))?;
    // sops ends with 200 where nothing was changed.
    if !matches!(status.code(), Some(0 | 200)) {
        return Err(failed(status.to_string()));
    }
    let after = Context::secrets(&cluster)?;
    let changed = after.iter().filter(|(name, new)| before.get(name).map(Secret::expose) != Some(new.expose()));
    let keys: Vec<String> = changed.filter(|(name, _)| **name != SecretName::Dcs).map(|(name, _)| name.key()).collect();
    if keys.is_empty() {
        context.remark(msg!("no secret was changed"));
    } else {
        context.remark(msg!("changed secrets: {keys}", keys = keys.join(", ")));
        context.next("plan");
    }
    result(context, &cluster, &keys)
}

/// Replaces values in the secrets file; all else in it stays.
fn rotate(context: &Context, verb: &Rotate) -> Result<ExitCode, Failure> {
    let cluster = context.cluster()?;
    if !cluster.secrets_command.is_empty() {
        return Err(Failure::usage(
            msg!("cannot rotate secrets that come from `secrets.command`"),
            msg!(
                "Change the secrets in the secret store that your configured command reads, then run `quorate apply`. If you change `certificates`, keep its old value as `certificates_former`."
            ),
        ));
    }
    // Whatever is wrong with the file is said before it is written to.
    let needs_certificates = verb.keys.contains(&SecretName::Certificates.key());
    let before = if needs_certificates { inventory::read_secrets(&cluster)? } else { Context::secrets(&cluster)? };
    let path = &cluster.secrets_file;
    // The file may have more: a login elsewhere, or secrets of another cluster.
    let there = inventory::keys_of_secrets_file(&cluster);
    let keys: Vec<String> =
        if verb.all { there.iter().filter(|key| is_password(key)).cloned().collect() } else { verb.keys.clone() };
    let (certificates, former) = (SecretName::Certificates.key(), SecretName::FormerCertificates.key());
    let file = path.display();
    let complete_rotation =
        msg!("Run `quorate apply` to complete the certificate rotation, then delete the key `{former}` from {file}.");
    if keys.contains(&certificates) && before.get(&SecretName::FormerCertificates).is_some() {
        return Err(Failure::usage(msg!("a certificate rotation is already in progress"), complete_rotation));
    }
    let known: BTreeSet<&String> = there.iter().collect();
    for key in &keys {
        if let Some(why) = stays(key) {
            return Err(Failure::usage(msg!("`{key}` cannot be replaced with a random value"), why));
        }
        if !known.contains(key) {
            let hint = msg!("Specify one of these keys: {keys}.", keys = there.join(", "));
            return Err(Failure::usage(msg!("this inventory uses no secret `{key}` in {file}"), hint));
        }
    }
    write_new_values(path, &keys)?;
    context.remark(msg!("wrote new values to {file}: {keys}", keys = keys.join(", ")));
    tell_key(context, &keys);
    if keys.contains(&certificates) {
        context.hint(msg!("Before you apply this change, distribute the output of `quorate certs ca` to all clients that verify the server certificate."));
        if cluster.server_certificate.is_some() {
            context.hint(msg!("The private key of `server_certificate` changes too. Keep `certificates_former` until your CA has signed the new request from `quorate certs request`."));
        }
        context.hint(complete_rotation);
        return result(context, &cluster, &keys);
    }
    let command = context.command(if verb.all { "apply --rotate-secrets" } else { "apply" });
    context
        .hint(msg!("Run `{command}` to set the new values in the cluster. Clients must then use the new passwords."));
    result(context, &cluster, &keys)
}

/// Writes random values for the keys. The file is replaced atomically, so that a failed write loses no secret.
fn write_new_values(path: &Path, keys: &[String]) -> Result<(), Failure> {
    let failed = |error: std::io::Error| Failure::unwritable(path, &error);
    // If the file is a symbolic link, its target is replaced.
    let target: PathBuf = path.canonicalize().map_err(failed)?;
    let content = inventory::with_new_secrets(&target, keys)?;
    let mut file = tempfile::NamedTempFile::new_in(super::plan::folder(&target)).map_err(failed)?;
    file.write_all(&content).and_then(|()| file.as_file().sync_all()).map_err(failed)?;
    file.persist(&target).map_err(|error| failed(error.error))?;
    Ok(())
}

/// Ends a `secrets` command. The result names the keys that have a new value, and never a value.
fn result(context: &Context, cluster: &Cluster, keys: &[String]) -> Result<ExitCode, Failure> {
    context.result(&json!({"secrets_file": cluster.secrets_file.to_string_lossy(), "keys": keys}))
}

/// Adds to the secrets file; what stands there stays as it is.
fn add(context: &Context, verb: &Add) -> Result<ExitCode, Failure> {
    let Add { keys: asked } = verb;
    let cluster = context.cluster()?;
    let missing = match inventory::read_secrets(&cluster) {
        Ok(_) => Vec::new(),
        Err(SecretError::Missing { keys, .. }) => keys,
        Err(error) => return Err(error.into()),
    };
    if let Some(other) = asked.iter().find(|key| !missing.contains(*key)) {
        let hint = if missing.is_empty() {
            msg!("No secret is missing.")
        } else {
            msg!("Specify one of the missing keys: {keys}.", keys = missing.join(", "))
        };
        return Err(Failure::usage(msg!("secret `{other}` already exists or is not used by this inventory"), hint));
    }
    let mut keys = if asked.is_empty() { missing } else { asked.clone() };
    // Only the bucket knows it.
    let login = SecretName::BackupLogin.key();
    if keys.contains(&login) {
        keys.retain(|key| *key != login);
        let hint = msg!("Add `{login}: \"KEY:SECRET\"` to {file} manually.", file = cluster.secrets_file.display());
        let why = msg!("cannot generate `{login}`, because it holds your credentials for the backup bucket");
        if keys.is_empty() {
            return Err(Failure::usage(why, hint));
        }
        context.warning(why);
        context.hint(hint);
    }
    if keys.is_empty() {
        context.remark(msg!("nothing to add: all secrets that the inventory needs already exist"));
        return result(context, &cluster, &keys);
    }
    let names = keys.join(", ");
    if !cluster.secrets_command.is_empty() {
        return Err(Failure::usage(
            msg!("the output of `secrets.command` is missing these secrets: {names}"),
            msg!("Add each missing secret as `KEY: \"…\"` to the secret store that your configured command reads."),
        ));
    }
    let path = &cluster.secrets_file;
    write_new_values(path, &keys)?;
    context.remark(msg!("added to {file}: {names}", file = path.display()));
    // A file that had no passwords yet belongs to a new cluster.
    let adds = |name: SecretName| keys.contains(&name.key());
    if cluster.tls_origin == TlsOrigin::Default && adds(SecretName::Certificates) && !adds(SecretName::Superuser) {
        context.hint(msg!("The next `quorate apply` enables TLS. On a running cluster, this restarts the services one node at a time. To keep TLS off, set `tls: off` in the inventory."));
    }
    tell_key(context, &keys);
    result(context, &cluster, &keys)
}
