//! Findings about replication slots.

pub(super) mod cleanup;
pub(super) mod undeclared;

use std::collections::BTreeMap;

use super::{managed, sql};
use crate::cluster::{Cluster, MIRROR_PREFIX, NodeName, Slot, member_slot};
use crate::component::parts;
use crate::health::{Database, Finding, SlotClient, SlotState};
use crate::message::{Message, msg};

/// The id of the finding about permanent slots.
pub(super) const PERMANENT: &str = "postgresql.slots";
/// The id of the finding about unread WAL of a permanent slot that a replica does not have.
pub(super) const UNREAD: &str = "postgresql.slot_wal";
/// The id of the finding about slots that retain too much WAL.
pub(super) const RETENTION: &str = "postgresql.retention";
/// The id of the finding about logical clients that were ahead of a promoted replica.
pub(super) const SKIPPED: &str = "postgresql.skipped_changes";

/// The parameter that makes failover slots wait for the standbys.
const AWAITED: &str = "synchronized_standby_slots";

/// Returns whether the inventory sets `synchronized_standby_slots`. The slot service sets it otherwise.
pub fn sets_awaited_standbys(cluster: &Cluster) -> bool {
    cluster.postgresql.parameters.keys().any(|name| name.as_str() == AWAITED)
}

/// Returns the standbys that Patroni may promote, but for which the leader's failover slots do not wait.
fn unawaited_standbys<'a>(cluster: &'a Cluster, leader: &Database) -> Vec<&'a NodeName> {
    let with_client = |client| -> Vec<&NodeName> {
        let slot = |name| leader.replication.slots.get(&member_slot(name));
        let names = cluster.database_nodes().map(|node| &node.name);
        names.filter(|name| slot(name).is_some_and(|slot| slot.client == Some(client))).collect()
    };
    let mut candidates = with_client(SlotClient::Synchronous);
    if candidates.is_empty() {
        candidates = with_client(SlotClient::Asynchronous);
    }
    let awaited = leader.parameters.get(AWAITED).map_or("", |parameter| parameter.setting.as_str());
    candidates.retain(|name| !awaited.split(',').any(|slot| slot.trim() == member_slot(name)));
    candidates
}

/// Returns whether quorate or Patroni maintains a slot of this name.
fn is_managed(cluster: &Cluster, name: &str) -> bool {
    name.starts_with(MIRROR_PREFIX)
        || name == crate::cluster::SITE_SLOT
        || cluster.database_nodes().any(|node| member_slot(&node.name) == name)
        || cluster.postgresql.slots.iter().any(|slot| slot.name.as_str() == name)
}

/// Returns a permanent slot on a server if a client could use it.
fn usable<'a>(database: &'a Database, slot: &Slot) -> Option<&'a SlotState> {
    let state = database.replication.slots.get(slot.name.as_str())?;
    (!state.lost && (slot.decoding.is_none() || state.confirmed.is_some())).then_some(state)
}

fn mirror<'a>(database: &'a Database, slot: &Slot) -> Option<&'a SlotState> {
    database.replication.slots.get(&format!("{MIRROR_PREFIX}{}", slot.name))
}

/// Returns whether PostgreSQL has invalidated a permanent slot. A promoted replica has only the invalid mirror of such a slot.
fn is_lost(database: &Database, slot: &Slot) -> bool {
    database.replication.slots.get(slot.name.as_str()).or_else(|| mirror(database, slot)).is_some_and(|slot| slot.lost)
}

/// Why a replica could not serve the client of a permanent slot after its promotion.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Exposure {
    /// The replica has no valid copy of the slot.
    NoCopy,
    /// The copy would skip the changes that the client has not read.
    CopyIsAhead,
    /// The replica lacks WAL that the client has not read.
    LacksWal,
}

fn exposure(slot: &Slot, leader: &Database, replica: &Database) -> Option<Exposure> {
    let original = usable(leader, slot)?;
    let Some(copy) = usable(replica, slot) else { return Some(Exposure::NoCopy) };
    // The replicas copy the mirror. Their own positions prove nothing, because a former leader is ahead until the client reconnects.
    if mirror(leader, slot).is_some_and(|mirror| mirror.confirmed > original.confirmed) {
        return Some(Exposure::CopyIsAhead);
    }
    // Decoding starts at the copy's position, but a physical client asks for its own.
    replica
        .replication
        .lacks_wal_of(if slot.decoding.is_some() { copy } else { original })
        .then_some(Exposure::LacksWal)
}

