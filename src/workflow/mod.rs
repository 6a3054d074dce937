//! Workflows: long operations that survive an interruption. [`restore`], [`reboot`], [`major_upgrade`], [`site`], [`cutover`],
//! [`adoption`] and [`release`] list their stages.
//!
//! A workflow is a list of [`Section`]s, and a section is a list of [`Stage`]s. The [`Driver`] connects, consults the admission table,
//! asks for confirmation, takes the cluster lock, and writes the history and the record. It skips the stages that the hosts report as
//! complete, and undoes stages after a failure before the point of no return.

pub mod adoption;
pub mod cutover;
mod driver;
pub mod extract;
mod left_out;
pub mod major_upgrade;
mod meter;
pub mod reboot;
mod record;
pub mod release;
pub mod restore;
mod sequence;
mod session;
pub mod site;
mod stage;
mod state;
mod task;

pub use driver::Driver;
use serde_json::Value;
pub use session::Session;
pub use stage::{Cause, Enclosed, Stage, StageKind, Stages};
pub use state::RunState;

use crate::apply::ApplyError;
use crate::cluster::Cluster;
use crate::health::WorkflowKind;
use crate::host::Fleet;
use crate::message::Message;
use crate::observe::Observation;
use crate::plan::admission::Command;
use crate::plan::{Action, Operation};

/// A request, with the state that its stages share.
#[allow(async_fn_in_trait, reason = "workflows run on one thread")]
pub trait Workflow: Sized {
    /// Why it can fail.
    type Error: WorkflowError;
    /// The results that it shows to the user between two stages.
    type Report;

    /// The name in the record. A workflow and the one that cancels it have the same name.
    const KIND: WorkflowKind;

    /// Whether the same command continues the workflow after its point of no return. If not, it would start a new one.
    const IS_REPEATABLE: bool = true;

    /// Whether a host that was left out keeps the record, so that the workflow is unfinished again when that host is back.
    const STAYS_ON_SKIPPED_HOSTS: bool = false;

    /// Returns its row in the admission table.
    fn command(&self) -> Command;

    /// Returns the site whose conditions count, if it runs on the hosts of both sites.
    fn site(&self) -> Option<&Cluster> {
        None
    }

    /// Returns all stages, in their order.
    ///
    /// Mark each function that creates stages `#[inline]`. Their futures are otherwise compiled in the library, which the tests
    /// optimize, and that takes several minutes.
    fn sections(&self) -> Vec<Section<Self>>;

    /// Returns the content of its record, unless it keeps none. It is called again before each write.
    fn recording(&self) -> Option<Recording> {
        None
    }

    /// Returns the error of a run whose stages were undone after `cause`.
    fn error_after_undo(&self, cause: Self::Error, undone: Result<(), Self::Error>) -> Self::Error {
        undone.err().unwrap_or(cause)
    }

    /// Returns whether a failed run has left work that must be continued or canceled. If not, the driver deletes its record.
    async fn is_unfinished(&self, _session: &Session<'_>) -> bool {
        true
    }

    /// Returns whether the record outlasts a successful run, because a later command ends the workflow.
    fn keeps_record(&self) -> bool {
        false
    }

    /// Removes and returns the reports that the stages have added.
    fn take_reports(&mut self) -> Vec<Self::Report> {
        Vec::new()
    }
}

/// A text that is shown between two stages.
pub enum Remark {
    /// An effect that the user is about to confirm.
    Effect(Message),
    /// A problem that does not stop the command.
    Warning(Message),
}

/// The error of a workflow.
pub trait WorkflowError: From<ApplyError> + ToString {
    /// Returns the exit code for the history.
    fn code(&self) -> u8;

    /// Converts the error of a stage into that of the plan's action.
    fn into_action_error(self) -> ApplyError;
}

impl WorkflowError for ApplyError {
    fn code(&self) -> u8 {
        self.exit_code()
    }

    fn into_action_error(self) -> Self {
        self
    }
}

/// The content of the record that a workflow keeps on the hosts until it ends.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Recording {
    /// The arguments of the command that continues it.
    pub resume: String,
    /// The arguments of the command that cancels it; empty if there is none.
    pub cancel: String,
    /// The age at which the record is ignored.
    pub valid_seconds: Option<u64>,
    /// The state that it cannot query from the hosts again.
    pub data: Value,
}

/// Stages that share their connections, and the cluster lock if they need it.
pub enum Section<W: Workflow> {
    /// Stages that do not change the running cluster.
    Unlocked(Hosts, Stages<W>),
    /// Stages that change the cluster without a plan. The history shows them as one action.
    Locked {
        /// The hosts to lock.
        hosts: Hosts,
        /// The id of that action.
        action: &'static str,
        /// Returns the question that the user answers with the cluster's name, if a confirmation is needed.
        question: fn(&W) -> Option<Message>,
        /// The stages.
        stages: Stages<W>,
    },
    /// Stages that perform a plan on all hosts, after its preflight checks and its confirmation. The cluster is verified afterwards.
    Planned {
        /// Returns the operation to plan. It is `None` until the earlier stages have collected its facts.
        operation: fn(&W) -> Option<Operation>,
        /// Whether the user has confirmed the plan's effect in an earlier section.
        is_confirmed: bool,
        /// Returns the stages of an action. An action without stages, such as a switchover, is performed as in any other plan.
        stages: fn(&Action) -> Stages<W>,
        /// The stages after the verification, still under the lock.
        afterwards: Stages<W>,
    },
}

/// The hosts that a section needs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Hosts {
    /// The section fails if a host is unreachable.
    All,
    /// The section continues without unreachable hosts. [`Fleet::left_out`] lists them.
    Reachable,
}

/// A question or a plan that the user must confirm.
pub enum Confirmation<'a> {
    /// A question that is answered with the cluster's name.
    Question(Message),
    /// The plan of an operation.
    Plan {
        /// The operation.
        operation: &'a Operation,
        /// The plan, and the state that it was made for.
        observation: &'a Observation,
        /// Whether the plan is only shown.
        is_confirmed: bool,
    },
}

/// Connects the driver to the hosts and to the user.
#[allow(async_fn_in_trait, reason = "workflows run on one thread")]
pub trait Frontend<W: Workflow> {
    /// Opens new connections. Each section has its own, because a job or a confirmation can take hours.
    async fn connect(&self, hosts: Hosts) -> Result<Fleet, ApplyError>;

    /// Asks for confirmation.
    async fn confirm(&self, confirmation: Confirmation<'_>) -> Result<(), ApplyError>;

    /// Shows a report.
    async fn show(&self, report: W::Report);

    /// Is called immediately before and after each stage runs. The tests interrupt workflows here.
    fn at_boundary(&self, _stage: &'static str) {}
}
