//! Shares out this machine's processors among the labs, so that a test can measure times while others keep the machine busy.
//!
//! Hosts of their own would not wait for each other. Here they do, so the order is: the tests' own clients and the program under test, then the lab
//! whose times are measured, then other labs. On each host the daemons come before whatever runs by ssh. Labs never wait for the disk, which they
//! would share too. A test that runs alone needs nothing of that, and gets plain hosts.

use std::cell::Cell;
use std::fs;
use std::path::{Path, PathBuf};

use crate::harness::Lab;
use crate::runner::How;

/// The hierarchy of control groups that shares out processors (cgroup v1).
const GROUPS: &str = "/sys/fs/cgroup/cpu";
/// The weight of the suite's own processes: that of all labs together. They ask for little, and get it at once.
const SUITE_WEIGHT: &str = "8192";
/// The weight of a lab whose times are measured; another has 1024.
const TIMED_WEIGHT: &str = "3072";

thread_local! {
    /// How the test of this thread runs.
    static HOW: Cell<How> = const { Cell::new(How::Beside) };
}

/// The control group of the suite's own processes, which it leaves when this is dropped.
pub(crate) struct Group {
    former: PathBuf,
}

impl Group {
    /// Moves this process there. None if the machine has no such groups: then it can't weigh labs either.
    pub(crate) fn join() -> Option<Self> {
        let groups = fs::read_to_string("/proc/self/cgroup").ok()?;
        let former = groups.lines().find_map(|line| {
            let (controllers, path) = line.split_once(':')?.1.split_once(":/")?;
            controllers.split(',').any(|name| name == "cpu").then(|| Path::new(GROUPS).join(path))
        })?;
        fs::create_dir_all(Self::path()).ok()?;
        let group = Self { former };
        fs::write(Self::path().join("cpu.shares"), SUITE_WEIGHT).ok()?;
        fs::write(Self::path().join("cgroup.procs"), "0").ok()?;
        Some(group)
    }

    fn path() -> PathBuf {
        Path::new(GROUPS).join("quorate-suite")
    }
}

impl Drop for Group {
    fn drop(&mut self) {
        let _ = fs::write(self.former.join("cgroup.procs"), "0");
        let _ = fs::remove_dir(Self::path());
    }
}

/// Sets how the labs run that this thread boots from now on.
pub(crate) fn set(how: How) {
    HOW.set(how);
}

/// Returns the options of `lab up` for a lab of this thread's test.
pub(crate) fn options() -> &'static [&'static str] {
    if HOW.get() == How::Alone { &[] } else { &["--volatile"] }
}

/// Gives a lab that has booted its share.
pub(crate) fn share(lab: &Lab) {
    if HOW.get() == How::Alone {
        return;
    }
    renice_sshd(lab, 10);
    if HOW.get() == How::Timed {
        fs::write(weight_of(lab.name()), TIMED_WEIGHT).expect("the lab's control group");
    }
}

/// Gives sshd the priority of the other daemons again. If a workload saturates the hosts, a login could otherwise exceed the SSH
/// connection timeout.
pub(crate) fn restore_ssh_priority(lab: &Lab) {
    renice_sshd(lab, 0);
}

fn renice_sshd(lab: &Lab, priority: u8) {
    for node in lab.pids().keys() {
        lab.root(node, &format!("renice --priority {priority} --pid $(cat /run/sshd.pid)")).exits(0);
    }
}

/// Gives a lab the weight of a timed one while `measure` runs: for a test that measures for some seconds only.
pub(crate) fn timed<T>(lab: &str, measure: impl FnOnce() -> T) -> T {
    let Ok(former) = fs::read(weight_of(lab)) else { return measure() };
    fs::write(weight_of(lab), TIMED_WEIGHT).expect("the lab's control group");
    let measured = measure();
    fs::write(weight_of(lab), former).expect("the lab's control group");
    measured
}

fn weight_of(lab: &str) -> PathBuf {
    Path::new(GROUPS).join("quorate-lab").join(lab).join("cpu.shares")
}
