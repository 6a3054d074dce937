//! The plans and the refusals of a cluster with PgBouncer.

#![allow(clippy::unwrap_used, reason = "a test that cannot be set up has failed")]

use quorate::cluster::{Secret, SecretName};
use quorate::component::pgbouncer;
use quorate::health::{Level, Pools, Transaction};
use quorate::plan::{Impact, Operation};

use crate::common::cluster_with;
use crate::common::look::{Look, ids, name};

fn pooled() -> Look {
    Look::of(cluster_with("pgbouncer: on"))
}

fn file(look: &Look, path: &str) -> String {
    look.live[&name("db01")][path].clone()
}

#[test]
fn a_cluster_without_the_key_has_nothing_of_pgbouncer() {
    for lines in ["", "pgbouncer: off", "pgbouncer: {enabled: no, pool_size: 5}"] {
        assert!(Look::settled().reshaped(cluster_with(lines)).plan().is_empty(), "{lines}");
    }
    assert!(pooled().plan().is_empty());
}

#[test]
fn pool_sizes_follow_max_connections_and_stay_within_the_limits_of_haproxy() {
    for (lines, writes, reads) in [
        ("pgbouncer: on", 72, 24),
        ("pgbouncer: on\npostgresql: {parameters: {max_connections: 408}, databases: [{name: a}, {name: b}]}", 75, 25),
        ("pgbouncer: {pool_size: 100}", 100, 48),
    ] {
        let look = Look::of(cluster_with(lines));
        for (service, size) in [("rw", writes), ("ro", reads)] {
            let text = file(&look, &format!("/etc/pgbouncer-{service}/pgbouncer.ini"));
            assert!(
                text.contains(&format!("\nmax_db_connections = {size}\ndefault_pool_size = {size}\n")),
                "{lines}: {text}"
            );
        }
    }
}

#[test]
fn a_client_that_connects_during_a_pause_waits_as_long_as_a_connected_one() {
    let look = Look::of(cluster_with("pgbouncer: {query_wait_timeout: 10min}"));
    let text = file(&look, "/etc/pgbouncer-rw/pgbouncer.ini");
    assert!(text.contains("\nquery_wait_timeout = 600\n") && text.contains("\nclient_login_timeout = 605\n"), "{text}");
}

#[test]
fn the_allowlist_is_enforced_by_pgbouncer_too() {
    let look = Look::of(cluster_with("pgbouncer: on\nhaproxy: {allow_from: [10.1.0.0/16, 10.9.9.9]}"));
    let rules = file(&look, "/etc/pgbouncer-ro/hba");
    let allowed: Vec<&str> =
        rules.lines().filter_map(|line| line.strip_prefix("host all all ")?.strip_suffix(" scram-sha-256")).collect();
    let nodes = ["192.168.13.45/32", "192.168.13.46/32", "192.168.13.47/32", "192.168.13.48/32"];
    assert_eq!(allowed, [nodes, ["127.0.0.0/8", "::1/128", "10.1.0.0/16", "10.9.9.9/32"]].concat());
}

#[test]
fn a_new_password_reaches_pgbouncer_right_after_postgresql() {
    let rotate = |look: &mut Look| {
        look.secrets.insert(SecretName::Superuser, Secret::new("another-canary-0123456789".to_owned()));
    };
    let plan = pooled().wants(rotate).plan();
    let kinds: Vec<&str> = ids(&plan).iter().map(|id| id.split('/').nth(1).unwrap()).collect();
    assert_eq!(
        kinds[1..8],
        [&["pgbouncer-rw"; 3][..], &["pgbouncer-ro"; 3], &["patroni"]].concat(),
        "{:?}",
        ids(&plan)
    );
}

#[test]
fn turning_it_off_is_an_outage_that_comes_before_its_rules_are_removed() {
    let plan = pooled().reshaped(cluster_with("")).plan();
    assert_eq!((plan.actions[0].id.as_str(), plan.actions[0].impact), ("db01/pgbouncer-rw/stop", Impact::Outage));
}

#[test]
fn a_switchover_names_its_effect_on_each_kind_of_client() {
    let effect = |lines: &str| {
        let look = Look::of(cluster_with(lines));
        let actions = Operation::Switchover(None).actions(&look.cluster, &look.cluster_state);
        let text = actions[0].effect.english().to_string();
        ["transaction mode (port 6432) wait", "session mode (port 6432) are disconnected", "for direct clients"]
            .map(|words| text.contains(words))
    };
    assert_eq!(effect(""), [false, false, false]);
    assert_eq!(effect("pgbouncer: on"), [true, false, true]);
    assert_eq!(effect("pgbouncer: {mode: session}"), [false, true, true]);
    assert_eq!(effect("pgbouncer: {databases: [{name: old, mode: session}]}"), [true, true, true]);
}

#[test]
fn only_the_transactions_of_pooled_clients_prevent_a_pause() {
    let mut state = pooled().cluster_state;
    let open = |pid: &str| Transaction { seconds: 20, pid: pid.to_owned(), role: "app".to_owned() };
    state.databases.get_mut(&name("db01")).unwrap().long_transactions = vec![open("7"), open("8")];
    state.pools.insert(name("db02"), Pools { busy_pids: vec![8, 9], ..Pools::default() });
    assert_eq!(pgbouncer::blocking_transactions(&state), [&open("8")]);
}

#[test]
fn a_package_is_judged_by_its_version_and_its_revision() {
    let judge = |package| pgbouncer::judge_package(&name("db01"), package).map(|finding| (finding.id, finding.level));
    for package in ["1.18.0-1+deb12u1", "1.22.0-1build4", "1:1.23.1"] {
        assert_eq!(judge(package), Some(("package.version", Level::Down)), "{package}");
    }
    for package in ["1.24.1-1", "1.24.1-1+deb13u2", "1.25.2", "1.26.0-1.pgdg13+1"] {
        assert_eq!(judge(package), Some(("version.known-bad", Level::Degraded)), "{package}");
    }
    for package in ["1.24.1-1+deb13u3", "1.24.1-1+deb13u10+b1", "1.26.1-1PGDG.rhel9", "1.27.0"] {
        assert_eq!(judge(package), None, "{package}");
    }
}
