//! `status` says "serving" only if an ordinary client can log in and commit, and a failed test gets the hint for its error.

#![allow(clippy::unwrap_used, reason = "a fixture that does not fit has failed")]

use quorate::cluster::NodeName;
use quorate::health::Level::{Degraded, Down};
use quorate::health::{
    Commits, Configuration, Database, FileError, FileErrorEffect, Level, LossEffect, QueryResult, Resources, Status,
    WRAPAROUND_LIMIT,
};
use quorate::report::{nagios, prometheus};
use serde_json::{Value, json};

use super::findings::{ASYNC, LEADER, Lab, SYNC};

const FULL: &str = "FATAL: remaining connection slots are reserved (SQLSTATE 53300)";

/// Returns the row `commits` of a healthy leader, with some fields changed.
pub(crate) fn commits_row(changes: &Value) -> String {
    let mut commits = json!({
        "read_only": false, "read_only_databases": [], "synchronous_commit": "on", "standby_names": "db02",
        "standby_names_are_pinned": false, "standbys": standby(true, true), "waiting": 0,
    });
    commits.as_object_mut().unwrap().extend(changes.as_object().unwrap().clone());
    json!(["commits", commits]).to_string() + "\n"
}

fn standby(flushes: bool, replays: bool) -> Value {
    json!([{"name": SYNC, "flushes": flushes, "replays": replays}])
}

/// Returns the answers to the queries of `status`, in which only db03 has logged in.
fn with_commits(changes: &Value) -> Lab {
    let lab = Lab::healthy().set_on_all("/postgresql", &Value::Null).set_on_all("/sql", &Value::Null);
    let lab = lab.set_on_all("/disks", &json!({"ok": [[59, 100]]}));
    let lab = lab.set(LEADER, "/client", Value::Null).set(SYNC, "/client", Value::Null);
    lab.set(LEADER, "/backups", json!({"ok": commits_row(changes)}))
}

/// Returns the answers of a healthy cluster in which the logins of some nodes through one port have failed.
fn with_logins(port: &str, attempt: &Value, nodes: &[&str]) -> Lab {
    let served = Lab::healthy().raw[ASYNC]["client"].clone();
    nodes.iter().fold(with_commits(&json!({})), |lab, node| {
        lab.set(node, "/client", served.clone()).set(node, &format!("/client/ok/{port}"), attempt.clone())
    })
}

fn status(lab: &Lab) -> Status {
    quorate::verify::status(&lab.cluster, &lab.probes())
}

/// Returns the status of a healthy cluster after a change to one server's answer.
fn status_with(node: &str, change: impl FnOnce(&mut Database)) -> Status {
    let lab = with_commits(&json!({}));
    let mut probes = lab.probes();
    let probe = probes.get_mut(&NodeName::new(node).unwrap()).unwrap().as_mut().unwrap();
    let mut database = probe.database().cloned().unwrap_or(Database { in_recovery: true, ..Database::default() });
    change(&mut database);
    probe.backups = Some(QueryResult::Ok(database));
    quorate::verify::status(&lab.cluster, &probes)
}

/// Checks that the level, the JSON, the Nagios line and the metrics agree.
#[track_caller]
fn assert_status(status: &Status, level: Level, takes_writes: Option<bool>, words: &[&str]) {
    let (line, code) = nagios(status);
    assert_eq!((status.level, code, status.takes_writes()), (level, level as u8, takes_writes), "{line}");
    assert_eq!(serde_json::to_value(status).unwrap()["writes"]["served"], json!(takes_writes));
    assert_eq!(line.contains("is serving writes"), takes_writes == Some(true), "{line}");
    let metrics = prometheus(status, 0);
    let sample = metrics.lines().find(|line| line.starts_with("quorate_takes_writes"));
    assert_eq!(sample.map(|sample| sample.ends_with(" 1")), takes_writes);
    let text = format!("{line}{}", status.findings.first().map_or("", |finding| finding.remedy.english()));
    assert!(words.iter().all(|words| text.contains(words)), "{words:?} is not in {text}");
}

