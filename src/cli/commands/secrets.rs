//! `quorate secrets`.

mod recover;

use std::path::Path;
use std::process::ExitCode;

use quorate::cluster::{Secret, SecretName, TlsOrigin};
use quorate::inventory;
use quorate::message::msg;

use crate::cli::context::Context;
use crate::cli::failure::Failure;
use crate::cli::secrets_file::{explain_rotation, remind_of_backup_key, result, store};

/// Verbs of `secrets`.
#[derive(Debug, clap::Subcommand)]
pub(crate) enum Secrets {
    /// Generate random values for the secrets that are missing from the secrets file
    Add(Add),
    /// Replace secrets with new random values, which the next `quorate apply` sets in the cluster
    Rotate(Rotate),
    /// Edit the secrets with your editor or the `secrets.edit` command of the inventory, then validate them
    Edit,
    /// Rebuild a lost secrets file from the hosts (changes nothing on the hosts)
    Recover,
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

/// Changes the secrets file.
pub(crate) fn run(context: &Context, verb: &Secrets) -> Result<ExitCode, Failure> {
    match verb {
        Secrets::Add(verb) => add(context, verb),
        Secrets::Rotate(verb) => rotate(context, verb),
        Secrets::Edit => edit(context),
        Secrets::Recover => recover::run(context),
    }
}

/// Opens the secrets in an editor. quorate itself never writes decrypted secrets to a file.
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
    // The user may be editing the file to repair it.
    let before = Context::secrets(&cluster).unwrap_or_default();
    let failed = |error: String| {
        Failure::usage(msg!("the editor failed: {error}"), msg!("Run the editor manually to see its error message."))
    };
    let status = editor.stdout(context.child_output()).status().map_err(|error| failed(error.to_string()))?;
    // sops exits with code 200 if nothing was changed.
    if !matches!(status.code(), Some(0 | 200)) {
        return Err(failed(status.to_string()));
    }
    let after = Context::secrets(&cluster)?;
    let changed = after.iter().filter(|(name, new)| before.get(name).map(Secret::expose) != Some(new.expose()));
    let keys: Vec<String> = changed.filter(|(name, _)| !name.is_derived()).map(|(name, _)| name.key()).collect();
    if keys.is_empty() {
        context.remark(msg!("no secret was changed"));
    } else {
        context.remark(msg!("changed secrets: {keys}", keys = keys.join(", ")));
        context.next("plan");
    }
    result(context, &cluster, &keys)
}

/// Replaces values in the secrets file, and keeps the rest of the file unchanged.
fn rotate(context: &Context, verb: &Rotate) -> Result<ExitCode, Failure> {
    let cluster = context.cluster()?;
    let keys = inventory::keys_to_rotate(&cluster, &verb.keys)?;
    let (path, file) = (&cluster.secrets_file, cluster.secrets_file.display());
    write_new_values(path, &keys)?;
    context.remark(msg!("wrote new values to {file}: {keys}", keys = keys.join(", ")));
    remind_of_backup_key(context, &keys);
    if keys.contains(&SecretName::Certificates.key()) {
        context.hint(msg!("Before you apply this change, distribute the output of `quorate certs ca` to all clients that verify the server certificate."));
        explain_rotation(context, &cluster);
        return result(context, &cluster, &keys);
    }
    let command = context.command(if verb.all { "apply --rotate-secrets" } else { "apply" });
    context
        .hint(msg!("Run `{command}` to set the new values in the cluster. Clients must then use the new passwords."));
    result(context, &cluster, &keys)
}

/// Writes random values for the keys.
fn write_new_values(path: &Path, keys: &[String]) -> Result<(), Failure> {
    store(path, &inventory::with_new_secrets(path, keys)?)
}

/// Adds missing keys to the secrets file, and keeps the rest of the file unchanged.
fn add(context: &Context, verb: &Add) -> Result<ExitCode, Failure> {
    let cluster = context.cluster()?;
    let mut keys = inventory::keys_to_add(&cluster, &verb.keys)?;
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
        context.hint(msg!("Set `tls: off` to keep TLS off, or `tls: allow` to enable it."));
    }
    remind_of_backup_key(context, &keys);
    result(context, &cluster, &keys)
}
