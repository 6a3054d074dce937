//! The operations whose work grows with the database.

use std::process::Command;
use std::time::Instant;

use quorate::cluster::shell_word;

use crate::base::Base;
use crate::change::backups::with_backups;
use crate::change::restores::{finish_backup, rewinding};
use crate::change::scenario::selected;
use crate::change::stage::{NODES, Stage};
use crate::harness::{Run, fed, until};
use crate::safety::Mode;
use crate::shards::upgrade;

fn sql(stage: &Stage, script: &str) -> String {
    let psql = "cd / && runuser -u postgres -- psql -XAtq -v ON_ERROR_STOP=1 lab";
    fed(&mut stage.lab().shell(stage.leader(), psql), script).exits(0).out.trim().to_owned()
}

fn a_replica(stage: &Stage) -> &'static str {
    let leader = stage.leader();
    NODES.into_iter().find(|node| *node != leader).expect("a replica")
}

/// Replaces the tables `large` and `changed`, which has 1 % of the data.
fn load(stage: &Stage, megabytes: u32) {
    // With this fill factor, a page of 8 KiB has one row. So the data is loaded and archived quickly.
    for (table, pages) in [("large", megabytes * 128 * 99 / 100), ("changed", megabytes * 128 / 100)] {
        let rows = format!("SELECT repeat('x', 500) AS note FROM generate_series(1, {pages})");
        sql(stage, &format!("DROP TABLE IF EXISTS {table}; CREATE TABLE {table} WITH (fillfactor = 10) AS {rows}"));
    }
    let waiting = "SELECT count(*) FROM pg_ls_archive_statusdir() WHERE name LIKE '%.ready'";
    until("the archive", || (sql(stage, waiting) == "0").then_some(()));
    stage.wait_for_replay();
}

/// Changes every row of `changed`, and returns a time before that.
fn make_mistake(stage: &Stage) -> String {
    let time = sql(stage, "SELECT clock_timestamp() FROM pg_sleep(1)");
    sql(stage, "UPDATE changed SET note = 'y'");
    time
}

/// Returns how much the last rewind of a replica has copied, which includes the leader's WAL.
fn fetched(stage: &Stage) -> String {
    let copied = stage.root(a_replica(stage), "journalctl -u patroni -o cat | grep 'need to copy' | tail -n 1");
    format!("{copied}; pg_wal has {} MB", sql(stage, "SELECT sum(size)::bigint >> 20 FROM pg_ls_waldir()"))
}

/// Restores a small database and one of 5 GB in turn, each right after its bulk load.
#[test]
fn restore_at_size() {
    let mut stage = Stage::copy("bench-restore");
    with_backups(&mut stage);
    let pause = stage.safety().pause();
    for megabytes in [50, 5000].repeat(3) {
        load(&stage, megabytes);
        stage.run(&["backup", "now", "--full"]).exits(0);
        // The writer of the safety checks is paused, because a restore discards rows.
        let (time, writer) = (make_mistake(&stage), stage.client(Mode::Write, 5000, 1));
        let (mark, restore) = (writer.good(), || stage.run(&["restore", "--time", &time, "--yes"]).exits(0));
        let took = rewinding(stage.lab(), 2, restore).took.as_secs();
        let outage = writer.since(mark).figures().gap_ms;
        eprintln!("{megabytes} MB: outage {outage} ms, command {took} s; {}", fetched(&stage));
        stage.run(&["restore", "--forget", "--yes"]).exits(0);
        finish_backup(&stage);
    }
    drop(pause);
    stage.down();
}

const PLAIN_COPY: &str =
    "PGPASSWORD=$1 pg_basebackup -U replicator -D $copy --checkpoint=fast -T /srv/fast/pg=$copy.space";
/// Recovers a copy to the time `$1`, and leaves its server running.
const PLAIN_RESTORE: &str = r#"
    pgbackrest --stanza=lab --pg1-path=$copy --type=time --target="$1" --target-action=promote --archive-mode=off \
        --tablespace-map-all=$copy.space --no-link-all restore
    pg_ctl -s -t 600 -D $copy -l $copy.log \
        -o "-p 5499 -c listen_addresses= -c synchronous_standby_names= -c hba_file=$copy/pg_hba.conf" start
    for _ in $(seq 3000); do [ "$(psql -XAtp 5499 -c 'SELECT pg_is_in_recovery()')" = t ] || break; sleep 0.05; done"#;
