//! Versions that are known to be bad: who names them, that the defaults are none, and that docs/reference/known-faults.md is the data's.

#![allow(clippy::unwrap_used, reason = "a test that can't be set up has failed")]
#![allow(clippy::result_large_err, reason = "the error of a run says much, and is made once")]

use std::path::Path;

use quorate::apply::ApplyError;
use quorate::artifact::{Catalogue, Recipe};
use quorate::cluster::{Arch, Cluster, ComponentName, Daemon, InstallMethod, NodeName, OsFamily, Version};
use quorate::component::releases::{self, Here};
use quorate::component::{Desired, Inputs, Program, Templates, assumed_facts, haproxy, tested};
use quorate::health::{Finding, Level};
use quorate::host::Command;
use quorate::plan::{bad_versions_running, untested_versions};
use quorate::protocol::{EtcdOperation, Request};
use quorate::{inventory, platform};

use crate::common::look::{Look, name};
use crate::common::{debian, os};
use crate::fake::bench::{Bench, changed};
use crate::fake::{Fault, Shared};

fn named(findings: &[Finding]) -> Vec<&Finding> {
    findings.iter().filter(|finding| finding.id == "version.known-bad").collect()
}

/// An inventory that asks for an etcd of 2024.
fn old() -> Bench {
    changed(|cluster| {
        cluster.etcd.version = Some(Version::new(3, 5, 16));
        cluster.etcd.install = Some(InstallMethod::Release);
    })
}

#[test]
fn an_old_version_is_named_by_check_plan_and_verify_with_the_line_that_fixes_it() {
    let old = old();
    let bare = old.world();
    let checked = old.preflight(&bare).unwrap();
    let mut planned = Vec::new();
    old.run_if(&bare, |seen| {
        planned = seen.bad_versions(&old.cluster);
        Err(ApplyError::NotApproved(quorate::message::Message::verbatim("only looked at")))
    });
    let verified = old.verify(&old.install()).unwrap();
    let asked_for = "etcd 3.5.16 has a known bug";
    for (findings, text) in
        [(checked, asked_for), (planned, asked_for), (verified, "etcd 3.5.16 on db01, db02, db03 has a known bug")]
    {
        let [finding] = named(&findings)[..] else { panic!("{findings:?}") };
        assert_eq!(finding.level, Level::Degraded);
        assert!(
            finding.text.english().starts_with(text) && finding.text.english().contains("CVE-2026-33413"),
            "{finding:?}"
        );
        let line = finding.remedy.english().split('`').nth(1).unwrap();
        let nodes = ["a", "b", "c"].map(|name| format!("{{name: {name}, address: 192.0.2.{}}}", name.as_bytes()[0]));
        let whole = format!("cluster: ha\nnodes: [{}]\nvip: 192.0.2.9\n{line}\n", nodes.join(", "));
        let cluster = inventory::parse(&whole, Path::new("/nowhere/ha.yml")).unwrap();
        assert_eq!(cluster.etcd.version, Some(Version::new(3, 5, 37)));
    }
}

/// Not every release of etcd can be had as a finished program.
#[test]
fn the_line_that_fixes_a_version_changes_no_more_than_it_has_to() {
    let world = old().install();
    let line = |install| {
        let bench = changed(|cluster| cluster.etcd.install = install);
        named(&bench.verify(&world).unwrap())[0].remedy.english().to_owned()
    };
    assert!(line(Some(InstallMethod::Release)).contains("etcd: { install: source, version: "));
    assert!(line(Some(InstallMethod::Source)).contains("etcd: { version: "));
    assert!(line(None).contains("etcd: { version: "));
}

/// What is asked for and what runs are two things; and an old version that was asked for holds no run up.
#[test]
fn check_judges_what_would_be_installed_and_verify_what_runs() {
    let (old, new) = (old(), Bench::new());
    let world = old.install();
    assert!(named(&new.preflight(&world).unwrap()).is_empty());
    assert_eq!(named(&new.verify(&world).unwrap()).len(), 1);
    let again = old.run(&world).outcome.unwrap();
    assert!(!again.changed && again.findings.iter().all(|finding| finding.level == Level::Ok), "{again:?}");
    assert!(named(&new.verify(&Bench::installed()).unwrap()).is_empty());
}

