//! Deletes the oldest backups to free space. `node/quorate_node/backup/expire.py` chooses them.

use super::error::{BackupError, Task};
use super::list::{BackupSet, READING};
use super::{nodes, take};
use crate::apply::ApplyError;
use crate::apply::record::locked_and_recorded;
use crate::cluster::{Cluster, NodeName};
use crate::health::{Finding, Level};
use crate::host::Fleet;
use crate::message::{Phrase, msg, phrase};
use crate::observe::{ObserveError, Operator, admit};
use crate::plan::admission::Command;
use crate::protocol::{BackupTask, Expiry, TaskRequest};

/// The title of [`expire`].
pub const EXPIRING: Phrase = phrase!("deleting the oldest backups");

const LAST_USABLE: &str = "backup.last_usable";

/// The deletion that the user is asked to confirm.
#[derive(Debug)]
pub struct PlannedExpiry {
    node: NodeName,
    /// The labels of all that is deleted, including the files of failed backups.
    pub labels: Vec<String>,
    /// The completed backups among them.
    pub deleted: Vec<BackupSet>,
    /// The backups that remain.
    pub kept: Vec<BackupSet>,
    /// The warnings of the admission table, and the one that only failed backups are deleted.
    pub warnings: Vec<Finding>,
}

/// Explains why no completed backup can be deleted.
fn last_usable() -> Finding {
    let text = msg!("no backup can be deleted, because the oldest one is still needed to restore the current data");
    Finding::down(LAST_USABLE, "cluster", text).remedy(msg!(
        "Enlarge the repository, at least for a while, by the WAL that waits to be archived and one full backup. Then run `quorate backup now --full`, after which the old backup and its WAL can be deleted. If there already is a newer full backup, `quorate backup check` shows its damage."
    ))
}

/// Chooses the backups to delete. It needs no leader, because a full repository may have stopped PostgreSQL.
pub async fn plan_expiry(cluster: &Cluster) -> Result<PlannedExpiry, BackupError> {
    let mut warnings = take::admitted(cluster, Command::ExpireBackups).await?;
    let answers = nodes::on_all::<Expiry>(cluster, READING, BackupTask::PreviewExpiry).await?;
    let mut by_node: Vec<_> = answers.by_node.into_iter().collect();
    // The leader knows the current timeline best. Without it, the most cautious answer counts.
    by_node.sort_by_key(|(_, answer)| {
        answer.as_ref().map_or((true, usize::MAX), |one| (!one.is_leader, one.deleted.len()))
    });
    let (node, answer) = by_node.into_iter().next().ok_or(BackupError::NoLeader(Task::Check))?;
    let Expiry { is_leader, info, deleted: labels, kept } = answer?;
    // An unreachable node may be the leader, and may be taking a backup.
    if !is_leader && !answers.unreachable.is_empty() {
        return Err(answers.unreachable.into());
    }
    if labels.is_empty() {
        let refusal = if kept.is_empty() {
            Finding::down(LAST_USABLE, "cluster", msg!("the backup repository contains no backup to delete"))
        } else {
            last_usable()
        };
        return Err(ApplyError::from(ObserveError::Refused(vec![refusal])).into());
    }
    let sets = BackupSet::read(info.as_bytes()).map_err(BackupError::UnreadableRepository)?;
    let (kept, deleted): (Vec<_>, Vec<_>) = sets.into_iter().partition(|set| kept.contains(&set.label));
    // The files of a failed backup free only the space in which that backup has already failed.
    warnings.extend(deleted.is_empty().then(|| Finding { level: Level::Degraded, ..last_usable() }));
    Ok(PlannedExpiry { node, labels, deleted, kept, warnings })
}

/// Deletes the planned backups under the cluster lock, and records that in the history.
pub async fn expire(cluster: &Cluster, operator: &Operator, planned: &PlannedExpiry) -> Result<(), BackupError> {
    let (mut fleet, unreachable) =
        Fleet::connect(cluster).await.map_err(|error| ApplyError::from(ObserveError::from(error)))?;
    if fleet.host(&planned.node).is_none() {
        return Err(unreachable.into_values().collect::<Vec<_>>().into());
    }
    fleet.leave_out(unreachable);
    let repository = cluster.backup.as_ref().map_or_default(|backup| backup.repository.to_string());
    let request = TaskRequest::Backup(BackupTask::Expire { repository, labels: planned.labels.clone() });
    let work = async |fleet: &Fleet| {
        admit(cluster, fleet, Command::ExpireBackups).await.map_err(ApplyError::from)?;
        let host = fleet.host(&planned.node).ok_or_else(|| BackupError::Unreachable(planned.node.clone()))?;
        nodes::perform::<Expiry>(host, Task::Expire, EXPIRING, &request).await??;
        Ok(())
    };
    let result =
        locked_and_recorded(operator, &mut fleet, "cluster/pgbackrest/expire", BackupError::exit_code, work).await;
    fleet.close().await;
    result
}
