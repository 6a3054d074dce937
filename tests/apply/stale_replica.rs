//! Reloads in a cluster with a replica that is not streaming. HAProxy can start or stop using that replica at any time.

#![allow(clippy::unwrap_used, reason = "a test that can't be set up has failed")]

use quorate::cluster::NodeName;
use quorate::health::Level;

use crate::fake::bench::{Bench, changed};
use crate::fake::{Reads, Sick, StaleReplica};

/// Reloads HAProxy on all nodes while db03 is not streaming, and returns the ids of the remaining problems.
fn reload(before: Reads, after: Reads) -> Vec<&'static str> {
    let world = Bench::installed();
    world.with(|world| world.stale = Some(StaleReplica { node: NodeName::new("db03").unwrap(), before, after }));
    let ran = changed(|cluster| cluster.haproxy.timeout_client += 60).run(&world);
    assert_eq!(ran.done().len(), 3, "{:?}", ran.outcome);
    let problems = ran.outcome.unwrap().findings.into_iter().filter(|finding| finding.level != Level::Ok);
    let mut ids: Vec<&str> = problems.map(|finding| finding.id).collect();
    ids.sort_unstable();
    ids.dedup();
    ids
}

#[test]
fn a_reload_succeeds_when_the_test_read_moves_to_the_stale_replica() {
    for before in [Reads::Excluded, Reads::OtherClients, Reads::TestRead] {
        assert_eq!(reload(before, Reads::TestRead), ["patroni.replicas", "sql.read"], "{before:?}");
    }
}

#[test]
fn a_reload_succeeds_when_haproxy_excludes_the_stale_replica() {
    for before in [Reads::Excluded, Reads::OtherClients, Reads::TestRead] {
        assert_eq!(reload(before, Reads::Excluded), ["haproxy.routes", "patroni.replicas"], "{before:?}");
    }
}

#[test]
fn a_reload_that_breaks_haproxy_is_still_rolled_back() {
    let (world, node) = (Bench::installed(), |name| NodeName::new(name).unwrap());
    world.with(|world| {
        world.stale = Some(StaleReplica { node: node("db03"), before: Reads::OtherClients, after: Reads::Excluded });
        world.sick =
            vec![Sick { node: node("db02"), unit: "haproxy.service", needle: "4321".to_owned(), stubborn: false }];
    });
    let ran = changed(|cluster| cluster.haproxy.timeout_client = 4321).run(&world);
    assert_eq!(ran.code(), 10, "{:?}", ran.outcome);
}
