//! `quorate upgrade --major --finish`: gives up the old version, and records the new one as a generation.

use std::collections::BTreeSet;

use super::skipped::{self, Skipped};
use super::steps::{self, databases, perform};
use super::{Remark, UNDO, UPGRADE, survey, switch};
use crate::apply::run::Run;
use crate::apply::wait::health;
use crate::apply::{ApplyError, record};
use crate::cluster::NodeName;
use crate::health::{ClusterState, Finding, WorkflowKind};
use crate::message::msg;
use crate::plan::admission::Command;
use crate::plan::{self, OutdatedNode, UpgradePhase};
use crate::protocol::{UpgradeStage, UpgradeStep};
use crate::workflow::stage::stages;
use crate::workflow::{Section, Session, Stage, StageKind, Workflow};

/// A replica may need this many seconds for its copy. The wait fails earlier if the copy makes no progress.
pub(super) const COPY_SECONDS: u64 = 24 * 3600;

/// The end of a successful upgrade.
#[derive(Default)]
pub struct FinishUpgrade {
    /// Whether an upgrade was waiting to be finished.
    pub was_unfinished: bool,
    /// The nodes whose data is deleted: the fallback node, or those that an earlier command has left out.
    outdated: Vec<OutdatedNode>,
    skipped: Skipped,
    reports: Vec<Remark>,
}

impl FinishUpgrade {
    /// Creates the workflow. It continues without the `skipped` nodes if they are unreachable.
    pub fn new(skipped: BTreeSet<NodeName>) -> Self {
        Self { skipped: Skipped(skipped), ..Self::default() }
    }
}

impl Workflow for FinishUpgrade {
    type Error = ApplyError;
    type Report = Remark;

    const KIND: WorkflowKind = WorkflowKind::Upgrade;
    const STAYS_ON_SKIPPED_HOSTS: bool = true;

    #[inline]
    fn sections(&self) -> Vec<Section<Self>> {
        let finish = Section::Locked {
            hosts: self.skipped.hosts(),
            action: "cluster/postgresql/finish-upgrade",
            question: |finish: &Self| {
                (!finish.outdated.is_empty()).then(|| msg!("To continue, type the cluster name:"))
            },
            stages: stages![CheckUpgrade, RebuildFallback, RecordGeneration],
        };
        vec![Section::Unlocked(self.skipped.hosts(), stages![CheckUpgrade]), finish]
    }

    fn command(&self) -> Command {
        Command::FinishUpgrade
    }

    fn take_reports(&mut self) -> Vec<Remark> {
        std::mem::take(&mut self.reports)
    }
}

/// The old data is given up only while the new version has a running primary.
struct CheckUpgrade;

impl Stage<FinishUpgrade> for CheckUpgrade {
    const NAME: &'static str = "check-upgrade";
    const KIND: StageKind = StageKind::Check;

    async fn run(&self, finish: &mut FinishUpgrade, session: &Session<'_>) -> Result<(), ApplyError> {
        finish.reports.extend(finish.skipped.check(session)?);
        let (states, phase) = steps::read_phase(session.fleet).await?;
        let is_prepared = phase == UpgradePhase::NotStarted && states.values().any(|state| state.progress.is_some());
        match phase {
            UpgradePhase::Undoing => return Err(steps::continue_with(UNDO)),
            _ if is_prepared => return Err(steps::continue_with(UPGRADE)),
            UpgradePhase::Interrupted | UpgradePhase::Switching => return Err(steps::continue_with(UPGRADE)),
            UpgradePhase::NotStarted | UpgradePhase::Completed | UpgradePhase::Finishing | UpgradePhase::LeftOver => {}
        }
        finish.was_unfinished = phase != UpgradePhase::NotStarted || session.earlier.is_some();
        let outdated = plan::outdated_nodes(&states).ok_or_else(|| steps::refuse(plan::no_leader()))?;
        if session.fleet.is_locked() {
            if outdated.iter().any(|node| finish.outdated.iter().all(|confirmed| confirmed.name != node.name)) {
                return Err(ApplyError::changed_since_planning());
            }
        } else {
            if phase == UpgradePhase::Completed && !outdated.is_empty() && session.cluster.backup.is_some() {
                finish.require_second_copy(session, &survey::observed(session).await?.cluster_state)?;
            }
            finish.reports.extend(outdated.iter().map(skipped::deletion));
        }
        finish.outdated = outdated;
        Ok(())
    }
}

impl FinishUpgrade {
    /// Refuses to delete the fallback node's data while the leader has the only copy of the new version.
    fn require_second_copy(&mut self, session: &Session<'_>, state: &ClusterState) -> Result<(), ApplyError> {
        let leader = state.leader.as_ref().and_then(|leader| state.databases.get(leader));
        if leader.is_some_and(|leader| leader.archive.notes.contains_key("full")) {
            return Ok(());
        }
        if !state.streaming.is_empty() {
            self.reports.push(Remark::Warning(msg!("the new version has no complete backup yet")));
            return Ok(());
        }
        let text = msg!("the new version has neither a complete backup nor a streaming standby");
        let hint = msg!("Run `quorate backup now`, or add `--ignore upgrade.backup`.");
        steps::permit(session, vec![Finding::down("upgrade.backup", "cluster", text).remedy(hint)])
    }
}

struct RebuildFallback;

impl Stage<FinishUpgrade> for RebuildFallback {
    const NAME: &'static str = "rebuild-fallback";

    async fn run(&self, finish: &mut FinishUpgrade, session: &Session<'_>) -> Result<(), ApplyError> {
        let Session { fleet, events, .. } = *session;
        let mark = UpgradeStep::Mark { stage: UpgradeStage::Finishing };
        perform(events, databases(fleet), msg!("saving the progress of the operation"), &mark).await?;
        skipped::rebuild(session, &finish.outdated).await
    }
}

/// Waits for the copy of the fallback node, and saves the configuration as `quorate apply` would.
struct RecordGeneration;

impl Stage<FinishUpgrade> for RecordGeneration {
    const NAME: &'static str = "record-generation";
    // A cluster that does not become healthy needs the commands that the record refuses.
    const KIND: StageKind = StageKind::Closing;

    async fn is_complete(&self, finish: &FinishUpgrade, _: &Session<'_>) -> Result<bool, ApplyError> {
        Ok(!finish.was_unfinished)
    }

    async fn run(&self, finish: &mut FinishUpgrade, session: &Session<'_>) -> Result<(), ApplyError> {
        let before = survey::observed(session).await?;
        let run: Run<'_> = session.run_with(Some(&before))?;
        switch::forget(&run).await?;
        Box::pin(health::all_members_recovered(&run, COPY_SECONDS)).await?;
        let after = survey::observed(session).await?;
        let is_applied = after.plan.is_empty() && after.plan.refused.is_empty() && after.detour.is_none();
        if let Some(run_id) = session.fleet.run_id().filter(|_| is_applied) {
            return Box::pin(record::write_generation(&session.run_with(Some(&after))?, run_id)).await.map(drop);
        }
        let warning = msg!("the cluster differs from the inventory; run `quorate plan` to see the changes");
        finish.reports.push(Remark::Warning(warning));
        Ok(())
    }
}
