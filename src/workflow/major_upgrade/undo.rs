//! `quorate upgrade --major --undo`: returns to the old version.
//!
//! Before the first start of the new version, each node returns to its own files. After it, only the fallback node has such files.

use std::collections::BTreeSet;

use super::finish::COPY_SECONDS;
use super::logical_slots::LogicalSlots;
use super::skipped::{self, Skipped};
use super::steps::{self, databases, others, perform};
use super::{FINISH, Remark, UNDO, UPGRADE, afterwards, prepare, survey, switch};
use crate::apply::rollout::activate;
use crate::apply::run::Run;
use crate::apply::wait::health;
use crate::apply::{ApplyError, routing};
use crate::cluster::NodeName;
use crate::health::{Finding, WorkflowKind};
use crate::message::{Message, ToMessage, msg};
use crate::observe::{Observation, ObserveError};
use crate::plan::admission::Command;
use crate::plan::{self, OutdatedNode, UpgradePhase, UpgradeStates};
use crate::protocol::{UpgradeProgress, UpgradeRole, UpgradeStage, UpgradeState, UpgradeStep};
use crate::workflow::stage::stages;
use crate::workflow::{Recording, Section, Session, Stage, StageKind, Workflow};

/// The way back from an upgrade.
#[derive(Default)]
pub struct UndoUpgrade {
    /// The version to which the cluster returns, if an upgrade is in progress.
    pub version: Option<u16>,
    /// The node whose data replaces all other data, with its state. `None` if no write is lost.
    fallback: Option<(NodeName, UpgradeState)>,
    /// The nodes to copy again, if an earlier run has left them out and has otherwise ended.
    left_over: Option<Vec<OutdatedNode>>,
    /// The warnings about the slots that the undo has invalidated.
    pub findings: Vec<Finding>,
    slots: LogicalSlots,
    skipped: Skipped,
    is_confirmed: bool,
    observation: Option<Box<Observation>>,
    reports: Vec<Remark>,
}

impl UndoUpgrade {
    /// Creates the workflow. It continues without the `skipped` nodes if they are unreachable.
    pub fn new(skipped: BTreeSet<NodeName>) -> Self {
        Self { skipped: Skipped(skipped), ..Self::default() }
    }

    fn deletes_data(&self) -> bool {
        self.fallback.is_some() || self.left_over.as_ref().is_some_and(|nodes| !nodes.is_empty())
    }
}

impl Workflow for UndoUpgrade {
    type Error = ApplyError;
    type Report = Remark;

    const KIND: WorkflowKind = WorkflowKind::Upgrade;
    const STAYS_ON_SKIPPED_HOSTS: bool = true;

    #[inline]
    fn sections(&self) -> Vec<Section<Self>> {
        let undo = Section::Locked {
            hosts: self.skipped.hosts(),
            action: "cluster/postgresql/undo-upgrade",
            question: |undo: &Self| undo.deletes_data().then(|| msg!("To continue, type the cluster name:")),
            stages: stages![FindWayBack, ReturnToOldVersion, AwaitReplicas],
        };
        vec![Section::Unlocked(self.skipped.hosts(), stages![FindWayBack]), undo]
    }

    fn command(&self) -> Command {
        Command::UndoUpgrade
    }

    fn recording(&self) -> Option<Recording> {
        let cancel = if self.fallback.is_some() { UPGRADE } else { "" }.to_owned();
        Some(Recording { resume: UNDO.to_owned(), cancel, ..Recording::default() })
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
        let (fleet, warnings) = (session.fleet, undo.skipped.check(session)?);
        let (states, phase) = steps::read_phase(fleet).await?;
        let mut records = states.iter().filter_map(|(name, state)| Some((name, state, state.progress.as_ref()?)));
        undo.version = records.clone().next().map(|(.., record)| record.from);
        let is_left_over = phase == UpgradePhase::LeftOver;
        let runs_old_version = states.values().any(|state| state.is_primary && state.major == undo.version);
        if phase == UpgradePhase::Finishing || (is_left_over && !runs_old_version) {
            return Err(steps::continue_with(FINISH));
        }
        undo.left_over = plan::outdated_nodes(&states).filter(|_| is_left_over);
        let has_started = plan::has_started(&states) || plan::may_have_started_unseen(&states);
        let loses_writes = !is_left_over && (phase == UpgradePhase::Undoing || has_started);
        let fallback = records.find(|(.., record)| record.role == UpgradeRole::Fallback).filter(|_| loses_writes);
        if loses_writes && fallback.is_none() {
            return Err(no_fallback(session));
        }
        undo.fallback = fallback.map(|(name, state, _)| (name.clone(), state.clone()));
        let untested = fallback.filter(|(_, state, _)| state.is_standby).and_then(|(name, ..)| fleet.host(name));
        perform(session.events, untested, msg!("testing the old version"), &UpgradeStep::TestFallback).await?;
        let mut unread = Vec::new();
        if let Some((.., record)) = fallback {
            (undo.slots, unread) = LogicalSlots::read(session, record.from).await;
        }
        if fleet.is_locked() {
            undo.reports.extend(unread);
            if undo.deletes_data() && !undo.is_confirmed {
                return Err(ApplyError::changed_since_planning());
            }
            undo.observation = Some(survey::observed(session).await?);
            skipped::require_stopped(&session.run_with(undo.observation.as_deref())?).await?;
        } else {
            undo.is_confirmed = undo.deletes_data();
            undo.reports.extend(undo.left_over.iter().flatten().map(skipped::deletion));
            undo.reports.extend(fallback.into_iter().flat_map(|(node, _, record)| effects(node, record, &states)));
            undo.reports.extend(undo.slots.effect());
        }
        undo.reports.extend(warnings);
        Ok(())
    }
}

