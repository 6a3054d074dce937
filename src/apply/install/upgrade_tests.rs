//! Tests the scripts that query and install newer packages, with the real shell and simulated package managers.

use std::os::unix::fs::PermissionsExt as _;
use std::process::Command;

use crate::cluster::{Os, OsFamily, PackageSource, Version};
use crate::platform::{self, Platform};

/// Runs a script for a package, with `tools` in its PATH. Returns whether it succeeded, and its output.
fn run(script: &str, package: &str, tools: &[(&str, &str)]) -> (bool, String) {
    let folder = tempfile::tempdir().unwrap();
    let here = folder.path().to_str().unwrap();
    for (name, text) in tools {
        let path = folder.path().join(name);
        std::fs::write(&path, format!("#!/bin/sh\n{text}\n")).unwrap();
        std::fs::set_permissions(&path, std::fs::Permissions::from_mode(0o755)).unwrap();
    }
    let path = format!("{here}:{}", std::env::var("PATH").unwrap());
    let script = script
        .replace("/run", here)
        .replace("/etc/apt/sources.list.d", here)
        .replace("/etc/dnf", here)
        .replace("/var/lib/quorate", here);
    let output = Command::new("/bin/sh").args(["-c", &script, "sh", package]).env("PATH", path).output().unwrap();
    let said = [output.stdout, output.stderr].concat();
    (output.status.success(), String::from_utf8(said).unwrap())
}

fn platform(family: OsFamily, id: &str, version: &str) -> &'static dyn Platform {
    platform::of(&Os { family, id: id.to_owned(), version: Version::parse(version).unwrap() }).unwrap()
}

#[test]
fn an_archive_that_has_nothing_to_do_with_the_package_may_be_out_of_reach() {
    const POLICY: &str = r"[ $1 = policy ] || { echo 'Version: 17.6-1'; exit; }
[ $# = 2 ] || { cat <<'END'; exit; }
Package files:
 100 /var/lib/dpkg/status
     release a=now
 500 http://security.example/debian-security trixie-security/main amd64 Packages
     release v=13,o=Debian,a=stable-security,n=trixie-security,l=Debian-Security,c=main,b=amd64
 500 http://deb.example/debian trixie/main amd64 Packages
     release v=13.1,o=Debian,a=stable,n=trixie,l=Debian,c=main,b=amd64
 500 https://packages.example/tools stable/main amd64 Packages
     release o=Somebody Else,a=stable,n=stable,c=main,b=amd64
END
cat <<'END'
postgresql-17:
  Installed: 17.6-1
  Candidate: 17.6-1
  Version table:
 *** 17.6-1 500
        500 http://deb.example/debian trixie/main amd64 Packages
        100 /var/lib/dpkg/status
END";
    let offers = |unreachable: &str, policy: &str| {
        let update = format!("echo 'W: Failed to fetch {unreachable}/dists/x/InRelease  Could not connect'");
        let installed = "case $3 in *Status*) ;; *) printf 17.6-1 ;; esac";
        let tools = [("apt-get", update.as_str()), ("apt-cache", policy), ("dpkg-query", installed)];
        let tools = [&tools[..], &[("dpkg", "exit 1"), ("apt-mark", "")]].concat();
        run(platform(OsFamily::Debian, "debian", "13").offer_script(), "postgresql-17", &tools)
    };
    let madison = format!(
        "[ $1 != madison ] || {{ echo ' postgresql-17 | 17.6-1 | http://deb.example/debian trixie/main amd64 Packages'; exit; }}\n{POLICY}"
    );
    assert_eq!(offers("https://packages.example/tools", &madison), (true, "17.6-1\t17.6-1\t\n".to_owned()));
    // No repository has the installed version any more.
    assert_eq!(offers("https://packages.example/tools", POLICY), (true, "17.6-1\t17.6-1\t\nirreversible\n".to_owned()));
    for related in ["http://deb.example/debian", "http://security.example/debian-security"] {
        let (done, said) = offers(related, POLICY);
        assert!(!done && said.contains(related), "{said}");
    }
    // No repository is known to have the package, so any of them may.
    assert!(!offers("https://packages.example/tools", "[ $1 = policy ] || echo 'Version: 17.6-1'").0);
}

#[test]
fn an_installed_package_is_no_archive() {
    // The package is offered as soon as the repository is in apt's sources.
    let cache = r#"case $1 in
policy) echo '  Candidate: 17.6-1.pgdg13+1' ;;
*) [ ! -e "${0%/*}/pgdg.sources" ] || echo ' postgresql-17 | 17.6-1.pgdg13+1 | https://mirror.example/apt trixie-pgdg/main amd64 Packages' ;;
esac"#;
    let archive = platform(OsFamily::Debian, "debian", "13").postgresql_archive(PackageSource::Pgdg).unwrap();
    let set_up = format!("set -- https://mirror.example/apt \"$1\" pgdg\n(\n{}\n)", archive.script);
    let script = format!("{set_up} || exit\ncat /etc/apt/sources.list.d/pgdg.sources");
    let (done, said) = run(&script, "postgresql-17", &[("apt-get", ""), ("apt-cache", cache)]);
    assert!(done && said.contains("URIs: https://mirror.example/apt\n"), "{said}");
}

#[test]
fn packages_that_another_run_has_upgraded_meanwhile_are_no_failure() {
    let upgrade = |offered: &str| {
        let dnf = format!("case \"$*\" in *check-update*) exit {offered} ;; esac");
        let rpm = "case \"$*\" in *'%{NAME}'*) echo 'pg.src.rpm postgresql17-server' ;; *SOURCERPM*) echo pg.src.rpm ;; *) echo 17.6 ;; esac";
        run(
            platform(OsFamily::Rhel, "rocky", "9.6").upgrade_script(),
            "postgresql17-server",
            &[("dnf", &dnf), ("rpm", rpm)],
        )
        .0
    };
    assert!(upgrade("0"));
    assert!(!upgrade("100"), "a newer release is on offer still");
}
