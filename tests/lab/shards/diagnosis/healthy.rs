//! A busy cluster and its past cause no warning.

use crate::change::backups::with_backups;
use crate::change::scenario::parts;
use crate::change::stage::{NODES, Stage};
use crate::change::workload::{self, Background};
use crate::harness::{Run, until};

#[test]
fn stays_green() {
    Stage::copy("stays-green").play(parts![under_load, after_a_failover]);
}

/// Starts pgbench, and a client whose statements and logins fail.
fn load(stage: &mut Stage) -> [Background; 2] {
    with_backups(stage);
    stage.run(&["backup", "now"]).exits(0);
    Run::of(&mut workload::client(stage, "pgbench -i -q -s 1")).exits(0);
    let errors = "psql -X -c 'SELECT 1/0' -c 'TABLE absent' -c 'INSERT INTO pgbench_branches VALUES (1)' -c COMMIT \
                  -c 'SET statement_timeout = 20' -c 'SELECT pg_sleep(1)'; PGPASSWORD=wrong psql -X; psql -X absent";
    ["pgbench -n -c 4 -R 40 -T 3600", errors]
        .map(|script| workload::background(stage, &format!("while :; do {script}; sleep 1; done")))
}

#[track_caller]
fn assert_green(stage: &Stage) {
    stage.wait_until_healthy();
    for _ in 0..3 {
        stage.run(&["verify"]).exits(0);
        assert!(stage.run(&["status", "--timeout", "20"]).exits(0).out.contains("is serving writes and reads"));
    }
}

fn under_load(stage: &mut Stage) {
    let _load = load(stage);
    let has_errors = "journalctl -u patroni | grep -c 'password authentication failed' || true";
    until("repeated errors", || (stage.root(stage.leader(), has_errors).parse::<u32>().ok()? > 5).then_some(()));
    assert_green(stage);
}

fn after_a_failover(stage: &mut Stage) {
    let _load = load(stage);
    let former = stage.leader();
    stage.line(former, false);
    let is_leader = |node: &&str| stage.sql(node, "SELECT pg_is_in_recovery()").as_deref() == Some("f");
    until("a new leader", || NODES.into_iter().filter(|node| *node != former).find(is_leader));
    stage.line(former, true);
    assert_green(stage);
}
