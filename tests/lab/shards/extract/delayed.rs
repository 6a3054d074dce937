//! Extractions from a delayed replica, and its hold.

use serde_json::json;

use super::{DELAYED, ORDERS, SHOP, commit, extracted, now, problems, refused, sql, wait_for_delay};
use crate::change::stage::Stage;
use crate::change::table::APPLY;
use crate::harness::until;

const FROM: &[&str] = &["--from", DELAYED];
const HELD: &str = "2147483s";

fn replayed(stage: &Stage) -> String {
    until("the replica", || stage.sql(DELAYED, "SELECT pg_last_wal_replay_lsn()"))
}

fn release(stage: &Stage, delay: &str) {
    stage.run(&["extract", "--release", DELAYED]).exits(0);
    wait_for_delay(stage, delay);
}

/// After the restart, the replica no longer streams, so the later extractions take WAL from the leader.
pub(super) fn table_and_database(stage: &mut Stage) {
    let begin = stage.writer().good();
    super::table_and_database(stage, FROM, || {
        let (position, status) = (replayed(stage), problems(stage, "status"));
        assert!(
            status.contains("patroni.hold") && status.contains("of WAL") && status.lines().count() == 1,
            "{status}"
        );
        stage.run(&["plan", "--exit-code"]).exits_with_any(&[0, 11]);
        stage.root(DELAYED, "systemctl restart patroni");
        wait_for_delay(stage, HELD);
        until("the same position", || (replayed(stage) == position).then_some(()));
    });
    let position = replayed(stage);
    stage.set("nodes.2.parameters", json!({"work_mem": "9MB"}));
    stage.set("nodes.2.delay", json!("2s"));
    stage.run(APPLY).exits_with_any(&[0, 11]);
    assert_eq!(stage.sql(DELAYED, "SHOW work_mem").as_deref(), Some("9MB"));
    assert!(stage.run(&["reinit", DELAYED, "--yes"]).exits(5).err.contains("extract --release"));
    stage.set("nodes.2.delay", json!(null));
    assert!(stage.run(APPLY).exits(5).err.contains("extract --release"));
    stage.set("nodes.2.delay", json!("1h"));
    stage.run(APPLY).exits_with_any(&[0, 11]);
    assert_eq!(replayed(stage), position);
    release(stage, "1h");
    stage.wait_until_healthy();
    stage.run(&["plan", "--exit-code"]).exits(0);
    stage.writer().since(begin).assert_uninterrupted();
}

pub(super) fn dependents(stage: &mut Stage) {
    sql(stage, SHOP, "CREATE TABLE base AS SELECT 1 AS id; CREATE VIEW above AS TABLE base");
    let (id, file) = (commit(stage, SHOP, "DROP TABLE base CASCADE"), stage.work().join("base.dump"));
    let table = ["--before", &id, "--database", SHOP, "--table", "base"];
    let result = extracted(stage, &[FROM, &table, &["--dependents", "--output", file.to_str().expect("a path")]]);
    assert_eq!(result["tables"][0]["rows"], 1);
    assert_eq!(result["missing"], json!([{"kind": "view", "name": "public.above"}]));
    release(stage, "1h");
}

fn set_delay(stage: &mut Stage, delay: &str) {
    stage.set("nodes.2.delay", json!(delay));
    stage.run(APPLY).exits(0);
}

pub(super) fn already_replayed(stage: &mut Stage) {
    set_delay(stage, "2s");
    let time = now(stage);
    sql(stage, SHOP, &format!("DELETE FROM {ORDERS}"));
    let is_later = format!("SELECT pg_last_xact_replay_timestamp() > '{}'", now(stage));
    until("the replay of the mistake", || (stage.sql(DELAYED, &is_later)? == "t").then_some(()));
    refused(
        stage,
        &[FROM, &["--time", &time, "--database", SHOP, "--table", ORDERS]],
        "has already replayed the WAL after",
    );
    assert_eq!(extracted(stage, &[FROM, &["--database", SHOP, "--table", ORDERS]])["tables"][0]["rows"], 0);
    release(stage, "2s");
    set_delay(stage, "1h");
}

/// The delayed replica receives WAL that the new leader never gets.
pub(super) fn failover(stage: &mut Stage) {
    let (leader, _pause) = (stage.leader(), stage.safety().pause());
    let standby = if leader == "db01" { "db02" } else { "db01" };
    let sender = |node: &str| {
        format!("SELECT pid FROM pg_stat_replication WHERE application_name = '{node}' AND state = 'streaming'")
    };
    let streaming = |node| until("a WAL sender", || stage.sql(leader, &sender(node)).filter(|pid| !pid.is_empty()));
    streaming(DELAYED);
    stage.root(leader, &format!("kill -STOP {}", streaming(standby)));
    let position =
        sql(stage, SHOP, "SET synchronous_commit = local; CREATE TABLE abandoned (); SELECT pg_current_wal_lsn()");
    let has_received = format!("SELECT pg_last_wal_receive_lsn() >= '{position}'");
    until("the abandoned WAL", || (stage.sql(DELAYED, &has_received)? == "t").then_some(()));
    stage.switch_off(leader);
    until("the failover", || (stage.sql(standby, "SELECT pg_is_in_recovery()")? == "f").then_some(()));
    until("the warning", || problems(stage, "verify").contains("patroni.fork").then_some(()));
    stage.boot_host(leader);
    // The copy follows the cluster's history, not the replica's.
    sql(stage, SHOP, "CREATE TABLE later AS SELECT 1 AS id");
    let options = [
        "--time",
        &now(stage),
        "--database",
        SHOP,
        "--table",
        "later",
        "--show",
        "SELECT 1 / (to_regclass('abandoned') IS NULL)::int",
    ];
    assert_eq!(extracted(stage, &[FROM, &options])["tables"][0]["rows"], 1);
    release(stage, "1h");
    stage.run(&["reinit", DELAYED, "--yes"]).exits(0);
}

/// The mistake is due a few seconds after the hold, which is within one cycle of Patroni by default.
pub(super) fn last_moment(stage: &mut Stage) {
    set_delay(stage, "12s");
    sql(stage, SHOP, "CREATE TABLE doomed AS SELECT 1 AS id; SELECT pg_sleep(1)");
    let time = now(stage);
    sql(stage, SHOP, "DROP TABLE doomed; SELECT pg_sleep(4)");
    for _ in 0..2 {
        assert_eq!(
            extracted(stage, &[FROM, &["--time", &time, "--database", SHOP, "--table", "doomed"]])["tables"][0]["rows"],
            1
        );
        sql(stage, SHOP, "SELECT pg_sleep(8)");
    }
    release(stage, "12s");
}
