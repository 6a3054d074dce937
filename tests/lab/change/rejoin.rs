//! Nodes that were away rejoin without a full copy, and a copy that fails can be repeated.

use serde_json::{Value, json};

use super::backups::with_backups;
use super::stage::{NODES, Stage};
use super::table::APPLY;
use super::workload::until_true;
use crate::harness::until;

/// Fills this many WAL segments of 16 MB, and waits until the running replicas have received them. Otherwise the next
/// checkpoint could invalidate their slots too.
fn fill_segments(stage: &Stage, leader: &str, count: u32) {
    let statement = format!(
        "DO 'BEGIN FOR i IN 1..{count} LOOP PERFORM pg_logical_emit_message(false, ''lab'', ''''); PERFORM pg_switch_wal(); END LOOP; END'"
    );
    stage.sql(leader, &statement).expect("the leader writes");
    until_true(stage, leader, "SELECT bool_and(pg_current_wal_lsn() - flush_lsn < 1e5) FROM pg_stat_replication");
}

/// Returns how many full copies a node has made.
fn copies(stage: &Stage, node: &str) -> String {
    stage.root(node, "journalctl -u patroni -o cat | grep -c 'replica has been created' || true")
}

/// Waits until `verify` prints a text.
#[track_caller]
fn reported(stage: &Stage, text: &str) {
    until(text, || stage.run(&["verify"]).out.contains(text).then_some(()));
}

/// Lets the leader write 720 MB of WAL after a checkpoint, and cuts it off until another node is promoted.
fn lose_busy_leader(stage: &Stage) -> &'static str {
    let leader = stage.leader();
    stage.sql(leader, "CHECKPOINT").expect("a checkpoint");
    let checkpoint = stage.sql(leader, "SELECT checkpoint_lsn FROM pg_control_checkpoint()");
    fill_segments(stage, leader, 45);
    assert_eq!(stage.sql(leader, "SELECT checkpoint_lsn FROM pg_control_checkpoint()"), checkpoint);
    stage.line(leader, false);
    until_true(stage, leader, "SELECT pg_is_in_recovery()");
    stage.leader();
    leader
}

/// A former leader that wrote much since its last checkpoint is rewound.
pub(crate) fn former_leader(stage: &mut Stage) {
    let before = copies(stage, stage.leader());
    let leader = lose_busy_leader(stage);
    stage.line(leader, true);
    stage.wait_until_healthy();
    assert_eq!(copies(stage, leader), before);
}

/// Without the WAL for `pg_rewind`, `verify` says that a full copy is needed.
pub(crate) fn failed_rewind(stage: &mut Stage) {
    stage.set("postgresql.parameters.wal_keep_size", json!("16MB"));
    stage.run(APPLY).exits(0);
    let leader = lose_busy_leader(stage);
    stage.line(leader, true);
    reported(stage, &format!("{leader} needs a full copy to rejoin, because pg_rewind failed: could not"));
    stage.run(&["reinit", leader, "--yes"]).exits(0);
    stage.set("postgresql.parameters.wal_keep_size", Value::Null);
    stage.run(APPLY).exits(0);
}

/// Stops a replica while the leader writes and recycles WAL. Returns the replica, which is still stopped.
fn miss_wal(stage: &Stage) -> &'static str {
    let (leader, replica) = (stage.leader(), stage.standbys()[1]);
    stage.root(replica, "systemctl stop patroni");
    for _ in 0..2 {
        fill_segments(stage, leader, 8);
        stage.sql(leader, "CHECKPOINT").expect("a checkpoint");
    }
    replica
}

/// The slot of an absent replica outlives Patroni's `member_slots_ttl` and does not block VACUUM.
pub(crate) fn absent_replica(stage: &mut Stage) {
    stage.set("postgresql.parameters.wal_keep_size", json!("16MB"));
    stage.run(APPLY).exits(0);
    let (leader, replica) = (stage.leader(), stage.standbys()[1]);
    assert_eq!(stage.patroni(leader, "PATCH", "/config", Some(&json!({"member_slots_ttl": 5}))).0, 200);
    let xmin =
        |condition: &str| format!("SELECT xmin {condition} FROM pg_replication_slots WHERE slot_name = '{replica}'");
    until_true(stage, leader, &xmin("IS NOT NULL"));
    let before = copies(stage, replica);
    stage.root(replica, "systemctl stop patroni");
    until_true(stage, leader, &xmin("IS NULL"));
    for _ in 0..2 {
        fill_segments(stage, leader, 8);
        stage.sql(leader, "CHECKPOINT").expect("a checkpoint");
    }
    stage.root(replica, "systemctl start patroni");
    stage.wait_until_healthy();
    assert_eq!(copies(stage, replica), before);
    assert_eq!(stage.patroni(leader, "PATCH", "/config", Some(&json!({"member_slots_ttl": null}))).0, 200);
}

