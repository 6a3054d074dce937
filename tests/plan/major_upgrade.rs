//! The decisions of a major upgrade: the parts of the nodes, its refusals, and where it continues.

use quorate::cluster::{Cluster, Durability};
use quorate::health::ClusterState;
use quorate::plan::{MajorUpgrade, UpgradePhase, UpgradeStates};
use quorate::protocol::{SlotUse, UpgradeProgress, UpgradeRole, UpgradeStage, UpgradeState};

use crate::common;
use crate::common::look::name;

fn state() -> ClusterState {
    ClusterState { leader: Some(name("db01")), synchronous: [name("db02")].into(), ..ClusterState::default() }
}

fn choose(cluster: &Cluster) -> MajorUpgrade {
    MajorUpgrade::choose(cluster, &state(), &name("db01"), 15, 17)
}

#[test]
fn the_fallback_is_a_standby_that_the_cluster_can_spare() {
    let mut cluster = common::cluster(3);
    let upgrade = choose(&cluster);
    assert_eq!((upgrade.fallback, upgrade.standbys), (Some(name("db03")), [name("db02")].into()));

    cluster.patroni.synchronous_node_count = 2;
    assert_eq!(choose(&cluster).fallback, None);
    cluster.durability = Durability::Async;
    assert_eq!(choose(&cluster).fallback, Some(name("db03")));

    // Such a node can neither become the leader after `--undo`, nor replace the leader until `--finish`.
    cluster.nodes[2].tags.nofailover = true;
    let upgrade = choose(&cluster);
    assert_eq!((upgrade.fallback, upgrade.standbys.len()), (None, 2));
}

#[test]
fn slots_that_lose_their_position_are_refused() {
    let cluster = common::cluster(3);
    let is_refused = |from, slot: &str, is_logical, is_active| {
        let slots = vec![SlotUse { name: slot.to_owned(), is_logical, is_active }];
        let leader = UpgradeState { slots, ..UpgradeState::default() };
        let refusals = MajorUpgrade { from, to: 18, ..choose(&cluster) }.refusals(&cluster, &state(), &[], &leader);
        assert!(refusals.iter().any(|finding| finding.id == "upgrade.backup"));
        refusals.iter().any(|finding| finding.id == "upgrade.slots")
    };
    assert!(!is_refused(15, "db02", false, true));
    assert!(is_refused(15, "feed", true, true));
    assert!(!is_refused(17, "feed", true, true));
    assert!(is_refused(17, "feed", true, false));
    assert!(is_refused(17, "tap", false, true));
}

/// The stages are those of the leader, the standby and the fallback node.
fn phase(stages: [UpgradeStage; 3], has_started: bool, is_upgrading: bool) -> UpgradePhase {
    let nodes = [("db01", UpgradeRole::Leader), ("db02", UpgradeRole::Standby), ("db03", UpgradeRole::Fallback)];
    let records: UpgradeStates = std::iter::zip(nodes, stages)
        .map(|((node, role), stage)| {
            let has_started = has_started && role != UpgradeRole::Fallback;
            let progress = UpgradeProgress { role, from: 15, to: 17, stage, stopped_at: None, has_started };
            (name(node), UpgradeState { progress: Some(progress), ..UpgradeState::default() })
        })
        .collect();
    UpgradePhase::of(&records, is_upgrading)
}

#[test]
fn an_upgrade_continues_only_after_all_nodes_have_stopped_and_pg_upgrade_has_not_failed() {
    use UpgradeStage::{Completed, Finishing, Prepared, Reverting, Stopped, Stopping, Undoing, Upgraded};
    let cases = [
        ([Prepared; 3], false, false, UpgradePhase::NotStarted),
        ([Stopping, Prepared, Prepared], false, false, UpgradePhase::Interrupted),
        ([Stopped; 3], false, false, UpgradePhase::Interrupted),
        ([Stopped; 3], false, true, UpgradePhase::Switching),
        ([Upgraded, Stopped, Stopping], false, false, UpgradePhase::Interrupted),
        ([Upgraded, Stopped, Stopped], false, false, UpgradePhase::Switching),
        ([Reverting, Upgraded, Stopped], false, false, UpgradePhase::Interrupted),
        ([Completed, Upgraded, Stopped], true, false, UpgradePhase::Switching),
        ([Completed, Completed, Stopped], true, false, UpgradePhase::Completed),
        ([Completed, Completed, Undoing], true, false, UpgradePhase::Undoing),
        ([Finishing, Completed, Stopped], true, false, UpgradePhase::Finishing),
    ];
    for (stages, has_started, is_upgrading, expected) in cases {
        assert_eq!(phase(stages, has_started, is_upgrading), expected, "{stages:?}");
    }
    assert_eq!(UpgradePhase::of(&UpgradeStates::new(), false), UpgradePhase::NotStarted);
}
