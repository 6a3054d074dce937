//! The decisions of a major upgrade: the parts of the nodes, its refusals, and where it continues.

use quorate::cluster::{Cluster, Durability};
use quorate::health::ClusterState;
use quorate::plan::{MajorUpgrade, UpgradePhase, UpgradeStates, may_have_started_unseen, outdated_nodes};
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
    assert!(is_refused(17, "tap", false, true));
}

#[test]
fn an_idle_logical_slot_is_an_obstacle_from_version_17_on_unless_it_is_a_mirror() {
    let cluster = common::cluster(3);
    for (is_active, expected) in [(true, vec!["upgrade.backup"]), (false, vec!["upgrade.backup", "upgrade.check"])] {
        let slot = |name: &str, is_active| SlotUse { name: name.to_owned(), is_logical: true, is_active };
        let slots = vec![slot("cdc", is_active), slot("quorate_cdc", false)];
        let leader = UpgradeState { slots, subscriptions: vec!["app.orders".to_owned()], ..UpgradeState::default() };
        let refusals = MajorUpgrade { from: 17, to: 18, ..choose(&cluster) }.refusals(&cluster, &state(), &[], &leader);
        assert_eq!(refusals.iter().map(|finding| finding.id).collect::<Vec<_>>(), expected);
        assert!(refusals.iter().all(|finding| !finding.text.english().contains("quorate_cdc")), "{refusals:?}");
    }
}

/// A node of an upgrade from 15 to 17.
fn node(major: u16, is_primary: bool, record: Option<(UpgradeRole, UpgradeStage)>) -> UpgradeState {
    let (stopped_at, subscriptions) = Default::default();
    let progress = record.map(|(role, stage)| UpgradeProgress {
        role,
        from: 15,
        to: 17,
        stage,
        stopped_at,
        has_started: false,
        subscriptions,
    });
    UpgradeState { major: Some(major), is_primary, progress, ..UpgradeState::default() }
}

#[test]
fn a_host_that_was_left_out_is_copied_again_if_it_has_the_other_version() {
    use UpgradeRole::{Fallback, Leader, Standby};
    for (running, returned, copies_new) in [
        (17, node(15, false, Some((Fallback, UpgradeStage::Stopped))), Some(true)),
        (17, node(17, false, Some((Standby, UpgradeStage::Completed))), None),
        (15, node(17, false, Some((Leader, UpgradeStage::Completed))), Some(false)),
        (15, node(17, true, Some((Leader, UpgradeStage::Undoing))), Some(false)),
    ] {
        let states = [(name("db01"), returned), (name("db02"), node(running, true, None))].into();
        assert_eq!(UpgradePhase::of(&states, false), UpgradePhase::LeftOver);
        let outdated: Vec<_> =
            outdated_nodes(&states).expect("a leader").into_iter().map(|node| (node.name, node.is_new)).collect();
        assert_eq!(outdated, Vec::from_iter(copies_new.map(|is_new| (name("db01"), is_new))));
    }
}

#[test]
fn a_fallback_that_returns_during_an_outage_does_not_revive_the_upgrade() {
    let fallback = node(15, false, Some((UpgradeRole::Fallback, UpgradeStage::Stopped)));
    let states = [(name("db01"), node(17, false, None)), (name("db03"), fallback)].into();
    assert_eq!((UpgradePhase::of(&states, false), outdated_nodes(&states)), (UpgradePhase::LeftOver, None));
}

#[test]
fn a_lost_leader_may_have_started_the_new_version_only_if_the_other_nodes_were_ready() {
    for (stage, expected) in
        [(UpgradeStage::Stopping, false), (UpgradeStage::Stopped, false), (UpgradeStage::Upgraded, true)]
    {
        let fallback = node(15, false, Some((UpgradeRole::Fallback, UpgradeStage::Stopped)));
        let states =
            [(name("db02"), node(15, false, Some((UpgradeRole::Standby, stage)))), (name("db03"), fallback)].into();
        assert_eq!(may_have_started_unseen(&states), expected, "{stage:?}");
    }
}

/// The stages are those of the leader, the standby and the fallback node.
fn phase(stages: [UpgradeStage; 3], has_started: bool, is_upgrading: bool) -> UpgradePhase {
    let nodes = [("db01", UpgradeRole::Leader), ("db02", UpgradeRole::Standby), ("db03", UpgradeRole::Fallback)];
    let records: UpgradeStates = std::iter::zip(nodes, stages)
        .map(|((node, role), stage)| {
            let has_started = has_started && role != UpgradeRole::Fallback;
            let progress = UpgradeProgress {
                role,
                from: 15,
                to: 17,
                stage,
                stopped_at: None,
                has_started,
                subscriptions: Vec::new(),
            };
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
