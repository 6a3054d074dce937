//! Extractions from a backup, and from the data that a restore has replaced.

use super::{
    ORDERS, SHOP, assert_nothing_left, content, create_shop, extract, extracted, now, problems, quoted, refused, sql,
};
use crate::change::kills::killed_when;
use crate::change::stage::Stage;
use crate::harness::until;

fn backed_up_shop(stage: &Stage) {
    create_shop(stage);
    super::back_up(stage);
}

fn timelines(stage: &Stage) -> String {
    stage.root("db01", "find /mnt/shared/archive -mindepth 3 -maxdepth 3 | sed 's|.*/||' | cut -c 1-8 | sort -u")
}

pub(crate) fn table_and_database(stage: &mut Stage) {
    backed_up_shop(stage);
    let (begin, archived) = (stage.writer().good(), timelines(stage));
    super::table_and_database(stage, &[], || ());
    assert_eq!(timelines(stage), archived);
    stage.writer().since(begin).assert_uninterrupted();
}

/// The database `lab` has the writer, a subscription and a scheduled job. The copy is on a replica, so the dump goes to the leader.
pub(super) fn busy_database(stage: &mut Stage) {
    backed_up_shop(stage);
    let (begin, replica) = (stage.writer().good(), if stage.leader() == "db01" { "db02" } else { "db01" });
    let workers = "SELECT pg_sleep(5), (SELECT count(*) FROM pg_stat_activity WHERE backend_type ~ 'logical|cron')";
    let run = extract(
        stage,
        &[&["--latest", "--node", replica, "--database", "lab", "--into", "lab_again", "--show", workers, "--json"]],
    );
    assert_eq!(run.exits(0).records("query")[0]["output"], "|0\n");
    let check = "SELECT (SELECT count(*) FROM past.elsewhere), pg_relation_filepath('past.elsewhere') LIKE 'pg_tblspc/%',
        (SELECT count(*) FROM past.documents WHERE lo_get(body) = repeat(md5(n::text), 200)::bytea), to_regclass('cron.job') IS NULL,
        (SELECT count(*) FROM pg_subscription), (SELECT count(*) = max(id) FROM past.received), (SELECT count(*) > 0 FROM ledger)";
    assert_eq!(sql(stage, "lab_again", check), "5000|t|20|t|1|t|t");
    // A copy that had consumed the slot would have left a gap.
    assert_eq!(sql(stage, "lab", "SELECT count(*) = max(id) FROM past.received"), "t");
    sql(stage, "postgres", "DROP DATABASE lab_again");
    assert_nothing_left(stage);
    stage.writer().since(begin).assert_uninterrupted();
}

/// Nothing else commits meanwhile. PostgreSQL itself reports the commit before the one that a recovery stops at.
pub(crate) fn time_of_the_last_commit(stage: &mut Stage) {
    backed_up_shop(stage);
    stage.stop_watching();
    let before = sql(
        stage,
        "postgres",
        "SELECT to_char(clock_timestamp() AT TIME ZONE 'UTC', 'YYYY-MM-DD HH24:MI:SS.US') FROM pg_sleep(2)",
    );
    super::add_orders(stage);
    let time = now(stage);
    super::add_orders(stage);
    let result = extracted(stage, &[&["--time", &time, "--database", SHOP, "--table", ORDERS]]);
    assert!(result["last_commit"].as_str().is_some_and(|last| *last > *before), "{before}: {result}");
    let run = stage.run(&["restore", "--time", &time, "--rehearse"]).exits(0);
    assert!((run.out + &run.err).contains(result["last_commit"].as_str().expect("a time")));
    stage.watch();
}

/// The WAL has none of the rows of a database that was copied file by file, or renamed.
pub(super) fn younger_than_the_backup(stage: &mut Stage) {
    backed_up_shop(stage);
    let shop = quoted(SHOP);
    sql(
        stage,
        "postgres",
        &format!("CREATE DATABASE copied TEMPLATE {shop} STRATEGY file_copy; ALTER DATABASE {shop} RENAME TO renamed"),
    );
    sql(stage, "postgres", "CREATE DATABASE fresh");
    sql(stage, "fresh", "CREATE TABLE orders AS SELECT generate_series(1, 7) id");
    let time = now(stage);
    sql(stage, "fresh", "TRUNCATE orders");
    for (database, table, rows) in [("copied", ORDERS, 500), ("renamed", ORDERS, 500), ("fresh", "orders", 7)] {
        let result = extracted(stage, &[&["--time", &time, "--database", database, "--table", table]]);
        assert_eq!(result["tables"][0]["rows"], rows, "{database}");
        sql(stage, "postgres", &format!("DROP DATABASE {database}"));
    }
}

