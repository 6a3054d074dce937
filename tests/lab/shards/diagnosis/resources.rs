//! The resources that run out.

use serde_json::json;

use crate::change::scenario::parts;
use crate::change::stage::{NODES, Stage};
use crate::change::table::APPLY;
use crate::change::workload::Background;
use crate::harness::until;

const DATA: &str = "/var/lib/postgresql/17/lab";

/// Takes every connection slot that becomes free. The argument is the connection string.
const HOLD_CONNECTIONS: &str = "
import sys, time
from patroni import psycopg
held = []
for _ in range(1000):
    try:
        held.append(psycopg.connect(sys.argv[1]))
    except psycopg.Error:
        time.sleep(2)";

/// Waits until a command reports a finding at a level, with all these words in its text or hint.
#[track_caller]
fn reports(stage: &Stage, command: &str, id: &str, level: &str, words: &[&str]) {
    until(&format!("{id} at the level {level} with {words:?} in `{command}`"), || {
        let findings = stage.run(&[command, "--json"]).records("finding");
        let found = findings.iter().filter(|finding| finding["id"] == id && finding["level"] == level);
        let text: Vec<String> = found.map(ToString::to_string).collect();
        eprintln!("{command}: {}", text.join("\n"));
        text.iter().any(|text| words.iter().all(|word| text.contains(word))).then_some(())
    });
}

/// Asserts that `status` and `verify` report a finding, and that the metrics have its level.
#[track_caller]
fn all_report(stage: &Stage, id: &str, level: &str, words: &[&str]) {
    reports(stage, "status", id, level, words);
    reports(stage, "verify", id, level, words);
    let sample = format!("finding=\"{id}\"}} {}", if level == "down" { 2 } else { 1 });
    until(&sample, || stage.run(&["status", "--format", "prometheus"]).out.contains(&sample).then_some(()));
}

