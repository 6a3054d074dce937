//! Restores that take the place of the data: twice, into a new cluster, and broken off anywhere.

use std::process::Command;

use serde_json::{Value, json};

use super::backups::{ensure_backups, with_backups};
use super::kills::killed_when;
use super::stage::{NODES, Stage};
use super::table::APPLY;
use crate::harness::{Lab, Run, until};
use crate::past::{Part, Past, SLOT};
use crate::topology::storage::MOUNT;

/// A restore of a database with a past loses only what it names. The test then follows the command's hints.
pub(crate) fn with_a_past(stage: &mut Stage) {
    for node in NODES {
        stage.root(node, MOUNT);
    }
    Past::declare(stage);
    with_backups(stage);
    let mut past = Past::create(stage, &[]);
    stage.set("postgresql.slots", Past::permanent_slot());
    stage.run(APPLY).exits(0);
    past.add_client(stage, &stage.safety().pause());
    stage.run(&["backup", "now"]).exits(0);
    stage.wait_until_healthy();

    let pause = stage.safety().pause();
    past.compare(stage, &pause, 2, &[]);
    let time = stage.root(stage.leader(), "date -u +%FT%T.%6NZ");
    stage.sql_in("lab", stage.leader(), "DROP TABLE past.elsewhere, past.words").expect("a leader");
    let run = rewinding(stage.lab(), 2, || stage.run(&["restore", "--time", &time, "--yes"]).exits(11));
    let said = run.err.split_whitespace().collect::<Vec<_>>().join(" ");
    for loss in [SLOT, "would skip changes: lab.outside", "unlogged tables are empty"] {
        assert!(said.contains(loss), "{loss}: {said}");
    }

    Past::assert_detached(stage);
    past.drop_subscription(stage);
    past.add(stage, Part::Subscription);
    past.drop_client();
    let slots = format!("FROM pg_replication_slots WHERE slot_name IN ('{SLOT}', 'quorate_{SLOT}')");
    until("the drop of the slots", || {
        stage.sql(stage.leader(), &format!("SELECT pg_drop_replication_slot(slot_name) {slots}"))
    });
    let count = format!("SELECT count(confirmed_flush_lsn) {slots}");
    until("the new slots", || stage.sql(stage.leader(), &count).filter(|count| count == "2"));
    past.add_client(stage, &pause);
    // Patroni restarts each replica to replace its copy of the invalid slot.
    let is_valid = format!("SELECT wal_status <> 'lost' FROM pg_replication_slots WHERE slot_name = 'quorate_{SLOT}'");
    for node in NODES {
        until("a valid copy of the slot", || stage.sql(node, &is_valid).filter(|is_valid| is_valid == "t"));
    }
    past.compare(stage, &pause, 2, &[Part::UnloggedTable]);
    past.drop_subscription(stage);
    stage.run(&["restore", "--forget", "--yes"]).exits(0);
    let leader = stage.leader();
    for replica in NODES.into_iter().filter(|node| *node != leader) {
        let verify = "systemctl stop patroni && /usr/lib/postgresql/17/bin/pg_checksums /var/lib/postgresql/17/lab";
        stage.root(replica, &format!("{verify} && systemctl start patroni"));
        stage.wait_until_healthy();
    }
}

/// Runs a restore, after which `count` replicas must have kept their files.
#[track_caller]
pub(crate) fn rewinding<T>(lab: &Lab, count: usize, restore: impl FnOnce() -> T) -> T {
    let log = || {
        let lines = "journalctl -u patroni -o cat | grep -E 'from before the restore|^pg_rewind' || true";
        lab.pids().keys().map(|node| lab.root(node, lines).out).collect::<String>()
    };
    let rewinds = |log: &str| log.matches("Created the replica from the data from before the restore").count();
    let before = rewinds(&log());
    let (result, log) = (restore(), log());
    assert_eq!(rewinds(&log) - before, count, "{log}");
    result
}

