//! The keys of `backup`, from the inventory to pgbackrest.conf. Nothing here runs pgBackRest.

#![allow(clippy::unwrap_used, reason = "a test that can't render has failed")]

use std::collections::BTreeMap;

use quorate::cluster::{Cluster, Secret, SecretName};
use quorate::component::{Inputs, Templates, desired};
use quorate::inventory;

use crate::common;

const CONFIGURATION: &str = "/etc/pgbackrest/pgbackrest.conf";
const CERTIFICATE: &str = "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n";

/// Returns the files of the first node by their paths.
fn files(cluster: &Cluster, cpus: u32) -> BTreeMap<String, String> {
    let mut facts = common::facts(cluster, &common::debian("13"));
    for facts in facts.values_mut() {
        facts.cpus = cpus;
    }
    let mut secrets = common::secrets(cluster);
    secrets.insert(SecretName::BackupLogin, Secret::new("id:the-secret".to_owned()));
    let desired =
        desired(&Inputs { cluster, facts: &facts, secrets: &secrets }, &Templates::embedded().unwrap()).unwrap();
    let files = &desired.nodes.values().next().unwrap().files;
    files.iter().map(|file| (file.path.clone(), file.content.expose().to_owned())).collect()
}

/// Returns the options of pgbackrest.conf, by `SECTION NAME`.
fn options(keys: &str, cpus: u32) -> BTreeMap<String, String> {
    let (mut options, mut section) = (BTreeMap::new(), "");
    let files = files(&common::with_backup(keys), cpus);
    for line in files[CONFIGURATION].lines().filter(|line| !line.is_empty() && !line.starts_with('#')) {
        match line.split_once('=') {
            Some((name, value)) => drop(options.insert(format!("{section} {name}"), value.to_owned())),
            None => section = line.trim_matches(['[', ']']),
        }
    }
    options
}

/// Loads an inventory with these lines, in a directory that has `ca.crt` and `empty.crt`. Returns the cluster and its warnings, or the errors.
fn load(lines: &str) -> Result<(Cluster, String), String> {
    let directory = tempfile::tempdir().unwrap();
    std::fs::write(directory.path().join("ca.crt"), format!("subject=CA\n{CERTIFICATE}-----BEGIN PRIVATE KEY-----\n"))
        .unwrap();
    std::fs::write(directory.path().join("empty.crt"), "").unwrap();
    let nodes = "[{name: a, address: 192.0.2.1}, {name: b, address: 192.0.2.2}, {name: c, address: 192.0.2.3}]";
    let text = format!("cluster: ha\nnodes: {nodes}\nvip: 192.0.2.9\n{lines}\n");
    let loaded = inventory::load_with_warnings(&text, &directory.path().join("ha.yml"));
    loaded.map(|(cluster, warnings)| (cluster, warnings.render())).map_err(|errors| errors.render())
}

#[test]
fn process_counts_follow_the_cpus_unless_the_inventory_sets_them() {
    let sftp = "repository: 'sftp://pg@nas.example/pg', host_key: ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA";
    for (keys, cpus, expected) in [
        ("repository: /mnt/b", 1, ["2", "2", "2"]),
        ("repository: /mnt/b", 12, ["3", "6", "12"]),
        ("repository: /mnt/b", 128, ["8", "8", "32"]),
        (sftp, 128, ["8", "8", "8"]),
        ("repository: /mnt/b, processes: 1, archive_processes: 20, restore_processes: 64", 4, ["1", "20", "64"]),
    ] {
        let options = options(keys, cpus);
        let counts = ["global", "global:archive-push", "global:restore"]
            .map(|section| &options[&format!("{section} process-max")]);
        assert_eq!(counts, expected, "{keys} with {cpus} CPUs");
    }
}

#[test]
fn an_idle_sftp_connection_sends_keepalives() {
    let sftp = "repository: 'sftp://pg@nas.example/pg', host_key: ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA";
    assert_eq!(options(sftp, 2)["global tcp-keep-alive-idle"], "60");
}

#[test]
fn archiving_is_asynchronous_and_drops_wal_only_on_request() {
    let default = options("repository: /mnt/b", 2);
    assert_eq!([&default["global:archive-push archive-async"], &default["global archive-timeout"]], ["y", "300"]);
    assert!(!default.keys().any(|name| name.contains("queue-max")), "{default:?}");
    let limited = options("repository: /mnt/b, archive_queue_max: 2GB, archive_wait: 1h", 2);
    assert_eq!(limited["global:archive-push archive-push-queue-max"], "2147483648");
    assert_eq!([&limited["global archive-timeout"], &limited["global:archive-get archive-timeout"]], ["3600", "60"]);
}

#[test]
fn the_s3_keys_override_what_the_endpoint_suggests() {
    let s3 = |keys: &str| {
        let options = options(&format!("repository: 's3://s3.corp.co.jp/pg', {keys}"), 2);
        ["region", "uri-style", "key-type", "key", "key-secret"]
            .map(|name| options.get(&format!("global repo1-s3-{name}")).cloned().unwrap_or_default())
    };
    assert_eq!(s3(""), ["corp", "path", "", "id", "the-secret"]);
    assert_eq!(s3("s3: {region: tokyo, uri_style: host, credentials: instance}"), ["tokyo", "host", "auto", "", ""]);
}

#[test]
fn instance_credentials_need_no_secret() {
    let needs_login = |credentials: &str| {
        let cluster =
            common::with_backup(&format!("repository: 's3://s3.example/pg', s3: {{credentials: {credentials}}}"));
        inventory::placeholder_secrets([&cluster]).unwrap().get(&SecretName::BackupLogin).is_some()
    };
    assert_eq!((needs_login("key"), needs_login("instance")), (true, false));
}

#[test]
fn only_the_certificates_of_the_ca_file_reach_the_nodes() {
    let (cluster, _) = load("backup: {repository: 's3://s3.example/pg', s3: {ca_file: ca.crt}}").unwrap();
    let files = files(&cluster, 2);
    assert_eq!(files["/etc/pgbackrest/s3-ca.crt"], CERTIFICATE);
    assert!(files[CONFIGURATION].contains("\nrepo1-storage-ca-file=/etc/pgbackrest/s3-ca.crt\n"));
}

#[test]
fn s3_settings_that_cannot_work_are_reported() {
    for (lines, expected) in [
        ("backup: {repository: /mnt/b, s3: {region: eu}}", "is not an S3 bucket"),
        ("backup: {repository: 's3://192.0.2.7/pg', s3: {uri_style: host}}", "is an IP address"),
        ("backup: {repository: 's3://s3.example/pg', s3: {region: 'eu west'}}", "expected a region name"),
        ("backup: {repository: 's3://s3.example/pg', s3: {ca_file: missing.crt}}", "No such file"),
        ("backup: {repository: 's3://s3.example/pg', s3: {ca_file: empty.crt}}", "contains no certificate"),
        (
            "backup: {repository: 's3://s3.example/pg', s3: {credentials: instance}}\nsecrets: {backup_login: {file: a}}",
            "is not used with",
        ),
    ] {
        let errors = load(lines).map(drop).unwrap_err();
        assert!(errors.contains(expected), "{lines}: {errors}");
    }
    assert!(load("backup: {repository: 's3://s3.example/my.pg'}").unwrap().1.contains("contains a dot"));
}
