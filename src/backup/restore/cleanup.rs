//! Cancels a restore, and deletes the data from before the last one. Both hold the cluster lock and are recorded in the history.
//!
//! The data can be on any host: its node may have lost the role `postgresql`, and backups may be disabled by now.

use futures_util::future::join_all;

use super::choice::claim;
use super::steps::{self, FORGETTING, Node};
use super::{copy, in_place, job};
use crate::apply;
use crate::backup::error::{BackupError, Task};
use crate::backup::set_aside::{self, Listing};
use crate::backup::target::Target;
use crate::cluster::{Cluster, NodeName, NodeRole};
use crate::health::SetAsideKind::{BeforeRestore, RestoredCopy};
use crate::host::{Fleet, Host};
use crate::observe::{Events, Operator};
use crate::protocol::{RestorePurpose, RestoreStep};

/// The work that [`cancel`] has ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Canceled {
    /// No restore was in progress.
    Nothing,
    /// A restore, whose copy was deleted.
    Restore,
    /// An undo, whose data is kept.
    Undo,
}

/// Terminates the restore and deletes its copy. After a restore in place, the cluster starts on the data of the replicas.
pub async fn cancel(
    cluster: &Cluster,
    operator: &Operator,
    fleet: &mut Fleet,
    events: &Events,
) -> Result<Canceled, BackupError> {
    let mut canceled = Canceled::Nothing;
    let work = async |fleet: &Fleet| {
        // With backups in the inventory, a stopped cluster starts again even if another host cannot list its data.
        if cluster.backup.is_some() || has_backups(cluster, &set_aside::list(cluster, fleet).await?) {
            canceled = cancel_on_database_nodes(fleet, events).await?;
        }
        let listing = set_aside::list(cluster, fleet).await?;
        if set_aside::of_kinds(&listing, &[RestoredCopy]).next().is_some() {
            set_aside::delete_remaining(cluster, fleet, &listing, &[RestoredCopy], Task::CleanUp).await?;
            canceled = Canceled::Restore;
        }
        Ok(())
    };
    apply::locked_and_recorded(operator, fleet, "cluster/postgresql/cancel-restore", BackupError::exit_code, work)
        .await?;
    Ok(canceled)
}

/// Returns whether the database nodes have backups. They keep them until an inventory without backups is applied.
fn has_backups(cluster: &Cluster, listing: &Listing) -> bool {
    let has_program = |name: &NodeName| listing.get(name).is_some_and(|found| found.has_restore_program);
    cluster.backup.is_some() || cluster.database_nodes().all(|node| has_program(&node.name))
}

async fn cancel_on_database_nodes(fleet: &Fleet, events: &Events) -> Result<Canceled, BackupError> {
    let nodes = steps::read_all(fleet, Task::CleanUp).await?;
    let is_held = nodes.values().any(|node| node.state.is_held);
    if is_held && !nodes.values().any(|node| node.state.can_start) {
        return Err(BackupError::OnlyCopy);
    }
    let hosts = fleet.with_role(NodeRole::Database).filter_map(|host| Some(cancel_on(host, nodes.get(&host.name)?)));
    join_all(hosts).await.into_iter().collect::<Result<(), _>>()?;
    if is_held {
        in_place::start_cluster(fleet, events).await?;
        in_place::wait_for_leader(fleet, events).await?;
    }
    let is_undoing = |node: &Node| node.state.copy.as_ref().is_some_and(|copy| copy.target == Target::Undo.as_str());
    let is_restoring = |node: &Node| node.running_job().is_some() || node.state.copy.is_some();
    Ok(if nodes.values().any(is_undoing) {
        Canceled::Undo
    } else if is_held || nodes.values().any(is_restoring) {
        Canceled::Restore
    } else {
        Canceled::Nothing
    })
}

async fn cancel_on(host: &Host, node: &Node) -> Result<(), BackupError> {
    if node.running_job().is_some() {
        job::forget(host).await?;
    }
    copy::delete(host).await?;
    // A replica that was already emptied needs the space of its previous data for a new copy.
    if node.state.is_held && !node.state.has_data && !node.state.has_previous_data {
        steps::perform(host, Task::CleanUp, FORGETTING, &RestoreStep::Forget).await?;
    }
    Ok(())
}

/// Deletes the data from before the last restore, and any unused copy, on all hosts. Returns the paths that existed and are gone now.
pub async fn forget(
    cluster: &Cluster,
    operator: &Operator,
    fleet: &mut Fleet,
) -> Result<Vec<(NodeName, String)>, BackupError> {
    let mut deleted = Vec::new();
    let work = async |fleet: &Fleet| {
        let (listing, kinds) = (set_aside::list(cluster, fleet).await?, [BeforeRestore, RestoredCopy]);
        if has_backups(cluster, &listing) {
            forget_on_database_nodes(fleet).await?;
        }
        set_aside::delete_remaining(cluster, fleet, &listing, &kinds, Task::Forget).await?;
        for (name, data) in set_aside::of_kinds(&listing, &kinds) {
            deleted.extend(data.paths.iter().map(|path| (name.clone(), path.clone())));
        }
        Ok(())
    };
    apply::locked_and_recorded(operator, fleet, "cluster/postgresql/forget", BackupError::exit_code, work).await?;
    Ok(deleted)
}

async fn forget_on_database_nodes(fleet: &Fleet) -> Result<(), BackupError> {
    for (name, node) in &steps::read_all(fleet, Task::Forget).await? {
        match claim(name, node) {
            Some(other) if node.running_job().is_some() || other.purpose == RestorePurpose::InPlace => {
                return Err(BackupError::OtherRestore(Box::new(other)));
            }
            _ => {}
        }
    }
    steps::on_all(fleet, Task::Forget, FORGETTING, &RestoreStep::Forget).await?;
    Ok(join_all(fleet.with_role(NodeRole::Database).map(job::forget)).await.into_iter().collect::<Result<(), _>>()?)
}

/// Returns the error for an undo whose data is on no database node.
pub async fn explain_missing_undo(cluster: &Cluster, fleet: &Fleet) -> BackupError {
    let listing = match set_aside::list(cluster, fleet).await {
        Ok(listing) => listing,
        Err(error) => return error,
    };
    let found = set_aside::of_kinds(&listing, &[BeforeRestore]);
    match found.min_by_key(|(name, _)| cluster.has_role(name, NodeRole::Database)) {
        Some((name, data)) if cluster.has_role(name, NodeRole::Database) => {
            BackupError::UnusableUndo(name.clone(), data.paths.join(", "))
        }
        Some((name, data)) => BackupError::UndoWithoutRole(name.clone(), data.paths.join(", ")),
        None => BackupError::NothingToUndo,
    }
}
