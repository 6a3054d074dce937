//! `quorate extract` on a database with a past, under a writer. db03 is a delayed replica. Debian 13.

mod delayed;
mod files;
pub(super) mod from_backup;
mod guide;
mod search;
mod targets;

use std::collections::BTreeMap;

use serde_json::{Value, json};

use crate::change::backups::with_backups;
use crate::change::scenario::parts;
use crate::change::stage::{NODES, Stage};
use crate::harness::{Run, until};
use crate::past::Past;
use crate::topology::storage::MOUNT;

const DELAYED: &str = "db03";

/// A database, a schema and a table whose names need quotes.
const SHOP: &str = "shop 'o.\"店";
const ORDERS: &str = r#""sa.les"."注文 ""A""""#;

const CREATE_SHOP: &str = r#"
    CREATE SCHEMA "sa.les" AUTHORIZATION lab; GRANT USAGE ON SCHEMA "sa.les" TO app; SET ROLE lab;
    CREATE TYPE "sa.les".state AS ENUM ('open', 'paid'); CREATE SEQUENCE "sa.les".numbers;
    CREATE TABLE "sa.les".customers (id int PRIMARY KEY); INSERT INTO "sa.les".customers VALUES (1);
    CREATE TABLE "sa.les"."注文 ""A""" (id bigint PRIMARY KEY DEFAULT nextval('"sa.les".numbers'), state "sa.les".state,
        customer int DEFAULT 1 REFERENCES "sa.les".customers) PARTITION BY HASH (id);
    CREATE TABLE "sa.les".even PARTITION OF "sa.les"."注文 ""A""" FOR VALUES WITH (MODULUS 2, REMAINDER 0) TABLESPACE fast;
    CREATE TABLE "sa.les".odd PARTITION OF "sa.les"."注文 ""A""" FOR VALUES WITH (MODULUS 2, REMAINDER 1);
    GRANT SELECT ON "sa.les"."注文 ""A""" TO app;
    RESET ROLE; REVOKE ALL ON SCHEMA public FROM PUBLIC; CREATE TABLE public.customers (); SELECT lo_from_bytea(0, 'a document');"#;

#[test]
fn from_a_backup() {
    let (stage, _past) = with_a_past("extract");
    stage.play(parts![
        from_backup::table_and_database,
        from_backup::busy_database,
        from_backup::time_of_the_last_commit,
        from_backup::younger_than_the_backup,
        from_backup::wrong_requests,
        from_backup::interruptions,
        from_backup::full_disk,
        from_backup::data_before_a_restore
    ]);
}

#[test]
fn from_a_delayed_replica() {
    let (mut stage, _past) = with_a_past("extract-delay");
    stage.run(&["backup", "now"]).exits(0);
    create_shop(&stage);
    stage.wait_for_replay();
    if stage.leader() == DELAYED {
        stage.switch_over_to("db01");
    }
    stage.set("nodes.2.delay", json!("1h"));
    stage.run(crate::change::table::APPLY).exits(0);
    stage.play(parts![
        delayed::table_and_database,
        delayed::dependents,
        delayed::last_moment,
        delayed::already_replayed,
        delayed::failover
    ]);
}

/// The parts share one backup, so their tables are newer than it, unless a part takes another one.
#[test]
fn from_a_mistake_to_its_repair() {
    let mut stage = Stage::copy("extract-find");
    for node in NODES {
        stage.root(node, COUNT_RECOVERIES);
    }
    with_backups(&mut stage);
    back_up(&stage);
    stage.play(parts![
        guide::four_mistakes,
        guide::dropped_database,
        search::kinds_of_changes,
        search::across_a_switchover,
        files::one_partition,
        files::other_directory,
        files::kept_dump,
        targets::relative_time,
        targets::restore_before
    ]);
}

/// Replaces pgBackRest with a script that records each `restore`, and then runs it.
const COUNT_RECOVERIES: &str = r#"set -e; mkdir /usr/lib/counted; mv /usr/bin/pgbackrest /usr/lib/counted
    install -o postgres /dev/null /var/lib/postgresql/recoveries
    printf '%s\n' '#!/bin/sh' 'for word; do [ "$word" != restore ] || echo >>/var/lib/postgresql/recoveries; done' \
        'exec /usr/lib/counted/pgbackrest "$@"' | install /dev/stdin /usr/bin/pgbackrest"#;

