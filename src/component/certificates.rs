//! The cluster's own keys and certificates. All of them follow from one secret, as files follow from the inventory: the same bytes in every run,
//! nothing to keep, and a difference on a host shows like any other.
//!
//! After `quorate secrets recover`, the secret contains the keys themselves ([`RecoveredKeys`]), and they take precedence.
//!
//! Only the certificate of etcd's user `root` has a common name: etcd takes that of a client, and of its own certificate, for the name of a user.

use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr};
use std::sync::{Mutex, PoisonError};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use rcgen::{
    BasicConstraints, CertificateParams, DistinguishedName, DnType, ExtendedKeyUsagePurpose, IsCa, Issuer, KeyIdMethod,
    KeyUsagePurpose, SanType, SerialNumber, date_time_ymd,
};
use sha2::{Digest as _, Sha256};

use super::derived_key::Key;
use super::inputs::{NodeInputs, RenderError};
use crate::cluster::{Cluster, EntryAddress, Node, NodeName, RecoveredKeys, Renewal, SecretName, Secrets, words};

/// The years in which certificates are valid, from the first day of one to that of the other. A new secret makes new ones.
const VALID: (i32, i32) = (2025, 2055);

/// The use of the key that another authority certifies.
pub(super) const REQUESTED: &str = "requested";
/// The use of the key that signs etcd's tokens.
pub(super) const TOKENS: &str = "tokens";
/// The use of the key for an SFTP repository.
pub(super) const BACKUP: &str = "backup";

words! {
    /// The purpose of a certificate. Its word is stored in the certificate as the organizational unit.
    #[derive(Debug, Clone, Copy, PartialEq, Eq)]
    pub enum Purpose {
        /// An etcd member, for client and peer connections.
        Etcd = "etcd",
        /// Patroni, as a client of etcd.
        EtcdClient = "etcd-client",
        /// `etcdctl`, as etcd's root user.
        EtcdRoot = "etcd-root",
        /// PostgreSQL, which clients reach through the entry address, and Patroni's REST API.
        Postgresql = "postgresql",
        /// PgBouncer, which clients reach through the entry address.
        Pgbouncer = "pgbouncer",
    }
}

impl Purpose {
    /// Returns the file of certificate and key on a node.
    pub const fn path(self) -> &'static str {
        match self {
            Self::Etcd => "/etc/etcd/tls/etcd.pem",
            Self::EtcdClient => "/etc/patroni/tls/etcd.pem",
            Self::EtcdRoot => "/etc/etcd/tls/root.pem",
            Self::Postgresql => "/etc/patroni/tls/postgresql.pem",
            Self::Pgbouncer => "/etc/pgbouncer-rw/pgbouncer.pem",
        }
    }

    /// Returns the name of a node's certificate, from which its key is derived.
    pub(super) fn of_node(self, node: &NodeName) -> String {
        format!("{} {node}", self.as_str())
    }

    fn usages(self) -> Vec<ExtendedKeyUsagePurpose> {
        let (server, client) = (ExtendedKeyUsagePurpose::ServerAuth, ExtendedKeyUsagePurpose::ClientAuth);
        match self {
            Self::Etcd => vec![server, client],
            Self::EtcdClient | Self::EtcdRoot => vec![client],
            Self::Postgresql | Self::Pgbouncer => vec![server],
        }
    }
}

/// The certificate that all others are trusted by, in PEM; two, while a cluster goes from the one to the other.
///
/// # Errors
/// [`RenderError::SecretMissing`].
pub fn authority(cluster: &Cluster, secrets: &Secrets) -> Result<String, RenderError> {
    let of = |name| authority_of(cluster, secret(secrets, &name)?);
    let own = of(SecretName::Certificates)?;
    Ok(if cluster.transition.renewal == Renewal::Done { own } else { own + &of(SecretName::FormerCertificates)? })
}

/// Returns the CA certificate of one secret, in PEM.
pub fn authority_of(cluster: &Cluster, secret: &str) -> Result<String, RenderError> {
    once(format!("{} {secret}", cluster.name), || match RecoveredKeys::decode(secret) {
        Some(recovered) => Ok(recovered.authority),
        None => Authority::new(cluster, secret).certificate(),
    })
}

