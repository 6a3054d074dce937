//! Secrets: named in the inventory, kept elsewhere, never shown.

use std::collections::BTreeMap;
use std::fmt;
use std::path::PathBuf;
use std::sync::OnceLock;

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use secrecy::{ExposeSecret, SecretString};

/// What of a login is quoted in an address.
const QUOTED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'_').remove(b'.');

/// A secret's value. It has no `Display` and no `Serialize`; its `Debug` shows nothing of it.
#[derive(Clone)]
pub struct Secret(SecretString);

impl Secret {
    /// Takes a value over; the caller's copy is the caller's to wipe.
    pub fn new(value: String) -> Self {
        Self(SecretString::from(value))
    }

    /// The value itself: for a file rendered for its daemon, or for a program's standard input. Never for argv or a log.
    pub fn expose(&self) -> &str {
        self.0.expose_secret()
    }
}

impl Secret {
    /// A login (`user:password`) as it stands in an address: everything but letters and digits of ASCII as `%XX`. As secret as
    /// the value itself.
    pub fn for_url(&self) -> String {
        let encoded = |text| utf8_percent_encode(text, QUOTED).to_string();
        match self.expose().split_once(':') {
            Some((user, password)) => format!("{}:{}", encoded(user), encoded(password)),
            None => encoded(self.expose()),
        }
    }
}

impl fmt::Debug for Secret {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("(secret)")
    }
}

/// Which secret: those that every cluster has, and those of the inventory's own roles.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum SecretName {
    /// PostgreSQL's superuser, as Patroni knows it.
    Superuser,
    /// The replication role.
    Replication,
    /// The role `pg_rewind` connects as.
    Rewind,
    /// Patroni's REST API, for its changing verbs.
    RestApi,
    /// HAProxy's statistics page.
    HaproxyStats,
    /// The role the verifier writes and reads its probe row with.
    Probe,
    /// What the cluster's keys and certificates are made from.
    Certificates,
    /// What they were made from before, while a cluster goes from the one to the other.
    FormerCertificates,
    /// The secret that replaces recovered certificates once the user confirms that the clients have its CA.
    NextCertificates,
    /// Patroni's password in the DCS. It follows from [`Self::Certificates`], and is read from nowhere.
    Dcs,
    /// The password of PgBouncer's role. It is derived from [`Self::Superuser`] and [`Self::Probe`], and changes with either of them.
    Pooler,
    /// The password of a role that the inventory creates.
    Role(String),
    /// What backups are encrypted with, where any are made.
    Backup,
    /// The login of the bucket that backups go to: `KEY:SECRET`.
    BackupLogin,
    /// What the key is made from with which the nodes log in at the SFTP server that backups go to.
    BackupKey,
    /// The login of the proxy for downloads: `user:password`.
    ProxyLogin,
    /// The operator's own password on the hosts.
    Sudo,
}

impl SecretName {
    /// The secrets that every cluster has.
    pub const BUILT_IN: [Self; 7] = [
        Self::Superuser,
        Self::Replication,
        Self::Rewind,
        Self::RestApi,
        Self::HaproxyStats,
        Self::Probe,
        Self::Certificates,
    ];

    /// Returns those whose source the inventory can name under `secrets`.
    pub fn of_section() -> impl Iterator<Item = Self> {
        Self::BUILT_IN.into_iter().chain([Self::Backup, Self::BackupLogin, Self::BackupKey, Self::Sudo])
    }

    /// Returns whether the secret is computed from other secrets instead of being stored.
    pub const fn is_derived(&self) -> bool {
        matches!(self, Self::Dcs | Self::Pooler)
    }

    /// The key under which the secrets file keeps it.
    pub fn key(&self) -> String {
        match self {
            Self::Superuser => "superuser".to_owned(),
            Self::Replication => "replication".to_owned(),
            Self::Rewind => "rewind".to_owned(),
            Self::RestApi => "restapi".to_owned(),
            Self::HaproxyStats => "haproxy_stats".to_owned(),
            Self::Probe => "probe".to_owned(),
            Self::Certificates => "certificates".to_owned(),
            Self::FormerCertificates => "certificates_former".to_owned(),
            Self::NextCertificates => "certificates_next".to_owned(),
            Self::Dcs => "dcs".to_owned(),
            Self::Pooler => "pooler".to_owned(),
            Self::Role(name) => format!("role_{name}"),
            Self::Backup => "backup_passphrase".to_owned(),
            Self::BackupLogin => "backup_login".to_owned(),
            Self::BackupKey => "backup_key".to_owned(),
            Self::ProxyLogin => "proxy_login".to_owned(),
            Self::Sudo => "sudo_password".to_owned(),
        }
    }
}

/// Where a secret is read from when a command needs it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum SecretSource {
    /// Under its key in the secrets file beside the inventory.
    SecretsFile,
    /// The whole of a file, without its last newline.
    File(PathBuf),
    /// The file named by an environment variable.
    EnvFile(String),
    /// What a command prints, without its last newline; run without a shell.
    Command(Vec<String>),
}

/// The values of a cluster's secrets, read.
#[derive(Clone, Default)]
pub struct Secrets(BTreeMap<SecretName, Secret>, OnceLock<Index>);

/// The written forms of all secrets by their first bytes, so that one pass over a text finds any of thousands. A shorter value would
/// match ordinary words; such secrets are refused when they are read.
#[derive(Clone)]
struct Index {
    forms: std::collections::HashMap<[u8; 8], Vec<Secret>>,
    /// Whether a form starts with each byte. This rules out most positions of a text without hashing.
    starts: [bool; 256],
}

impl fmt::Debug for Secrets {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_tuple("Secrets").field(&self.0).finish()
    }
}

