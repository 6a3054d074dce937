//! Replicas that are created from the backup repository, and scheduled restore rehearsals.

use serde_json::{Value, json};

use super::backups::with_backups;
use super::stage::{NODES, Stage};
use super::table::APPLY;
use crate::harness::until;

const RESULT: &str = "/var/lib/pgbackrest/rehearsal-result.json";
const CREATED: &str = "Created the replica from backup";
/// Deletes a catalog file from all backups.
const DAMAGE_BACKUPS: &str = "rm /mnt/shared/backup/lab/2*/pg_data/base/1/1259.*";

/// Adds backups with one more key, and takes a full backup.
fn backups_with(stage: &mut Stage, key: &str, value: &str) {
    if stage.get("backup").is_null() {
        with_backups(stage);
    }
    stage.set(&format!("backup.{key}"), json!(value));
    stage.run(APPLY).exits(0);
    stage.run(&["backup", "now", "--full"]).exits(0);
}

fn a_replica(stage: &Stage) -> &'static str {
    let leader = stage.leader();
    NODES.into_iter().rfind(|node| *node != leader).expect("a replica")
}

/// Runs quorate, and returns what Patroni and its copy script have logged on a node in that time.
fn logged(stage: &Stage, node: &str, command: &[&str]) -> String {
    let since = stage.root(node, "date +%s");
    let run = stage.run(command);
    // `fallback` hides and damages the repository on purpose, which the final health check reports.
    let is_expected =
        run.code == 11 && run.out.contains("WARN  backup.repository") && run.out.contains(" 1 warn, 0 fail");
    if !is_expected {
        run.exits(0);
    }
    stage.root(node, &format!("journalctl -u patroni -o cat --since @{since}"))
}

#[track_caller]
fn reinit(stage: &Stage, node: &str, expected: &str) {
    let log = logged(stage, node, &["reinit", node, "--yes"]);
    assert!(log.contains(expected), "{log}");
    assert_eq!(log.contains(CREATED), expected == CREATED, "{log}");
    assert_eq!(log.matches("replica has been created").count(), 1, "{log}");
}

/// Adding backups restarts nothing. A replica with a tablespace and a linked `pg_wal` is restored from a backup of an earlier timeline.
pub(crate) fn from_repository(stage: &mut Stage) {
    let started = stage.everywhere("SELECT pg_postmaster_start_time()");
    with_backups(stage);
    assert_eq!(stage.everywhere("SELECT pg_postmaster_start_time()"), started);
    for node in NODES {
        stage.root(node, "install -d -o postgres /srv/disk /srv/disk/ts");
    }
    let replica = stage.leader();
    stage.sql(replica, "CREATE TABLESPACE spaced LOCATION '/srv/disk/ts'").expect("a tablespace");
    stage.sql(replica, "CREATE TABLE spaced TABLESPACE spaced AS SELECT generate_series(1, 1000)").expect("a table");
    backups_with(stage, "replica_source", "repository");
    stage.run(&["switchover", "--yes"]).exits(0);
    let link_wal = "systemctl stop patroni && cd /var/lib/postgresql/*/lab && mv pg_wal /srv/disk/wal && ln -s /srv/disk/wal pg_wal && systemctl start patroni";
    stage.root(replica, link_wal);
    stage.wait_until_healthy();

    stage.sql(stage.leader(), "INSERT INTO spaced SELECT generate_series(1, 1000)").expect("more rows");
    reinit(stage, replica, CREATED);

    assert_eq!(stage.sql(replica, "SELECT count(*) FROM spaced").as_deref(), Some("2000"));
    assert_eq!(stage.root(replica, "readlink /var/lib/postgresql/*/lab/pg_wal"), "/srv/disk/wal");
    stage.switch_over_to(replica);

    stage
        .sql(replica, "DROP TABLE spaced")
        .and_then(|_| stage.sql(replica, "DROP TABLESPACE spaced"))
        .expect("a cleanup");
}

/// A node without configuration files and data joins from the repository.
pub(crate) fn join(stage: &mut Stage) {
    backups_with(stage, "replica_source", "repository");
    let replica = a_replica(stage);
    let files = "/etc/patroni/patroni.yml /etc/pgbackrest/pgbackrest.conf /usr/local/sbin/quorate-backup /var/lib/postgresql/*/lab/*";
    stage.root(replica, &format!("systemctl stop patroni quorate-backup.timer && rm -rf {files}"));
    let log = logged(stage, replica, APPLY);
    assert!(log.contains(CREATED), "{log}");
}

