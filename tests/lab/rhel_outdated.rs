//! RHEL-like hosts that are not up to date: installing packages must leave SSH and Python working.
//!
//! The outdated packages are the stand-ins of `lab/src/el/outdated.py`.

use std::fs;
use std::process::Command;

use quorate::cluster::{Os, OsFamily, Version, shell_word};
use quorate::platform::{self, Platform};

use crate::harness::{Lab, Run, fed};

const NODES: [&str; 3] = ["db01", "db02", "db03"];
const OUTDATE: &str = "dnf -qy downgrade openssl-libs openssl openssh openssh-server openssh-clients";
const OLD: &str = "3.0.7-6.el9_2 8.7p1-29.el9_2 8.7p1-29.el9_2";
const NEW: &str = "3.5.1-3.el9 8.7p1-46.el9 8.7p1-46.el9";
const PLUGINS: &str = "/usr/lib/python3/dist-packages/dnf-plugins";

/// A dnf plugin that breaks sshd while the new OpenSSL is installed. With /opt/lab/for-good, a downgrade does not repair it.
const BREAKS_SSHD: &str = r#"
import os, dnf
class BreaksSshd(dnf.Plugin):
    name = "breaks-sshd"
    def transaction(self):
        path = "/etc/ssh/sshd_config.d/broken.conf"
        if not os.path.exists("/usr/lib64/libcrypto.so.3.0.7"):
            open(path, "w").write("NoSuchOption yes\n")
        elif os.path.exists(path) and not os.path.exists("/opt/lab/for-good"):
            os.remove(path)
"#;

/// A dnf plugin that hides newer OpenSSH packages from transactions but not from queries, as `versionlock` does.
const LOCKS_OPENSSH: &str = r#"
import dnf
class LocksOpenssh(dnf.Plugin):
    name = "locks-openssh"
    def __init__(self, base, cli):
        super().__init__(base, cli)
        self.base, self.cli = base, cli
    def sack(self):
        if self.cli and self.cli.demands.resolving:
            self.base.sack.add_excludes(self.base.sack.query().upgrades().filter(name__glob="openssh*"))
"#;

/// A dnf plugin that completes the address of a repository, as those of cloud images do.
const REGION: &str = r#"
import dnf
class Region(dnf.Plugin):
    name = "region"
    def config(self):
        print("Setting the region")
        repo = self.base.repos["cloud"]
        repo.baseurl = [url.replace("REGION", "rhel9") for url in repo.baseurl]
"#;

pub(crate) fn packages_on_outdated_hosts() {
    let lab = Lab::fresh("outdated", &["--like", "rhel9"]);
    let text = fs::read_to_string(lab.inventory()).expect("the lab's inventory");
    let packaged = "\netcd: {install: package}\nhaproxy: {install: package}\nkeepalived: {install: package}\n";
    fs::write(lab.inventory(), text + packaged).expect("the lab's directory is writable");
    repositories_are_tested_with_plugins(&lab);
    expat_is_upgraded_for_pip(&lab);
    // An outdated dnf does not know the variables for the minor release.
    on_all(&lab, &format!("{OUTDATE} && rm /etc/dnf/vars/releasever_m*"));
    a_frozen_mirror_is_explained(&lab);
    openssl_is_not_upgraded_without_openssh(&lab);
    a_broken_sshd_is_rolled_back(&lab);
    one_host_at_most_is_locked_out(&lab);
    installs(&lab);
    lab.watch();
    upgrades_and_downgrades(&lab);
    reboots_with_updates(&lab);
    installs_from_a_bundle(&lab);
    lab.down();
}

fn rhel9() -> &'static dyn Platform {
    let version = Version::parse("9.7").expect("a version");
    platform::of(&Os { family: OsFamily::Rhel, id: "rhel".to_owned(), version }).expect("a supported system")
}

fn output(lab: &Lab, node: &str, script: &str) -> String {
    lab.root(node, script).exits(0).out.trim().to_owned()
}

fn on_all(lab: &Lab, script: &str) {
    std::thread::scope(|scope| {
        for node in NODES {
            scope.spawn(move || output(lab, node, script));
        }
    });
}

/// Returns the script that installs a dnf plugin.
fn plugin(name: &str, source: &str) -> String {
    format!("printf %b {} >{PLUGINS}/{name}.py", shell_word(source.replace('\\', "\\\\").replace('\n', "\\n")))
}

/// Returns the script that sets the minor release in os-release, and locks the distribution's repositories at 9.2 or unlocks them.
fn release(minor: &str, locked: bool) -> String {
    let lock = if locked { "echo 9.2 >/etc/dnf/vars/releasever" } else { "rm -f /etc/dnf/vars/releasever" };
    format!(
        r#"sed -i 's/^VERSION_ID=.*/VERSION_ID="{minor}"/' /usr/lib/os-release && mkdir -p /etc/dnf/vars && {lock}"#
    )
}

