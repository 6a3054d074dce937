//! The secrets file: flat, one secret in a line, made of random bytes.

use std::collections::{BTreeMap, BTreeSet};

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;

use super::diagnostic::{Code, Diagnostic};
use super::schema::closest;
use super::secret_error::SecretError;
use super::secrets_edit::quoted_secret_key;
use super::tree::{self, Anchors, Node, Span, show};
use crate::cluster::{
    Cluster, RecoveredKeys, Repository, S3Credentials, Secret, SecretName, SecretSource, Secrets, UNKNOWN_PASSWORD,
};
use crate::message::{Message, Phrase, msg, phrase};

/// The text of a new secrets file with 256 random bits for each name. Write it with mode 0600.
///
/// # Errors
/// [`SecretError::Random`] if the operating system has no random bytes.
pub fn new_secrets_file(names: &[SecretName]) -> Result<String, SecretError> {
    let head = include_str!("secrets_header.yml");
    let keys: Vec<String> = names.iter().map(SecretName::key).collect();
    Ok(format!("{head}{}", new_secrets(&keys)?))
}

/// Returns a line of a secrets file for each key, with 256 random bits.
///
/// # Errors
/// [`SecretError::Random`] if the operating system has no random bytes.
pub fn new_secrets(keys: &[String]) -> Result<String, SecretError> {
    keys.iter().map(|key| Ok(format!("{}: \"{}\"\n", quoted_secret_key(key), random()?))).collect()
}

/// Returns random values in place of a cluster's secrets, for files that are only looked at.
///
/// # Errors
/// [`SecretError::Random`] if the operating system has no random bytes.
pub fn placeholder_secrets<'a>(clusters: impl IntoIterator<Item = &'a Cluster>) -> Result<Secrets, SecretError> {
    let mut secrets = Secrets::default();
    for (name, _) in clusters.into_iter().flat_map(sources) {
        // An S3 login has the form `ID:SECRET`, and only the secret is hidden in rendered files.
        let value = if name == SecretName::BackupLogin { format!("ACCESS_KEY_ID:{}", random()?) } else { random()? };
        secrets.insert(name, Secret::new(value));
    }
    Ok(secrets)
}

/// 32 random bytes as 43 characters, of which the first is a letter or digit: none is taken for an option.
pub(super) fn random() -> Result<String, SecretError> {
    loop {
        let mut bytes = [0_u8; 32];
        getrandom::fill(&mut bytes).map_err(SecretError::Random)?;
        // No character of this alphabet needs quoting in YAML, a shell, a URL or a configuration file.
        let text = URL_SAFE_NO_PAD.encode(bytes);
        if text.starts_with(|c: char| c.is_ascii_alphanumeric()) {
            return Ok(text);
        }
    }
}

/// Every secret of the cluster with its source.
pub(super) fn sources(cluster: &Cluster) -> Vec<(SecretName, &SecretSource)> {
    // What backups are encrypted with is needed where there are any.
    let of_backup = cluster.repository().into_iter().flat_map(|backup| match backup.repository {
        Repository::Folder(_) => vec![SecretName::Backup],
        Repository::Bucket(_) if backup.s3.credentials == S3Credentials::Instance => vec![SecretName::Backup],
        Repository::Bucket(_) => vec![SecretName::Backup, SecretName::BackupLogin],
        Repository::Server(_) => vec![SecretName::Backup, SecretName::BackupKey],
    });
    let names = SecretName::BUILT_IN.into_iter().chain(of_backup);
    let built_in = names.map(|name| {
        let source = cluster.secret_sources.get(&name.key()).unwrap_or(&SecretSource::SecretsFile);
        (name, source)
    });
    let roles = cluster.postgresql.roles.iter().filter(|role| role.login);
    let roles = roles.map(|role| (SecretName::Role(role.name.to_string()), &role.password));
    let login = cluster.artifacts.proxy_login.iter().map(|source| (SecretName::ProxyLogin, source));
    built_in.chain(roles).chain(login).collect()
}

/// Returns the keys of the secrets that a cluster reads from its secrets file.
pub fn keys_of_secrets_file(cluster: &Cluster) -> Vec<String> {
    let sources = sources(cluster).into_iter();
    sources.filter(|(_, source)| **source == SecretSource::SecretsFile).map(|(name, _)| name.key()).collect()
}

