//! Reloads in a cluster whose replicas lag or are not streaming. HAProxy can start or stop using such a replica at any time.

#![allow(clippy::unwrap_used, reason = "a test that can't be set up has failed")]

use quorate::apply::ApplyError;
use quorate::cluster::NodeName;
use quorate::health::Level;

use crate::fake::Reads::{Excluded, OtherClients, TestRead};
use crate::fake::Replication::{Current, Lagging, NotStreaming};
use crate::fake::bench::{Bench, Ran, changed};
use crate::fake::{Reads, Replication, Sick, StaleReplica};

type State = (Replication, Reads);

/// Reloads HAProxy on all nodes. The state of the `replicas` changes when the run begins.
fn reload(replicas: &[&str], before: State, after: State, sick: Option<Sick>) -> Ran {
    let world = Bench::installed();
    let stale = |name: &&str| StaleReplica { node: NodeName::new(name).unwrap(), before, after };
    world.with(|world| {
        world.stale = replicas.iter().map(stale).collect();
        world.sick = sick.into_iter().collect();
    });
    changed(|cluster| cluster.haproxy.timeout_client = 4321).run(&world)
}

/// Checks that the reload succeeds on all nodes, and returns the ids of the remaining problems.
#[track_caller]
fn problems_after_reload(replicas: &[&str], before: State, after: State) -> Vec<&'static str> {
    let ran = reload(replicas, before, after, None);
    assert_eq!(ran.done().len(), 3, "{before:?}, {after:?}: {:?}", ran.outcome);
    let problems = ran.outcome.unwrap().findings.into_iter().filter(|finding| finding.level != Level::Ok);
    let mut ids: Vec<&str> = problems.map(|finding| finding.id).collect();
    ids.sort_unstable();
    ids.dedup();
    ids
}

#[test]
fn a_reload_succeeds_when_the_test_read_moves_to_the_stale_replica() {
    for before in [Excluded, OtherClients, TestRead] {
        let problems = problems_after_reload(&["db03"], (NotStreaming, before), (NotStreaming, TestRead));
        assert_eq!(problems, ["patroni.replicas", "sql.read"], "{before:?}");
    }
}

#[test]
fn a_reload_succeeds_when_haproxy_excludes_the_stale_replica() {
    for before in [Excluded, OtherClients, TestRead] {
        let problems = problems_after_reload(&["db03"], (NotStreaming, before), (NotStreaming, Excluded));
        assert_eq!(problems, ["haproxy.routes", "patroni.replicas"], "{before:?}");
    }
}

#[test]
fn a_reload_succeeds_when_haproxy_excludes_all_replicas() {
    let problems = problems_after_reload(&["db02", "db03"], (NotStreaming, OtherClients), (NotStreaming, Excluded));
    assert_eq!(problems, ["haproxy.routes", "patroni.replicas", "patroni.sync", "sql.read"]);
}

#[test]
fn a_reload_succeeds_while_replicas_lag() {
    for before in [(Current, OtherClients), (Lagging, Excluded)] {
        assert_eq!(problems_after_reload(&["db03"], before, (Lagging, Excluded)), ["patroni.lag"]);
        assert_eq!(problems_after_reload(&["db02", "db03"], before, (Lagging, Excluded)), ["patroni.lag", "sql.read"]);
    }
}

#[test]
fn a_reload_that_breaks_the_route_to_a_recovered_replica_stops_the_run() {
    for before in [Lagging, NotStreaming] {
        let ran = reload(&["db03"], (before, OtherClients), (Current, Excluded), None);
        assert_eq!(ran.done().len(), 0, "{before:?}");
        // The fake HAProxy also excludes the replica after the rollback.
        assert!(matches!(ran.outcome, Err(ApplyError::RollbackFailed { .. })), "{before:?}: {:?}", ran.outcome);
    }
}

#[test]
fn a_reload_that_breaks_haproxy_is_still_rolled_back() {
    let node = NodeName::new("db02").unwrap();
    for replication in [Lagging, NotStreaming] {
        let sick = Sick { node: node.clone(), unit: "haproxy.service", needle: "4321".to_owned(), stubborn: false };
        let ran = reload(&["db03"], (replication, OtherClients), (replication, Excluded), Some(sick));
        assert_eq!(ran.code(), 10, "{replication:?}: {:?}", ran.outcome);
    }
}
