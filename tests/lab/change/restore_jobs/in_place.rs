//! `restore --in-place` on a leader whose disk has no space for a second copy of the database.

use super::repository::{self, PAYLOAD_BYTES, PAYLOAD_CHECKSUM, Throttle};
use super::{Attached, expect_everywhere, expect_no_leftovers, now, run_when_unlocked, sql};
use crate::change::backups::RELEASE;
use crate::change::stage::{NODES, Stage};
use crate::change::table::APPLY;

/// Moves a replica's data to a file system of its own, and makes that node the leader.
fn leader_on_a_small_disk(stage: &Stage) -> &'static str {
    let leader = stage.leader();
    let node = NODES.into_iter().find(|node| *node != leader).expect("a replica");
    let script = format!(
        "set -e; systemctl stop patroni; mv {RELEASE} {RELEASE}.old; mkdir {RELEASE}
        mount -t tmpfs -o size=2816m tmpfs {RELEASE}; cp -aT {RELEASE}.old {RELEASE}; rm -r {RELEASE}.old; systemctl start patroni"
    );
    stage.root(node, &script);
    stage.wait_for_replay();
    stage.run(APPLY).exits(0);
    stage.switch_over_to(node);
    // With an SFTP repository, only the former leader can archive its last segment, and its timer may wait for two minutes.
    stage.run_services(leader, "quorate-backup");
    node
}

/// Starts the restore, and kills quorate while the data is being downloaded.
fn interrupt(stage: &Stage, throttle: &Throttle<'_>, restore: &[&str]) {
    let mut attached = Attached::start(stage, restore);
    attached.progress();
    throttle.wait_for_more(PAYLOAD_BYTES / 16);
    attached.kill();
    throttle.wait_for_more(PAYLOAD_BYTES / 16);
    assert_eq!(stage.everywhere("SELECT 1"), ["no answer"; 3], "the cluster stays stopped");
}

/// The shortage is reported in advance. An interrupted restore can be finished, or canceled without a loss of data.
pub(crate) fn run(stage: &mut Stage) {
    let _pause = stage.safety().pause();
    // About 270 MB that cost little WAL and little space in the repository.
    let ballast =
        "CREATE TABLE ballast WITH (fillfactor = 10) AS SELECT repeat('x', 500) FROM generate_series(1, 33000)";
    sql(stage, ballast);
    repository::set_up(stage);
    let leader = leader_on_a_small_disk(stage);
    let (checksum, time) = (sql(stage, PAYLOAD_CHECKSUM), now(stage));
    sql(stage, "TRUNCATE payload");
    sql(stage, "CHECKPOINT");
    // More than a tenth of the disk stays free, so that `host.room` does not warn.
    stage.root(
        leader,
        &format!("cd {RELEASE} && fallocate -l $(($(df --output=avail -k . | tail -n 1) - 300000))K filler"),
    );

    let verified = stage.run(&["verify"]);
    assert!(verified.out.contains("--in-place"), "{}", verified.out);
    let checked = stage.run(&["backup", "check"]);
    assert!(format!("{}{}", checked.out, checked.err).contains("--in-place"), "{checked:?}");
    let refused = stage.run(&["restore", "--time", &time, "--yes"]).exits(5);
    assert!(refused.err.contains("not enough free space") && refused.err.contains("--in-place"), "{}", refused.err);
    stage.run(&["restore", "--in-place", "--time", &time]).exits(5);
    stage.run(&["restore", "--in-place", "--time", "2020-01-01 00:00:00Z", "--yes"]).exits(5);
    assert_eq!(stage.leader(), leader, "a refused restore does not stop the cluster");

    let restore = ["restore", "--in-place", "--time", &time, "--yes"];
    let throttle = Throttle::start(stage, 1000);
    interrupt(stage, &throttle, &restore);
    // systemd would start Patroni after a reboot.
    for node in NODES {
        stage.root(node, "systemctl start patroni || true");
    }
    throttle.wait_for_more(PAYLOAD_BYTES / 8);
    assert_eq!(stage.everywhere("SELECT 1"), ["no answer"; 3], "Patroni does not start during the restore");
    let verified = stage.run(&["verify"]).exits(12);
    assert!(verified.out.contains("a restore in place keeps Patroni stopped"), "{}", verified.out);
    assert!(!verified.out.contains("drop-in"), "{}", verified.out);
    let refused = stage.run(&["plan"]).exits(5);
    assert!(format!("{}{}", refused.out, refused.err).contains("a restore in place keeps Patroni"), "{refused:?}");
    drop(throttle);
    let finished = run_when_unlocked(stage, &restore);
    assert!(matches!(finished.code, 0 | 11), "{}", finished.err);
    assert_eq!(stage.leader(), leader);
    expect_everywhere(stage, PAYLOAD_CHECKSUM, &checksum);
    stage.run(&["restore", "--undo", "--yes"]).exits(5);
    expect_no_leftovers(stage);

    stage.run(&["backup", "now"]).exits(0);
    let time = now(stage);
    sql(stage, "TRUNCATE payload; INSERT INTO payload VALUES (1, 'after the target')");
    let throttle = Throttle::start(stage, 1000);
    interrupt(stage, &throttle, &["restore", "--in-place", "--time", &time, "--yes"]);
    drop(throttle);
    let canceled = run_when_unlocked(stage, &["restore", "--cancel", "--yes"]);
    assert!(matches!(canceled.code, 0 | 11), "{}", canceled.err);
    assert!(stage.everywhere("SELECT pg_is_in_recovery()").iter().any(|answer| answer == "f"), "no leader");
    expect_everywhere(stage, "SELECT convert_from(bytes, 'UTF8') FROM payload", "after the target");
    expect_no_leftovers(stage);

    stage.root(leader, &format!("rm {RELEASE}/filler"));
    sql(stage, "DROP TABLE ballast; TRUNCATE payload");
    stage.wait_until_healthy();
}
