//! Who gets in without a certificate, and a running cluster that turns encryption off and on while clients work.

use std::process::Stdio;

use serde_json::json;

use super::stage::{NODES, Stage, VIP};
use super::table::APPLY;
use crate::harness::{Run, fed, until};
use crate::safety::Mode;

/// Says which addresses answer somebody who has no certificate.
const ASKS: &str = "
import ssl, sys, urllib.request
anybody = ssl.create_default_context()
anybody.check_hostname, anybody.verify_mode = False, ssl.CERT_NONE
for url in sys.argv[1].split():
    try:
        print(url, urllib.request.urlopen(url, timeout=30, context=anybody).status)
    except OSError:
        pass
";

/// Which URLs of db01 answer an account without any rights on another node.
fn answering(stage: &Stage, places: &[&str]) -> Vec<String> {
    let urls: Vec<String> = places.iter().map(|place| place.replace("://", "://192.168.13.45:")).collect();
    let asked = Run::of(&mut stage.by_account("db02", "nobody", ASKS, &urls.join(" ")));
    asked.exits(0).out.lines().map(str::to_owned).collect()
}

/// The ports of etcd and of Patroni that let such an account in without TLS, or without a certificate.
fn open_ports(stage: &Stage) -> Vec<String> {
    let of_etcd = ["http://2379/version", "https://2379/version", "http://2380/version", "https://2380/version"];
    answering(stage, &[&of_etcd[..], &["http://8008/patroni"]].concat())
}

/// What a client gets through the VIP that wants this of the connection.
pub(crate) fn client(stage: &Stage, port: u16, wants: &str) -> Run {
    let password = format!("PGPASSWORD={}", stage.secret_of("role_lab"));
    let place = format!("host={VIP} port={port} dbname=lab user=lab {wants}");
    let version = "SELECT version FROM pg_stat_ssl WHERE pid = pg_backend_pid()";
    let psql = ["sh", "-c", "exec /usr/lib/postgresql/*/bin/psql \"$@\"", "sh", "-XAtqc", version, &place];
    Run::of(&mut stage.inside("db02", &[&["env", &password], &psql[..]].concat()))
}

/// What one gets that checks the server's certificate by an authority.
fn checked(stage: &Stage, port: u16, authority: &str) -> Run {
    client(stage, port, &format!("sslmode=verify-full sslrootcert={authority}"))
}

/// Whether a client that does not encrypt gets in.
fn plain(stage: &Stage) -> bool {
    client(stage, 5000, "sslmode=disable").code == 0
}

/// The leader serves a certificate that is for something else: clients that check it stay out until `apply` has put it back.
fn another_certificate(stage: &Stage) {
    let well = || checked(stage, 5000, "/run/authority.pem").code == 0;
    let exchange = "cat /etc/patroni/tls/etcd.pem >/etc/patroni/tls/postgresql.pem; systemctl reload patroni";
    stage.root(stage.leader(), exchange);
    until("clients notice", || (!well()).then_some(()));
    stage.run(APPLY).exits(0);
    until("clients are back", || well().then_some(()));
    // Patroni and PostgreSQL reject an empty file and keep the certificate that they have loaded, so only `plan` shows the damage.
    let leader = stage.leader();
    stage.root(leader, ": >/etc/patroni/tls/postgresql.pem; systemctl reload patroni");
    let rejected = "journalctl -u patroni --no-pager | grep 'SSL configuration was not reloaded' || true";
    until("PostgreSQL rejects the file", || (!stage.root(leader, rejected).is_empty()).then_some(()));
    assert!(well());
    assert!(stage.run(&["plan"]).out.contains("postgresql.pem"));
    stage.run(APPLY).exits(0);
    stage.root(leader, "openssl x509 -noout -in /etc/patroni/tls/postgresql.pem");
    until("clients are back", || well().then_some(()));
}

