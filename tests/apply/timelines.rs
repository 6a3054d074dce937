//! A manual failover in a cluster whose members are on different timelines.

#![allow(clippy::unwrap_used, reason = "a test that can't be set up has failed")]

use quorate::cluster::NodeName;
use quorate::health::{ClusterState, WalPosition};
use quorate::plan::Operation;

use crate::common;

fn name(name: &str) -> NodeName {
    NodeName::new(name).unwrap()
}

/// Returns a cluster without a leader, whose members db01, db02 … have WAL up to these positions.
fn without_leader(positions: &[(u32, u64)]) -> ClusterState {
    let mut state = ClusterState::default();
    for (node, &(timeline, lsn)) in ["db01", "db02", "db03"].map(name).into_iter().zip(positions) {
        state.voters.serving.insert(node.clone());
        state.wal_end.insert(node, WalPosition { timeline, lsn });
    }
    state
}

fn refusal(state: &ClusterState, node: &str) -> Option<String> {
    let finding = Operation::Failover(name(node)).refusals(&common::cluster(3), state, &[]).pop()?;
    Some(format!("{} {}", finding.text.english(), finding.remedy.english()))
}

#[test]
fn a_newer_timeline_wins_over_a_higher_lsn() {
    let state = without_leader(&[(1, 900), (2, 100), (2, 200)]);
    assert_eq!(refusal(&state, "db03"), None);
    for (node, reason) in [("db01", "db03 is on the newer timeline 2"), ("db02", "db03 has received more WAL")] {
        let text = refusal(&state, node).unwrap();
        assert!(text.contains(reason) && text.contains("`quorate failover db03`"), "{text}");
    }
}

#[test]
fn the_plan_says_that_a_replica_has_missed_the_last_timeline() {
    for (last, warns) in [(None, false), (Some(1), false), (Some(2), true)] {
        let state = ClusterState { last_timeline: last, ..without_leader(&[(1, 900)]) };
        assert_eq!(refusal(&state, "db01"), None);
        let effect = Operation::Failover(name("db01")).actions(&common::cluster(3), &state).remove(0).effect;
        assert_eq!(effect.english().contains("the last leader was on timeline 2"), warns, "{last:?}");
    }
}