/// Two restores, of which the second is taken back. Between the backup and the moments, the cluster allowed more connections than before and after.
/// No restore begins while a backup is being made.
pub(crate) fn two_restores(stage: &mut Stage) {
    let _pause = stage.safety().pause();
    ensure_backups(stage);
    stage.run(&["backup", "now"]).exits(0);
    let fewer = stage.get("postgresql.parameters.max_connections");
    stage.sql_in("lab", stage.leader(), "CREATE TABLE steps (n int)").expect("a leader");
    stage.set("postgresql.parameters.max_connections", json!(160));
    stage.run(APPLY).exits(0);
    let [none, one] = [0, 1].map(|n| {
        let moment = stage.root(stage.leader(), "date -u +%FT%T.%6NZ");
        stage.sql_in("lab", stage.leader(), &format!("INSERT INTO steps VALUES ({n})")).expect("a leader");
        moment
    });
    stage.set("postgresql.parameters.max_connections", fewer);
    stage.run(APPLY).exits(0);
    let steps = |stage: &Stage| stage.sql_in("lab", stage.leader(), "SELECT count(*) FROM steps");
    assert_eq!(steps(stage).as_deref(), Some("2"));

    // It takes its lock some moments after its start.
    let held = "timeout 300 sh -c 'until pgrep -f \"[p]gbackrest.* --type=full .*backup\"; do sleep 0.02; done'; sleep 0.5; pkill -STOP -x pgbackrest";
    let mut backup = stage.command(&["backup", "now", "--full"]).spawn().expect("quorate starts");
    stage.root(stage.leader(), held);
    let restore = ["restore", "--time", &one, "--yes"];
    let refused = stage.run(&restore).exits(5);
    assert!(refused.err.contains("a backup is running on"), "{}", refused.err);
    stage.root(stage.leader(), "pkill -CONT -x pgbackrest");
    assert!(backup.wait().expect("it ends").success());

    rewinding(stage.lab(), 2, || stage.run(&restore).exits(0));
    assert_eq!(steps(stage).as_deref(), Some("1"));
    stage.run(&["restore", "--forget", "--yes"]).exits(0);
    stage.sql_in("lab", stage.leader(), "INSERT INTO steps VALUES (2), (3)").expect("a leader");
    finish_backup(stage);
    stage.run(&["restore", "--time", &none, "--yes"]).exits(0);
    assert_eq!(steps(stage).as_deref(), Some("0"));
    let undone = stage.run(&["restore", "--undo", "--yes"]).exits(0);
    assert!(undone.err.contains("The data that this undo replaced"), "{}", undone.err);
    assert_eq!(steps(stage).as_deref(), Some("3"));
    stage.run(&["restore", "--forget", "--yes"]).exits(0);
    stage.run(&["backup", "now"]).exits(0);
    stage.wait_until_healthy();
    stage.run(&["restore", "--latest", "--rehearse"]).exits(0);
}

/// Waits for the backup that a restore has started, because the next restore would be refused.
pub(crate) fn finish_backup(stage: &Stage) {
    stage.run_services(stage.leader(), "quorate-backup");
}

/// Makes the last write to the repository older than the time for which a takeover waits.
fn age_repository(stage: &Stage, node: &str) {
    stage.root(node, "find /mnt/shared/archive -exec touch -d '2 days ago' {} +");
}

/// A cluster is lost. The new one gets its state of one moment, and then that of a later one, which the first restore has left behind.
pub(crate) fn lost_cluster(stage: &mut Stage) {
    let _pause = stage.safety().pause();
    ensure_backups(stage);
    stage.sql_in("lab", stage.leader(), "CREATE TABLE found (n int)").expect("a leader");
    let moments = [1, 2, 3].map(|n| {
        stage.sql_in("lab", stage.leader(), &format!("INSERT INTO found VALUES ({n})")).expect("a leader");
        stage.root(stage.leader(), "date -u +%FT%T.%6NZ")
    });
    stage.run(&["backup", "check"]).exits(0);
    stage.run(&["destroy", "--confirm", "lab"]).exits(0);
    stage.run(APPLY).exits(9);
    age_repository(stage, "db01");
    for (moment, rows) in moments.iter().zip(1..3) {
        let restored = stage.run(&["restore", "--time", moment, "--yes"]).exits(0);
        assert_eq!(restored.err.contains("restore --undo"), rows > 1, "{}", restored.err);
        let found = stage.sql_in("lab", stage.leader(), "SELECT count(*) FROM found");
        assert_eq!(found, Some(rows.to_string()));
        finish_backup(stage);
        stage.run(&["restore", "--forget", "--yes"]).exits(0);
    }
    stage.run(APPLY).exits(0);
    stage.run(&["backup", "now"]).exits(0);
    stage.wait_until_healthy();
}

