//! Switchovers with an archive backlog of 100 segments. Afterwards, every moment can still be restored.

use std::collections::BTreeSet;
use std::fs::{self, File};

use serde_json::{Value, json};

use super::backups::with_backups;
use super::stage::{NODES, Stage};
use crate::harness::until;

const SEGMENTS: u64 = 100;
const WAITING: &str = "still waiting for the leader to archive its WAL";

/// An empty file system hides the repository, like a network share that is not mounted.
const HIDE: &str = "mount -t tmpfs -o mode=777 tmpfs /mnt/shared";
const UNHIDE: &str = "umount -l /mnt/shared";

/// Takes a backup, and creates the table for [`Backlog`]. PostgreSQL keeps little WAL, so that a restartpoint removes a backlog.
fn prepare(stage: &mut Stage) {
    stage.set("postgresql.parameters.wal_keep_size", json!("32MB"));
    with_backups(stage);
    let table = "DROP TABLE IF EXISTS moments; CREATE TABLE moments (number int, at timestamptz, segment text)";
    stage.sql(stage.leader(), table).expect("a leader");
    stage.run(&["backup", "now"]).exits(0);
}

/// Returns the backlog from `status`. It is null while a busy leader does not respond in time.
fn archive(stage: &Stage) -> Value {
    until("the state of the archive", || {
        let out = stage.run(&["status", "--json"]).out;
        let mut records = out.lines().filter_map(|line| serde_json::from_str::<Value>(line).ok());
        let status = records.find(|record| record["type"] == "status").expect("a status record");
        Some(status["archive"].clone()).filter(|archive| !archive.is_null())
    })
}

/// Unarchived segments, each with one row of the table `moments`.
struct Backlog {
    leader: &'static str,
    segments: Vec<String>,
}

impl Backlog {
    /// Hides the repository from all nodes, and writes the segments.
    fn write(stage: &Stage) -> Self {
        for node in NODES {
            stage.root(node, HIDE);
        }
        let leader = stage.leader();
        let write = format!(
            "DO $$BEGIN FOR number IN 1..{SEGMENTS} LOOP
                INSERT INTO moments VALUES (number, clock_timestamp(), NULL);
                UPDATE moments SET segment = pg_walfile_name(pg_current_wal_insert_lsn()) WHERE segment IS NULL;
                COMMIT;
                PERFORM pg_switch_wal();
            END LOOP; END$$"
        );
        stage.sql(leader, &write).expect("a leader");
        let segments = stage.sql(leader, "SELECT segment FROM moments ORDER BY number").expect("a leader");
        stage.wait_for_replay();
        Self { leader, segments: segments.lines().map(str::to_owned).collect() }
    }

    /// Checks that the repository has every segment, and restores to moments at the beginning, in the middle and at the end of the backlog.
    fn assert_restorable(&self, stage: &Stage) {
        let files =
            stage.root(stage.leader(), "find /mnt/shared/archive -name '*.zst' ! -name '*.partial*' -printf '%f\\n'");
        let archived: BTreeSet<&str> = files.lines().filter_map(|file| file.get(..24)).collect();
        let missing: Vec<&String> = self.segments.iter().filter(|name| !archived.contains(name.as_str())).collect();
        assert!(missing.is_empty(), "the repository lacks {missing:?}");
        let number = |name: &&str| {
            let part = |range| u64::from_str_radix(&name[range], 16).expect("the name of a segment");
            part(8..16) * 256 + part(16..24)
        };
        // No restore needs the WAL from before the first backup, which is incomplete.
        let labels = stage.root(stage.leader(), "find /mnt/shared/archive -name '*.backup' -printf '%f\\n'");
        let first = labels.lines().map(|label| number(&label)).min().expect("a backup");
        let numbers: BTreeSet<u64> = archived.iter().map(number).filter(|number| *number >= first).collect();
        let gaps: Vec<&u64> = numbers.iter().skip(1).filter(|number| !numbers.contains(&(**number - 1))).collect();
        assert!(gaps.is_empty(), "the repository has gaps before the segments {gaps:?}");

        // A row's time lies before its own commit, and after the commit of the previous row.
        for number in [2, SEGMENTS / 2, SEGMENTS] {
            let time = format!(
                "SELECT to_char(at AT TIME ZONE 'UTC', 'YYYY-MM-DD HH24:MI:SS.USZ') FROM moments WHERE number = {number}"
            );
            let time = stage.sql(stage.leader(), &time).expect("a leader");
            let show = "SELECT count(*) FROM moments";
            let restored = stage.run(&["restore", "--rehearse", "--time", &time, "--show", show]).exits(0);
            assert_eq!(restored.shown(), (number - 1).to_string());
        }
    }
}