/// Returns how often the nodes have restored a backup, after [`COUNT_RECOVERIES`].
fn recoveries(stage: &Stage) -> usize {
    let count = |node| stage.root(node, "wc -l </var/lib/postgresql/recoveries").parse::<usize>().expect("a number");
    NODES.into_iter().map(count).sum()
}

fn back_up(stage: &Stage) {
    stage.run(&["backup", "now"]).exits(0);
    // pgBackRest stores the end of a backup in whole seconds.
    sql(stage, "postgres", "SELECT pg_sleep(1)");
}

/// Commits statements as one transaction, and returns its ID.
#[track_caller]
fn commit(stage: &Stage, database: &str, statements: &str) -> String {
    let output = sql(stage, database, &format!("BEGIN; SELECT pg_current_xact_id(); {statements}; COMMIT"));
    output.lines().next().expect("an ID").to_owned()
}

/// Returns a run's output without its line breaks.
fn text(run: &Run) -> String {
    run.out.split_whitespace().chain(run.err.split_whitespace()).collect::<Vec<_>>().join(" ")
}

fn with_a_past(name: &str) -> (Stage, Past) {
    add_a_past(Stage::copy(name))
}

pub(super) fn add_a_past(mut stage: Stage) -> (Stage, Past) {
    for node in NODES {
        stage.root(node, MOUNT);
    }
    Past::declare(&mut stage);
    with_backups(&mut stage);
    let past = Past::create(&stage, &[]);
    (stage, past)
}

fn quoted(name: &str) -> String {
    format!("\"{}\"", name.replace('"', "\"\""))
}

#[track_caller]
fn sql(stage: &Stage, database: &str, script: &str) -> String {
    stage.lab().psql(stage.leader(), database, script).exits(0).out.trim().to_owned()
}

fn create_shop(stage: &Stage) {
    let shop = quoted(SHOP);
    let create = format!(
        "DROP DATABASE IF EXISTS {shop}; CREATE DATABASE {shop} OWNER lab; REVOKE ALL ON DATABASE {shop} FROM PUBLIC;
        GRANT CONNECT ON DATABASE {shop} TO app; ALTER DATABASE {shop} SET cursor_tuple_fraction = 0.7"
    );
    sql(stage, "postgres", &create);
    sql(stage, SHOP, CREATE_SHOP);
    add_orders(stage);
}

fn add_orders(stage: &Stage) {
    sql(stage, SHOP, &format!("INSERT INTO {ORDERS} (state) SELECT 'paid' FROM generate_series(1, 500)"));
}

fn now(stage: &Stage) -> String {
    sql(stage, "postgres", "SELECT clock_timestamp()")
}

/// All objects and rows of a database, with its owner, its privileges and its settings.
struct Content {
    text: String,
    sequences: BTreeMap<String, i64>,
}

impl Content {
    /// WAL records a sequence only at every 32nd value, so a recovered one can be that far ahead.
    #[track_caller]
    fn assert_recovers(&self, original: &Self) {
        assert_eq!(self.text, original.text);
        assert!(!original.sequences.is_empty() && self.sequences.keys().eq(original.sequences.keys()));
        for (name, value) in &self.sequences {
            let before = original.sequences[name];
            assert!((before..=before + 32).contains(value), "{name} was {before}, and is {value}");
        }
    }
}

fn content(stage: &Stage, database: &str) -> Content {
    let dump = format!("cd / && runuser -u postgres -- pg_dump {}", quorate::cluster::shell_word(database));
    let own = "SELECT datdba::regrole, datacl, current_setting('cursor_tuple_fraction') FROM pg_database WHERE datname = current_database()";
    let dump = stage.root(stage.leader(), &dump);
    let (values, lines): (Vec<&str>, Vec<&str>) = dump
        .lines()
        .filter(|line| !line.contains("restrict "))
        .partition(|line| line.starts_with("SELECT pg_catalog.setval("));
    let sequence = |line: &str| {
        let (name, value) =
            line.rsplit_once(", ").and_then(|(rest, _)| rest.rsplit_once(", ")).expect("three arguments");
        (name.to_owned(), value.parse().expect("a number"))
    };
    let text = format!("{}\n{}", lines.join("\n"), sql(stage, database, own));
    Content { text, sequences: values.into_iter().map(sequence).collect() }
}