/// Returns the installed releases of OpenSSL and OpenSSH.
fn libraries(lab: &Lab, node: &str) -> String {
    output(lab, node, "rpm -q --qf '%{VERSION}-%{RELEASE} ' openssl-libs openssh-server openssh-clients")
}

fn postgresql(lab: &Lab, node: &str) -> String {
    output(lab, node, "rpm -q --qf '%{VERSION}-%{RELEASE}' postgresql15-server")
}

/// Returns the directory of the PGDG repository that a host uses.
fn directory(lab: &Lab, node: &str) -> String {
    output(lab, node, "sed -n 's,^baseurl=.*/,,p' /etc/yum.repos.d/pgdg-redhat-all.repo | sort -u | cut -d - -f 1,2")
}

fn accepts_logins(lab: &Lab, node: &str) -> bool {
    Run::of(Command::new("ssh").arg("-F").arg(lab.folder().join("ssh_config")).args([node, "true"])).code == 0
}

/// Runs `apply`, which must fail with this text while it installs packages. A host that builds Patroni exits with 8.
#[track_caller]
fn apply_fails(lab: &Lab, text: &str) -> String {
    let run = lab.verb(&["apply", "--yes"]);
    assert!([8, 9].contains(&run.code) && run.err.contains(text), "{}\n{}{}", run.code, run.out, run.err);
    eprintln!("{text}: {:.0} s\n{}", run.took.as_secs_f64(), run.err);
    run.err
}

#[track_caller]
fn all_hosts_are_as_before(lab: &Lab) {
    for node in NODES {
        assert_eq!((libraries(lab, node).as_str(), accepts_logins(lab, node)), (OLD, true), "{node}");
        assert_eq!(output(lab, node, "rpm -qa 'postgresql*'"), "", "{node}");
    }
}

fn repositories_are_tested_with_plugins(lab: &Lab) {
    let repository = "printf '[cloud]\\nbaseurl=https://cdn.redhat.com/content/dist/REGION/9/$basearch/baseos/os\\n'";
    output(lab, "db01", &format!("{repository} >/etc/yum.repos.d/cloud.repo"));
    assert!(output(lab, "db01", rhel9().reach_script()).contains("REGION"));
    output(lab, "db01", &plugin("region", REGION));
    assert_eq!(output(lab, "db01", rhel9().reach_script()), "");
    output(lab, "db01", &format!("rm /etc/yum.repos.d/cloud.repo {PLUGINS}/region.py"));
}

fn expat_is_upgraded_for_pip(lab: &Lab) {
    let install = format!("set -- python3 python3-pip\n{}", rhel9().install_script());
    output(lab, "db01", "dnf -qy downgrade expat && ! python3 -c 'import pyexpat'");
    output(lab, "db01", &release("9.2", true));
    lab.root("db01", &install).exits(84);
    output(lab, "db01", &release("9.7", false));
    output(lab, "db01", &install);
    output(lab, "db01", "python3 -c 'import pyexpat'");
}

/// PGDG has no directory for 9.3, and the packages for the newest minor release need a newer OpenSSL.
fn a_frozen_mirror_is_explained(lab: &Lab) {
    on_all(lab, &release("9.3", true));
    let error = apply_fails(lab, "needs a newer system library");
    assert!(error.contains("nothing provides libcrypto.so.3") && error.contains("/etc/dnf/vars/releasever"), "{error}");
    assert_eq!(directory(lab, "db01"), "rhel-9");
    on_all(lab, &release("9.7", false));
}

fn openssl_is_not_upgraded_without_openssh(lab: &Lab) {
    on_all(lab, "echo 'exclude=openssh*' >>/etc/dnf/dnf.conf");
    apply_fails(lab, "would upgrade OpenSSL without OpenSSH");
    all_hosts_are_as_before(lab);
    assert_eq!(directory(lab, "db01"), "rhel-9.7");
    on_all(lab, "sed -i /^exclude=/d /etc/dnf/dnf.conf");
}

fn a_broken_sshd_is_rolled_back(lab: &Lab) {
    on_all(lab, &plugin("breaks_sshd", BREAKS_SSHD));
    let error = apply_fails(lab, "the upgraded packages were rolled back");
    assert!(error.contains("NoSuchOption"), "{error}");
    all_hosts_are_as_before(lab);
}