const PLAIN_REWIND: &str = "pg_ctl -s -D $copy stop; pg_rewind -D $copy --source-server= --restore-target-wal";

/// Runs PostgreSQL's own tools on the leader's host, and returns their time in seconds.
fn plain(stage: &Stage, script: &str, argument: &str) -> f64 {
    let script =
        format!("set -e; cd /; copy=/var/lib/postgresql/plain; PATH=/usr/lib/postgresql/15/bin:$PATH\n{script}");
    let command = format!("runuser -u postgres -- sh -c {} sh {}", shell_word(&script), shell_word(argument));
    let leader = stage.leader();
    stage.root(leader, "sync");
    let began = Instant::now();
    stage.root(leader, &command);
    began.elapsed().as_secs_f64()
}

/// Runs a command, and prints its time and its peak memory beside the time of the plain tools.
fn compare(stage: &Stage, megabytes: u32, verb: &[&str], plain: f64) {
    let (own, hosts) = (stage.command(verb), stage.lab().pids().into_values().collect::<Vec<_>>().join(","));
    let mut watched = Command::new("python3");
    watched.args([concat!(env!("CARGO_MANIFEST_DIR"), "/benches/restore.py"), "peaks", &hosts]);
    stage.root(stage.leader(), "sync");
    let run = Run::of(watched.arg(own.get_program()).args(own.get_args())).exits(0);
    let (verb, seconds, peaks) = (verb.join(" "), run.took.as_secs_f64(), run.out.trim());
    eprintln!("{}\n{megabytes} MB, {verb}: {seconds:.1} s, plain {plain:.1} s; {peaks}", run.err);
}

/// Takes a database through a backup, a new replica, an extraction, a restore, its undo and a major upgrade.
#[test]
fn life() {
    for (_, megabytes) in selected(&[("tenth", 1000), ("whole", 10_000)], |(name, _)| name) {
        let mut stage = upgrade::with_pooler_and_backups(Stage::copy_of(Base::Fifteen, "bench-life"));
        stage.stop_watching();
        load(&stage, *megabytes);
        // Otherwise autovacuum would change every page at some point of the measurements.
        sql(&stage, "VACUUM ANALYZE large, changed");

        let backup = plain(&stage, "pgbackrest --stanza=lab --type=full backup", "");
        compare(&stage, *megabytes, &["backup", "now", "--full"], backup);
        let time = make_mistake(&stage);
        stage.run(&["backup", "check"]).exits(0);

        let copy = plain(&stage, PLAIN_COPY, stage.secret_of("replication"));
        plain(&stage, "rm -r $copy*", "");
        compare(&stage, *megabytes, &["reinit", a_replica(&stage), "--yes"], copy);

        let restore = plain(&stage, PLAIN_RESTORE, &time);
        let dump = plain(&stage, "pg_dump -Fc -p 5499 -t changed -f $copy.dump lab", "");
        let rewind = plain(&stage, PLAIN_REWIND, "");
        plain(&stage, "rm -r $copy*", "");
        let file = stage.work().join("changed.dump");
        let extract = ["extract", "--time", &time, "--database", "lab", "--table", "changed", "--output"];
        compare(&stage, *megabytes, &[&extract[..], &[file.to_str().expect("a path")]].concat(), restore + dump);
        compare(&stage, *megabytes, &["restore", "--time", &time, "--yes"], restore + rewind);
        eprintln!("{megabytes} MB, {}", fetched(&stage));
        finish_backup(&stage);
        compare(&stage, *megabytes, &["restore", "--undo", "--yes"], rewind);
        eprintln!("{megabytes} MB, {}", fetched(&stage));
        stage.run(&["restore", "--forget", "--yes"]).exits(0);
        finish_backup(&stage);

        upgrade::require_version(&mut stage, 17);
        let rehearsal = stage.run(&[upgrade::REHEARSE, &["--json"]].concat()).exits(0).records("result").remove(0);
        let pg_upgrade = rehearsal["pg_upgrade_ms"].as_f64().expect("a duration") / 1000.0;
        compare(&stage, *megabytes, upgrade::UPGRADE, pg_upgrade);
        stage.down();
    }
}
