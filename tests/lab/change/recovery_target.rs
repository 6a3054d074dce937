//! A restore to a time gives the state at that time, and refuses a state that it cannot confirm.
//!
//! `node/tests/long_recovery_targets.py` has the other statements that change files before their commit.

pub(crate) mod backup_reports;

use std::process::{Command, Stdio};

use serde_json::{Value, json};

use super::backups::{ensure_backups, with_backups};
use super::stage::Stage;
use crate::harness::{Run, binary, until};

/// Roles, each with the database that it owns.
const NAMES: [(&str, &str); 2] =
    [("o'brien \"the owner\", jr-1", "host=shop's \"db\", 1"), ("経理 担当=a", "受注-データ")];

/// Runs SQL on the leader. Each statement is a transaction of its own.
#[track_caller]
fn sql(stage: &Stage, database: &str, statement: &str) -> String {
    let conninfo = format!("dbname='{}'", database.replace('\'', r"\'"));
    stage.sql_in(&conninfo, stage.leader(), statement).unwrap_or_else(|| panic!("failed: {statement}"))
}

fn identifier(name: &str) -> String {
    format!("\"{}\"", name.replace('"', "\"\""))
}

fn now(stage: &Stage) -> String {
    stage.root(stage.leader(), "date -u +%FT%T.%6NZ")
}

/// Enables backups and prepared transactions, and makes a backup.
fn set_up(stage: &mut Stage) {
    stage.set("postgresql.parameters.max_prepared_transactions", json!(10));
    with_backups(stage);
    stage.run(&["backup", "now"]).exits(0);
}

/// Parses the standard output of a run with `--json`.
#[track_caller]
fn records(run: &Run) -> Vec<Value> {
    run.out.lines().map(|line| serde_json::from_str(line).unwrap_or_else(|_| panic!("not JSON: {line}"))).collect()
}

fn of_type<'a>(records: &'a [Value], kind: &str) -> Vec<&'a Value> {
    records.iter().filter(|record| record["type"] == kind).collect()
}

fn rehearse(stage: &Stage, time: &str, database: &str, query: &str, options: &[&str]) -> Run {
    stage.run(&[&["restore", "--rehearse", "--time", time, "--database", database, "--show", query], options].concat())
}

/// Returns the one line that a query prints in the state at `time`.
#[track_caller]
fn value_at(stage: &Stage, time: &str, database: &str, query: &str) -> String {
    rehearse(stage, time, database, query, &[]).exits(0).shown().to_owned()
}

/// A database with an unusual name comes back with every row, although DROP DATABASE is the first commit after the time. A prepared
/// transaction is listed, blocks a query, and is finished by the printed command.
pub(crate) fn dropped_database(stage: &mut Stage) {
    let (mut roles, mut databases) = (stage.get("postgresql.roles"), stage.get("postgresql.databases"));
    for (role, database) in NAMES {
        roles.as_array_mut().expect("a list").push(json!({"name": role}));
        databases.as_array_mut().expect("a list").push(json!({"name": database, "owner": role}));
        stage.secret(&format!("role_{role}"), "the-password-of-an-unusual-role");
    }
    stage.set("postgresql.roles", roles);
    stage.set("postgresql.databases", databases);
    set_up(stage);
    stage.wait_until_healthy();
    let [(shop_owner, shop), (_, orders)] = NAMES;

    sql(stage, orders, &format!("SET ROLE {}; CREATE TABLE o (n int)", identifier(NAMES[1].0)));
    sql(stage, orders, "DO $$BEGIN FOR n IN 1..500 LOOP INSERT INTO o VALUES (n); COMMIT; END LOOP; END$$");
    sql(stage, shop, &format!("SET ROLE {}; CREATE TABLE held (n int)", identifier(shop_owner)));
    sql(stage, shop, "BEGIN; LOCK held; INSERT INTO held VALUES (1); PREPARE TRANSACTION 'it''s open'");
    let _pause = stage.safety().pause();
    sql(stage, orders, "INSERT INTO o VALUES (501)");
    let time = now(stage);
    sql(stage, "postgres", &format!("DROP DATABASE {}", identifier(orders)));
    sql(stage, shop, "ROLLBACK PREPARED 'it''s open'");

    let restore = |database, query, options: &[&str]| {
        stage.run(&[&["restore", "--yes", "--time", &time, "--database", database, "--show", query], options].concat())
    };
    let blocked = restore(shop, "TABLE held", &[]).exits(5);
    assert!(blocked.err.contains("is blocked by a lock") && blocked.err.contains("'it''s open'"), "{}", blocked.err);
    assert_eq!(sql(stage, shop, "SELECT count(*) FROM pg_prepared_xacts"), "0", "nothing was replaced");

    let restored = records(&restore(orders, "SELECT count(*) FROM o", &["--json"]).exits(0));
    assert_eq!(of_type(&restored, "query")[0]["output"], "501\n");
    assert_eq!(restored.last().expect("a record")["type"], "result");
    assert_eq!(sql(stage, orders, "SELECT count(*) FROM o"), "501");

    let [prepared] = of_type(&restored, "prepared_transaction")[..] else { panic!("{restored:?}") };
    assert_eq!((&prepared["gid"], &prepared["database"]), (&json!("it's open"), &json!(shop)));
    let pasted = format!("quorate() {{ \"$0\" \"$@\"; }}; {}", prepared["commit"].as_str().expect("a command"));
    Run::of(Command::new("bash").args(["-c", &pasted]).arg(binary())).exits(0);
    assert_eq!(sql(stage, shop, "TABLE held"), "1");
    stage.wait_until_healthy();
    let forgotten = records(&stage.run(&["restore", "--forget", "--yes", "--json"]).exits(0));
    assert_eq!(forgotten.last().expect("a record")["type"], "result");
}

