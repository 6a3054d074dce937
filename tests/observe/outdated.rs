//! Which files count as outdated, and which changes they are said to undo.

#![allow(clippy::unwrap_used, reason = "a test that cannot be set up has failed")]

use quorate::host::{GenerationRun, StoredInventory};
use quorate::inventory::cluster_settings;
use quorate::observe::{Inventories, Operator, Outdated};

/// The operator in every test. The other authors are a colleague, and the same user with another copy of the file.
const OWN: (&str, &str) = ("aki@ws1", "/srv/quorate.yml");
const COLLEAGUE: (&str, &str) = ("ben@ws2", "/srv/quorate.yml");
const OTHER_COPY: (&str, &str) = ("aki@ws1", "/tmp/quorate.yml");

const BACKUP: &str = "backup: {repository: /mnt/backups}\n";

fn with_nodes(numbers: &[u8], rest: &str) -> String {
    let nodes: Vec<String> = numbers.iter().map(|n| format!("{{name: db0{n}, address: 192.0.2.{n}}}")).collect();
    format!("cluster: ha\nvip: 192.0.2.99\nnodes: [{}]\n{rest}", nodes.join(", "))
}

fn with(rest: &str) -> String {
    with_nodes(&[1, 2, 3], rest)
}

fn parameters(entries: &str) -> String {
    with(&format!("postgresql: {{parameters: {{{entries}}}}}\n"))
}

/// Returns a first generation, followed by the given ones. Generation N was applied on day N.
fn history(later: &[((&str, &str), String)]) -> Inventories {
    let first = [(OWN, with(""))];
    let stored = first.iter().chain(later).zip(1..).map(|(((who, file), text), generation)| {
        let (at, command) = (format!("2026-11-{generation:02}T10:00:00Z"), "apply".to_owned());
        let run = GenerationRun { generation, who: (*who).to_owned(), at, command, file: Some((*file).to_owned()) };
        StoredInventory { run, text: text.clone() }
    });
    Inventories { stored: stored.collect(), ..Inventories::default() }
}

fn find(history: &Inventories, file: &str, saved: &str) -> Option<Outdated> {
    let (user, machine) = ("aki".to_owned(), "ws1".to_owned());
    let operator =
        Operator { user, machine, inventory: file.to_owned(), file: OWN.1.to_owned(), ..Operator::default() };
    Outdated::find(&operator, Some(saved.parse().unwrap()), history, cluster_settings)
}

/// Summarizes the result for a file that was saved after all runs; empty if the file is not outdated.
fn verdict(history: &Inventories, file: &str) -> String {
    let Some(outdated) = find(history, file, "2026-12-01T00:00:00Z") else { return String::new() };
    let changes = outdated.undoes.into_iter().map(|change| {
        format!("{} {}: {}", change.run.generation, change.run.who, Vec::from_iter(change.keys).join(" "))
    });
    outdated.equals.map(|number| format!("equals {number}")).into_iter().chain(changes).collect::<Vec<_>>().join("; ")
}

#[test]
fn an_earlier_generation_is_recognized_in_any_spelling() {
    let history = history(&[(OWN, with_nodes(&[1, 4, 3], "")), (COLLEAGUE, with_nodes(&[1, 4, 3], BACKUP))]);
    let expected = "equals 1; 2 aki@ws1: nodes[db02] nodes[db04]; 3 ben@ws2: backup";
    let respelled =
        with("# A comment\netcd: {auth: yes}\nssh: {user: aki}\n").replace("cluster: ha", "\"cluster\":   'ha'");
    for file in [with(""), respelled] {
        assert_eq!(verdict(&history, &file), expected, "{file}");
    }
    let has_other_hosts = |file: &str| find(&history, file, "2026-12-01T00:00:00Z").unwrap().has_other_hosts();
    assert!(has_other_hosts(&with("")) && !has_other_hosts(&with_nodes(&[1, 4, 3], "")));
}

