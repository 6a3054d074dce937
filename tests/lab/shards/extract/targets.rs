//! Relative times and transactions as the targets of extractions and restores.

use super::{assert_nothing_left, back_up, commit, extract, extracted, refused, sql};
use crate::change::kills::killed_when;
use crate::change::stage::Stage;
use crate::harness::until;

const RESTORED: &[i32] = &[0, 11];

fn forget(stage: &Stage) {
    stage.safety().accept_missing_rows(stage.lab());
    stage.run(&["restore", "--forget", "--yes"]).exits(0);
    stage.wait_until_healthy();
}

/// A row is added after each interruption. A command that evaluated the time again would include it.
pub(super) fn relative_time(stage: &mut Stage) {
    const QUERY: &str = "SELECT count(*) FROM marks, pg_sleep(4)";
    const TARGET: [&str; 6] = ["--time", "1 second ago", "--database", "app", "--show", QUERY];
    let add_row = || sql(stage, "app", "INSERT INTO marks DEFAULT VALUES; SELECT pg_sleep(2)");
    let interrupt = |command: &[&str]| {
        killed_when(stage, command, |line| line.contains(r#""type":"progress""#));
        add_row();
    };
    sql(stage, "app", "SET ROLE app; CREATE TABLE marks ()");
    add_row();
    interrupt(&[&["extract"], TARGET.as_slice()].concat());
    assert_eq!(extract(stage, &[&TARGET]).exits(0).out, "1\n");
    assert_nothing_left(stage);

    let (_pause, restore) = (stage.safety().pause(), [&["restore", "--yes"], TARGET.as_slice()].concat());
    interrupt(&restore);
    until("the cluster lock", || Some(stage.run(&restore)).filter(|run| run.code != 6)).exits_with_any(RESTORED);
    assert_eq!(sql(stage, "app", "SELECT count(*) FROM marks"), "2");
    forget(stage);
}

/// The restored cluster assigns the IDs of the discarded transactions again.
pub(super) fn restore_before(stage: &mut Stage) {
    const MANY: &str = "SET synchronous_commit = off; DO $$BEGIN FOR n IN 1..3000 LOOP PERFORM pg_current_xact_id(); COMMIT; END LOOP; END$$";
    let timeline = || sql(stage, "app", "SELECT ('x' || left(pg_walfile_name(pg_current_wal_lsn()), 8))::bit(32)::int");
    back_up(stage);
    let _pause = stage.safety().pause();
    sql(stage, "app", "CREATE TABLE stock AS SELECT generate_series(1, 100) id; INSERT INTO stock VALUES (101)");
    let (mistake, abandoned) = (commit(stage, "app", "DELETE FROM stock WHERE id > 5"), timeline());
    sql(stage, "app", MANY);
    let twice = commit(stage, "app", "DELETE FROM stock");
    stage.run(&["restore", "--before", &mistake, "--yes"]).exits_with_any(RESTORED);
    assert_eq!(sql(stage, "app", "SELECT count(*) FROM stock"), "101");
    forget(stage);

    sql(stage, "app", &format!("{MANY}; {MANY}"));
    assert_eq!(sql(stage, "app", &format!("SELECT pg_xact_status('{twice}')")), "committed");
    let options = ["--before", &twice, "--database", "app", "--table", "stock"];
    refused(stage, &[&options], "--timeline");
    assert!(stage.run(&["restore", "--before", &twice, "--yes"]).exits(5).err.contains("--timeline"));
    for (timeline, rows) in [(abandoned, 5), (timeline(), 101)] {
        assert_eq!(extracted(stage, &[&options, &["--timeline", &timeline]])["tables"][0]["rows"], rows);
    }
}
