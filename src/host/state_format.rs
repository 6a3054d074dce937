//! The format version of the state in `/var/lib/quorate`.
//!
//! Every command checks the version before its script starts, so the check needs no round trip of its own. The version is written
//! together with the run history, which every run writes before its first change.

use std::sync::{Arc, OnceLock};

use super::{HostError, Output};
use crate::cluster::NodeName;

/// The format that this release reads and writes. Raise it only if an earlier release would misread the state, and keep accepting
/// the earlier formats in `state-format.sh` and `serve.py`.
pub const STATE_FORMAT: u32 = 1;

/// The exit code and the start of the output with which `state-format.sh` stops a command.
const REFUSED: (i32, &str) = (93, "state format: ");

/// How many characters of the file are shown in an error.
const SHOWN: usize = 80;

/// Returns the shell code that checks the format.
pub(super) fn check() -> String {
    format!("state_format={STATE_FORMAT}\n{}", include_str!("state-format.sh"))
}

/// Returns the content of `/var/lib/quorate/format`: the format, and the version of quorate that wrote the state.
pub(super) fn mark() -> String {
    format!("{STATE_FORMAT} {}", super::build())
}

/// Remembers that a host has state in an unsupported format. The hosts of a fleet share one, so that a command does not continue on
/// the other hosts as it would if that host were down.
#[derive(Debug, Clone, Default)]
pub(super) struct FormatGuard(Arc<OnceLock<HostError>>);

impl FormatGuard {
    /// Fails if any host has reported an unsupported format.
    pub(super) fn check(&self) -> Result<(), HostError> {
        self.0.get().cloned().map_or(Ok(()), Err)
    }

    /// Fails if this output of a host, or an earlier output of any host, reports an unsupported format.
    pub(super) fn inspect(&self, host: &NodeName, output: &Output) -> Result<(), HostError> {
        if let Some(error) = refusal(host, output) {
            self.0.get_or_init(|| error);
        }
        self.check()
    }

    /// Records that the node program of a host found this line in the format file, and returns the error.
    pub(super) fn refuse(&self, host: &NodeName, mark: &str) -> HostError {
        self.0.get_or_init(|| unsupported(host, mark)).clone()
    }
}

fn refusal(host: &NodeName, output: &Output) -> Option<HostError> {
    let text = (output.code == REFUSED.0).then(|| output.text())?;
    Some(unsupported(host, text.strip_prefix(REFUSED.1)?))
}

fn unsupported(host: &NodeName, mark: &str) -> HostError {
    let mark: String = mark.chars().filter(|c| !c.is_control()).take(SHOWN).collect();
    let newer = mark.split_once(' ').and_then(|(format, writer)| {
        Some((format.parse().ok().filter(|format| *format > STATE_FORMAT)?, writer.to_owned()))
    });
    let host = host.to_string();
    match newer {
        Some((format, writer)) => HostError::NewerState { host, format, writer },
        None => HostError::UnknownState { host, mark },
    }
}

#[cfg(test)]
mod tests {
    use super::super::journal::{self, Record};
    use super::super::real_shell::{Machine, shells};
    use super::super::{Command, Holder, lock};
    use super::*;
    use crate::message::Message;

    const FILE: &str = "/var/lib/quorate/format";

    fn node(name: &str) -> NodeName {
        NodeName::new(name).unwrap()
    }

    fn append() -> Command {
        journal::append(&[Record::End { run: "r".to_owned(), at: String::new(), exit: 0, result: "ok".to_owned() }])
    }

    #[test]
    fn state_without_a_version_is_accepted_and_gets_one_with_the_next_run() {
        for shell in shells() {
            let machine = Machine::new(shell);
            machine.write("/var/lib/quorate/journal", "");
            assert!(machine.run(&journal::last(1)).success());
            assert_eq!(machine.read(FILE), None, "a query must not write");
            for before in [None, Some("1 0.0.1\n")] {
                before.inspect(|text| machine.write(FILE, text));
                assert!(machine.run(&append()).success());
                assert_eq!(machine.read(FILE), Some(format!("1 {}\n", crate::host::build())));
            }
        }
    }

    #[test]
    fn a_newer_format_stops_every_command_before_it_starts() {
        for shell in shells() {
            let machine = Machine::new(shell);
            machine.write(FILE, "2 3.1.0 (0123456789ab)\n");
            let holder = Holder::new("r", "aki", "ws", "", "apply").unwrap();
            let (mut child, held) = machine.hold(&lock::take(&holder, std::time::Duration::ZERO));
            child.wait().unwrap();
            for output in [machine.run(&append()), machine.run(&journal::last(1)), held] {
                let error = FormatGuard::default().inspect(&node("db02"), &output).unwrap_err();
                let writer = "3.1.0 (0123456789ab)".to_owned();
                assert_eq!(error, HostError::NewerState { host: "db02".to_owned(), format: 2, writer });
            }
            assert_eq!((machine.read("/var/lib/quorate/journal"), machine.read("/run/quorate/lock")), (None, None));
        }
    }

    #[test]
    fn a_damaged_version_is_not_taken_for_format_1() {
        let machine = Machine::new("/bin/sh");
        for text in ["one 0.1.0", "0 0.1.0", "11", "*"] {
            machine.write(FILE, text);
            let error = refusal(&node("db01"), &machine.run(&append()));
            assert_eq!(error, Some(HostError::UnknownState { host: "db01".to_owned(), mark: text.to_owned() }));
        }
    }

    #[test]
    fn one_refusal_stops_all_hosts_but_a_script_with_the_same_exit_code_does_not() {
        let (machine, guard) = (Machine::new("/bin/sh"), FormatGuard::default());
        let own = machine.run(&Command::new("test", Message::default(), "exit 93"));
        assert_eq!(guard.inspect(&node("db01"), &own), Ok(()));
        machine.write(FILE, "2 3.1.0\n");
        let error = guard.clone().inspect(&node("db02"), &machine.run(&append())).unwrap_err();
        assert_eq!(guard.check(), Err(error.clone()));
        assert_eq!(guard.inspect(&node("db01"), &own), Err(error));
    }
}