/// A state in which DROP DATABASE had already begun is refused, unless the user accepts it.
pub(crate) fn invalid_database(stage: &mut Stage) {
    ensure_backups(stage);
    sql(stage, "postgres", "CREATE DATABASE half");
    // This is the first thing that DROP DATABASE does.
    sql(stage, "postgres", "UPDATE pg_database SET datconnlimit = -2 WHERE datname = 'half'");
    let time = now(stage);
    sql(stage, "postgres", "DROP DATABASE half");
    let refused = stage.run(&["restore", "--time", &time, "--yes"]).exits(5);
    assert!(refused.err.contains("database \"half\" is invalid"), "{}", refused.err);
    assert_eq!(sql(stage, "postgres", "SELECT count(*) FROM pg_database WHERE datname = 'half'"), "0");
    stage.run(&["restore", "--time", &time, "--rehearse", "--allow-invalid-databases"]).exits(0);
}

/// A query that fails, runs too long or waits for an open transaction stops the restore.
pub(crate) fn failing_queries(stage: &mut Stage) {
    ensure_backups(stage);
    let leader = stage.leader();
    sql(stage, "app", "SET ROLE app; CREATE TABLE busy ()");
    let holder =
        ["runuser", "-u", "postgres", "--", "psql", "-d", "app", "-c", "BEGIN; LOCK busy; SELECT pg_sleep(3600)"];
    let mut holder = stage.inside(leader, &holder).stdout(Stdio::null()).stderr(Stdio::null()).spawn().expect("psql");
    let sleeping = "FROM pg_stat_activity WHERE wait_event = 'PgSleep' AND datname = 'app'";
    until("the lock is held", || (sql(stage, "app", &format!("SELECT count(*) {sleeping}")) == "1").then_some(()));
    sql(stage, "app", "CREATE TABLE committed_meanwhile ()");
    let time = now(stage);
    sql(stage, "app", &format!("SELECT pg_terminate_backend(pid) {sleeping}"));
    holder.wait().expect("psql exits");
    sql(stage, "app", "DROP TABLE busy, committed_meanwhile");

    for (database, query, reason) in [
        ("app", "TABLE absent", "relation \"absent\" does not exist"),
        ("absent", "SELECT 1", "database \"absent\" does not exist"),
        ("app", "TABLE busy", "is blocked by a lock"),
    ] {
        let refused =
            stage.run(&["restore", "--time", &time, "--yes", "--database", database, "--show", query]).exits(5);
        assert!(refused.err.contains(reason), "{}", refused.err);
    }
    assert_eq!(sql(stage, "app", "SELECT to_regclass('busy') IS NULL"), "t", "nothing was replaced");
    let slow = rehearse(stage, &time, "app", "SELECT pg_sleep(60)", &["--show-timeout", "1s", "--json"]).exits(5);
    assert!(slow.err.contains("did not finish within 1s"), "{}", slow.err);
    assert_eq!(of_type(&records(&slow), "error")[0]["exit"], 5);
    let data = sql(stage, "postgres", "SHOW data_directory");
    assert_eq!(stage.root(leader, &format!("ls -d {data}*")), data, "a failed rehearsal leaves nothing");
    assert_eq!(value_at(stage, &time, "postgres", "SELECT 6 * 7"), "42");
}

/// The target is found among many segments and two timelines. Prepared transactions from before and after the backup are listed.
/// It needs the base with backups.
pub(crate) fn long_archive(stage: &mut Stage) {
    let _pause = stage.safety().pause();
    sql(stage, "app", "SET ROLE app; CREATE TABLE steps (n int)");
    let prepare =
        |gid: &str| sql(stage, "app", &format!("BEGIN; INSERT INTO steps VALUES (0); PREPARE TRANSACTION '{gid}'"));
    // This name looks like the rest of pg_waldump's line.
    let (old, new) = ("before the backup", "x: 2999-01-01 00:00:00.000000 UTC\ny");
    prepare(old);
    stage.run(&["backup", "now"]).exits(0);
    prepare(new);
    prepare("finished");
    sql(stage, "app", "ROLLBACK PREPARED 'finished'");
    let mut times = Vec::new();
    for step in 1..=9 {
        // The message spans three segments, and one of them has no other record.
        let filler = if step == 3 { "pg_logical_emit_message(false, 'lab', repeat('x', 40000000))" } else { "1" };
        sql(stage, "app", &format!("INSERT INTO steps VALUES ({step}); SELECT {filler}"));
        times.push(now(stage));
        sql(stage, "app", "SELECT pg_switch_wal(), pg_create_restore_point('no commit'), pg_switch_wal()");
        if step == 6 {
            stage.run(&["switchover", "--yes", "--ignore", "change.transaction"]).exits(0);
        }
    }
    for gid in [old, new] {
        sql(stage, "app", &format!("ROLLBACK PREPARED '{gid}'"));
    }
    sql(stage, "app", "DROP TABLE steps");
    for step in [3, 7] {
        let run = rehearse(stage, &times[step - 1], "app", "SELECT count(*) FROM steps", &["--json"]).exits(0);
        let records = records(&run);
        assert_eq!(of_type(&records, "query")[0]["output"], format!("{step}\n"));
        let gids: Vec<&Value> = of_type(&records, "prepared_transaction").iter().map(|record| &record["gid"]).collect();
        assert_eq!(gids, [old, new], "{}", run.err);
        assert_eq!(records.last().expect("a record")["type"], "result");
    }
}