fn collation_versions(stage: &mut Stage) {
    const ID: &str = "postgresql.collation";
    let leader = stage.leader();
    let sql = |database, statement| drop(stage.sql_in(database, leader, statement).expect(statement));
    sql("postgres", "CREATE DATABASE sorted LOCALE_PROVIDER icu ICU_LOCALE 'ja' TEMPLATE template0");
    sql("sorted", r#"CREATE TABLE names (name text COLLATE "de-x-icu" PRIMARY KEY)"#);
    reports(stage, "verify", ID, "ok", &[]);
    sql("sorted", "UPDATE pg_collation SET collversion = '1.1' WHERE collname IN ('de-x-icu', 'fr-x-icu')");
    sql("postgres", "UPDATE pg_database SET datcollversion = '1.2' WHERE datname = 'sorted'");
    all_report(stage, ID, "degraded", &["database sorted has the collation version 1.2", "REINDEX"]);
    let printed = stage.run(&["verify", "--json"]).exits(11).out;
    assert!(printed.contains("de-x-icu") && !printed.contains("fr-x-icu"), "only a collation in use counts: {printed}");
    // A standby that does not replay the repair stands in for one with another library. Patroni would resume a paused replay.
    let [standby, _] = stage.standbys();
    let _pause = stage.safety().pause();
    stage.wait_for_replay();
    let replay = stage.sql(standby, "SELECT pid FROM pg_stat_activity WHERE backend_type = 'startup'").expect("a PID");
    stage.root(standby, &format!("kill -STOP {replay}"));
    sql("sorted", "REINDEX DATABASE");
    sql("sorted", r#"ALTER DATABASE sorted REFRESH COLLATION VERSION; ALTER COLLATION "de-x-icu" REFRESH VERSION"#);
    reports(stage, "status", ID, "degraded", &[&format!("{standby} may sort text differently")]);
    for command in [&["switchover", "--to", standby, "--yes"][..], &["reboot", "--update", "--yes"]] {
        let refused = stage.run(command).exits(5);
        assert!(format!("{}{}", refused.out, refused.err).contains("change.collation"), "{}", refused.shown());
    }
    stage.root(standby, &format!("kill -CONT {replay}"));
    reports(stage, "verify", ID, "ok", &[]);
    sql("postgres", "DROP DATABASE sorted WITH (FORCE)");
}

/// The WAL is moved without `wal_dir`. Its disk is reported while PostgreSQL is down.
fn wal_disk(stage: &mut Stage) {
    const ID: &str = "postgresql.wal_disk";
    let [_, node] = stage.standbys();
    let root = |script: &str| stage.root(node, &format!("set -e; cd {DATA}; {script}"));
    root("systemctl stop patroni; mkdir /srv/wal; mount -t tmpfs -o size=500M,nr_inodes=200 wal /srv/wal");
    root("mv -T pg_wal /srv/wal/pg_wal; ln -s /srv/wal/pg_wal pg_wal");
    let plan = stage.run(&["diff"]).out;
    assert!(plan.lines().any(|line| line.contains("max_slot_wal_keep_size") && line.contains("128MB")), "{plan}");

    root("fallocate -l $(df -B1 --output=avail /srv/wal | tail -n 1) /srv/wal/filler");
    // Only segments count. A former leader also has the history file of a base backup.
    let size = root("du -sm --exclude='*.*' --exclude=archive_status pg_wal/ | cut -f 1");
    all_report(stage, ID, "degraded", &[node, &format!("/srv/wal/pg_wal has {size} MiB of WAL")]);
    root("rm /srv/wal/filler; touch /srv/wal/small{1..200} || true");
    reports(stage, "status", ID, "degraded", &["0 of 200 inodes"]);
    root("rm /srv/wal/small*; mount -o remount,ro /srv/wal");
    reports(stage, "status", ID, "degraded", &["is read-only"]);
    root("rm pg_wal; cp -a /srv/wal/pg_wal pg_wal; umount /srv/wal; systemctl start patroni");
    stage.wait_for_replay();
    reports(stage, "verify", ID, "ok", &[]);
}

fn connection_slots(stage: &mut Stage) {
    const ID: &str = "postgresql.connections";
    let _pause = stage.safety().pause();
    let leader = stage.leader();
    let other = NODES.into_iter().find(|node| *node != leader).expect("a replica");
    let job = |node, target: &str| Background::start(stage.by_account(node, "postgres", HOLD_CONNECTIONS, target));
    let password = stage.secret_of("role_lab").replace('\\', "\\\\").replace('\'', "\\'");
    let ordinary = format!("host={} user=lab dbname=lab password='{password}'", stage.address(leader));

    let held = job(other, &ordinary);
    let address = format!("from {}", stage.address(other));
    all_report(stage, ID, "down", &["refuses new clients", "role lab has", &address]);
    // The superuser takes the reserved slots too, so quorate cannot connect.
    let reserved = job(leader, "host=/var/run/postgresql user=postgres dbname=postgres");
    reports(stage, "status", "postgresql.sessions", "down", &["too many clients"]);
    reports(stage, "status", ID, "down", &["role lab has", &address]);
    drop((held, reserved));
    reports(stage, "verify", ID, "ok", &[]);
}

/// A forgotten logical slot, and a transaction ID that is advanced to PostgreSQL's stop limit.
fn wraparound(stage: &mut Stage) {
    const ID: &str = "postgresql.wraparound";
    stage.set("postgresql.parameters.wal_level", json!("logical"));
    stage.run(APPLY).exits_with_any(&[0, 11]);
    let _pause = stage.safety().pause();
    let leader = stage.leader();
    let sql = |database, statement| stage.sql_in(database, leader, statement).expect(statement);
    sql("lab", "SELECT pg_create_logical_replication_slot('forgotten', 'pgoutput')");
    let oldest = sql("postgres", "SELECT min(datfrozenxid::text::bigint) FROM pg_database");
    let replicas = || NODES.into_iter().filter(|node| *node != leader);
    // pg_resetwal interrupts the WAL, so the replicas need a new copy.
    for node in replicas() {
        stage.root(node, &format!("systemctl stop patroni && find {DATA} -mindepth 1 -delete"));
    }
    let advance = format!(
        "set -e; cd {DATA}; PATH=/usr/lib/postgresql/17/bin:$PATH; next=$(({oldest} + 2 ** 31 - 1 - 3000000)); pg_resetwal -x $next .
         head -c 256K /dev/zero >pg_xact/$(printf %04X $((next >> 20))); postgres --single -D . postgres </dev/null"
    );
    stage.root(
        leader,
        &format!("systemctl stop patroni && runuser -u postgres -- bash -c '{advance}' && systemctl start patroni"),
    );
    assert_eq!(stage.leader(), leader);
    for node in replicas() {
        stage.root(node, "systemctl start patroni");
    }
    stage.wait_for_replay();

    assert_eq!(stage.sql(leader, "SELECT pg_current_xact_id()"), None);
    all_report(stage, ID, "down", &["refuses all writes", "pg_drop_replication_slot('forgotten')"]);
    stage.run(&["status", "--format", "nagios"]).exits(2);
    sql("lab", "SELECT pg_drop_replication_slot('forgotten')");
    until("the end of the wraparound protection", || {
        for database in ["lab", "app", "postgres", "template1"] {
            sql(database, "VACUUM");
        }
        stage.sql(leader, "SELECT pg_current_xact_id()")
    });
    reports(stage, "verify", ID, "ok", &[]);
}

#[test]
fn run_out() {
    Stage::copy("resources").play(parts![collation_versions, wal_disk, connection_slots, wraparound]);
}