#[test]
fn a_server_is_judged_by_the_minor_release_that_runs() {
    let says = |number: &str| {
        let mut look = Look::settled();
        let server = look.cluster_state.databases.get_mut(&name("db02")).unwrap();
        number.clone_into(&mut server.parameters.get_mut("server_version_num").unwrap().setting);
        bad_versions_running(&look.cluster, &look.hosts(), &look.cluster_state)
    };
    assert!(says("170012").is_empty(), "{:?}", says("170012"));
    let findings = says("170011");
    let [finding] = &findings[..] else { panic!("{findings:?}") };
    assert!(finding.text.english().starts_with("PostgreSQL 17.11 on db02 has a known bug"), "{finding:?}");
    assert!(
        finding.text.english().contains("CVE-2026-6460") && !finding.text.english().contains("other known bugs"),
        "{finding:?}"
    );
    assert!(finding.remedy.english().contains("17.12 or later"), "{finding:?}");
    // Distributions fix PostgreSQL 13 without another number.
    assert!(says("130023").is_empty());
}

#[test]
fn no_default_version_is_known_to_be_bad() {
    let debians = ["11", "12", "13"].map(debian);
    let ubuntus = ["22.04", "24.04", "26.04"].map(|version| os(OsFamily::Debian, "ubuntu", version));
    let rhels = ["8.10", "9.4", "10.0"].map(|version| os(OsFamily::Rhel, "rhel", version));
    for os in debians.iter().chain(&ubuntus).chain(&rhels) {
        for daemon in Daemon::ALL {
            let version = platform::of(os).unwrap().proven_version(daemon);
            for fault in releases::faults_of(daemon.component(), version) {
                assert_ne!(fault.here, Here::Harms, "{os}: {daemon} {version} has {}", fault.name);
            }
        }
    }
}

#[test]
fn every_version_to_go_to_can_be_installed() {
    let catalogue = Catalogue::embedded().unwrap();
    for (component, fault) in releases::faults().filter(|(_, fault)| fault.here == Here::Harms) {
        if component == ComponentName::Postgresql || quorate::cluster::Pooler::of(component).is_some() {
            continue;
        }
        for (first, _) in fault.releases {
            let program = Program {
                component,
                method: InstallMethod::Source,
                version: releases::better(component, *first).unwrap(),
                interpreter: None,
                root: String::new(),
                links: Vec::new(),
            };
            Recipe::of(&program, &debian("13"), Arch::Amd64, &catalogue).unwrap();
        }
    }
}

#[test]
fn the_committed_tables_are_the_generated_ones() {
    const FROM: &str = "<!-- UPDATE=1 cargo test --test offline component::versions:: writes this table -->\n";
    const TO: &str = "<!-- end of the table -->\n";
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("docs/reference/known-faults.md");
    let text = std::fs::read_to_string(&path).unwrap();
    let mut parts = text.split(FROM);
    let mut new = parts.next().unwrap().to_owned();
    for (part, named) in parts.zip([true, false]) {
        let (_, after) = part.split_once(TO).unwrap();
        let table = releases::table(named);
        new.extend([FROM, table.as_str(), TO, after]);
    }
    assert_eq!(text.matches(FROM).count(), 2);
    if std::env::var_os("UPDATE").is_some() {
        std::fs::write(&path, new).unwrap();
        return;
    }
    assert_eq!(text, new, "UPDATE=1 rewrites it");
}

#[test]
fn a_version_that_one_step_does_not_reach_is_gone_to_by_way_of_another() {
    by_way_of(InstallMethod::Source, Version::new(3, 5, 37), "3.6.18");
    by_way_of(InstallMethod::Release, Version::new(3, 5, 33), "3.6.16");
}

fn by_way_of(method: InstallMethod, way: Version, default: &str) {
    let world = old().install();
    let mut bench = changed(|cluster| cluster.etcd.install = Some(method));
    bench.cluster.etcd.version = Some(way);
    bench.fill();
    bench.cluster.etcd.version = None;
    assert!(
        bench
            .shown(&world, None)
            .lines()
            .next()
            .unwrap()
            .ends_with(&format!("etcd changes to version {way} on the way to {default}")),
        "{}",
        bench.shown(&world, None)
    );
    let first = bench.run(&world).outcome.unwrap();
    assert!(first.has_next_stage && all_run(&world, &way.to_string()));
    let last = bench.run(&world).outcome.unwrap();
    assert!(!last.has_next_stage && all_run(&world, default));
    assert!(!bench.run(&world).outcome.unwrap().changed);
}

