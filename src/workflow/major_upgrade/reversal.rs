//! Returns to the new version after an `--undo` that has not promoted the fallback node.

use super::steps::{self, databases, perform};
use super::{UNDO, Upgrade, skipped, switch};
use crate::apply::ApplyError;
use crate::cluster::NodeName;
use crate::message::msg;
use crate::plan::{self, UpgradePhase};
use crate::protocol::{UpgradeStage, UpgradeStep};
use crate::workflow::{Session, Stage};

/// Starts the most current node of the new version. The later stages start the others, as after an interrupted upgrade.
pub(super) struct ReverseUndo;

impl Stage<Upgrade> for ReverseUndo {
    const NAME: &'static str = "reverse-undo";

    async fn is_complete(&self, upgrade: &Upgrade, _: &Session<'_>) -> Result<bool, ApplyError> {
        Ok(upgrade.phase != UpgradePhase::Undoing)
    }

    async fn run(&self, upgrade: &mut Upgrade, session: &Session<'_>) -> Result<(), ApplyError> {
        let Session { fleet, events, .. } = *session;
        let fallback = upgrade.roles()?.fallback.clone();
        let is_upgraded = |node: &NodeName| Some(node) != fallback.as_ref();
        let mark = async |hosts: Vec<_>, stage| {
            perform(events, hosts, msg!("saving the progress of the operation"), &UpgradeStep::Mark { stage }).await
        };
        let is_serving = upgrade.states.values().any(|state| state.is_primary && !state.is_held);
        if !is_serving {
            let run = &session.run_with(upgrade.new.as_deref())?;
            skipped::require_stopped(run).await?;
            mark(databases(fleet).collect(), UpgradeStage::Undoing).await?;
            perform(events, databases(fleet), msg!("stopping Patroni and PostgreSQL"), &UpgradeStep::Halt).await?;
            // Patroni may have promoted the fallback node since the survey.
            let states = steps::read_all(fleet).await?;
            let upgraded = states.iter().filter(|(name, _)| is_upgraded(name) && plan::can_reverse_undo(&states));
            let (leader, _) = upgraded.max_by_key(|(_, state)| state.rank).ok_or_else(|| steps::continue_with(UNDO))?;
            switch::delete_stale_keys(run).await?;
            perform(events, [run.host(leader)?], msg!("starting Patroni"), &UpgradeStep::StartPatroni).await?;
            switch::lead(run, leader, true).await?;
        }
        mark(databases(fleet).filter(|host| is_upgraded(&host.name)).collect(), UpgradeStage::Upgraded).await?;
        mark(databases(fleet).filter(|host| !is_upgraded(&host.name)).collect(), UpgradeStage::Stopped).await?;
        (upgrade.states, upgrade.phase) = (steps::read_all(fleet).await?, UpgradePhase::Switching);
        Ok(())
    }
}
