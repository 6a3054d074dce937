//! `quorate restore`: point-in-time recovery of the whole cluster. design/restore.md explains the method.
//!
//! Only [`CancelRestore`] and [`ForgetRestore`] delete the work of another run.

mod choice;
mod cleanup;
mod copy;
mod in_place;
mod inspection;
mod job;
mod passwords;
mod point;
mod replace;
mod slots;
mod steps;
mod target;

pub use choice::RestoreRequest;
use choice::{ChooseNode, Preflight, Start};
pub use cleanup::{CancelRestore, Canceled, ForgetRestore};
use copy::{DescribeCopy, DiscardCopy, RestoreCopy};
pub use copy::{KeptCopy, RestoredCopy};
use in_place::{PlanInPlace, RestoreOverData, StopAndHold, TakeData};
use inspection::InspectCopy;
pub use inspection::{Checks, Inspection, PreparedTransaction};
pub use point::{Point, Reading, Wish, unfinished_restores};
use replace::{
    ArchiveRemainingWal, EmptyReplicas, PromoteCopy, StartBackup, StartLeader, StartReplicas, StopCluster, SwapData,
    VerifyCopy,
};
pub use slots::InvalidatedSlot;
use slots::{AnnounceLosses, ListSlots};
pub use target::Target;

use super::session::out_of_order;
use super::stage::stages;
use super::{Hosts, Recording, Section, Session, Workflow, WorkflowError};
use crate::apply::ApplyError;
use crate::backup::{BackupError, Task};
use crate::health::WorkflowKind;
use crate::message::{Message, ToMessage, msg};
use crate::plan::Operation;
use crate::plan::admission::Command;
use crate::protocol::Verified;
pub use crate::protocol::{Located, QueryOutput, Resolution, RestorePurpose};

/// The value of `--ignore` that accepts a recovery which ends before its target.
pub const INCOMPLETE_RECOVERY: &str = "recovery.incomplete";

/// A restore, an undo or a rehearsal.
#[allow(clippy::struct_excessive_bools, reason = "they are separate results of the stages")]
pub struct Restore {
    request: RestoreRequest,
    checks: Checks,
    /// The arguments of the command.
    words: String,
    /// Whether the user can confirm the plan, at a terminal or with `--yes`.
    can_confirm: bool,
    start: Option<Start>,
    /// Whether this run has begun to stop the cluster for a restore in place.
    is_stopping: bool,
    verified: Option<Verified>,
    reports: Vec<RestoreReport>,
    /// Whether the current stage waits for the job that restores the copy.
    pub is_following_job: bool,
    /// The restored copy, as soon as its recovery has reached the target.
    pub copy: Option<RestoredCopy>,
    /// The slots whose clients must be set up again.
    pub slots: Vec<InvalidatedSlot>,
    /// The copy that a failed run has kept for another attempt.
    pub kept: Option<KeptCopy>,
    /// Whether the files of the copy were deleted.
    pub is_discarded: bool,
}

/// A result that a restore shows before its confirmation.
pub enum RestoreReport {
    /// The copy is ready.
    Restored(RestoredCopy),
    /// The results of the checks, and the slots that the restore invalidates.
    Inspected(Inspection, Vec<InvalidatedSlot>),
    /// The result of the `--show` query.
    Queried(QueryOutput),
    /// The slots that the restore invalidates.
    Slots(Vec<InvalidatedSlot>),
    /// Another consequence of the restore.
    Warning(Message),
}

impl Workflow for Restore {
    type Error = BackupError;
    type Report = RestoreReport;

    const KIND: WorkflowKind = WorkflowKind::Restore;
    const IS_REPEATABLE: bool = false;

    fn command(&self) -> Command {
        match self.request.purpose {
            RestorePurpose::Replace => Command::Restore,
            RestorePurpose::InPlace => Command::RestoreInPlace,
            RestorePurpose::Rehearsal | RestorePurpose::Scheduled => Command::RehearseRestore,
        }
    }

