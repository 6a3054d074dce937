//! `quorate reboot`: reboots one host at a time. `plan/reboot.rs` decides the order of the hosts.

mod boot;
mod prepare;
mod progress;
mod recovery;
mod restart;

use self::prepare::{CheckPrograms, InstallUpdates, MoveLeaders};
use self::progress::{Progress, ReadBootIds};
use self::recovery::{AwaitEarlierReboot, AwaitRecovery, VerifyCluster};
use self::restart::{PrepareRestart, RestartHost};
use super::stage::stages;
use super::{Hosts, Recording, Section, Session, Stages, Workflow};
use crate::apply::ApplyError;
use crate::cluster::NodeName;
use crate::health::{REBOOT_VALID_SECONDS, WorkflowKind};
use crate::plan::admission::Command;

use crate::plan::{self, Action, ActionKind, Operation, RebootRequest};

/// A rolling reboot. It has no point of no return: it can be canceled between any two hosts.
pub struct Reboot {
    request: RebootRequest,
    /// The arguments of the command.
    words: String,
    /// The hosts that have rebooted, and the one that is about to.
    progress: Progress,
    /// The node on which quorate itself runs.
    control_machine: Option<NodeName>,
}

impl Workflow for Reboot {
    type Error = ApplyError;
    type Report = ();

    const KIND: WorkflowKind = WorkflowKind::Reboot;

    fn command(&self) -> Command {
        Command::Reboot
    }

    #[inline]
    fn sections(&self) -> Vec<Section<Self>> {
        vec![
            Section::Unlocked(Hosts::Reachable, stages![AwaitEarlierReboot]),
            Section::Unlocked(Hosts::All, stages![ReadBootIds, AwaitRecovery]),
            Section::Planned {
                operation: |reboot| Some(reboot.operation()),
                is_confirmed: false,
                stages: stages_of,
                afterwards: stages![],
            },
        ]
    }

    fn recording(&self) -> Option<Recording> {
        Some(Recording {
            resume: self.words.clone(),
            cancel: "reboot --cancel".to_owned(),
            valid_seconds: Some(REBOOT_VALID_SECONDS),
            data: serde_json::json!(self.progress),
        })
    }

    async fn is_unfinished(&self, _: &Session<'_>) -> bool {
        !self.progress.boots.is_empty()
    }
}

#[inline]
fn stages_of(action: &Action) -> Stages<Reboot> {
    match &action.kind {
        ActionKind::Reboot { node, .. } => stages![
            CheckPrograms(node.clone()),
            MoveLeaders(node.clone()),
            InstallUpdates(node.clone()),
            PrepareRestart(node.clone()),
            RestartHost(node.clone()),
            VerifyCluster,
        ],
        ActionKind::ResumeReboot => stages![VerifyCluster],
        _ => stages![],
    }
}

impl Reboot {
    /// Creates the workflow. `words` are the arguments of the command that repeats the request.
    pub fn new(request: RebootRequest, words: &str) -> Self {
        Self { progress: Progress::new(&request), request, words: words.to_owned(), control_machine: None }
    }

    /// Returns the operation to plan.
    pub fn operation(&self) -> Operation {
        let finished = self.request.nodes.iter().filter(|node| self.progress.boot_id_before(node).is_some());
        Operation::Reboot(plan::Reboot {
            request: self.request.clone(),
            finished: finished.cloned().collect(),
            control_machine: self.control_machine.clone(),
        })
    }
}

/// `quorate reboot --cancel`: deletes the record. The hosts' own timers start any service that the reboot had stopped.
#[derive(Default)]
pub struct CancelReboot {
    /// Whether a reboot was unfinished.
    pub was_unfinished: bool,
}

impl Workflow for CancelReboot {
    type Error = ApplyError;
    type Report = ();

    const KIND: WorkflowKind = WorkflowKind::Reboot;

    #[inline]
    fn sections(&self) -> Vec<Section<Self>> {
        // A host that has not come back is the usual reason to cancel.
        let (hosts, action) = (Hosts::Reachable, "cluster/host/cancel-reboot");
        vec![Section::Locked { hosts, action, question: |_| None, stages: stages![progress::FindRecord] }]
    }

    fn command(&self) -> Command {
        Command::CancelReboot
    }
}
