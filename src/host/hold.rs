//! What a host holds for as long as we live: a process there that ends when our heartbeat does.

use std::fs::File;
use std::io::Write as _;
use std::os::fd::OwnedFd;
use std::pin::Pin;
use std::sync::mpsc::{RecvTimeoutError, Sender, channel};
use std::time::Duration;

use super::{HostError, Output};

/// How often we tell a host that we are there. It waits five times as long: see [`KEEP`].
pub(super) const BEAT: Duration = Duration::from_secs(5);

/// A shell function for scripts that hold something, such as a lock: it reports success, then waits until the heartbeat stops.
pub(super) const KEEP: &str = include_str!("keep.sh");

/// A process on a host that goes on until this is dropped, or we die, or the line is silent for half a minute.
pub trait Held: Send {
    /// Ends it, and waits until it has cleaned up.
    fn release(self: Box<Self>) -> Pin<Box<dyn Future<Output = ()> + Send>>;
}

/// The result of a command that may keep running on the host; it does so only if it reported 0.
pub type Hold<'a> = Pin<Box<dyn Future<Output = Result<(Output, Option<Box<dyn Held>>), HostError>> + Send + 'a>>;

/// Beats into a pipe until it is dropped. A thread of its own: nothing that keeps the run busy, such as a question to the
/// operator, may stop it.
pub(super) struct Heart(#[allow(dead_code, reason = "its drop is what ends the thread")] Sender<()>);

impl Heart {
    /// Starts it; it beats once every `every`.
    pub(super) fn start(pipe: OwnedFd, every: Duration) -> std::io::Result<Self> {
        let (alive, dropped) = channel::<()>();
        let beat = move || {
            let mut pipe = File::from(pipe);
            // A full pipe is a line that stands still: the host will see the silence. A closed one is the end.
            let ended = |error: &std::io::Error| error.kind() != std::io::ErrorKind::WouldBlock;
            while dropped.recv_timeout(every) == Err(RecvTimeoutError::Timeout) {
                if pipe.write(b".").is_err_and(|error| ended(&error)) {
                    break;
                }
            }
        };
        std::thread::Builder::new().name("heartbeat".to_owned()).spawn(beat)?;
        Ok(Self(alive))
    }
}

#[cfg(test)]
mod tests {
    use super::super::Command;
    use super::super::real_shell::{Machine, shells};
    use super::*;

    /// Records each wait for a heartbeat.
    const TIMEOUT: &str = r#"#!/bin/sh
echo wait >>"${0%/*}/../calls"
exec /usr/bin/timeout "$@"
"#;

    /// Returns a command that creates a file and removes it when the hold ends.
    fn holding() -> Command {
        Command::new("test", crate::message::Message::default(), "touch /run/quorate; keep; rm /run/quorate")
    }

    #[test]
    fn each_heartbeat_restarts_the_timeout_until_the_input_ends() {
        for shell in shells() {
            let machine = Machine::new(shell);
            machine.program("timeout", TIMEOUT);
            std::fs::create_dir_all(machine.path("/run")).unwrap();
            let (mut child, output) = machine.hold(&holding());
            assert_eq!(output.code, 0);
            let pipe = OwnedFd::from(child.stdin.take().unwrap());
            let heart = Heart::start(pipe, Duration::from_millis(20)).unwrap();
            let has_restarted = (0..6000).any(|_| {
                std::thread::sleep(Duration::from_millis(20));
                machine.read("calls").unwrap().lines().count() > 3
            });
            assert!(has_restarted && machine.path("/run/quorate").exists(), "{shell}");
            drop(heart);
            child.wait().unwrap();
            assert!(!machine.path("/run/quorate").exists(), "{shell}");
        }
    }

    #[test]
    fn the_hold_ends_without_a_heartbeat() {
        for shell in shells() {
            let mut machine = Machine::new(shell);
            machine.patience = "0.1";
            std::fs::create_dir_all(machine.path("/run")).unwrap();
            let (mut child, output) = machine.hold(&holding());
            assert_eq!(output.code, 0);
            // `wait` would close the input.
            let _open = child.stdin.take();
            child.wait().unwrap();
            assert!(!machine.path("/run/quorate").exists(), "{shell}");
        }
    }

    #[test]
    fn a_script_that_holds_nothing_has_answered() {
        let machine = Machine::new("/bin/sh");
        let (mut child, output) =
            machine.hold(&Command::new("test", crate::message::Message::default(), "echo no; exit 3"));
        assert_eq!((output.code, output.text().as_str()), (3, "no\n"));
        child.wait().unwrap();
    }
}
