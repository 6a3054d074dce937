//! `quorate adopt`: takes over a running cluster where it stands. design/adoption.md explains the order.
//!
//! Each host keeps the old and the new files, and records the side of each service. `adopt` and `--undo` are the same stages in
//! opposite directions, so either can follow any interruption.

mod conclusion;
mod hosts;
mod patroni;
mod pause;
mod prepare;
mod proxies;
mod review;
mod skipped;

use std::collections::BTreeSet;
use std::rc::Rc;

pub use conclusion::DIRECT_CLIENTS;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use self::conclusion::{AwaitFinish, CheckFinish, Discard, Finish};
use self::hosts::{Statuses, Survey};
use self::patroni::{ReloadPatroni, Seed, StartPrimary, SwitchEtcd, SwitchPatroni};
use self::pause::{Pause, Resume};
use self::prepare::Prepare;
use self::proxies::SwitchProxies;
use self::review::Review;
use super::stage::stages;
use super::{Hosts, Recording, Section, Session, Workflow};
use crate::apply::ApplyError;
use crate::cluster::NodeName;
use crate::existing::Existing;
use crate::health::{Finding, WorkflowKind};
use crate::message::{Message, msg};
use crate::observe::Observation;
use crate::plan::admission::Command;
use crate::protocol::Side;

/// One of the three commands.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Goal {
    /// quorate's services replace the old ones.
    #[default]
    Adopt,
    /// The old services replace quorate's.
    Undo,
    /// The way back ends.
    Finish,
}

impl Goal {
    /// Returns its row in the admission table, whose word is the command line.
    pub const fn command(self) -> Command {
        match self {
            Self::Adopt => Command::Adopt,
            Self::Undo => Command::UndoAdoption,
            Self::Finish => Command::FinishAdoption,
        }
    }

    const fn side(self) -> Side {
        match self {
            Self::Adopt | Self::Finish => Side::New,
            Self::Undo => Side::Old,
        }
    }
}

/// What is shown between two stages.
pub enum Report {
    /// What will change or is lost.
    Findings(Vec<Finding>),
    /// An effect that the user is about to confirm.
    Effect(Message),
    /// The plan of the `apply` that follows `--finish`.
    Plan(Rc<Observation>),
}

/// The `data` of the record.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
struct Takeover {
    /// Whether every host has both sets of files. Until then, and at the end of an undo, all services are the old ones.
    is_prepared: bool,
    /// The primary when the cluster was paused.
    primary: Option<String>,
    /// The key `sync` at that time.
    sync: Value,
    /// When automatic failover was turned off, in seconds since 1970.
    paused_at: Option<i64>,
}

/// One run of `adopt`, `adopt --undo` or `adopt --finish`.
#[derive(Default)]
#[expect(clippy::struct_excessive_bools, reason = "independent facts about the hosts")]
pub struct Adoption {
    goal: Goal,
    skipped: BTreeSet<NodeName>,
    /// The skipped hosts that are unreachable.
    left_out: Vec<NodeName>,
    takeover: Takeover,
    hosts: Statuses,
    /// Whether a preparation has begun, and has not been discarded.
    has_traces: bool,
    /// Whether the Patronis are in maintenance mode.
    is_paused: bool,
    /// Whether all reachable hosts run quorate's services, with automatic failover.
    is_adopted: bool,
    /// The old cluster, and its comparison with the inventory. Only an adoption that is not prepared has them.
    reviewed: Option<(Existing, Rc<Observation>)>,
    reports: Vec<Report>,
    /// Whether the hosts had the record of an adoption when the command began.
    pub was_unfinished: bool,
    /// For how many seconds automatic failover was off, if this run has turned it on again.
    pub failover_off_seconds: Option<u64>,
}

impl Adoption {
    /// Creates the run. It continues without the `skipped` hosts if they are unreachable.
    pub fn new(goal: Goal, skipped: BTreeSet<NodeName>) -> Self {
        Self { goal, skipped, ..Self::default() }
    }

    /// Returns whether a service may have changed sides, so that only `adopt` or `--undo` leads on.
    pub const fn has_begun(&self) -> bool {
        self.takeover.is_prepared
    }

    /// Returns whether the services are where this command wants them.
    fn has_nothing_to_switch(&self) -> bool {
        !self.takeover.is_prepared || self.is_adopted
    }

    fn question(&self) -> Option<Message> {
        let is_asked = match self.goal {
            Goal::Adopt => !self.is_adopted,
            Goal::Undo => self.takeover.is_prepared,
            Goal::Finish => true,
        };
        let nodes = Message::list(self.left_out.iter().map(Message::verbatim));
        is_asked.then(|| match self.left_out.as_slice() {
            [] => msg!("To continue, type the cluster name:"),
            _ => msg!("To confirm that these hosts are powered off ({nodes}), type the cluster name:"),
        })
    }
}

impl Workflow for Adoption {
    type Error = ApplyError;
    type Report = Report;

    const KIND: WorkflowKind = WorkflowKind::Adoption;

    fn command(&self) -> Command {
        self.goal.command()
    }

    #[inline]
    fn sections(&self) -> Vec<Section<Self>> {
        let switch =
            || stages![Pause, StartPrimary, SwitchEtcd, Seed, SwitchPatroni, Resume, ReloadPatroni, SwitchProxies];
        let (checks, action, stages) = match self.goal {
            Goal::Adopt => (
                stages![Survey, Review],
                "cluster/adopt",
                stages![Survey, Review, Prepare].then(switch()).then(stages![AwaitFinish]),
            ),
            Goal::Undo => {
                (stages![Survey], "cluster/undo-adoption", stages![Survey].then(switch()).then(stages![Discard]))
            }
            Goal::Finish => (stages![Survey, CheckFinish], "cluster/finish-adoption", stages![Survey, Finish]),
        };
        let hosts = if self.skipped.is_empty() { Hosts::All } else { Hosts::Reachable };
        vec![Section::Unlocked(hosts, checks), Section::Locked { hosts, action, question: Self::question, stages }]
    }

    fn recording(&self) -> Option<Recording> {
        let (resume, cancel) = match self.goal {
            Goal::Adopt if self.is_adopted => (Goal::Finish, Some(Goal::Undo)),
            Goal::Adopt => (Goal::Adopt, Some(Goal::Undo)),
            Goal::Undo => (Goal::Undo, None),
            Goal::Finish => (Goal::Finish, None),
        };
        Some(Recording {
            resume: resume.command().to_string(),
            cancel: cancel.map_or_default(|goal| goal.command().to_string()),
            valid_seconds: None,
            data: serde_json::to_value(&self.takeover).ok()?,
        })
    }

    async fn is_unfinished(&self, _: &Session<'_>) -> bool {
        self.has_traces
    }

    fn keeps_record(&self) -> bool {
        self.goal == Goal::Adopt || (self.goal == Goal::Undo && !self.left_out.is_empty())
    }

    fn take_reports(&mut self) -> Vec<Report> {
        std::mem::take(&mut self.reports)
    }
}
