//! Cancels a restore, and deletes the data from before the last one. Both hold the cluster lock and are recorded in the history.

use futures_util::future::join_all;

use super::choice::claim;
use super::steps::{self, FORGETTING, Node};
use super::{copy, in_place, job};
use crate::apply;
use crate::backup::error::{BackupError, Task};
use crate::cluster::NodeRole;
use crate::host::{Fleet, Host};
use crate::observe::{Events, Operator};
use crate::protocol::{RestorePurpose, RestoreStep};

/// Terminates the restore and deletes its copy. After a restore in place, the cluster starts on the data of the replicas.
/// Returns whether there was a restore.
pub async fn cancel(operator: &Operator, fleet: &mut Fleet, events: &Events) -> Result<bool, BackupError> {
    let mut was_restoring = false;
    let work = async |fleet: &Fleet| {
        let nodes = steps::read_all(fleet, Task::CleanUp).await?;
        let is_held = nodes.values().any(|node| node.state.is_held);
        if is_held && !nodes.values().any(|node| node.state.can_start) {
            return Err(BackupError::OnlyCopy);
        }
        let is_restoring = |node: &Node| node.running_job().is_some() || node.state.copy.is_some();
        was_restoring = is_held || nodes.values().any(is_restoring);
        let hosts =
            fleet.with_role(NodeRole::Database).filter_map(|host| Some(cancel_on(host, nodes.get(&host.name)?)));
        join_all(hosts).await.into_iter().collect::<Result<(), _>>()?;
        if is_held {
            in_place::start_cluster(fleet, events).await?;
            in_place::wait_for_leader(fleet, events).await?;
        }
        Ok(())
    };
    apply::locked_and_recorded(operator, fleet, "cluster/postgresql/cancel-restore", BackupError::exit_code, work)
        .await?;
    Ok(was_restoring)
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

/// Deletes the data from before the last restore, and any unused copy, on all nodes.
pub async fn forget(operator: &Operator, fleet: &mut Fleet) -> Result<(), BackupError> {
    let work = async |fleet: &Fleet| {
        for (name, node) in &steps::read_all(fleet, Task::Forget).await? {
            match claim(name, node) {
                Some(other) if node.running_job().is_some() || other.purpose == RestorePurpose::InPlace => {
                    return Err(BackupError::OtherRestore(Box::new(other)));
                }
                _ => {}
            }
        }
        steps::on_all(fleet, Task::Forget, FORGETTING, &RestoreStep::Forget).await?;
        Ok(join_all(fleet.with_role(NodeRole::Database).map(job::forget))
            .await
            .into_iter()
            .collect::<Result<(), _>>()?)
    };
    apply::locked_and_recorded(operator, fleet, "cluster/postgresql/forget", BackupError::exit_code, work).await
}
