//! Cancels a restore, and deletes the data from before the last one. Both hold the cluster lock and are recorded in the history.
//!
//! The data can be on any host: its node may have lost the role `postgresql`, and backups may be disabled by now.

use futures_util::future::join_all;

use super::choice::claim;
use super::steps::{self, FORGETTING, Node};
use super::target::Target;
use super::{copy, in_place, job};
use crate::backup::set_aside::{self, Listing};
use crate::backup::{BackupError, Task};
use crate::cluster::{Cluster, NodeName, NodeRole};
use crate::health::SetAsideKind::{BeforeRestore, RestoredCopy};
use crate::health::WorkflowKind;
use crate::host::{Fleet, Host};
use crate::message::{Phrase, msg};
use crate::observe::Events;
use crate::plan::admission::Command;
use crate::protocol::{RestorePurpose, RestoreStep};
use crate::workflow::stage::stages;
use crate::workflow::{Hosts, Section, Session, Stage, Workflow};

/// The work that [`CancelRestore`] has ended.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Canceled {
    /// No restore was in progress.
    #[default]
    Nothing,
    /// A restore, whose copy was deleted.
    Restore,
    /// An undo, whose data is kept.
    Undo,
}

/// `quorate restore --cancel`. After a restore in place, the cluster starts on the data of the replicas.
#[derive(Default)]
pub struct CancelRestore {
    /// The work that was ended.
    pub canceled: Canceled,
}

impl Workflow for CancelRestore {
    type Error = BackupError;
    type Report = ();

    const KIND: WorkflowKind = WorkflowKind::Restore;

    #[inline]
    fn sections(&self) -> Vec<Section<Self>> {
        vec![Section::Locked {
            hosts: Hosts::All,
            action: "cluster/postgresql/cancel-restore",
            question: |_| Some(msg!("To stop the restore and delete its restored files, type the cluster name:")),
            stages: stages![StopRestore, DeleteAbandonedCopies],
        }]
    }

    fn command(&self) -> Command {
        Command::CancelRestore
    }
}

/// Terminates the job, deletes the copy and starts a stopped cluster.
struct StopRestore;

impl Stage<CancelRestore> for StopRestore {
    const NAME: &'static str = "stop-restore";

    async fn is_complete(&self, _: &CancelRestore, session: &Session<'_>) -> Result<bool, BackupError> {
        // With backups in the inventory, a stopped cluster starts again even if another host cannot list its data.
        let Session { cluster, fleet, .. } = *session;
        Ok(cluster.repository().is_none() && !has_backups(cluster, &set_aside::list(cluster, fleet).await?))
    }

    async fn run(&self, cancel: &mut CancelRestore, session: &Session<'_>) -> Result<(), BackupError> {
        cancel.canceled = cancel_on_database_nodes(session.fleet, session.events).await?;
        Ok(())
    }
}

/// Deletes the copies on hosts that no longer have backups.
struct DeleteAbandonedCopies;

impl Stage<CancelRestore> for DeleteAbandonedCopies {
    const NAME: &'static str = "delete-copies";

    async fn run(&self, cancel: &mut CancelRestore, session: &Session<'_>) -> Result<(), BackupError> {
        let listing = set_aside::list(session.cluster, session.fleet).await?;
        if set_aside::of_kinds(&listing, &[RestoredCopy]).next().is_some() {
            set_aside::delete_remaining(session.cluster, session.fleet, &listing, &[RestoredCopy], Task::CleanUp)
                .await?;
            cancel.canceled = Canceled::Restore;
        }
        Ok(())
    }
}

/// Returns whether the database nodes have backups. They keep them until an inventory without backups is applied.
fn has_backups(cluster: &Cluster, listing: &Listing) -> bool {
    let has_program = |name: &NodeName| listing.get(name).is_some_and(|found| found.has_restore_program);
    cluster.repository().is_some() || cluster.database_nodes().all(|node| has_program(&node.name))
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

/// `quorate restore --forget`: deletes the data from before the last restore, and any unused copy, on all hosts.
#[derive(Default)]
pub struct ForgetRestore {
    /// The paths that existed and are gone now.
    pub deleted: Vec<(NodeName, String)>,
}

impl Workflow for ForgetRestore {
    type Error = BackupError;
    type Report = ();

    const KIND: WorkflowKind = WorkflowKind::Restore;

    #[inline]
    fn sections(&self) -> Vec<Section<Self>> {
        vec![Section::Locked {
            hosts: Hosts::All,
            action: "cluster/postgresql/forget",
            question: |_| {
                Some(msg!("To delete the data from before the last restore permanently, type the cluster name:"))
            },
            stages: stages![DeletePreviousData],
        }]
    }

    fn command(&self) -> Command {
        Command::ForgetRestore
    }
}

struct DeletePreviousData;

impl Stage<ForgetRestore> for DeletePreviousData {
    const NAME: &'static str = "delete-previous-data";
    const TITLE: Option<Phrase> = Some(FORGETTING);

    async fn run(&self, forget: &mut ForgetRestore, session: &Session<'_>) -> Result<(), BackupError> {
        let Session { cluster, fleet, .. } = *session;
        let (listing, kinds) = (set_aside::list(cluster, fleet).await?, [BeforeRestore, RestoredCopy]);
        if has_backups(cluster, &listing) {
            forget_on_database_nodes(fleet).await?;
        }
        set_aside::delete_remaining(cluster, fleet, &listing, &kinds, Task::Forget).await?;
        for (name, data) in set_aside::of_kinds(&listing, &kinds) {
            forget.deleted.extend(data.paths.iter().map(|path| (name.clone(), path.clone())));
        }
        Ok(())
    }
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
pub(super) async fn explain_missing_undo(cluster: &Cluster, fleet: &Fleet) -> BackupError {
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
