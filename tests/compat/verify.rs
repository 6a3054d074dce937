//! `verify` on a cluster that another release applied: its new defaults are no warning, and they hide no other difference.

#![allow(clippy::unwrap_used, reason = "a test that can't be set up has failed")]

use std::collections::BTreeSet;
use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::pin::Pin;
use std::time::SystemTime;

use quorate::apply::operate;
use quorate::cluster::{HbaRule, Secret, SecretName, sha256};
use quorate::health::Level;
use quorate::host::{Answer, Command, Fleet, Hold, Host, Output, Transport};
use quorate::observe::{Events, RunContext, verify};
use quorate::plan::{Operation, state_args};

use crate::fake::bench::{Bench, changed, set};
use crate::fake::{Shared, World};

/// A simulated host whose generation does not name the build of quorate, as with an earlier release.
struct Earlier {
    host: Host,
    /// The exit code and the output of `applied.sh`.
    applied: (i32, String),
}

impl Transport for Earlier {
    fn run<'a>(&'a self, command: &'a Command) -> Answer<'a> {
        Box::pin(async move {
            if command.id == "applied" {
                let (code, text) = self.applied.clone();
                return Ok(Output { code, stdout: text.into_bytes(), stderr: Vec::new(), began: SystemTime::now() });
            }
            let output = self.host.run(command).await?;
            Ok(Output { stdout: output.text().replace("\"build\":", "\"other\":").into_bytes(), ..output })
        })
    }

    fn call<'a>(&'a self, call: &'a quorate::host::Call) -> Answer<'a, quorate::protocol::Response> {
        Box::pin(async move {
            let mut response = self.host.call(call).await?;
            if let quorate::protocol::Response::State(sections) = &mut response {
                sections.entry("record".to_owned()).and_modify(|text| *text = text.replace("\"build\":", "\"other\":"));
            }
            Ok(response)
        })
    }

    fn hold<'a>(&'a self, command: &'a Command) -> Hold<'a> {
        Box::pin(self.host.hold(command))
    }

    fn close(self: Box<Self>) -> Pin<Box<dyn Future<Output = ()> + Send>> {
        Box::pin(async {})
    }
}

/// Returns the hosts of a cluster that `earlier` installed with another release.
fn hosts(earlier: &Bench, world: &Shared, applied_code: i32) -> Fleet {
    let desired = earlier.desired();
    let host = |host: &Host| {
        let items = state_args(&desired.nodes[&host.name], &quorate::component::DataFolders::new());
        let question = format!("set -- '{}'", items.join("' '"));
        let text = format!("{}  -\n{question}", sha256(earlier.operator.inventory.as_bytes()));
        Host::new(host.name.clone(), Box::new(Earlier { host: host.clone(), applied: (applied_code, text) }))
    };
    Fleet::new(world.fleet().hosts().map(host))
}

/// Returns the ids of the warnings of `verify` for such a cluster.
fn warnings(now: &Bench, earlier: &Bench, world: &Shared, applied_code: i32) -> BTreeSet<&'static str> {
    let fleet = hosts(earlier, world, applied_code);
    let (Bench { cluster, secrets, templates, catalogue, store, operator, .. }, ignored) = (now, &BTreeSet::new());
    let context = RunContext { cluster, secrets, templates, catalogue, store, operator, ignored, bundle: None };
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().start_paused(true).build().unwrap();
    world.with(World::begin);
    let findings = runtime.block_on(verify(&context, &fleet)).unwrap();
    findings.iter().filter(|finding| finding.level != Level::Ok).map(|finding| finding.id).collect()
}