/// A node's certificate with its key behind it, in PEM: one file, so that both go live at once.
///
/// # Errors
/// [`RenderError::SecretMissing`].
pub fn of_node(node: &NodeInputs<'_>, purpose: Purpose) -> Result<String, RenderError> {
    let cluster = node.inputs.cluster;
    let (names, addresses) = subject(cluster, node.node, purpose);
    let (name, secret) = (purpose.of_node(&node.node.name), issuing_secret(cluster, node.inputs.secrets)?);
    once(format!("{} {name} {names:?} {addresses:?} {secret}", cluster.name), || {
        // A certificate that is not among the recovered ones gets an issuer that no node trusts. `needs_lost_key` prevents its use.
        match RecoveredKeys::decode(secret).and_then(|mut recovered| recovered.certificates.remove(&name)) {
            Some(pem) => Ok(pem),
            None => Authority::new(cluster, secret).issue(purpose, &name, alternative_names(&names, &addresses)?),
        }
    })
}

/// Returns the secret whose certificates the nodes present.
fn issuing_secret<'a>(cluster: &Cluster, secrets: &'a Secrets) -> Result<&'a str, RenderError> {
    let is_former = cluster.transition.renewal == Renewal::Trusted;
    secret(secrets, if is_former { &SecretName::FormerCertificates } else { &SecretName::Certificates })
}

/// Returns whether a node needs a certificate that the recovered CA would have to sign.
pub fn needs_lost_key(cluster: &Cluster, secrets: &Secrets, node: &Node, purpose: Purpose) -> bool {
    let Some(recovered) = issuing_secret(cluster, secrets).ok().and_then(RecoveredKeys::decode) else { return false };
    let pem = recovered.certificates.get(&purpose.of_node(&node.name));
    if cluster.transition.renewal == Renewal::Trusted {
        // The next stage issues all certificates again. Until then, the services only need to reach each other.
        return pem.is_none() && purpose != Purpose::EtcdRoot;
    }
    let (names, addresses) = subject(cluster, node, purpose);
    let addresses = addresses.into_iter().map(|address| match address {
        IpAddr::V4(address) => address.octets().to_vec(),
        IpAddr::V6(address) => address.octets().to_vec(),
    });
    // DER writes a subject alternative name as its tag (RFC 5280), its length and its value.
    let encoded = |tag: u8, value: Vec<u8>| [vec![tag, u8::try_from(value.len()).unwrap_or_default()], value].concat();
    let names = names.into_iter().filter(|name| name.len() < 128).map(|name| encoded(0x82, name.into()));
    let mut wanted = names.chain(addresses.map(|address| encoded(0x87, address)));
    !pem.is_some_and(|pem| wanted.all(|name| contains_der(pem, &name)))
}

/// Returns whether the first certificate of a PEM text contains these bytes.
fn contains_der(pem: &str, bytes: &[u8]) -> bool {
    let lines = pem.lines().take_while(|line| !line.starts_with("-----END"));
    let body: String = lines.filter(|line| !line.starts_with('-')).collect();
    STANDARD.decode(body).unwrap_or_default().windows(bytes.len()).any(|window| window == bytes)
}

/// Returns the DNS names and the addresses in a node's certificate.
fn subject<'a>(cluster: &'a Cluster, node: &'a Node, purpose: Purpose) -> (Vec<&'a str>, Vec<IpAddr>) {
    if purpose == Purpose::EtcdClient {
        // etcd accepts a certificate on its peer port, where no role applies, if it names the client's address or no address at all.
        return (Vec::new(), vec![Ipv4Addr::UNSPECIFIED.into()]);
    }
    let mut addresses = vec![node.address, Ipv4Addr::LOCALHOST.into()];
    let mut names = vec![node.name.as_str(), "localhost"];
    add_missing(&mut names, node.dns_name.as_deref());
    if matches!(purpose, Purpose::Postgresql | Purpose::Pgbouncer) {
        let (entry_names, entry_addresses) = entry(cluster);
        names.extend(entry_names.into_iter().filter(|name| Some(*name) != node.dns_name.as_deref()));
        addresses.extend(entry_addresses.into_iter().filter(|address| *address != node.address));
    }
    (names, addresses)
}

/// Returns the DNS names and the addresses that clients connect to. A standby site forwards its clients to the active one.
fn entry(cluster: &Cluster) -> (Vec<&str>, Vec<IpAddr>) {
    let (mut names, mut addresses) = own_entry(cluster);
    let (remote_names, remote_addresses) = cluster.other_site().map_or_default(own_entry);
    for name in remote_names {
        add_missing(&mut names, Some(name));
    }
    for address in remote_addresses {
        add_missing(&mut addresses, Some(address));
    }
    (names, addresses)
}

