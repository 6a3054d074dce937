//! Shuts the hosts of a lab down as an operator would, each by its own systemd; `up` boots them again.

use std::time::{Duration, Instant};

use quorate::message::{Message, msg, phrase};

use super::lock::Lock;
use super::ps::{self, HostState};
use super::spec::{Lab, LabName};
use super::{Error, machine, program, wait};

/// How long a host may take: longer than systemd gives a service that does not stop.
const LIMIT: Duration = Duration::from_secs(120);
/// How often it is looked at.
const INTERVAL: Duration = Duration::from_millis(100);

/// Shuts all hosts down and waits until they are. One that is down already is passed over.
pub fn stop(name: &LabName, event: &dyn Fn(Message)) -> Result<(), Error> {
    machine::need_root()?;
    let lab = Lab::load(name)?;
    let _lock = Lock::take(&name.lock_file())?;
    let start = Instant::now();
    let mut running = Vec::new();
    for node in &lab.nodes {
        let Some(pid) = ps::status(&lab, node).pid else { continue };
        let pid = pid.to_string();
        let words = ["-t", &pid, "-a", "systemctl", "--no-block", "poweroff"];
        program::run(phrase!("shutting down a host"), "nsenter", &words)?;
        running.push(node);
    }
    if running.is_empty() {
        event(msg!("no host of lab `{name}` is running: nothing to shut down"));
        return Ok(());
    }
    wait::until(LIMIT, INTERVAL, || {
        running.retain(|node| {
            let down = ps::status(&lab, node).state == HostState::Down;
            if down {
                event(msg!("{node}: down ({seconds} s)", node = node.name, seconds = wait::seconds_since(start)));
            }
            !down
        });
        running.is_empty().then_some(())
    });
    if running.is_empty() {
        return Ok(());
    }
    let nodes = running.iter().map(|node| node.name.as_str()).collect::<Vec<_>>().join(", ");
    Err(Error(msg!(
        "{nodes} did not shut down within {seconds} s; log in with `quorate lab ssh --name {lab} NODE` to find the cause",
        lab = name,
        seconds = start.elapsed().as_secs()
    )))
}
