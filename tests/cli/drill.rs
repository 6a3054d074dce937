//! `quorate drill` rejects bad input before it reads the inventory.

#![allow(clippy::unwrap_used, reason = "a test that cannot be set up has failed")]

use std::process::{Command, Stdio};

use quorate::health::drill::Drill;

/// Runs a command in an empty directory. Returns its exit code, standard output and standard error.
fn run(line: &str) -> (Option<i32>, String, String) {
    let directory = tempfile::tempdir().unwrap();
    let mut command = Command::new(env!("CARGO_BIN_EXE_quorate"));
    command.args(line.split(' ')).current_dir(&directory).stdin(Stdio::null()).env_clear();
    let output = command.output().unwrap();
    (output.status.code(), String::from_utf8(output.stdout).unwrap(), String::from_utf8(output.stderr).unwrap())
}

#[test]
fn the_list_needs_no_inventory() {
    let (code, out, _) = run("drill list");
    assert_eq!(code, Some(0));
    assert_eq!(out.lines().filter_map(|line| line.split(' ').next()).collect::<Vec<_>>(), Drill::WORDS);
}

#[test]
fn bad_input_is_named() {
    for (arguments, expected) in [
        ("stop-everything", "stop-everything"),
        ("all switchover", "cannot be combined"),
        ("all --max-outage 5", "with a unit"),
        ("all --max-outage 0s", "at least 1ms"),
        ("all --max-outage=-1s", "at least 1ms"),
        ("all --max-outage 5MB", "with a unit"),
        ("all --html .", "not a regular file"),
        ("all --html missing/drills.html", "could not write"),
        ("all --max-outage 1.5s --html drills.html", "Q0101"),
    ] {
        let (code, _, err) = run(&format!("drill run {arguments}"));
        assert!(code == Some(2) && err.contains(expected), "{arguments}: {code:?}: {err}");
    }
}
