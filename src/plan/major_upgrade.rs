//! Decides the part of each node in a major upgrade, and whether the upgrade may start.

use std::collections::{BTreeMap, BTreeSet};

use super::operation::guards;
use super::{Plan, blocking_findings, lagging_replicas};
use crate::cluster::{Cluster, Durability, MIRROR_PREFIX, Node, NodeName, PackageSource, member_slot};
use crate::component::routing;
use crate::component::{pgbouncer, postgresql};
use crate::health::UnfinishedWorkflow;
use crate::health::{ClusterState, Dependent, DependentKind, Finding, Level};
use crate::message::{Message, msg};
use crate::plan::Unfinished;
use crate::protocol::{UpgradeProgress, UpgradeRole, UpgradeState};

/// The checks that only a major upgrade has, and that `--ignore` accepts.
pub const UPGRADE_CHECKS: [&str; 3] = ["upgrade.backup", "upgrade.slots", "upgrade.collation"];

/// The id of an obstacle that would make the upgrade fail, and that `--ignore` therefore does not accept.
pub const UPGRADE_OBSTACLE: &str = "upgrade.check";

/// `pg_upgrade` keeps the logical slots and the subscriptions of this version and of later ones.
const KEEPS_LOGICAL_SLOTS: u16 = 17;

/// The state of each database node.
pub type UpgradeStates = BTreeMap<NodeName, UpgradeState>;

/// The versions of an upgrade, and the part of each database node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MajorUpgrade {
    /// The old major version.
    pub from: u16,
    /// The new major version.
    pub to: u16,
    /// The node that runs `pg_upgrade`.
    pub leader: NodeName,
    /// The standbys that are upgraded with it.
    pub standbys: BTreeSet<NodeName>,
    /// The standby that keeps the old version, if the cluster can spare one.
    pub fallback: Option<NodeName>,
}

/// Returns the number of synchronous standbys that the inventory's durability requires.
pub fn synchronous_standbys(cluster: &Cluster) -> u32 {
    if cluster.durability == Durability::Async { 0 } else { cluster.patroni.synchronous_node_count }
}

impl MajorUpgrade {
    /// Returns the inventory as it would be for the running version `major`, without the parameters that its `server` does not have.
    pub fn old_inventory(cluster: &Cluster, major: u16, server: &UpgradeState) -> Cluster {
        let mut old = cluster.clone();
        // That repository has every version. The host's own may have dropped the old one after an upgrade of the operating system.
        (old.postgresql.version, old.postgresql.packages) = (Some(major), PackageSource::Pgdg);
        // A server lists the parameters of an extension only after it has loaded that extension.
        let is_known = |name: &str| name.contains('.') || server.parameters.contains(&name.to_ascii_lowercase());
        // The cluster's own roles can be exempted from a new timeout only afterwards, so it stays a pending change.
        let is_timeout = |name: &str| postgresql::SESSION_LIMITS.contains(&name);
        if !server.parameters.is_empty() {
            old.postgresql.parameters.retain(|name, _| is_known(name.as_str()) || is_timeout(name.as_str()));
        }
        old
    }

    /// Chooses a fallback node if the other standbys still allow a failover and the inventory's durability.
    pub fn choose(cluster: &Cluster, state: &ClusterState, leader: &NodeName, from: u16, to: u16) -> Self {
        let standbys = || cluster.database_nodes().filter(|node| node.name != *leader);
        let needed = synchronous_standbys(cluster);
        let may_lead = |node: &Node| !node.tags.nofailover && node.tags.priority() > 0;
        let can_be_spared = |spare: &&Node| {
            let others = standbys().filter(|node| node.name != spare.name && may_lead(node));
            let others = others.filter(|node| needed == 0 || !node.tags.nosync).count();
            may_lead(spare) && u32::try_from(others).is_ok_and(|others| others >= needed.max(1))
        };
        let fallback = standbys().filter(can_be_spared).min_by_key(|node| state.synchronous.contains(&node.name));
        let fallback = fallback.map(|node| node.name.clone());
        let standbys = standbys().map(|node| node.name.clone()).filter(|name| Some(name) != fallback.as_ref());
        Self { from, to, leader: leader.clone(), standbys: standbys.collect(), fallback }
    }

