//! The script that finds the daemons, run against a process of this test.

use std::process::{Command, Stdio};

use quorate::cluster::NodeName;
use quorate::existing::{ExistingHost, Program};

#[test]
fn the_files_of_a_daemon_are_found_through_its_arguments() {
    let directory = tempfile::tempdir().unwrap();
    let path = |name: &str| directory.path().canonicalize().unwrap().join(name);
    std::fs::create_dir(path("parts")).unwrap();
    std::fs::write(path("my file.conf"), "include parts/*.conf\n").unwrap();
    std::fs::write(path("parts/vip.conf"), "vrrp_instance one {\nvirtual_router_id 77\n}\n").unwrap();
    std::os::unix::fs::symlink("/bin/sh", path("keepalived")).unwrap();
    // The shell waits for a line, and has the name and the options of keepalived meanwhile.
    let mut daemon = Command::new(path("keepalived"));
    daemon.args(["-c", "read line", "-f"]).arg(path("my file.conf")).stdin(Stdio::piped());
    let mut daemon = daemon.spawn().unwrap();
    let only_it =
        include_str!("../../src/observe/existing/host.sh").replace("/proc/[0-9]*", &format!("/proc/{}", daemon.id()));
    let output = Command::new("sh").args(["-c", &only_it]).output().unwrap();
    drop(daemon.stdin.take());
    daemon.wait().unwrap();
    let host = ExistingHost::parse(NodeName::new("here").unwrap(), &String::from_utf8(output.stdout).unwrap());
    let files = [path("my file.conf"), path("parts/vip.conf")].map(|path| path.display().to_string());
    assert_eq!(host.service(Program::Keepalived).unwrap().files[..2], files);
    assert_eq!(host.keepalived.unwrap().router_id, Some(77));
}