/// Where each commit waits for a standby, the restored leader gets today's passwords before any replica can log in.
pub(crate) fn waiting_commits(stage: &mut Stage) {
    let _pause = stage.safety().pause();
    ensure_backups(stage);
    let moment = stage.root(stage.leader(), "date -u +%FT%T.%6NZ");
    stage.secret("replication", "the-replication-password-since-then");
    stage.run(&["apply", "--yes", "--rotate-secrets"]).exits(0);
    let restore = ["restore", "--time", &moment, "--yes"];
    // It would be refused after the restore.
    stage.run(&["pause"]).exits(0);
    let refused = stage.run(&restore).exits(5);
    assert!(refused.err.contains("maintenance mode") && !refused.err.contains("restored a copy"), "{}", refused.err);
    stage.run(&["resume"]).exits(0);
    let run = stage.run(&restore).exits(0);
    eprintln!("restored with waiting commits: {:?}", run.took);
    stage.run(&["restore", "--forget", "--yes"]).exits(0);
    stage.wait_until_healthy();
}

/// The tool is killed at three steps of an exchange of the data: the next `apply` brings all nodes up on one state, the former or the restored.
pub(crate) fn killed_restores(stage: &mut Stage) {
    let _pause = stage.safety().pause();
    ensure_backups(stage);
    stage.sql_in("lab", stage.leader(), "CREATE TABLE kept AS SELECT generate_series(1, 1000) id").expect("a leader");
    let moment = stage.root(stage.leader(), "date -u +%FT%T.%6NZ");
    let restore = ["restore", "--time", &moment, "--yes"];
    // The fake hosts are interrupted at every step. These leave a stopped cluster, an empty DCS, and the restored data in place.
    for (step, is_restored) in [
        ("ending recovery of the new data", false),
        ("deleting Patroni's key `initialize` from etcd", false),
        ("starting Patroni", true),
    ] {
        // A row that the restored state lacks.
        stage.sql_in("lab", stage.leader(), "INSERT INTO kept VALUES (0)").expect("a leader");
        let count = |node| stage.sql_in("lab", node, "SELECT count(*) FROM kept");
        let before = count(stage.leader());
        let mut exchanging = false;
        killed_when(stage, &restore, |line| {
            exchanging |= line.contains(r#""type":"action_started""#);
            let event: Value = serde_json::from_str(line).unwrap_or_default();
            exchanging && event["step"] == step
        });
        // The hosts start what was stopped by themselves. The first backup of a restored state begins within two minutes.
        let began = std::time::Instant::now();
        until("all is well but for what `apply` has to go on with", || {
            let told = stage.run(&["verify"]);
            let owed = |line: &str| !line.starts_with("WARN") || line.contains("  host.configuration ");
            (told.code == 0 || (told.code == 11 && told.out.lines().all(owed))).then_some(())
        });
        let well = began.elapsed().as_secs();
        let run = until("the lock of the dead run is free", || {
            let run = stage.run(APPLY);
            (run.code != 6).then_some(run)
        });
        run.exits(0);
        let found = NODES.map(count);
        eprintln!("killed at `{step}`: {found:?}, {before:?} before; well after {well} s");
        assert!(found.iter().all(|rows| *rows == found[0]), "{step}: {found:?}");
        assert_eq!(found[0], if is_restored { Some("1000".to_owned()) } else { before }, "{step}");
        // An `apply` that has nothing to do does not take the lock.
        let forget = || Some(stage.run(&["restore", "--forget", "--yes"])).filter(|run| run.code != 6);
        until("the lock of the dead run is free", forget).exits(0);
    }
}

/// After Ctrl-C during the download or during recovery, `--cancel` leaves nothing of the restore.
pub(crate) fn interrupted(stage: &mut Stage) {
    ensure_backups(stage);
    let leader = stage.leader();
    let data = stage.sql(leader, "SHOW data_directory").expect("a leader");
    for beside in [".restored", ".restored/restore.log"] {
        let mut run = stage.command(&["restore", "--latest", "--rehearse"]).spawn().expect("quorate starts");
        let there = format!("test ! -e {data}{beside} || echo there");
        until("it is restored", || (stage.root(leader, &there) == "there").then_some(()));
        Run::of(Command::new("kill").args(["-INT", &run.id().to_string()])).exits(0);
        assert_eq!(run.wait().expect("it ends").code(), Some(130));
        assert_eq!(stage.root(leader, &there), "there", "Ctrl-C keeps the restored files");
        stage.run(&["restore", "--cancel", "--yes"]).exits(0);
        let left = format!("ps -C pgbackrest -o args= | grep -F .restored; ls -d {data}* | grep -v unarchived-wal");
        until("nothing is left", || (stage.root(leader, &left) == data).then_some(()));
    }
}

/// Another cluster of the same name does not mix its backups with those of the former one, and can go on with its data.
pub(crate) fn another_cluster(stage: &mut Stage) {
    let _pause = stage.safety().pause();
    ensure_backups(stage);
    stage.run(&["backup", "now", "--full"]).exits(0);
    // The newest backup is of a state that a restore has left behind, and there is none since then.
    let moment = stage.root(stage.leader(), "date -u +%FT%T.%6NZ");
    stage.run(&["backup", "now"]).exits(0);
    let leader = stage.leader();
    let makes_none = "/run/systemd/system/quorate-backup.service.d/lab.conf";
    let line = "[Service]\nExecCondition=false\n";
    stage.root(
        leader,
        &format!("install -D /dev/null {makes_none}; printf '{line}' >{makes_none}; systemctl daemon-reload"),
    );
    stage.run(&["restore", "--time", &moment, "--yes"]).exits(0);
    assert_eq!(stage.leader(), leader);
    stage.sql_in("lab", leader, "CREATE TABLE kept AS SELECT generate_series(1, 1000) id").expect("a leader");
    stage.sql_in("lab", leader, "ALTER TABLE kept OWNER TO lab").expect("a leader");
    let segment = stage.sql(leader, "SELECT pg_walfile_name(pg_switch_wal())").expect("a leader");
    let archived = format!("SELECT last_archived_wal >= '{segment}' FROM pg_stat_archiver");
    until("it is archived", || (stage.sql(leader, &archived).as_deref() == Some("t")).then_some(()));
    stage.run(&["destroy", "--confirm", "lab"]).exits(0);
    stage.root(leader, &format!("rm -f {makes_none}; systemctl daemon-reload"));
    age_repository(stage, leader);
    let refused = stage.run(APPLY).exits(9);
    assert!(refused.err.contains("/mnt/shared contains backups of another cluster"), "{}", refused.err);
    // But for its backups, and for the rest of that run, the cluster is whole.
    let told = stage.run(&["verify"]).exits(11).out;
    let expected = |line: &str| line.contains("  backup.") || line.contains("  host.configuration ");
    assert!(told.lines().all(|line| !line.starts_with("WARN") || expected(line)), "{told}");

    stage.sql_in("app", stage.leader(), "CREATE TABLE other ()").expect("a leader");
    let refused = stage.run(&["restore", "--latest", "--yes"]).exits(5);
    assert!(refused.err.contains("would destroy the tables in database app"), "{}", refused.err);
    stage.sql_in("app", stage.leader(), "DROP TABLE other").expect("a leader");

    let refused = stage.run(&["restore", "--time", &moment, "--yes"]).exits(5);
    assert!(refused.err.contains("the lost cluster may have been restored before"), "{}", refused.err);

    let count = "SELECT count(*) FROM kept";
    let asked = ["restore", "--latest", "--database", "lab", "--show", count];
    let rehearsed = stage.run(&[asked.as_slice(), &["--rehearse"]].concat()).exits(0);
    assert!(rehearsed.err.contains("this cluster takes over") && rehearsed.shown() == "1000", "{}", rehearsed.err);
    stage.run(&[asked.as_slice(), &["--yes"]].concat()).exits(0);
    for node in NODES {
        assert_eq!(stage.sql_in("lab", node, count).as_deref(), Some("1000"), "{node}");
    }
    stage.run(APPLY).exits(0);
    stage.run(&["restore", "--forget", "--yes"]).exits(0);
    stage.run(&["backup", "now"]).exits(0);
    stage.wait_until_healthy();
}