    /// Returns the upgrade that the nodes have recorded, if the leader still has its record. After the first start of the new
    /// version, a standby takes the part of a leader that is left out.
    pub fn recorded(states: &UpgradeStates) -> Option<Self> {
        let with_role = |role| {
            let records = states.iter().filter_map(|(name, state)| Some((name.clone(), state.progress.as_ref()?)));
            records.filter(move |(_, record)| record.role == role)
        };
        let substitute = || with_role(UpgradeRole::Standby).find(|(_, record)| record.has_started);
        let (leader, &UpgradeProgress { from, to, .. }) = with_role(UpgradeRole::Leader).next().or_else(substitute)?;
        let standbys = with_role(UpgradeRole::Standby).map(|(name, _)| name).filter(|name| *name != leader).collect();
        Some(Self {
            from,
            to,
            leader,
            standbys,
            fallback: with_role(UpgradeRole::Fallback).next().map(|(name, _)| name),
        })
    }

    /// Returns whether `pg_upgrade` keeps the logical slots and the subscriptions.
    pub const fn keeps_consumers(&self) -> bool {
        self.from >= KEEPS_LOGICAL_SLOTS
    }

    /// Returns the part of a node.
    pub fn role(&self, node: &NodeName) -> UpgradeRole {
        if *node == self.leader {
            UpgradeRole::Leader
        } else if Some(node) == self.fallback.as_ref() {
            UpgradeRole::Fallback
        } else {
            UpgradeRole::Standby
        }
    }

    /// Returns the effects that the user confirms, one sentence each.
    pub fn effects(&self, cluster: &Cluster) -> Vec<Message> {
        let Self { from, to, leader, .. } = self;
        let standbys = Message::list(self.standbys.iter().map(Message::verbatim));
        let clients = if routing::holds_clients(cluster) {
            msg!(
                "All servers stop during the upgrade. Pooled clients in transaction mode wait for up to {seconds} s, and all other clients are disconnected.",
                seconds = cluster.pgbouncer.query_wait_timeout
            )
        } else {
            msg!("All servers stop during the upgrade, and all clients are disconnected.")
        };
        let way_back = match &self.fallback {
            Some(node) => msg!(
                "{node} stays stopped on PostgreSQL {from} until `quorate upgrade --major --finish`. Until then, `--undo` returns to its data."
            ),
            None => msg!(
                "No standby can be spared to keep PostgreSQL {from}. Once PostgreSQL {to} has started, the only way back is a backup."
            ),
        };
        let method = msg!(
            "`pg_upgrade --link` upgrades the leader {leader} from PostgreSQL {from} to {to}. These standbys are upgraded with it: {standbys}."
        );
        vec![method, clients, way_back]
    }

    /// Returns the reasons not to stop the cluster now. `leader` is the state of the leader's server.
    pub fn refusals(
        &self,
        cluster: &Cluster,
        state: &ClusterState,
        health: &[Finding],
        leader: &UpgradeState,
    ) -> Vec<Finding> {
        let mut refusals = lagging_replicas(cluster, state);
        refusals.extend(guards::transaction(state, &self.leader));
        let mut pooled = pgbouncer::blocking_transactions(state);
        pooled.retain(|one| one.seconds > guards::TRANSACTION);
        if !pooled.is_empty() {
            let text = pgbouncer::cannot_pause(&self.leader, pooled);
            refusals
                .push(Finding::down("change.transaction", &self.leader, text).remedy(pgbouncer::wait_or_terminate()));
        }
        refusals.extend(backup_refusal(cluster, health));
        refusals.extend(self.consumer_refusals(cluster, leader));
        refusals.extend(leader.prepared.iter().map(|(database, name)| {
            let text = msg!("pg_upgrade cannot keep the prepared transaction {name} in database {database}");
            Finding::down(UPGRADE_OBSTACLE, &self.leader, text)
                .remedy(msg!("In that database, run `COMMIT PREPARED {name}` or `ROLLBACK PREPARED {name}`."))
        }));
        refusals
    }

    fn consumer_refusals(&self, cluster: &Cluster, leader: &UpgradeState) -> Vec<Finding> {
        let members: Vec<String> = cluster.nodes.iter().map(|node| member_slot(&node.name)).collect();
        // The leader advances each mirror to the position of its slot.
        let is_mirror =
            |name: &str| leader.slots.iter().any(|slot| name.strip_prefix(MIRROR_PREFIX) == Some(&slot.name));
        let slots = leader.slots.iter().filter(|slot| !members.contains(&slot.name) && !is_mirror(&slot.name));
        let (kept, lost): (Vec<_>, Vec<_>) = slots.partition(|slot| slot.is_logical && self.keeps_consumers());
        let join =
            |names: Vec<&String>| (!names.is_empty()).then(|| Message::list(names.into_iter().map(Message::verbatim)));
        let lost = join(lost.iter().map(|slot| &slot.name).collect());
        let idle = join(kept.iter().filter(|slot| !slot.is_active).map(|slot| &slot.name).collect());
        let subscriptions = join(leader.subscriptions.iter().filter(|_| !self.keeps_consumers()).collect());
        let texts = [
            lost.as_ref().map(|names| msg!("these replication slots lose their position: {names}")),
            subscriptions
                .as_ref()
                .map(|names| msg!("these subscriptions are disabled, and lose their position: {names}")),
        ];
        let refusal = texts.iter().any(Option::is_some).then(|| {
            let hint =
                msg!("Drop them, or add `--ignore upgrade.slots` and set up their clients again after the upgrade.");
            let hints = [hint].into_iter().chain(subscriptions.map(|_| subscribe_again()));
            Finding::down("upgrade.slots", &self.leader, Message::clauses(texts.into_iter().flatten()))
                .remedy(Message::sentences(hints))
        });
        let obstacle = idle.map(|names| {
            let text = msg!("pg_upgrade fails unless the clients of these slots have read all changes: {names}");
            Finding::down(UPGRADE_OBSTACLE, &self.leader, text).remedy(msg!(
                "Start their clients, or drop the slots. Remove a permanent slot from `postgresql.slots` first."
            ))
        });
        refusal.into_iter().chain(obstacle).collect()
    }
}