/// Returns the warning for the files of a release without TLS.
pub(super) fn without_tls() -> Diagnostic {
    let title = msg!("there is no `certificates` secret, so quorate expects an existing cluster without TLS");
    let help = msg!(
        "To enable TLS, run `quorate secrets add` and then `quorate apply`. To keep TLS off without this warning, set `tls: off` in the inventory."
    );
    Diagnostic::new(Code::NO_CERTIFICATES, Span::START, title).help(help).warning()
}

/// Why a value is not fit to be a secret: it must survive every file that it is written to.
pub(super) fn unfit(key: &str, value: &str) -> Option<Phrase> {
    let derives_keys = [SecretName::Certificates, SecretName::FormerCertificates, SecretName::BackupKey];
    if RecoveredKeys::is_marked(value) && derives_keys.iter().any(|name| name.key() == key) {
        let damaged = phrase!("the recovered value is incomplete; run `quorate secrets recover` again");
        return RecoveredKeys::decode(value).is_none().then_some(damaged);
    }
    if value == UNKNOWN_PASSWORD && key.starts_with(&SecretName::Role(String::new()).key()) {
        return None;
    }
    match value.len() {
        // A certificate or a public key allows offline guessing of the secret that it is derived from.
        1..32 if [SecretName::Certificates.key(), SecretName::BackupKey.key()].iter().any(|made| key == made) => {
            return Some(phrase!("the value is shorter than 32 characters"));
        }
        9.. if key == SecretName::BackupLogin.key() && !value.contains(':') => {
            return Some(phrase!("the value does not have the form `ACCESS_KEY:SECRET_KEY`"));
        }
        0 => return Some(phrase!("the value is empty")),
        1..8 => return Some(phrase!("the value is shorter than 8 characters")),
        257.. => return Some(phrase!("the value is longer than 256 characters")),
        _ => {}
    }
    if value.contains(['\n', '\r', '\0']) {
        return Some(phrase!("the value contains a line break or NUL"));
    }
    (!value.chars().all(|c| c.is_ascii_graphic()))
        .then_some(phrase!("the value contains a space, a control character or a non-ASCII character"))
}

/// Why a secrets file cannot be read. It contains no text from the file: an unquoted password can end up in any key, tag or anchor.
#[derive(Debug)]
pub(super) struct Malformed {
    pub(super) span: Span,
    pub(super) code: Code,
    pub(super) problem: Message,
}

impl Malformed {
    fn of(found: &Diagnostic) -> Self {
        let problem = match found.code {
            Code::TAG => msg!("YAML reads a value that begins with `!` as a tag; quote the password"),
            Code::ALIAS => {
                msg!("YAML reads a value that begins with `&` or `*` as an anchor or alias; quote the password")
            }
            Code::DUPLICATE_KEY => {
                msg!(
                    "this key already appears in line {line}",
                    line = found.others.first().map_or(1, |first| first.span.line)
                )
            }
            // These titles are fixed texts.
            Code::NOT_UTF8 | Code::TOO_DEEP | Code::DOCUMENTS => found.title.clone(),
            _ => msg!("this line is not valid YAML of the form `key: value`; quote the password"),
        };
        Self { span: found.primary.span, code: found.code, problem }
    }
}

/// A secrets file, read.
pub(super) struct Lookup(BTreeMap<String, (String, Span)>);

impl Lookup {
    /// Reads the text of a secrets file. It may be empty.
    pub(super) fn parse(text: &str) -> Result<Self, Malformed> {
        let mut problems = Vec::new();
        let tree = tree::read(text, Anchors::Refuse, &mut problems);
        if let Some(problem) = problems.iter().find(|problem| problem.code != Code::EMPTY) {
            return Err(Malformed::of(problem));
        }
        let malformed = |span, code, problem| Err(Malformed { span, code, problem });
        let entries = match tree {
            None => Vec::new(),
            Some(tree::Tree { node: Node::Map(entries), .. }) => entries,
            Some(other) => {
                return malformed(other.span, Code::WRONG_TYPE, msg!("this line does not have the form `key: value`"));
            }
        };
        let mut values = BTreeMap::new();
        for entry in entries {
            let span = entry.key_span;
            let Node::Scalar { text, plain } = entry.value.node else {
                return malformed(
                    span,
                    Code::WRONG_TYPE,
                    msg!("YAML reads this value as a list or a mapping; quote the password"),
                );
            };
            if let Some(problem) = super::text::swallowed_separator(&text).filter(|_| plain) {
                return malformed(span, Code::TEXT, problem);
            }
            values.insert(entry.key, (text, span));
        }
        Ok(Self(values))
    }

