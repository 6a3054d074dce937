//! Logical slots that were created with SQL. `node/quorate_node/patroni/slot_copies.py` copies them to the replicas.

use std::collections::BTreeMap;

use super::is_managed;
use crate::cluster::{Cluster, NodeName};
use crate::health::{Database, Finding, SlotState};
use crate::message::{Message, msg};

/// The id of the finding about a slot that the replicas are about to copy.
pub(in crate::component::postgresql) const COPYING: &str = "postgresql.slot_copy";
/// The id of the finding about a slot that they cannot copy.
pub(in crate::component::postgresql) const UNPROTECTED: &str = "postgresql.slot_loss";

/// The first version in which a replica can create a logical slot, as `server_version_num`.
const COPIES_SINCE: u32 = 160_000;

/// A logical slot of the leader that is not in the inventory.
#[derive(Debug, Clone, Copy)]
pub struct UndeclaredSlot<'a> {
    /// The slot's name.
    pub name: &'a str,
    state: &'a SlotState,
    replicas_can_copy: bool,
}

/// Returns whether a subscription has created the slot to copy one table. It begins again after a failover.
fn copies_one_table(name: &str) -> bool {
    let is_number = |part: &&str| part.parse::<u64>().is_ok();
    let parts: Vec<&str> = name.split('_').collect();
    matches!(parts[..], ["pg", subscription, "sync", table, system] if [subscription, table, system].iter().all(is_number))
}

/// Returns the valid logical slots of a leader that are not in the inventory.
pub fn undeclared_slots<'a>(cluster: &Cluster, leader: &'a Database) -> Vec<UndeclaredSlot<'a>> {
    let version = leader.parameters.get("server_version_num").and_then(|row| row.setting.parse::<u32>().ok());
    let replicas_can_copy = version.is_some_and(|version| version >= COPIES_SINCE);
    let slots = leader.replication.slots.iter().filter(|(name, state)| {
        !leader.in_recovery
            && state.confirmed.is_some()
            && !state.lost
            && !is_managed(cluster, name)
            && !copies_one_table(name)
    });
    slots
        .map(|(name, state)| UndeclaredSlot { name, state, replicas_can_copy: replicas_can_copy && !state.two_phase })
        .collect()
}

impl UndeclaredSlot<'_> {
    /// Returns whether the slot's client could continue on a replica.
    pub fn is_copied_to(&self, replica: &Database) -> bool {
        replica.replication.slots.get(self.name).is_some_and(|copy| {
            !copy.lost
                && copy.confirmed.is_some()
                && (&copy.database, &copy.plugin) == (&self.state.database, &self.state.plugin)
        })
    }

    /// Returns whether waiting helps. A replica's new copy begins at the end of the WAL, which the client must reach.
    pub const fn will_be_copied(&self) -> bool {
        self.replicas_can_copy && self.state.active
    }

    /// Reports that a change of leader to one of `nodes` would lose the slot. `report` is the level, with its id.
    pub fn loss(&self, nodes: &[&NodeName], report: impl FnOnce(Message) -> Finding) -> Finding {
        let text = msg!(
            "the logical slot {name} has no copy on {nodes}, so a change of leader would lose it",
            name = self.name,
            nodes = crate::component::parts::listed(nodes.iter().copied())
        );
        if self.state.two_phase {
            let remedy = msg!(
                "PostgreSQL cannot copy a slot with `two_phase`. Create the slot or its subscription without that option."
            );
            return report(text).naming(nodes).remedy(remedy);
        }
        let [database, plugin] = [&self.state.database, &self.state.plugin].map(|text| serde_json::json!(text));
        let line = format!("- {{name: {}, database: {database}, plugin: {plugin}}}", self.name);
        let declare = msg!("Add `{line}` to `postgresql.slots`, and run `quorate apply`, which restarts the replicas.");
        let wait = self
            .replicas_can_copy
            .then(|| msg!("Alternatively, let the slot's client read its changes; the replicas then copy the slot."));
        report(text).naming(nodes).remedy(Message::sentences([declare].into_iter().chain(wait)))
    }
}

/// Checks that each replica that can be promoted has a copy of these slots.
pub(in crate::component::postgresql) fn findings(
    cluster: &Cluster,
    databases: &BTreeMap<&NodeName, &Database>,
    leader: Option<&NodeName>,
) -> Vec<Finding> {
    let Some((leader, primary)) = leader.and_then(|leader| databases.get_key_value(leader)) else { return Vec::new() };
    let finding = |slot: UndeclaredSlot<'_>| {
        let candidates = cluster.database_nodes().filter(|node| node.name != **leader && !node.tags.nofailover);
        let lacks_copy = |name: &&NodeName| databases.get(name).is_some_and(|replica| !slot.is_copied_to(replica));
        let nodes: Vec<&NodeName> = candidates.map(|node| &node.name).filter(lacks_copy).collect();
        let id = if slot.will_be_copied() { COPYING } else { UNPROTECTED };
        (!nodes.is_empty())
            .then(|| slot.loss(&nodes, |text| Finding::degraded(id, "cluster", text).with_faults([slot.name])))
    };
    undeclared_slots(cluster, primary).into_iter().filter_map(finding).collect()
}
