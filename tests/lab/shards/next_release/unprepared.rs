//! The hosts are upgraded without `os prepare`, under an index on `lower()`.

use serde_json::json;

use super::{
    CROSSOVER, assert_moved, assert_restricted, assert_unrestricted, file_of, reboot, run, run_with_warnings, sql,
    upgrade_postgresql, upgrade_system, wait_for_warnings,
};
use crate::change::stage::{NODES, Stage};
use crate::change::table::APPLY;
use crate::safety::Mode;

pub(super) fn run_test(mut stage: Stage) {
    // Only Debian 13 has a lower case for the first character of the words.
    sql(&stage, "CREATE INDEX words_lower ON words (lower(word))");
    let leader = stage.leader();
    let replicas: Vec<&str> = NODES.into_iter().filter(|node| *node != leader).collect();
    let (first, second) = (replicas[0], replicas[1]);

    upgrade_system(&stage, &[first]);
    run(&stage, &["plan"]).exits(0);
    run_with_warnings(&stage, &["switchover", "--to", second, "--yes"]);
    run_with_warnings(&stage, APPLY);
    assert_restricted(&stage, first);
    assert_unrestricted(&stage, leader);
    wait_for_warnings(&stage, &["os.mixed"]);
    run(&stage, &["switchover", "--to", first, "--yes"]).exits(5);

    // The Patroni of the host that has rebooted no longer starts.
    upgrade_system(&stage, &[leader, second]);
    reboot(&mut stage, leader);
    run_with_warnings(&stage, APPLY);
    wait_for_warnings(&stage, &["postgresql.collation"]);

    // Debian 12's PgBouncer is too old for quorate.
    stage.set("pgbouncer", json!({"pool_size": 5}));
    run_with_warnings(&stage, APPLY);
    // The hosts that have not rebooted still run PostgreSQL with Debian 12's C library.
    assert_eq!(run(&stage, &[CROSSOVER, &["--json"]].concat()).exits(5).finding_ids(&["down"]), ["os.crossover"]);
    for node in [first, second] {
        run_with_warnings(&stage, &["restart", node, "--yes"]);
    }
    cross_over(&stage);
    assert_moved(&stage, &NODES);
    assert_eq!(stage.run(&["verify", "--json"]).exits(11).finding_ids(&["degraded", "down"]), ["version.unmaintained"]);
    upgrade_postgresql(stage, &NODES);
}

/// The leader already runs the new release, so it stays the leader. Pooled clients wait.
fn cross_over(stage: &Stage) {
    let (leader, plain, lower) = (stage.leader(), file_of(stage, "words_plain"), file_of(stage, "words_lower"));
    let pooled = stage.client(Mode::Write, 6432, 1);
    let mark = pooled.good();
    run_with_warnings(stage, CROSSOVER);
    pooled.since(mark).assert_uninterrupted();

    assert_eq!(stage.leader(), leader);
    assert_eq!(file_of(stage, "words_plain"), plain);
    assert_ne!(file_of(stage, "words_lower"), lower);
    assert_eq!(sql(stage, "SELECT active FROM cron.job"), "t");
    // A server that has not restarted since the upgrade still has Debian 12's C library, and `pg_amcheck` would agree with it.
    assert_eq!(stage.everywhere(r"SELECT lower(U&'\A7CB') = U&'\0264'"), ["t"; 3]);
}
