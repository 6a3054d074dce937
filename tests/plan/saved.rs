//! A saved plan is refused when any of its inputs changes.

#![allow(clippy::unwrap_used, reason = "a test that cannot be set up has failed")]

use quorate::cluster::{ComponentName, Version};
use quorate::component::{Activation, Check, DesiredNode, Repository, Service};
use quorate::message::Phrase;
use quorate::plan::{
    Forecast, Hosts, ObservedNode, PackageUpgrade, PendingPatch, Plan, PlanInputs, SavedPlan, Transaction,
};
use serde_json::json;

use crate::common::look::{Look, STARTED, name};

const HAPROXY: &str = "/etc/haproxy/haproxy.cfg";

/// A cluster whose plan already prepares db01 and changes its HAProxy, so that most changes leave the list of actions as it is.
fn pending() -> Look {
    let mut look = Look::settled().wants(|look| look.cluster.haproxy.timeout_client += 60);
    let repository =
        Repository { name: Phrase::EMPTY, mark: "/mark", script: "true", args: vec!["https://a".to_owned()] };
    target(&mut look).repositories = vec![repository];
    target(&mut look).packages.push("missing".to_owned());
    look
}

fn target(look: &mut Look) -> &mut DesiredNode {
    look.desired.nodes.get_mut(&name("db01")).unwrap()
}

fn state(look: &mut Look) -> &mut ObservedNode {
    look.nodes.get_mut(&name("db01")).unwrap()
}

fn saved_with(look: &Look, hosts: &Hosts) -> SavedPlan {
    let Look { cluster, desired, cluster_state, .. } = look;
    let situation = PlanInputs { cluster, desired, hosts, cluster_state };
    SavedPlan::parse(&SavedPlan::of(situation, &Plan::make(situation), "cluster: ha\n", "salt").text()).unwrap()
}

fn saved(look: &Look) -> SavedPlan {
    saved_with(look, &look.hosts())
}

type Change = (&'static str, fn(&mut Look));

fn assert_each_is_refused(changes: &[Change]) {
    let look = pending();
    let plan = saved(&look);
    assert_eq!(plan.moved(&saved(&look)), None);
    for (input, change) in changes {
        let mut now = look.clone();
        change(&mut now);
        assert!(plan.moved(&saved(&now)).is_some(), "the plan is still accepted after a change of: {input}");
    }
}

#[test]
fn a_change_of_the_target_state_is_refused() {
    assert_each_is_refused(&[
        ("repository URL", |look| target(look).repositories[0].args[0].push('b')),
        ("repository script", |look| target(look).repositories[0].script = "false"),
        ("SELinux mode", |look| target(look).labelled = true),
        ("SELinux booleans", |look| target(look).booleans.push("b".to_owned())),
        ("reloaded services", |look| target(look).reload_only_services.push(Service::of(ComponentName::Ufw))),
        ("services", |look| target(look).services[0].version = Some(Version::new(3, 6, 99))),
        ("packages", |look| target(look).packages.push("p".to_owned())),
        ("accounts", |look| target(look).accounts[0].home.push('x')),
        ("directories", |look| target(look).directories[0].mode = 0o777),
        ("programs", |look| target(look).programs[0].interpreter = Some("/python".to_owned())),
        ("masked units", |look| target(look).masked.clear()),
        ("file mode", |look| target(look).files[0].mode = 0o777),
        ("file check", |look| target(look).files[0].check = Some(Check { argv: vec![], user: None, keep_name: true })),
        ("file activation", |look| target(look).files.iter_mut().for_each(|file| file.activation = Activation::Unit)),
        ("pg_hba.conf", |look| look.desired.hba.reverse()),
        ("dynamic configuration", |look| look.desired.dcs["ttl"] = json!(77)),
        ("roles", |look| drop(look.desired.roles.pop_first())),
    ]);
}

#[test]
fn a_change_on_a_host_is_refused() {
    assert_each_is_refused(&[
        ("SELinux labels", |look| state(look).labels = ["/etc/etcd".to_owned()].into()),
        ("SELinux booleans", |look| state(look).booleans = ["b".to_owned()].into()),
        ("file content", |look| state(look).sums.get_mut(HAPROXY).unwrap().push('0')),
        ("file text", |look| look.live.get_mut(&name("db01")).unwrap().get_mut(HAPROXY).unwrap().push('#')),
        ("file owner", |look| state(look).entries.get_mut(HAPROXY).unwrap().owner.push('x')),
        ("file type", |look| state(look).entries.get_mut(HAPROXY).unwrap().folder = true),
        ("file times", |look| state(look).entries.values_mut().for_each(|entry| entry.modified = STARTED + 1.0)),
        ("accounts", |look| state(look).accounts.clear()),
        ("packages", |look| state(look).packages.clear()),
        ("programs", |look| state(look).programs.clear()),
        ("links", |look| state(look).links.clear()),
        ("stale unit", |look| state(look).units.get_mut("haproxy.service").unwrap().stale = true),
        ("data", |look| state(look).data.clear()),
        ("mounts", |look| state(look).mounts = ["/srv".to_owned()].into()),
        ("identity", |look| state(look).identity = [("scope".to_owned(), "x".to_owned())].into()),
        ("owner", |look| state(look).owner = None),
        ("unconfirmed changes", |look| state(look).undo = ["haproxy.service".to_owned()].into()),
        ("last generation", |look| state(look).applied.as_mut().unwrap().settings["ttl"] = json!(77)),
        ("interrupted changes", |look| state(look).begun.push(PendingPatch::default())),
        ("written files", |look| state(look).written = ["/etc/x".to_owned()].into()),
        ("reachability", |look| drop(look.nodes.remove(&name("db03")))),
    ]);
}

#[test]
fn a_change_in_the_cluster_is_refused() {
    assert_each_is_refused(&[
        ("leader", |look| look.cluster_state.leader = Some(name("db02"))),
        ("timeline", |look| look.cluster_state.timeline = Some(2)),
        ("maintenance mode", |look| look.cluster_state.paused = true),
        ("Patroni members", |look| look.cluster_state.listed = [("x".to_owned(), "192.0.2.7".to_owned())].into()),
        ("etcd members", |look| look.cluster_state.voters.others = ["x".to_owned()].into()),
        ("etcd versions", |look| look.cluster_state.voters.versions = [(name("db01"), Version::new(3, 5, 1))].into()),
    ]);
}

#[test]
fn a_package_upgrade_that_was_not_shown_is_refused() {
    let look = pending();
    let upgrade = PackageUpgrade { package: "libssl3".to_owned(), from: "1".to_owned(), to: "2".to_owned() };
    let transaction = Some(Transaction { upgrades: vec![upgrade], ..Transaction::default() });
    let mut hosts = look.hosts();
    hosts.get_mut(&name("db01")).unwrap().forecast = Some(Forecast { transaction, ..Forecast::default() });
    let reason = saved(&look).moved(&saved_with(&look, &hosts)).unwrap();
    assert!(reason.english().starts_with("db01: the checksum of the package upgrades changed"), "{reason:?}");
}

#[test]
fn values_that_change_in_normal_operation_are_ignored() {
    let mut look = pending();
    let plan = saved(&look);
    look.cluster_state.lag.insert(name("db02"), 4096);
    look.cluster_state.voters.logs.insert(name("db02"), 99);
    state(&mut look).journal = "4096".to_owned();
    for unit in state(&mut look).units.values_mut() {
        (unit.pid, unit.started) = (99, unit.started + 0.01);
    }
    assert_eq!(plan.moved(&saved(&look)), None);
}
