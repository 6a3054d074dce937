//! Lists the replication slots that a restore invalidates. `node/quorate_node/restore/slots.py` invalidates them.

use std::collections::BTreeMap;

use futures_util::future::join_all;

use super::{Restore, RestoreReport, steps};
use crate::backup::BackupError;
use crate::cluster::{Cluster, MIRROR_PREFIX, NodeName, NodeRole, member_slot};
use crate::message::{Phrase, msg, phrase};
use crate::protocol::{ReplicationSlot, RestoreStep};
use crate::workflow::{Session, Stage, StageKind};

const LISTING_SLOTS: Phrase = phrase!("listing the replication slots");

/// A slot whose client must be set up again after a restore.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct InvalidatedSlot {
    /// The node that has the slot.
    pub node: NodeName,
    /// The slot and its client.
    pub slot: ReplicationSlot,
    /// Whether the inventory declares the slot.
    pub is_permanent: bool,
    /// The statement that drops the invalid slot which the restore leaves. Only a logical slot of the leader leaves one.
    pub drop_statement: Option<String>,
}

/// Collects the slots of the clients on all nodes.
pub(super) struct ListSlots;

impl Stage<Restore> for ListSlots {
    const NAME: &'static str = "list-slots";
    const KIND: StageKind = StageKind::Check;

    async fn run(&self, restore: &mut Restore, session: &Session<'_>) -> Result<(), BackupError> {
        let (task, step) =
            (restore.request.task(), &RestoreStep::ListSlots { target: restore.request.target.as_str().to_owned() });
        let queries = session.fleet.with_role(NodeRole::Database).map(async |host| {
            let slots: Vec<ReplicationSlot> = steps::query(host, task, LISTING_SLOTS, step).await?;
            Ok((host.name.clone(), slots))
        });
        let nodes = join_all(queries).await.into_iter().collect::<Result<BTreeMap<_, _>, BackupError>>()?;
        restore.slots = of_clients(session.cluster, &nodes, &restore.start()?.node);
        Ok(())
    }
}

/// Tells the user before the confirmation what the restore destroys.
pub(super) struct AnnounceLosses;

impl Stage<Restore> for AnnounceLosses {
    const NAME: &'static str = "announce-losses";
    const KIND: StageKind = StageKind::Check;

    async fn run(&self, restore: &mut Restore, session: &Session<'_>) -> Result<(), BackupError> {
        restore.reports.push(RestoreReport::Slots(restore.slots.clone()));
        if session.cluster.backup.is_some() && restore.copy.as_ref().is_some_and(|copy| copy.is_other_cluster) {
            restore.reports.push(RestoreReport::Warning(msg!(
                "the replication slots of the lost cluster are not in its backups; set up all of its subscribers and other replication clients again"
            )));
        }
        if restore.is_in_place() && !restore.is_stopped() {
            restore.reports.push(RestoreReport::Warning(msg!(
                "a restore in place overwrites the data on {node} and cannot be undone; the cluster is down until the restore has finished",
                node = restore.start()?.node
            )));
        }
        Ok(())
    }
}

/// Leaves out the slots that the cluster maintains for itself: those of its members, the mirrors, and the replicas' copies.
fn of_clients(
    cluster: &Cluster,
    nodes: &BTreeMap<NodeName, Vec<ReplicationSlot>>,
    leader: &NodeName,
) -> Vec<InvalidatedSlot> {
    let is_permanent = |name: &str| cluster.postgresql.slots.iter().any(|slot| slot.name.as_str() == name);
    let is_on_leader = |name: &str| nodes.get(leader).is_some_and(|slots| slots.iter().any(|slot| slot.name == name));
    let mut invalidated = Vec::new();
    for (node, slots) in nodes {
        for slot in slots {
            let name = slot.name.as_str();
            let is_member = cluster.database_nodes().any(|member| member_slot(&member.name) == name);
            let is_mirror = name.strip_prefix(MIRROR_PREFIX).is_some_and(is_permanent);
            let is_copy = node != leader && slot.role.is_none() && (is_on_leader(name) || is_permanent(name));
            if is_member || is_mirror || is_copy {
                continue;
            }
            // PostgreSQL allows only lower-case letters, digits and underscores in a slot's name.
            let mirror = format!("{MIRROR_PREFIX}{name}");
            let names = if is_on_leader(&mirror) { format!("'{name}', '{mirror}'") } else { format!("'{name}'") };
            let drop_statement = (node == leader && slot.database.is_some()).then(|| {
                format!(
                    "SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots WHERE slot_name IN ({names})"
                )
            });
            let (node, slot) = (node.clone(), slot.clone());
            invalidated.push(InvalidatedSlot { node, slot, is_permanent: is_permanent(name), drop_statement });
        }
    }
    invalidated
}