impl Secrets {
    /// Adds or replaces one, and what follows from it.
    pub fn insert(&mut self, name: SecretName, secret: Secret) {
        if name == SecretName::Certificates {
            let recovered = super::RecoveredKeys::decode(secret.expose()).and_then(|keys| keys.dcs_password);
            let password = recovered
                .unwrap_or_else(|| super::sha256(format!("quorate dcs password {}", secret.expose()).as_bytes()));
            self.0.insert(SecretName::Dcs, Secret::new(password));
        }
        let affects_pooler = matches!(name, SecretName::Superuser | SecretName::Probe);
        self.0.insert(name, secret);
        // With two inputs, a proxy's copy does not help an attacker to guess a weak password of the superuser.
        if affects_pooler
            && let Some((superuser, probe)) = self.get(&SecretName::Superuser).zip(self.get(&SecretName::Probe))
        {
            let seed = format!("quorate pooler password\0{}\0{}", superuser.expose(), probe.expose());
            self.0.insert(SecretName::Pooler, Secret::new(super::sha256(seed.as_bytes())));
        }
        self.1.take();
    }

    /// One of them, if it was read.
    pub fn get(&self, name: &SecretName) -> Option<&Secret> {
        self.0.get(name)
    }

    /// All of them, by name.
    pub fn iter(&self) -> impl Iterator<Item = (&SecretName, &Secret)> {
        self.0.iter()
    }

    /// `text` with every value of these secrets replaced: the last net under everything that is shown or kept.
    pub fn redact(&self, text: &str) -> String {
        let mut redacted = without_private_keys(text);
        for login in [SecretName::ProxyLogin, SecretName::BackupLogin].iter().filter_map(|name| self.0.get(name)) {
            // A file has its parts; a program that could not reach its proxy may name that as it was told.
            let encoded = login.for_url();
            let passwords = [login.expose(), &encoded].map(|login| login.split_once(':').map_or("", |(_, word)| word));
            for form in [encoded.as_str(), passwords[0], passwords[1]].into_iter().filter(|form| form.len() >= 6) {
                redacted = redacted.replace(form, "(secret)");
            }
        }
        let (mut result, mut copied) = (String::new(), 0);
        for (start, end) in self.find(&redacted) {
            if start >= copied {
                result.extend([redacted.get(copied..start).unwrap_or_default(), "(secret)"]);
            }
            copied = copied.max(end);
        }
        result + redacted.get(copied..).unwrap_or_default()
    }

    /// Returns the start and end offsets of every secret in a text, ordered by start. The ranges may overlap.
    pub fn find(&self, text: &str) -> Vec<(usize, usize)> {
        let index = self.1.get_or_init(|| {
            let mut index = Index { forms: std::collections::HashMap::new(), starts: [false; 256] };
            // Each value as it is, and as YAML and SQL write it between single quotes.
            let values = self
                .0
                .values()
                .map(Secret::expose)
                .filter(|value| value.len() >= 8 && *value != super::UNKNOWN_PASSWORD);
            let forms: std::collections::BTreeSet<String> =
                values.flat_map(|value| [value.to_owned(), value.replace('\'', "''")]).collect();
            for form in forms {
                if let Some(first) = form.as_bytes().first_chunk::<8>().copied() {
                    index.starts[usize::from(first[0])] = true;
                    index.forms.entry(first).or_default().push(Secret::new(form));
                }
            }
            index
        });
        let longest_at = |start: usize| {
            let rest = text.as_bytes().get(start..)?;
            let forms = index.forms.get(rest.first_chunk::<8>()?)?.iter().map(Secret::expose);
            let length = forms.filter(|form| rest.starts_with(form.as_bytes())).map(str::len).max()?;
            Some((start, start + length))
        };
        let candidates = text.bytes().enumerate().filter(|(_, byte)| index.starts[usize::from(*byte)]);
        candidates.filter_map(|(start, _)| longest_at(start)).collect()
    }
}

/// `text` without the private keys in it: their first and last lines stay.
pub fn without_private_keys(text: &str) -> String {
    const MARK: &str = "PRIVATE KEY-----\n";
    let mut parts = text.split(MARK);
    let mut whole = parts.next().unwrap_or_default().to_owned();
    // Behind every other mark a key begins, and goes on to the line with the next one.
    for (part, is_key) in parts.zip([true, false].into_iter().cycle()) {
        whole.push_str(MARK);
        match part.rfind("-----END").filter(|_| is_key) {
            Some(end) => whole.extend(["(secret)\n", part.get(end..).unwrap_or_default()]),
            None => whole.push_str(part),
        }
    }
    whole
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_secret_shows_nothing_and_is_redacted_from_text() {
        let mut secrets = Secrets::default();
        secrets.insert(SecretName::Superuser, Secret::new("canary-0123456789".to_owned()));
        assert!(!format!("{secrets:?}").contains("canary"));
        assert_eq!(secrets.redact("password=canary-0123456789;"), "password=(secret);");
        secrets.insert(SecretName::Probe, Secret::new("it's-a-canary".to_owned()));
        assert_eq!(secrets.redact("password: 'it''s-a-canary'"), "password: '(secret)'");
        secrets.insert(SecretName::ProxyLogin, Secret::new("me:p@ss/word".to_owned()));
        let key = "a\n-----BEGIN PRIVATE KEY-----\nMIG\nHAg\n-----END PRIVATE KEY-----\nb\n";
        let hidden = "a\n-----BEGIN PRIVATE KEY-----\n(secret)\n-----END PRIVATE KEY-----\nb\n";
        assert_eq!(secrets.redact(&key.repeat(2)), hidden.repeat(2));
        assert_eq!(secrets.redact("http://me:p%40ss%2Fword@proxy:1 p@ss/word"), "http://(secret)@proxy:1 (secret)");
    }
}
