//! A failure carries the decisive line of its log, and the hint follows from that line.

#![allow(clippy::unwrap_used, reason = "a fixture that does not fit has failed")]

use std::time::Duration;

use quorate::component::checks::logs::{Streaks, is_persistent};
use quorate::component::{ClearedBy, finding_kind};
use quorate::health::{Finding, Level, answers};
use quorate::message::Message;
use quorate::verify::fold;
use serde_json::{Value, json};

use super::findings::{ASYNC, LEADER, Lab, SYNC};

fn failure(service: &str, kind: &str, cause: &str, line: &str) -> Value {
    json!({"service": service, "kind": kind, "cause": cause, "line": line, "path": "/srv/ts", "at_ms": 0, "age_ms": 900})
}

fn with_failure(lab: Lab, node: &str, failure: &Value) -> Lab {
    lab.set(node, "/logs", json!({"ok": {"failures": [failure], "messages": []}}))
}

fn with_replica_down(failure: &Value) -> Lab {
    let lab = Lab::healthy().set(ASYNC, "/patroni/ok/body/state", json!("start failed"));
    with_failure(lab.set(ASYNC, "/postgresql", json!({"error": "connection refused"})), ASYNC, failure)
}

fn problems(lab: &Lab) -> Vec<Finding> {
    fold(&lab.cluster, lab.judged()).into_iter().filter(|finding| finding.level != Level::Ok).collect()
}

#[test]
fn a_replica_without_a_tablespace_directory_is_told_to_create_it_and_not_to_reinitialize() {
    let line = "FATAL: directory \"/srv/ts\" does not exist";
    let lab = with_replica_down(&failure("postgresql", "exited", "tablespace", line));
    let found = problems(&lab);
    assert_eq!(
        (found[0].id, found[0].text.english()),
        ("service.failure", &*format!("PostgreSQL is down on db03: {line}"))
    );
    assert!(found[0].remedy.english().contains("`install -d -o postgres -g postgres -m 700 /srv/ts`"), "{found:?}");
    assert!(found.iter().any(|one| one.id == "postgresql.sessions" && one.follows.is_some()), "{found:?}");
    // A refusal shows the symptoms without their cause.
    assert!(lab.judged().iter().all(|one| !one.remedy.english().contains("reinit")), "{found:?}");
}

#[test]
fn a_stopped_unit_has_its_line_and_the_hint_for_it() {
    for (kind, cause, text, hint) in [
        ("exited", "address_in_use", "(failed): the line", "`ss -ltnp` on db02"),
        ("exited", "permission", "(failed): the line", "`namei -l /srv/ts`"),
        ("exited", "no_space", "(failed): the line", "`df -h`"),
        ("exited", "unknown", "(failed): the line", "`journalctl -u keepalived"),
        ("stopped", "stopped", "(failed): it was stopped on request 0 s ago", "Run `quorate apply` to start"),
    ] {
        let lab = Lab::healthy().set(SYNC, "/units/ok/keepalived.service/active", json!("failed"));
        let lab = with_failure(lab, SYNC, &failure("keepalived", kind, cause, "the line"));
        lab.finds(&[("units", Level::Degraded, text)]);
        let remedy = problems(&lab).remove(0).remedy;
        assert!(remedy.english().contains(hint), "{remedy:?}");
        assert_eq!(remedy.english().contains("journalctl"), cause == "unknown", "{remedy:?}");
    }
}

#[test]
fn a_unit_that_is_active_between_two_crashes_is_reported() {
    with_failure(Lab::healthy(), SYNC, &failure("keepalived", "exited", "configuration", "the line")).finds(&[(
        "service.failure",
        Level::Degraded,
        "keepalived has failed on db02: the line",
    )]);
}

#[test]
fn a_replica_is_not_blamed_while_there_is_no_leader() {
    let lab = with_replica_down(&failure("postgresql", "not_streaming", "unreachable", "FATAL: could not connect"));
    assert_eq!(problems(&lab)[0].id, "service.failure");
    assert!(problems(&lab.stopped(LEADER, &["patroni"])).iter().all(|finding| finding.id != "service.failure"));
}

#[test]
fn repeated_messages_are_a_warning_that_no_run_waits_for() {
    let message = json!({"line": "ERROR: invalid page", "cause": "corrupt", "path": null, "count": 4, "age_ms": 2000});
    let lab = Lab::healthy().set(SYNC, "/logs", json!({"ok": {"failures": [], "messages": [message]}}));
    lab.finds(&[("postgresql.log", Level::Degraded, "ERROR: invalid page (4 times, last 2 s ago)")]);
    assert_eq!(finding_kind("postgresql.log").ends, ClearedBy::Never);
}

/// Returns the number of the search that ends a wait for `awaited`. The searches are 5 s apart.
fn ends_at(awaited: &str, failure_at: impl Fn(u64) -> Value) -> Option<u64> {
    let awaited = [Finding::degraded("patroni.replicas", "cluster", Message::default()).naming([awaited])];
    let mut streaks = Streaks::default();
    (1..20).find(|search| {
        let lab = with_replica_down(&failure_at(*search));
        let found = streaks.update(&lab.cluster, &answers(&lab.probes()), Duration::from_secs(5 * search), &awaited);
        found.iter().any(is_persistent)
    })
}

#[test]
fn only_a_repeated_failure_of_an_awaited_daemon_ends_a_wait() {
    let again = |kind: &'static str, cause: &'static str| {
        move |search: u64| {
            let mut failure = failure("postgresql", kind, cause, &format!("PANIC: could not write xlogtemp.{search}"));
            failure["at_ms"] = json!(search * 5000);
            failure
        }
    };
    assert_eq!(ends_at(ASYNC, again("exited", "no_space")), Some(3));
    assert_eq!(ends_at(ASYNC, again("exited", "unknown")), Some(7));
    assert_eq!(ends_at(SYNC, again("exited", "no_space")), None, "another node is awaited");
    assert_eq!(ends_at(ASYNC, again("exited", "diverged")), None, "Patroni rewinds it");
    assert_eq!(ends_at(ASYNC, again("not_streaming", "authentication")), None, "a new password is on its way");
    assert_eq!(ends_at(ASYNC, |_| again("exited", "no_space")(1)), None, "it has failed only once");
    let changed = |field: &'static str, value: fn(u64) -> Value| {
        ends_at(ASYNC, |search| {
            let mut failure = again("exited", "no_space")(search);
            failure[field] = value(search);
            failure
        })
    };
    assert_eq!(changed("line", |search| json!(if search % 2 == 0 { "one" } else { "another" })), None);
    assert_eq!(changed("age_ms", |_| json!(600_000)), None, "it failed before the wait");
}