/// Nobody gets into etcd without a certificate, and whoever checks PostgreSQL's gets in by the cluster's own authority alone.
pub(crate) fn is_on(stage: &Stage) {
    assert_eq!(open_ports(stage), Vec::<String>::new());
    assert_eq!(super::strangers::allowed_to_patroni(stage), "own");
    let authority = stage.run(&["certs", "ca"]).exits(0).out.clone();
    fed(&mut stage.inside("db02", &["sh", "-c", "cat >/run/authority.pem"]), &authority).exits(0);
    for port in [5000, 5001] {
        assert_eq!(checked(stage, port, "/run/authority.pem").exits(0).out.trim(), "TLSv1.3");
        assert_ne!(checked(stage, port, "/etc/ssl/certs/ca-certificates.crt").code, 0, "any authority will do");
    }
    let replicas = "SELECT count(*) FROM pg_stat_ssl JOIN pg_stat_replication USING (pid) WHERE ssl";
    assert_eq!(stage.sql(stage.leader(), replicas).as_deref(), Some("2"));
    let replica = NODES.into_iter().find(|node| *node != stage.leader()).expect("a replica");
    let checks = "SELECT conninfo ~ 'sslmode=verify-full' FROM pg_stat_wal_receiver";
    assert_eq!(stage.sql(replica, checks).as_deref(), Some("t"), "a replica takes anybody for its leader");
}

/// Encryption is turned off, its secret replaced, and turned on again: no session ends, and no write waits.
pub(crate) fn turned_off_and_on(stage: &mut Stage) {
    is_on(stage);
    let started = stage.everywhere("SELECT pg_postmaster_start_time()");
    // Like most drivers, the clients encrypt if the server can.
    let (writer, logins) = (stage.writer(), stage.client(Mode::Login, 5000, 1));
    let readers = stage.client(Mode::Login, 5001, 1);
    for tls in ["off", "require"] {
        stage.set("tls", json!(tls));
        let (before, first, first_read) = (writer.good(), logins.good(), readers.good());
        stage.run(APPLY).exits(0);
        writer.since(before).assert_uninterrupted();
        logins.since(first).assert_served_by_the_leader();
        readers.since(first_read).assert_uninterrupted();
        if tls == "off" {
            assert_eq!(open_ports(stage).len(), 3, "etcd or Patroni is closed to everybody");
            for node in NODES {
                stage.root(node, "etcdctl endpoint health && rm -r /etc/etcd/tls /etc/patroni/tls");
            }
            stage.secret("certificates", "another-secret-for-all-certificates");
        }
    }
    is_on(stage);
    assert!(!plain(stage), "who does not encrypt is let in");
    stage.set("tls", json!("allow"));
    stage.run(APPLY).exits(0);
    is_on(stage);
    assert!(plain(stage), "who does not encrypt is shut out");
    another_certificate(stage);
    assert_eq!(stage.everywhere("SELECT pg_postmaster_start_time()"), started, "a server was restarted");
}

/// All members of etcd lose their certificates as they run, and then each other: writes go on, and `apply` brings them together again.
pub(crate) fn lost(stage: &mut Stage) {
    let writer = stage.writer();
    let mark = writer.good();
    let lose = ": >/etc/etcd/tls/etcd.pem; for port in 2379 2380; do ss -K dport = $port; ss -K sport = $port; done";
    for node in NODES {
        stage.root(node, &format!("({lose}) >/dev/null 2>&1; true"));
    }
    until("no member reaches another", || {
        stage.run(&["status", "--json"]).out.contains("0 of 3 etcd members are healthy").then_some(())
    });
    stage.run(APPLY).exits(0);
    writer.since(mark).assert_uninterrupted();
    is_on(stage);
}

