//! Reads a damaged set of secrets, and edits the secrets file for `quorate secrets recover` and `quorate certs confirm`.

use std::path::Path;

use super::encoding::decode;
use super::loader::{all_secrets, fit, read_bytes, read_source};
use super::secret_error::{SecretError, WHOLE_FILE};
use super::secrets_edit::{self, Edit};
use super::secrets_file::{self, Lookup};
use crate::cluster::{Cluster, Secret, SecretName, SecretSource, Secrets};
use crate::message::{Message, msg};

/// The secrets of a cluster, as far as they can be read.
pub struct RemainingSecrets {
    /// The secrets that the inventory uses.
    pub needed: Vec<SecretName>,
    /// Those that the inventory does not read from the secrets file.
    pub elsewhere: Vec<SecretName>,
    /// The valid values.
    pub known: Secrets,
}

/// Reads the secrets that are not lost. A secrets file that exists must be readable, because it is edited afterwards.
pub fn remaining_secrets(cluster: &Cluster) -> Result<RemainingSecrets, SecretError> {
    let has_command = !cluster.secrets_command.is_empty();
    let lookup = match all_secrets(cluster) {
        Ok((lookup, _)) => Some(lookup),
        Err(_) if has_command || !cluster.secrets_file.exists() => None,
        Err(error) => return Err(error),
    };
    let sources = secrets_file::sources(cluster);
    let needed: Vec<SecretName> = sources.iter().map(|(name, _)| name.clone()).collect();
    let optional = [SecretName::FormerCertificates, SecretName::NextCertificates, SecretName::Backup];
    let optional = optional.into_iter().filter(|name| !needed.contains(name));
    let (mut known, mut elsewhere) = (Secrets::default(), Vec::new());
    for (name, source) in sources.into_iter().chain(optional.map(|name| (name, &SecretSource::SecretsFile))) {
        let key = name.key();
        let value = if *source == SecretSource::SecretsFile {
            let value = lookup.as_ref().and_then(|lookup| lookup.get(&key));
            value.and_then(|value| fit(&key, Message::verbatim(""), value.to_owned()).ok())
        } else {
            read_source(&key, source).ok().flatten()
        };
        if has_command || *source != SecretSource::SecretsFile {
            elsewhere.push(name.clone());
        }
        if let Some(value) = value {
            known.insert(name, value);
        }
    }
    Ok(RemainingSecrets { needed, elsewhere, known })
}

/// Returns a new random secret.
pub fn random_secret() -> Result<Secret, SecretError> {
    secrets_file::random().map(Secret::new)
}

/// Returns the content of the secrets file, which need not exist, with these values; `None` removes a key. Each line that changes
/// stays as a comment, because its value may belong to another cluster or to a change that was not applied yet.
pub fn with_recovered_secrets(path: &Path, values: &[(String, Option<Secret>)]) -> Result<Vec<u8>, SecretError> {
    let header = include_bytes!("secrets_header.yml");
    let bytes = if path.exists() { read_bytes(WHOLE_FILE, path, 0o077)? } else { header.to_vec() };
    let before = Lookup::parse(&decode(&bytes)).map_err(|malformed| malformed.in_file(path))?;
    let edits =
        values.iter().map(|(key, value)| Edit { key, value: value.as_ref().map(Secret::expose), keeps_line: true });
    secrets_edit::with_edits(path, &bytes, &before, &edits.collect::<Vec<_>>())
}

/// Returns the content of the secrets file in which the next CA has replaced the recovered one.
pub fn with_next_authority(cluster: &Cluster) -> Result<Vec<u8>, SecretError> {
    let path = &cluster.secrets_file;
    let [current, former, next] =
        [SecretName::Certificates, SecretName::FormerCertificates, SecretName::NextCertificates].map(|name| name.key());
    if !cluster.secrets_command.is_empty() {
        return Err(SecretError::Refused {
            problem: msg!("cannot change secrets that come from `secrets.command`"),
            hint: msg!(
                "In your secret store, rename `{current}` to `{former}` and `{next}` to `{current}`. Then run `quorate apply`."
            ),
        });
    }
    let bytes = read_bytes(WHOLE_FILE, path, 0o077)?;
    let before = Lookup::parse(&decode(&bytes)).map_err(|malformed| malformed.in_file(path))?;
    if before.get(&next).is_none() || before.get(&current).is_none() {
        return Err(SecretError::Refused {
            problem: msg!("no new CA is waiting for a confirmation"),
            hint: msg!(
                "Only `quorate secrets recover` needs this step. To replace the CA, run `quorate secrets rotate certificates`."
            ),
        });
    }
    let values = [(&former, before.get(&current)), (&current, before.get(&next)), (&next, None)];
    secrets_edit::with_edits(path, &bytes, &before, &values.map(|(key, value)| Edit { key, value, keeps_line: false }))
}
