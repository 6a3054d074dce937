//! Decides from the nodes' records where a major upgrade continues, and which ways out it has.

use super::{MajorUpgrade, UpgradeStates};
use crate::cluster::NodeName;
use crate::protocol::{UpgradeProgress, UpgradeRole, UpgradeStage, UpgradeState};

/// Where an upgrade continues.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum UpgradePhase {
    /// The old version serves clients.
    NotStarted,
    /// It was interrupted before the old version had stopped everywhere and `pg_upgrade` had succeeded, so it is rolled back.
    Interrupted,
    /// It was interrupted later, and continues with the new version.
    Switching,
    /// The new version serves clients, and the user has yet to finish or undo the upgrade.
    Completed,
    /// `--undo` was interrupted.
    Undoing,
    /// `--finish` was interrupted.
    Finishing,
    /// The upgrade has ended on the leader, but not on a node that was left out.
    LeftOver,
}

impl UpgradePhase {
    /// Decides by the nodes' records. `is_upgrading` says whether `pg_upgrade` is still running on the leader.
    pub fn of(states: &UpgradeStates, is_upgrading: bool) -> Self {
        let records: Vec<&UpgradeProgress> = states.values().filter_map(|state| state.progress.as_ref()).collect();
        let any_is = |stage| records.iter().any(|record| record.stage == stage);
        let mut upgraded = records.iter().filter(|record| record.role != UpgradeRole::Fallback);
        let is_ready = |record: &&UpgradeProgress| match record.role {
            UpgradeRole::Leader if !is_upgrading => record.stage >= UpgradeStage::Upgraded,
            _ => record.stage >= UpgradeStage::Stopped,
        };
        let is_left_over = |state: &UpgradeState| match state.progress.as_ref().map(|record| record.stage) {
            None | Some(UpgradeStage::Prepared) => false,
            Some(UpgradeStage::Reverting) => state.is_held,
            Some(_) => true,
        };
        // While `--undo` and `--finish` run, the nodes that they have copied again have no record either.
        let is_ending = any_is(UpgradeStage::Undoing) || any_is(UpgradeStage::Finishing);
        let has_ended = states.values().any(|state| has_plain_data(state) && (state.is_primary || !is_ending));
        if has_ended && states.values().any(is_left_over) {
            Self::LeftOver
        } else if any_is(UpgradeStage::Undoing) {
            Self::Undoing
        } else if any_is(UpgradeStage::Finishing) {
            Self::Finishing
        } else if records.iter().all(|record| record.stage == UpgradeStage::Prepared) {
            Self::NotStarted
        } else if any_is(UpgradeStage::Reverting) {
            Self::Interrupted
        } else if any_is(UpgradeStage::Completed) && upgraded.all(|record| record.stage == UpgradeStage::Completed) {
            Self::Completed
        } else if has_started(states) || (MajorUpgrade::recorded(states).is_some() && records.iter().all(is_ready)) {
            Self::Switching
        } else {
            Self::Interrupted
        }
    }
}

const fn has_plain_data(state: &UpgradeState) -> bool {
    state.progress.is_none() && state.major.is_some()
}

/// Returns whether the new version has opened the files of any node.
pub fn has_started(states: &UpgradeStates) -> bool {
    states.values().filter_map(|state| state.progress.as_ref()).any(|record| record.has_started)
}

/// Returns whether the new version may have started on a leader whose state is missing. It starts only when the other nodes are ready.
pub fn may_have_started_unseen(states: &UpgradeStates) -> bool {
    let mut records = states.values().filter_map(|state| state.progress.as_ref()).peekable();
    records.peek().is_some()
        && records.all(|record| match record.role {
            UpgradeRole::Leader => false,
            UpgradeRole::Standby => record.stage == UpgradeStage::Upgraded,
            UpgradeRole::Fallback => record.stage == UpgradeStage::Stopped,
        })
}

/// Returns whether an undo can be given up: the fallback node has accepted no write, and the other nodes still have the new version.
pub fn can_reverse_undo(states: &UpgradeStates) -> bool {
    MajorUpgrade::recorded(states).is_some_and(|roles| {
        let is_intact = |(name, state): (&NodeName, &UpgradeState)| match roles.role(name) {
            UpgradeRole::Fallback => state.is_standby,
            UpgradeRole::Leader | UpgradeRole::Standby => state.major == Some(roles.to),
        };
        states.iter().all(is_intact)
    })
}

/// A node that cannot follow the leader with its data.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OutdatedNode {
    /// Its name.
    pub name: NodeName,
    /// Its data directory.
    pub data_dir: String,
    /// The entries of that directory that are not PostgreSQL's own.
    pub user_files: Vec<String>,
    /// Whether the leader runs the new version.
    pub is_new: bool,
}

/// Returns the nodes that must be copied again at the end of an upgrade. It is `None` if one might, but no leader is running.
pub fn outdated_nodes(states: &UpgradeStates) -> Option<Vec<OutdatedNode>> {
    let primaries = || states.values().filter(|state| state.is_primary);
    let has_new_version = |state: &&UpgradeState| state.progress.as_ref().map(|record| record.to) == state.major;
    let leader = primaries().find(|state| state.progress.is_none()).or_else(|| primaries().find(has_new_version));
    let records = states.iter().filter_map(|(name, state)| Some((name, state, state.progress.as_ref()?)));
    let Some(leader) = leader else {
        let may_be_outdated =
            |record: &UpgradeProgress| record.role == UpgradeRole::Fallback || states.values().any(has_plain_data);
        return (!records.clone().any(|(.., record)| may_be_outdated(record))).then(Vec::new);
    };
    let outdated = records.filter(|(_, state, _)| state.is_held || state.major != leader.major);
    let outdated = outdated.map(|(name, state, record)| OutdatedNode {
        name: name.clone(),
        data_dir: state.data_dir.clone(),
        user_files: state.user_files.clone(),
        is_new: leader.major == Some(record.to),
    });
    Some(outdated.collect())
}
