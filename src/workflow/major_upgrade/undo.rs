//! `quorate upgrade --major --undo`: returns to the old version.
//!
//! Before the first start of the new version, each node returns to its own files. After it, only the fallback node has such files.

use super::finish::COPY_SECONDS;
use super::steps::{self, databases, others, perform};
use super::{FINISH, Remark, UNDO, afterwards, prepare, survey, switch};
use crate::apply::rollout::activate;
use crate::apply::run::Run;
use crate::apply::wait::health;
use crate::apply::{ApplyError, pooler};
use crate::cluster::NodeName;
use crate::health::{Finding, WorkflowKind};
use crate::message::{ToMessage, msg};
use crate::observe::Observation;
use crate::plan::admission::Command;
use crate::plan::{self, UpgradePhase};
use crate::protocol::{UpgradeRole, UpgradeStage, UpgradeStep};
use crate::workflow::stage::stages;
use crate::workflow::{Hosts, Recording, Section, Session, Stage, StageKind, Workflow};

/// The way back from an upgrade.
#[derive(Default)]
pub struct UndoUpgrade {
    /// The version to which the cluster returns, if an upgrade is in progress.
    pub version: Option<u16>,
    /// The node whose data replaces all other data, and whether its Patroni is still held. `None` if no write is lost.
    fallback: Option<(NodeName, bool)>,
    is_confirmed: bool,
    observation: Option<Box<Observation>>,
    reports: Vec<Remark>,
}

impl Workflow for UndoUpgrade {
    type Error = ApplyError;
    type Report = Remark;

    const KIND: WorkflowKind = WorkflowKind::Upgrade;

    #[inline]
    fn sections(&self) -> Vec<Section<Self>> {
        let undo = Section::Locked {
            hosts: Hosts::All,
            action: "cluster/postgresql/undo-upgrade",
            question: |undo: &Self| undo.fallback.is_some().then(|| msg!("To continue, type the cluster name:")),
            stages: stages![FindWayBack, ReturnToOldVersion, AwaitReplicas],
        };
        vec![Section::Unlocked(Hosts::All, stages![FindWayBack]), undo]
    }

    fn command(&self) -> Command {
        Command::UndoUpgrade
    }

    /// Once it has begun, only this command restores writes.
    fn recording(&self) -> Option<Recording> {
        Some(Recording { resume: UNDO.to_owned(), ..Recording::default() })
    }

    fn take_reports(&mut self) -> Vec<Remark> {
        std::mem::take(&mut self.reports)
    }
}

/// Runs before the confirmation, and again under the lock.
struct FindWayBack;

impl Stage<UndoUpgrade> for FindWayBack {
    const NAME: &'static str = "find-way-back";
    const KIND: StageKind = StageKind::Check;

    async fn run(&self, undo: &mut UndoUpgrade, session: &Session<'_>) -> Result<(), ApplyError> {
        let (states, phase) = steps::read_phase(session.fleet).await?;
        if phase == UpgradePhase::Finishing {
            return Err(steps::continue_with(FINISH));
        }
        let mut records =
            states.iter().filter_map(|(name, state)| Some((name, state.is_held, state.progress.as_ref()?)));
        undo.version = records.clone().next().map(|(.., record)| record.from);
        let loses_writes = phase == UpgradePhase::Undoing || plan::has_started(&states);
        let fallback = records.find(|(.., record)| record.role == UpgradeRole::Fallback).filter(|_| loses_writes);
        if loses_writes && fallback.is_none() {
            let text = msg!("the new version has started, and no standby has kept the old one");
            let hint = msg!(
                "Run `quorate {command}`. The guide to major upgrades explains how to restore a backup of the old version.",
                command = FINISH
            );
            return Err(steps::refuse(Finding::down("upgrade.fallback", "cluster", text).remedy(hint)));
        }
        undo.fallback = fallback.map(|(name, is_held, _)| (name.clone(), is_held));
        if session.fleet.is_locked() {
            if loses_writes && !undo.is_confirmed {
                return Err(ApplyError::changed_since_planning());
            }
            undo.observation = Some(survey::observed(session).await?);
        } else if let Some((node, _, record)) = fallback {
            undo.is_confirmed = true;
            undo.reports.push(Remark::Effect(msg!(
                "The cluster returns to the data of PostgreSQL {major} on {node}. All writes since {time} are lost, and unlogged tables are empty. The data of the other nodes is deleted and copied again.",
                major = record.from,
                time = record.stopped_at.as_deref().unwrap_or_default()
            )));
        }
        Ok(())
    }
}

struct ReturnToOldVersion;

impl Stage<UndoUpgrade> for ReturnToOldVersion {
    const NAME: &'static str = "return-to-old-version";

    async fn is_complete(&self, undo: &UndoUpgrade, _: &Session<'_>) -> Result<bool, ApplyError> {
        Ok(undo.version.is_none())
    }

    async fn run(&self, undo: &mut UndoUpgrade, session: &Session<'_>) -> Result<(), ApplyError> {
        let run = &session.run_with(undo.observation.as_deref())?;
        let work = async {
            match &undo.fallback {
                Some((node, is_held)) => Box::pin(promote_fallback(session, run, node, *is_held)).await,
                None if steps::read_phase(run.fleet).await?.1 == UpgradePhase::NotStarted => {
                    prepare::discard(session).await
                }
                None if Box::pin(switch::roll_back(run)).await? => Ok(()),
                None => Err(ApplyError::changed_since_planning()),
            }
        };
        activate::activating(run, work).await
    }
}

/// The data of the new version is deleted only after the old version serves clients.
async fn promote_fallback(
    session: &Session<'_>,
    run: &Run<'_>,
    node: &NodeName,
    is_held: bool,
) -> Result<(), ApplyError> {
    let (Run { fleet, events, .. }, fallback) = (*run, run.host(node)?);
    let mark = UpgradeStep::Mark { stage: UpgradeStage::Undoing };
    perform(events, databases(fleet), msg!("saving the progress of the operation"), &mark).await?;
    perform(events, others(fleet, node), msg!("stopping the new version"), &UpgradeStep::Halt).await?;
    if is_held {
        switch::delete_stale_keys(run).await?;
    }
    perform(events, [fallback], msg!("starting Patroni"), &UpgradeStep::StartPatroni).await?;
    switch::lead(run, node, false).await?;
    pooler::reconnect(run).await?;
    // With strict synchronous replication, the next step could not commit without a standby.
    perform(
        events,
        others(fleet, node),
        msg!("deleting the data of the new version"),
        &UpgradeStep::Rebuild { is_new: false },
    )
    .await?;
    if session.cluster.backup.is_some() {
        afterwards::on_primary(session, vec![fallback], afterwards::ADOPTING.to_message(), &UpgradeStep::AdoptBackups)
            .await?;
    }
    switch::forget(run).await
}

struct AwaitReplicas;

impl Stage<UndoUpgrade> for AwaitReplicas {
    const NAME: &'static str = "await-replicas";
    const KIND: StageKind = StageKind::Closing;

    async fn is_complete(&self, undo: &UndoUpgrade, _: &Session<'_>) -> Result<bool, ApplyError> {
        Ok(undo.version.is_none())
    }

    async fn run(&self, undo: &mut UndoUpgrade, session: &Session<'_>) -> Result<(), ApplyError> {
        Box::pin(health::all_members_recovered(&session.run_with(undo.observation.as_deref())?, COPY_SECONDS)).await
    }
}
