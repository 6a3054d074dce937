//! What the hosts' package managers report before a change: the versions that files are rendered for, the packages that get upgraded,
//! the packages that are missing, and the version of OpenSSL in the keys of builds.

#![allow(clippy::unwrap_used, reason = "a test that can't be set up has failed")]

use quorate::apply::ApplyError;
use quorate::artifact::Recipe;
use quorate::cluster::{Arch, Durability, InstallMethod, NodeName, OsFamily, Version, Via};
use quorate::component::{Inputs, desired};
use quorate::health::{Finding, Level};
use quorate::observe::Observation;
use quorate::plan::{Transaction, Verb};

use crate::common;
use crate::fake::Shared;
use crate::fake::bench::{Bench, archive, changed};

const NODES: [&str; 3] = ["db01", "db02", "db03"];
/// In haproxy.cfg from HAProxy 3.1 on.
const INIT_STATE: &str = "init-state";
const UNREACHABLE: &str = "unreachable Failed to fetch https://me:secret@mirror/InRelease\nabsent haproxy\n";

fn name(node: &str) -> NodeName {
    NodeName::new(node).unwrap()
}

fn offer(world: &Shared, nodes: &[&str], package: &'static str, version: &'static str) {
    for node in nodes {
        world.with(|world| world.versions.entry(name(node)).or_default().insert(package, version));
    }
}

fn answer(world: &Shared, nodes: &[&str], output: &str) {
    for node in nodes {
        world.with(|world| world.forecasts.insert(name(node), output.to_owned()));
    }
}

fn live(world: &Shared, node: &str, path: &str) -> String {
    world.machines()[&name(node)].live[path].text()
}

/// Returns the reasons of a node's preparation, a line each.
fn preparation(seen: &Observation, node: &str) -> String {
    let action = seen.plan.actions.iter().find(|action| action.id == format!("{node}/host/prepare")).unwrap();
    action.why.iter().map(ToString::to_string).collect::<Vec<_>>().join("\n")
}

/// Returns the first finding of a check that is not ok.
pub(crate) fn problem(bench: &Bench, world: &Shared, id: &str) -> Option<Finding> {
    let found = bench.preview(world).unwrap().1.into_iter().find(|one| one.id == id && one.level != Level::Ok);
    assert!(found.as_ref().is_none_or(|one| !one.remedy.is_empty()), "{found:?}");
    found
}

/// Makes the hosts report another operating system.
pub(crate) fn run_system(world: &Shared, id: &str, version: &str) {
    let from =
        "VERSION_ID=\"13\"\nVERSION=\"13 (trixie)\"\nVERSION_CODENAME=trixie\nDEBIAN_VERSION_FULL=13.7\nID=debian";
    let like = if ["debian", "ubuntu"].contains(&id) { "debian" } else { "rhel" };
    let to = format!("VERSION_ID={version}\nID={id}\nID_LIKE={like}\nPRETTY_NAME=\"{id} {version}\"\n");
    for node in NODES {
        world.with(|world| world.altered.insert(name(node), (from.to_owned(), format!("{to:#<0$}", from.len()))));
    }
}

fn packaged_haproxy() -> Bench {
    changed(|cluster| cluster.haproxy.install = Some(InstallMethod::Package))
}

fn packaged_etcd() -> Bench {
    changed(|cluster| cluster.etcd.install = Some(InstallMethod::Package))
}

#[test]
fn each_host_gets_files_for_the_version_that_it_is_offered() {
    let bench = packaged_haproxy();
    let world = bench.world();
    offer(&world, &["db01", "db03"], "haproxy", "3.2.9-1~bpo13+1");
    offer(&world, &["db02"], "haproxy", "3.0.11-1");
    let (seen, _) = bench.preview(&world).unwrap();
    bench.run(&world).outcome.unwrap();
    for (node, is_new) in NODES.into_iter().zip([true, false, true]) {
        let path = "/etc/haproxy/haproxy.cfg";
        let planned = seen.desired.nodes[&name(node)].files.iter().find(|file| file.path == path).unwrap();
        assert_eq!(planned.content.expose(), live(&world, node, path));
        assert_eq!(planned.content.expose().contains(INIT_STATE), is_new, "{node}");
    }
    world.with(|world| world.seen.clear());
    assert!(bench.preview(&world).unwrap().0.plan.is_empty());
    let mut ids = world.ids(0);
    ids.sort_unstable();
    assert_eq!(
        ids,
        [["probe"; 3], ["state"; 3], ["survey"; 3]].concat(),
        "a plan without changes simulates no installation"
    );
}

