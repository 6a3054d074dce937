//! No WAL is lost when the leader changes while it has a backlog of unarchived segments.

use serde_json::{Value, json};

use super::backups::with_backups;
use super::stage::{NODES, Stage};
use super::table::APPLY;
use super::workload::until_true;
use crate::harness::until;

pub(crate) const HIDE_REPOSITORY: &str = "mount -t tmpfs -o mode=777 tmpfs /mnt/shared";
/// pgBackRest waits for ever to open the named pipe, as it would for a file server that is down.
const HANG_REPOSITORY: &str = "marker=$(cat /mnt/shared/quorate-lab)
    mount -t tmpfs -o mode=777 tmpfs /mnt/shared && cd /mnt/shared && mkdir -p archive/lab
    mkfifo -m 666 archive/lab/archive.info && echo $marker >quorate-lab";
pub(crate) const SHOW_REPOSITORY: &str = "umount -l /mnt/shared";

/// WAL that the leader could not archive.
struct Backlog {
    segments: Vec<String>,
    /// A time in the middle of the backlog, at which the table `backlog` had 10 rows.
    moment: String,
}

impl Backlog {
    /// Writes one row into each of 20 segments, and waits until the replicas have them.
    fn write(stage: &Stage, leader: &str) -> Self {
        let (mut segments, mut moment) = (Vec::new(), String::new());
        for row in 1..=20 {
            stage.sql(leader, "INSERT INTO backlog DEFAULT VALUES").expect("a leader");
            segments.push(stage.sql(leader, "SELECT pg_walfile_name(pg_switch_wal())").expect("a leader"));
            if row == 10 {
                moment = stage.root(leader, "date -u +%FT%T.%6NZ");
            }
        }
        stage.sql(leader, "COMMENT ON TABLE backlog IS 'written'").expect("a leader");
        stage.wait_for_replay();
        let waiting = "SELECT count(*) >= 20 FROM pg_ls_archive_statusdir() WHERE name LIKE '%.ready'";
        assert_eq!(stage.sql(leader, waiting).as_deref(), Some("t"));
        Self { segments, moment }
    }

    /// Returns the segments that the archive lacks. `node` must see the repository.
    fn missing(&self, stage: &Stage, node: &str) -> Vec<&String> {
        let archived = stage.root(node, "find /mnt/shared/archive -name '*.zst'");
        self.segments.iter().filter(|segment| !archived.contains(*segment)).collect()
    }

    /// Checks that no backup was needed, and that the middle of the backlog can be restored.
    fn restore(&self, stage: &Stage, backups_before: usize) {
        stage.wait_until_healthy();
        assert!(stage.run(&["backup", "check"]).exits(0).out.contains("all WAL since the last backup is in"));
        assert_eq!(backups(stage), backups_before);
        let query = "SELECT count(*) FROM backlog";
        let restored = stage.run(&["restore", "--rehearse", "--time", &self.moment, "--show", query]).exits(0);
        assert!(restored.err.lines().any(|line| line == "10"), "{}", restored.err);
        stage.sql(stage.leader(), "DROP TABLE backlog").expect("a leader");
    }
}

fn backups(stage: &Stage) -> usize {
    let listed = stage.run(&["backup", "list"]).exits(0).out;
    listed.matches(" full ").count() + listed.matches(" incr ").count()
}

/// Takes a backup, and returns the number of backups.
fn prepare(stage: &mut Stage) -> usize {
    with_backups(stage);
    stage.sql(stage.leader(), "CREATE TABLE backlog (id serial)").expect("a leader");
    stage.run(&["backup", "now"]).exits(0);
    backups(stage)
}

fn kept_segments(stage: &Stage, node: &str) -> String {
    stage.root(node, "find /var/lib/postgresql /var/lib/pgbackrest -path '*unarchived-wal*'")
}

/// The new leader archives the backlog of a crashed leader from its own `pg_wal`.
pub(crate) fn leader_crash(stage: &mut Stage) {
    let backups_before = prepare(stage);
    let crashed = stage.leader();
    stage.root(crashed, HIDE_REPOSITORY);
    let backlog = Backlog::write(stage, crashed);
    stage.switch_off(crashed);
    let is_leader = |node: &&str| stage.sql(node, "SELECT pg_is_in_recovery()").as_deref() == Some("f");
    let leader = until("a new leader", || NODES.into_iter().filter(|node| *node != crashed).find(is_leader));
    until("the backlog is archived", || {
        stage.run_services(leader, "quorate-backup");
        backlog.missing(stage, leader).is_empty().then_some(())
    });
    assert_eq!(kept_segments(stage, leader), "");

    stage.boot();
    backlog.restore(stage, backups_before);
    until("the former leader keeps no WAL", || {
        stage.run_services(crashed, "quorate-backup");
        kept_segments(stage, crashed).is_empty().then_some(())
    });
}

/// A hung repository does not prevent a demotion. The former leader archives its backlog after all nodes have recycled it.
pub(crate) fn demoted_leader(stage: &mut Stage) {
    stage.set("postgresql.parameters.wal_keep_size", json!("16MB"));
    let backups_before = prepare(stage);
    let former = stage.leader();
    for node in NODES {
        stage.root(node, "systemctl stop quorate-backup.timer quorate-backup.service");
    }
    stage.root(former, HANG_REPOSITORY);
    let backlog = Backlog::write(stage, former);
    // `quorate switchover` would wait for the backlog.
    let synchronous = "SELECT application_name FROM pg_stat_replication ORDER BY sync_state DESC LIMIT 1";
    let leader = stage.sql(former, synchronous).expect("a leader");
    let leader = leader.as_str();
    stage.patroni(former, "POST", "/switchover", Some(&json!({"leader": former, "candidate": leader})));
    until_true(stage, leader, "SELECT NOT pg_is_in_recovery()");
    stage.wait_for_replay();
    assert_eq!(stage.root(former, "pgrep -xc pgbackrest || true"), "0", "the hung upload was stopped");

    let last = backlog.segments.last().expect("a segment");
    let is_recycled = format!("SELECT count(*) = 0 FROM pg_ls_waldir() WHERE name = '{last}'");
    let write = "SELECT pg_create_restore_point('more'), pg_switch_wal()";
    until("every node has recycled the backlog", || {
        stage.sql(leader, write).expect("a leader");
        stage.sql(leader, "CHECKPOINT").expect("a leader");
        stage.wait_for_replay();
        stage.everywhere("CHECKPOINT");
        (stage.everywhere(&is_recycled) == ["t"; 3]).then_some(())
    });
    // These segments overwrite the recycled files.
    for _ in 0..25 {
        stage.sql(leader, write).expect("a leader");
    }
    stage.wait_for_replay();
    assert_eq!(backlog.missing(stage, leader).len(), backlog.segments.len());

    stage.root(former, &format!("{SHOW_REPOSITORY}; systemctl start quorate-backup"));
    assert_eq!(backlog.missing(stage, leader), Vec::<&String>::new());
    assert_eq!(kept_segments(stage, former), "");
    for node in NODES {
        stage.root(node, "systemctl start quorate-backup.timer");
    }
    backlog.restore(stage, backups_before);
    stage.set("postgresql.parameters.wal_keep_size", Value::Null);
    stage.run(APPLY).exits(0);
}
