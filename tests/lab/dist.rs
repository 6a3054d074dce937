//! quorate as users get it: installed on a lab host, which then installs and verifies a cluster as its control machine.
//!
//! The host has neither the source nor a Rust toolchain. `QUORATE_LAB_DIST` names a directory with the output of `make dist`, and
//! `QUORATE_LAB_INSTALLED` names the `--root` of a finished `cargo install`. Without them, the tests compile quorate.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use crate::harness::{Lab, Run, lock};

const PROJECT: &str = env!("CARGO_MANIFEST_DIR");

/// The lab host that is also the control machine.
const CONTROL: &str = "db01";

/// The operator's home directory on that host.
const HOME: &str = "/home/ops";

pub(crate) fn deb() {
    let lab = Lab::fresh("dist-deb", &["--suite", "bullseye"]);
    upload_packages(&lab);
    let install = "apt-get -q update && apt-get -qy install /var/tmp/dist/quorate_*_$(dpkg --print-architecture).deb";
    lab.root(CONTROL, &format!("export DEBIAN_FRONTEND=noninteractive; {install}")).exits(0);
    // The lab's image may exclude manual pages, so this reads the list of the package.
    let files = lab.root(CONTROL, "dpkg --listfiles quorate").exits(0).out;
    has_all_files(&files, "/usr");
    assert!(files.contains("/usr/share/zsh/vendor-completions/_quorate\n"), "{files}");
    installs_a_cluster(&lab, "/usr/bin/quorate");
    lab.root(CONTROL, "dpkg --purge quorate && ! test -e /usr/bin/quorate && ! test -e /usr/share/quorate").exits(0);

    // The command from the guide.
    let archive = "/var/tmp/dist/quorate-*-linux-$(dpkg --print-architecture).tar.gz";
    lab.root(CONTROL, &format!("tar -C /usr/local --strip-components=1 --no-overwrite-dir -xf {archive}")).exits(0);
    has_all_files(&lab.root(CONTROL, "find /usr/local -type f").exits(0).out, "/usr/local");
    operator(&lab, "/usr/local/bin/quorate verify").exits(0);
    lab.down();
}

pub(crate) fn rpm() {
    let lab = Lab::fresh("dist-rpm", &["--like", "rhel8"]);
    upload_packages(&lab);
    lab.root(CONTROL, "dnf -y install /var/tmp/dist/quorate-*.$(uname -m).rpm && rpm --verify quorate").exits(0);
    let files = lab.root(CONTROL, "rpm --query --list quorate").exits(0).out;
    has_all_files(&files, "/usr");
    assert!(files.contains("/usr/share/zsh/site-functions/_quorate\n"), "{files}");
    installs_a_cluster(&lab, "/usr/bin/quorate");
    lab.root(CONTROL, "dnf -y remove quorate && ! test -e /usr/bin/quorate && ! test -e /usr/share/quorate").exits(0);
    lab.down();
}

pub(crate) fn cargo_install() {
    let directory = tempfile::tempdir().expect("a temporary directory");
    let root =
        std::env::var_os("QUORATE_LAB_INSTALLED").map_or_else(|| install_from_git(directory.path()), PathBuf::from);
    // The programs need the glibc of this machine, so the hosts run the newest Debian.
    let lab = Lab::fresh("dist-cargo", &[]);
    upload(&lab, &root.join("bin"), &format!("{HOME}/.cargo/bin"));
    installs_a_cluster(&lab, &format!("{HOME}/.cargo/bin/quorate"));
    lab.down();
}

/// Installs the last commit from a git URL, and returns the root of the installation.
fn install_from_git(directory: &Path) -> PathBuf {
    let root = directory.join("root");
    let mut cargo = Command::new("cargo");
    // The other tests cover the release profile.
    cargo
        .args(["install", "--debug", "--git", &format!("file://{PROJECT}"), "--root"])
        .arg(&root)
        .current_dir(directory);
    cargo.env("CARGO_TARGET_DIR", Path::new(env!("CARGO_TARGET_TMPDIR")).join("cargo-install"));
    Run::of(cargo.env_remove("QUORATE_COMMIT")).exits(0);
    let commit = Run::of(Command::new("git").args(["rev-parse", "HEAD"]).current_dir(PROJECT)).exits(0).out;
    let version = Run::of(Command::new(root.join("bin/quorate")).arg("--version")).exits(0).out;
    assert_eq!(version, format!("quorate {} ({})\n", env!("CARGO_PKG_VERSION"), &commit[..12]));
    root
}

/// Copies the packages to the control machine and verifies their checksums.
fn upload_packages(lab: &Lab) {
    // The first test compiles the programs. The next one only packages them again.
    let _lock = lock("dist");
    let build = || {
        let target = Path::new(env!("CARGO_TARGET_TMPDIR")).join("dist");
        let architecture = if cfg!(target_arch = "aarch64") { "arm64" } else { "amd64" };
        let mut script = Command::new(Path::new(PROJECT).join("scripts/dist.sh"));
        Run::of(script.arg(architecture).env("CARGO_TARGET_DIR", &target).env_remove("QUORATE_COMMIT")).exits(0);
        target.join("dist")
    };
    let packages = std::env::var_os("QUORATE_LAB_DIST").map_or_else(build, PathBuf::from);
    upload(lab, &packages, "/var/tmp/dist");
    lab.root(CONTROL, "cd /var/tmp/dist && sha256sum --check --strict SHA256SUMS").exits(0);
}