    #[inline]
    fn sections(&self) -> Vec<Section<Self>> {
        let replace_data = |is_confirmed| Section::Planned {
            operation: Self::operation,
            is_confirmed,
            stages: |_| {
                stages![
                    VerifyCopy,
                    StopCluster,
                    ArchiveRemainingWal,
                    PromoteCopy,
                    EmptyReplicas,
                    // The point of no return.
                    SwapData,
                    StartLeader,
                    StartReplicas,
                ]
            },
            afterwards: stages![StartBackup, DiscardCopy],
        };
        match self.request.purpose {
            RestorePurpose::Replace => vec![
                Section::Unlocked(Hosts::All, stages![ChooseNode, Preflight, RestoreCopy]),
                Section::Unlocked(Hosts::All, stages![DescribeCopy, ListSlots, InspectCopy, AnnounceLosses]),
                replace_data(false),
            ],
            RestorePurpose::InPlace => vec![
                Section::Unlocked(Hosts::All, stages![ChooseNode, Preflight, PlanInPlace, ListSlots, AnnounceLosses]),
                Section::Locked {
                    hosts: Hosts::All,
                    action: "cluster/postgresql/restore-in-place",
                    question: |restore| {
                        let question = msg!("To stop the cluster and overwrite its data, type the cluster name:");
                        (!restore.is_stopped()).then_some(question)
                    },
                    stages: stages![StopAndHold, TakeData, RestoreOverData],
                },
                Section::Unlocked(Hosts::All, stages![DescribeCopy, InspectCopy]),
                // The cluster is down, so quorate asks again only if there is a query result or a loss to check.
                replace_data(self.checks.query.is_none() && !self.request.accepts_loss),
            ],
            RestorePurpose::Rehearsal | RestorePurpose::Scheduled => vec![
                Section::Unlocked(Hosts::Reachable, stages![ChooseNode, RestoreCopy]),
                Section::Unlocked(Hosts::Reachable, stages![DescribeCopy, InspectCopy, DiscardCopy]),
            ],
        }
    }

    /// The node that has the copy stores the stage of its recovery, so the record has no data.
    fn recording(&self) -> Option<Recording> {
        let (resume, cancel) = (self.words.clone(), "restore --cancel".to_owned());
        (!self.is_rehearsal()).then(|| Recording { resume, cancel, ..Recording::default() })
    }

    async fn is_unfinished(&self, session: &Session<'_>) -> bool {
        let Ok(nodes) = steps::read_all(session.fleet, Task::CleanUp).await else { return true };
        nodes.iter().any(|(name, node)| node.state.is_held || choice::claim(name, node).is_some())
    }

    fn take_reports(&mut self) -> Vec<RestoreReport> {
        std::mem::take(&mut self.reports)
    }
}

impl Restore {
    /// Creates the workflow. `words` are the arguments of the command that repeats the request.
    pub fn new(request: RestoreRequest, checks: Checks, words: &str, can_confirm: bool) -> Self {
        let (start, is_stopping, verified, reports, is_following_job, copy, slots, kept, is_discarded) =
            Default::default();
        Self {
            request,
            checks,
            words: words.to_owned(),
            can_confirm,
            start,
            is_stopping,
            verified,
            reports,
            is_following_job,
            copy,
            slots,
            kept,
            is_discarded,
        }
    }

    /// Returns the operation that replaces the data, as soon as the copy is ready.
    pub fn operation(&self) -> Option<Operation> {
        let RestoredCopy { node, time, .. } = self.copy.clone()?;
        Some(if self.is_in_place() { Operation::RestoreInPlace(node, time) } else { Operation::Restore(time) })
    }

    fn is_rehearsal(&self) -> bool {
        self.request.purpose == RestorePurpose::Rehearsal
    }

    fn is_in_place(&self) -> bool {
        self.request.purpose == RestorePurpose::InPlace
    }

    /// Returns whether an earlier run of a restore in place has stopped the cluster.
    fn is_stopped(&self) -> bool {
        self.start.as_ref().is_some_and(|start| start.is_stopped)
    }

    fn start(&self) -> Result<&Start, ApplyError> {
        self.start.as_ref().ok_or_else(out_of_order)
    }

    fn copy(&self) -> Result<&RestoredCopy, ApplyError> {
        self.copy.as_ref().ok_or_else(out_of_order)
    }
}

impl WorkflowError for BackupError {
    fn code(&self) -> u8 {
        self.exit_code()
    }

    fn into_action_error(self) -> ApplyError {
        match self {
            Self::Hosts(error) | Self::Unfinished(error) => *error,
            Self::Script(failure) => failure.into_step_error(),
            other => ApplyError::Moved(other.to_message()),
        }
    }
}
