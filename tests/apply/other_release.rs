//! An installed cluster whose hosts have changed to a release that offers another PostgreSQL.

#![allow(clippy::unwrap_used, reason = "a test that can't be set up has failed")]

use quorate::health::{Finding, Level};

use crate::fake::Shared;
use crate::fake::bench::{Bench, changed};

/// Returns hosts with PostgreSQL 17 on Debian 12, which offers 15.
fn on_another_release(servers: &str) -> Shared {
    let (bench, world) = (Bench::new(), Bench::installed());
    let section = |name: &str, text: &str| format!("={name} 0 {}\n{text}\n", text.len());
    world.with(|world| {
        world.added_to_survey = section("servers", servers) + &section("programs", "/usr/lib/postgresql/17/bin");
        for node in &bench.cluster.nodes {
            world.altered.insert(node.name.clone(), ("VERSION_ID=\"13\"".to_owned(), "VERSION_ID=\"12\"".to_owned()));
        }
    });
    world
}

fn ids(findings: &[Finding], level: Level) -> Vec<&str> {
    findings.iter().filter(|finding| finding.level == level).map(|finding| finding.id).collect()
}

#[test]
fn the_installed_major_version_stays_and_only_gets_a_warning() {
    let world = on_another_release("/usr/lib/postgresql/15/bin/postgres /usr/lib/postgresql/17/bin/postgres");
    for version in [None, Some(17)] {
        let bench = changed(|cluster| cluster.postgresql.version = version);
        let (observation, findings) = bench.preview(&world).unwrap();
        assert!(observation.hosts.values().all(|host| host.postgresql == 17), "{version:?}");
        assert_eq!(ids(&findings, Level::Down), [""; 0], "{version:?}");
        assert!(ids(&findings, Level::Degraded).contains(&"version.unmaintained"), "{findings:?}");
        assert!(ids(&bench.verify(&world).unwrap(), Level::Degraded).contains(&"version.unmaintained"));
    }
}

#[test]
fn a_version_that_is_neither_installed_nor_offered_is_refused() {
    let findings = changed(|cluster| cluster.postgresql.version = Some(17)).preflight(&on_another_release("")).unwrap();
    assert!(ids(&findings, Level::Down).contains(&"os.supported"), "{findings:?}");
}
