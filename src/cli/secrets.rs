//! `quorate secrets`.

use std::collections::BTreeSet;
use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use quorate::cluster::{Cluster, Secret, SecretName};
use quorate::inventory::{self, SecretError};
use serde_json::json;

use super::context::Context;
use super::failure::Failure;

/// Verbs of `secrets`.
#[derive(Debug, clap::Subcommand)]
pub(crate) enum Secrets {
    /// Write random secrets for all that the inventory needs and the secrets file lacks
    Add(Add),
    /// Write new random values in place of secrets; `apply` then gives them to the cluster
    Rotate(Rotate),
    /// Open the secrets in your editor, or by the inventory's `secrets.edit`, and check them afterwards
    Edit,
}

/// Options of `secrets add`.
#[derive(Debug, clap::Args)]
pub(crate) struct Add {
    /// Only these, by their keys in the secrets file, such as `role_app`
    #[arg(value_name = "KEY")]
    keys: Vec<String>,
}

/// Options of `secrets rotate`.
#[derive(Debug, clap::Args)]
pub(crate) struct Rotate {
    /// Which, by their keys in the secrets file, such as `role_app`
    #[arg(value_name = "KEY", required_unless_present = "all")]
    keys: Vec<String>,
    /// All passwords of the cluster and of its roles
    #[arg(long, conflicts_with = "keys")]
    all: bool,
}

/// Why a secret can't be replaced by a random value, if it can't.
fn stays(key: &str) -> Option<&'static str> {
    if key == SecretName::Backup.key() {
        Some("nobody could read the backups any more that are there: see docs/guides/backup.md")
    } else if key == SecretName::BackupLogin.key() {
        Some("it is your login at the bucket: write the new one yourself, then `quorate apply`")
    } else if key == SecretName::Sudo.key() {
        Some("it is your own password on the hosts")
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
        let command = context.command("backup key");
        Context::note(&format!("first: add the line that `{command}` prints to the SFTP server's authorized_keys"));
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
        let hint = "name the command that edits them too, such as `secrets: {edit: [sops, edit, FILE]}`";
        return Err(Failure::usage("a command gives the secrets", hint));
    }
    // What can't be read may be just what is to be fixed.
    let before = inventory::read_secrets(&cluster).unwrap_or_default();
    let failed =
        |why: String| Failure::usage(format!("the editor failed: {why}"), "run it by hand and see what it says");
    let status = editor.stdout(context.child_output()).status().map_err(|error| failed(error.to_string()))?;
    // sops ends with 200 where nothing was changed.
    if !matches!(status.code(), Some(0 | 200)) {
        return Err(failed(status.to_string()));
    }
    let after = inventory::read_secrets(&cluster)?;
    let changed = after.iter().filter(|(name, new)| before.get(name).map(Secret::expose) != Some(new.expose()));
    let keys: Vec<String> = changed.filter(|(name, _)| **name != SecretName::Dcs).map(|(name, _)| name.key()).collect();
    context.remark(&if keys.is_empty() {
        "no secret has changed".to_owned()
    } else {
        format!("new values of {}: `quorate plan` shows what they change", keys.join(", "))
    });
    result(context, &cluster, &keys)
}

/// Replaces values in the secrets file; all else in it stays.
fn rotate(context: &Context, verb: &Rotate) -> Result<ExitCode, Failure> {
    let cluster = context.cluster()?;
    if !cluster.secrets_command.is_empty() {
        let hint = "change them where that command reads them from, then `quorate apply`; keep the old `certificates` there as `certificates_former`";
        return Err(Failure::usage("a command gives the secrets", hint));
    }
    // Whatever is wrong with the file is said before it is written to.
    let before = inventory::read_secrets(&cluster)?;
    let path = &cluster.secrets_file;
    // The file may have more: a login elsewhere, or secrets of another cluster.
    let there = inventory::keys_of_secrets_file(&cluster);
    let keys: Vec<String> =
        if verb.all { there.iter().filter(|key| is_password(key)).cloned().collect() } else { verb.keys.clone() };
    let (certificates, former) = (SecretName::Certificates.key(), SecretName::FormerCertificates.key());
    if keys.contains(&certificates) && before.get(&SecretName::FormerCertificates).is_some() {
        let hint = format!("`quorate apply` ends that; then delete the line `{former}` from {}", path.display());
        return Err(Failure::usage("the certificates are being replaced already", hint));
    }
    let known: BTreeSet<&String> = there.iter().collect();
    for key in &keys {
        if let Some(why) = stays(key) {
            return Err(Failure::usage(format!("`{key}` can't be replaced like this"), why));
        }
        if !known.contains(key) {
            let hint = format!("its secrets there are {}", there.join(", "));
            return Err(Failure::usage(format!("this inventory has no secret `{key}` in {}", path.display()), hint));
        }
    }
    write_new_values(path, &keys)?;
    Context::note(&format!("new values in {}: {}", path.display(), keys.join(", ")));
    tell_key(context, &keys);
    let apply = context.command(if verb.all { "apply --rotate-secrets" } else { "apply" });
    if keys.contains(&certificates) {
        let ca = context.command("certs ca");
        Context::note(&format!("first: give what `{ca}` prints to all clients that check the server's certificate"));
        if cluster.server_certificate.is_some() {
            context.remark("the key of `server_certificate` changes too: keep `certificates_former` until your CA has signed what `quorate certs request` prints now");
        }
        Context::note(&format!("next: `{apply}`; then delete the line `{former}` from {}", path.display()));
        return result(context, &cluster, &keys);
    }
    Context::note(&format!(
        "next: `{apply}` gives them to the cluster; then whoever logs in with one needs the new one"
    ));
    result(context, &cluster, &keys)
}

/// Writes random values for the keys. The file is replaced atomically, so that a failed write loses no secret.
fn write_new_values(path: &Path, keys: &[String]) -> Result<(), Failure> {
    let failed =
        |error: std::io::Error| Failure::usage(format!("{}: {error}", path.display()), "make it writable for you");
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
            "nothing is missing".to_owned()
        } else {
            format!("missing: {}", missing.join(", "))
        };
        return Err(Failure::usage(format!("`{other}` is there already, or no secret of this inventory"), hint));
    }
    let mut keys = if asked.is_empty() { missing } else { asked.clone() };
    // Only the bucket knows it.
    let login = SecretName::BackupLogin.key();
    if keys.contains(&login) {
        keys.retain(|key| *key != login);
        let hint = format!("add it to {} by hand: `{login}: \"KEY:SECRET\"`", cluster.secrets_file.display());
        let why = format!("`{login}` is your login at the bucket, and no random value");
        if keys.is_empty() {
            return Err(Failure::usage(why, hint));
        }
        Context::note(&format!("{why}: {hint}"));
    }
    if keys.is_empty() {
        Context::note("nothing to add: every secret of the inventory is there");
        return result(context, &cluster, &keys);
    }
    if !cluster.secrets_command.is_empty() {
        let hint = "add them where that command reads them from, each as `KEY: \"…\"`";
        return Err(Failure::usage(format!("a command gives the secrets, and it lacks {}", keys.join(", ")), hint));
    }
    let path = &cluster.secrets_file;
    write_new_values(path, &keys)?;
    Context::note(&format!("added to {}: {}", path.display(), keys.join(", ")));
    tell_key(context, &keys);
    result(context, &cluster, &keys)
}
