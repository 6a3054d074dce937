//! Two changes that are harmless alone are harmless together.
//!
//! A password or a port cannot change in two daemons at the same moment. So the rule is: while a login or a route is interrupted that
//! works before and after the run, the run does nothing but repair it.

#![allow(clippy::unwrap_used, reason = "a test that cannot be set up has failed")]

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};

use proptest::prelude::*;
use proptest::test_runner::{RngAlgorithm, TestRng, TestRunner};
use quorate::apply::apply;
use quorate::cluster::{Secret, SecretName, Tls};
use quorate::observe::{Event, Events};

use crate::common;
use crate::fake::bench::{Bench, set};
use crate::fake::sweep::{Sweep, sweep};
use crate::fake::{Shared, Watcher, World};

type Change = (&'static str, fn(&mut Bench));

const CHANGES: [Change; 14] = [
    ("probe", |bench| rotate(bench, SecretName::Probe)),
    ("replication", |bench| rotate(bench, SecretName::Replication)),
    ("restapi", |bench| rotate(bench, SecretName::RestApi)),
    ("primary_port", |bench| bench.cluster.haproxy.primary_port = 16000),
    ("replica_port", |bench| bench.cluster.haproxy.replica_port = 16001),
    ("stats_port", |bench| bench.cluster.haproxy.stats_port = 17000),
    ("timeout_client", |bench| bench.cluster.haproxy.timeout_client += 60),
    ("fewer connections", |bench| set(&mut bench.cluster, "max_connections", 90)),
    ("max_replication_slots", |bench| set(&mut bench.cluster, "max_replication_slots", 20)),
    ("Patroni's unit", |bench| bench.cluster.patroni.unit = vec!["UMask=0077".to_owned()]),
    ("PgBouncer's unit", |bench| bench.cluster.pgbouncer.unit = vec!["UMask=0077".to_owned()]),
    ("etcd's heartbeat", |bench| bench.cluster.etcd.heartbeat_ms += 50),
    ("advert_interval", |bench| bench.cluster.timings.advert_interval = 2),
    ("tls", |bench| bench.cluster.tls = Tls::Off),
];

fn rotate(bench: &mut Bench, name: SecretName) {
    bench.secrets.insert(name, Secret::new("another-canary-0123456789".to_owned()));
}

/// A login or a route, and the components that can repair it.
type Path = (String, &'static [&'static str]);

/// Returns the text between two others.
fn between<'a>(text: &'a str, start: &str, end: &str) -> &'a str {
    text.split_once(start).unwrap_or_else(|| panic!("no {start:?} in {text}")).1.split(end).next().unwrap()
}