fn own_entry(cluster: &Cluster) -> (Vec<&str>, Vec<IpAddr>) {
    let (mut names, mut addresses) = match &cluster.entry {
        EntryAddress::Vip(vip) => (vip.name.as_deref().into_iter().collect(), vec![vip.address]),
        EntryAddress::Balancer(host) => match host.parse() {
            Ok(address) => (Vec::new(), vec![address]),
            Err(_) => (vec![host.as_str()], Vec::new()),
        },
        EntryAddress::Proxies => (Vec::new(), Vec::new()),
    };
    let lists_proxies = cluster.entry == EntryAddress::Proxies || cluster.leader_vip().is_some();
    for node in cluster.proxies().filter(|_| lists_proxies).chain(cluster.listed_servers()) {
        add_missing(&mut names, node.dns_name.as_deref());
        add_missing(&mut addresses, Some(node.address));
    }
    (names, addresses)
}

/// Appends an item unless the list already has it.
fn add_missing<T: PartialEq>(list: &mut Vec<T>, item: Option<T>) {
    let missing = item.filter(|item| !list.contains(item));
    list.extend(missing);
}

/// Returns the key that etcd's members sign their tokens with, in PEM.
///
/// # Errors
/// [`RenderError::SecretMissing`].
pub fn token_key(secrets: &Secrets) -> Result<String, RenderError> {
    let secret = secret(secrets, &SecretName::Certificates)?;
    once(format!("tokens {secret}"), || Key::of(secret, TOKENS).pem())
}

/// Returns the request by which another authority makes PostgreSQL's certificate, in PEM: one for the entry address and all database nodes.
///
/// # Errors
/// [`RenderError::SecretMissing`].
pub fn request(cluster: &Cluster, secrets: &Secrets) -> Result<String, RenderError> {
    let key = Key::of(secret(secrets, &SecretName::Certificates)?, REQUESTED);
    let (mut names, mut addresses) = entry(cluster);
    let name = names.first().copied();
    for node in cluster.database_nodes().chain(cluster.remote_database_nodes()) {
        add_missing(&mut names, node.dns_name.as_deref());
        add_missing(&mut addresses, Some(node.address));
    }
    let make = || {
        let mut params = CertificateParams::default();
        params.distinguished_name = DistinguishedName::new();
        // A common name has 64 characters at most (RFC 5280).
        let common = name.filter(|name| name.len() <= 64).map(str::to_owned);
        let common = common.or_else(|| addresses.first().map(IpAddr::to_string));
        params.distinguished_name.push(DnType::CommonName, common.unwrap_or_default());
        params.subject_alt_names = alternative_names(&names, &addresses)?;
        params.extended_key_usages = Purpose::Postgresql.usages();
        params.serialize_request(&key)?.pem()
    };
    make().map_err(|error| RenderError::Certificate(error.to_string()))
}

/// Returns the chain that a CA issued for a [`request`], with the server's certificate first and the key last. While the secret is being
/// replaced, the certificate may still be for the former key. The hosts refuse a certificate for any other key before it goes live.
///
/// # Errors
/// [`RenderError::SecretMissing`].
pub fn with_key(chain: &str, secrets: &Secrets) -> Result<String, RenderError> {
    let mut certificates: Vec<&str> = chain.split_inclusive("-----END CERTIFICATE-----\n").collect();
    let certifies = |certificate: &str, key: &Key| contains_der(certificate, &key.point);
    let former = secrets.get(&SecretName::FormerCertificates).map(|secret| Key::of(secret.expose(), REQUESTED));
    let key = match former {
        Some(key) if certificates.iter().any(|certificate| certifies(certificate, &key)) => key,
        _ => Key::of(secret(secrets, &SecretName::Certificates)?, REQUESTED),
    };
    certificates.sort_by_key(|certificate| !certifies(certificate, &key));
    key.pem().map(|key| certificates.concat() + &key).map_err(|error| RenderError::Certificate(error.to_string()))
}

fn alternative_names(names: &[&str], addresses: &[IpAddr]) -> Result<Vec<SanType>, rcgen::Error> {
    let names = names.iter().map(|name| Ok(SanType::DnsName((*name).try_into()?)));
    names.chain(addresses.iter().map(|address| Ok(SanType::IpAddress(*address)))).collect()
}

