//! Every command accepts `--yes`, whether or not it asks for a confirmation.

#![allow(clippy::unwrap_used, reason = "a test that cannot be set up has failed")]

use std::process::{Command, Stdio};

#[test]
fn commands_that_never_ask_accept_yes() {
    let directory = tempfile::tempdir().unwrap();
    let run = |line: &str| {
        let mut quorate = Command::new(env!("CARGO_BIN_EXE_quorate"));
        quorate.args(line.split(' ')).current_dir(directory.path()).env_clear().env("PATH", "/nonexistent");
        let output = quorate.stdin(Stdio::null()).output().unwrap();
        (output.status.code(), output.stdout, String::from_utf8(output.stderr).unwrap())
    };
    let without_inventory = ["pause", "resume", "plan", "status", "backup now", "secrets rotate superuser", "apply"];
    for command in without_inventory.into_iter().chain(["inventory", "drill list", "explain exit-codes"]) {
        let plain = run(command);
        assert!(plain.0 == Some(0) || plain.2.contains("could not read the inventory"), "{command}: {plain:?}");
        for line in [format!("{command} --yes"), format!("{command} -y"), format!("--yes {command}")] {
            assert_eq!(run(&line), plain, "{line}");
        }
    }
}