/// Beyond `max_slot_wal_keep_size` a replica needs a full copy, unless the cluster has a backup archive.
pub(crate) fn beyond_the_limit(stage: &mut Stage) {
    stage.set("postgresql.parameters.wal_keep_size", json!("16MB"));
    stage.set("postgresql.parameters.max_slot_wal_keep_size", json!("64MB"));
    stage.run(APPLY).exits(0);
    let replica = miss_wal(stage);
    stage.root(replica, "systemctl start patroni");
    reported(stage, &format!("{replica} needs a full copy to rejoin, because the leader has removed"));
    stage.run(&["reinit", replica, "--yes"]).exits(0);

    with_backups(stage);
    stage.run(&["backup", "now"]).exits(0);
    let replica = miss_wal(stage);
    let before = copies(stage, replica);
    until_true(stage, stage.leader(), "SELECT count(*) = 0 FROM pg_ls_archive_statusdir() WHERE name LIKE '%.ready'");
    stage.sql(stage.leader(), "CHECKPOINT").expect("a checkpoint");
    // While the replica cannot read the archive, `verify` says so.
    stage.root(replica, "mount -t tmpfs tmpfs /mnt/shared && systemctl start patroni");
    reported(stage, "the backup repository does not provide it");
    stage.root(replica, "umount /mnt/shared");
    stage.wait_until_healthy();
    assert_eq!(copies(stage, replica), before);
    assert!(stage.root(replica, "journalctl -u patroni -o cat").contains("restored log file"));
    stage.set("postgresql.parameters.wal_keep_size", Value::Null);
    stage.set("postgresql.parameters.max_slot_wal_keep_size", Value::Null);
    stage.run(APPLY).exits(0);
}

/// `reinit` works with a tablespace behind a symbolic link and with a linked `pg_wal`, also if the first copy breaks off.
pub(crate) fn broken_copy(stage: &mut Stage) {
    for node in NODES {
        stage.root(node, "install -d -o postgres /srv/disk /srv/disk/ts && ln -s /srv/disk/ts /srv/ts");
    }
    let (leader, replica) = (stage.leader(), stage.standbys()[1]);
    stage.sql(leader, "CREATE TABLESPACE linked LOCATION '/srv/ts'").expect("a tablespace");
    let table = "CREATE TABLE spaced TABLESPACE linked AS SELECT repeat('x', 1000) FROM generate_series(1, 60000)";
    stage.sql_in("lab", leader, table).expect("a table");
    let link_wal = "systemctl stop patroni && cd /var/lib/postgresql/*/lab && mv pg_wal /srv/disk/wal && ln -s /srv/disk/wal pg_wal && systemctl start patroni";
    stage.root(replica, link_wal);
    stage.wait_until_healthy();
    stage.set("patroni.copy_rate", json!("15MB"));
    stage.run(APPLY).exits(0);

    // Patroni starts this copy, so that `quorate reinit` does not help with the cleanup.
    assert_eq!(stage.patroni(replica, "POST", "/reinitialize", Some(&json!({"force": true}))).0, 200);
    until_true(stage, leader, "SELECT backup_streamed > 1e7 FROM pg_stat_progress_basebackup");
    until_true(stage, leader, &format!("SELECT active FROM pg_replication_slots WHERE slot_name = '{replica}'"));
    let ended = stage.sql(
        leader,
        "SELECT pg_terminate_backend(pid) FROM pg_stat_progress_basebackup WHERE tablespaces_streamed = 0",
    );
    assert_eq!(ended.as_deref(), Some("t"));
    stage.wait_until_healthy();
    stage.run(&["reinit", replica, "--yes"]).exits(0);
    assert_eq!(stage.sql_in("lab", replica, "SELECT count(*) FROM spaced").as_deref(), Some("60000"));
    assert_eq!(stage.root(replica, "readlink /var/lib/postgresql/*/lab/pg_wal"), "/srv/disk/wal");
    stage
        .sql_in("lab", leader, "DROP TABLE spaced")
        .and_then(|_| stage.sql(leader, "DROP TABLESPACE linked"))
        .expect("a cleanup");
}

/// On a disk that is almost full, the slot of an absent replica releases its WAL.
pub(crate) fn almost_full_disk(stage: &mut Stage) {
    let limits =
        "from quorate_node.patroni import slots\nslots.MINIMUM_FREE, slots.ABSENT_SECONDS = 1.0, 15\nsys.exit(";
    stage.template("patroni/slots.py", "sys.exit(", limits);
    stage.set("postgresql.parameters.wal_keep_size", json!("16MB"));
    stage.run(APPLY).exits(0);
    let replica = miss_wal(stage);
    let retained = format!(
        "SELECT pg_current_wal_lsn() - restart_lsn < 17e6 FROM pg_replication_slots WHERE slot_name = '{replica}'"
    );
    until_true(stage, stage.leader(), &retained);
    stage.root(replica, "systemctl start patroni");
    stage.wait_until_healthy();
    stage.built_in("patroni/slots.py");
    stage.run(APPLY).exits(0);
}