/// Returns the steps for a subscription that has lost its position.
pub fn subscribe_again() -> Message {
    msg!(
        "Enabling such a subscription would skip changes. Drop it and its slot on the publisher, empty its tables, and create it again."
    )
}

/// Returns the reasons not to prepare an upgrade. `plan` is that of the inventory with the old version.
pub fn unfit_for_upgrade(plan: &Plan, health: &[Finding]) -> Vec<Finding> {
    let mut refusals = blocking_findings(health);
    let refused = plan.refused.iter().map(|refusal| refusal.key.clone());
    let pending: Vec<Message> =
        refused.chain(plan.serving().map(|action| Message::verbatim(&action.id))).take(5).collect();
    if refusals.is_empty() && !pending.is_empty() {
        let text =
            msg!("the inventory has other changes than the version: {changes}", changes = Message::list(pending));
        let hint =
            msg!("Apply them with the old `postgresql.version` first, or postpone them until after the upgrade.");
        refusals.push(Finding::down("upgrade.pending", "cluster", text).remedy(hint));
    }
    refusals
}

fn backup_refusal(cluster: &Cluster, health: &[Finding]) -> Option<Finding> {
    const NEEDED: [&str; 4] = ["backup.last", "backup.archive", "backup.dropped", "backup.repository"];
    let (text, hint) = if cluster.backup.is_none() {
        (
            msg!("the cluster has no backups"),
            msg!("Set up backups. If you have a recent backup of your own, add `--ignore upgrade.backup`."),
        )
    } else {
        let fault = health.iter().find(|finding| finding.level != Level::Ok && NEEDED.contains(&finding.id))?;
        (fault.text.clone(), fault.remedy.clone())
    };
    Some(Finding::down("upgrade.backup", "cluster", text).remedy(hint))
}

/// Returns the refusal for the objects whose collation has another version on the new PostgreSQL.
pub fn collation_refusal(node: &NodeName, objects: &[Dependent]) -> Finding {
    let text = msg!(
        "the new version may compare text differently, which affects {objects}",
        objects = Dependent::labels(objects.iter())
    );
    Finding::down("upgrade.collation", node, text).remedy(msg!(
        "Add `--ignore upgrade.collation`. quorate then rebuilds the indexes before clients return, which prolongs the pause. `quorate upgrade --major --rehearse` predicts it, and finds an index that cannot be rebuilt."
    ))
}

/// Returns the warning for those of these objects that no `REINDEX` repairs.
pub fn unrepaired_objects(objects: &[Dependent]) -> Option<Message> {
    let objects = Dependent::labels(objects.iter().filter(|object| object.kind != DependentKind::Index));
    (!objects.is_empty())
        .then(|| msg!("quorate cannot repair these objects, so check their rows after the upgrade: {objects}"))
}

/// Describes a major upgrade that waits for `--finish`.
pub(super) fn unfinished(workflow: &UnfinishedWorkflow, usual: Unfinished) -> Unfinished {
    if !workflow.awaits_finish() {
        return usual;
    }
    let hint = match (&workflow.record.resume, workflow.record.cancel.as_str()) {
        (Some(resume), "") => msg!(
            "When your applications work, run `quorate {resume}`. Until then, quorate refuses other changes to the cluster."
        ),
        (Some(resume), cancel) => msg!(
            "When your applications work, run `quorate {resume}`. To return to the old version, run `quorate {cancel}`. Until then, quorate refuses other changes to the cluster."
        ),
        (None, _) => usual.hint,
    };
    Unfinished { description: msg!("the major upgrade has succeeded, and waits to be finished"), hint }
}
