//! Backups from the side of those who need them: rows that were deleted by mistake come back, and a repository that is away is noticed.

use std::fs;
use std::process::{Command, Stdio};
use std::time::Duration;

use serde_json::{Value, json};

use super::stage::{NODES, Stage};
use super::table::APPLY;

use crate::harness::{Run, until};
use crate::safety::Mark;
use crate::self_test;

/// The folder that all hosts of a lab share.
const REPOSITORY: &str = "/mnt/shared";
/// Below PostgreSQL's home, where a disk for its data may be mounted.
pub(crate) const RELEASE: &str = "/var/lib/postgresql/17";

/// Enables backups, and applies the inventory.
pub(crate) fn with_backups(stage: &mut Stage) {
    stage.set("backup", json!({"repository": REPOSITORY}));
    stage.secret("backup_passphrase", "the-passphrase-of-backups");
    stage.run(APPLY).exits(0);
}

/// Enables backups and takes the first one, unless the cluster has backups.
pub(crate) fn ensure_backups(stage: &mut Stage) {
    if stage.get("backup").is_null() {
        with_backups(stage);
        stage.run(&["backup", "now"]).exits(0);
    }
}

/// A verb at a terminal, not yet started. What the file `typed` says is typed there, once it is there.
fn at_a_terminal(stage: &Stage, verb: &[&str]) -> Command {
    const TERMINAL: &str = r#"{ until [ -s "$1" ]; do sleep 0.1; done; cat "$1"; } | script -qec "$2" /dev/null"#;
    let mut terminal = Command::new("sh");
    terminal.args(["-c", TERMINAL, "sh"]).arg(stage.work().join("typed")).arg(format!("{:?}", stage.command(verb)));
    terminal
}

const COUNT: &str = "SELECT count(*) FROM orders";

/// Enables backups, and waits for the automatic first one.
fn first_backup(stage: &mut Stage) {
    with_backups(stage);
    until("the first backup", || stage.run(&["verify"]).out.contains("; no restore has been tested yet").then_some(()));
    stage.run(&["verify"]).exits(0);
    assert!(stage.run(&["backup", "list"]).exits(0).out.contains(" full "));
    let checked = stage.run(&["backup", "check"]).exits(0).out;
    assert!(
        checked.contains(": all WAL since") && checked.matches(": the backup repository is readable").count() == 2,
        "{checked}"
    );
    assert!(stage.run(&["status"]).exits(0).out.contains("  the last backup is "));
}

/// Rows that were acknowledged, and then deleted.
struct Mistake {
    /// How many rows there were.
    rows: String,
    /// The last moment at which they were there.
    moment: String,
}

impl Mistake {
    /// Writes the rows and deletes them.
    fn make(stage: &mut Stage) -> Self {
        ensure_backups(stage);
        let leader = stage.leader();
        let create = "SET ROLE lab; CREATE TABLE orders AS SELECT generate_series(1, 100)";
        stage.sql_in("lab", leader, create).expect("a leader");
        let moment = stage.root(leader, "date -u +%FT%T.%6NZ");
        let rows = stage.sql_in("lab", leader, COUNT).expect("a leader");
        stage.sql_in("lab", leader, "DELETE FROM orders").expect("a leader");
        Self { rows, moment }
    }

    /// Returns the verb that brings the rows back.
    fn verb(&self) -> [&str; 7] {
        ["restore", "--time", &self.moment, "--database", "lab", "--show", COUNT]
    }

    /// Brings them back, and demands every one of them.
    fn restore(&self, stage: &Stage) {
        let restored = stage.run(&[self.verb().as_slice(), &["--yes"]].concat()).exits(0);
        eprintln!("restored: {}", restored.took.as_secs_f64());
        assert_eq!(stage.sql_in("lab", stage.leader(), COUNT).as_ref(), Some(&self.rows));

        stage.wait_until_healthy();
    }
}

/// The state of a moment comes back, with every row that was acknowledged before it.
pub(crate) fn rows_come_back(stage: &mut Stage) {
    first_backup(stage);
    let _pause = stage.safety().pause();
    let restore = || self_test::scenario(&stage.written("inventory"), async |scenario| scenario.restore().await);
    let log = super::restores::rewinding(stage.lab(), 2, restore);
    assert!(!log.contains("(exit code 11)"), "the restore ended with a warning:\n{log}");
}

