//! Exit 130 and 143: a signal ends the run soon, and nothing of it stays: no connection, no process, no file, here or there.

use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use super::bench::{Bench, NODES, differences};
use crate::harness::{DEADLINE, Run, poll, until, until_within};

pub(super) fn all(bench: &Bench) {
    let inventory = bench.variant("stop").inventory();
    stopped(bench, &inventory, "check", "INT", 130);
    stopped(bench, &inventory, "apply", "TERM", 143);
}

/// The connections of this lab that live on this machine.
fn connections(bench: &Bench) -> usize {
    let ps = Run::of(Command::new("ps").args(["-eo", "args"])).exits(0).out;
    let relay = format!("quorate-lab relay --name {} ", bench.lab.name());
    ps.lines().filter(|line| line.contains(&relay)).count()
}

/// Starts the program and returns while it surveys all hosts. On a busy machine the first host can be done before the last begins: then
/// it is started again.
fn surveying(bench: &Bench, inventory: &Path, verb: &str) -> Child {
    let pids = bench.lab.pids();
    // A survey listens for some seconds, with a folder of its own on the host. Seen from outside, which takes no time.
    let surveyed = |node: &str| {
        let folder = Path::new("/proc").join(&pids[node]).join("root").join("run");
        let mut run = std::fs::read_dir(folder).expect("the host runs");
        run.any(|entry| entry.is_ok_and(|entry| entry.file_name().to_string_lossy().starts_with("tmp.")))
    };
    for _ in 0..10 {
        let mut command = bench.command(inventory, &[verb]);
        let child = command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn();
        let mut child: Child = child.expect("the program starts");
        while child.try_wait().expect("a child of ours").is_none() {
            if NODES.iter().all(|node| surveyed(node)) {
                return child;
            }
            std::thread::sleep(Duration::from_millis(50));
        }
    }
    panic!("`{verb}` never surveyed all hosts at one time");
}

fn stopped(bench: &Bench, inventory: &Path, verb: &str, signal: &str, code: i32) {
    let before = bench.before();
    until("no connection of an earlier run", || (connections(bench) == 0).then_some(()));
    let child = surveying(bench, inventory, verb);
    Run::of(Command::new("kill").args([&format!("-{signal}"), &child.id().to_string()])).exits(0);

    let output = child.wait_with_output().expect("the program ends");

    let said = String::from_utf8_lossy(&output.stderr).into_owned();
    assert_eq!(output.status.code(), Some(code), "{said}");
    assert!(said.contains("interrupted by a signal") && said.contains("Run the same command again"), "{said}");
    // If quorate left a connection open, ssh would close it after `ControlPersist`, which is 60 s.
    until_within(Duration::from_secs(45), "the connections end", || (connections(bench) == 0).then_some(()));
    // What was being asked on a host ends by itself, and cleans up.
    let left = || differences(&before, &bench.fingerprint());
    let is_clean = poll(DEADLINE, || left().is_empty().then_some(())).is_some();
    assert!(is_clean, "{verb} stopped by {signal} left:\n{}", left().join("\n"));
}
