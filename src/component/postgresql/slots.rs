//! Findings about replication slots.

use std::collections::BTreeMap;

use crate::cluster::{Cluster, MIRROR_PREFIX, NodeName, Slot, member_slot};
use crate::health::{Database, Finding, SlotState};
use crate::message::{Message, msg};

/// The id of the finding about permanent slots.
pub(super) const PERMANENT: &str = "postgresql.slots";
/// The id of the finding about slots that retain too much WAL.
pub(super) const RETENTION: &str = "postgresql.retention";

/// Returns a permanent slot on a server if a client could use it.
fn usable<'a>(database: &'a Database, slot: &Slot) -> Option<&'a SlotState> {
    let state = database.replication.slots.get(slot.name.as_str())?;
    (!state.lost && (slot.decoding.is_none() || state.confirmed.is_some())).then_some(state)
}

fn mirror<'a>(database: &'a Database, slot: &Slot) -> Option<&'a SlotState> {
    database.replication.slots.get(&format!("{MIRROR_PREFIX}{}", slot.name))
}

/// Returns the permanent slots of the leader that a promotion of the replica would lose, or continue at a later position.
pub fn unprotected_slots<'a>(cluster: &'a Cluster, leader: &Database, replica: &Database) -> Vec<&'a str> {
    let is_unprotected = |slot: &&Slot| {
        let Some(original) = usable(leader, slot) else { return false };
        // A slot that existed before it was declared can be behind its new mirror. The replicas copy the mirror.
        usable(replica, slot).is_none()
            || mirror(leader, slot).is_some_and(|mirror| mirror.confirmed > original.confirmed)
    };
    cluster.postgresql.slots.iter().filter(is_unprotected).map(|slot| slot.name.as_str()).collect()
}

/// Returns the slots of a server that are not permanent. They do not move to a new leader.
pub fn local_slots<'a>(cluster: &Cluster, database: &'a Database) -> Vec<&'a str> {
    let is_managed = |name: &str| {
        name.starts_with(MIRROR_PREFIX)
            || cluster.database_nodes().any(|node| member_slot(&node.name) == name)
            || cluster.postgresql.slots.iter().any(|slot| slot.name.as_str() == name)
    };
    // PostgreSQL itself synchronizes a failover slot, if the operator has configured that.
    let slots = database.replication.slots.iter().filter(|(name, slot)| !is_managed(name) && !slot.failover);
    slots.map(|(name, _)| name.as_str()).collect()
}

/// Checks that every permanent slot exists on the leader and on each replica that can be promoted.
pub(super) fn permanent(
    cluster: &Cluster,
    databases: &BTreeMap<&NodeName, &Database>,
    leader: Option<&NodeName>,
) -> Option<Finding> {
    let slots = &cluster.postgresql.slots;
    let (leader, primary) = databases.get_key_value(leader.filter(|_| !slots.is_empty())?)?;
    let mut problems = Vec::new();
    let mut nodes = Vec::new();
    for slot in slots {
        let name = &slot.name;
        match usable(primary, slot) {
            // The retention finding reports a lost slot.
            None if primary.replication.slots.get(name.as_str()).is_some_and(|slot| slot.lost) => {}
            None => problems.push(msg!("the permanent slot {name} does not exist on the leader {leader}")),
            Some(state) if !state.failover && mirror(primary, slot).is_some() => {
                problems.push(msg!(
                    "the permanent slot {name} is not a failover slot yet, so it does not wait for the standbys before it sends changes to its client"
                ));
            }
            Some(_) => {}
        }
    }
    for node in cluster.database_nodes().filter(|node| node.name != **leader && !node.tags.nofailover) {
        let Some(replica) = databases.get(&node.name) else { continue };
        for name in unprotected_slots(cluster, primary, replica) {
            problems.push(msg!("the permanent slot {name} is not synchronized to {node} yet", node = node.name));
            nodes.push(&node.name);
        }
    }
    if problems.is_empty() {
        let names: Vec<&str> = slots.iter().map(|slot| slot.name.as_str()).collect();
        return Some(Finding::ok(
            PERMANENT,
            "cluster",
            msg!("the permanent replication slots are ready for a failover: {slots}", slots = names.join(", ")),
        ));
    }
    Some(Finding::degraded(PERMANENT, "cluster", Message::clauses(problems)).naming(nodes).remedy(
        msg!("A logical slot is created only after all open write transactions have ended. If the problem persists, check `journalctl -u patroni -u quorate-slots` on the node."),
    ))
}

/// Reports slots that are invalid, and inactive slots that have used half of `max_slot_wal_keep_size`.
pub(super) fn retention(cluster: &Cluster, databases: &BTreeMap<&NodeName, &Database>) -> Vec<Finding> {
    let mut findings = Vec::new();
    for (node, database) in databases {
        let local = local_slots(cluster, database);
        for (name, slot) in &database.replication.slots {
            // The copies on a replica follow the leader's slots, and a mirror follows its original.
            if name.starts_with(MIRROR_PREFIX) || (database.in_recovery && !local.contains(&name.as_str())) {
                continue;
            }
            let is_member = cluster.database_nodes().any(|node| member_slot(&node.name) == *name);
            let half_used =
                slot.headroom.is_some_and(|left| i64::try_from(slot.retained).is_ok_and(|used| used > left));
            let drop = format!("`SELECT pg_drop_replication_slot('{name}')`");
            let (text, remedy) = if slot.lost && !is_member {
                (
                    msg!("the replication slot {name} on {node} is invalid, and its client has missed changes"),
                    msg!("Run {drop} on {node}, then initialize the slot's client again."),
                )
            } else if half_used && !slot.active && !slot.lost {
                let size = slot.retained >> 20;
                (
                    msg!(
                        "the inactive replication slot {name} on {node} retains {size} MiB of WAL, more than half of max_slot_wal_keep_size"
                    ),
                    msg!("Start the slot's client. If the slot is no longer needed, run {drop} on {node}."),
                )
            } else {
                continue;
            };
            findings.push(Finding::degraded(RETENTION, node, text).remedy(remedy));
        }
    }
    findings
}
