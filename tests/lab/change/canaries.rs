//! Secrets are in the files that are meant to hold them, and nowhere else: whatever is done to a cluster, no program is started with one among its
//! arguments or in its environment, no log has one, and no other account can read one.

use std::collections::BTreeMap;
use std::io::{BufRead as _, BufReader, Write as _};
use std::process::{Command, Stdio};

use quorate::cluster::{Secret, SecretName, Secrets};
use serde_json::json;

use super::stage::{NODES, Stage};
use super::table::APPLY;
use crate::harness::Lab;

/// What takes the place of secrets later.
const NEXT: [(&str, &str); 3] = [
    ("certificates", "canary-of-all-certificates-0123456789"),
    ("replication", "canary-of-a-replica"),
    ("superuser", "canary-of-a-superuser"),
];

/// What takes the place of all certificates while they are in use.
const RENEWED: &str = "canary-of-renewed-certificates-0123456789";

/// Patroni's password, which follows from the secret of the certificates.
fn password_in_etcd(secret: &str) -> String {
    let mut secrets = Secrets::default();
    secrets.insert(SecretName::Certificates, Secret::new(secret.to_owned()));
    secrets.get(&SecretName::Dcs).expect("it follows").expose().to_owned()
}

/// Installs a cluster, turns encryption off and on, replaces secrets and certificates, and lets a change fail, while every program is looked at that begins.
pub(crate) fn all() {
    // A copy would have the same secrets as the labs of other tests.
    let lab = Lab::fresh("canaries", &[]);
    let secrets = std::fs::read_to_string(lab.folder().join("inventory.secrets.yml")).expect("the lab's secrets");
    let secrets: BTreeMap<String, String> = serde_yaml::from_str(&secrets).expect("names with values");
    let mut canaries: Vec<&str> =
        secrets.values().map(String::as_str).chain(NEXT.map(|(_, value)| value)).chain([RENEWED]).collect();
    assert!(canaries.iter().all(|canary| canary.len() > 15), "too short to be found by: {canaries:?}");
    canaries.push("PRIVATE KEY-----");
    let derived = [&secrets["certificates"], NEXT[0].1, RENEWED].map(password_in_etcd);
    canaries.extend(derived.iter().map(String::as_str));

    let mut watch = Command::new("python3");
    watch.args(["-u", concat!(env!("CARGO_MANIFEST_DIR"), "/tests/lab/change/execs.py")]);
    let mut watch = watch.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().expect("python3 is there");
    let mut input = watch.stdin.take().expect("a pipe");
    writeln!(input, "{}\n", canaries.join("\n")).expect("it reads");
    let mut told = BufReader::new(watch.stdout.take().expect("a pipe")).lines().map(|line| line.expect("a line"));
    assert_eq!(told.next().as_deref(), Some("ready"));

    let mut stage = Stage::install(lab, |_| ());
    // Without encryption, all certificates can be replaced at once.
    for (tls, (name, value)) in ["off", "require", "require"].into_iter().zip(NEXT) {
        stage.set("tls", json!(tls));
        stage.run(APPLY).exits(0);
        stage.secret(name, value);
    }
    stage.run(APPLY).exits(0);
    // A cluster that serves encrypted gets other certificates.
    let former = stage.secret_of("certificates").to_owned();
    stage.secret("certificates_former", &former);
    stage.secret("certificates", RENEWED);
    stage.run(APPLY).exits(0);
    stage.set("postgresql.parameters.shared_buffers", json!("900GB"));
    stage.run(&[APPLY, &["--ignore", "memory.shared_buffers"]].concat()).exits(10);
    stage.set("postgresql.parameters.shared_buffers", serde_json::Value::Null);

    drop(input);
    let found: Vec<String> = told.collect();
    assert!(watch.wait().expect("it ends").success());
    let (last, found) = found.split_last().expect("its last line");
    eprintln!("programs that began, and that could be read: {last}");
    let count: Vec<usize> = last.split(' ').map(|number| number.parse().expect("a number")).collect();
    assert!(count[0] > 1000 && count[1] * 2 > count[0], "{last}");
    assert!(found.is_empty(), "{found:#?}");

    let patterns: String = canaries.iter().flat_map(|canary| [*canary, "\n"]).collect();
    for node in NODES {
        let search = format!(
            "cat >/run/canaries <<'END'\n{patterns}END\n
            journalctl -b --no-pager | grep -cFf /run/canaries
            find / -xdev -type f -perm /o+r -size -64M -not -path '/proc/*' -not -path '/sys/*' -not -path '/usr/*' -exec grep -lFf /run/canaries {{}} + | grep -v ^/run/canaries
            rm /run/canaries"
        );
        assert_eq!(
            stage.root(node, &format!("umask 077; {search}")),
            "0",
            "{node}: a log or a file that everybody reads has a secret"
        );
    }
    stage.run(APPLY).exits(0);
    stage.down();
}
