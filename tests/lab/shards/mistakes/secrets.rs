//! The secrets file is lost, and recovered as the troubleshooting guide describes.

use std::collections::BTreeMap;
use std::fs;

use crate::change::backups::with_backups;
use crate::change::scenario::parts;
use crate::change::stage::{NODES, Stage, VIP};
use crate::change::table::APPLY;
use crate::harness::{Run, fed};
use crate::safety::PASSWORD;

#[test]
fn lost_secrets_file() {
    Stage::copy("lost-secrets").play(parts![
        recovered,
        switchover,
        new_ca,
        rotation,
        restore,
        reinstalled_with_another_ca
    ]);
}

/// Runs a command that changes the secrets file, and continues with the changed file.
fn edit_secrets(stage: &mut Stage, words: &[&str], is_lost: bool) -> Run {
    let (inventory, file) = (stage.written("inventory"), stage.work().join("inventory.secrets.yml"));
    if is_lost {
        fs::remove_file(&file).expect("the secrets file");
    }
    let run = Run::of(&mut stage.command_on(&inventory, words)).exits(0);
    stage.silent(&run);
    let secrets: BTreeMap<String, String> =
        serde_yaml::from_str(&fs::read_to_string(file).expect("the secrets file")).expect("one secret per line");
    stage.restore((stage.remembered().0, secrets));
    stage.silent(&run);
    run
}

/// Gives the client on db02 the output of `certs ca` in a file.
fn distribute_ca(stage: &Stage, path: &str) {
    let text = stage.run(&["certs", "ca"]).exits(0).out;
    fed(&mut stage.inside("db02", &["sh", "-c", &format!("cat >{path}")]), &text).exits(0);
}

/// Returns whether an application that verifies the server with this CA file can log in with its old password.
fn connects(stage: &Stage, authority: &str) -> bool {
    let place = format!("host={VIP} port=5000 dbname=lab user=lab sslmode=verify-full sslrootcert={authority}");
    let psql = "exec /usr/lib/postgresql/*/bin/psql -Xc 'SELECT 1' \"$1\"";
    Run::of(&mut stage.inside("db02", &["env", &format!("PGPASSWORD={PASSWORD}"), "sh", "-c", psql, "sh", &place])).code
        == 0
}

fn recovered(stage: &mut Stage) {
    with_backups(stage);
    stage.sql(stage.leader(), "CREATE TABLE before_the_loss AS SELECT 42 AS answer").expect("a leader");
    stage.run(&["backup", "now", "--full"]).exits(0);
    stage.wait_until_healthy();
    distribute_ca(stage, "/run/old-ca.pem");
    let (lost, writer) = (stage.remembered().1, stage.writer());
    let (mark, started) = (writer.good(), stage.everywhere("SELECT pg_postmaster_start_time()"));

    let run = edit_secrets(stage, &["secrets", "recover"], true);
    eprintln!("{}", run.err);
    assert!(run.err.contains("cannot be recovered, but continue to work: role_app, role_lab"), "{}", run.err);
    for key in ["superuser", "replication", "rewind", "restapi", "haproxy_stats", "backup_passphrase"] {
        assert!(stage.secret_of(key) == lost[key], "{key} was not recovered");
    }
    eprintln!("{}", stage.run(&["plan"]).out);
    stage.run(&["apply"]).exits(0);
    stage.run(&["verify"]).exits(0);
    assert!(stage.run(&["secrets", "recover"]).exits(0).err.contains("nothing to recover"));
    assert!(stage.run(&["connection", "app", "--with-password"]).exits(2).err.contains("in plain text"));
    assert!(connects(stage, "/run/old-ca.pem"));
    writer.since(mark).assert_uninterrupted();
    assert_eq!(stage.everywhere("SELECT pg_postmaster_start_time()"), started);
}

fn switchover(stage: &mut Stage) {
    let before = stage.leader();
    stage.run(&["switchover", "--yes"]).exits(0);
    assert_ne!(stage.leader(), before);
    stage.wait_until_healthy();
    assert!(connects(stage, "/run/old-ca.pem"));
}

fn new_ca(stage: &mut Stage) {
    distribute_ca(stage, "/run/both-ca.pem");
    assert!(connects(stage, "/run/both-ca.pem"));
    let writer = stage.writer();
    let mark = writer.good();
    edit_secrets(stage, &["certs", "confirm"], false);
    stage.run(APPLY).exits(0);
    writer.since(mark).assert_uninterrupted();
    assert!(connects(stage, "/run/both-ca.pem") && !connects(stage, "/run/old-ca.pem"));
    for node in NODES {
        assert_eq!(stage.root(node, "grep -c BEGIN.CERTIFICATE /etc/etcd/tls/ca.pem"), "1");
    }
    forget_former_ca(stage);
    stage.run(&["plan"]).exits(0);
}

fn forget_former_ca(stage: &mut Stage) {
    let (inventory, mut secrets) = stage.remembered();
    secrets.remove("certificates_former").expect("the recovered certificates");
    stage.restore((inventory, secrets));
}

/// A stopped replica starts with the new passwords, which the leader must get first.
fn rotation(stage: &mut Stage) {
    let leader = stage.leader();
    stage.root(NODES.into_iter().find(|node| *node != leader).expect("a replica"), "systemctl stop patroni");
    let keys = ["superuser", "replication", "rewind", "restapi", "role_app"];
    edit_secrets(stage, &[&["secrets", "rotate"], &keys[..]].concat(), false);
    stage.run(&["apply", "--yes", "--rotate-secrets"]).exits(0);
    stage.wait_until_healthy();
    assert!(connects(stage, "/run/both-ca.pem"));
}

/// The only full backup was taken before the loss.
fn restore(stage: &mut Stage) {
    let _pause = stage.safety().pause();
    let leader = stage.leader();
    let moment = stage.root(leader, "date -u +%FT%T.%6NZ");
    stage.sql(leader, "DROP TABLE before_the_loss").expect("a leader");
    stage.run(&["restore", "--time", &moment, "--yes"]).exits(0);
    assert_eq!(stage.sql(stage.leader(), "SELECT answer FROM before_the_loss").as_deref(), Some("42"));
    stage.wait_until_healthy();
    assert!(connects(stage, "/run/both-ca.pem"));
}

/// The way out if the CA cannot be replaced node by node. etcd's data still has the login of the previous CA.
fn reinstalled_with_another_ca(stage: &mut Stage) {
    let _pause = stage.safety().pause();
    edit_secrets(stage, &["secrets", "recover"], true);
    stage.run(&["destroy", "--keep-data", "--confirm", "lab"]).exits(0);
    edit_secrets(stage, &["certs", "confirm"], false);
    forget_former_ca(stage);
    stage.run(APPLY).exits(0);
    stage.wait_until_healthy();
    distribute_ca(stage, "/run/reinstalled-ca.pem");
    assert!(connects(stage, "/run/reinstalled-ca.pem"));
}