#[test]
fn a_version_that_is_known_only_after_the_installation_is_rendered_for_in_the_same_run() {
    let bench = packaged_haproxy();
    let world = bench.world();
    offer(&world, &NODES, "haproxy", "3.2.9-1");
    answer(&world, &NODES, UNREACHABLE);
    bench.run(&world).outcome.unwrap();
    assert!(live(&world, "db01", "/etc/haproxy/haproxy.cfg").contains(INIT_STATE));
    assert!(bench.preview(&world).unwrap().0.plan.is_empty());
}

#[test]
fn a_running_cluster_is_not_changed_beyond_the_approved_plan() {
    // This release has the same haproxy.cfg as the package that the plan assumes.
    let upstream = changed(|cluster| cluster.haproxy.version = Some(quorate::cluster::Version::new(3, 0, 11)));
    let (bench, world) = (packaged_haproxy(), upstream.install());
    offer(&world, &NODES, "haproxy", "3.2.9-1");
    answer(&world, &NODES, UNREACHABLE);
    let before = live(&world, "db01", "/etc/systemd/system/haproxy.service");
    let ran = bench.run(&world);
    assert!(matches!(ran.outcome, Err(ApplyError::Moved(_))), "{:?}", ran.outcome);
    assert_eq!(live(&world, "db01", "/etc/systemd/system/haproxy.service"), before);
    bench.run(&world).outcome.unwrap();
    assert!(live(&world, "db01", "/etc/haproxy/haproxy.cfg").contains(INIT_STATE));
}

#[test]
fn the_package_wins_over_the_version_in_the_inventory() {
    let mut bench = packaged_haproxy();
    bench.cluster.haproxy.version = Some(Version::new(3, 2, 26));
    let world = bench.world();
    offer(&world, &NODES, "haproxy", "3.0.11-1");
    assert_eq!(problem(&bench, &world, "package.version").unwrap().level, Level::Degraded);
    bench.run(&world).outcome.unwrap();
    assert!(!live(&world, "db01", "/etc/haproxy/haproxy.cfg").contains(INIT_STATE));
}

#[test]
fn a_package_that_is_too_old_is_refused() {
    let bench = packaged_haproxy();
    let world = bench.world();
    offer(&world, &NODES, "haproxy", "1.8.27-5");
    assert!(problem(&bench, &world, "package.version").unwrap().text.english().contains("1.8.27"));
    assert_eq!(bench.run(&world).code(), 5);
    assert!(world.machines().values().all(|machine| machine.packages.is_empty()));
}

#[test]
fn a_newer_package_than_the_distributions_own_allows_what_that_one_lacks() {
    let mut bench = Bench::new();
    (bench.cluster.patroni.install, bench.cluster.durability) = (Some(InstallMethod::Package), Durability::Quorum);
    // Debian 11 has no usable Patroni, and that of Debian 12 lacks `durability: quorum`.
    for release in ["11", "12"] {
        let world = bench.world();
        run_system(&world, "debian", release);
        assert_eq!(bench.preview(&world).err().unwrap().exit_code(), 2);
        offer(&world, &NODES, "patroni", "4.1.5-1.pgdg12+1");
        assert!(bench.preview(&world).unwrap().0.plan.bootstrap.is_some());
    }
}

