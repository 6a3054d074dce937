//! Programs and archives that must not reach the hosts, and how the hosts reach out: over fake hosts, where every command and
//! its environment can be seen.

#![allow(clippy::unwrap_used, reason = "a test that can't be set up has failed")]

use quorate::artifact::Store;
use quorate::cluster::{InstallMethod, NodeName, Secret, SecretName, SecretSource, Via};
use quorate::host::Command;
use quorate::observe::Event;
use quorate::plan::DataFate;
use quorate::protocol::{JobOperation, JobProgram, JobState, Request};

use crate::fake::bench::{Bench, archive};
use crate::fake::sweep::{Sweep, sweep};
use crate::fake::{Fault, Machine, Shared};

/// What every host has is what a bare one has.
fn untouched(world: &Shared) -> bool {
    world.machines().values().all(|machine| *machine == Machine::default())
}

/// The commands of a run with that id, with the host.
fn commands(world: &Shared, id: &str) -> Vec<(String, Command)> {
    let of = |(name, command): &(_, Command)| (format!("{name}"), command.clone());
    world.with(|world| world.seen.iter().filter(|(_, command)| command.id == id).map(of).collect())
}

#[test]
fn an_archive_of_the_cache_that_must_not_be_unpacked_stops_the_run_before_any_host_is_touched() {
    for (bytes, problem) in [
        (archive("debian-12-amd64"), "was built for debian-12-amd64, but the host is debian-13-amd64"),
        (b"<html>".to_vec(), "not a gzip-compressed archive"),
    ] {
        let mut bench = Bench::new();
        let folder = tempfile::tempdir().unwrap();
        bench.store = Store::new(folder.path());
        bench.fill();
        let built = folder.path().join("built/debian-13-amd64");
        let haproxy = std::fs::read_dir(&built).unwrap().map(|entry| entry.unwrap().path());
        let haproxy = haproxy.into_iter().find(|path| path.to_string_lossy().contains("/haproxy-")).unwrap();
        std::fs::write(&haproxy, &bytes).unwrap();
        let world = bench.world();
        let ran = bench.run(&world);
        let error = ran.outcome.as_ref().unwrap_err();
        assert_eq!(ran.code(), 7, "{error}");
        assert!(error.to_string().contains(problem), "{error}");
        assert!(
            error.hints().iter().any(|hint| hint.english().contains(&format!("rm {}", haproxy.display()))),
            "{:?}",
            error.hints()
        );
        assert!(untouched(&world));
    }
}

fn a_program_that_does_not_run_on_a_host_ends_the_run_before_anything_is_live(sweep: Sweep) {
    let bench = Bench::new();
    let whole = bench.world();
    bench.run(&whole).outcome.unwrap();
    let ids = whole.ids(0);
    let shipping: Vec<usize> = (0..ids.len()).filter(|at| ids[*at] == "ship-program").collect();
    assert_eq!(shipping.len(), 12, "four programs on three hosts");
    for at in sweep.select(shipping) {
        let world = bench.world();
        world.with(|world| world.fault = Some((at, Fault::Code(93))));
        let ran = bench.run(&world);
        let error = ran.outcome.as_ref().unwrap_err();
        assert_eq!(ran.code(), 8, "{error}");
        assert!(
            error.to_string().contains("no service was started or reconfigured")
                && error.detail().unwrap().contains("the fake said so")
        );
        let started = commands(&world, "start").len() + commands(&world, "commit").len();
        assert_eq!(started, 0, "something went live");
    }
    // Each program is run by what its component knows.
    for (component, words) in [
        ("etcd", &["bin/etcd", "--version"][..]),
        ("patroni", &["bin/python3", "bin/patroni", "--version"]),
        ("haproxy", &["sbin/haproxy", "-v"]),
        ("keepalived", &["sbin/keepalived", "--version"]),
    ] {
        let mut shipped = commands(&whole, "ship-program");
        shipped.retain(|(_, command)| command.args[0].starts_with(&format!("/opt/quorate/{component}-")));
        assert_eq!(shipped.len(), 3);
        for (_, command) in shipped {
            assert_eq!(command.args[2], if component == "etcd" { "linux-amd64" } else { "debian-13-amd64" });
            assert_eq!(&command.args[3..], words);
        }
    }
}
sweep!(a_program_that_does_not_run_on_a_host_ends_the_run_before_anything_is_live);

