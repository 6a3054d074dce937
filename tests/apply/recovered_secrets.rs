//! A lost secrets file is rebuilt from the files of the hosts, and the cluster continues with it.

#![allow(clippy::unwrap_used, reason = "a test that can't be set up has failed")]

use std::collections::BTreeMap;
use std::fs;
use std::os::unix::fs::PermissionsExt as _;

use quorate::cluster::{Cluster, Secret, SecretName, Secrets, Tls, TlsOrigin, UNKNOWN_PASSWORD};
use quorate::component::recovery::{self, Held, Outcome};
use quorate::component::{Desired, certificates, patroni, postgresql};
use quorate::health::{Database, Verifier};
use quorate::inventory;

use crate::common;
use crate::fake::bench::Bench;

/// PostgreSQL made this verifier for the password `correct horse`.
const VERIFIER: &str = "SCRAM-SHA-256$4096:XiPqnB679myQtbG1yTIxag==$0JsM8D0+A8riU2rXO0TbbjBBLrXrPB4ucGbuv3p81mY=:y+hAM+jA52LAknCzpFtNhhU7cN3kwUL7jDj7oIe9wRQ=";
const ROLES: &str = "postgresql: {roles: [{name: app}, {name: legacy}, {name: fresh}]}";

/// A cluster whose secrets file is in a temporary directory.
struct Site {
    bench: Bench,
    _directory: tempfile::TempDir,
}

impl Site {
    fn new(keys: &str) -> Self {
        let directory = tempfile::tempdir().unwrap();
        let cluster = common::shaped(common::SEPARATE_PROXIES, &format!("vip: 192.168.13.48\n{keys}"));
        let mut bench = Bench::new();
        bench.cluster = Cluster { secrets_file: directory.path().join("secrets.yml"), ..cluster };
        bench.secrets = inventory::placeholder_secrets([&bench.cluster]).unwrap();
        bench.dcs = bench.fill();
        Self { bench, _directory: directory }
    }

    fn held(&self) -> Held {
        let verifiers = [("app", VERIFIER), ("legacy", "md5d41d8cd98f00b204e9800998ecf8427e")];
        let verifiers = verifiers.map(|(role, stored)| (role.to_owned(), stored.to_owned()));
        let is_read = |path: &String, _: &mut String| recovery::paths().any(|one| one == path);
        let mut files = files(&self.bench.desired());
        for own in files.values_mut() {
            own.retain(is_read);
        }
        Held { files, verifiers: Some(verifiers.into()) }
    }

    fn store(&self, content: &[u8]) {
        let path = &self.bench.cluster.secrets_file;
        fs::write(path, content).unwrap();
        fs::set_permissions(path, fs::Permissions::from_mode(0o600)).unwrap();
    }

    fn reload(&mut self) {
        self.bench.secrets = inventory::read_secrets_with_warnings(&mut self.bench.cluster).unwrap().0;
    }

    /// Recovers into the secrets file, continues with that file, and returns the keys that changed.
    fn recover(&mut self, held: &Held) -> Vec<String> {
        let cluster = &self.bench.cluster;
        let remaining = inventory::remaining_secrets(cluster).unwrap();
        let value = |(name, outcome): (SecretName, Outcome)| match outcome {
            Outcome::Recovered(value) | Outcome::Preserved(value) => (name.key(), Some(value)),
            Outcome::Replaced => (name.key(), Some(inventory::random_secret().unwrap())),
            Outcome::Removed | Outcome::Missing => (name.key(), None),
        };
        let outcomes = recovery::recover(cluster, &remaining.needed, &remaining.known, held);
        let values: Vec<_> = outcomes.into_iter().map(value).collect();
        self.store(&inventory::with_recovered_secrets(&cluster.secrets_file, &values).unwrap());
        self.reload();
        values.into_iter().map(|(key, _)| key).collect()
    }

    fn confirm(&mut self) {
        self.store(&inventory::with_next_authority(&self.bench.cluster).unwrap());
        self.reload();
    }

    fn role(&self, name: &str) -> &str {
        self.bench.secrets.get(&SecretName::Role(name.to_owned())).unwrap().expose()
    }