/// Members of etcd 3.5 that a run takes to 3.6, and the number of the command that restarts the last of them.
fn to_another_minor_release() -> (Bench, Bench, Shared, usize) {
    let (former, new) = (changed(|cluster| cluster.etcd.version = Some(Version::new(3, 5, 37))), Bench::new());
    let (world, whole) = (former.install(), former.install());
    new.run(&whole).outcome.unwrap();
    let restarts = |(_, command): &(NodeName, Command)| command.id == "activate" && command.args[0] == "etcd.service";
    let last = whole.with(|whole| whole.seen.iter().rposition(restarts).unwrap());
    (former, new, world, last)
}

fn breaks(bench: &Bench, world: &Shared, at: usize, fault: Fault) {
    world.with(|world| world.fault = Some((at, fault)));
    bench.run(world).outcome.unwrap_err();
    world.with(|world| {
        world.assert_fault_fired();
        world.pass(120.0);
    });
}

fn all_run(world: &Shared, version: &str) -> bool {
    world.machines().values().all(|one| one.links["/usr/local/bin/etcd"].contains(&format!("etcd-{version}/")))
}

#[test]
fn a_minor_release_is_taken_back_until_the_last_member_has_it() {
    let (former, new, world, last) = to_another_minor_release();
    breaks(&new, &world, last, Fault::Dead);
    former.run(&world).outcome.unwrap();
    assert!(all_run(&world, "3.5.37"));
    new.run(&world).outcome.unwrap();
    // All have it: its members are told first to keep their data in the former form.
    former.run(&world).outcome.unwrap();
    assert!(all_run(&world, "3.5.37"));
    assert!(said_before(&world).ends_with(&["3.5", "3.5", "3.5"].map(str::to_owned)));
}

/// What members did before they went to another minor release.
fn said_before(world: &Shared) -> Vec<String> {
    let told = |(_, command): &(NodeName, Command)| {
        let Request::Etcd(request) = serde_json::from_slice(&command.stdin).ok()? else { return None };
        match request.operation {
            EtcdOperation::ForceSnapshot => Some("snapshot".to_owned()),
            EtcdOperation::Downgrade { version } => Some(version),
            _ => None,
        }
    };
    world.with(|world| world.seen.iter().filter_map(told).collect())
}

#[test]
fn a_way_is_begun_only_if_it_leads_to_its_end() {
    let world = old().install();
    let bench = |version| {
        let mut bench = Bench::new();
        for way in [Version::new(3, 5, 37), Version::new(3, 6, 18), Version::new(3, 7, 5)] {
            bench.cluster.etcd.version = Some(way);
            bench.fill();
        }
        bench.cluster.etcd.version = Some(version);
        bench
    };
    // Nobody can bring its end.
    let refused = bench(Version::new(3, 6, 99)).run(&world).outcome.unwrap_err();
    assert!(refused.findings().iter().any(|finding| finding.id == "version.unknown"), "{refused:?}");
    assert_eq!(refused.exit_code(), 7);
    assert!(all_run(&world, "3.5.16"));
    let last = bench(Version::new(3, 7, 5));
    for version in ["3.5.37", "3.6.18", "3.7.5"] {
        last.run(&world).outcome.unwrap();
        assert!(all_run(&world, version), "{version}");
    }
    assert_eq!(said_before(&world), ["snapshot"; 3]);
    assert!(!last.run(&world).outcome.unwrap().changed);
}

/// Stopped members are no way around the rules for those that run.
#[test]
fn members_that_are_stopped_go_by_the_same_steps() {
    let world = old().install();
    world.with(|world| {
        for machine in world.machines.values_mut() {
            machine.units.get_mut("etcd.service").unwrap().active = false;
        }
    });
    let refused = changed(|cluster| cluster.etcd.version = Some(Version::new(3, 6, 18))).shown(&world, None);
    assert!(refused.contains("version 3.5.37 on the way to"), "{refused}");
}

/// Its former program would not start on what all have agreed on.
#[test]
fn the_last_member_does_not_go_back_when_the_run_dies_after_its_restart() {
    let (_, new, world, last) = to_another_minor_release();
    breaks(&new, &world, last + 1, Fault::Dead);
    assert!(all_run(&world, "3.6.18"));
    new.run(&world).outcome.unwrap();
}

