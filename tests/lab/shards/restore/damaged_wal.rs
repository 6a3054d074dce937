//! A recovery that ends at a damaged WAL file has failed. `node/tests/long_damaged_wal.py` has the other kinds of damage.

use crate::change::backups::ensure_backups;
use crate::change::stage::Stage;

const COUNT: &str = "SELECT count(*) FROM batches";
const SHOW: &[&str] = &["--database", "lab", "--show", COUNT];
const ACCEPT: &[&str] = &["--ignore", "recovery.incomplete", "--json"];

#[track_caller]
fn sql(stage: &Stage, statement: &str) -> String {
    stage.sql_in("lab", stage.leader(), statement).unwrap_or_else(|| panic!("failed: {statement}"))
}

/// Returns the finding `backup.rehearsal` as JSON, if it is a warning.
fn rehearsal_warning(stage: &Stage) -> Option<String> {
    let verify = stage.run(&["verify", "--json"]);
    verify.finding_ids(&["degraded"]).contains(&"backup.rehearsal".to_owned()).then_some(verify.out)
}

/// The second of three batches of rows is in a segment whose file is cut in half.
pub(super) fn truncated_segment(stage: &mut Stage) {
    let _pause = stage.safety().pause();
    ensure_backups(stage);
    sql(stage, "SET ROLE lab; CREATE TABLE batches (n int)");
    let [(early, _), _, (_, damaged), _] = [0, 2000, 2000, 2000].map(|rows| {
        sql(stage, &format!("INSERT INTO batches SELECT generate_series(1, {rows})"));
        let time = stage.root(stage.leader(), "date -u +%FT%T.%6NZ");
        (time, sql(stage, "SELECT pg_walfile_name(pg_switch_wal())"))
    });
    stage.run(&["backup", "check"]).exits(0);
    let file = format!("/mnt/shared/archive/lab/*/*/{damaged}-*");
    stage.root(stage.leader(), &format!("truncate -s $(($(stat -c %s {file}) / 2)) {file}"));

    let refused = |words: &[&str]| {
        let run = stage.run(&[words, SHOW].concat()).exits(5);
        let text = run.err.split_whitespace().collect::<Vec<_>>().join(" ");
        for part in [&format!("{damaged} is damaged"), "pgbackrest: [", "--ignore recovery.incomplete"] {
            assert!(text.contains(part) && !text.contains("missing"), "{text}");
        }
    };
    refused(&["restore", "--latest", "--rehearse"]);
    stage.run(&["restore", "--time", &early, "--rehearse"]).exits(0);
    assert!(rehearsal_warning(stage).is_some_and(|warning| warning.contains("Run `quorate backup now")));

    refused(&["extract", "--latest"]);
    let extracted = stage.run(&[&["extract", "--latest"], SHOW, ACCEPT].concat()).exits(0);
    assert_eq!(extracted.records("query")[0]["output"], "2000\n");
    assert_eq!(extracted.records("extracted")[0]["loss"]["first_segment"], damaged);

    refused(&["restore", "--latest", "--yes"]);
    assert_eq!(sql(stage, COUNT), "6000");
    let restored = stage.run(&[&["restore", "--latest", "--yes"], ACCEPT].concat()).exits(0);
    assert_eq!(restored.records("restored")[0]["loss"]["first_segment"], damaged);
    assert!(restored.err.contains("recovery ends before its target"), "{}", restored.err);
    assert_eq!(sql(stage, COUNT), "2000");

    stage.run(&["restore", "--forget", "--yes"]).exits(0);
    stage.run(&["backup", "now"]).exits(0);
    stage.run(&["restore", "--latest", "--rehearse"]).exits(0);
    assert_eq!(rehearsal_warning(stage), None);
    stage.wait_until_healthy();
}
