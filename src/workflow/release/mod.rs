//! `quorate os crossover`: moves the leader to a release with other collations, and rebuilds the indexes that depend on them.
//!
//! The nodes that suit the rebuilt indexes are the *new side*. They reject all clients from before one of them can become the leader
//! until it has those indexes, so an interruption costs availability and never a wrong result. design/releases.md has the reasons.

mod prepare;
mod rebuild;
mod sides;
mod survey;

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::time::Duration;

pub use prepare::Preparation;
use serde::{Deserialize, Serialize};
pub use survey::{REHEARSAL, WORKERS};

pub(super) use self::rebuild::describe_failures;
use self::rebuild::{Rebuild, Reopen};
use self::sides::{AwaitCandidate, CloseLeader, GoBack, HoldWork, PausePools, SeparateSides, SwitchOver};
use self::survey::{Rehearse, Survey};
use super::session::out_of_order;
use super::stage::stages;
use super::task::Task;
use super::{Hosts, Recording, Section, Session, Workflow};
use crate::apply::ApplyError;
use crate::cluster::{NodeName, Standing};
use crate::health::{Dependent, WorkflowKind};
use crate::message::{Message, msg};
use crate::observe::Observation;
use crate::plan::admission::Command;
use crate::plan::releases::Crossover;
use crate::protocol::{BackgroundWork, ReleaseStep, TaskRequest};

impl Task for ReleaseStep {
    fn request(&self) -> TaskRequest {
        TaskRequest::Release(self.clone())
    }

    fn check_id(&self) -> Option<&'static str> {
        matches!(self, Self::Rehearse { .. }).then_some(REHEARSAL)
    }
}

/// One of the three commands.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Goal {
    /// Rehearses the crossover and performs it, or continues it.
    #[default]
    Cross,
    /// Only rehearses it.
    Rehearse,
    /// Reverses a crossover that has not rebuilt any index.
    Cancel,
}

impl Goal {
    /// Returns its row in the admission table, whose word is the command line.
    pub const fn command(self) -> Command {
        match self {
            Self::Cross => Command::Crossover,
            Self::Rehearse => Command::RehearseCrossover,
            Self::Cancel => Command::CancelCrossover,
        }
    }
}

/// What is shown between two stages.
pub enum Report {
    /// The objects that depend on the rules which change.
    Affected(Vec<Dependent>),
    /// An effect that the user is about to confirm.
    Effect(Message),
    /// A problem that does not stop the command.
    Warning(Message),
}

/// The `data` of the record.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
struct Progress {
    /// Distinguishes its mark of the first `REINDEX` from that of an earlier crossover.
    id: String,
    crossover: Crossover,
    /// What was enabled before the crossover.
    work: Vec<BackgroundWork>,
}

/// How far the indexes are, according to the hosts.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Indexes {
    /// None has been rebuilt.
    #[default]
    Unchanged,
    /// Some may have been rebuilt, so there is no way back.
    Rebuilding,
    /// The leader has all of them, and accepts clients.
    Rebuilt,
}

/// One run of `os crossover`.
#[derive(Default)]
pub struct Crossing {
    goal: Goal,
    skipped: BTreeSet<NodeName>,
    /// It is `None` if there is nothing to do.
    progress: Option<Progress>,
    observation: Option<Rc<Observation>>,
    /// The standings that this run has set.
    standings: BTreeMap<NodeName, Standing>,
    /// The leader and the candidate of the switchover.
    switchover: Option<(NodeName, NodeName)>,
    reports: Vec<Report>,
    /// Whether the nodes differ from their state before the crossover, and have not reached the one after it.
    pub is_under_way: bool,
    /// How far the indexes are.
    pub indexes: Indexes,
    /// The objects that depend on the rules which change.
    pub affected: Vec<Dependent>,
    /// The pause that the rehearsal predicts.
    pub prediction: Option<Duration>,
    /// How long clients had to wait, if this run has both begun and ended that.
    pub pause: Option<Duration>,
}

impl Crossing {
    /// Creates the run. It continues without the `skipped` hosts if they are unreachable.
    pub fn new(goal: Goal, skipped: BTreeSet<NodeName>) -> Self {
        Self { goal, skipped, ..Self::default() }
    }

    /// Returns whether the cluster needed a crossover, or had an unfinished one.
    pub const fn had_work(&self) -> bool {
        self.progress.is_some()
    }

    fn progress(&self) -> Result<&Progress, ApplyError> {
        self.progress.as_ref().ok_or_else(out_of_order)
    }

    fn question(&self) -> Option<Message> {
        (self.had_work() && !self.is_under_way).then(|| msg!("To continue, type the cluster name:"))
    }
}

impl Workflow for Crossing {
    type Error = ApplyError;
    type Report = Report;

    const KIND: WorkflowKind = WorkflowKind::Crossover;

    fn command(&self) -> Command {
        self.goal.command()
    }

    #[inline]
    fn sections(&self) -> Vec<Section<Self>> {
        let hosts = if self.skipped.is_empty() { Hosts::All } else { Hosts::Reachable };
        let locked = |action, stages| Section::Locked { hosts, action, question: Self::question, stages };
        let rehearsal = Section::Unlocked(hosts, stages![Survey, Rehearse]);
        match self.goal {
            Goal::Rehearse => vec![rehearsal],
            Goal::Cancel => vec![locked("cluster/cancel-crossover", stages![Survey, GoBack])],
            Goal::Cross => vec![
                rehearsal,
                locked(
                    "cluster/crossover",
                    stages![
                        Survey,
                        HoldWork,
                        SeparateSides,
                        AwaitCandidate,
                        PausePools,
                        SwitchOver,
                        CloseLeader,
                        Rebuild,
                        Reopen,
                    ],
                ),
            ],
        }
    }

    fn recording(&self) -> Option<Recording> {
        let can_cancel = self.indexes == Indexes::Unchanged;
        Some(Recording {
            resume: Goal::Cross.command().to_string(),
            cancel: if can_cancel { Goal::Cancel.command().to_string() } else { String::new() },
            valid_seconds: None,
            data: serde_json::to_value(self.progress.as_ref()?).ok()?,
        })
    }

    async fn is_unfinished(&self, _: &Session<'_>) -> bool {
        self.is_under_way
    }

    fn take_reports(&mut self) -> Vec<Report> {
        std::mem::take(&mut self.reports)
    }
}