/// Returns the permanent slots of the leader that a promotion of the replica would lose, or continue at a later position.
pub fn unprotected_slots<'a>(cluster: &'a Cluster, leader: &Database, replica: &Database) -> Vec<&'a str> {
    let slots = cluster.postgresql.slots.iter().filter(|slot| exposure(slot, leader, replica).is_some());
    slots.map(|slot| slot.name.as_str()).collect()
}

/// Returns those of the [`unprotected_slots`] that stay so until their clients have read more.
pub fn lagging_slots<'a>(cluster: &'a Cluster, leader: &Database, replica: &Database) -> Vec<&'a str> {
    let lags = |slot: &&Slot| exposure(slot, leader, replica).is_some_and(|exposure| exposure != Exposure::NoCopy);
    cluster.postgresql.slots.iter().filter(lags).map(|slot| slot.name.as_str()).collect()
}

/// Returns the script that creates the mirror of an existing logical slot at the slot's position. It changes nothing if the slot is
/// missing or already has a mirror.
pub fn copy_to_mirror_sql(name: &str, database: &str) -> String {
    let (slot, mirror) = (sql::literal(name), sql::literal(&format!("{MIRROR_PREFIX}{name}")));
    format!(
        "{}SELECT pg_catalog.pg_copy_logical_replication_slot(slot_name, {mirror}) FROM pg_catalog.pg_replication_slots \
        WHERE slot_name = {slot} AND NOT EXISTS (SELECT FROM pg_catalog.pg_replication_slots WHERE slot_name = {mirror});\n",
        managed::connect(database)
    )
}

/// How much more WAL than its original the copy of a slot may retain.
const COPY_LAG: u64 = 1 << 30;

/// Returns the slots of a server that are not permanent.
pub fn local_slots<'a>(cluster: &Cluster, database: &'a Database) -> Vec<&'a str> {
    database.replication.slots.keys().map(String::as_str).filter(|name| !is_managed(cluster, name)).collect()
}

