//! Simulated Ubuntu hosts: apt next to needrestart and unattended upgrades, and the self-test with Ubuntu's tools.

use std::fs;

use quorate::cluster::{Os, OsFamily, Version};
use quorate::platform;

use crate::harness::Lab;
use crate::self_test;

/// Returns the output of a script on db01.
#[track_caller]
fn output(lab: &Lab, script: &str) -> String {
    lab.root("db01", script).exits(0).out.trim().to_owned()
}

/// Boots a lab and checks the parts that both releases have.
fn boot(like: &str, version: &str) -> Lab {
    let lab = Lab::fresh(like, &["--like", like]);
    assert_eq!(output(&lab, ". /etc/os-release && echo $ID $VERSION_ID"), format!("ubuntu {version}"));
    let interface = output(&lab, "networkctl status eth0");
    assert!(interface.contains("Network File: /run/systemd/network/10-netplan-eth0.network"), "{interface}");
    assert_eq!(output(&lab, "systemctl is-active unattended-upgrades apt-daily-upgrade.timer"), "active\nactive");
    assert!(output(&lab, "apt-config dump APT::Periodic").contains("Unattended-Upgrade \"1\""));
    lab
}

/// Installs a package on db01 with quorate's script, after the commands in `before`.
#[track_caller]
fn install(lab: &Lab, before: &str, package: &str) {
    let os = Os { family: OsFamily::Debian, id: "ubuntu".to_owned(), version: Version::parse("24.04").unwrap() };
    let script = platform::of(&os).unwrap().install_script();
    output(lab, &format!("{before}\nset -- {package}\n{script}"));
    assert_eq!(output(lab, &format!("dpkg-query -Wf '${{db:Status-Status}}' {package}")), "installed");
}

/// After a library has been replaced, a plain `apt-get install` restarts systemd-networkd, and quorate's does not.
fn installing_packages_restarts_no_service(lab: &Lab) {
    let networkd = || output(lab, "systemctl show -P InvocationID systemd-networkd");
    let before = networkd();
    install(lab, "for file in /usr/lib/*/libc.so.6; do cp -p $file $file.new && mv -f $file.new $file; done", "hello");
    assert_eq!(networkd(), before);
    output(lab, "DEBIAN_FRONTEND=noninteractive apt-get -q -y install tree");
    assert_ne!(networkd(), before, "needrestart is not in automatic mode");
}

/// An unattended upgrade takes each of these locks. The installation waits until the lock is released.
fn installing_packages_waits_for_apt_locks(lab: &Lab) {
    // The background process inherits no lock, so it takes the lock itself and then lets its parent exit.
    const HOLD: &str = "import fcntl, os, sys, time
ready, done = os.pipe()
if os.fork():
    sys.exit(os.read(ready, 1) != b\"1\")
lock = open(sys.argv[1], \"w\")
fcntl.lockf(lock, fcntl.LOCK_EX)
os.write(done, b\"1\")
time.sleep(10)";
    for (lock, package) in [
        ("/var/cache/apt/archives/lock", "ed"),
        ("/var/lib/dpkg/lock-frontend", "time"),
        ("/var/lib/apt/lists/lock", "bc"),
    ] {
        // Without package lists, the script has to update them.
        let prepare = if lock.contains("lists") { "rm /var/lib/apt/lists/*Packages*" } else { "" };
        install(lab, &format!("{prepare}\npython3 -c '{HOLD}' {lock} >/dev/null || exit"), package);
    }
}

/// Runs the self-test, and checks that PostgreSQL came from the PGDG repository and that `destroy` removed its apt source.
fn self_test_passes(lab: Lab, version: &str) {
    self_test::passes(&lab);
    let server = output(&lab, "dpkg-query -Wf '${Version}' postgresql-17");
    assert!(server.ends_with(&format!(".pgdg{version}+1")), "{server}");
    assert_eq!(output(&lab, "ls -A /etc/apt/sources.list.d; find /run -maxdepth 1 -name 'quorate-packages*'"), "");
    lab.down();
}

pub(crate) fn ubuntu_24_04() {
    let lab = boot("ubuntu24", "24.04");
    installing_packages_restarts_no_service(&lab);
    installing_packages_waits_for_apt_locks(&lab);
    self_test_passes(lab, "24.04");
}

/// Restricts the SSH user to the rules that `quorate sudoers` prints for sudo with a password.
fn require_a_sudo_password(lab: &Lab) {
    let inventory = fs::read_to_string(lab.inventory()).unwrap();
    fs::write(lab.inventory(), inventory.replace("  user: ops\n", "  user: ops\n  sudo: password\n")).unwrap();
    let rules = lab.verb(&["sudoers"]).exits(0).out;
    for node in lab.nodes() {
        let script =
            format!("echo 'ops:pass word' | chpasswd && cat >/etc/sudoers.d/ops <<'END' && visudo -c\n{rules}END");
        assert_eq!(lab.root(&node, &script).exits(0).err, "");
    }
    let path = lab.folder().join("inventory.secrets.yml");
    let secrets = fs::read_to_string(&path).unwrap();
    fs::write(&path, format!("{secrets}sudo_password: mistyped\n")).unwrap();
    let refused = lab.verb(&["check"]);
    assert!(
        refused.code != 0 && format!("{}{}", refused.out, refused.err).contains("Authentication failed"),
        "{refused:?}"
    );
    fs::write(&path, format!("{secrets}sudo_password: pass word\n")).unwrap();
}

pub(crate) fn ubuntu_26_04() {
    let lab = boot("ubuntu26", "26.04");
    assert_eq!(output(&lab, "sudo --version 2>&1"), "sudo-rs 0.2.13");
    for program in ["timeout", "sync", "head", "stat", "dd", "install", "sha256sum", "date", "chown"] {
        assert_eq!(output(&lab, &format!("{program} --version")), format!("{program} (uutils coreutils) 0.8.0"));
    }
    for program in ["cp", "mv", "rm", "df"] {
        assert!(output(&lab, &format!("{program} --version")).contains("(GNU coreutils)"), "{program}");
    }
    require_a_sudo_password(&lab);
    self_test_passes(lab, "26.04");
}
