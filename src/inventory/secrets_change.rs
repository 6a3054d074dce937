//! Decides which secrets `quorate secrets add` and `quorate secrets rotate` give a new random value.

use super::loader::{read_secrets, read_secrets_with_warnings};
use super::secret_error::SecretError;
use super::secrets_file::keys_of_secrets_file;
use crate::cluster::{Cluster, SecretName};
use crate::message::{Message, msg};

/// Returns the keys to add: the `requested` ones, or all missing ones if none is requested.
pub fn keys_to_add(cluster: &Cluster, requested: &[String]) -> Result<Vec<String>, SecretError> {
    let missing = match read_secrets(cluster) {
        Ok(_) => Vec::new(),
        Err(SecretError::Missing { keys, .. }) => keys,
        Err(error) => return Err(error),
    };
    if let Some(other) = requested.iter().find(|key| !missing.contains(*key)) {
        let hint = if missing.is_empty() {
            msg!("No secret is missing.")
        } else {
            msg!("Specify one of the missing keys: {keys}.", keys = missing.join(", "))
        };
        return refuse(msg!("secret `{other}` already exists or is not used by this inventory"), hint);
    }
    Ok(if requested.is_empty() { missing } else { requested.to_vec() })
}

/// Returns the keys to rotate: the `requested` ones, or all passwords if none is requested.
pub fn keys_to_rotate(cluster: &Cluster, requested: &[String]) -> Result<Vec<String>, SecretError> {
    if !cluster.secrets_command.is_empty() {
        return refuse(
            msg!("cannot rotate secrets that come from `secrets.command`"),
            msg!(
                "Change the secrets in the secret store that your configured command reads, then run `quorate apply`. If you change `certificates`, keep its old value as `certificates_former`."
            ),
        );
    }
    // Both branches report the errors in the file before it is changed.
    if !requested.contains(&SecretName::Certificates.key()) {
        read_secrets_with_warnings(&mut cluster.clone())?;
    } else if read_secrets(cluster)?.get(&SecretName::FormerCertificates).is_some() {
        return refuse(msg!("a certificate rotation is already in progress"), complete_rotation_hint(cluster));
    } else if read_secrets(cluster)?.get(&SecretName::NextCertificates).is_some() {
        return refuse(
            msg!("`quorate secrets recover` has already created the next CA"),
            msg!(
                "Give the output of `quorate certs ca` to all clients that verify the server certificate, then run `quorate certs confirm`."
            ),
        );
    }
    // The file can also have keys that this inventory does not use.
    let used = keys_of_secrets_file(cluster);
    for key in requested {
        if let Some(reason) = why_not_random(key) {
            return refuse(msg!("`{key}` cannot be replaced with a random value"), reason);
        }
        if !used.contains(key) {
            return refuse(
                msg!("this inventory uses no secret `{key}` in {file}", file = cluster.secrets_file.display()),
                msg!("Specify one of these keys: {keys}.", keys = used.join(", ")),
            );
        }
    }
    Ok(if requested.is_empty() {
        used.into_iter().filter(|key| is_password(key)).collect()
    } else {
        requested.to_vec()
    })
}

/// Returns the remaining steps of a certificate rotation.
pub fn complete_rotation_hint(cluster: &Cluster) -> Message {
    let (former, file) = (SecretName::FormerCertificates.key(), cluster.secrets_file.display());
    msg!("Run `quorate apply` to complete the certificate rotation, then delete the key `{former}` from {file}.")
}

fn refuse(problem: Message, hint: Message) -> Result<Vec<String>, SecretError> {
    Err(SecretError::Refused { problem, hint })
}

/// Returns the reason if a secret must not be replaced with a random value.
fn why_not_random(key: &str) -> Option<Message> {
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

/// Returns whether a secret is a password of the cluster or of one of its roles.
fn is_password(key: &str) -> bool {
    why_not_random(key).is_none()
        && ![SecretName::Certificates.key(), SecretName::BackupKey.key()].iter().any(|other| key == other)
}
