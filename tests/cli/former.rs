//! `plan --from` and `diff --from`, in a directory that has no secrets and no way to a host.

#![allow(clippy::unwrap_used, reason = "a test that cannot be set up has failed")]

use serde_json::Value;

use super::commands::{exits, run};

const MINIMAL: &str = include_str!("../inventories/valid/minimal.yml");

/// Returns the standard output and the standard error of a command for a change between two inventories.
#[track_caller]
fn preview([old, new]: [&str; 2], command: &str, code: i32) -> (String, String) {
    let directory = tempfile::tempdir().unwrap();
    for (name, lines) in [("old.yml", old), ("quorate.yml", new)] {
        let text =
            format!("{MINIMAL}ssh: {{config: missing, sudo: password}}\nsecrets: {{command: 'false'}}\n{lines}\n");
        std::fs::write(directory.path().join(name), text).unwrap();
    }
    let words: Vec<&str> = command.split(' ').chain(["--from", "old.yml"]).collect();
    let printed = exits(&run(directory.path(), &words), code);
    assert_eq!(directory.path().read_dir().unwrap().count(), 2);
    printed
}

#[test]
fn the_plan_shows_the_changes_their_impact_and_its_assumptions() {
    let change = ["protect: yes\nbackup: {repository: /mnt/backup}", "postgresql: {parameters: {shared_buffers: 2GB}}"];
    let (out, err) = preview(change, "plan", 0);
    assert!(
        ["shared_buffers", "writes stop", "backups", "--remove-protection"].iter().all(|part| out.contains(part)),
        "{out}"
    );
    assert!(err.contains("assumed: db01 is the leader") && !err.contains("next:"), "{err}");
    let (out, _) = preview(change, "plan --json --exit-code", 3);
    let records: Vec<Value> = out.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
    assert!(records.iter().any(|record| record["type"] == "assumed" && record["from"] == "old.yml"), "{out}");
    assert_eq!(records.last().unwrap()["impact"], "switchover");
    preview(change, "plan --max-impact reload", 5);
    preview(change, "plan -o change.plan", 2);
}

#[test]
fn an_unchanged_inventory_has_no_plan_and_no_difference() {
    let same = ["postgresql: {version: 15, roles: [app], databases: [{name: app, owner: app}]}\npgbouncer: on"; 2];
    preview(same, "plan --exit-code --os debian-12", 0);
    preview(same, "diff --exit-code --os debian-12", 0);
    let (out, _) = preview(["", "haproxy: {timeout_client: 1h}"], "diff --exit-code", 3);
    assert!(out.contains("timeout client 3600s"), "{out}");
}

#[test]
fn a_change_that_apply_refuses_is_named() {
    let change = ["", "etcd: {data_dir: /srv/etcd}"];
    assert!(preview(change, "plan", 5).1.contains("change.refused"));
    assert!(preview(change, "diff", 0).1.contains("`apply` will refuse this change"));
    assert!(preview(["", "postgresql: {locale: ja_JP.UTF-8}"], "plan", 5).1.contains("change.locale"));
}

#[test]
fn a_changed_grant_is_described_with_its_database() {
    let with = |grants: &str| format!("postgresql: {{roles: [r], databases: [{{name: d, grants: [{grants}]}}]}}");
    let (out, err) = preview([&with(""), &with("{role: r}")], "plan", 0);
    assert!(out.contains("database d: grants[0].role"), "{out}");
    assert!(err.contains("assumed: the cluster runs PostgreSQL 17"), "{err}");
}

#[test]
fn a_parameter_that_the_inventory_changes_is_no_manual_change() {
    let (out, _) = preview(["backup: {repository: /mnt/backup}", ""], "diff", 0);
    assert!(out.contains("archive_command") && !out.contains("manual"), "{out}");
}