/// A serving cluster gets certificates of another secret, and no client waits that has both authorities.
pub(crate) fn replaced(stage: &mut Stage) {
    let authority = |stage: &Stage, path: &str| {
        let text = stage.run(&["certs", "ca"]).exits(0).out.clone();
        fed(&mut stage.inside("db02", &["sh", "-c", &format!("cat >{path}")]), &text).exits(0);
        text.matches("BEGIN CERTIFICATE").count()
    };
    assert_eq!(authority(stage, "/run/former.pem"), 1);
    let started = stage.everywhere("SELECT pg_postmaster_start_time()");
    stage.root("db02", "grep '^  password:' /etc/patroni/patroni.yml | cut -d \\' -f 2 >/run/former-login");
    // Without the former secret no node could trust what the others show.
    let former = stage.secret_of("certificates").to_owned();
    stage.secret("certificates", "the-new-secret-of-all-certificates");
    assert!(stage.run(APPLY).exits(5).err.contains("under the name `certificates_former`"));

    let without = stage.remembered();
    stage.secret("certificates_former", &former);
    assert_eq!(authority(stage, "/run/authority.pem"), 2);
    let writer = stage.writer();
    let before = writer.good();
    // A run that dies on the way is gone on with.
    let trusted = "grep -c BEGIN.CERTIFICATE /etc/etcd/tls/ca.pem";
    let mut dies = stage.command(APPLY).stdout(Stdio::null()).stderr(Stdio::null()).spawn().expect("quorate starts");
    let begun = || NODES.iter().any(|node| stage.root(node, trusted) == "2").then_some(());
    until("a node trusts both", begun);
    dies.kill().and_then(|()| dies.wait()).expect("it ends");
    let with = stage.remembered();
    stage.restore(without);
    assert!(stage.run(APPLY).exits(5).err.contains("under the name `certificates_former`"));
    stage.restore(with);
    let applied = until("the lock of the dead run is free", || {
        let run = stage.run(APPLY);
        (run.code != 6 || run.err.contains("the plan is out of date")).then_some(run)
    });
    applied.exits(0);
    writer.since(before).assert_uninterrupted();
    checked(stage, 5000, "/run/authority.pem").exits(0);
    assert_ne!(checked(stage, 5000, "/run/former.pem").code, 0, "the former certificates are still shown");
    assert_eq!(stage.everywhere("SELECT pg_postmaster_start_time()"), started, "a server was restarted");
    for node in NODES {
        let trusted = "grep -c BEGIN.CERTIFICATE /etc/etcd/tls/ca.pem /etc/patroni/tls/ca.pem";
        assert_eq!(stage.root(node, trusted), "/etc/etcd/tls/ca.pem:1\n/etc/patroni/tls/ca.pem:1");
    }
    // The former secret may stay in its file until somebody deletes it.
    let kept = || stage.root("db02", "grep -rlF -f /run/former-login /var/lib/quorate /etc || true");
    assert_ne!(kept(), "", "no generation has Patroni's former password");
    assert!(stage.run(&["apply", "--forget-old"]).exits(0).err.contains("nothing to do"));
    assert_eq!(kept(), "");
    let login = stage.root("db02", "etcdctl --user patroni:$(cat /run/former-login) member list 2>&1 || true");
    assert!(login.contains("authentication failed"), "{login}");
}

/// The templates of an operator who has taken them over from a release that asked Patroni without TLS.
fn former_templates(stage: &mut Stage) {
    for _ in 0..2 {
        stage.template("patroni/patroni.yml", "{%- if restapi_encrypted %}", "{%- if nosync and not nosync %}");
    }
    stage.template("patroni/patroni.yml", "{%- if patroni_certified %}", "{%- if nosync and not nosync %}");
    let haproxy = "haproxy/haproxy.cfg";
    for condition in ["{%- if patroni_certified %}", "{%- if patroni_turns %}"] {
        stage.template(haproxy, condition, "{%- if init_state and not init_state %}");
    }
    for _ in 0..2 {
        stage.template(haproxy, "{% if patroni_turns %}", "{% if init_state and not init_state %}");
        stage.template(haproxy, "{% if patroni_certified %}", "{% if init_state and not init_state %}");
    }
}

/// A cluster of an earlier release, whose Patroni was asked without TLS, turns to it; and no client notices, though the first run dies on the way.
pub(crate) fn patroni_turned(stage: &mut Stage) {
    let open = |stage: &Stage| !answering(stage, &["http://8008/patroni"]).is_empty();
    former_templates(stage);
    stage.run(APPLY).exits(0);
    assert!(open(stage), "Patroni is not asked as it was");

    // Patroni would turn, and HAProxy go on as before.
    stage.built_in("patroni/patroni.yml");
    assert!(stage.run(APPLY).exits(5).err.contains("`patroni_certified`"));
    stage.built_in("haproxy/haproxy.cfg");

    let writer = stage.writer();
    let before = writer.good();
    let mut dies = stage.command(APPLY).stdout(Stdio::null()).stderr(Stdio::null()).spawn().expect("quorate starts");
    let shows = "openssl s_client -connect $(hostname -I | tr ' ' '\\n' | grep -m 1 192.168.13.4[567]):8008 </dev/null 2>&1 | grep -c BEGIN || true";
    let turned = |stage: &Stage| NODES.iter().filter(|node| stage.root(node, shows) == "1").count();
    until("a node speaks TLS", || (turned(stage) > 0).then_some(()));
    dies.kill().and_then(|()| dies.wait()).expect("it ends");
    let applied = until("the lock of the dead run is free", || {
        let run = stage.run(APPLY);
        (run.code != 6 || run.err.contains("the plan is out of date")).then_some(run)
    });
    applied.exits(0);
    writer.since(before).assert_uninterrupted();
    assert!(!open(stage) && turned(stage) == 3, "Patroni is asked without TLS");
}