pub(super) fn wrong_requests(stage: &mut Stage) {
    backed_up_shop(stage);
    let file = stage.work().join("wrong.dump");
    let (output, shop) = (["--output", file.to_str().expect("a path")], ["--latest", "--database", SHOP]);
    refused(
        stage,
        &[&["--latest", "--database", "shopp"], &output],
        "database shopp does not exist in the copy, which has these: app, lab",
    );
    refused(stage, &[&shop, &["--table", "a\"b.c; --"], &output], "table a\"b.c; -- does not exist");
    refused(stage, &[&shop, &["--table", "customers"], &output], "public.customers, \"sa.les\".customers");
    refused(stage, &[&shop, &["--show", "DELETE FROM \"sa.les\".odd"], &output], "read-only");
    refused(
        stage,
        &[&["--time", "2020-01-01 00:00:00Z", "--database", SHOP], &output],
        "there is no backup from before",
    );
    refused(stage, &[&shop, &["--into", "lab"]], "database lab already exists");
    refused(stage, &[&["--from", "db02", "--database", SHOP], &output], "does not name exactly one delayed replica");
    let names = std::fs::read_dir(stage.work()).expect("a directory").map(|entry| entry.expect("an entry").file_name());
    assert_eq!(
        names
            .filter(|name| name.to_string_lossy().contains("dump") || name.to_string_lossy().contains("extract"))
            .count(),
        0
    );
}

pub(super) fn interruptions(stage: &mut Stage) {
    backed_up_shop(stage);
    let (whole, time) = (content(stage, SHOP), now(stage));
    let command = ["extract", "--time", &time, "--database", SHOP, "--into", "again", "--show", "SELECT pg_sleep(5)"];
    let is_working = |line: &str| line.contains("\"progress\"");
    killed_when(stage, &command, is_working);
    assert!(
        stage
            .run(&["extract", "--latest", "--database", "lab", "--show", "SELECT"])
            .exits(5)
            .err
            .contains("is running on")
    );
    assert!(stage.run(&["status", "--json"]).out.contains("quorate extract --cancel"));
    assert!(stage.run(&command).exits(0).err.contains("attaching to the job"));
    content(stage, "again").assert_recovers(&whole);
    sql(stage, "postgres", "DROP DATABASE again");
    killed_when(stage, &command, is_working);
    assert!(stage.run(&["extract", "--cancel"]).exits(0).err.contains("was canceled"));
    assert_nothing_left(stage);
}

/// The copy's directory is a small file system of its own, which stands for the node's disk.
pub(super) fn full_disk(stage: &mut Stage) {
    backed_up_shop(stage);
    sql(
        stage,
        SHOP,
        "CREATE TABLE \"sa.les\".wide TABLESPACE fast AS SELECT n, repeat('x', 1000) FROM generate_series(1, 60000) n",
    );
    let (leader, time) = (stage.leader(), now(stage));
    let small = "mkdir /srv/small && mount -t tmpfs -o size=$0,uid=$(id -u postgres),mode=700 tmpfs /srv/small";
    for node in crate::change::stage::NODES {
        stage.root(node, &format!("sh -c '{small}' 200m"));
    }
    sql(stage, "postgres", "CREATE TABLESPACE small LOCATION '/srv/small'");
    sql(stage, SHOP, "ALTER TABLE \"sa.les\".wide SET TABLESPACE small");
    // Only the WAL has the table, so no check could know its size.
    refused(
        stage,
        &[&["--latest", "--database", SHOP, "--table", "wide"]],
        "had only the reserve of the running node left",
    );
    stage.run(&["backup", "now"]).exits(0);
    refused(stage, &[&["--latest", "--database", SHOP, "--table", "wide"]], "not enough free space in /srv/small");
    assert_eq!(stage.root(leader, "ls /srv/small | grep -vc PG_ || true"), "0");
    sql(stage, SHOP, "DROP TABLE \"sa.les\".wide");
    sql(stage, "postgres", "DROP TABLESPACE small");
    assert_eq!(
        extracted(stage, &[&["--time", &time, "--database", SHOP, "--table", "wide"]])["tables"][0]["rows"],
        60000
    );
    until("a healthy cluster", || problems(stage, "verify").is_empty().then_some(()));
}

pub(super) fn data_before_a_restore(stage: &mut Stage) {
    backed_up_shop(stage);
    let (_pause, leader, time) = (stage.safety().pause(), stage.leader(), now(stage));
    super::add_orders(stage);
    let whole = content(stage, SHOP);
    stage.run(&["restore", "--time", &time, "--yes"]).exits_with_any(&[0, 11]);
    refused(
        stage,
        &[&["--from", leader, "--time", &time, "--database", SHOP, "--into", "lost"]],
        "already has the changes after",
    );
    assert_eq!(extracted(stage, &[&["--from", leader, "--database", SHOP, "--into", "lost"]])["source"], "set_aside");
    content(stage, "lost").assert_recovers(&whole);
}
