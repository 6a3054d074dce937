//! Decides what `quorate secrets recover` does with each secret, from the files of the hosts and the password verifiers.

use std::collections::BTreeMap;

use serde_json::Value;

use super::certificates::{self, Purpose};
use super::{etcd, haproxy, patroni, pgbackrest, postgresql};
use crate::cluster::{
    Cluster, NodeName, REPLICATION_ROLE, REWIND_ROLE, RecoveredKeys, SERVER_CERTIFICATE, SUPERUSER, Secret, SecretName,
    Secrets, Tls, TlsOrigin, UNKNOWN_PASSWORD,
};
use crate::health::Verifier;

const ETCD_AUTHORITY: &str = "/etc/etcd/tls/ca.pem";

/// Returns the paths of the files that contain secrets or certificates.
pub fn paths() -> impl Iterator<Item = &'static str> {
    let configurations = [patroni::CONFIGURATION, haproxy::CONFIGURATION, pgbackrest::CONFIGURATION];
    let keys = [ETCD_AUTHORITY, postgresql::OWN_AUTHORITY, etcd::TOKEN_KEY, SERVER_CERTIFICATE, pgbackrest::SFTP_KEY];
    configurations.into_iter().chain(keys).chain(Purpose::ALL.map(Purpose::path))
}

/// The secrets that the hosts hold.
#[derive(Default)]
pub struct Held {
    /// The content of each of [`paths`] on each host that responded.
    pub files: BTreeMap<NodeName, BTreeMap<String, String>>,
    /// `pg_authid.rolpassword` of each role that has a password. `None` if no PostgreSQL server responded.
    pub verifiers: Option<BTreeMap<String, String>>,
}

/// The result for one secret.
#[derive(Debug)]
pub enum Outcome {
    /// The hosts hold the value, or the keys that were derived from it.
    Recovered(Secret),
    /// The role's password is lost. The value keeps it working.
    Preserved(Secret),
    /// The secret gets a new random value.
    Replaced,
    /// The secret must not stay in the secrets file.
    Removed,
    /// The secret is a login for another system, which only the user can supply.
    Missing,
}

/// Returns the outcome for each secret that must change. `needed` are the secrets that the inventory uses, and `known` are the
/// values that could still be read.
pub fn recover(
    cluster: &Cluster,
    needed: &[SecretName],
    known: &Secrets,
    held: &Held,
) -> BTreeMap<SecretName, Outcome> {
    // The passphrase also opens old backups after the inventory has lost its section `backup`.
    let names = needed.iter().chain([&SecretName::Backup]).filter(|name| **name != SecretName::Certificates);
    let outcome = |name: &SecretName| {
        let known = known.get(name).map(Secret::expose);
        let outcome = match (name, held.value(name, known)) {
            (SecretName::Role(role), _) => held.password(role, known)?,
            (SecretName::Probe, _) if known.is_some() => return None,
            (_, Some(value)) if Some(value.expose()) == known => return None,
            (_, Some(value)) => Outcome::Recovered(value),
            (_, None) if known.is_some() || !needed.contains(name) => return None,
            (SecretName::BackupLogin | SecretName::ProxyLogin, None) => Outcome::Missing,
            (_, None) => Outcome::Replaced,
        };
        Some((name.clone(), outcome))
    };
    names.filter_map(outcome).chain(held.certificates(cluster, known)).collect()
}

/// Returns the value that most hosts have, so that a file that was edited on one host does not decide.
fn most_common(values: impl IntoIterator<Item = String>) -> Option<String> {
    let mut counts: BTreeMap<String, usize> = BTreeMap::new();
    for value in values {
        *counts.entry(value).or_default() += 1;
    }
    counts.into_iter().max_by_key(|(_, count)| *count).map(|(value, _)| value)
}

/// Returns the PEM blocks of a text whose label ends with `label`.
fn blocks<'a>(text: &'a str, label: &str) -> Vec<&'a str> {
    let end = format!("{label}-----\n");
    let starts = text.match_indices("-----BEGIN ").filter_map(|(start, _)| text.get(start..));
    let whole = |rest: &'a str| {
        let footer = rest.find("-----END ")?;
        rest.get(..=footer + rest.get(footer..)?.find('\n')?)
    };
    starts.filter_map(whole).filter(|block| block.ends_with(&end)).collect()
}