fn extract(stage: &Stage, options: &[&[&str]]) -> Run {
    stage.run(&[&["extract"], options.concat().as_slice()].concat())
}

/// Runs an extraction that succeeds, and returns its record.
#[track_caller]
fn extracted(stage: &Stage, options: &[&[&str]]) -> Value {
    let run = extract(stage, &[options.concat().as_slice(), &["--json"]]).exits(0);
    assert_nothing_left(stage);
    run.records("extracted").remove(0)
}

#[track_caller]
fn refused(stage: &Stage, options: &[&[&str]], words: &str) {
    let text = text(&extract(stage, options).exits(5));
    assert!(text.contains(words), "{words:?} is missing in: {text}");
    assert_nothing_left(stage);
}

#[track_caller]
fn assert_nothing_left(stage: &Stage) {
    let find = r"find /var/lib/postgresql /srv/fast /var/lib/quorate -maxdepth 3 -name '*extract*' ! -path /var/lib/quorate/extractions; pgrep -a -f '[.]extract/' || true";
    for node in NODES {
        assert_eq!(stage.root(node, find), "", "{node}");
    }
    assert_eq!(sql(stage, "postgres", "SELECT count(*) FROM pg_database WHERE datname ~ 'extract'"), "0");
}

/// Drops the table and then the database, and gets each back from a source, with a time just before each mistake.
fn table_and_database(stage: &Stage, source: &[&str], after_first_extraction: impl FnOnce()) {
    add_orders(stage);
    let (whole, before_table) = (content(stage, SHOP), now(stage));
    let rows = sql(stage, SHOP, &format!("SELECT count(*) FROM {ORDERS}"));
    sql(stage, SHOP, &format!("DROP TABLE {ORDERS}"));
    let file = stage.shared().join("orders.dump");
    let query = format!("SELECT max(id) FROM {ORDERS}");
    let table = ["--time", &before_table, "--database", SHOP, "--table", "sa.les.注文 \"A\""];
    let run =
        extract(stage, &[source, &table, &["--show", &query, "--json", "--output", file.to_str().expect("a path")]])
            .exits(0);
    let result = run.records("extracted").remove(0);
    assert_eq!(result["tables"], json!([{"name": ORDERS, "rows": rows.parse::<u64>().expect("a number")}]));
    assert_eq!(run.records("query")[0]["output"], format!("{rows}\n"));
    assert!(result["last_commit"].as_str().is_some_and(|time| time[..16] <= before_table[..16]), "{result}");
    after_first_extraction();
    assert_eq!(stage.root("db01", "stat -c %a /mnt/shared/orders.dump"), "600");
    let shop = quorate::cluster::shell_word(SHOP);
    stage.root(
        stage.leader(),
        &format!("cd / && runuser -u postgres -- pg_restore -1 -d {shop} </mnt/shared/orders.dump"),
    );
    std::fs::remove_file(file).expect("the dump exists");
    content(stage, SHOP).assert_recovers(&whole);

    let before_database = now(stage);
    sql(stage, "postgres", &format!("DROP DATABASE {}", quoted(SHOP)));
    extracted(stage, &[source, &["--time", &before_database, "--database", SHOP, "--into", SHOP]]);
    content(stage, SHOP).assert_recovers(&whole);

    // The new database has the table with its type, its sequence and its privileges, but not the table that it references.
    extracted(stage, &[source, &table, &["--into", "only orders"]]);
    let check = format!(
        "INSERT INTO {ORDERS} DEFAULT VALUES; SET ROLE app;
        SELECT count(*) - 1, to_regclass('\"sa.les\".customers') IS NULL AND NOT has_schema_privilege('public', 'USAGE') FROM {ORDERS}"
    );
    assert_eq!(sql(stage, "only orders", &check), format!("{rows}|t"));
    sql(stage, "postgres", "DROP DATABASE \"only orders\"");
}

fn problems(stage: &Stage, command: &str) -> String {
    let findings = stage.run(&[command, "--json"]).records("finding");
    findings
        .iter()
        .filter(|one| one["level"] != "ok")
        .map(|one| format!("{} {}", one["id"], one["text"]))
        .collect::<Vec<_>>()
        .join("\n")
}

#[track_caller]
fn wait_for_delay(stage: &Stage, delay: &str) {
    until("the delay", || (stage.sql(DELAYED, "SHOW recovery_min_apply_delay")? == delay).then_some(()));
}
