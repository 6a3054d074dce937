//! What `check` and `plan` learn from the real apt and dnf of hosts that have no cluster yet. Nothing is installed by quorate.

use std::fs;

use serde_json::Value;

use crate::harness::{Lab, Run};

/// Lists what a simulation must leave as it is.
const STATE: &str = "ls -lR --full-time /var/lib/apt/lists /etc/apt/sources.list.d /etc/yum.repos.d /var/cache/dnf 2>&1; ls /var/tmp; \
                     rpm -qa 2>&1 | sort; cat /var/lib/dpkg/status 2>&1 | cksum";

fn root(lab: &Lab, script: &str) -> String {
    lab.root("db01", script).exits(0).out
}

fn records(run: &Run) -> impl Iterator<Item = Value> {
    run.out.lines().map(|line| serde_json::from_str(line).expect("a JSON record"))
}

/// Runs `check` and returns its records with an id as text.
fn check(lab: &Lab, code: i32) -> impl Fn(&str) -> String + use<> {
    let all: Vec<Value> = records(&lab.verb(&["check", "--json"]).exits(code)).collect();
    move |id| all.iter().filter(|record| record["id"] == id).map(Value::to_string).collect()
}

/// Runs `plan` and returns the installed packages that it upgrades. The host must not change.
fn upgrades(lab: &Lab) -> Vec<String> {
    let before = root(lab, STATE);
    let plan = lab.verb(&["plan", "--json"]).exits(0);
    assert_eq!(root(lab, STATE), before);
    let prepare = records(&plan).find(|record| record["id"] == "db01/host/prepare").expect("a preparation");
    eprintln!("{}: plan took {:.1} s: {prepare}", lab.name(), plan.took.as_secs_f64());
    let upgrades = prepare["upgrades"].as_array().unwrap_or_else(|| panic!("no result in {prepare}"));
    upgrades.iter().map(|one| one["package"].as_str().expect("a name").to_owned()).collect()
}

#[track_caller]
fn has(text: &str, parts: &[&str]) {
    assert!(parts.iter().all(|part| text.contains(part)), "{parts:?} are not all in: {text}");
}

pub(crate) fn with_apt_and_dnf() {
    with_apt();
    with_dnf();
}

fn with_apt() {
    let lab = Lab::fresh("fc", &[]);
    let plain = fs::read_to_string(lab.inventory()).expect("the lab's inventory");
    fs::write(lab.inventory(), plain + "\nhaproxy: {install: package, version: 2.6.12}\n")
        .expect("the lab's inventory");
    // An outdated library that PostgreSQL needs.
    root(
        &lab,
        r"mkdir -p /tmp/old/DEBIAN && printf 'Package: libpq5\nVersion: 1.0\nArchitecture: all\n' >/tmp/old/DEBIAN/control && dpkg-deb -b /tmp/old && dpkg -i /tmp/old.deb",
    );
    has(&upgrades(&lab).join(" "), &["libpq5"]);

    // From here on, the simulation uses the hosts' own package lists.
    for node in lab.nodes() {
        lab.root(&node, "apt-get -q update").exits(0);
    }
    root(&lab, "DEBIAN_FRONTEND=noninteractive apt-get -qy install --no-install-recommends unattended-upgrades");
    // The timer is enabled but not started, so it installs nothing during the test.
    root(&lab, "systemctl unmask apt-daily-upgrade.timer && systemctl enable apt-daily-upgrade.timer");
    root(
        &lab,
        r#"echo 'APT::Periodic::Enable "1"; APT::Periodic::Unattended-Upgrade "1";' >/etc/apt/apt.conf.d/zz-test"#,
    );
    let found = check(&lab, 0);
    has(&found("package.available"), &["\"ok\""]);
    has(&found("package.version"), &["2.6.12", "has version 3.0."]);
    has(&found("host.updates"), &["unattended-upgrades can upgrade postgresql-17"]);

    let settings =
        r#"Unattended-Upgrade::Package-Blacklist { "postgresql-"; }; Unattended-Upgrade::Automatic-Reboot "true";"#;
    root(&lab, &format!("echo '{settings}' >>/etc/apt/apt.conf.d/zz-test"));
    root(&lab, r"printf 'Package: haproxy\nPin: version *\nPin-Priority: -1\n' >/etc/apt/preferences.d/test");
    // Only the name of the service is that of fapolicyd.
    root(
        &lab,
        "mkdir /etc/fapolicyd && echo 'deny perm=execute all : all' >/etc/fapolicyd/compiled.rules && systemd-run -u fapolicyd sleep 600",
    );
    let found = check(&lab, 5);
    has(&found("package.available"), &["no package repository offers haproxy", "haproxy.install: source"]);
    has(&found("host.fapolicyd"), &["dir=/opt/quorate/"]);
    assert!(found("host.updates").contains("can reboot") && !found("host.updates").contains("can upgrade"));
    lab.down();
}

fn with_dnf() {
    let lab = Lab::fresh("fc9", &["--like", "rhel9"]);
    let plain = fs::read_to_string(lab.inventory()).expect("the lab's inventory");
    let packaged = plain + "\netcd: {install: package}\nhaproxy: {install: package, version: 2.4.22}\n";
    fs::write(lab.inventory(), &packaged).expect("the lab's inventory");
    assert_eq!(upgrades(&lab), [""; 0]);
    root(&lab, "dnf -qy downgrade openssl-libs openssl openssh openssh-server openssh-clients");
    // PGDG, whose PostgreSQL needs the newer OpenSSL, is not set up yet.
    has(&upgrades(&lab).join(" "), &["openssl-libs", "openssh-server"]);
    let found = check(&lab, 0);
    has(&found("package.version"), &["has version 2.8.14"]);
    has(&found("version.known-bad"), &["etcd 3.5.1 on db01"]);

    fs::write(lab.inventory(), packaged.replace("  version: 15", "  version: 13")).expect("the lab's inventory");
    has(&check(&lab, 5)("package.available"), &["postgresql13-server", "end of life"]);
    lab.verb(&["apply"]).exits(5);
    root(&lab, "! ls /var/lib/quorate/cluster /etc/yum.repos.d/pgdg*");
    lab.down();
}