impl Held {
    /// Returns whether a database node of this cluster responded. Without one, a missing secret could not be told from an unused one.
    pub fn has_database_node(&self) -> bool {
        self.copies(patroni::CONFIGURATION).next().is_some()
    }

    /// Returns the content of a file on each host that has it.
    fn copies<'a>(&'a self, path: &'a str) -> impl Iterator<Item = &'a String> {
        self.files.values().filter_map(move |files| files.get(path))
    }

    fn patroni_values(&self, pointer: &str) -> Vec<String> {
        let value =
            |text: &String| Some(serde_yaml::from_str::<Value>(text).ok()?.pointer(pointer)?.as_str()?.to_owned());
        self.copies(patroni::CONFIGURATION).filter_map(value).collect()
    }

    /// Returns the rest of the first line that starts with `start`, for each copy of a file.
    fn line(&self, path: &str, start: &str) -> Option<String> {
        let rest = |text: &String| text.lines().find_map(|line| line.trim().strip_prefix(start)).map(str::to_owned);
        most_common(self.copies(path).filter_map(rest))
    }

    fn private_key(&self, path: &str) -> Option<String> {
        most_common(self.copies(path).filter_map(|text| blocks(text, "PRIVATE KEY").pop()).map(str::to_owned))
    }

    fn accepts(&self, role: &str, password: &str) -> bool {
        let stored = self.verifiers.as_ref().and_then(|all| all.get(role));
        stored.is_some_and(|stored| Verifier::new(stored.clone()).accepts(password))
    }

    /// Returns the password of one of Patroni's roles. After an interrupted rotation the hosts differ, and PostgreSQL decides.
    fn own_password(&self, role: &str, section: &str) -> Option<String> {
        let values = self.patroni_values(&format!("/postgresql/authentication/{section}/password"));
        values.iter().find(|value| self.accepts(role, value)).cloned().or_else(|| most_common(values))
    }

    /// Returns the value of a secret in the files of the hosts.
    fn value(&self, name: &SecretName, known: Option<&str>) -> Option<Secret> {
        let option = |name: &str| self.line(pgbackrest::CONFIGURATION, &format!("repo1-{name}="));
        let value = match name {
            SecretName::Superuser => self.own_password(SUPERUSER, "superuser"),
            SecretName::Replication => self.own_password(REPLICATION_ROLE, "replication"),
            SecretName::Rewind => self.own_password(REWIND_ROLE, "rewind"),
            SecretName::RestApi => most_common(self.patroni_values("/restapi/authentication/password")),
            SecretName::HaproxyStats => {
                let rest = self.line(haproxy::CONFIGURATION, &format!("stats auth '{}:", haproxy::STATS_USER))?;
                rest.strip_suffix('\'').map(str::to_owned)
            }
            SecretName::Backup => option("cipher-pass"),
            SecretName::BackupLogin => Some(format!("{}:{}", option("s3-key")?, option("s3-key-secret")?)),
            SecretName::BackupKey => {
                let key = self.private_key(pgbackrest::SFTP_KEY)?;
                if known
                    .is_some_and(|known| certificates::private_key(known, certificates::BACKUP).as_ref() == Some(&key))
                {
                    return None;
                }
                let keys = BTreeMap::from([(certificates::BACKUP.to_owned(), key)]);
                return Some(RecoveredKeys { keys, ..RecoveredKeys::default() }.encode());
            }
            _ => None,
        };
        value.map(Secret::new)
    }

