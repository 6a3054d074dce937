//! What a dump contains, where it is written, and when it is kept.

use super::{assert_nothing_left, commit, extract, extracted, now, recoveries, sql, text};
use crate::change::stage::Stage;

const DATABASE: &[&str] = &["--database", "app"];

/// The parent has a primary key, so attaching the partition would create the partition's key a second time.
pub(super) fn one_partition(stage: &mut Stage) {
    sql(
        stage,
        "app",
        "CREATE TABLE sales (id int PRIMARY KEY) PARTITION BY RANGE (id); CREATE TABLE early PARTITION OF sales FOR VALUES FROM (1) TO (11);
        CREATE TABLE late PARTITION OF sales FOR VALUES FROM (11) TO (999); INSERT INTO sales SELECT generate_series(1, 500);
        CREATE VIEW first_sales AS TABLE early",
    );
    let id = commit(stage, "app", "DROP TABLE early CASCADE");
    let (partition, file) = (["--before", &id, "--table", "early"], stage.shared().join("early.dump"));
    let run = extract(stage, &[DATABASE, &partition, &["--output", file.to_str().expect("a path")]]).exits(0);
    assert!(run.err.contains("view public.first_sales") && run.err.contains("--dependents"), "{}", run.err);
    stage.root(stage.leader(), "cd / && runuser -u postgres -- pg_restore -1 -d app </mnt/shared/early.dump");
    std::fs::remove_file(file).expect("the dump exists");
    let check = "SELECT count(*), (SELECT bool_and(indisvalid) FROM pg_index) FROM sales";
    assert_eq!(sql(stage, "app", check), "500|t");

    extracted(stage, &[DATABASE, &partition, &["--into", "partition"]]);
    assert_eq!(sql(stage, "partition", check), "10|t");
    sql(stage, "postgres", "DROP DATABASE partition");
    let history = text(&stage.run(&["history"]).exits(0));
    assert!(history.contains("early.dump") && history.contains("--into partition"), "{history}");
}

pub(super) fn other_directory(stage: &mut Stage) {
    let leader = stage.leader();
    let query = "SELECT current_setting('data_directory')";
    let options = ["--latest", "--database", "postgres", "--directory", "/srv/spare", "--show", query];
    super::refused(stage, &[&options], "/srv/spare");
    stage.root(leader, "install -d -o postgres /srv/spare && touch /srv/spare/other");
    let run = extract(stage, &[&options]).exits(0);
    assert!(run.out.starts_with("/srv/spare/") && run.out.lines().count() == 1, "{}", run.out);
    assert_eq!(stage.root(leader, "ls -A /srv/spare"), "other");
    assert_nothing_left(stage);
}

pub(super) fn kept_dump(stage: &mut Stage) {
    sql(stage, "app", "CREATE ROLE leaver; CREATE TABLE granted AS SELECT 7 AS id; GRANT SELECT ON granted TO leaver");
    let (time, before) = (now(stage), recoveries(stage));
    sql(stage, "app", "DROP OWNED BY leaver; DROP ROLE leaver");
    let options = ["--time", &time, "--table", "granted", "--into", "again"];
    let failed = text(&extract(stage, &[DATABASE, &options]).exits(5));
    assert!(failed.contains("no longer has: leaver") && failed.contains("is kept in"), "{failed}");
    let other = text(&extract(stage, &[DATABASE, &["--latest", "--show", "SELECT"]]).exits(5));
    assert!(other.contains("is kept in") && other.contains("--cancel"), "{other}");
    sql(stage, "app", "CREATE ROLE leaver");
    extracted(stage, &[DATABASE, &options]);
    assert_eq!((sql(stage, "again", "TABLE granted").as_str(), recoveries(stage) - before), ("7", 1));
    sql(stage, "postgres", "DROP DATABASE again; DROP ROLE leaver");
}