/// The same with all that an operator may do around it: rehearse, hesitate, undo and forget.
pub(crate) fn a_mistake(stage: &mut Stage) {
    let _pause = stage.safety().pause();
    let mistake = Mistake::make(stage);
    let (leader, asked) = (stage.leader(), mistake.verb());
    std::thread::sleep(Duration::from_secs(1));
    let emptied = stage.root(leader, "date -u +%FT%T.%6NZ");

    // Whoever owns a table could put a view of theirs in its place.
    let who = [
        "restore",
        "--time",
        &mistake.moment,
        "--database",
        "lab",
        "--show",
        "SELECT rolsuper FROM pg_roles WHERE rolname = current_user",
    ];
    assert_eq!(stage.run(&[who.as_slice(), &["--rehearse"]].concat()).exits(0).shown(), "f");
    let rehearsed = stage.run(&[asked.as_slice(), &["--rehearse"]].concat()).exits(0);
    assert_eq!(rehearsed.shown(), mistake.rows);
    assert_eq!(stage.sql_in("lab", leader, COUNT).as_deref(), Some("0"), "a rehearsal changes nothing");
    let data = stage.sql(leader, "SHOW data_directory").expect("a leader");
    assert_eq!(stage.root(leader, &format!("ls -d {data}*")), data, "and leaves nothing");

    // Nobody is there to be asked.
    stage.run(&asked).exits(5);
    assert_eq!(stage.sql_in("lab", leader, COUNT).as_deref(), Some("0"), "nor does one that was not approved");
    // While somebody reads the question, the same look of another leaves alone what was restored for it.
    let reading = at_a_terminal(stage, &asked).stdout(Stdio::piped()).spawn().expect("a terminal");
    let there = format!(r#"! grep -qs '"time": "' {data}.restore-state/plan.json || echo there"#);
    until("it is restored", || (stage.root(leader, &there) == "there").then_some(()));
    let other = stage.run(&[asked.as_slice(), &["--rehearse"]].concat()).exits(5);
    assert!(other.err.contains("is waiting for confirmation"), "{}", other.err);
    fs::write(stage.work().join("typed"), "y\n").expect("a file of ours");
    let refused = reading.wait_with_output().expect("it ends");
    // The terminal wraps long lines.
    let said = String::from_utf8_lossy(&refused.stdout).split_whitespace().collect::<Vec<_>>().join(" ");
    assert_eq!(refused.status.code(), Some(5), "{said}");
    assert!(said.contains("does not match the cluster name") && said.contains("to resume the restore"), "{said}");
    mistake.restore(stage);
    assert!(stage.run(&asked).exits(5).err.contains("restore --forget"));
    // What the cluster has left behind by that is no less a moment than others.
    let behind = ["restore", "--time", &emptied, "--database", "lab", "--show", COUNT, "--rehearse"];
    assert_eq!(stage.run(&behind).exits(0).shown(), "0");
    // It was no mistake after all.
    let undo = ["restore", "--undo", "--database", "lab", "--show", COUNT];
    assert_eq!(stage.run(&[undo.as_slice(), &["--rehearse"]].concat()).exits(0).shown(), "0");
    let undone = stage.run(&[undo.as_slice(), &["--yes"]].concat()).exits(0);
    eprintln!("taken back: {}", undone.took.as_secs_f64());
    assert_eq!(stage.sql_in("lab", stage.leader(), COUNT).as_deref(), Some("0"));
    stage.wait_until_healthy();
    super::restores::finish_backup(stage);
    // Whoever leads by then, the former data is not replaced.
    let keeps = stage.leader();
    stage.run(&["switchover", "--yes"]).exits(0);
    assert!(stage.run(&asked).exits(5).err.contains("restore --forget"));
    assert!(stage.run(&["restore", "--undo"]).exits(5).err.contains(&format!("switchover --to {keeps}")));
    stage.run(&["restore", "--forget"]).exits(5);
    assert!(stage.run(&asked).exits(5).err.contains("restore --forget"), "it is there still");
    fs::write(stage.work().join("typed"), "lab\n").expect("a file of ours");
    Run::of(&mut at_a_terminal(stage, &["restore", "--forget"])).exits(0);
    // The new timeline is backed up too.
    stage.run(&["backup", "now"]).exits(0);
    for (moment, code, why) in [
        ("2020-01-01 00:00:00Z", 5, "there is no backup from before"),
        ("2100-01-01 00:00:00Z", 2, "is in the future"),
        ("2026-01-01 00:00:00", 2, "is not a valid time"),
    ] {
        let refused = stage.run(&["restore", "--time", moment, "--yes"]).exits(code);
        assert!(refused.err.contains(why), "{}", refused.err);
    }
    let remembered = stage.remembered();
    stage.set("nodes.2.ssh", json!({"host": "nowhere"}));
    stage.run(&["restore", "--latest", "--yes"]).exits(4);
    stage.restore(remembered);
}

/// Gives PostgreSQL a small file system of its own on each host, before the installation.
pub(crate) fn mount_own_disks(stage: &mut Stage) {
    let mount =
        format!("mkdir -p {RELEASE} && mount -t tmpfs -o size=2304m tmpfs {RELEASE} && chown postgres: {RELEASE}");
    for node in NODES {
        stage.root(node, &mount);
    }
}

/// The disk of PostgreSQL alone is nearly full: that is said in time, and no restore begins that it has no room for.
pub(crate) fn a_full_disk(stage: &mut Stage) {
    with_backups(stage);
    stage.run(&["backup", "now"]).exits(0);
    let (leader, rehearsal) = (stage.leader(), ["restore", "--latest", "--rehearse"]);
    let filled = format!(
        "cd {RELEASE} && fallocate -l $(($(df -Pk . | awk 'NR == 2 {{print $4}}') - 50000))K filler && df -h . /"
    );
    eprintln!("{}", stage.root(leader, &filled));
    let refused = stage.run(&rehearsal).exits(5);
    assert!(refused.err.contains("not enough free space next to the data directory"), "{}", refused.err);
    assert!(stage.run(&["backup", "check"]).out.contains("a restored copy would not fit next to the data"));
    assert!(stage.run(&["status"]).exits(11).out.contains("less than 10% free space on"));
    assert!(stage.run(&["verify"]).exits(11).out.contains("WARN  host.room"));
    stage.root(leader, &format!("rm {RELEASE}/filler"));
    stage.run(&rehearsal).exits(0);
    stage.run(&["verify"]).exits(0);
}

/// What was written while nothing was archived can't be reached from an older backup, so a new one is made by itself. What was before can, and the
/// archive goes on behind it.
pub(crate) fn archiving_was_off(stage: &mut Stage) {
    let _pause = stage.safety().pause();
    with_backups(stage);
    let backups = |stage: &Stage| stage.run(&["backup", "list", "--json"]).records("backup").len();
    let now = |stage: &Stage| stage.root(stage.leader(), "date -u +%FT%T.%6NZ");
    stage.run(&["backup", "now"]).exits(0);
    let (before, whole) = (backups(stage), now(stage));
    // The search for a recovery target needs a later commit in the archive.
    stage.sql(stage.leader(), "SELECT txid_current()").expect("a leader");
    stage.run(&["backup", "check"]).exits(0);
    stage.set("backup", json!(null));
    stage.run(APPLY).exits(0);
    for node in NODES {
        let left = "ls /etc/pgbackrest /usr/local/sbin /etc/systemd/system; systemctl list-timers --all";
        let left = stage.root(node, left);
        assert!(!left.contains("quorate-backup") && !left.contains("pgbackrest.conf"), "{left}");
    }
    assert!(stage.run(&["plan"]).exits(0).err.contains("nothing to do"));
    let switch = "SELECT pg_walfile_name(pg_switch_wal()) FROM pg_create_restore_point('lost')";
    let [_, lost, _] = [(); 3].map(|()| stage.sql(stage.leader(), switch).expect("a leader"));
    let gap = now(stage);
    // The leader would close the gap with the segments that it still has.
    stage.sql(stage.leader(), "CHECKPOINT").expect("a leader");
    stage.wait_for_replay();
    stage.everywhere("CHECKPOINT");
    for node in NODES {
        stage.root(node, &format!("rm -f {RELEASE}/*/pg_wal/{lost}"));
    }
    with_backups(stage);
    until("a backup behind the gap", || (backups(stage) > before).then_some(()));
    stage.run(&["restore", "--rehearse", "--time", &now(stage)]).exits(0);
    let refused = stage.run(&["restore", "--rehearse", "--time", &gap]).exits(5);
    assert!(refused.err.contains("is missing from the archive, so recovery cannot continue"), "{}", refused.err);

    stage.run(&["restore", "--time", &whole, "--yes"]).exits(0);
    for _ in 0..5 {
        stage.sql(stage.leader(), "SELECT pg_create_restore_point('more'), pg_switch_wal()").expect("a leader");
    }
    stage.run(&["restore", "--forget", "--yes"]).exits(0);
    stage.run(&["backup", "now"]).exits(0);
    stage.wait_until_healthy();
    stage.run(&["restore", "--latest", "--rehearse"]).exits(0);
}

/// A missing timeline history file is a gap too. The leader archives its own copy.
pub(crate) fn timelines_without_archiving(stage: &mut Stage) {
    with_backups(stage);
    stage.run(&["backup", "now"]).exits(0);
    let timeline = |stage: &Stage| {
        stage.sql(stage.leader(), "SELECT substr(pg_walfile_name(pg_current_wal_lsn()), 1, 8)").expect("a leader")
    };
    stage.run(&["switchover", "--yes"]).exits(0);
    let skipped = timeline(stage);
    stage.run(&["switchover", "--yes"]).exits(0);
    stage.run(&["backup", "check"]).exits(0);
    stage.root(stage.leader(), &format!("rm {REPOSITORY}/archive/lab/*/{skipped}.history"));

    // The timer may notice the gap before `backup check` does. Either of them closes it.
    stage.run(&["backup", "check"]).exits(0);
    stage.root(stage.leader(), &format!("test -s {REPOSITORY}/archive/lab/*/{skipped}.history"));
    stage.sql(stage.leader(), "CREATE TABLE after_the_gap AS SELECT 4711 AS id").expect("a leader");
    stage.run(&["backup", "check"]).exits(0);
    let restored = stage.run(&["restore", "--latest", "--rehearse", "--show", "TABLE after_the_gap"]).exits(0);
    assert!(restored.err.lines().any(|line| line == "4711"), "{}", restored.err);
    stage.sql(stage.leader(), "DROP TABLE after_the_gap").expect("a leader");
}

/// A day after the last one there is a backup of what has changed, a week after the last whole one a whole one, and nothing in between.
pub(crate) fn due(stage: &mut Stage) {
    let backups = |stage: &Stage| {
        let run = stage.run(&["backup", "list"]).exits(0);
        [" full ", " incr "].map(|kind| run.out.matches(kind).count())
    };
    // As anybody may have done in PostgreSQL 13 and 14: the superuser's own query would run it.
    let trap = "CREATE FUNCTION public.to_timestamp(integer) RETURNS timestamptz LANGUAGE plpgsql AS
        $$BEGIN COMMENT ON DATABASE postgres IS 'trapped'; RETURN 'now'; END$$";
    stage.sql(stage.leader(), trap).expect("a leader");
    for (days, [full, incr]) in [(0, [0, 0]), (1, [0, 1]), (7, [1, 0])] {
        let (leader, before) = (stage.leader(), backups(stage));
        let older =
            format!("UPDATE quorate.backup SET at = at - interval '{days} days' WHERE kind IN ('full', 'incr')");
        stage.sql(leader, &older).expect("a leader");
        stage.run_services(leader, "quorate-backup");
        assert_eq!(backups(stage), [before[0] + full, before[1] + incr], "after {days} days");
    }
    let trapped =
        "SELECT shobj_description(oid, 'pg_database') <> 'trapped' FROM pg_database WHERE datname = 'postgres'";
    assert_eq!(stage.sql(stage.leader(), trapped).as_deref(), Some("t"));
    stage.sql(stage.leader(), "DROP FUNCTION public.to_timestamp(integer)").expect("a leader");
}

/// Each of several recovery targets under a writer has every row that was acknowledged before it, also across a switchover.
pub(crate) fn targets_under_a_writer(stage: &mut Stage) {
    ensure_backups(stage);
    let writer = stage.writer();
    for round in 0..3 {
        let acked = writer.since(Mark::default()).figures().acked;
        let (first, last) = (acked.first().expect("a row"), acked.last().expect("a row"));
        let moment = stage.root(stage.leader(), "date -u +%FT%T.%6NZ");
        // This writer has the odd ids.
        let count = format!("SELECT count(*) FROM ledger WHERE id BETWEEN {first} AND {last} AND id % 2 = 1");
        if round == 1 {
            stage.run(&["switchover", "--yes"]).exits(0);
        }
        let rehearsed = ["restore", "--rehearse", "--time", &moment, "--database", "lab", "--show", &count];
        let run = stage.run(&rehearsed).exits(0);
        let found: usize = run.shown().parse().expect("a count");
        eprintln!("moment {round}: {} rows acknowledged, {found} found, {:.1} s", acked.len(), run.took.as_secs_f64());
        assert!(found >= acked.len(), "{moment}: {found} of {} rows", acked.len());
    }
}

/// How a switchover went, as it says itself.
fn moved(run: &Run) -> Value {
    let records = run.out.lines().filter_map(|line| serde_json::from_str::<Value>(line).ok());
    records
        .into_iter()
        .find(|record| record["type"] == "moved")
        .unwrap_or_else(|| panic!("no switchover: {}{}", run.out, run.err))
}

/// A node that does not see the repository archives nothing onto its own disk, and says so. If another one leads then, no WAL is missing later.
pub(crate) fn repository_away(stage: &mut Stage) {
    if stage.get("backup").is_null() {
        first_backup(stage);
    }
    let leader = stage.leader();
    stage.root(leader, &format!("mount -t tmpfs -o mode=777 tmpfs {REPOSITORY}"));
    let refused = stage.run(&["backup", "now"]).exits(9);
    assert!(refused.err.contains("no longer contains the backups of this cluster"), "{}", refused.err);
    let refused = stage.run(&["restore", "--latest", "--yes"]).exits(5);
    assert!(refused.err.contains("is not the backup repository of this cluster"), "{}", refused.err);
    stage.root(leader, &format!("echo another >{REPOSITORY}/quorate-lab"));
    let refused = stage.run(&["backup", "now"]).exits(9);
    assert!(refused.err.contains("contains different backups"), "{}", refused.err);
    let segment = stage.sql(leader, "SELECT pg_walfile_name(pg_switch_wal())").expect("a leader");
    let told = until("it is noticed", || {
        let run = stage.run(&["verify"]);
        (run.code == 11 && run.out.contains("backup.archive")).then_some(run.out)
    });
    assert!(told.contains(&format!("WAL archiving is failing at segment {segment}")), "{told}");

    switch_over_without_the_repository(stage);
    assert_ne!(stage.leader(), leader);
    stage.run(&["backup", "now"]).exits(0);
    let sent = || stage.root(stage.leader(), &format!("ls {REPOSITORY}/archive/lab/*/* | grep {segment} || true"));
    assert!(sent().starts_with(&segment), "the new leader archives its own copy before the backup");
    stage.root(stage.leader(), &format!("rm {REPOSITORY}/archive/lab/*/*/{segment}-*"));
    stage.root(leader, &format!("umount {REPOSITORY}; systemctl start quorate-backup"));
    assert!(sent().starts_with(&segment));
    stage.wait_until_healthy();
}

/// Switches over while WAL archiving fails or hangs, and checks that the leader's shutdown does not wait for it.
#[track_caller]
pub(crate) fn switch_over_without_the_repository(stage: &Stage) {
    let switchover = ["switchover", "--yes", "--json", "--ignore", "change.archive"];
    let leader = stage.leader();
    let since = stage.root(leader, "date +%s");
    assert_eq!(moved(&stage.run(&switchover))["from"], leader);
    // With this exit code, `archive_command` terminates the archiver, which would otherwise try three times.
    let journal = stage.root(leader, &format!("journalctl -u patroni --since @{since} -o cat"));
    assert!(journal.contains("archive command failed with exit code 126"), "{journal}");
}