fn no_fallback(session: &Session<'_>) -> ApplyError {
    let left_out = session.fleet.left_out();
    if !left_out.is_empty() {
        // One of these hosts may be the fallback node.
        return ObserveError::Hosts(left_out.values().cloned().collect()).into();
    }
    let text = msg!("the new version has started, and no standby has kept the old one");
    let hint = msg!(
        "Run `quorate {command}`. The guide to major upgrades explains how to restore a backup of the old version.",
        command = FINISH
    );
    steps::refuse(Finding::down("upgrade.fallback", "cluster", text).remedy(hint))
}

fn effects(node: &NodeName, record: &UpgradeProgress, states: &UpgradeStates) -> Vec<Remark> {
    let loss = msg!(
        "The cluster returns to the data of PostgreSQL {major} on {node}. All writes since {time} are lost, and unlogged tables are empty. The data of the other nodes is deleted and copied again.",
        major = record.from,
        time = record.stopped_at.as_deref().unwrap_or_default()
    );
    let files = states.iter().any(|(name, state)| name != node && !state.user_files.is_empty()).then(|| {
        msg!("Files that are not PostgreSQL's own move to a directory beside the data directory, whose name contains `.kept-`.")
    });
    let subscriptions = (!record.subscriptions.is_empty()).then(|| {
        msg!(
            "These subscriptions are disabled, because they would skip the changes that the new version has received: {names}. Drop each one and its slot on the publisher, empty its tables and create it again.",
            names = record.subscriptions.join(", ")
        )
    });
    let effects: [Option<Message>; 3] = [Some(loss), files, subscriptions];
    effects.into_iter().flatten().map(Remark::Effect).collect()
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
            if let Some(nodes) = &undo.left_over {
                skipped::rebuild(session, nodes).await?;
                return switch::forget(run).await;
            }
            match &undo.fallback {
                Some((node, state)) => {
                    let warning = Box::pin(stop_new_version(session, run, node, state, &undo.slots)).await?;
                    if let Some(Remark::Warning(text)) = &warning {
                        undo.findings.push(Finding::degraded("upgrade.slots", node, text.clone()));
                    }
                    undo.reports.extend(warning);
                    Box::pin(promote_fallback(session, run, node)).await
                }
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

/// Stops all servers, and prepares the fallback `node` unless it has been promoted. Returns a warning about its slots.
async fn stop_new_version(
    session: &Session<'_>,
    run: &Run<'_>,
    node: &NodeName,
    state: &UpgradeState,
    slots: &LogicalSlots,
) -> Result<Option<Remark>, ApplyError> {
    let (Run { fleet, events, .. }, fallback) = (*run, run.host(node)?);
    let mark = UpgradeStep::Mark { stage: UpgradeStage::Undoing };
    perform(events, databases(fleet), msg!("saving the progress of the operation"), &mark).await?;
    perform(events, others(fleet, node), msg!("stopping the new version"), &UpgradeStep::Halt).await?;
    if state.is_held || state.is_standby {
        let running = (!state.is_held).then_some(fallback);
        perform(events, running, msg!("stopping Patroni and PostgreSQL"), &UpgradeStep::Halt).await?;
        switch::delete_stale_keys(run).await?;
    }
    Ok(if state.is_standby { slots.invalidate(session, fallback).await } else { None })
}

/// The data of the new version is deleted only after the old version serves clients.
async fn promote_fallback(session: &Session<'_>, run: &Run<'_>, node: &NodeName) -> Result<(), ApplyError> {
    let (Run { fleet, events, .. }, fallback) = (*run, run.host(node)?);
    perform(events, [fallback], msg!("starting Patroni"), &UpgradeStep::StartPatroni).await?;
    switch::lead(run, node, false).await?;
    routing::reconnect(run).await?;
    // With strict synchronous replication, the next step could not commit without a standby.
    perform(
        events,
        others(fleet, node),
        msg!("deleting the data of the new version"),
        &UpgradeStep::Rebuild { is_new: false },
    )
    .await?;
    if session.cluster.backup.is_some() {
        afterwards::on_primary::<()>(
            session,
            vec![fallback],
            afterwards::ADOPTING.to_message(),
            &UpgradeStep::AdoptBackups,
        )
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
        Box::pin(health::all_members_recovered(&session.run_with(undo.observation.as_deref())?, COPY_SECONDS)).await?;
        undo.findings.extend(Box::pin(undo.slots.findings(session)).await?);
        Ok(())
    }
}
