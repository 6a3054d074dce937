//! The program `quorate-lab` where it needs neither root nor hosts: its help, and what a wrong use gets.

#![allow(clippy::unwrap_used, reason = "a program that can't be started has failed")]

use std::process::{Command, Output};

fn lab(arguments: &[&str]) -> Output {
    Command::new(env!("CARGO_BIN_EXE_quorate-lab")).env_remove("QUORATE_INVENTORY").args(arguments).output().unwrap()
}

fn text(bytes: &[u8]) -> String {
    String::from_utf8(bytes.to_vec()).unwrap()
}

#[test]
fn help_is_that_of_quorate_lab() {
    for (name, arguments) in [("help", &["--help"][..]), ("help-up", &["up", "-h"])] {
        let help = lab(arguments);
        assert!(help.status.success() && help.stderr.is_empty());
        insta::assert_snapshot!(name, text(&help.stdout));
    }
    for command in ["up", "add", "stop", "copy", "down", "ps", "ssh", "path"] {
        let help = text(&lab(&[command, "--help"]).stdout);
        assert!(help.contains(&format!("Usage: quorate lab {command} ")), "{help}");
    }
}

#[test]
fn wrong_use_ends_with_2_and_a_failure_with_1() {
    for (arguments, code, says) in [
        (&[][..], 2, "Usage: quorate lab"),
        (&["upp"], 2, "a similar subcommand exists: 'up'"),
        (&["ps", "--name", "A_B"], 2, "invalid lab name"),
        (&["ssh", "--name", "no-such-lab", "db01"], 1, "error: "),
    ] {
        let output = lab(arguments);
        let told = text(&output.stderr);
        assert_eq!(output.status.code(), Some(code), "{arguments:?}: {told}");
        assert!(output.stdout.is_empty() && told.contains(says), "{arguments:?}: {told}");
    }
}
