//! The plan of a rolling reboot: its order, its impact and its refusals.

#![allow(clippy::unwrap_used, reason = "a test that can't be set up has failed")]

use quorate::cluster::{Cluster, Durability, NodeRole};
use quorate::health::{ClusterState, Finding};
use quorate::message::Message;
use quorate::plan::{Impact, Operation, Reboot, RebootRequest};

use crate::common;
use crate::common::look::name;

/// db01 is the PostgreSQL leader, and db02 holds the VIP.
fn state() -> ClusterState {
    ClusterState {
        leader: Some(name("db01")),
        streaming: [name("db02"), name("db03")].into(),
        synchronous: [name("db02")].into(),
        vip_holder: Some(name("db02")),
        ..ClusterState::default()
    }
}

fn of(nodes: &[&str]) -> Reboot {
    let request = RebootRequest { nodes: nodes.iter().map(|node| name(node)).collect(), ..RebootRequest::default() };
    Reboot { request, ..Reboot::default() }
}

fn all() -> Reboot {
    of(&["db01", "db02", "db03"])
}

fn planned(cluster: &Cluster, state: &ClusterState, reboot: Reboot) -> Vec<String> {
    let actions = Operation::Reboot(reboot).actions(cluster, state);
    actions.iter().map(|action| format!("{} {}", action.id, action.impact)).collect()
}

fn refused(cluster: &Cluster, state: &ClusterState, health: &[Finding], reboot: Reboot) -> Vec<String> {
    let findings = Operation::Reboot(reboot).refusals(cluster, state, health);
    findings.iter().map(|finding| format!("{} {}", finding.id, finding.subject)).collect()
}

#[test]
fn the_leader_reboots_last_after_one_switchover() {
    let cluster = common::cluster(3);
    let expected = [
        "db03/host/reboot restart-replica",
        "db02/host/reboot switchover",
        "db01/postgresql/switchover switchover",
        // The VIP may have moved to this host.
        "db01/host/reboot switchover",
    ];
    assert_eq!(planned(&cluster, &state(), all()), expected);
    assert_eq!(planned(&cluster, &state(), of(&["db03"])), expected[..1]);
    assert!(refused(&cluster, &state(), &[], all()).is_empty());
}

#[test]
fn the_plan_names_the_hosts_that_it_skips() {
    let cluster = common::cluster(3);
    let resumed = Reboot { finished: [name("db02"), name("db03")].into(), ..all() };
    let actions = Operation::Reboot(resumed).actions(&cluster, &state());
    let ids: Vec<&str> = actions.iter().map(|action| action.id.as_str()).collect();
    assert_eq!(ids, ["cluster/host/resume-reboot", "db01/postgresql/switchover", "db01/host/reboot"]);
    assert!(format!("{:?}", actions[0].why).contains("db03"));
    // The remaining action verifies the cluster and removes the record.
    let finished = Reboot { finished: all().request.nodes, ..all() };
    assert_eq!(planned(&cluster, &state(), finished), ["cluster/host/resume-reboot none"]);
}

#[test]
fn an_outage_is_refused_and_declared() {
    let mut strict = common::cluster(3);
    strict.durability = Durability::SyncStrict;
    assert!(refused(&strict, &state(), &[], all()).is_empty());
    strict.nodes[2].tags.nosync = true;
    assert_eq!(refused(&strict, &state(), &[], all()), ["change.outage db01", "change.outage db02"]);

    let mut one_proxy = common::cluster(3);
    for index in [0, 2] {
        one_proxy.nodes[index].roles.remove(&NodeRole::VipCandidate);
    }
    assert_eq!(refused(&one_proxy, &state(), &[], all()), ["change.outage db02"]);
    assert_eq!(Operation::Reboot(of(&["db02"])).actions(&one_proxy, &state())[0].impact, Impact::Outage);
}

#[test]
fn faults_lag_and_the_control_machine_are_refused() {
    let cluster = common::cluster(3);
    let health =
        ["units", "patroni.replicas", "backup.last"].map(|id| Finding::degraded(id, "db02", Message::default()));
    assert_eq!(refused(&cluster, &state(), &health, of(&["db03"])), ["patroni.replicas db02", "units db02"]);
    let lagging = ClusterState { lag: [(name("db03"), 1 << 30)].into(), ..state() };
    assert_eq!(refused(&cluster, &lagging, &[], of(&["db02"])), ["change.lag db03"]);
    let on_db03 = |reboot| Reboot { control_machine: Some(name("db03")), ..reboot };
    assert_eq!(refused(&cluster, &state(), &[], on_db03(all())), ["change.control_machine db03"]);
    assert!(refused(&cluster, &state(), &[], on_db03(of(&["db01", "db02"]))).is_empty());
}
