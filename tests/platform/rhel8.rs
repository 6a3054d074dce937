//! The choice of Python on RHEL 8.

#![allow(clippy::unwrap_used, reason = "a test that cannot be set up has failed")]

use quorate::cluster::{Daemon, Facts, OsFamily};
use quorate::platform;

use crate::common;

const PATRONI: Option<&str> = Some("/opt/quorate/patroni-4.1.5");

/// Returns the Python package for a host. `paths` and `bundled` are separated by spaces.
fn package(release: &str, paths: &str, patroni: Option<&str>, bundled: &str) -> &'static str {
    let words = |text: &str| text.split_whitespace().map(str::to_owned).collect::<Vec<_>>();
    let os = common::os(OsFamily::Rhel, "rhel", release);
    let python = platform::prescribed_python(&os, &words(paths), patroni, &words(bundled));
    let facts = Facts { python, ..common::facts(&common::cluster(3), &os).into_values().next().unwrap() };
    let platform = platform::of_host(&facts).unwrap();
    let package = platform.python_packages()[0];
    assert_eq!(platform.python(), format!("/usr/bin/{package}"));
    assert_eq!(platform.build_packages(Daemon::Patroni), [package, &format!("{package}-pip")]);
    package
}

#[test]
fn a_new_host_gets_the_newest_python_of_its_release() {
    assert_eq!(package("8.10", "", PATRONI, ""), "python3.12");
    assert_eq!(package("8.8", "", PATRONI, ""), "python3.11");
    assert_eq!(package("9.4", "/usr/bin/python3.11", PATRONI, "python3.11"), "python3");
}

#[test]
fn a_node_keeps_its_python_until_it_has_a_newer_one_and_needs_another_patroni() {
    let (old, new) = (Some("/opt/quorate/patroni-4.1.4"), PATRONI);
    let installed = "/usr/bin/python3.11 /opt/quorate/patroni-4.1.4/bin/python3.11";
    for patroni in [old, new, None] {
        assert_eq!(package("8.10", installed, patroni, ""), "python3.11");
    }
    let both = format!("{installed} /usr/bin/python3.12");
    assert_eq!([old, new].map(|patroni| package("8.10", &both, patroni, "")), ["python3.11", "python3.12"]);
}

#[test]
fn a_bundle_decides_for_what_is_not_installed_yet() {
    assert_eq!(package("8.10", "", PATRONI, "tar python3.11"), "python3.11");
    assert_eq!(package("8.10", "", None, "python3.11"), "python3.11");
    assert_eq!(package("8.10", "/usr/bin/python3.11", PATRONI, "python3.12"), "python3.12");
    assert_eq!(package("8.10", "/usr/bin/python3.11", None, "python3.12"), "python3.11");
    assert_eq!(package("8.10", "/opt/quorate/patroni-4.1.5/bin/python3.11", PATRONI, "python3.12"), "python3.11");
}