#[track_caller]
fn has_all_files(list: &str, prefix: &str) {
    for file in [
        "bin/quorate",
        "bin/quorate-lab",
        "share/bash-completion/completions/quorate",
        "share/fish/vendor_completions.d/quorate.fish",
        "share/quorate/quorate.schema.json",
        "share/doc/quorate/LICENSE",
        "share/doc/quorate/THIRD-PARTY-LICENSES",
        "share/man/man1/quorate-apply.1.gz",
    ] {
        assert!(list.contains(&format!("{prefix}/{file}\n")), "{file} is missing from:\n{list}");
    }
}

/// Returns the path under which this machine sees a path of the control machine.
fn on_control(lab: &Lab, path: &str) -> PathBuf {
    PathBuf::from(format!("/proc/{}/root{path}", lab.pids()[CONTROL]))
}

/// Copies the files that `to` does not have yet.
fn copy_missing(from: &Path, to: &Path) {
    fs::create_dir_all(to).expect("the destination can be created");
    for entry in fs::read_dir(from).into_iter().flatten().flatten() {
        let destination = to.join(entry.file_name());
        if entry.path().is_dir() {
            copy_missing(&entry.path(), &destination);
        } else if !destination.exists() {
            // Other tests read the cache of this machine at the same time, so the file appears by rename.
            let part = tempfile::NamedTempFile::new_in(to).expect("a temporary file");
            fs::copy(entry.path(), part.path()).expect("the file can be copied");
            part.persist(destination).expect("the file can be renamed");
        }
    }
}

fn upload(lab: &Lab, from: &Path, to: &str) {
    copy_missing(from, &on_control(lab, to));
}

/// Runs a shell command on the control machine as an unprivileged user, in the directory of the inventory.
fn operator(lab: &Lab, command: &str) -> Run {
    let user = format!("setpriv --reuid=ops --regid=ops --init-groups env HOME={HOME} USER=ops");
    lab.root(CONTROL, &format!("cd {HOME}/cluster && {user} {command}"))
}

/// Gives the operator the lab's inventory, secrets and SSH key. The SSH connections are direct, without the lab's relay.
fn upload_inventory(lab: &Lab) {
    let (folder, home) = (lab.folder(), on_control(lab, HOME));
    fs::create_dir_all(home.join("cluster")).expect("the directory can be created");
    for (from, to) in [
        ("key", ".ssh/id_ed25519"),
        ("known_hosts", ".ssh/known_hosts"),
        ("inventory.secrets.yml", "cluster/quorate.secrets.yml"),
    ] {
        fs::copy(folder.join(from), home.join(to)).expect("the file can be copied");
    }
    let text = fs::read_to_string(lab.inventory()).expect("the lab's inventory");
    let lines = text.lines().filter(|line| !line.starts_with("  key: ") && !line.starts_with("  config: "));
    let text = lines.collect::<Vec<_>>().join("\n") + "\n";
    fs::write(home.join("cluster/quorate.yml"), text).expect("the inventory can be written");
}

fn installs_a_cluster(lab: &Lab, quorate: &str) {
    let home = PathBuf::from(std::env::var_os("HOME").expect("a home directory"));
    let cache = std::env::var_os("XDG_CACHE_HOME").map_or_else(|| home.join(".cache"), PathBuf::from).join("quorate");
    // The caches are shared in both directions, so that no program is compiled twice.
    let caches = ["built", "downloads"].map(|name| (cache.join(name), format!("{HOME}/.cache/quorate/{name}")));
    for (here, there) in &caches {
        upload(lab, here, there);
    }
    upload_inventory(lab);
    lab.root(CONTROL, &format!("chown -R ops:ops {HOME} && ! test -e '{PROJECT}/Cargo.toml'")).exits(0);

    let version = operator(lab, &format!("{quorate} --version")).exits(0).out;
    let commit = version.strip_prefix(concat!("quorate ", env!("CARGO_PKG_VERSION"), " ("));
    assert!(commit.is_some_and(|commit| commit.bytes().take_while(u8::is_ascii_hexdigit).count() == 12), "{version}");
    let help = operator(lab, &format!("{quorate} lab --help")).exits(0).out;
    assert!(help.contains("Usage: quorate lab"), "{help}");

    operator(lab, &format!("{quorate} apply --yes")).exits(0);
    for (here, there) in &caches {
        copy_missing(&on_control(lab, there), here);
    }
    let verified = operator(lab, &format!("{quorate} verify")).exits(0);
    assert!(verified.out.contains("0 warn, 0 fail"), "{}", verified.out);
}
