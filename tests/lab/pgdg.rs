//! `packages: pgdg` on Debian 11: postgresql-common has no signing key, and PGDG serves the release from its archive server.

use std::fs;
use std::path::Path;
use std::process::{Child, Command, Stdio};

use crate::harness::{Lab, Run, until};

/// The key file that quorate writes.
const KEY: &str = "/usr/share/keyrings/quorate-pgdg.asc";

/// An HTTP server in the lab's network namespace. It stops when it is dropped.
struct Server(Child);

impl Server {
    fn start(lab: &Lab, address: &str, directory: &Path) -> Self {
        let namespace = format!("ql-{}", lab.name());
        let inside = |arguments: &[&str]| {
            let mut command = Command::new("ip");
            command.args(["netns", "exec", &namespace]).args(arguments);
            command
        };
        Run::of(&mut inside(&["ip", "address", "add", address, "dev", "lo"])).exits(0);
        let mut command = inside(&["python3", "-m", "http.server", "80", "--bind", address, "--directory"]);
        let server = Self(command.arg(directory).stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap());
        until("the HTTP server listens", || {
            Run::of(&mut inside(&["ss", "-Hltn"])).out.contains(&format!("{address}:80")).then_some(())
        });
        server
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

#[track_caller]
fn output(lab: &Lab, script: &str) -> String {
    lab.root("db01", script).exits(0).out.trim().to_owned()
}

#[track_caller]
fn assert_no_repository(lab: &Lab) {
    assert_eq!(output(lab, "ls -A /etc/apt/sources.list.d; find /usr/share/keyrings -name '*quorate*'"), "");
    output(lab, "apt-get -q update");
}

pub(crate) fn debian_11_gets_the_key_and_the_archive_server() {
    let lab = Lab::fresh("pgdg", &["--suite", "bullseye"]);
    let builder = include_str!("../../lab/src/pgdg/pgdg.sh");
    output(&lab, &format!("apt-get -q update\nset -- 110 bullseye 13\n{builder}"));
    let empty = tempfile::tempdir().unwrap();
    let repository = Path::new("/proc").join(&lab.pids()["db01"]).join("root/run/out/www");
    let _servers =
        [Server::start(&lab, "192.168.13.2", empty.path()), Server::start(&lab, "192.168.13.3", &repository)];
    for node in lab.nodes() {
        lab.root(
            &node,
            "printf '192.168.13.2 apt.postgresql.org\\n192.168.13.3 apt-archive.postgresql.org\\n' >>/etc/hosts",
        )
        .exits(0);
    }
    let settings = "  version: 13\n  packages: pgdg\n  repository: http://apt.postgresql.org/pub/repos/apt\n";
    let inventory = fs::read_to_string(lab.inventory()).unwrap();
    fs::write(lab.inventory(), inventory.replace("  version: 13\n", settings)).unwrap();
    let checked = lab.verb(&["check"]).exits(0);
    assert!(!checked.out.contains("404"), "{}", checked.out);

    // The repository is not signed with the PGDG key.
    let bundle = empty.path().join("pg.bundle");
    let create = ["bundle", "create", "--on", "db01", "-o", bundle.to_str().unwrap()];
    let refused = lab.verb(&create).exits(7);
    assert!(refused.err.contains("NO_PUBKEY") && refused.err.contains(KEY), "{}", refused.err);
    assert_no_repository(&lab);

    // Only PGDG can sign with its key, so an apt hook adds the test's key to the file, if quorate has written the file.
    let hook = format!("APT::Update::Pre-Invoke {{ \"[ ! -e {KEY} ] || cat /run/out/key.asc >>{KEY}\"; }};");
    output(&lab, &format!("echo '{hook}' >/etc/apt/apt.conf.d/99test"));
    lab.verb(&create).exits(0);
    let entries = Run::of(Command::new("tar").arg("-tf").arg(&bundle)).exits(0).out;
    assert!(
        entries.lines().any(|entry| entry.contains("/postgresql-13_") && entry.contains(".pgdg110+1_")),
        "{entries}"
    );
    let keys = output(&lab, &format!("apt-key --keyring {KEY} list"));
    assert!(keys.contains("B97B 0AFC AA1A 47F0 44F2  44A0 7FCC 7D46 ACCC 4CF8"), "{keys}");
    let source = output(&lab, "cat /etc/apt/sources.list.d/pgdg.sources");
    assert!(source.contains("URIs: http://apt-archive.postgresql.org/pub/repos/apt\n"), "{source}");

    lab.verb(&["apply", "--bundle", bundle.to_str().unwrap()]).exits(0);
    for node in lab.nodes() {
        let version = lab.root(&node, "dpkg-query -Wf '${Version}' postgresql-13").exits(0).out;
        assert!(version.ends_with(".pgdg110+1"), "{node}: {version}");
    }
    lab.verb(&["destroy", "--confirm", "lab"]).exits(0);
    assert_no_repository(&lab);
    lab.down();
}
