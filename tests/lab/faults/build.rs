//! Exit 7: a download is missing or is not the pinned one. Exit 8: a compile fails. Neither activates anything.

use std::collections::BTreeSet;
use std::fs;
use std::io::{BufRead, BufReader};
use std::path::PathBuf;
use std::process::Stdio;

use super::bench::{Bench, Fingerprint, NODES, Variant, differences};
use crate::harness::until;

/// Only HAProxy is built from source, so that one download and one compile are all there is to fail.
const ONLY_HAPROXY: &str = "etcd:\n  install: package\npatroni:\n  install: package\nkeepalived:\n  install: package\n";

const JOB: &str = "quorate-job-build-haproxy-3.0.11.service";

/// An inventory that builds only HAProxy, with an empty cache and no way to upstream.
pub(super) fn cold(bench: &Bench, name: &str) -> (Variant, Vec<(&'static str, String)>) {
    let variant = bench.variant(name);
    variant.add(ONLY_HAPROXY);
    let cache = variant.path("cache").display().to_string();
    // Port 9 of this machine refuses: nothing leaves it. What a test serves itself is asked directly.
    let nowhere = || "http://127.0.0.1:9".to_owned();
    let environment = [("https_proxy", nowhere()), ("http_proxy", nowhere()), ("no_proxy", "127.0.0.1".to_owned())];
    (variant, [("XDG_CACHE_HOME", cache)].into_iter().chain(environment).collect())
}

pub(super) fn borrowed<'a>(environment: &'a [(&'static str, String)]) -> Vec<(&'a str, &'a str)> {
    environment.iter().map(|(name, value)| (*name, value.as_str())).collect()
}

/// Every file below a folder.
pub(super) fn files(folder: &std::path::Path) -> Vec<PathBuf> {
    let Ok(entries) = fs::read_dir(folder) else { return Vec::new() };
    let paths = entries.map(|entry| entry.expect("an entry").path());
    paths.flat_map(|path| if path.is_dir() { files(&path) } else { vec![path] }).collect()
}

pub(super) fn downloads(bench: &Bench) {
    // A folder of downloads with another file under the right name.
    let (variant, environment) = cold(bench, "corrupted");
    let downloads = variant.path("downloads");
    fs::create_dir(&downloads).expect("a folder");
    let wrong = downloads.join("haproxy-3.0.11.tar.gz");
    fs::write(&wrong, "<html>captive portal</html>").expect("a file of ours");
    variant.edit("inventory.yml", "artifacts:\n", &format!("artifacts:\n  folder: {}\n", downloads.display()));
    let said = ["haproxy-3.0.11.tar.gz", "checksum mismatch", "SHA-256", "nothing was unpacked"];
    bench.refuses_with(&variant.inventory(), &["apply"], &borrowed(&environment), 7, &said);
    assert_eq!(files(&variant.path("cache")), Vec::<PathBuf>::new(), "wrong bytes were kept");
    assert!(wrong.exists(), "a file in the operator's own folder is the operator's");

    // Nobody serves it.
    let (variant, environment) = cold(bench, "unreachable");
    let text = fs::read_to_string(variant.inventory()).expect("a file of ours");
    let text: String =
        text.lines().filter(|line| !line.contains("debian_archive")).map(|line| format!("{line}\n")).collect();
    let text = text.replace("artifacts:\n", "artifacts:\n  mirror: http://127.0.0.1:9/mirror\n");
    fs::write(variant.inventory(), text).expect("a file of ours");
    let said = ["could not download haproxy-3.0.11.tar.gz", "http://127.0.0.1:9/mirror", "`artifacts.folder`"];
    bench.refuses_with(&variant.inventory(), &["apply"], &borrowed(&environment), 7, &said);

    // Nobody has pinned it.
    let (variant, environment) = cold(bench, "unpinned");
    variant.add("haproxy:\n  version: 3.0.99\n");
    let said = [
        "haproxy 3.0.99 (source) is not in the catalog of pinned downloads with known checksums; available versions: ",
        "3.0.11",
        "install: package",
    ];
    bench.refuses_with(&variant.inventory(), &["apply"], &borrowed(&environment), 7, &said);
}

/// `check` tries what an installation would download: by the hosts, by the one that builds, and here.
pub(super) fn no_way_out(bench: &Bench) {
    let (variant, environment) = cold(bench, "way-out");
    let check = |environment: &[(&str, &str)]| bench.run(&variant.inventory(), &["check"], environment).exits(0).out;
    let cache: Vec<_> = environment.into_iter().filter(|(name, _)| *name == "XDG_CACHE_HOME").collect();
    let open = check(&borrowed(&cache));
    assert!(open.contains("all required downloads are reachable") && !open.contains("WARN  net.downloads"), "{open}");

    variant.edit("inventory.yml", "artifacts:\n", "artifacts:\n  proxy: http://127.0.0.1:9\n");
    let said = ["  net.downloads  ", "could not reach http", "/InRelease", "  this machine  ", "haproxy-3.0.11.tar.gz"];
    bench.refuses_with(&variant.inventory(), &["check"], &borrowed(&cache), 0, &said);

    // What could not be reached is told, not only what is missing for that.
    variant.edit("inventory.yml", ONLY_HAPROXY, &format!("{ONLY_HAPROXY}haproxy:\n  install: package\n"));
    for node in NODES {
        bench.root(node, "rm -rf /var/lib/apt/lists/*");
    }
    let run = bench.run(&variant.inventory(), &["apply"], &[]).exits(9);
    bench.says(&run, &["Unable to locate package", "Failed to fetch http", "127.0.0.1:9"]);
    bench.run(&variant.inventory(), &["destroy", "--confirm", "lab"], &[]).exits(0);
    bench.forget();
}

/// Packages come while programs are being built, so a first run whose build fails leaves them, and none of their services starts, not even at
/// a reboot. After this run the hosts have them, and whatever else a failed build leaves stands out.
pub(super) fn packages_stay(bench: &Bench) {
    let (variant, environment) = cold(bench, "packages");
    variant.add("haproxy: {version: 3.0.98}");
    let pin = format!(
        "artifacts:\n  via: host\n  pins:\n    - {{component: haproxy, version: 3.0.98, kind: source, file: none.tar.gz, sha256: {}, url: 'http://127.0.0.1:9/none.tar.gz'}}\n",
        "a".repeat(64)
    );
    variant.edit("inventory.yml", "artifacts:\n", &pin);
    bench.run(&variant.inventory(), &["apply"], &borrowed(&environment)).exits(7);
    let init = || bench.lab.pids().remove("db02");
    let before = init();
    bench.try_root("db02", "systemctl reboot");
    until("the reboot", || init().filter(|now| Some(now) != before.as_ref()));
    until("the end of the boot", || {
        let state = bench.try_root("db02", "systemctl is-system-running").out;
        matches!(state.trim(), "running" | "degraded").then_some(())
    });
    for node in NODES {
        // That time is 0 for a unit that systemd has not tried to start since the boot.
        let tried = "systemctl show -p Id,LoadState,ConditionTimestampMonotonic etcd patroni keepalived";
        let tried = bench.root(node, tried);
        let count = |line: &str| tried.lines().filter(|one| *one == line).count();
        assert_eq!((count("LoadState=loaded"), count("ConditionTimestampMonotonic=0")), (3, 3), "{node}: {tried}");
    }
}

/// Returns what differs on the hosts, but for what a build needs and the run's own record.
pub(super) fn left_by_a_build(bench: &Bench, before: &Fingerprint) -> Vec<String> {
    let after = bench.fingerprint();
    let packaged = bench.root("db01", "dpkg-query -L $(dpkg-query -Wf '${binary:Package} ')");
    let packaged: BTreeSet<&str> = packaged.lines().collect();
    let records = ["var/lib/quorate/journal", "var/lib/quorate/cluster"];
    let is_record = |line: &str| line.split_whitespace().any(|word| records.contains(&word));
    let mut left = differences(before, &after);
    left.retain(|line| !is_record(line) && !belongs_to_a_build(line, &packaged));
    left
}

/// The first compiler in the build host's PATH is broken. Build packages and the account quorate-build may appear on the
/// build host: they are what a build needs. All else, on all hosts, stays.
pub(super) fn failing_compile(bench: &Bench) {
    let (variant, environment) = cold(bench, "compile");
    // The source itself is real: from the developer's cache or the archive that the lab's inventory names.
    let environment: Vec<_> = environment.into_iter().filter(|(name, _)| *name == "XDG_CACHE_HOME").collect();
    bench.root(
        "db01",
        r#"for name in gcc cc; do printf '#!/bin/sh\necho "$0: broken on purpose" >&2\nexit 1\n' >/usr/sbin/$name; chmod 755 /usr/sbin/$name; done"#,
    );
    let before = bench.before();
    let run = bench.run(&variant.inventory(), &["apply"], &borrowed(&environment)).exits(8);
    let said = [
        "db01: building haproxy 3.0.11 failed",
        "broken on purpose",
        "no service was started or reconfigured",
        "quorate apply",
    ];
    bench.says(&run, &said);
    let left = left_by_a_build(bench, &before);
    assert!(left.is_empty(), "a failed build left:\n{}", left.join("\n"));
    assert!(bench.root("db01", "ls /var/tmp").lines().all(|name| name.starts_with("systemd-private-")));
    assert!(files(&variant.path("cache")).iter().all(|path| !path.to_string_lossy().contains("/built/")));
    bench.root("db01", "rm /usr/sbin/gcc /usr/sbin/cc");
}

/// Kills quorate while HAProxy is being compiled. The next run must attach to the same unit, and finish the installation.
pub(super) fn killed_during_a_build(bench: &Bench) {
    let (variant, environment) = cold(bench, "killed");
    let environment: Vec<_> = environment.into_iter().filter(|(name, _)| *name == "XDG_CACHE_HOME").collect();
    let apply = || {
        let mut command = bench.command(&variant.inventory(), &["apply", "--yes"]);
        command.envs(borrowed(&environment));
        command
    };
    // The recipe runs `strip` once, after the compiler. This one records its unit, and waits for the second run.
    let strip = r#"touch /run/hold-build; install -m 666 /dev/null /run/build-invocations
printf '#!/bin/sh\nsed -n "s/^0:://p" /proc/self/cgroup >>/run/build-invocations\nwhile [ -e /run/hold-build ]; do sleep 0.1; done\nexec /usr/bin/strip "$@"\n' >/usr/sbin/strip
chmod 755 /usr/sbin/strip"#;
    bench.root("db01", strip);
    let invocation = || bench.root("db01", &format!("systemctl show -p InvocationID --value {JOB}")).trim().to_owned();

    let mut first = apply().stdout(Stdio::null()).spawn().expect("quorate starts");
    until("the compiler", || {
        assert!(first.try_wait().expect("its status").is_none(), "the first run ended");
        (bench.try_root("db01", "pgrep -u quorate-build -x cc1").code == 0).then_some(())
    });
    let started = invocation();
    assert_eq!(started.len(), 32, "{started}");
    first.kill().expect("quorate is killed");
    first.wait().expect("quorate ends");
    for node in NODES {
        bench.root(node, "flock -w 300 /run/quorate/lock true");
    }

    let mut second = apply().stderr(Stdio::piped()).spawn().expect("quorate starts");
    let mut lines = BufReader::new(second.stderr.take().expect("a pipe"))
        .lines()
        .map_while(Result::ok)
        .inspect(|line| eprintln!("{line}"));
    let attached = lines.any(|line| line.contains("attaching to the job build-haproxy-3.0.11"));
    let current = invocation();
    bench.root("db01", "rm /run/hold-build");
    lines.for_each(drop);
    assert!(second.wait().expect("quorate ends").success() && attached);
    assert_eq!(current, started);
    let builds = bench.root("db01", "cat /run/build-invocations");
    assert!(builds.lines().count() == 1 && builds.contains(JOB), "{builds}");
    assert_eq!(invocation(), "");
    bench.root("db01", "test ! -e /var/lib/quorate/jobs && ! ls -d /var/tmp/quorate-build-* && /opt/quorate/haproxy-3.0.11+deb13u6/sbin/haproxy -v");
}

/// Whether a difference is a file of a package on the build host, what packages keep about themselves, or the account that builds and
/// the line that says it is ours.
fn belongs_to_a_build(line: &str, packaged: &BTreeSet<&str>) -> bool {
    let kept = ["var/lib/dpkg/", "var/lib/ucf/", "etc/alternatives/", "etc/ld.so.cache"];
    let accounts = [
        "etc/.pwd.lock",
        "etc/passwd",
        "etc/group",
        "etc/shadow",
        "etc/gshadow",
        "etc/subuid",
        "etc/subgid",
        "quorate-build",
    ];
    let made = ["var/lib/quorate", "var/lib/quorate/made"];
    line.starts_with("db01 ")
        && (line.split_whitespace().any(|word| made.contains(&word))
            || kept.iter().chain(&accounts).any(|part| line.contains(part))
            || line.split_whitespace().any(|word| packaged.contains(format!("/{word}").as_str())))
}
