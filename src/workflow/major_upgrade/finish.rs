//! `quorate upgrade --major --finish`: gives up the old version, and records the new one as a generation.

use super::steps::{self, databases, perform};
use super::{Remark, UNDO, UPGRADE, survey, switch};
use crate::apply::run::Run;
use crate::apply::wait::health;
use crate::apply::{ApplyError, record};
use crate::cluster::NodeName;
use crate::health::WorkflowKind;
use crate::message::msg;
use crate::plan::admission::Command;
use crate::plan::{self, UpgradePhase};
use crate::protocol::{UpgradeRole, UpgradeStage, UpgradeStep};
use crate::workflow::stage::stages;
use crate::workflow::{Hosts, Section, Session, Stage, StageKind, Workflow};

/// A replica may need this many seconds for its copy. The wait fails earlier if the copy makes no progress.
pub(super) const COPY_SECONDS: u64 = 24 * 3600;

/// The end of a successful upgrade.
#[derive(Default)]
pub struct FinishUpgrade {
    /// Whether an upgrade was waiting to be finished.
    pub was_unfinished: bool,
    /// The node that still has the old version.
    fallback: Option<NodeName>,
    reports: Vec<Remark>,
}

impl Workflow for FinishUpgrade {
    type Error = ApplyError;
    type Report = Remark;

    const KIND: WorkflowKind = WorkflowKind::Upgrade;

    #[inline]
    fn sections(&self) -> Vec<Section<Self>> {
        let finish = Section::Locked {
            hosts: Hosts::All,
            action: "cluster/postgresql/finish-upgrade",
            question: |finish: &Self| {
                let node = finish.fallback.as_ref()?;
                Some(msg!("To delete the data of the old version on {node} permanently, type the cluster name:"))
            },
            stages: stages![CheckUpgrade, RebuildFallback, RecordGeneration],
        };
        vec![Section::Unlocked(Hosts::All, stages![CheckUpgrade]), finish]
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
        let (states, phase) = steps::read_phase(session.fleet).await?;
        let is_prepared = phase == UpgradePhase::NotStarted && states.values().any(|state| state.progress.is_some());
        match phase {
            UpgradePhase::Undoing => return Err(steps::continue_with(UNDO)),
            _ if is_prepared => return Err(steps::continue_with(UPGRADE)),
            UpgradePhase::Interrupted | UpgradePhase::Switching => return Err(steps::continue_with(UPGRADE)),
            UpgradePhase::NotStarted | UpgradePhase::Completed | UpgradePhase::Finishing => {}
        }
        finish.was_unfinished = phase != UpgradePhase::NotStarted || session.earlier.is_some();
        let fallback = states.iter().find_map(|(name, state)| {
            Some((name, state.progress.as_ref().filter(|record| record.role == UpgradeRole::Fallback)?.to))
        });
        finish.fallback = fallback.map(|(name, _)| name.clone());
        if fallback.is_some_and(|(_, to)| !states.values().any(|state| state.is_primary && state.major == Some(to))) {
            return Err(steps::refuse(plan::no_leader()));
        }
        Ok(())
    }
}

struct RebuildFallback;

impl Stage<FinishUpgrade> for RebuildFallback {
    const NAME: &'static str = "rebuild-fallback";

    async fn run(&self, finish: &mut FinishUpgrade, session: &Session<'_>) -> Result<(), ApplyError> {
        let Session { fleet, events, .. } = *session;
        let mark = UpgradeStep::Mark { stage: UpgradeStage::Finishing };
        perform(events, databases(fleet), msg!("saving the progress of the operation"), &mark).await?;
        let fallback = finish.fallback.as_ref().and_then(|node| fleet.host(node));
        perform(events, fallback, msg!("deleting the data of the old version"), &UpgradeStep::Rebuild { is_new: true })
            .await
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