#[test]
fn hosts_of_two_releases_or_architectures_are_refused_by_name() {
    for (from, to, said) in [
        ("VERSION_ID=\"13\"", "VERSION_ID=\"12\"", "db01, db03: debian-13 (x86_64)"),
        ("=machine 0 6\nx86_64", "=machine 0 7\naarch64", "db02: debian-13 (aarch64)"),
    ] {
        let bench = Bench::new();
        let world = bench.world();
        let second = bench.cluster.nodes[1].name.clone();
        world.with(|world| world.altered.insert(second, (from.to_owned(), to.to_owned())));
        let ran = bench.run(&world);
        let error = ran.outcome.as_ref().unwrap_err();
        assert_eq!(ran.code(), 5, "{error}");
        let mixed = error.findings().iter().find(|finding| finding.id == "os.mixed").unwrap();
        assert!(mixed.text.english().contains(said), "{:?}", mixed.text);
        assert!(untouched(&world));
    }
}

/// A bench with an empty cache, and HAProxy alone to build if hosts download; with a proxy, its login and certificates.
fn reaching(via: Via) -> (Bench, tempfile::TempDir) {
    let folder = tempfile::tempdir().unwrap();
    let ca = folder.path().join("ca.pem");
    std::fs::write(&ca, "-----BEGIN CERTIFICATE-----\n").unwrap();
    let mut bench = Bench::new();
    bench.store = Store::new(folder.path().join("cache"));
    if via == Via::Host {
        bench.cluster.etcd.install = Some(InstallMethod::Package);
        bench.cluster.patroni.install = Some(InstallMethod::Package);
        bench.cluster.keepalived.install = Some(InstallMethod::Package);
    }
    bench.cluster.artifacts.via = via;
    bench.cluster.artifacts.proxy = Some("http://proxy.example:3128".to_owned());
    bench.cluster.artifacts.proxy_login = Some(SecretSource::File("/nowhere".into()));
    bench.cluster.artifacts.ca = Some(ca);
    bench.secrets.insert(SecretName::ProxyLogin, Secret::new("me:canary/secret".to_owned()));
    (bench, folder)
}

#[test]
fn what_reaches_out_on_a_host_has_the_proxy_and_the_certificates_and_nothing_else_has() {
    let (bench, _folder) = reaching(Via::Operator);
    bench.fill();
    let world = bench.world();
    bench.run(&world).outcome.unwrap();
    let mut reached = 0;
    for (name, command) in world.with(|world| world.seen.clone()) {
        let value =
            |name: &str| command.environment.iter().find(|(key, _)| *key == name).map(|(_, value)| value.as_str());
        let text = format!("{} {:?} {}", command.step.english(), command.args, command.script);
        assert!(!text.contains("canary"), "{name}: {text}");
        if command.id == "forecast" {
            // It runs before the lock is taken, so it gets the certificates as its input.
            assert!(value("https_proxy").is_some() && command.stdin.starts_with(b"-----BEGIN"), "{name}");
            continue;
        }
        if command.id != "install-packages" {
            assert!(command.environment.is_empty(), "{:?}", command.step);
            continue;
        }
        reached += 1;
        for variable in ["http_proxy", "https_proxy"] {
            assert_eq!(value(variable), Some("http://me:canary%2Fsecret@proxy.example:3128"));
        }
        assert!(value("no_proxy").unwrap().starts_with("localhost,127.0.0.1"));
        for variable in ["SSL_CERT_FILE", "CURL_CA_BUNDLE", "PIP_CERT", "REQUESTS_CA_BUNDLE", "QUORATE_CA"] {
            assert_eq!(value(variable), Some("/run/quorate-ca/bundle.pem"), "{variable}");
        }
    }
    assert_eq!(reached, 3);
    assert_eq!(commands(&world, "bring-certificates").len(), 3);
    assert_eq!(commands(&world, "clear-certificates").len(), 3);
}

#[test]
fn the_certificates_go_from_a_host_whose_packages_fail() {
    let (bench, _folder) = reaching(Via::Operator);
    bench.fill();
    let whole = bench.world();
    bench.run(&whole).outcome.unwrap();
    let at = whole.ids(0).iter().position(|id| *id == "install-packages").unwrap();
    let world = bench.world();
    world.with(|world| world.fault = Some((at, Fault::Code(100))));
    bench.run(&world).outcome.unwrap_err();
    world.with(|world| world.assert_fault_fired());
    assert_eq!(commands(&world, "bring-certificates").len(), 3);
    assert_eq!(commands(&world, "clear-certificates").len(), 3);
}