/// Returns the logins and routes whose two ends fit together.
fn working(world: &World) -> BTreeSet<Path> {
    let leader = &world.members[world.leader.as_ref().unwrap()];
    let has_tls = leader.running.get("ssl").is_some_and(|value| value == "on");
    let mut paths = BTreeMap::<Path, bool>::new();
    for (name, machine) in &world.machines {
        let file = |path: &str| machine.live[path].text();
        let (haproxy, patroni) = (file("/etc/haproxy/haproxy.cfg"), file("/etc/patroni/patroni.yml"));
        let mut add = |what: &str, repairs, works| paths.insert((format!("{what} on {name}"), repairs), works);
        for (service, section) in [("pgbouncer-rw", "listen primary"), ("pgbouncer-ro", "listen replicas")] {
            let (settings, users) =
                (file(&format!("/etc/{service}/pgbouncer.ini")), file(&format!("/etc/{service}/userlist")));
            let port = between(between(&haproxy, &format!("\n{section}\n"), "maxconn"), "bind *:", " ");
            let routes = between(&settings, "* = host=127.0.0.1 port=", "\n") == port;
            add(&format!("the route of {service}"), &["haproxy", "pgbouncer"], routes);
            let logs_in = world.roles["quorate_pooler"].contains(between(&users, r#""quorate_pooler" ""#, "\""));
            add(&format!("the login of {service}"), &["pgbouncer"], logs_in);
            let is_optional = ["prefer", "disable"].contains(&between(&settings, "server_tls_sslmode = ", "\n"));
            add(&format!("the encryption of {service}"), &[], has_tls || is_optional);
        }
        let password = between(&world.roles["replicator"], "PASSWORD ''", "''");
        add("the login for replication", &["patroni"], patroni.contains(password));
        let stats = between(between(&haproxy, "\nlisten stats\n", "mode"), "127.0.0.1:", "\n");
        for script in ["quorate-check", "quorate-check-leader"] {
            let asks = file(&format!("/usr/libexec/keepalived/{script}")).contains(&format!("127.0.0.1/{stats}"));
            add(script, &[], asks);
        }
        let checks_with_tls = haproxy.contains("default-server check-ssl");
        let is_relayed = haproxy.contains("server plain");
        for (other, machine) in &world.machines {
            let serves_tls = between(&machine.live["/etc/patroni/patroni.yml"].text(), "\nrestapi:", "authentication:")
                .contains("certfile:");
            add(&format!("the health check of {other}"), &[], is_relayed || checks_with_tls == serves_tls);
        }
    }
    paths.into_iter().filter_map(|(path, works)| works.then_some(path)).collect()
}

/// Applies all stages of a change. Returns each action, with what worked when it began.
fn actions(bench: &Bench, world: &Shared) -> Vec<(String, BTreeSet<Path>)> {
    let (events, received) = Events::channel();
    let (received, history) = (Mutex::new(received), Arc::new(Mutex::new(Vec::new())));
    let started = Arc::clone(&history);
    let watcher: Watcher = Arc::new(move |world| {
        while let Ok(event) = received.lock().unwrap().try_recv() {
            if let Event::ActionStarted { id } = event {
                started.lock().unwrap().push((id, working(world)));
            }
        }
    });
    for _ in 0..5 {
        let outcome = bench.within(world, async |context| {
            let mut fleet = world.watched_fleet(&watcher);
            let outcome = Box::pin(apply(context, &mut fleet, &events, async |_| Ok(()))).await;
            fleet.close().await;
            outcome.unwrap()
        });
        if !outcome.has_next_stage {
            break;
        }
    }
    std::mem::take(&mut history.lock().unwrap())
}

fn pooled() -> Bench {
    Bench::of(common::cluster_with("pgbouncer: on"))
}

#[track_caller]
fn check(installed: &World, changes: &[Change]) {
    let (mut bench, world) = (pooled(), Shared::of(installed.clone()));
    for (_, change) in changes {
        change(&mut bench);
    }
    let names: Vec<&str> = changes.iter().map(|(name, _)| *name).collect();
    let actions = actions(&bench, &world);
    assert!(bench.plan(&world).unwrap().is_empty(), "{names:?}");
    let (before, after) = (working(installed), world.with(|world| working(world)));
    assert_eq!((before.len(), &after), (36, &before), "{names:?}");
    for (action, works) in &actions {
        let broken: Vec<&Path> = before.difference(works).collect();
        let repairs =
            |(_, components): &&Path| components.iter().any(|component| action.contains(&format!("/{component}")));
        let is_tolerated = broken.iter().all(|(_, components)| !components.is_empty()) && broken.iter().any(repairs);
        assert!(broken.is_empty() || is_tolerated, "{names:?}: {action} runs without {broken:#?}");
    }
    assert_eq!(world.with(|world| world.violations.clone()), [""; 0], "{names:?}");
}

#[test]
fn a_new_password_of_the_pooler_does_not_wait_for_a_new_port() {
    check(&pooled().install().with(|world| world.clone()), &[CHANGES[0], CHANGES[3], CHANGES[8]]);
}

#[test]
fn new_passwords_do_not_wait_for_the_end_of_tls() {
    check(&pooled().install().with(|world| world.clone()), &[CHANGES[0], CHANGES[1], CHANGES[3], CHANGES[13]]);
}

/// The update of PgBouncer ends with a login, which the old password may no longer pass, as on a standby site.
#[test]
fn the_pooler_gets_a_new_password_before_a_new_encryption() {
    let mut bench = pooled();
    let world = bench.install();
    for (_, change) in [CHANGES[0], CHANGES[13]] {
        change(&mut bench);
    }
    let actions = actions(&bench, &world);
    let position = |id| actions.iter().position(|(action, _)| action == id).unwrap();
    assert!(position("db01/pgbouncer-rw/write") < position("db01/pgbouncer-rw/reload"));
}

/// Every second case is a pair, and the others have up to five changes.
fn random_changes_together(sweep: Sweep) {
    let installed = pooled().install().with(|world| world.clone());
    let mut runner =
        TestRunner::new_with_rng(ProptestConfig::default(), TestRng::deterministic_rng(RngAlgorithm::ChaCha));
    let cases = (0..120).map(|case| {
        let strategy = proptest::sample::subsequence(&CHANGES[..], if case % 2 == 0 { 2..3 } else { 3..6 });
        proptest::strategy::ValueTree::current(&strategy.new_tree(&mut runner).unwrap())
    });
    for changes in sweep.select(cases) {
        check(&installed, &changes);
    }
}
sweep!(random_changes_together);