    /// The value under a key.
    pub(super) fn get(&self, key: &str) -> Option<&str> {
        self.0.get(key).map(|(value, _)| value.as_str())
    }

    /// Returns the value of a key that the inventory uses.
    pub(super) fn required(&self, key: &str) -> Result<&str, Malformed> {
        match self.0.get(key) {
            Some((value, span)) if value.is_empty() => {
                let problem = msg!("this secret is empty; if the password begins with `#`, quote the password");
                Err(Malformed { span: *span, code: Code::NO_VALUE, problem })
            }
            found => Ok(found.map_or("", |(value, _)| value)),
        }
    }

    /// Returns all keys and values, sorted by key.
    pub(super) fn iter(&self) -> impl Iterator<Item = (&str, &str)> {
        self.0.iter().map(|(key, (value, _))| (key.as_str(), value.as_str()))
    }

    /// Returns the line of a key.
    pub(super) fn line_of(&self, key: &str) -> Option<usize> {
        self.0.get(key).map(|(_, span)| span.line)
    }

    /// Returns the indentation of the keys.
    pub(super) fn indent(&self) -> usize {
        self.0.values().map(|(_, span)| span.column).min().unwrap_or(0)
    }

    /// Returns a warning for each key that the inventory does not use. The key itself is not shown, because it may be a password.
    pub(super) fn unused_keys(&self, cluster: &Cluster) -> Vec<Diagnostic> {
        /// Each suggestion compares the key with all known keys.
        const MOST_SUGGESTIONS: usize = 5;
        let names = sources(cluster).into_iter().map(|(name, _)| name);
        let names =
            names.chain(SecretName::of_section()).chain([SecretName::FormerCertificates, SecretName::NextCertificates]);
        let keys: BTreeSet<String> = names.map(|name| name.key()).collect();
        let known: Vec<&str> = keys.iter().map(String::as_str).collect();
        let unused = self.0.iter().filter(|(key, _)| !keys.contains(*key));
        let warning = |(index, (key, (_, span))): (usize, (&String, &(String, Span)))| {
            let help = match (index < MOST_SUGGESTIONS).then(|| closest(key, &known)).flatten() {
                Some(close) => msg!("Did you mean `{key}`? If not, delete the line.", key = show(close)),
                None => msg!("Correct the key or delete the line. The password of a role has the key `role_NAME`."),
            };
            let title = msg!("the inventory does not use the key in line {line} of the secrets file", line = span.line);
            Diagnostic::new(Code::UNUSED_SECRET, *span, title).help(help).warning()
        };
        unused.enumerate().map(warning).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn new_secrets_are_long_distinct_and_read_back() {
        let names = SecretName::BUILT_IN;
        let text = new_secrets_file(&names).map_err(|error| error.to_string()).unwrap_or_default();
        let lookup = Lookup::parse(&text).unwrap_or_else(|error| panic!("{error:?}"));
        let mut seen = std::collections::BTreeSet::new();
        for name in names {
            let value = lookup.get(&name.key()).unwrap_or_default();
            assert_eq!(value.len(), 43);
            assert!(
                value.chars().all(|c| c.is_ascii_alphanumeric() || "-_".contains(c))
                    && unfit(&name.key(), value).is_none()
            );
            assert!(seen.insert(value.to_owned()));
        }
    }

    #[test]
    fn unfit_values_are_named() {
        for bad in ["", "short", "with\nnewline", "with blank", "nul\0nul-nul", "パスワードです"] {
            assert!(unfit("superuser", bad).is_some(), "{bad:?} was accepted");
        }
        assert!(unfit("superuser", "p@$$w0rd'\"\\{}%#!").is_none());
        assert!(unfit("certificates", "p@$$w0rd'\"\\{}%#!").is_some());
        assert!(unfit("backup_key", "p@$$w0rd'\"\\{}%#!").is_some());
    }
}