#[test]
fn a_refused_login_is_an_outage() {
    assert_status(&status(&with_commits(&json!({}))), Level::Ok, Some(true), &["serving writes and reads"]);
    let full = status(&with_logins("write", &json!({"refused": FULL}), &[ASYNC]));
    assert_status(&full, Down, Some(false), &["NEW CONNECTIONS", FULL, "no free connection"]);
    assert_eq!(full.lets_in, Some(false));
    let reads = status(&with_logins("read", &json!({"refused": FULL}), &[ASYNC]));
    assert_status(&reads, Degraded, Some(true), &["no node serves the read port", ":5001"]);
    let replica = json!({"served": {"in_recovery": true, "address": "192.168.13.46", "version": "17"}});
    assert_status(
        &status(&with_logins("write", &replica, &[ASYNC])),
        Down,
        Some(false),
        &["db02, which is not the leader"],
    );
}

#[test]
fn one_node_that_cannot_connect_is_no_outage() {
    let timeout = json!({"unreachable": "no response within 2 s"});
    assert_status(&status(&with_logins("write", &timeout, &[SYNC])), Level::Ok, Some(true), &[]);
    assert_status(&status(&with_logins("write", &timeout, &[ASYNC])), Degraded, None, &["status unknown", "from db03"]);
    let both = with_logins("write", &timeout, &[SYNC, ASYNC]);
    assert_status(&status(&both), Down, Some(false), &["from db02, db03", "haproxy"]);
    // The holder of the VIP reaches it without the network.
    let holder = both.set(LEADER, "/client", Lab::healthy().raw[LEADER]["client"].clone());
    assert_status(&status(&holder), Down, Some(false), &["Check its firewall"]);
}

#[test]
fn a_test_that_could_not_run_is_unknown() {
    let rejected = json!({"untested": "FATAL: pg_hba.conf rejects connection (SQLSTATE 28000)"});
    let words = ["status unknown", "as rewind_user", "quorate apply"];
    assert_status(&status(&with_logins("write", &rejected, &[SYNC, ASYNC])), Degraded, None, &words);
    assert_status(&status(&with_logins("read", &rejected, &[ASYNC])), Degraded, Some(true), &["could not be tested"]);
    for result in [Value::Null, json!({"error": "No such file or directory"})] {
        assert_status(&status(&with_commits(&json!({})).set(ASYNC, "/client", result)), Degraded, None, &[]);
    }
    assert_status(&status_with(LEADER, |database| database.commits = None), Degraded, None, &["did not report"]);
}

#[test]
fn the_leader_knows_whether_a_commit_would_succeed() {
    let stalled = "does not confirm them";
    for (changes, level, takes_writes, words) in [
        (json!({"read_only": true}), Down, false, "default_transaction_read_only is on"),
        (json!({"standbys": []}), Down, false, "there is no synchronous standby"),
        (json!({"standbys": [], "standby_names_are_pinned": true}), Down, false, "ALTER SYSTEM RESET"),
        (json!({"standby_names": "ANY 2 (db02,db03)"}), Down, false, "required: 2, streaming: 1"),
        (json!({"waiting": 3, "standbys": standby(false, false)}), Down, false, stalled),
        (
            json!({"waiting": 1, "standbys": standby(true, false), "synchronous_commit": "remote_apply"}),
            Down,
            false,
            stalled,
        ),
        (json!({"waiting": 1, "standbys": standby(true, false)}), Degraded, true, "makes no progress: db02"),
        // A slow standby, a replay that no commit waits for, and commits that need no standby.
        (json!({"waiting": 50}), Level::Ok, true, ""),
        (json!({"standbys": standby(true, false)}), Level::Ok, true, ""),
        (json!({"standbys": [], "standby_names": ""}), Level::Ok, true, ""),
        (json!({"standbys": [], "synchronous_commit": "local"}), Level::Ok, true, ""),
        (json!({"read_only_databases": ["not_in_the_inventory"]}), Level::Ok, true, ""),
    ] {
        assert_status(&status(&with_commits(&changes)), level, Some(takes_writes), &[words]);
    }
}

#[test]
fn the_number_of_required_standbys_is_parsed() {
    for (names, needed) in
        [("", 0), ("*", 1), ("a, b", 1), ("2 (a,b)", 2), ("FIRST 3(a,b,c)", 3), ("any 2 (*)", 2), ("\"a 2 (b)\"", 1)]
    {
        assert_eq!(
            Commits { standby_names: names.to_owned(), ..Commits::default() }.standbys_needed(),
            needed,
            "{names}"
        );
    }
}

