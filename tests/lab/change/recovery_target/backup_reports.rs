//! Failed backups and corrupt pages stay visible until they are fixed, and block neither `apply` nor a switchover.

use serde_json::json;

use super::{of_type, records, set_up, sql};
use crate::change::stage::{NODES, Stage};
use crate::change::table::APPLY;
use crate::harness::until;

/// Returns the warning with this id in the output of `verify`.
#[track_caller]
fn warning(stage: &Stage, id: &str) -> String {
    let output = stage.run(&["verify"]).exits(11).out;
    let line = output.lines().find(|line| line.starts_with("WARN") && line.contains(id));
    line.unwrap_or_else(|| panic!("no {id} in:\n{output}")).to_owned()
}

/// Switches over although `verify` has a warning.
fn switch_over(stage: &Stage) {
    let former = stage.leader();
    let run = stage.run(&["switchover", "--yes"]);
    assert!(stage.leader() != former && matches!(run.code, 0 | 11), "{}", run.err);
}

/// A failure is reported during a retry and after a switchover, and the timer backs off.
pub(crate) fn failed_backups(stage: &mut Stage) {
    const BACKUPS: &str = "/mnt/shared/backup/lab";
    set_up(stage);
    let leader = stage.leader();
    stage.root(leader, &format!("chmod a-w {BACKUPS}"));
    stage.run(&["backup", "now", "--full"]).exits(9);
    stage.root(leader, &format!("chmod ug+w {BACKUPS}"));
    assert!(warning(stage, "backup.last").contains("failed"));

    // This retry is suspended, then killed before it can record its failure.
    let retry = "systemd-run -q --unit retry --collect --uid postgres /usr/local/sbin/quorate-backup full
        timeout 300 sh -c 'until pgrep -f \"[p]gbackrest.* --type=full .*backup\"; do sleep 0.02; done'
        systemctl kill -s STOP retry";
    stage.root(leader, retry);
    let during_the_retry = stage.run(&["verify"]).out;
    stage.root(leader, "systemctl kill -s KILL retry");
    assert!(during_the_retry.contains("a retry has been running for"), "{during_the_retry}");

    let failures = || sql(stage, "postgres", "SELECT said FROM quorate.backup WHERE kind = 'failures'");
    for _ in 0..2 {
        stage.run_services(leader, "quorate-backup");
        assert_eq!(failures(), "2", "the killed attempt is counted once, and the timer waits");
    }
    switch_over(stage);
    let line = warning(stage, "backup.last");
    assert!(line.contains("2 attempts have failed") && line.contains("was interrupted"), "{line}");
    let status = stage.run(&["status"]).exits(11).out.split_whitespace().collect::<Vec<_>>().join(" ");
    assert!(status.contains("2 attempts have failed"), "{status}");
    assert!(stage.run(&["backup", "list"]).exits(0).out.contains("attempts have failed"));

    let full_backups = || stage.run(&["backup", "list"]).out.matches(" full ").count();
    let before = full_backups();
    sql(stage, "postgres", "UPDATE quorate.backup SET at = at - interval '5 minutes'");
    stage.run_services(stage.leader(), "quorate-backup");
    assert_eq!(full_backups(), before + 1, "the timer retries the kind of backup that failed");
    stage.wait_until_healthy();
}

/// A corrupt page is reported until the remedy has replaced the damaged copy.
pub(crate) fn corrupt_pages(stage: &mut Stage) {
    set_up(stage);
    let damaged = stage.leader();
    sql(stage, "app", "CREATE TABLE cold WITH (autovacuum_enabled = off) AS SELECT generate_series(1, 500)");
    sql(stage, "app", "CHECKPOINT");
    let file = sql(stage, "app", "SELECT pg_relation_filepath('cold')");
    let data = sql(stage, "app", "SHOW data_directory");
    stage.root(damaged, &format!("printf damage | dd of={data}/{file} bs=1 seek=5000 conv=notrunc status=none"));

    // The incremental backup skips the unchanged file.
    for command in [&["backup", "now", "--full"][..], &["backup", "now"]] {
        let made = stage.run(command).exits(0);
        assert!(made.out.contains(&file), "{}", made.out);
        assert!(warning(stage, "backup.checksums").contains(&file));
    }
    let listed = records(&stage.run(&["backup", "list", "--json"]).exits(0));
    assert_eq!(of_type(&listed, "backup").last().expect("a backup")["corrupt_files"], json!([file]));
    assert_eq!(listed.last().expect("a record")["findings"][0]["id"], "backup.checksums");

    stage.set("postgresql.parameters.work_mem", json!("9MB"));
    let applied = stage.run(APPLY);
    assert!(matches!(applied.code, 0 | 11), "{}", applied.err);
    assert_eq!(sql(stage, "app", "SHOW work_mem"), "9MB");

    switch_over(stage);
    stage.run(&["backup", "now", "--full"]).exits(0);
    assert!(warning(stage, "backup.checksums").contains(damaged), "the former leader's copy is still damaged");
    stage.run(&["reinit", damaged, "--yes"]).exits(0);
    stage.wait_until_healthy();
    for node in NODES {
        let rows = || stage.sql_in("app", node, "SELECT count(*) FROM cold");
        assert_eq!(until("the table is readable", rows), "500");
    }
    sql(stage, "app", "DROP TABLE cold");
}