#[test]
fn etcd_authentication_is_enabled_last_and_only_when_every_host_supports_it() {
    let bench = packaged_etcd();
    let world = bench.world();
    offer(&world, &NODES, "etcd-server", "3.5.16-4");
    bench.run(&world).outcome.unwrap();
    offer(&world, &NODES, "etcd-server", "3.5.17-1");
    assert!(bench.plan(&world).unwrap().is_empty(), "a patch release changes no file");

    offer(&world, &["db01", "db02"], "etcd-server", "3.5.35-1");
    bench.run(&world).outcome.unwrap();
    assert_eq!(world.with(|world| world.login.clone()), None);
    assert!(!live(&world, "db01", "/etc/patroni/patroni.yml").contains("username: patroni"));

    offer(&world, &NODES, "etcd-server", "3.5.35-1");
    assert_eq!(bench.plan(&world).unwrap().actions.last().unwrap().verb(), Verb::EnableAuth);
    bench.run(&world).outcome.unwrap();
    assert!(world.with(|world| world.login.is_some()));
    assert_eq!(world.with(|world| world.violations.clone()), [""; 0]);

    // A host that does not report its version is assumed to be like the others.
    world.with(|world| world.versions.remove(&name("db03")));
    assert!(bench.plan(&world).unwrap().is_empty());
    offer(&world, &["db03"], "etcd-server", "3.5.16-4");
    assert!(problem(&bench, &world, "package.version").unwrap().remedy.english().contains("etcd.auth: false"));
    assert_eq!(bench.run(&world).code(), 5);
    assert!(world.with(|world| world.login.is_some()));
}

#[test]
fn known_bugs_are_reported_for_unpatched_packages_only() {
    let bench = packaged_etcd();
    let world = bench.world();
    offer(&world, &NODES, "etcd-server", "3.6.8-1");
    assert_eq!(problem(&bench, &world, "version.known-bad"), None);
    run_system(&world, "rocky", "9.7");
    offer(&world, &NODES, "etcd", "3.6.8-1PGDG.rhel9");
    let found = problem(&bench, &world, "version.known-bad").unwrap();
    assert!(
        found.text.english().contains("etcd 3.6.8") && found.remedy.english().contains("install: source"),
        "{found:?}"
    );
}

#[test]
fn the_plan_names_the_packages_that_are_upgraded_or_says_that_they_are_unknown() {
    let bench = Bench::new();
    let world = bench.world();
    answer(
        &world,
        &["db01"],
        "install postgresql-17 17.6-1 \ninstall libssl3t64 3.5.4-1 3.5.1-1\ninstall libc6 2.41-12 2.41-6\ndone\n",
    );
    answer(&world, &["db02"], UNREACHABLE);
    let (seen, _) = bench.preview(&world).unwrap();
    let upgrades = "upgrade 2 installed packages (libc6 2.41-6 → 2.41-12, libssl3t64 3.5.1-1 → 3.5.4-1)";
    assert!(preparation(&seen, "db01").ends_with(upgrades), "{}", preparation(&seen, "db01"));
    let unknown = preparation(&seen, "db02");
    assert!(unknown.contains("could not be determined") && unknown.contains("https://mirror/"), "{unknown}");
    assert!(!preparation(&seen, "db03").contains("upgrade"));
    assert_eq!(problem(&bench, &world, "package.available").unwrap().level, Level::Degraded);
    assert!(Transaction::parse("install libc6 2 1\n").problem.is_some(), "an answer that is cut off has no result");
}

#[test]
fn a_package_that_no_repository_offers_stops_the_installation() {
    let bench = Bench::new();
    let world = bench.world();
    for (package, hint) in [("postgresql-17", "end of life"), ("libssl3t64", "Enable a repository")] {
        answer(&world, &["db02"], &format!("absent {package}\nunresolved E: Unable to locate package\n"));
        let found = problem(&bench, &world, "package.available").unwrap();
        assert!(found.text.english().contains(package) && found.remedy.english().contains(hint), "{found:?}");
        assert_eq!(bench.run(&world).code(), 5);
    }
    assert!(world.machines().values().all(|machine| machine.owner.is_empty()));
}

/// Returns hosts with RHEL 9 and OpenSSL 3.0, of which db01 builds everything.
fn outdated_rhel() -> (Bench, Shared) {
    let mut bench = Bench::new();
    bench.cluster.artifacts.via = Via::Host;
    let world = bench.world();
    run_system(&world, "rocky", "9.2");
    offer(&world, &NODES, "openssl-libs", "3.0.7");
    (bench, world)
}

