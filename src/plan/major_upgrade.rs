//! Decides the part of each node in a major upgrade, whether the upgrade may start, and where an interrupted one continues.

use std::collections::{BTreeMap, BTreeSet};

use super::operation::guards;
use super::{Plan, blocking_findings, lagging_replicas};
use crate::cluster::{Cluster, Durability, Node, NodeName, member_slot};
use crate::component::pgbouncer;
use crate::health::{ClusterState, Finding, Level};
use crate::message::{Message, msg};
use crate::protocol::{UpgradeProgress, UpgradeRole, UpgradeStage, UpgradeState};

/// The checks that only a major upgrade has, and that `--ignore` accepts.
pub const UPGRADE_CHECKS: [&str; 3] = ["upgrade.backup", "upgrade.slots", "upgrade.collation"];

/// `pg_upgrade` keeps the logical slots of this version and of later ones.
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
        if any_is(UpgradeStage::Undoing) {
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

/// Returns whether the new version has opened the files of any node.
pub fn has_started(states: &UpgradeStates) -> bool {
    states.values().filter_map(|state| state.progress.as_ref()).any(|record| record.has_started)
}

/// Returns the number of synchronous standbys that the inventory's durability requires.
pub fn synchronous_standbys(cluster: &Cluster) -> u32 {
    if cluster.durability == Durability::Async { 0 } else { cluster.patroni.synchronous_node_count }
}

impl MajorUpgrade {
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

    /// Returns the upgrade that the nodes have recorded, if the leader still has its record.
    pub fn recorded(states: &UpgradeStates) -> Option<Self> {
        let with_role = |role| {
            let records = states.iter().filter_map(|(name, state)| Some((name.clone(), state.progress.as_ref()?)));
            records.filter(move |(_, record)| record.role == role)
        };
        let (leader, &UpgradeProgress { from, to, .. }) = with_role(UpgradeRole::Leader).next()?;
        let standbys = with_role(UpgradeRole::Standby).map(|(name, _)| name).collect();
        Some(Self {
            from,
            to,
            leader,
            standbys,
            fallback: with_role(UpgradeRole::Fallback).next().map(|(name, _)| name),
        })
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
        let clients = if cluster.has_pooler() {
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
        refusals.extend(self.consumer_refusal(cluster, leader));
        refusals
    }

    fn consumer_refusal(&self, cluster: &Cluster, leader: &UpgradeState) -> Option<Finding> {
        let members: Vec<String> = cluster.nodes.iter().map(|node| member_slot(&node.name)).collect();
        let slots = leader.slots.iter().filter(|slot| !members.contains(&slot.name));
        let (kept, lost): (Vec<_>, Vec<_>) =
            slots.partition(|slot| slot.is_logical && self.from >= KEEPS_LOGICAL_SLOTS);
        let join =
            |names: Vec<&String>| (!names.is_empty()).then(|| Message::list(names.into_iter().map(Message::verbatim)));
        let lost = join(lost.iter().map(|slot| &slot.name).collect());
        let idle = join(kept.iter().filter(|slot| !slot.is_active).map(|slot| &slot.name).collect());
        let subscriptions = join(leader.subscriptions.iter().filter(|_| self.from < KEEPS_LOGICAL_SLOTS).collect());
        let texts = [
            lost.map(|names| msg!("these replication slots lose their position: {names}")),
            idle.map(|names| msg!("pg_upgrade fails unless the clients of these slots have read all changes: {names}")),
            subscriptions.map(|names| msg!("these subscriptions are disabled, and lose their position: {names}")),
        ];
        texts.iter().any(Option::is_some).then(|| {
            Finding::down("upgrade.slots", &self.leader, Message::clauses(texts.into_iter().flatten())).remedy(msg!(
                "Drop them, or add `--ignore upgrade.slots` and set up their clients again after the upgrade."
            ))
        })
    }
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

/// Returns the refusal for the ICU locales whose version changes on a node.
pub fn collation_refusal(node: &NodeName, locales: &[String]) -> Option<Finding> {
    (!locales.is_empty()).then(|| {
        let text = msg!("the new version uses another ICU library, which may sort these locales differently: {locales}", locales = locales.join(", "));
        Finding::down("upgrade.collation", node, text).remedy(msg!(
            "Add `--ignore upgrade.collation`, and rebuild the indexes with these collations right after the upgrade. `quorate verify` then reports them."
        ))
    })
}
