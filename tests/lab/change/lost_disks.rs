//! The leader loses its disk at the moments in which it has no standby. The safety checks require every acknowledged row.

use super::stage::Stage;
use super::workload::{background, until_true};
use crate::harness::{Run, fed, until};

/// Nothing of PostgreSQL runs after the first command, so that the deletion reaches no replica.
const DESTROY: &str = "pkill -STOP -u postgres; rm -rf /var/lib/postgresql/17/lab/*; systemctl poweroff -ff";

fn drop_packets(stage: &Stage, node: &str, rule: &str) {
    let rules = format!("table inet fault {{ chain in {{ type filter hook input priority -10; {rule} drop; }}; }}");
    fed(&mut stage.in_network_of(node, &["nft", "-f", "-"]), &rules).exits(0);
}

/// Gives a leader without a standby the time to acknowledge commits, and then destroys its disk.
fn destroy_later(stage: &Stage, leader: &str) {
    let _ = Run::of(&mut stage.inside(leader, &["sh", "-c", &format!("sleep 5; {DESTROY}")]));
}

/// Requires that writes continue without the lost host, which then returns as an empty replica.
fn recover(stage: &mut Stage, lost: &str) {
    until("the host to be off", || (stage.state(lost) == "down").then_some(()));
    stage.writer().good();
    stage.boot();
    stage.wait_until_healthy();
}

/// The disk is lost while the leader shuts down, and the candidate lacks the commits that the other standby has confirmed.
pub(crate) fn during_a_switchover(stage: &mut Stage) {
    let (leader, [candidate, other]) = (stage.leader(), stage.standbys());
    stage.move_vip_to(other);
    let stopping = "timeout 300 sh -c 'until grep -qs stopping /var/lib/postgresql/17/lab/postmaster.pid; do :; done'";
    let mut fault = stage.inside(leader, &["sh", "-c", &format!("{stopping} && {{ {DESTROY}; }}")]);
    drop_packets(stage, candidate, &format!("ip saddr {} tcp sport 5432", stage.address(leader)));
    std::thread::scope(|threads| {
        threads.spawn(move || Run::of(&mut fault));
        // Patroni refuses a request only once it has noticed the lag. Its answer depends on when the host is lost.
        let request = format!(
            "sleep 1; timeout 10 patronictl switchover --force --leader {leader} --candidate {candidate} || true"
        );
        stage.root(candidate, &request);
    });
    stage.writer().good();
    Run::of(&mut stage.in_network_of(candidate, &["nft", "delete", "table", "inet", "fault"])).exits(0);
    recover(stage, leader);
}

/// The new leader's disk is lost before a replica has connected to it.
pub(crate) fn right_after_a_switchover(stage: &mut Stage) {
    let (former, [leader, _]) = (stage.leader(), stage.standbys());
    stage.move_vip_to(leader);
    drop_packets(stage, leader, "iifname != lo tcp dport 5432");
    stage.root(former, &format!("patronictl switchover --force --leader {former} --candidate {leader}"));
    until_true(stage, leader, "SELECT NOT pg_is_in_recovery()");
    destroy_later(stage, leader);
    // Patroni promotes no replica that has missed a timeline, although this one has no acknowledged commit.
    until("status to expect no promotion", || {
        stage.run(&["status"]).out.contains("no replica is eligible").then_some(())
    });
    until("a failover", || {
        (stage.run(&["failover", former, "--yes", "--skip-unreachable", leader]).code == 0).then_some(())
    });
    recover(stage, leader);
}

pub(crate) fn while_both_replicas_are_down(stage: &mut Stage) {
    let (leader, replicas) = (stage.leader(), stage.standbys());
    for replica in replicas {
        stage.root(replica, "systemctl stop patroni");
    }
    destroy_later(stage, leader);
    for replica in replicas {
        stage.root(replica, "systemctl start patroni");
    }
    recover(stage, leader);
}

/// A client that cancels its wait for a standby is told that its commit has succeeded. `verify` reports that.
pub(crate) fn canceled_commit(stage: &mut Stage) {
    let (leader, replicas) = (stage.leader(), stage.standbys());
    let is_reported = || {
        stage.run(&["verify", "--json"]).finding_ids(&["degraded"]).contains(&"postgresql.canceled_commit".to_owned())
    };
    assert!(!is_reported());
    for replica in replicas {
        stage.root(replica, "systemctl stop patroni");
    }
    let client = background(stage, "PGAPPNAME=impatient psql -Xc 'CREATE TABLE canceled ()' 2>&1");
    let cancel = "SELECT pg_cancel_backend(pid) FROM pg_stat_activity WHERE application_name = 'impatient' AND wait_event = 'SyncRep'";
    until_true(stage, leader, cancel);
    assert!(client.output().contains("CREATE TABLE"));
    for replica in replicas {
        stage.root(replica, "systemctl start patroni");
    }
    stage.writer().good();
    assert!(is_reported());
    stage.root(leader, "journalctl --rotate --vacuum-time=1s; sleep 2; journalctl --vacuum-time=1s");
}
