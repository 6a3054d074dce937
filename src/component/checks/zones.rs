//! Checks that the latest commits exist in more than one zone. Patroni knows no zones, so only the running cluster shows this.

use crate::cluster::{Cluster, Durability, NodeName};
use crate::component::{ClearedBy, FindingKind, patroni};
use crate::health::{Evidence, Finding, Role};
use crate::message::msg;

const ID: &str = "zones.synchronous";

pub(super) const KINDS: &[FindingKind] = &[FindingKind::new(ID).ends(ClearedBy::Never)];

/// Returns whether a commit can be acknowledged although only `in_zone` of the `all` synchronous standbys have it.
fn suffices(cluster: &Cluster, in_zone: usize, all: usize) -> bool {
    match cluster.durability {
        Durability::Quorum | Durability::QuorumStrict => {
            u32::try_from(in_zone).is_ok_and(|count| count >= cluster.patroni.synchronous_node_count)
        }
        _ => in_zone == all,
    }
}

pub(super) fn findings(evidence: &Evidence<'_>) -> Vec<Finding> {
    let zone_of = |name: &NodeName| evidence.cluster.node(name)?.zone.as_ref();
    let is_synchronous = |role: Role| matches!(role, Role::SyncStandby | Role::QuorumStandby);
    let answers =
        evidence.answers.iter().filter(|(_, probe)| patroni::own(probe).is_some_and(|own| is_synchronous(own.role)));
    let standbys: Vec<&NodeName> = answers.map(|(name, _)| *name).collect();
    let Some(zone) = evidence.leader.and_then(zone_of).filter(|_| !standbys.is_empty()) else { return Vec::new() };
    let in_zone = standbys.iter().filter(|name| zone_of(name) == Some(zone)).count();
    if !suffices(evidence.cluster, in_zone, standbys.len()) {
        return vec![Finding::ok(
            ID,
            "cluster",
            msg!("each commit waits for a standby outside the leader's zone, {zone}"),
        )];
    }
    let text = msg!("the loss of the zone {zone} would cost both the leader and its synchronous standby");
    let hint = msg!(
        "Give a replica in another zone a higher `tags.sync_priority`, raise `patroni.synchronous_node_count`, or switch over to another zone."
    );
    vec![Finding::degraded(ID, "cluster", text).remedy(hint)]
}