fn one_host_at_most_is_locked_out(lab: &Lab) {
    on_all(lab, "touch /opt/lab/for-good");
    let error = apply_fails(lab, "could not repair SSH");
    let locked_out: Vec<&str> = NODES.into_iter().filter(|node| !accepts_logins(lab, node)).collect();
    let [node] = locked_out[..] else { panic!("locked out of {locked_out:?}") };
    assert!(error.contains(&format!("Do not reboot {node}")), "{error}");
    // The user repairs the host with the command from the hint, after quorate has exited.
    let rescue = error.split('`').find(|text| text.starts_with("ssh -S ")).expect("the hint has a command");
    let words: Vec<&str> = rescue.split(' ').skip(1).collect();
    let ssh = |options: &[&str]| {
        let mut ssh = Command::new("ssh");
        ssh.args(["-o", "ProxyCommand=false"]).args(options).args(&words);
        ssh
    };
    let repair = "rm /etc/ssh/sshd_config.d/broken.conf; systemctl reset-failed sshd; systemctl restart sshd";
    fed(ssh(&[]).arg("sudo sh"), repair).exits(0);
    Run::of(&mut ssh(&["-O", "exit"])).exits(0);
    on_all(lab, &format!("rm {PLUGINS}/breaks_sshd.py"));
    all_hosts_are_as_before(lab);
}

/// db03 stays at 9.2 and gets the packages for that release.
fn installs(lab: &Lab) {
    output(lab, "db03", &release("9.2", true));
    lab.verb(&["apply", "--yes"]).exits(0);
    for (node, expected, pgdg) in [("db01", NEW, "rhel-9.7"), ("db02", NEW, "rhel-9.7"), ("db03", OLD, "rhel-9.2")] {
        assert_eq!((libraries(lab, node).as_str(), directory(lab, node).as_str()), (expected, pgdg), "{node}");
        assert!(accepts_logins(lab, node), "{node}");
    }
}

fn upgrades_and_downgrades(lab: &Lab) {
    let former = postgresql(lab, "db03");
    // The host is no longer locked, and the repository has dropped the installed release.
    output(lab, "db03", &release("9.7", false));
    output(lab, "db03", r"sed -i '/^\[pgdg15\]/a exclude=postgresql15*-1PGDG*' /etc/yum.repos.d/pgdg-redhat-all.repo");
    output(lab, "db03", "mv /var/lib/quorate/packages /root/");
    let plan = lab.verb(&["upgrade", "db03"]).exits(5).err;
    assert!(plan.contains("cannot be undone"), "{plan}");
    output(lab, "db03", "mv /root/packages /var/lib/quorate/");

    output(lab, "db03", &plugin("locks_openssh", LOCKS_OPENSSH));
    let refused = lab.root("db03", &format!("set -- postgresql15-server\n{}", rhel9().upgrade_script()));
    refused.exits(81);
    assert_eq!(libraries(lab, "db03"), OLD);
    output(lab, "db03", &format!("rm {PLUGINS}/locks_openssh.py"));

    let upgraded = lab.verb(&["upgrade", "db03", "--yes"]).exits(0);
    assert!(!upgraded.err.contains("cannot be undone"), "{}", upgraded.err);
    assert_eq!((postgresql(lab, "db03"), libraries(lab, "db03").as_str()), (postgresql(lab, "db01"), NEW));
    assert!(accepts_logins(lab, "db03"));
    lab.verb(&["upgrade", "db03", "--to", &former, "--yes"]).exits(0);
    assert_eq!(postgresql(lab, "db03"), former);
}

/// The repositories offer newer releases of expat and of PostgreSQL for db03, and only expat may be updated.
fn reboots_with_updates(lab: &Lab) {
    let boot_id = || output(lab, "db03", "cat /proc/sys/kernel/random/boot_id");
    let (former_boot, former_postgresql) = (boot_id(), postgresql(lab, "db03"));
    assert_ne!(former_postgresql, postgresql(lab, "db01"));
    output(lab, "db03", "dnf -qy downgrade expat && ! python3 -c 'import pyexpat'");
    lab.verb(&["reboot", "db03", "--update", "--yes"]).exits(0);
    assert_ne!(boot_id(), former_boot);
    output(lab, "db03", "python3 -c 'import pyexpat'");
    assert_eq!(postgresql(lab, "db03"), former_postgresql);
}

fn installs_from_a_bundle(lab: &Lab) {
    let folder = tempfile::tempdir().expect("a directory");
    let bundle = folder.path().join("lab.bundle");
    let bundle = bundle.to_str().expect("a path");
    lab.verb(&["bundle", "create", "--on", "db01", "-o", bundle]).exits(0);
    output(lab, "db02", &format!("rpm -e postgresql15-contrib && {OUTDATE} && mv /etc/yum.repos.d/redhat.repo /root/"));
    assert_eq!(libraries(lab, "db02"), OLD);
    lab.verb(&["apply", "--yes", "--bundle", bundle]).exits(0);
    assert_eq!(libraries(lab, "db02"), NEW);
    assert!(accepts_logins(lab, "db02"));
}
