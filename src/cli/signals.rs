//! Runs asynchronous work until it ends or a signal interrupts it.

use std::process::ExitCode;

use anyhow::Context as _;
use quorate::cluster::exit;
use quorate::message::msg;
use quorate::observe::StopSwitch;
use tokio::signal::unix::{Signal, SignalKind, signal};

use super::failure::{Failed, Failure};
use super::{output, terminal};

/// Runs `work` until it ends or a signal arrives.
pub(crate) fn block_on<T>(work: impl Future<Output = Result<T, Failure>>) -> Result<T, Failure> {
    run(async {
        let mut signals = Signals::new()?;
        tokio::select! {
            result = work => result,
            code = signals.next() => Err(interrupted(code)),
        }
    })
}

/// Like [`block_on`], for work that normally ends with a signal. The signal sets the exit code, but is not reported as an error.
pub(crate) fn until_signal(work: impl Future<Output = Result<ExitCode, Failure>>) -> Result<ExitCode, Failure> {
    run(async {
        let mut signals = Signals::new()?;
        tokio::select! {
            result = work => result,
            code = signals.next() => Ok(ExitCode::from(code)),
        }
    })
}

/// Like [`block_on`]. While the run is changing services, the first signal stops it after the current action, and the second immediately.
pub(crate) fn block_on_run<T>(
    switch: &StopSwitch,
    work: impl Future<Output = Result<T, Failure>>,
) -> Result<T, Failure> {
    run(async {
        let mut signals = Signals::new()?;
        let mut work = std::pin::pin!(work);
        let code = tokio::select! {
            result = &mut work => return result,
            code = signals.next() => code,
        };
        if !switch.serving() {
            return Err(interrupted(code));
        }
        switch.stop(code);
        output::note(&output::error_style().translate(msg!(
            "stopping after the current action; interrupt again to stop immediately (the hosts then roll back unconfirmed changes)"
        )));
        tokio::select! {
            result = &mut work => result,
            code = signals.next() => Err(interrupted(code)),
        }
    })
}

/// Runs `work` on a new runtime. It does not wait for the thread of an unanswered prompt, which blocks until the process exits.
fn run<T>(work: impl Future<Output = Result<T, Failure>>) -> Result<T, Failure> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    let runtime = runtime.with_context(|| Failed(msg!("could not start the event loop")))?;
    let result = runtime.block_on(work);
    runtime.shutdown_background();
    result
}

fn interrupted(code: u8) -> Failure {
    if terminal::was_asking() {
        // End the line of the prompt.
        output::note("");
        return Failure { code, ..Failure::bug(msg!("interrupted at the prompt; the operation was not performed")) };
    }
    Failure::new(
        code,
        msg!("interrupted by a signal"),
        msg!("Run the same command again. It checks the hosts and performs the remaining steps."),
    )
}

/// The signals that stop a command. The handlers are installed before the work begins, because a signal during the installation is lost.
struct Signals {
    interrupt: Signal,
    terminate: Signal,
    /// The terminal was closed.
    hangup: Option<Signal>,
}

impl Signals {
    fn new() -> anyhow::Result<Self> {
        let listen = |kind| signal(kind).with_context(|| Failed(msg!("could not install a signal handler")));
        let hangup = if hangup_terminates() { Some(listen(SignalKind::hangup())?) } else { None };
        Ok(Self { interrupt: listen(SignalKind::interrupt())?, terminate: listen(SignalKind::terminate())?, hangup })
    }

    /// Waits for a signal and returns its exit code.
    async fn next(&mut self) -> u8 {
        let hangup = async {
            match &mut self.hangup {
                Some(hangup) => hangup.recv().await,
                None => std::future::pending().await,
            }
        };
        tokio::select! {
            _ = self.interrupt.recv() => 130,
            _ = self.terminate.recv() => 143,
            _ = hangup => {
                // The shell sends another SIGHUP when it exits, which must not count as a second interrupt.
                self.hangup = None;
                exit::HANGUP
            }
        }
    }
}

/// Returns whether SIGHUP terminates this process. Under `nohup` the signal is ignored, and must stay ignored.
fn hangup_terminates() -> bool {
    let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    let ignored = status.lines().find_map(|line| line.strip_prefix("SigIgn:"));
    ignored.and_then(|mask| u64::from_str_radix(mask.trim(), 16).ok()).is_some_and(|mask| mask & 1 == 0)
}