/// The leader is the source if the repository is not mounted, is damaged, or would not be faster. That copy is rate-limited.
pub(crate) fn fallback(stage: &mut Stage) {
    backups_with(stage, "replica_source", "repository");
    let replica = a_replica(stage);
    stage.root(replica, "mount -t tmpfs tmpfs /mnt/shared");
    reinit(stage, replica, "/mnt/shared is not mounted");
    stage.root(replica, &format!("umount /mnt/shared && {DAMAGE_BACKUPS}"));
    reinit(stage, replica, "Could not create the replica from the backup repository");
    reinit(stage, replica, "did not succeed");
    stage.run(&["backup", "now", "--full"]).exits(0);

    stage.set("patroni.copy_rate", json!("2MB"));
    backups_with(stage, "replica_source", "auto");
    let size = "SELECT div(sum(pg_database_size(oid)), 1024 * 1024) FROM pg_database";
    let mebibytes: u64 = stage.sql(stage.leader(), size).and_then(|size| size.parse().ok()).expect("a size");
    let began = std::time::Instant::now();
    reinit(stage, replica, "the database is smaller than 1 GiB");
    assert!(began.elapsed().as_secs() >= mebibytes / 2, "{mebibytes} MiB took {:?}", began.elapsed());
    stage.set("patroni.copy_rate", Value::Null);
    stage.run(APPLY).exits(0);
}

/// Returns the nodes that have the result of a rehearsal, with its field `ok`.
fn results(stage: &Stage) -> Vec<(&'static str, bool)> {
    let result = |node| {
        let text = stage.root(node, &format!("cat {RESULT} 2>/dev/null || true"));
        Some((node, serde_json::from_str::<Value>(&text).ok()?["ok"].as_bool()?))
    };
    NODES.into_iter().filter_map(result).collect()
}

/// One replica rehearses and `verify` reports the result. Another replica takes over, and removing the key removes the units.
pub(crate) fn rehearsals(stage: &mut Stage) {
    backups_with(stage, "rehearse_every", "1d");
    let start = |node| stage.run_services(node, "quorate-backup quorate-rehearsal");
    let first = until("a rehearsal", || {
        for node in NODES {
            start(node);
        }
        results(stage).first().copied()
    });
    assert!(first.1 && first.0 != stage.leader(), "{}", stage.root(first.0, &format!("cat {RESULT}")));
    for node in NODES {
        start(node);
    }
    assert_eq!(results(stage), [first]);
    assert_eq!(stage.root(first.0, "systemctl is-active quorate-rehearsal.timer"), "active");
    assert_eq!(stage.root(first.0, "ls /var/lib/postgresql/*/"), "lab");
    assert!(stage.wait_until_healthy().out.contains("backup.rehearsal"));

    // The replica fails in the middle of a rehearsal that began two days ago.
    let running = format!("running {} $(($(date +%s) - 172800))", first.0);
    stage.root(first.0, "systemctl stop quorate-backup.timer patroni");
    assert_eq!(stage.root(first.0, "systemctl is-active quorate-rehearsal.timer || true"), "inactive");
    stage.root(first.0, &format!("{DAMAGE_BACKUPS} && etcdctl put /service/lab/quorate-rehearsal \"{running}\""));
    let other = NODES.into_iter().find(|node| ![first.0, stage.leader()].contains(node)).expect("a replica");
    until("a failed rehearsal", || {
        start(other);
        results(stage).contains(&(other, false)).then_some(())
    });
    stage.root(first.0, "systemctl start quorate-backup.timer patroni");
    until("a warning", || stage.run(&["verify"]).out.contains("WARN  backup.rehearsal").then_some(()));
    assert_eq!(stage.root(other, "ls /var/lib/postgresql/*/"), "lab");

    stage.run(&["backup", "now", "--full"]).exits(0);
    until("two standbys", || {
        stage.sql(stage.leader(), "SELECT count(*) FROM pg_stat_replication").filter(|count| count == "2")
    });
    stage.set("backup.rehearse_every", Value::Null);
    stage.run(APPLY).exits(0);
    let left = stage.root(other, "find /etc/systemd/system -name '*rehearsal*'; systemctl list-timers");
    assert!(!left.contains("rehearsal"), "{left}");
}