#[test]
fn only_a_version_with_the_bug_gets_the_rule_against_chunked_requests() {
    let template = "haproxy/haproxy.cfg";
    let without_rule = Templates::embedded_text(template).unwrap().replace("transfer-encoding", "x");
    let overridden = Templates::with_overrides(&[(template.to_owned(), without_rule)].into()).unwrap();
    let mut cluster = crate::common::cluster_with("haproxy: {health_port: 8404}\nmonitoring: {allow_from: [10.9.0.7]}");
    cluster.transition.api_keeps_scheme = true;
    // The health, metrics and statistics ports, and the relays of the health checks.
    for (version, rules) in [(Some(Version::new(3, 0, 11)), 6), (None, 0)] {
        cluster.haproxy.version = version;
        let desired = render(&cluster, &Templates::embedded().unwrap());
        let mut files = desired.nodes.values().flat_map(|node| &node.files);
        let text = files.find(|file| file.path == haproxy::CONFIGURATION).unwrap().content.expose();
        assert_eq!(text.matches("req.hdr(transfer-encoding)").count(), rules);
        assert!(haproxy::missing_workaround(&desired).is_none());
        assert_eq!(haproxy::missing_workaround(&render(&cluster, &overridden)).is_some(), rules > 0);
    }
}

fn render(cluster: &Cluster, templates: &Templates) -> Desired {
    let (facts, secrets) = (assumed_facts(cluster).facts, crate::common::secrets(cluster));
    quorate::component::desired(&Inputs { cluster, facts: &facts, secrets: &secrets }, templates).unwrap()
}

#[test]
fn the_manual_has_the_tested_versions() {
    let manual =
        std::fs::read_to_string(Path::new(env!("CARGO_MANIFEST_DIR")).join("docs/reference/systems.md")).unwrap();
    assert!(manual.contains(&format!("\n\n{}\n", tested::table())), "copy this table there:\n{}", tested::table());
}

#[test]
fn only_a_version_that_is_newer_than_any_tested_one_is_named() {
    let notices = |package: &str, version: &str, offered: Option<&str>| -> Vec<String> {
        let mut look = Look::settled();
        look.cluster.backup = Some(crate::common::backup(quorate::cluster::Repository::Folder("/mnt/backup".into())));
        look.cluster.postgresql.version = Some(19);
        look.cluster.nodes.iter_mut().for_each(|node| node.has_pooler = true);
        let mut hosts = look.hosts();
        let host = hosts.get_mut(&name("db02")).unwrap();
        let survey = quorate::health::Survey::parse(include_bytes!("../fixtures/host/survey-fresh.txt")).unwrap();
        host.survey.insert(survey).package_versions.insert(package.to_owned(), version.to_owned());
        host.offered_server = offered.map(str::to_owned);
        let findings = untested_versions(&look.cluster, &look.desired, &hosts);
        findings.iter().map(|finding| finding.text.english().split(',').next().unwrap().to_owned()).collect()
    };
    for (package, tested, newer, text) in [
        ("pgbackrest", "2.60.0-1", "2.61.0-1.pgdg13+1", "pgBackRest 2.61.0 on db02 is newer than 2.60.0"),
        ("pgbouncer", "1.26.1", "1:1.27.0", "PgBouncer 1.27.0 on db02 is newer than 1.26.1"),
        ("postgresql-19", "19~rc1-1", "19.0-1", "PostgreSQL 19.0 on db02 is newer than 19rc1"),
        ("postgresql19-server", "19beta3", "19.1", "PostgreSQL 19.1 on db02 is newer than 19rc1"),
    ] {
        assert_eq!(notices(package, tested, None), [""; 0]);
        assert_eq!(notices(package, newer, None), [text]);
    }
    assert_eq!(notices("postgresql-19", "19~rc1-1", Some("19.2-1")), ["PostgreSQL 19.2 on db02 is newer than 19rc1"]);
}

#[test]
fn no_recommended_release_is_untested() {
    let recommended = quorate::component::all().filter(|component| component.name != ComponentName::Postgresql);
    let versions = recommended.flat_map(|one| one.recommended_releases.iter().map(|version| (one.name, *version)));
    assert_eq!(tested::notices(&versions.map(|version| (version, [].into())).collect()), []);
}