    /// Returns the paths of the files that differ from these.
    fn differences(&self, before: &Desired) -> Vec<String> {
        let (before, after) = (files(before), files(&self.bench.desired()));
        let all = after.iter().flat_map(|(node, own)| own.iter().map(move |(path, text)| (node, path, text)));
        all.filter(|(node, path, text)| before[*node].get(*path) != Some(*text))
            .map(|(node, path, _)| format!("{node} {path}"))
            .collect()
    }
}

fn files(desired: &Desired) -> BTreeMap<quorate::cluster::NodeName, BTreeMap<String, String>> {
    let text = |file: &quorate::component::File| (file.path.clone(), file.content.expose().to_owned());
    desired.nodes.iter().map(|(name, node)| (name.clone(), node.files.iter().map(text).collect())).collect()
}

#[test]
fn recovered_secrets_give_the_same_files() {
    let host_key = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIOMqqnkVzrm0SdG6UOoqKLsabgH5C9okWi0dh2l9GKJl";
    for keys in [
        "tls: require\nbackup: {repository: /mnt/backup}",
        "tls: allow\nbackup: {repository: 's3://s3.example.com/backups/ha'}",
        &format!("tls: off\nbackup: {{repository: 'sftp://backup@192.168.13.9/srv/ha', host_key: '{host_key}'}}"),
    ] {
        let mut site = Site::new(keys);
        site.bench.secrets.insert(SecretName::Superuser, Secret::new(r#"it's:"a"pass\word#"#.to_owned()));
        let (before, held) = (site.bench.desired(), site.held());
        site.recover(&held);
        assert_eq!(site.differences(&before), [""; 0], "{keys}");
        assert_eq!(site.recover(&held), [""; 0], "a second recovery changes the file");
    }
}

#[test]
fn the_key_of_a_company_certificate_is_recovered() {
    let mut site = Site::new("tls: require");
    let chain = certificates::authority(&site.bench.cluster, &site.bench.secrets).unwrap();
    site.bench.cluster.server_certificate = Some(chain);
    let (before, held) = (site.bench.desired(), site.held());
    site.recover(&held);
    assert_eq!(site.differences(&before), [""; 0]);
}

#[test]
fn a_cluster_without_tls_does_not_get_it() {
    let mut site = Site::new("tls: off");
    let held = site.held();
    (site.bench.cluster.tls, site.bench.cluster.tls_origin) = (Tls::Allow, TlsOrigin::Default);
    site.recover(&held);
    assert_eq!(site.bench.cluster.tls, Tls::Off);
}

#[test]
fn application_passwords_are_not_changed() {
    let mut site = Site::new(ROLES);
    let mut held = site.held();
    let verifiers = held.verifiers.take();
    site.recover(&held);
    assert_eq!(["app", "legacy", "fresh"].map(|role| site.role(role)), [UNKNOWN_PASSWORD; 3]);
    assert!(!site.bench.desired().roles["role app"].expose().contains("PASSWORD"));

    held.verifiers = verifiers;
    assert_eq!(site.recover(&held), ["role_app", "role_fresh"]);
    assert_eq!(["app", "legacy"].map(|role| site.role(role)), [VERIFIER, UNKNOWN_PASSWORD]);
    assert_eq!(site.role("fresh").len(), 43);
}

#[test]
fn a_wrong_file_is_corrected_and_loses_no_value() {
    let mut site = Site::new("tls: require");
    let (before, mut held) = (site.bench.desired(), site.held());
    let restapi = site.bench.secrets.get(&SecretName::RestApi).unwrap().expose().to_owned();
    let edited = held.files.values_mut().next().unwrap().get_mut(patroni::CONFIGURATION).unwrap();
    *edited = edited.replace(&restapi, "zzz-edited-on-one-host");
    let wrong = inventory::new_secrets_file(&SecretName::BUILT_IN).unwrap() + "sudo_password: mine\n";
    site.store(wrong.as_bytes());
    assert!(!site.recover(&held).contains(&SecretName::Probe.key()));
    assert_eq!(site.differences(&before), [""; 0]);
    let text = fs::read_to_string(&site.bench.cluster.secrets_file).unwrap();
    assert!(wrong.lines().all(|line| text.contains(line)), "a line is lost");
}

fn refusal(site: &Site, world: &crate::fake::Shared) -> String {
    let refused = site.bench.plan(world).unwrap().refused;
    refused.iter().map(|one| format!("{}: {}", one.node, one.key.english())).collect::<Vec<_>>().join("\n")
}

fn authority(site: &Site, secrets: &Secrets, name: &SecretName) -> String {
    certificates::authority_of(&site.bench.cluster, secrets.get(name).unwrap().expose()).unwrap()
}

#[test]
fn the_old_ca_stays_until_the_new_one_is_confirmed() {
    let mut site = Site::new("tls: require");
    let (world, mut held) = (site.bench.install(), site.held());
    let old = authority(&site, &site.bench.secrets, &SecretName::Certificates);
    let (name, files) = held.files.pop_first().unwrap();
    site.recover(&held);
    assert!(refusal(&site, &world).starts_with("db01: this node needs a new certificate"));

    held.files.insert(name, files);
    assert_eq!(site.recover(&held), ["certificates"]);
    assert_eq!(site.bench.run(&world).done(), ["cluster/postgresql/sql"]);
    assert_eq!(authority(&site, &site.bench.secrets, &SecretName::Certificates), old);
    let next = authority(&site, &site.bench.secrets, &SecretName::NextCertificates);
    assert!(inventory::keys_to_rotate(&site.bench.cluster, &["certificates".to_owned()]).is_err());

    let renamed = common::shaped(common::SEPARATE_PROXIES, "vip: 192.168.13.99").entry;
    let entry = std::mem::replace(&mut site.bench.cluster.entry, renamed);
    assert_eq!(refusal(&site, &world).matches("the private key of the recovered CA is lost").count(), 3);
    site.bench.cluster.entry = entry;

    site.confirm();
    assert!(inventory::with_next_authority(&site.bench.cluster).is_err());
    assert_eq!(authority(&site, &site.bench.secrets, &SecretName::Certificates), next);
    let first = site.bench.plan(&world).unwrap();
    let written: Vec<_> = first.nodes.values().flat_map(|node| &node.files).collect();
    assert!(first.refused.is_empty() && written.iter().any(|file| file.content.expose() == next.clone() + &old));
    assert!(written.iter().all(|file| !file.path.ends_with("/etcd.pem") && !file.path.ends_with("/postgresql.pem")));
}

#[test]
fn a_truncated_value_is_an_error() {
    let mut site = Site::new("tls: require");
    let held = site.held();
    site.recover(&held);
    let value = site.bench.secrets.get(&SecretName::Certificates).unwrap().expose().to_owned();
    let text = fs::read_to_string(&site.bench.cluster.secrets_file).unwrap();
    site.store(text.replace(&value, &value[..4000]).as_bytes());
    let error = inventory::read_secrets(&site.bench.cluster).unwrap_err().to_string();
    assert!(error.contains("the recovered value is incomplete"), "{error}");
    assert_eq!(site.recover(&held), ["certificates"]);
}

#[test]
fn a_verifier_in_the_secrets_file_is_compared_after_its_redaction() {
    let mut secrets = Secrets::default();
    for (role, value) in [("same", VERIFIER), ("changed", VERIFIER), ("unknown", UNKNOWN_PASSWORD)] {
        secrets.insert(SecretName::Role(role.to_owned()), Secret::new(value.to_owned()));
    }
    let other = VERIFIER.replace("4096", "4097");
    let stored = [("same", VERIFIER), ("changed", other.as_str()), ("unknown", other.as_str())];
    let verifiers = stored.map(|(role, stored)| (role.to_owned(), Verifier::new(secrets.redact(stored))));
    let mut database = Database { verifiers: verifiers.into(), ..Database::default() };
    postgresql::compare_passwords(&secrets, &mut database);
    assert_eq!(Vec::from_iter(database.wrong_passwords), ["changed"]);
}

#[test]
fn a_stopped_cluster_is_not_started_with_a_new_replication_password() {
    let (mut bench, world) = (Bench::new(), Bench::installed());
    world.with(|world| {
        for node in &bench.cluster.nodes {
            world.stop(&node.name, "patroni.service");
        }
        world.pass(60.0);
    });
    let previous = bench.secrets.clone();
    bench.secrets.insert(SecretName::Replication, Secret::new("another-password".to_owned()));
    let ran = bench.run(&world);
    assert!(
        ran.code() == 5 && format!("{:?}", ran.outcome).contains("no leader that could set it"),
        "{:?}",
        ran.outcome
    );
    bench.secrets = previous;
    assert_eq!(bench.run(&world).code(), 0);
}
