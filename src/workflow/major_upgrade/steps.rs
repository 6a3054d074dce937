//! Sends the steps of an upgrade to the nodes.

use futures_util::future::join_all;

use crate::apply::{ApplyError, job};
use crate::cluster::{NodeName, NodeRole};
use crate::health::Finding;
use crate::host::{Fleet, Host};
use crate::message::msg;
use crate::plan::{UPGRADE_OBSTACLE, UpgradePhase, UpgradeStates};
use crate::protocol::{JobState, TaskRequest, UpgradeStep};
use crate::workflow::task::{Task, send};
pub(super) use crate::workflow::task::{perform, permit, query, refuse, run_job};

/// The job that runs `pg_upgrade` on the leader.
pub(super) const UPGRADE_JOB: &str = "upgrade";
/// The job of a rehearsal.
pub(super) const REHEARSAL_JOB: &str = "upgrade-rehearsal";

impl Task for UpgradeStep {
    fn request(&self) -> TaskRequest {
        TaskRequest::Upgrade(self.clone())
    }

    fn check_id(&self) -> Option<&'static str> {
        match self {
            Self::Status | Self::Prepare { .. } | Self::Rehearse { .. } => Some(UPGRADE_OBSTACLE),
            Self::TestFallback => Some("upgrade.fallback"),
            _ => None,
        }
    }
}

pub(super) fn databases(fleet: &Fleet) -> impl Iterator<Item = &Host> + Clone {
    fleet.with_role(NodeRole::Database)
}

/// Returns the database nodes except one.
pub(super) fn others<'a>(fleet: &'a Fleet, node: &'a NodeName) -> impl Iterator<Item = &'a Host> + Clone {
    databases(fleet).filter(move |host| host.name != *node)
}

pub(super) async fn read_all(fleet: &Fleet) -> Result<UpgradeStates, ApplyError> {
    let title = &msg!("reading the state of the upgrade");
    let states = databases(fleet)
        .map(async |host| Ok((host.name.clone(), Box::pin(send(host, title, &UpgradeStep::Status)).await?)));
    join_all(states).await.into_iter().collect()
}

/// Reads the states, and decides the phase. The jobs are read first: if one ends in between, the state includes its work.
pub(super) async fn read_phase(fleet: &Fleet) -> Result<(UpgradeStates, UpgradePhase), ApplyError> {
    let mut is_upgrading = false;
    for status in join_all(databases(fleet).map(|host| job::status(host, UPGRADE_JOB))).await {
        is_upgrading |= status?.is_some_and(|job| job.state == JobState::Running);
    }
    let states = read_all(fleet).await?;
    let phase = UpgradePhase::of(&states, is_upgrading);
    Ok((states, phase))
}

/// Terminates a job on all database nodes, and deletes its files.
pub(super) async fn forget_job(fleet: &Fleet, name: &str) -> Result<(), ApplyError> {
    join_all(databases(fleet).map(|host| job::forget(host, name))).await.into_iter().collect()
}

/// Returns the refusal of a command that does not suit the phase. `command` does.
pub(super) fn continue_with(command: &str) -> ApplyError {
    let text = msg!("another command of the major upgrade has not finished");
    refuse(Finding::down("change.workflow", "cluster", text).remedy(msg!("Run `quorate {command}` first.")))
}
