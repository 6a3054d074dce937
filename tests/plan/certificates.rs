//! The certificate and the key that the user maintains on the nodes: from the survey script to the preflight finding.

#![allow(clippy::unwrap_used, reason = "a test that can't be set up has failed")]

use std::process::Command;

use quorate::cluster::Cluster;
use quorate::component::postgresql;
use quorate::health::{FileFault, Finding, Level, Survey};
use quorate::plan::{Preflight, survey_script};

use crate::common;

fn cluster(certificate: &str, key: &str) -> Cluster {
    let parameters = format!("ssl: 'on', ssl_cert_file: '{certificate}', ssl_key_file: '{key}'");
    common::shaped(
        common::WITNESS,
        &format!("vip: 192.168.13.48\ntls: 'off'\npostgresql: {{parameters: {{{parameters}}}}}"),
    )
}

/// Returns the findings if every host is new and reports the same fault for the key.
fn findings(cluster: &Cluster, fault: &str) -> Vec<Finding> {
    let answer = format!("=ssl_key_file 0 {}\n{fault}\n", fault.len());
    let survey = Survey::parse((answer + include_str!("../fixtures/host/survey-fresh.txt")).as_bytes()).unwrap();
    let hosts = common::look::all_like(cluster, &survey);
    let all = Preflight { cluster, hosts: &hosts, desired: None, plan: None, cluster_state: None }.evaluate();
    all.into_iter().filter(|finding| finding.id == "tls.files").collect()
}

#[test]
fn a_new_database_node_without_the_file_is_refused() {
    let cluster = cluster("/etc/db.crt", "/etc/db.key");
    assert!(findings(&cluster, "").is_empty());
    for (fault, words) in [("missing", "does not exist"), ("unreadable", "cannot read")] {
        let found = findings(&cluster, fault);
        assert_eq!(found.len(), cluster.database_nodes().count());
        for finding in found {
            let text = finding.text.english();
            assert!(finding.level == Level::Down && !finding.remedy.is_empty(), "{finding:?}");
            assert!(text.contains(words) && text.contains("/etc/db.key"), "{text}");
        }
    }
}

#[test]
fn files_that_the_installation_creates_are_not_required() {
    let snakeoil = cluster("/etc/ssl/certs/ssl-cert-snakeoil.pem", "/etc/ssl/private/ssl-cert-snakeoil.key");
    let signed = common::cluster(3).showing(Some(String::new()));
    for cluster in [snakeoil, signed, cluster("server.crt", "server.key"), common::cluster(3)] {
        assert!(cluster.nodes.iter().all(|node| postgresql::users_key_pair(&cluster, node).is_empty()));
    }
}

#[test]
fn the_survey_finds_a_missing_file() {
    let directory = tempfile::tempdir().unwrap();
    let output = Command::new("sh")
        .args(["-c", &survey_script(), "sh", "", "leave", "off", "", "", ""])
        .env("LC_ALL", "C")
        .env("ssl_cert_file", "/etc/passwd")
        .env("ssl_key_file", directory.path().join("it's a $key"))
        .output()
        .unwrap();
    let faults = Survey::parse(&output.stdout).unwrap().certificate_faults;
    assert_eq!(Vec::from_iter(faults), [("ssl_key_file", FileFault::Missing)]);
}
