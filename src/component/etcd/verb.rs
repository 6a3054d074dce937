//! What the command line says of etcd: the verb of its own, and when to use it.

use crate::cluster::{Cluster, ComponentName, NodeName, NodeRole};
use crate::health::{Answers, ClusterState, with_role};
use crate::message::{Message, msg};

/// The verb's name.
pub const VERB: &str = "etcd";

/// The script that pins the modules of a version. Arguments: the version, a folder.
pub const PIN: &str = include_str!("../../../scripts/pin-etcd.sh");

/// Returns the remedy for a stopped unit, if it is etcd's and starting it cannot restore the quorum.
pub fn remedy_for_stopped(unit: &str, cluster: &Cluster, answers: &Answers<'_>) -> Option<Message> {
    (unit == ComponentName::Etcd.unit()).then(|| recovery_needed(cluster, answers)).flatten()
}

/// Returns the recovery command if members have lost their data directories and the others are too few to elect a leader.
pub(super) fn recovery_needed(cluster: &Cluster, answers: &Answers<'_>) -> Option<Message> {
    let answers = &with_role(cluster, answers, NodeRole::Voter);
    let with = |has_data: Option<bool>| -> Vec<&NodeName> {
        let names = cluster.voters().map(|node| &node.name);
        names.filter(|name| answers.get(*name).and_then(|probe| probe.etcd_data.ok().copied()) == has_data).collect()
    };
    let (intact, lost, unknown) = (with(Some(true)), with(Some(false)), with(None));
    let mut state = ClusterState::default();
    super::health::fill_state(cluster, answers, &mut state);
    if lost.is_empty() || intact.len() >= cluster.quorum() || !state.voters.serving.is_empty() {
        return None;
    }
    let recover = super::recovery_hint(intact.iter().max_by_key(|name| state.voters.logs.get(**name))?.as_str());
    let unknown: Vec<&str> = unknown.into_iter().map(NodeName::as_str).collect();
    Some(if intact.len() + unknown.len() >= cluster.quorum() {
        msg!(
            "First try to bring {nodes} back online. Continue only if that is impossible. {recover}",
            nodes = unknown.join(", ")
        )
    } else {
        recover
    })
}