#[test]
fn a_host_that_downloads_gets_the_sum_and_the_addresses_and_what_it_makes_is_judged() {
    let (bench, _folder) = reaching(Via::Host);
    let world = bench.world();
    let ran = bench.run(&world);
    // The fake builds nothing at all.
    let error = ran.outcome.as_ref().unwrap_err();
    assert_eq!(ran.code(), 8, "{error}");
    assert!(error.to_string().contains("is unsafe to unpack: the file is not a gzip-compressed archive"), "{error}");
    let [(host, start)] = commands(&world, "start-job").try_into().unwrap();
    let [(_, upload)] = commands(&world, "job-input").try_into().unwrap();
    let Request::Job(JobOperation::Start { definition, environment, .. }) =
        serde_json::from_slice(&start.stdin).unwrap()
    else {
        panic!("{start:?}")
    };
    assert!(!format!("{definition:?} {environment:?}").contains("canary"));
    let JobProgram::Shell { arguments, .. } = definition.program;
    assert_eq!((host.as_str(), arguments[1].as_str()), ("db01", "/opt/quorate/haproxy-3.0.11+deb13u6"));
    assert_eq!(arguments[2], "debian-13-amd64");
    // The source is followed by its patches.
    let size = |argument: &String| argument.strip_prefix("order:").unwrap().parse::<usize>().unwrap();
    let [patches, source] = [1, 2].map(|from_end| size(&arguments[arguments.len() - from_end]));
    let orders = String::from_utf8(upload.stdin[upload.stdin.len() - source - patches..].to_vec()).unwrap();
    let (order, patches) = orders.split_at(source);
    assert!(patches.contains("https://snapshot.debian.org/"), "{patches}");
    let lines: Vec<&str> = order.lines().collect();
    assert_eq!(lines[0].len(), 64);
    assert_eq!(lines[1], "haproxy-3.0.11.tar.gz");
    assert!(lines[2..].iter().any(|address| address.starts_with("https://www.haproxy.org/")), "{lines:?}");
    assert!(serde_json::to_string(&environment["https_proxy"]).unwrap().contains("proxy.example"));
    // A host without curl, wget and python3 gets curl.
    let installs = commands(&world, "install-packages");
    assert!(installs.iter().any(|(node, command)| *node == host && command.args.contains(&"curl".to_owned())));
    assert!(commands(&world, "ship-program").is_empty() && commands(&world, "start").is_empty());
}

#[test]
fn packages_come_while_programs_are_built() {
    let (bench, _folder) = reaching(Via::Host);
    let world = bench.world();
    // The fake builds nothing at all.
    assert_eq!(bench.run(&world).code(), 8);
    assert_eq!(commands(&world, "start-job").len(), 1);
    let mut installed = commands(&world, "install-packages");
    installed.retain(|(_, command)| command.args.iter().any(|package| package == "postgresql-17"));
    assert_eq!(installed.len(), 3);
    assert!(commands(&world, "make-folders").is_empty());
}

#[test]
fn builds_wait_where_sshd_allows_few_commands_at_once() {
    let (mut bench, _folder) = reaching(Via::Host);
    bench.cluster.keepalived.install = None;
    bench.cluster.patroni.install = None;
    let most = |sessions: u32| {
        let world = bench.world();
        let first = NodeName::new("db01").unwrap();
        let section = format!("=sshd 0 13\nMaxSessions {sessions}\n=systemd");
        let altered = ("=systemd".to_owned(), section);
        world.with(|world| world.altered.insert(first.clone(), altered));
        // The fake builds nothing at all.
        assert_eq!(bench.run(&world).code(), 8);
        assert_eq!(commands(&world, "start-job").len(), 3);
        world.with(|world| world.at_once[&first].1)
    };
    assert_eq!(most(9), 3);
    // The lock is held by one more.
    assert!(most(3) <= 2);
}

#[test]
fn a_host_that_can_not_download_ends_the_run_with_its_words() {
    let (bench, _folder) = reaching(Via::Host);
    let world = bench.world();
    world.with(|world| world.job_result = JobState::Failed { exit_code: 97 });
    let ran = bench.run(&world);
    let error = ran.outcome.as_ref().unwrap_err();
    assert_eq!(ran.code(), 7, "{error}");
    assert_eq!(error.to_string(), "db01 could not download haproxy-3.0.11.tar.gz: the fake said so");
}

/// The error of a run that has collected a build's result, because the fake's archives are empty.
const COLLECTED: &str = "is unsafe to unpack";

/// Returns hosts on which a run has met a fault while it waited for a build of a minute.
fn disturbed_build(bench: &Bench, result: JobState, fault: Fault) -> Shared {
    let [whole, world] = [bench.world(), bench.world()];
    for world in [&whole, &world] {
        world.with(|world| (world.job_seconds, world.job_result) = (60.0, result));
    }
    let _ = bench.run(&whole);
    let at = whole.ids(0).iter().position(|id| *id == "start-job").unwrap() + 40;
    assert_eq!(whole.ids(0)[at], "job");
    world.with(|world| world.fault = Some((at, fault)));
    bench.run(&world).outcome.unwrap_err();
    world.with(|world| {
        world.assert_fault_fired();
        world.job_result = JobState::Succeeded;
    });
    world
}