/// Fills the cache with the builds for RHEL 9 with a version of OpenSSL.
fn cache(bench: &Bench, openssl: &str) {
    let os = common::os(OsFamily::Rhel, "rocky", "9.2");
    let inputs =
        Inputs { cluster: &bench.cluster, facts: &common::facts(&bench.cluster, &os), secrets: &bench.secrets };
    for program in &desired(&inputs, &bench.templates).unwrap().nodes[&name("db01")].programs {
        let recipe =
            Recipe::of(program, &os, Arch::Amd64, &bench.catalogue).unwrap().with_openssl(Version::parse(openssl).ok());
        bench.store.write(&bench.store.built(&recipe.key), &archive(&recipe.system)).unwrap();
    }
}

/// Returns the nodes whose last simulation includes a package.
fn simulated(world: &Shared, package: &str) -> Vec<&'static str> {
    let has = |node: &&str| {
        world.with(|world| {
            let last = world.seen.iter().rfind(|(host, command)| host.as_str() == *node && command.id == "forecast");
            last.unwrap().1.args.iter().any(|arg| arg == package)
        })
    };
    NODES.into_iter().filter(has).collect()
}

#[test]
fn a_build_against_a_newer_openssl_is_not_taken_from_the_cache() {
    let (bench, world) = outdated_rhel();
    cache(&bench, "3.5");
    bench.preview(&world).unwrap();
    assert_eq!(simulated(&world, "openssl-devel"), ["db01"]);
    cache(&bench, "3.0");
    bench.preview(&world).unwrap();
    assert_eq!(simulated(&world, "openssl-devel"), [""; 0]);
}

#[test]
fn nodes_get_the_openssl_that_the_build_host_is_upgraded_to() {
    let (bench, world) = outdated_rhel();
    answer(&world, &["db01"], "install openssl-libs 3.5.1-3.el9 3.0.7-6.el9\ndone\n");
    let (seen, _) = bench.preview(&world).unwrap();
    assert_eq!(simulated(&world, "openssl-libs-3.5.*"), ["db02", "db03"]);
    assert!(preparation(&seen, "db02").contains("openssl-libs-3.5.*"));
    assert!(seen.hosts.values().all(|host| host.facts.as_ref().unwrap().openssl == Some(Version::of_two(3, 5))));
}

#[test]
fn the_joined_simulation_scripts_are_valid_in_dash_and_bash() {
    for os in [common::debian("13"), common::os(OsFamily::Rhel, "rhel", "9.7")] {
        let platform = quorate::platform::of(&os).unwrap();
        for script in [platform.forecast_script(), platform.bundle_forecast_script()] {
            for shell in ["sh", "bash"] {
                let output = std::process::Command::new(shell).args(["-nc", script]).output().unwrap();
                assert!(output.status.success() && output.stderr.is_empty(), "{os}, {shell}: {output:?}");
            }
        }
    }
}

#[test]
fn a_bundle_upgrades_openssl_only_on_hosts_with_an_older_one_than_its_builds_need() {
    // Earlier releases did not record the version.
    for (built_against, upgraded) in [(Some(Version::of_two(3, 2)), [true, true, false]), (None, [false; 3])] {
        let (mut bench, world) = outdated_rhel();
        offer(&world, &["db03"], "openssl-libs", "3.5.1");
        let mut facts = common::facts(&bench.cluster, &common::os(OsFamily::Rhel, "rocky", "9.4"));
        for facts in facts.values_mut() {
            facts.openssl = built_against;
        }
        bench.bundle = Some(super::bundle::bundle_for(&bench, &facts, |_| {}));
        bench.run(&world).outcome.unwrap();
        let machines = world.machines();
        assert_eq!(NODES.map(|node| machines[&name(node)].packages.contains("openssl-libs-3.2.*")), upgraded);
        // A later upgrade of OpenSSL changes nothing.
        offer(&world, &NODES, "openssl-libs", "3.5.1");
        assert!(bench.preview(&world).unwrap().0.plan.is_empty());
    }
}