/// Checks that every permanent slot exists on the leader and on each replica that can be promoted.
pub(super) fn permanent(
    cluster: &Cluster,
    databases: &BTreeMap<&NodeName, &Database>,
    leader: Option<&NodeName>,
) -> Option<Finding> {
    let (leader, primary) = databases.get_key_value(leader?)?;
    // A standby cluster gets the permanent slots at its promotion.
    if primary.in_recovery && cluster.can_be_standby() {
        return None;
    }
    // The retention finding reports a lost slot.
    let slots: Vec<&Slot> = cluster.postgresql.slots.iter().filter(|slot| !is_lost(primary, slot)).collect();
    if slots.is_empty() {
        return None;
    }
    // No wait helps a stalled slot, because its client is not connected.
    let (mut problems, mut lagging, mut stalled) = (Vec::new(), Vec::new(), Vec::new());
    let mut nodes = Vec::new();
    for slot in &slots {
        let name = &slot.name;
        match usable(primary, slot) {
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
        for slot in &slots {
            let Some(exposure) = exposure(slot, primary, replica) else { continue };
            let (name, node) = (&slot.name, &node.name);
            nodes.push(node);
            if exposure == Exposure::NoCopy {
                problems.push(msg!("the permanent slot {name} is not synchronized to {node} yet"));
                continue;
            }
            let text = msg!("a failover to {node} would lose changes that the client of the slot {name} has not read");
            let is_idle = usable(primary, slot).is_some_and(|original| !original.active);
            if exposure == Exposure::LacksWal && is_idle { &mut stalled } else { &mut lagging }.push(text);
        }
    }
    let has_mirrors = slots.iter().any(|slot| mirror(primary, slot).is_some());
    let unawaited = if has_mirrors { unawaited_standbys(cluster, primary) } else { Vec::new() };
    let standbys = parts::listed(unawaited.iter().copied());
    if !unawaited.is_empty() && !sets_awaited_standbys(cluster) {
        problems.push(msg!(
            "synchronized_standby_slots on {leader} lacks {standbys}, so a logical replication client can skip changes after a failover"
        ));
    }
    if problems.is_empty() && !(lagging.is_empty() && stalled.is_empty()) {
        let id = if lagging.is_empty() { UNREAD } else { PERMANENT };
        return Some(Finding::degraded(id, "cluster", Message::clauses([lagging, stalled].concat())).naming(nodes).remedy(msg!(
            "Let the slot's client read its changes. The replicas protect the slot as soon as the client has caught up."
        )));
    }
    if problems.is_empty() {
        let slots = slots.iter().map(|slot| slot.name.as_str()).collect::<Vec<_>>().join(", ");
        let text = if unawaited.is_empty() {
            msg!("the permanent replication slots are ready for a failover: {slots}")
        } else {
            msg!(
                "the permanent replication slots are synchronized, but the inventory's synchronized_standby_slots does not make them wait for {standbys}: {slots}"
            )
        };
        return Some(Finding::ok(PERMANENT, "cluster", text));
    }
    Some(Finding::degraded(PERMANENT, "cluster", Message::clauses([problems, lagging, stalled].concat())).naming(nodes).remedy(
        msg!("A logical slot is created only after all open write transactions have ended. If the problem persists, check `journalctl -u patroni -u quorate-slots` on the node."),
    ))
}

/// Reports slots that are invalid, and inactive slots that have used half of `max_slot_wal_keep_size`.
pub(super) fn retention(cluster: &Cluster, databases: &BTreeMap<&NodeName, &Database>) -> Vec<Finding> {
    let mut findings = Vec::new();
    for (node, database) in databases {
        let local = local_slots(cluster, database);
        let slots = &database.replication.slots;
        for (name, slot) in slots {
            // A copy on a replica follows the leader's slot. One that does not is reported like any other slot.
            let primaries = databases.values().filter(|other| !other.in_recovery);
            let mut originals = primaries.filter_map(|primary| primary.replication.slots.get(name));
            let is_copy = slot.database.is_some()
                && originals.any(|original| slot.lost == original.lost && slot.retained < original.retained + COPY_LAG);
            if database.in_recovery && (is_copy || !local.contains(&name.as_str())) {
                continue;
            }
            // A standby cluster gets these slots before its promotion, which may have been cancelled.
            if slot.lost && cluster.can_be_standby() && databases.values().all(|database| database.in_recovery) {
                continue;
            }
            // A mirror follows its original, and stands for it if the original is missing.
            let name = match name.strip_prefix(MIRROR_PREFIX) {
                Some(original) if slots.contains_key(original) => continue,
                Some(original) => original,
                None => name.as_str(),
            };
            let is_member = cluster.database_nodes().any(|node| member_slot(&node.name) == name);
            let half_used =
                slot.headroom.is_some_and(|left| i64::try_from(slot.retained).is_ok_and(|used| used > left));
            let drop = if slots.contains_key(&format!("{MIRROR_PREFIX}{name}")) {
                format!(
                    "`SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots WHERE slot_name IN ('{name}', '{MIRROR_PREFIX}{name}')`"
                )
            } else {
                format!("`SELECT pg_drop_replication_slot('{name}')`")
            };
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

/// Reports the logical clients that have skipped changes after a failover. The record is replicated, so only the primary's counts.
pub(super) fn skipped_changes(databases: &BTreeMap<&NodeName, &Database>) -> Vec<Finding> {
    let mut findings = Vec::new();
    for (node, database) in databases.iter().filter(|(_, database)| !database.in_recovery) {
        for name in &database.replication.skipping_clients {
            let text = msg!("the client of the replication slot {name} may have missed changes in a failover");
            let clear = format!("`SELECT pg_replication_origin_drop('quorate_skipped_{name}')`");
            let remedy = msg!("Initialize the slot's client again. Then run {clear} on {node} to clear this warning.");
            findings.push(Finding::degraded(SKIPPED, node, text).remedy(remedy));
        }
    }
    findings
}