fn jobs(world: &Shared) -> usize {
    world.machines().values().map(|machine| machine.jobs.len()).sum()
}

#[test]
fn the_next_run_attaches_to_a_build_job_or_collects_its_result() {
    let (bench, _folder) = reaching(Via::Host);
    for (pause, is_running) in [(30.0, true), (600.0, false)] {
        let world = disturbed_build(&bench, JobState::Succeeded, Fault::Dead);
        assert_eq!(jobs(&world), 1);
        world.with(|world| world.pass(pause));
        assert!(bench.run(&world).outcome.unwrap_err().to_string().contains(COLLECTED));
        assert_eq!((commands(&world, "start-job").len(), commands(&world, "job-input").len(), jobs(&world)), (1, 1, 0));
        let (_, account) = commands(&world, "make-accounts").pop().unwrap();
        assert_eq!(account.script.contains("kill -9"), !is_running);
    }
}

#[test]
fn a_build_job_that_failed_unobserved_or_has_another_key_is_replaced() {
    let (bench, _folder) = reaching(Via::Host);
    let changed = disturbed_build(&bench, JobState::Succeeded, Fault::Dead);
    changed.with(|world| {
        world.machines.values_mut().flat_map(|machine| machine.jobs.values_mut()).for_each(|job| job.key.clear());
    });
    let ended =
        [JobState::Failed { exit_code: 1 }, JobState::Lost].map(|state| disturbed_build(&bench, state, Fault::Dead));
    for world in ended.into_iter().chain([changed]) {
        world.with(|world| world.pass(60.0));
        assert!(bench.run(&world).outcome.unwrap_err().to_string().contains(COLLECTED));
        assert_eq!((commands(&world, "start-job").len(), jobs(&world)), (2, 0));
    }
}

#[test]
fn a_build_job_stays_on_the_host_where_it_was_started() {
    let (bench, _folder) = reaching(Via::Host);
    let world = disturbed_build(&bench, JobState::Succeeded, Fault::Dead);
    world.with(|world| {
        let jobs = std::mem::take(&mut world.machines.values_mut().next().unwrap().jobs);
        world.machines.values_mut().next_back().unwrap().jobs = jobs;
        world.pass(30.0);
    });
    let error = bench.run(&world).outcome.unwrap_err().to_string();
    assert!(error.contains("built on db03"), "{error}");
    assert_eq!(commands(&world, "start-job").len(), 1);
}

#[test]
fn one_lost_response_does_not_end_the_wait_for_a_build_job() {
    let (bench, _folder) = reaching(Via::Host);
    let world = disturbed_build(&bench, JobState::Succeeded, Fault::LostAfter);
    assert_eq!((commands(&world, "job-output").len(), jobs(&world)), (1, 0));
}

#[test]
fn a_build_job_has_no_deadline_and_reports_its_progress_and_its_end() {
    let (bench, _folder) = reaching(Via::Host);
    for (seconds, result, text) in [
        (4000.0, JobState::Succeeded, COLLECTED),
        (40.0, JobState::Stalled, "db01: building haproxy 3.0.11 was stopped because it made no progress"),
        (40.0, JobState::Lost, "db01: building haproxy 3.0.11 ended without a result"),
    ] {
        let world = bench.world();
        world.with(|world| (world.job_seconds, world.job_result) = (seconds, result));
        let ran = bench.run(&world);
        assert_eq!((ran.code(), jobs(&world)), (8, 0));
        let is_progress =
            |event: &Event| matches!(event, Event::Waiting { missing, .. } if missing[0].english().contains("5 MB"));
        assert!(ran.events.iter().any(is_progress));
        let error = ran.outcome.unwrap_err().to_string();
        assert!(error.contains(text), "{error}");
    }
}

#[test]
fn destroy_stops_a_build_job_before_it_removes_the_account() {
    let (bench, _folder) = reaching(Via::Host);
    let world = disturbed_build(&bench, JobState::Succeeded, Fault::Dead);
    world.with(|world| world.pass(30.0));
    bench.destroy(&world, DataFate::Goes).unwrap();
    let position = |id| world.ids(0).iter().position(|seen| *seen == id).unwrap();
    assert!(position("stop-jobs") < position("remove-rest"));
    assert_eq!((commands(&world, "stop-jobs").len(), jobs(&world)), (1, 0));
}