#[test]
fn only_the_changes_of_a_release_are_accepted() {
    // The same inventory text with other results stands for a release with other defaults.
    let mut earlier = changed(|cluster| {
        set(cluster, "autovacuum_vacuum_cost_limit", 200);
        cluster.postgresql.hba.push(HbaRule::parse("host all all 127.0.0.1/32 scram-sha-256").unwrap());
        cluster.haproxy.replica_fallback ^= true;
        cluster.durability = quorate::cluster::Durability::Sync;
    });
    earlier.dcs = earlier.fill();
    let world = earlier.install();
    let same_build = Bench::new().verify(&world).unwrap();
    let all: BTreeSet<_> = same_build.iter().filter(|one| one.level != Level::Ok).map(|one| one.id).collect();
    assert!(all.contains("host.configuration") && all.contains("patroni.settings"), "{all:?}");
    assert_eq!(warnings(&Bench::new(), &earlier, &world, 0), BTreeSet::new());
    assert_eq!(warnings(&Bench::new(), &earlier, &world, 1), all, "a file was edited on the host");

    let mut edited = Bench::new();
    edited.operator.inventory.push_str("durability: sync\n");
    assert_eq!(warnings(&edited, &earlier, &world, 0), all);
    for name in [SecretName::HaproxyStats, SecretName::Certificates] {
        let mut rotated = Bench::new();
        rotated.secrets.insert(name.clone(), Secret::new("another-value-0123456789-0123456789".to_owned()));
        assert!(warnings(&rotated, &earlier, &world, 0).contains("host.configuration"), "{name:?}");
    }

    world.with(|world| world.dcs["ttl"] = 45.into());
    assert_eq!(warnings(&Bench::new(), &earlier, &world, 0), BTreeSet::from(["patroni.settings"]));
    world.with(|world| world.machines.values_mut().for_each(|machine| drop(machine.links.pop_first())));
    assert!(warnings(&Bench::new(), &earlier, &world, 0).contains("host.configuration"));
}

#[test]
fn an_operation_before_the_first_apply_has_no_warning() {
    let mut earlier = changed(|cluster| cluster.durability = quorate::cluster::Durability::Sync);
    earlier.dcs = earlier.fill();
    let world = earlier.install();
    let warnings = |applied_code| {
        Bench::new().within(&world, async |context| {
            let (mut fleet, (events, _received)) = (hosts(&earlier, &world, applied_code), Events::channel());
            let run = operate(context, &mut fleet, &events, &Operation::Switchover(None), async |_| Ok(()));
            Box::pin(run).await.unwrap().findings.iter().map(|finding| finding.id).collect::<Vec<_>>()
        })
    };
    assert_eq!(warnings(0), [""; 0]);
    assert_eq!(warnings(1), ["patroni.settings"], "a file was edited on the host");
}

#[test]
fn the_host_reports_a_file_that_differs_from_its_generation() {
    let root = tempfile::tempdir().unwrap();
    let (live, current) = (root.path().join("a b.conf"), root.path().join("generations/current"));
    let copy = current.join("files").join(live.strip_prefix("/").unwrap());
    fs::create_dir_all(copy.parent().unwrap()).unwrap();
    fs::write(&copy, "applied").unwrap();
    fs::set_permissions(&copy, fs::Permissions::from_mode(0o600)).unwrap();
    fs::write(current.join("sums"), format!("{}  {}\n", sha256(b"applied"), live.display())).unwrap();
    fs::write(current.join("inventory.yml"), "cluster: ha\n").unwrap();
    fs::write(root.path().join("question"), "set -- 'path' '/etc'").unwrap();
    let script =
        include_str!("../../src/observe/applied.sh").replace("/var/lib/quorate", root.path().to_str().unwrap());
    let answer = |text: &str, mode| {
        fs::write(&live, text).unwrap();
        fs::set_permissions(&live, fs::Permissions::from_mode(mode)).unwrap();
        let output = std::process::Command::new("/bin/sh").args(["-c", &script]).output().unwrap();
        output.status.success().then(|| String::from_utf8(output.stdout).unwrap())
    };
    assert_eq!(answer("applied", 0o600), Some(format!("{}  -\nset -- 'path' '/etc'", sha256(b"cluster: ha\n"))));
    assert_eq!((answer("edited", 0o600), answer("applied", 0o644)), (None, None));
}