#[test]
fn an_older_copy_with_an_edit_undoes_the_change_of_another_copy() {
    for author in [COLLEAGUE, OTHER_COPY] {
        let history = history(&[(author, parameters("work_mem: 8MB"))]);
        let expected = format!("2 {}: postgresql.parameters.work_mem", author.0);
        assert_eq!(verdict(&history, &parameters("jit: off")), expected);
    }
    // A later generation has taken back a part of the change.
    let partly = history(&[(COLLEAGUE, parameters("work_mem: 8MB, jit: off")), (OWN, parameters("work_mem: 8MB"))]);
    assert_eq!(verdict(&partly, &parameters("temp_buffers: 9MB")), "2 ben@ws2: postgresql.parameters.work_mem");
    // A merge has lost one of three lines.
    let three = history(&[(COLLEAGUE, parameters("work_mem: 8MB, jit: off, temp_buffers: 9MB"))]);
    assert_eq!(
        verdict(&three, &parameters("work_mem: 8MB, jit: off")),
        "2 ben@ws2: postgresql.parameters.temp_buffers"
    );
}

#[test]
fn two_additions_to_one_list_conflict() {
    let allow = |addresses: &str| with(&format!("firewall: {{allow_from: [{addresses}]}}\n"));
    let history = history(&[(OWN, allow("10.0.0.1")), (COLLEAGUE, allow("10.0.0.1, 10.0.0.2"))]);
    assert_eq!(verdict(&history, &allow("10.0.0.1, 10.0.0.3")), "3 ben@ws2: firewall.allow_from");
    assert_eq!(verdict(&history, &allow("10.0.0.1, 10.0.0.2, 10.0.0.3")), "");
    assert_eq!(verdict(&history, &allow("10.0.0.2")), "");
}

#[test]
fn another_value_conflicts_only_if_the_file_is_older_than_the_run() {
    let history = history(&[(COLLEAGUE, parameters("work_mem: 8MB"))]);
    let is_outdated = |saved| find(&history, &parameters("work_mem: 16MB"), saved).is_some();
    assert!(is_outdated("2026-11-02T09:59:00Z"));
    assert!(!is_outdated("2026-11-02T10:01:00Z") && !is_outdated("1970-01-01T00:00:01Z"));
}

#[test]
fn an_ordinary_edit_is_not_outdated() {
    let history = history(&[(COLLEAGUE, parameters("work_mem: 8MB")), (OWN, parameters("work_mem: 8MB, jit: off"))]);
    for entries in [
        "work_mem: 8MB, jit: off",
        "jit: false, work_mem: '8MB'",
        "work_mem: 8MB, jit: off, temp_buffers: 9MB",
        "work_mem: 16MB, jit: off",
        // The file has a later change, so its author has seen the colleague's line and deleted it.
        "jit: off",
        // The operator replaces the line that this copy added.
        "work_mem: 8MB, temp_buffers: 9MB",
    ] {
        assert_eq!(verdict(&history, &parameters(entries)), "", "{entries}");
    }
    assert_eq!(verdict(&Inventories::default(), &with("")), "");
}

#[test]
fn a_rollback_makes_the_earlier_inventory_current() {
    let history = history(&[(OWN, parameters("work_mem: 8MB")), (OWN, with(""))]);
    assert_eq!(verdict(&history, &with("# Edited back\n")), "");
    assert_eq!(verdict(&history, &parameters("work_mem: 6MB")), "");
    assert_eq!(verdict(&history, &parameters("work_mem: 8MB")), "equals 2; 3 aki@ws1: postgresql.parameters.work_mem");
}

#[test]
fn a_node_that_was_removed_may_be_deleted_from_the_file() {
    let mut history = history(&[(COLLEAGUE, with_nodes(&[1, 2, 3, 4], ""))]);
    assert_eq!(verdict(&history, &with("")), "equals 1; 2 ben@ws2: nodes[db04]");
    history.removed_nodes.insert("db04".to_owned());
    assert_eq!(verdict(&history, &with("")), "");
}