/// The key with which the nodes log in at the SFTP server that backups go to, in PEM.
///
/// # Errors
/// [`RenderError::SecretMissing`].
pub fn backup_key(secrets: &Secrets) -> Result<String, RenderError> {
    login_key(secrets)?.pem().map_err(|error| RenderError::Certificate(error.to_string()))
}

/// The line by which that server's `authorized_keys` lets them in.
///
/// # Errors
/// [`RenderError::SecretMissing`].
pub fn authorized_key(cluster: &Cluster, secrets: &Secrets) -> Result<String, RenderError> {
    // Its type, its curve and its point, each behind its length (RFC 5656).
    const HEAD: &[u8] = b"\0\0\0\x13ecdsa-sha2-nistp256\0\0\0\x08nistp256\0\0\0\x41";
    let key = STANDARD.encode([HEAD, &login_key(secrets)?.point].concat());
    Ok(format!("ecdsa-sha2-nistp256 {key} quorate-{}", cluster.name))
}

/// Returns the private key of a secret for one use, in PEM.
pub(super) fn private_key(secret: &str, usage: &str) -> Option<String> {
    Key::of(secret, usage).pem().ok()
}

fn login_key(secrets: &Secrets) -> Result<Key, RenderError> {
    Ok(Key::of(secret(secrets, &SecretName::BackupKey)?, BACKUP))
}

fn secret<'a>(secrets: &'a Secrets, name: &SecretName) -> Result<&'a str, RenderError> {
    let secret = secrets.get(name).ok_or_else(|| RenderError::SecretMissing { key: name.key() })?;
    Ok(secret.expose())
}

/// Returns what was made for the same question before, or makes it: a run renders all files at each look, and signing takes longer than
/// all the rest. Nothing that an inventory can hold makes it fail: names and addresses have been judged.
fn once(question: String, make: impl FnOnce() -> Result<String, rcgen::Error>) -> Result<String, RenderError> {
    static MADE: Mutex<BTreeMap<String, String>> = Mutex::new(BTreeMap::new());
    let kept = || MADE.lock().unwrap_or_else(PoisonError::into_inner);
    if let Some(text) = kept().get(&question) {
        return Ok(text.clone());
    }
    let text = make().map_err(|error| RenderError::Certificate(error.to_string()))?;
    kept().insert(question, text.clone());
    Ok(text)
}

/// Who signs.
struct Authority<'a> {
    name: &'a str,
    secret: &'a str,
    issuer: Issuer<'static, Key>,
    params: CertificateParams,
}

impl<'a> Authority<'a> {
    fn new(cluster: &'a Cluster, secret: &'a str) -> Self {
        let key = Key::of(secret, "authority");
        let mut params = params(cluster.name.as_str(), &key);
        params.distinguished_name.push(DnType::CommonName, format!("{} certificates", cluster.name));
        params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
        params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
        Self { name: cluster.name.as_str(), secret, issuer: Issuer::new(params.clone(), key), params }
    }

    fn certificate(&self) -> Result<String, rcgen::Error> {
        Ok(self.params.self_signed(self.issuer.key())?.pem())
    }

    fn issue(&self, purpose: Purpose, name: &str, names: Vec<SanType>) -> Result<String, rcgen::Error> {
        let key = Key::of(self.secret, name);
        let mut params = params(self.name, &key);
        params.distinguished_name.push(DnType::OrganizationalUnitName, purpose.as_str());
        if purpose == Purpose::EtcdRoot {
            params.distinguished_name.push(DnType::CommonName, "root");
        }
        params.subject_alt_names = names;
        params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
        params.extended_key_usages = purpose.usages();
        params.use_authority_key_identifier_extension = true;
        Ok(params.signed_by(&key, &self.issuer)?.pem() + &key.pem()?)
    }
}

/// What all certificates of a cluster have in common, and what follows from the key.
fn params(cluster: &str, key: &Key) -> CertificateParams {
    let mut params = CertificateParams::default();
    params.distinguished_name = DistinguishedName::new();
    params.distinguished_name.push(DnType::OrganizationName, cluster);
    (params.not_before, params.not_after) = (date_time_ymd(VALID.0, 1, 1), date_time_ymd(VALID.1, 1, 1));
    let sum = Sha256::digest(&key.point);
    let (id, rest) = sum.split_at(20);
    // A serial number is positive: its first bit is none.
    let serial: Vec<u8> = std::iter::once(1).chain(rest.iter().copied()).collect();
    params.serial_number = Some(SerialNumber::from(serial));
    params.key_identifier_method = KeyIdMethod::PreSpecified(id.to_vec());
    params
}
