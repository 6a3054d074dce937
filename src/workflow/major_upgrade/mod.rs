//! `quorate upgrade --major`: upgrades PostgreSQL with `pg_upgrade --link`. design/major-upgrade.md explains the method.
//!
//! Each node records its own stage, and [`UpgradePhase`] sums these records up. They show which stages are complete.

mod afterwards;
mod finish;
mod logical_slots;
mod prepare;
mod rehearse;
mod reversal;
mod skipped;
mod steps;
mod survey;
mod switch;
mod undo;

use std::collections::BTreeSet;
use std::rc::Rc;
use std::time::Duration;

pub use finish::FinishUpgrade;
pub use rehearse::{Prediction, RehearsalRequest};
pub use undo::UndoUpgrade;

use self::afterwards::{
    AdoptBackups, Analyze, AwaitFinish, AwaitStandbys, DetachSubscriptions, RemoveOldFiles, UpdateExtensions,
};
use self::prepare::{DiscardPreparation, InstallPackages, PrepareNodes};
use self::rehearse::UpgradeCopy;
use self::reversal::ReverseUndo;
use self::skipped::Skipped;
use self::survey::Survey;
use self::switch::{HoldCluster, PausePools, RequirePgUpgrade, StartNewVersion, UpgradeLeader, UpgradeStandbys};
use super::session::out_of_order;
use super::stage::{DeferSignals, stages};
use super::{Hosts, Recording, Remark, Section, Session, Workflow, task};
use crate::apply::ApplyError;
use crate::cluster::NodeName;
use crate::health::{Finding, WorkflowKind};
use crate::message::{Message, msg};
use crate::observe::Observation;
use crate::plan::admission::Command;
use crate::plan::{MajorUpgrade, UpgradePhase, UpgradeStates};

/// The arguments of the command that starts or continues an upgrade.
pub const UPGRADE: &str = "upgrade --major";
/// The arguments of the command that ends it.
pub const FINISH: &str = "upgrade --major --finish";
/// The arguments of the command that returns to the old version.
pub const UNDO: &str = "upgrade --major --undo";

const ACTION: &str = "cluster/postgresql/upgrade-major";

/// A major upgrade, or its rehearsal.
pub struct Upgrade {
    rehearsal: Option<RehearsalRequest>,
    skipped: Skipped,
    phase: UpgradePhase,
    /// The state of the nodes when this run took the lock.
    states: UpgradeStates,
    is_rolled_back: bool,
    /// False only if this run has stopped the leader, and has seen that no collation can change.
    may_need_rebuild: bool,
    /// The refusals of the survey. The nodes are checked all the same, so that one run reports every obstacle.
    obstacles: Vec<Finding>,
    /// The cluster, compared with the inventory at the old version. Only an upgrade that has not started has it.
    old: Option<Rc<Observation>>,
    /// The cluster, compared with the inventory as it is.
    new: Option<Rc<Observation>>,
    reports: Vec<Remark>,
    /// The versions, and the part of each node.
    pub roles: Option<MajorUpgrade>,
    /// How long the servers were stopped, if this run has stopped them.
    pub pause: Option<Duration>,
    /// The result of a rehearsal.
    pub prediction: Option<Prediction>,
}

impl Workflow for Upgrade {
    type Error = ApplyError;
    type Report = Remark;

    const KIND: WorkflowKind = WorkflowKind::Upgrade;

    fn command(&self) -> Command {
        if self.rehearsal.is_some() { Command::RehearseUpgrade } else { Command::MajorUpgrade }
    }

    #[inline]
    fn sections(&self) -> Vec<Section<Self>> {
        let survey = Section::Unlocked(self.skipped.hosts(), stages![Survey]);
        if self.rehearsal.is_some() {
            let check = Section::Locked {
                hosts: Hosts::All,
                action: "cluster/postgresql/check-upgrade",
                question: Self::question,
                stages: stages![Survey, InstallPackages, PrepareNodes, DiscardPreparation],
            };
            return vec![survey, check, Section::Unlocked(Hosts::All, stages![UpgradeCopy])];
        }
        let upgrade = Section::Locked {
            hosts: self.skipped.hosts(),
            action: ACTION,
            question: Self::question,
            stages: stages![
                Survey,
                ReverseUndo,
                InstallPackages,
                PrepareNodes,
                DeferSignals,
                HoldCluster,
                RequirePgUpgrade,
                PausePools,
                UpgradeLeader,
                UpgradeStandbys,
                // The point of no return.
                StartNewVersion,
                DetachSubscriptions,
                AdoptBackups,
                AwaitStandbys,
                UpdateExtensions,
                Analyze,
                RemoveOldFiles,
                AwaitFinish,
            ],
        };
        vec![survey, upgrade]
    }

    fn recording(&self) -> Option<Recording> {
        let resume = if self.phase == UpgradePhase::Completed { FINISH } else { UPGRADE };
        let can_undo = resume == UPGRADE || self.roles.as_ref().is_some_and(|roles| roles.fallback.is_some());
        self.rehearsal.is_none().then(|| Recording {
            resume: resume.to_owned(),
            cancel: if can_undo { UNDO } else { "" }.to_owned(),
            ..Recording::default()
        })
    }

    fn error_after_undo(&self, cause: ApplyError, undone: Result<(), ApplyError>) -> ApplyError {
        task::rolled_back(ACTION, msg!("all database nodes"), cause, undone.map(|()| self.is_rolled_back))
    }

    async fn is_unfinished(&self, session: &Session<'_>) -> bool {
        let states = steps::read_all(session.fleet).await.ok();
        states.is_none_or(|states| states.values().any(|state| state.progress.is_some()))
    }

    fn keeps_record(&self) -> bool {
        true
    }

    fn take_reports(&mut self) -> Vec<Remark> {
        std::mem::take(&mut self.reports)
    }
}

impl Upgrade {
    /// Creates the workflow of an upgrade, or of its rehearsal.
    pub const fn new(rehearsal: Option<RehearsalRequest>) -> Self {
        Self {
            rehearsal,
            skipped: Skipped(BTreeSet::new()),
            phase: UpgradePhase::NotStarted,
            states: UpgradeStates::new(),
            is_rolled_back: false,
            may_need_rebuild: true,
            obstacles: Vec::new(),
            old: None,
            new: None,
            reports: Vec::new(),
            roles: None,
            pause: None,
            prediction: None,
        }
    }

    /// Lets an upgrade whose new version has started continue without these nodes, if they are unreachable.
    #[must_use]
    pub fn skipping(self, nodes: BTreeSet<NodeName>) -> Self {
        Self { skipped: Skipped(nodes), ..self }
    }

    fn roles(&self) -> Result<&MajorUpgrade, ApplyError> {
        self.roles.as_ref().ok_or_else(out_of_order)
    }

    fn question(&self) -> Option<Message> {
        if self.rehearsal.is_some() || !self.obstacles.is_empty() {
            self.installs_packages().then(|| msg!("To install the packages of the new version, type the cluster name:"))
        } else {
            (self.phase == UpgradePhase::NotStarted).then(|| msg!("To start the upgrade, type the cluster name:"))
        }
    }

    fn installs_packages(&self) -> bool {
        self.new.iter().flat_map(|new| new.plan.nodes.values()).any(|node| !node.packages.is_empty())
    }
}