#[test]
fn the_stop_limits_are_no_writes() {
    let at_age = |transactions: u64, multixacts: u64| {
        let mut resources = Resources { server_version: 170_000, ..Resources::default() };
        (resources.transaction_ids.used, resources.multixact_ids.used) = (transactions, multixacts);
        status_with(LEADER, |database| database.resources = Some(resources)).takes_writes()
    };
    let limit = WRAPAROUND_LIMIT - 3_000_000;
    assert_eq!(
        [at_age(limit - 1, limit - 1), at_age(limit, 0), at_age(0, limit)],
        [Some(true), Some(false), Some(false)]
    );
}

#[test]
fn a_broken_configuration_makes_a_reboot_unsafe() {
    let broken = |node, effect| {
        let errors = vec![FileError { effect, ..FileError::default() }];
        status_with(node, |database| {
            database.configuration = Some(Configuration { errors, ..Configuration::default() });
        })
    };
    let may_reboot = |status: &Status| status.nodes.iter().map(|node| node.may_reboot).collect::<Vec<_>>();
    assert_eq!(may_reboot(&broken(SYNC, FileErrorEffect::BlocksStart)), [false, false, true]);
    let leader = broken(LEADER, FileErrorEffect::BlocksReload);
    assert_eq!(may_reboot(&leader), [false; 3]);
    assert_eq!((leader.nodes[1].if_lost.clone(), leader.can_lose), (Some(vec![LossEffect::WritesStop]), Some(0)));
}

#[test]
fn verify_reports_commits_that_wait_unless_its_own_commit_succeeded() {
    let lab = Lab::healthy();
    let rows =
        lab.raw[LEADER]["postgresql"]["ok"].as_str().unwrap().to_owned() + &commits_row(&json!({"standbys": []}));
    let lab = lab.set(LEADER, "/postgresql/ok", json!(rows));
    let level =
        |lab: &Lab| lab.judged().iter().find(|finding| finding.id == "postgresql.commits").map(|finding| finding.level);
    assert_eq!(level(&lab), None);
    assert_eq!(level(&lab.set(LEADER, "/sql", json!({"error": "no response within 9 s"}))), Some(Down));
}

#[test]
fn the_hint_of_a_failed_test_follows_from_the_error() {
    for (error, words) in [
        (FULL, "postgresql.connections"),
        ("ERROR: translated text (SQLSTATE 54000)", "postgresql.wraparound"),
        ("the login succeeded, but the commit did not finish (SQLSTATE 08007)", "SyncRep"),
        ("FATAL: out of memory (SQLSTATE 53200)", "not from HAProxy"),
        ("Connection refused", "journalctl -u haproxy"),
    ] {
        for (id, pointer, value) in
            [("sql.write", "/sql", json!({"error": error})), ("sql.read", "/sql/ok/read_error", json!(error))]
        {
            let findings = Lab::healthy().set(LEADER, pointer, value).judged();
            let finding = findings.iter().find(|finding| finding.id == id).unwrap();
            assert!(finding.remedy.english().contains(words), "{finding:?}");
        }
    }
}

#[test]
fn a_synchronous_client_that_is_no_replica_is_named() {
    let with_standby = |name: &str, role: &str| {
        let standbys = json!([{"name": name, "role": role, "flushes": true, "replays": true}]);
        status(&with_commits(&json!({"standby_names": "*", "standbys": standbys})))
    };
    assert_status(&with_standby(SYNC, "replicator"), Level::Ok, Some(true), &[]);
    assert_status(
        &with_standby("orders", "cdc"),
        Degraded,
        Some(true),
        &["client orders (role cdc)", "stop the client"],
    );
    assert_status(&with_standby(SYNC, "barman"), Degraded, Some(true), &["client db02 (role barman)"]);
    let standbys = json!([{"name": SYNC, "role": "replicator", "flushes": true, "replays": true}]);
    let mut lab = with_commits(&json!({"standby_names": "*", "standbys": standbys}));
    lab.cluster.nodes[1].tags.nosync = true;
    assert!(lab.judged().iter().any(|finding| finding.id == "postgresql.sync_client"));
}
