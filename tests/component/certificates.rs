//! The cluster's certificates, as OpenSSL judges them.

#![allow(clippy::unwrap_used, reason = "a test that can't be set up has failed")]

use std::path::Path;
use std::process::Command;

use quorate::cluster::{Cluster, InstallMethod, Secret, SecretName, Tls};
use quorate::component::{self, Desired, Inputs, Templates, desired};

use crate::common;

fn cluster() -> Cluster {
    Cluster { tls: Tls::Require, ..common::cluster(3) }
}

fn render(cluster: &Cluster, secret: &str) -> Desired {
    let mut secrets = common::secrets(cluster);
    secrets.insert(SecretName::Certificates, Secret::new(secret.to_owned()));
    let facts = common::facts(cluster, &common::debian("13"));
    desired(&Inputs { cluster, facts: &facts, secrets: &secrets }, &Templates::embedded().unwrap()).unwrap()
}

/// Writes the first node's certificates into a folder, by the last parts of their paths.
fn write(desired: &Desired, folder: &Path) {
    for file in desired.nodes.values().next().unwrap().files.iter().filter(|file| file.path.contains("/tls/")) {
        let name = file.path.trim_start_matches("/etc/").replace("/tls/", "-");
        std::fs::write(folder.join(name), file.content.expose()).unwrap();
    }
}

fn openssl(folder: &Path, words: &str) -> (bool, String) {
    let output = Command::new("openssl").args(words.split(' ')).current_dir(folder).output().unwrap();
    (output.status.success(), String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned())
}

#[test]
fn certificates_are_good_for_their_use_and_for_no_other() {
    let (one, other) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let (one, other) = (one.path(), other.path());
    write(&render(&cluster(), "a-secret-of-one-cluster"), one);
    write(&render(&cluster(), "the-secret-of-another"), other);
    for (name, purposes, refused) in [
        ("etcd-etcd.pem", &["sslserver", "sslclient"][..], None),
        ("patroni-etcd.pem", &["sslclient"], Some("sslserver")),
        ("patroni-postgresql.pem", &["sslserver"], Some("sslclient")),
    ] {
        let verify = |folder, purpose: &str| {
            let (good, said) =
                openssl(folder, &format!("verify -x509_strict -purpose {purpose} -CAfile etcd-ca.pem {name}"));
            (good, said)
        };
        for purpose in purposes {
            let (good, said) = verify(one, purpose);
            assert!(good, "{name} for {purpose}: {said}");
        }
        assert!(refused.is_none_or(|purpose| !verify(one, purpose).0), "{name} is good for {refused:?}");
        std::fs::copy(one.join(name), other.join(name)).unwrap();
        assert!(!verify(other, purposes[0]).0, "{name} is good in another cluster");
        let (_, public) = openssl(one, &format!("x509 -noout -pubkey -in {name}"));
        assert_eq!(openssl(one, &format!("pkey -pubout -in {name}")).1, public, "{name} has another key");
        let (_, text) = openssl(one, &format!("x509 -noout -text -in {name}"));
        let subject = text.lines().find(|line| line.contains("Subject:")).unwrap();
        assert!(!subject.contains("CN"), "etcd would take it for a user: {subject}");
        for own in ["IP Address:192.168.13.45", "DNS:db01"] {
            assert_eq!(text.contains(own), name != "patroni-etcd.pem", "{text}");
        }
        assert_eq!(text.contains("IP Address:192.168.13.48"), name == "patroni-postgresql.pem", "{text}");
    }
}

#[test]
fn every_run_makes_the_same_and_no_key_is_shown() {
    let [one, other] = [(); 2].map(|()| render(&cluster(), "a-secret-of-one-cluster"));
    let secrets = common::secrets(&cluster());
    for (node, wanted) in &one.nodes {
        for (file, same) in wanted.files.iter().zip(&other.nodes[node].files) {
            assert!(file.content == same.content, "{} on {node}", file.path);
            let (key, shown) = (file.content.expose(), file.content.masked(&secrets));
            let body = key.split("BEGIN PRIVATE KEY-----\n").nth(1).and_then(|rest| rest.lines().next());
            assert!(body.is_none_or(|line| !shown.contains(line)), "{shown}");
        }
    }
}

/// Debian 12's own etcd is a 3.4: it takes a socket only in the form of a host and a port.
#[test]
fn root_asks_an_old_etcd_by_a_socket_too() {
    let mut cluster = cluster();
    cluster.etcd.install = Some(InstallMethod::Package);
    let (secrets, facts) = (common::secrets(&cluster), common::facts(&cluster, &common::debian("12")));
    let inputs = Inputs { cluster: &cluster, facts: &facts, secrets: &secrets };
    let desired = desired(&inputs, &Templates::embedded().unwrap()).unwrap();
    let files = &desired.nodes.values().next().unwrap().files;
    let text = |path: &str| files.iter().find(|file| file.path.ends_with(path)).unwrap().content.expose();
    assert!(text("/etcd.env").contains(":2379,unix://client:0\n"), "{}", text("/etcd.env"));
    let link = "WorkingDirectory=/run/etcd\nExecStartPre=/bin/ln -sfn client:0 /run/etcd/client.sock\n";
    assert!(text("/etcd.service").contains(link), "{}", text("/etcd.service"));
}

/// Whoever could not log in would lose the lease, or could not ask etcd any more.
#[test]
fn etcd_demands_a_login_only_where_everybody_has_one() {
    let can_log_in = component::etcd::can_log_in;
    let node = |change: fn(&mut Cluster)| {
        let mut cluster = cluster();
        change(&mut cluster);
        render(&cluster, "a-secret-of-one-cluster").nodes.into_values().next().unwrap()
    };
    assert!(can_log_in(&node(|_| ())));
    let without: [fn(&mut Cluster); 5] = [
        |cluster| cluster.etcd.auth = false,
        |cluster| cluster.tls = Tls::Off,
        |cluster| cluster.transition.etcd_accepts_both = true,
        |cluster| cluster.etcd.install = Some(InstallMethod::Package),
        |cluster| cluster.patroni.install = Some(InstallMethod::Package),
    ];
    assert_eq!(without.map(|change| can_log_in(&node(change))), [false; 5]);
    // One file of an operator's own, older templates.
    for name in ["/patroni.yml", "/etcd.env", "/etcd.service", "/etcdctl"] {
        let (mut mixed, older) = (node(|_| ()), node(without[3]));
        mixed.files.retain(|file| !file.path.ends_with(name));
        mixed.files.extend(older.files.into_iter().filter(|file| file.path.ends_with(name)));
        assert!(!can_log_in(&mixed), "{name}");
    }
}

#[test]
fn the_server_certificate_and_the_request_name_the_entry_address() {
    for (entry, names) in [
        ("vip: none", "IP Address:192.168.13.49, IP Address:192.168.13.50"),
        ("balancer: 192.0.2.9", "IP Address:192.0.2.9"),
        ("balancer: db.example.org", "DNS:db.example.org"),
    ] {
        let cluster = Cluster { tls: Tls::Require, ..common::shaped(common::SEPARATE_PROXIES, entry) };
        let folder = tempfile::tempdir().unwrap();
        write(&render(&cluster, "a-secret-0123456789"), folder.path());
        let request = component::certificates::request(&cluster, &common::secrets(&cluster)).unwrap();
        std::fs::write(folder.path().join("request.pem"), request).unwrap();
        for command in ["x509 -noout -text -in patroni-postgresql.pem", "req -noout -text -in request.pem"] {
            let (_, text) = openssl(folder.path(), command);
            assert!(text.contains(names), "{text}");
        }
    }
}
