//! Creates, keeps and deletes the restored copy.

use super::choice::{Order, Start};
use super::job;
use super::steps::{self, DISCARDING, KEEPING};
use crate::backup::error::{BackupError, Task};
use crate::backup::inspection::{self, Checks, INSPECTING, Inspection};
use crate::backup::target::Target;
use crate::backup::texts;
use crate::cluster::{Cluster, NodeName};
use crate::host::{Fleet, Host};
use crate::message::{Message, Phrase, ToMessage, phrase};
use crate::observe::Events;
use crate::protocol::{RestorePurpose, RestoreStage, RestoreStep, Restored, ServerRole};

pub(super) const ARCHIVING: Phrase = phrase!("archiving the current WAL segment");

/// A restored copy of the data, with a temporary read-only server.
#[derive(Debug)]
pub struct RestoredCopy {
    /// The node that has the copy.
    pub node: NodeName,
    /// The time that recovery reached. It identifies the copy.
    pub time: String,
    /// The timeline on which recovery has ended.
    pub timeline: u32,
    /// The timelines in the archive with WAL that recovery has not followed.
    pub other_timelines: Vec<u32>,
    /// Whether the copy has another system identifier than the running cluster. Such a restore cannot be undone, because the
    /// archive does not accept the WAL of both.
    pub is_other_cluster: bool,
    /// Notes about the copy, such as the last replayed transaction.
    pub notes: Vec<Message>,
    order: Order,
}

/// A copy that the next restore reuses.
#[derive(Debug)]
pub struct KeptCopy {
    /// The node that has the copy.
    pub node: NodeName,
    /// Whether that node is a replica by now. The restore then needs a switchover first.
    pub is_replica: bool,
}

/// Restores a copy beside the data, or continues to do so, while the cluster keeps running.
pub async fn restore_copy(
    fleet: &Fleet,
    events: &Events,
    order: &Order,
    start: &Start,
) -> Result<RestoredCopy, BackupError> {
    let leader = start.leader.as_ref().and_then(|leader| fleet.host(leader)).filter(|_| order.target != Target::Undo);
    let host = steps::host(fleet, &start.node)?;
    let title = if order.target == Target::Undo {
        phrase!("opening the data from before the last restore while the cluster keeps running")
    } else {
        phrase!("restoring a copy while the cluster keeps running")
    };
    prepare(events, host, leader, title, order).await?;
    let copy = describe(host, order).await?;
    if let Some(leader) = leader {
        // The note is informational, and the leader may have changed during the restore.
        let _ = steps::perform(leader, order.task(), INSPECTING, &RestoreStep::RecordTest).await;
    }
    Ok(copy)
}

/// Runs the job unless its copy is ready. `leader` first archives a commit after the target, unless the job continues earlier work.
pub(super) async fn prepare(
    events: &Events,
    host: &Host,
    leader: Option<&Host>,
    title: Phrase,
    order: &Order,
) -> Result<(), BackupError> {
    let node = steps::read(host, order.task()).await?;
    if node.running_job().is_none() {
        let copy = node.state.copy.as_ref();
        let own = copy.filter(|copy| order.matches(copy));
        if own.is_some_and(|copy| copy.stage == RestoreStage::Recovered && copy.is_running) {
            return Ok(());
        }
        let is_unconfirmed = copy.is_some_and(|copy| copy.purpose == RestorePurpose::InPlace) && node.state.has_data;
        if is_unconfirmed || copy.is_some_and(|copy| copy.target == Target::Undo.as_str()) {
            steps::perform(host, Task::CleanUp, DISCARDING, &RestoreStep::Discard).await?;
        }
        if let Some(leader) = leader {
            let step = RestoreStep::Mark { target: order.target.as_str().to_owned() };
            let marked = steps::perform(leader, Task::Restore, ARCHIVING, &step);
            events.step(leader.name.as_str(), ARCHIVING.to_message(), marked).await?;
        }
        job::forget(host).await?;
    }
    job::run(events, host, title, order).await
}

pub(super) async fn describe(host: &Host, order: &Order) -> Result<RestoredCopy, BackupError> {
    let Restored { time, timeline, other_timelines, is_other_cluster, notes } =
        steps::query(host, order.task(), INSPECTING, &RestoreStep::Describe).await?;
    let translated = |note: &Vec<String>| {
        let fields: Vec<&str> = note.iter().map(String::as_str).collect();
        texts::of(&fields).map_or_else(|| Message::verbatim(note.join(" ")), |(message, _)| message)
    };
    let notes = notes.iter().map(translated).collect();
    Ok(RestoredCopy {
        node: host.name.clone(),
        time,
        timeline,
        other_timelines,
        is_other_cluster,
        notes,
        order: order.clone(),
    })
}

/// Deletes a node's copy and its job. The step comes first, because it shuts the temporary server down in the right mode.
pub(super) async fn delete(host: &Host) -> Result<(), BackupError> {
    steps::perform(host, Task::CleanUp, DISCARDING, &RestoreStep::Discard).await?;
    Ok(job::forget(host).await?)
}

impl RestoredCopy {
    /// Returns whether the copy is the data from before the last restore.
    pub fn is_undo(&self) -> bool {
        self.order.target == Target::Undo
    }

    /// Runs the checks and the `--show` query on the temporary server.
    pub async fn inspect(&self, cluster: &Cluster, checks: &Checks<'_>) -> Result<Inspection, BackupError> {
        inspection::run(cluster, &self.node, checks).await
    }

    /// Keeps the copy for another attempt. Returns `None` if it no longer exists, or if it was the previous data and was moved back.
    pub async fn keep(&self, fleet: &Fleet) -> Result<Option<KeptCopy>, BackupError> {
        let host = steps::host(fleet, &self.node)?;
        let node = steps::read(host, Task::CleanUp).await?;
        if !node.state.copy.as_ref().is_some_and(|copy| self.order.matches(copy)) || node.running_job().is_some() {
            return Ok(None);
        }
        if self.order.target == Target::Undo {
            return delete(host).await.map(|()| None);
        }
        steps::perform(host, Task::CleanUp, KEEPING, &RestoreStep::Keep).await?;
        Ok(Some(KeptCopy { node: self.node.clone(), is_replica: node.state.role == ServerRole::Replica }))
    }

    /// Deletes the copy. It does nothing if the copy belongs to another run by now, or if that run is replacing the data with it.
    /// Returns whether files were deleted: the data of an undo is moved back instead.
    pub async fn discard(&self, fleet: &Fleet) -> Result<bool, BackupError> {
        let host = steps::host(fleet, &self.node)?;
        let node = steps::read(host, Task::CleanUp).await?;
        let is_replacing = self.order.purpose != RestorePurpose::Rehearsal && node.state.role == ServerRole::Stopped;
        let is_own = node.state.copy.as_ref().is_none_or(|copy| self.order.matches(copy) && !is_replacing);
        if !is_own || node.running_job().is_some() {
            return Ok(false);
        }
        delete(host).await?;
        Ok(!self.is_undo())
    }
}
