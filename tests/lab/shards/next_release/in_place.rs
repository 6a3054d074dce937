//! With the default locale, each host is prepared, upgraded and rebooted in turn.

use serde_json::json;

use super::{
    assert_moved, assert_unrestricted, assert_valid_indexes, file_of, move_host, prepare, run, run_with_warnings, sql,
    wait_for_warnings,
};
use crate::change::stage::{NODES, Stage};
use crate::harness::until;
use crate::safety::{Client, Mode, Target};
use crate::shards::upgrade::{FINISH, UPGRADE, change_version};

/// Debian 12's PostgreSQL 15 keeps its ICU on Debian 13, so the order of these names changes only with PostgreSQL 17.
const ICU_WORDS: &str = r#"CREATE TABLE names (name text COLLATE "de-x-icu" PRIMARY KEY);
    INSERT INTO names SELECT (ARRAY['a''', U&'a\2019'])[n % 2 + 1] || md5(n::text) FROM generate_series(1, 2000) n"#;
const ICU_ORDER: &str = r#"SELECT U&'a\2019b' < 'a''c' COLLATE "de-x-icu""#;
const MISSED_NAMES: &str = "SET enable_seqscan = off;
    SELECT count(*) FROM names one WHERE (SELECT count(*) FROM names WHERE name = one.name) <> 1";

pub(super) fn run_test(mut stage: Stage) {
    let leader = stage.leader_with_vip();
    let replicas: Vec<&str> = NODES.into_iter().filter(|node| *node != leader).collect();
    sql(&stage, ICU_WORDS);
    let (writer, index) = (stage.writer(), file_of(&stage, "words_plain"));
    let mark = writer.good();

    run(&stage, &["os", "prepare", leader, "--yes"]).exits(5);
    prepare_and_cancel(&stage, replicas[0]);
    for node in &replicas {
        move_host(&mut stage, node);
        assert_unrestricted(&stage, node);
        wait_for_warnings(&stage, &["os.mixed"]);
        let status = run_with_warnings(&stage, &["status", "--json"]);
        assert!(status.out.contains(r#""releases""#), "{}", status.out);
    }
    writer.since(mark).assert_uninterrupted();

    let mark = writer.good();
    run_with_warnings(&stage, &["switchover", "--to", replicas[0], "--yes"]);
    move_host(&mut stage, leader);
    // The switchover, and the move of the VIP, which ends the sessions through the former leader's HAProxy.
    writer.since(mark).assert_interrupted_at_most(2);

    assert_moved(&stage, &NODES);
    assert_eq!(file_of(&stage, "words_plain"), index);
    upgrade_with_another_icu(stage);
}

fn upgrade_with_another_icu(mut stage: Stage) {
    let order = sql(&stage, ICU_ORDER);
    stage.set("postgresql.version", json!(17));
    let refused = run(&stage, &[UPGRADE, &["--ignore", "upgrade.backup", "--json"]].concat()).exits(5);
    assert_eq!(refused.finding_ids(&["down"]), ["upgrade.collation"]);
    assert!(refused.out.contains("index public.names_pkey in database lab"), "{}", refused.out);

    change_version(&stage, &[UPGRADE, &["--ignore", "upgrade.backup", "--ignore", "upgrade.collation"]].concat());
    assert_ne!(sql(&stage, ICU_ORDER), order);
    assert_eq!(sql(&stage, MISSED_NAMES), "0");
    assert_eq!(sql(&stage, "SELECT datconnlimit FROM pg_database WHERE datname = 'lab'"), "-1");
    run(&stage, FINISH).exits(0);
    assert_valid_indexes(&stage, &NODES, 17);
    wait_for_warnings(&stage, &[]);
    stage.down();
}

/// The preparation ends the sessions of clients, even those that have bypassed HAProxy.
fn prepare_and_cancel(stage: &Stage, node: &str) {
    let target = Target { hosts: vec![stage.address(node)], port: 5432 };
    let session = Client::start(stage.name(), Mode::Held, &target, 1);
    let mark = session.now();
    prepare(stage, node);
    until("the end of the session", || session.lines(mark).iter().any(|line| line.contains(" cut ")).then_some(()));
    run(stage, &["os", "prepare", node, "--cancel", "--yes"]).exits(0);
    assert_unrestricted(stage, node);
}
