//! What `verify --wait` sends to the hosts while it waits.

#![allow(clippy::unwrap_used, reason = "a test that can't be set up has failed")]

use std::cell::RefCell;
use std::time::Duration;

use quorate::cluster::{Node, NodeName};
use quorate::health::Level;
use quorate::host::HostError;
use quorate::message::Message;
use quorate::observe::wait_until_healthy;

use crate::fake::Shared;
use crate::fake::bench::Bench;

struct Waited {
    /// The ids of the findings that are not ok.
    faults: Vec<&'static str>,
    /// The nodes of each round of logins.
    logins: Vec<String>,
    complete_passes: usize,
    /// The health queries that db01 has received, including those of the complete passes.
    probes: usize,
}

/// Waits for a minute at most. db03 refuses its first logins.
fn wait(world: &Shared, refused_logins: usize) -> Waited {
    let logins = RefCell::new(Vec::new());
    let connect = async |nodes: Vec<Node>| {
        logins.borrow_mut().push(nodes.iter().map(|node| node.name.as_str()).collect::<Vec<_>>().join(" "));
        let mut fleet = world.fleet();
        if logins.borrow().len() <= refused_logins {
            let error = HostError::Unreachable { host: "db03".to_owned(), reason: Message::verbatim("refused") };
            fleet.leave_out([(NodeName::new("db03").unwrap(), error)].into());
        }
        Ok(fleet)
    };
    let findings = Bench::new()
        .within(world, async |context| wait_until_healthy(context, Duration::from_mins(1), connect).await)
        .unwrap();
    let count = |id| {
        world.with(|world| world.seen.iter().filter(|(node, sent)| node.as_str() == "db01" && sent.id == id).count())
    };
    Waited {
        faults: findings.iter().filter(|finding| finding.level != Level::Ok).map(|finding| finding.id).collect(),
        logins: logins.take(),
        complete_passes: count("survey"),
        probes: count("probe"),
    }
}

fn lose_the_leader_lock(world: &Shared, seconds: f64) {
    world.with(|world| (world.lock_expired, world.slowest_probe) = (world.clock..world.clock + seconds, 0.0));
}

#[test]
fn a_healthy_cluster_gets_one_pass() {
    let waited = wait(&Bench::installed(), 0);
    assert_eq!((waited.faults, waited.complete_passes, waited.probes), (vec![], 1, 1));
}

#[test]
fn a_recovering_cluster_gets_one_login_and_two_complete_passes() {
    let world = Bench::installed();
    lose_the_leader_lock(&world, 10.0);
    let waited = wait(&world, 0);
    assert_eq!((waited.faults, waited.complete_passes), (vec![], 2));
    assert_eq!(waited.logins, ["db01 db02 db03"]);
    assert!(waited.probes > 10, "{}", waited.probes);
}

#[test]
fn only_a_host_that_did_not_respond_gets_another_login() {
    let waited = wait(&Bench::installed(), 3);
    assert_eq!((waited.faults, waited.complete_passes), (vec![], 2));
    assert_eq!(waited.logins, ["db01 db02 db03", "db03", "db03", "db03"]);
}

#[test]
fn a_host_that_rejects_logins_gets_one_in_five_seconds() {
    let waited = wait(&Bench::installed(), usize::MAX);
    assert!(waited.faults.contains(&"host.answers") && waited.logins.len() <= 14, "{:?}", waited.logins);
}

#[test]
fn a_fault_that_only_a_complete_pass_finds_is_reported_after_the_others_have_ended() {
    let world = Bench::installed();
    lose_the_leader_lock(&world, 10.0);
    world.with(|world| {
        let files = &mut world.machines.values_mut().next().unwrap().live;
        files.get_mut("/etc/haproxy/haproxy.cfg").unwrap().append("    timeout client 1s\n");
        world.slowest_probe = 3.0;
    });
    assert_eq!(wait(&world, 0).faults, ["host.configuration"]);
}