    /// Returns the outcome for the password of an application's role. PostgreSQL stores only a verifier of it.
    fn password(&self, role: &str, known: Option<&str>) -> Option<Outcome> {
        let preserved = |value: &str| (known != Some(value)).then(|| Outcome::Preserved(Secret::new(value.to_owned())));
        let Some(verifiers) = &self.verifiers else {
            return preserved(UNKNOWN_PASSWORD).filter(|_| known.is_none());
        };
        match verifiers.get(role) {
            Some(_) if known.is_some_and(|known| self.accepts(role, known)) => None,
            Some(stored) if Verifier::new(stored.clone()).accepts(stored) => preserved(stored),
            // An MD5 hash, which `verify` would never accept.
            Some(_) => preserved(UNKNOWN_PASSWORD),
            None => known.is_none_or(|known| known == UNKNOWN_PASSWORD).then_some(Outcome::Replaced),
        }
    }

    /// Returns the keys and certificates of the hosts, if the cluster uses TLS. Even in the middle of a rotation, the CA file of any
    /// node verifies the certificates of all nodes.
    fn keys(&self) -> Option<RecoveredKeys> {
        let files = [ETCD_AUTHORITY, postgresql::OWN_AUTHORITY];
        let valid = |text: &&String| !blocks(text, "CERTIFICATE").is_empty();
        let authority = most_common(files.iter().flat_map(|path| self.copies(path)).filter(valid).cloned())?;
        let trusted = |text: &String| blocks(text, "CERTIFICATE").iter().any(|one| authority.contains(one));
        // A host that was restored from an old image can have the certificates of an earlier CA.
        let members = self.files.iter().filter(|(_, own)| files.iter().filter_map(|path| own.get(*path)).any(trusted));
        let mut certificates = BTreeMap::new();
        for ((node, own), purpose) in members.flat_map(|member| Purpose::ALL.map(|purpose| (member, purpose))) {
            let pem = own.get(purpose.path()).filter(|pem| !blocks(pem, "PRIVATE KEY").is_empty());
            certificates.extend(pem.map(|pem| (purpose.of_node(node), pem.clone())));
        }
        let keys = [(certificates::TOKENS, etcd::TOKEN_KEY), (certificates::REQUESTED, SERVER_CERTIFICATE)];
        let keys = keys.into_iter().filter_map(|(usage, path)| Some((usage.to_owned(), self.private_key(path)?)));
        let dcs_password = most_common(self.patroni_values("/etcd3/password"));
        Some(RecoveredKeys { authority, certificates, keys: keys.collect(), dcs_password })
    }

    /// Returns the outcomes for `certificates`, and for the two secrets that accompany a change of the CA.
    fn certificates(&self, cluster: &Cluster, known: &Secrets) -> Vec<(SecretName, Outcome)> {
        use SecretName::{Certificates, FormerCertificates, NextCertificates};
        let Some(found) = self.keys() else {
            // If the inventory does not mention TLS, a new secret would enable it.
            let is_wanted = cluster.tls != Tls::Off && cluster.tls_origin == TlsOrigin::Inventory;
            let is_missing = is_wanted && known.get(&Certificates).is_none();
            return is_missing.then_some((Certificates, Outcome::Replaced)).into_iter().collect();
        };
        let values =
            || [Certificates, FormerCertificates].into_iter().filter_map(|name| Some((known.get(&name)?, name)));
        let authorities: String =
            values().filter_map(|(value, _)| certificates::authority_of(cluster, value.expose()).ok()).collect();
        let is_known = blocks(&found.authority, "CERTIFICATE").iter().all(|one| authorities.contains(one));
        if is_known && known.get(&Certificates).is_some() {
            // An earlier recovery lacks the certificates of the hosts that were down.
            let completed = |(value, name): (&Secret, SecretName)| {
                let before =
                    RecoveredKeys::decode(value.expose()).filter(|old| found.authority.contains(&old.authority))?;
                let certificates = found.certificates.clone().into_iter().chain(before.certificates.clone()).collect();
                let after = RecoveredKeys { certificates, ..before.clone() };
                (after != before).then(|| (name, Outcome::Recovered(after.encode())))
            };
            return values().filter_map(completed).collect();
        }
        let next = known.get(&NextCertificates).is_none().then_some((NextCertificates, Outcome::Replaced));
        let former = known.get(&FormerCertificates).map(|_| (FormerCertificates, Outcome::Removed));
        [(Certificates, Outcome::Recovered(found.encode()))].into_iter().chain(next).chain(former).collect()
    }
}
