//! The choice of a drill's node, the refusals, and the expected impact.

#![allow(clippy::unwrap_used, reason = "a test that cannot be set up has failed")]

use quorate::cluster::Durability;
use quorate::health::drill::Drill;
use quorate::plan::PlannedDrill;

use crate::common;
use crate::common::look::{Look, name};

const ALL: &str = "etcd, postgresql, haproxy, keepalived";
const VIP: &str = "vip: 192.168.13.48";

fn planned(look: &Look, drill: Drill) -> PlannedDrill {
    PlannedDrill::make(&look.cluster, &look.cluster_state, drill).unwrap()
}

/// Returns the names of the refused drills. All refusals must have that id.
#[track_caller]
fn refused(look: &Look, id: &str) -> Vec<&'static str> {
    let is_refused = |drill: &Drill| {
        let refusal = PlannedDrill::make(&look.cluster, &look.cluster_state, *drill).err();
        refusal.inspect(|refusal| assert_eq!(refusal.id, id, "{drill}")).is_some()
    };
    Drill::ALL
        .into_iter()
        .filter(|drill| drill.applies_to(&look.cluster))
        .filter(is_refused)
        .map(Drill::as_str)
        .collect()
}

#[test]
fn each_drill_hits_the_node_that_has_the_duty() {
    let mut look = Look::of(common::cluster_with("pgbouncer: on"));
    look.cluster_state.vip_holder = Some(name("db02"));
    look.cluster_state.voters.leader = Some(name("db03"));
    look.cluster_state.synchronous = [name("db03")].into();
    let nodes = Drill::ALL.map(|drill| planned(&look, drill).node.to_string());
    assert_eq!(nodes, ["db02", "db02", "db02", "db01", "db01", "db01", "db03", "db03", "db01"]);
    assert!(Drill::ALL.iter().all(|drill| !planned(&look, *drill).stops_reads));
}

#[test]
fn etcd_must_keep_its_quorum() {
    let mut look = Look::settled();
    look.cluster_state.voters.serving = [name("db01"), name("db02")].into();
    look.cluster_state.voters.leader = Some(name("db02"));
    assert_eq!(refused(&look, "change.quorum"), ["isolate-leader", "stop-etcd-leader"]);
    assert_eq!(planned(&look, Drill::IsolateStandby).node, name("db03"));
}

#[test]
fn clients_must_keep_an_entry() {
    let look = Look::of(common::shaped(&[ALL, ALL, ALL], "vip: none"));
    assert_eq!(refused(&look, "change.refused"), ["stop-keepalived"]);
    assert_eq!(planned(&look, Drill::StopHaproxy).node, name("db01"));
    let look = Look::of(common::shaped(&[ALL, "etcd, postgresql", "etcd, postgresql"], VIP));
    assert_eq!(refused(&look, "change.refused"), ["stop-haproxy", "stop-keepalived", "isolate-leader"]);
}

#[test]
fn a_fault_of_the_leader_needs_a_standby_that_patroni_would_promote() {
    let of_leader = ["stop-patroni", "kill-postgresql", "isolate-leader", "switchover"];
    let mut look = Look::settled();
    look.cluster_state.synchronous.clear();
    assert_eq!(refused(&look, "change.candidate"), of_leader);
    look.cluster.durability = Durability::Async;
    assert!(planned(&look, Drill::IsolateLeader).impact.english().contains("can be lost permanently"));
    assert!(!planned(&look, Drill::Switchover).impact.english().contains("can be lost permanently"));
    look.cluster_state.lacks = [(name("db02"), 1 << 40), (name("db03"), 1 << 40)].into();
    assert_eq!(refused(&look, "change.candidate"), of_leader);
}

#[test]
fn one_standby_stops_reads_and_blocks_strict_commits() {
    let mut look = Look::of(common::shaped(&[ALL, ALL, "etcd"], VIP));
    assert!(planned(&look, Drill::StopPatroni).stops_reads && planned(&look, Drill::IsolateStandby).stops_reads);
    look.cluster.durability = Durability::SyncStrict;
    assert_eq!(
        refused(&look, "change.candidate"),
        ["stop-patroni", "kill-postgresql", "isolate-leader", "isolate-standby"]
    );
}

#[test]
fn an_isolation_outlasts_the_leader_lock_and_ends_with_another_leader() {
    let mut look = Look::settled();
    let drill = planned(&look, Drill::IsolateLeader);
    assert!(
        (look.cluster.timings.ttl + 1..drill.longest_hold(&look.cluster)).contains(&drill.shortest_hold(&look.cluster))
    );
    for (leader, reacted) in [(Some("db01"), false), (None, false), (Some("db02"), true)] {
        look.cluster_state.leader = leader.map(name);
        assert_eq!(drill.has_reacted(&look.cluster, &look.cluster_state), reacted);
    }
}

#[test]
fn only_a_new_leader_that_replays_wal_is_being_promoted() {
    let mut look = Look::settled();
    let (failover, standby) = (planned(&look, Drill::StopPatroni), planned(&look, Drill::IsolateStandby));
    for (leader, replaying, promoting) in [("db01", "db01", false), ("db02", "db03", false), ("db02", "db02", true)] {
        look.cluster_state.leader = Some(name(leader));
        look.cluster_state.replaying = [(name(replaying), quorate::health::WalPosition { timeline: 1, lsn: 1 })].into();
        assert_eq!(failover.is_promoting(&look.cluster_state), promoting);
        assert!(!standby.is_promoting(&look.cluster_state));
    }
}