/// A healthy archiver does not delay a switchover under write load.
pub(crate) fn steady_load(stage: &mut Stage) {
    prepare(stage);

    stage.sql(stage.leader(), "SELECT pg_switch_wal()").expect("a leader");
    let switched = stage.run(&["switchover", "--yes"]).exits(0);
    assert!(!switched.err.contains(WAITING), "{}", switched.err);
    let verified = stage.wait_until_healthy();
    assert!(verified.out.contains("a restored copy would fit"), "{}", verified.out);
}

/// A switchover is refused while the repository is unreachable, and waits for the backlog once it is back.
pub(crate) fn refused_and_drained(stage: &mut Stage) {
    prepare(stage);
    let backlog = Backlog::write(stage);
    let shown = archive(stage);
    assert!(shown["segments"].as_u64() >= Some(SEGMENTS) && shown["failing"] == true, "{shown}");
    assert!(shown["growth_bytes_per_minute"].as_i64() > Some(0) && shown["disk_full_seconds"].is_u64(), "{shown}");
    let verified = stage.run(&["verify"]);
    assert!(verified.code != 0 && verified.out.contains("will be used up in about"), "{}", verified.out);

    let refused = stage.run(&["switchover", "--yes"]).exits(5);
    assert!(refused.err.contains("--ignore change.archive") && refused.err.contains(WAITING), "{}", refused.err);
    assert_eq!(stage.leader(), backlog.leader);

    let log = stage.work().join("switchover.log");
    let output = File::create(&log).expect("a file of ours");
    let mut switchover = stage.command(&["switchover", "--yes"]).stderr(output).spawn().expect("quorate starts");
    let printed = || fs::read_to_string(&log).expect("a file of ours");
    until("the switchover to wait", || printed().contains(WAITING).then_some(()));
    for node in NODES {
        stage.root(node, UNHIDE);
    }
    let status = switchover.wait().expect("quorate exits");
    // The timer may have recorded a failed backup while the repository was hidden, which is a warning.
    assert!(matches!(status.code(), Some(0 | 11)), "{status}: {}", printed());
    assert_ne!(stage.leader(), backlog.leader);
    backlog.assert_restorable(stage);
    stage.run(&["backup", "now"]).exits(0);
    stage.wait_until_healthy();
}

/// After a forced switchover, the former leader archives its backlog, although restartpoints have removed it from `pg_wal` on every node.
pub(crate) fn forced(stage: &mut Stage) {
    prepare(stage);
    let backlog = Backlog::write(stage);
    // The run warns if the new leader has already failed to archive.
    let switched = stage.run(&["switchover", "--yes", "--ignore", "change.archive"]);
    assert!(matches!(switched.code, 0 | 11) && !switched.err.contains(WAITING), "{}", switched.err);
    let leader = stage.leader();
    assert_ne!(leader, backlog.leader);
    let is_removed = format!("SELECT count(*) = 0 FROM pg_ls_waldir() WHERE name = '{}'", backlog.segments[50]);
    until("the backlog to be removed from pg_wal", || {
        stage.sql(leader, "SELECT pg_create_restore_point('later'), pg_switch_wal()");
        stage.everywhere("CHECKPOINT");
        stage.everywhere(&is_removed).iter().all(|removed| removed == "t").then_some(())
    });
    let shown = archive(stage);
    assert!(shown["former_leader_segments"].as_u64() >= Some(SEGMENTS), "{shown}");

    for node in NODES {
        stage.root(node, UNHIDE);
    }
    stage.run_services(backlog.leader, "quorate-backup");
    until("all WAL to be archived", || {
        let shown = archive(stage);
        (shown["former_leader_segments"] == 0 && shown["segments"] == 0).then_some(())
    });
    backlog.assert_restorable(stage);
    stage.run(&["backup", "check"]).exits(0);
    stage.run(&["backup", "now"]).exits(0);
    stage.wait_until_healthy();
}
