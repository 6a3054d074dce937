//! What `extract --find` lists, and what it does not.

use serde_json::Value;

use super::{assert_nothing_left, back_up, commit, extract, extracted, now, recoveries, refused, sql};
use crate::change::stage::Stage;

const DATABASE: &[&str] = &["--database", "app"];

/// Returns the listed transactions as `ID ACTION INSERTED UPDATED DELETED`.
#[track_caller]
fn find(stage: &Stage, since: &str, options: &[&str]) -> Vec<String> {
    let before = recoveries(stage);
    let run = extract(stage, &[&["--find", "--since", since, "--json"], DATABASE, options]).exits(0);
    assert_eq!(recoveries(stage) - before, usize::from(run.records("searched")[0]["used_copy"] == true));
    assert_nothing_left(stage);
    let line = |record: &Value| {
        let fields = ["xid", "action", "inserted", "updated", "deleted"];
        fields.map(|field| record[field].to_string().replace('"', "")).join(" ")
    };
    run.records("transaction").iter().map(line).collect()
}

#[track_caller]
fn rows_before(stage: &Stage, id: &str, table: &str) -> Value {
    extracted(stage, &[&["--before", id, "--table", table], DATABASE])["tables"][0]["rows"].clone()
}

pub(super) fn kinds_of_changes(stage: &mut Stage) {
    sql(
        stage,
        "app",
        "CREATE TABLE old (id int PRIMARY KEY, n int); INSERT INTO old SELECT generate_series(1, 1000);
        CREATE TABLE parted (id int) PARTITION BY RANGE (id); CREATE TABLE low PARTITION OF parted FOR VALUES FROM (0) TO (100);
        CREATE TABLE high PARTITION OF parted DEFAULT; INSERT INTO parted SELECT generate_series(1, 300)",
    );
    back_up(stage);
    let (since, commit) = (now(stage), |statements| commit(stage, "app", statements));
    let copied = commit("COPY old (id) FROM PROGRAM 'seq 1001 1700'");
    let nested = commit(
        "SAVEPOINT kept; UPDATE old SET n = 1 WHERE id <= 200; RELEASE kept; SAVEPOINT undone; DELETE FROM old; ROLLBACK TO undone;
        DO $$BEGIN FOR deleted IN 1..100 LOOP BEGIN DELETE FROM old WHERE id = deleted; EXCEPTION WHEN others THEN END; END LOOP; END$$",
    );
    let undone = sql(
        stage,
        "app",
        "BEGIN; SELECT pg_current_xact_id(); DELETE FROM old; TRUNCATE old; DROP TABLE old; ROLLBACK",
    );
    let spread = commit("DELETE FROM parted WHERE id BETWEEN 90 AND 119");
    let mut changes = vec![format!("{copied} changed 700 0 0"), format!("{nested} changed 0 200 100")];
    let before = recoveries(stage);
    assert_eq!(find(stage, &since, &["--table", "old"]), changes);
    assert_eq!(find(stage, &since, &["--table", "parted"]), [format!("{spread} changed 0 0 30")]);
    assert_eq!(recoveries(stage), before, "the cluster's catalog has the names of these files");

    sql(
        stage,
        "app",
        "VACUUM FULL old; CLUSTER old USING old_pkey; REINDEX TABLE old; ALTER TABLE old ALTER n TYPE bigint",
    );
    changes.push(format!("{} changed 0 0 600", commit("DELETE FROM old WHERE id > 1100")));
    assert_eq!(find(stage, &since, &["--table", "old"]), changes);

    commit("CREATE TABLE young (id int)");
    let filled = commit("INSERT INTO young SELECT generate_series(1, 40)");
    let [emptied, partition, dropped] = ["TRUNCATE young", "DROP TABLE low", "DROP TABLE young"].map(commit);
    let [emptied_line, partition_line, dropped_line] =
        [(&emptied, "truncated"), (&partition, "dropped"), (&dropped, "dropped")]
            .map(|(id, action)| format!("{id} {action} 0 0 0"));
    assert_eq!(find(stage, &since, &[]), [emptied_line.as_str(), &partition_line, &dropped_line]);
    assert_eq!(
        find(stage, &since, &["--table", "young"]),
        [format!("{filled} changed 40 0 0"), emptied_line, dropped_line]
    );
    assert_eq!(find(stage, &since, &["--table", "parted"]), [format!("{spread} changed 0 0 30"), partition_line]);

    assert_eq!(rows_before(stage, &nested, "old"), 1700);
    assert_eq!(rows_before(stage, &emptied, "young"), 40);
    refused(stage, &[&["--before", &undone, "--table", "old"], DATABASE], "rolled back");
    refused(stage, &[&["--before", "2000000000", "--table", "old"], DATABASE], "2000000000");
    sql(stage, "app", "DROP TABLE old, parted");
}

pub(super) fn across_a_switchover(stage: &mut Stage) {
    sql(stage, "app", "CREATE TABLE moved AS SELECT generate_series(1, 100) id");
    let since = now(stage);
    let first = commit(stage, "app", "DELETE FROM moved WHERE id <= 10");
    stage.switch_over_to(if stage.leader() == "db01" { "db02" } else { "db01" });
    let second = commit(stage, "app", "DELETE FROM moved WHERE id <= 30");
    let expected = [format!("{first} changed 0 0 10"), format!("{second} changed 0 0 20")];
    assert_eq!(find(stage, &since, &["--table", "moved"]), expected);
    assert_eq!(rows_before(stage, &first, "moved"), 100);
    assert_eq!(rows_before(stage, &second, "moved"), 90);
}
