//! A backup with more files than one SFTP connection can have open. pgBackRest does not close the files that it has restored.

use serde_json::json;

use super::repository::{self, PAYLOAD_CHECKSUM};
use super::{expect_everywhere, now, sql};
use crate::change::stage::{NODES, Stage};
use crate::change::table::APPLY;

/// The default limit of open files for a login, and so for OpenSSH's SFTP server.
const OPEN_FILES: u32 = 1024;

/// Takes a backup that one restore process cannot download with fewer than three connections.
fn set_up(stage: &mut Stage) {
    if !stage.get("backup").is_null() {
        return;
    }
    for node in NODES {
        stage.root(node, &format!("echo 'downloader - nofile {OPEN_FILES}' >/etc/security/limits.d/downloader.conf"));
        stage.root(node, "install -d -o postgres /srv/disk /srv/disk/ts");
    }
    sql(stage, "CREATE TABLESPACE spaced LOCATION '/srv/disk/ts'");
    let tables = format!(
        "DO $$BEGIN FOR n IN 1..{OPEN_FILES} LOOP
            EXECUTE format('CREATE TABLE small_%s TABLESPACE spaced AS SELECT %1$s AS n', n);
        END LOOP; END$$"
    );
    sql(stage, &tables);
    repository::set_up(stage);
    stage.set("backup.restore_processes", json!(1));
    stage.set("backup.replica_source", json!("repository"));
    stage.run(APPLY).exits(0);
}

/// Checks that every node has the row of each small table.
fn expect_small_tables(stage: &Stage) {
    let sum = "SELECT sum((xpath('//n/text()', query_to_xml('TABLE ' || relname, false, false, '')))[1]::text::int)
        FROM pg_class WHERE relname ~ '^small_[0-9]+$'";
    expect_everywhere(stage, sum, &(1..=OPEN_FILES).sum::<u32>().to_string());
}

/// One command restores the backup.
pub(crate) fn restore(stage: &mut Stage) {
    let _pause = stage.safety().pause();
    set_up(stage);
    let checksum = sql(stage, PAYLOAD_CHECKSUM);
    let time = now(stage);
    sql(stage, "TRUNCATE payload, small_1");
    stage.run(&["restore", "--time", &time, "--yes"]).exits(0);
    expect_everywhere(stage, PAYLOAD_CHECKSUM, &checksum);
    expect_small_tables(stage);
}

/// A replica is created from the backup, without a fallback to the leader.
pub(crate) fn replica(stage: &mut Stage) {
    set_up(stage);
    let leader = stage.leader();
    let replica = NODES.into_iter().find(|node| *node != leader).expect("a replica");
    let since = stage.root(replica, "date +%s");
    stage.run(&["reinit", replica, "--yes"]).exits(0);
    let log = stage.root(replica, &format!("journalctl -u patroni -o cat --since @{since}"));
    assert!(log.contains("Created the replica from backup"), "{log}");
    assert!(log.matches("Continuing the restore with new SFTP connections").count() >= 2, "{log}");
    expect_small_tables(stage);
}
