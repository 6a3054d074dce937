//! The packages that quorate chooses on RHEL 8, with the hosts' real dnf. No cluster is installed.

use std::fs;

use quorate::cluster::{Os, OsFamily, Version, shell_word};
use quorate::platform::{self, LibraryUser};

use crate::harness::Lab;

pub(crate) fn python_and_epel() {
    let lab = Lab::fresh("packages8", &["--like", "rhel8"]);
    let inventory = fs::read_to_string(lab.inventory()).expect("the lab's inventory");
    let with_postgis = inventory.replace("\npostgresql:\n", "\npostgresql:\n  extensions: [postgis]\n");
    assert_ne!(with_postgis, inventory);
    fs::write(lab.inventory(), with_postgis).expect("the lab's directory is writable");

    // db01 stands for a node that an earlier release has begun to install.
    lab.root("db01", "dnf -qy install python3.11 && mkdir -p /var/lib/quorate && echo lab >/var/lib/quorate/cluster")
        .exits(0);
    // The plan fails if its simulation of the installation does not find the libraries of PostGIS.
    let actions = lab.verb(&["plan", "--json"]).exits(0).records("action");
    let preparation = |node: &str| {
        let id = format!("{node}/host/prepare");
        actions.iter().find(|action| action["id"] == id.as_str()).expect("a preparation").clone()
    };
    assert!(preparation("db02")["upgrades"].is_array(), "no simulation: {}", preparation("db02"));
    assert!(preparation("db02").to_string().contains("python3.12"), "{}", preparation("db02"));
    assert!(!preparation("db01").to_string().contains("python3.12"), "{}", preparation("db01"));
    lab.root(
        "db02",
        "dnf -qy install python3.12 python3.12-pip && python3.12 -m venv /tmp/v && test -L /tmp/v/bin/python3.12",
    )
    .exits(0);

    assert!(!adds_epel(&lab, "db02", LibraryUser::Pgbackrest), "the outdated libssh2 is enough without SFTP");
    assert_ne!(lab.root("db02", "dnf -qy install hdf5").code, 0);
    assert!(adds_epel(&lab, "db02", LibraryUser::Postgis));
    lab.root("db02", "dnf -qy install hdf5").exits(0);

    assert!(adds_epel(&lab, "db03", LibraryUser::PgbackrestWithSftp));
    let installed = lab.root("db03", "dnf -qy install libssh2 >&2 && rpm -q --qf '%{VERSION}' libssh2").exits(0);
    assert_eq!(installed.out, "1.11.0");
    // A mirror of EPEL under another name is enough.
    lab.root("db03", "cd /etc/yum.repos.d && mv epel.repo mirror.repo").exits(0);
    assert!(!adds_epel(&lab, "db03", LibraryUser::PgbackrestWithSftp));
    lab.down();
}

/// Runs the script that sets up the repository for a program's libraries, and returns whether the host has EPEL afterwards.
fn adds_epel(lab: &Lab, node: &str, user: LibraryUser) -> bool {
    let os = Os { family: OsFamily::Rhel, id: "rhel".to_owned(), version: Version::of_two(8, 10) };
    let (epel, requirement) = platform::of(&os).ok().and_then(|rhel| rhel.library_archive(user)).expect("EPEL");
    lab.root(node, &format!("set -- {} {}\n{}", epel.base, shell_word(requirement), epel.script)).exits(0);
    lab.root(node, &format!("test -e {}", epel.mark)).code == 0
}
