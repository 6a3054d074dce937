//! Restores over the leader's data, for a disk that has no room for a copy. The replicas keep their data until the restored data
//! replaces it, so the restore can be canceled until then.

use std::time::Duration;

use futures_util::future::join_all;
use tokio::time::Instant;

use super::choice::{Order, Start};
use super::copy::{self, ARCHIVING, RestoredCopy};
use super::job;
use super::steps::{self, CHECKING_DATA, Node};
use crate::apply::{self, ApplyError};
use crate::backup::error::{BackupError, Task};
use crate::cluster::{ComponentName, NodeRole};
use crate::host::{Call, Fleet, Host};
use crate::message::{Phrase, ToMessage, msg, phrase};
use crate::observe::{Events, Operator};
use crate::protocol::{Request, RestoreStep, UnitAction};

/// The time limit for starting or stopping Patroni.
const UNIT_LIMIT: Duration = Duration::from_secs(600);

/// The time limit for the election after a canceled restore.
const LEADER_LIMIT: Duration = Duration::from_secs(300);

const STOPPING: Phrase = phrase!("stopping Patroni");

/// Chooses the backup and checks the WAL up to the target. It changes no data.
pub async fn plan_in_place(fleet: &Fleet, events: &Events, order: &Order, start: &Start) -> Result<(), BackupError> {
    let host = steps::host(fleet, &start.node)?;
    let planned =
        copy::prepare(events, host, Some(host), phrase!("checking the backup and the WAL archive"), order).await;
    planned.map_err(BackupError::before_any_change)?;
    Ok(job::forget(host).await?)
}

/// Stops the cluster and restores over the leader's data, or continues to do so, under the cluster lock.
pub async fn restore_in_place(
    operator: &Operator,
    fleet: &mut Fleet,
    events: &Events,
    order: &Order,
    start: &Start,
) -> Result<RestoredCopy, BackupError> {
    let work = async |fleet: &Fleet| {
        let host = steps::host(fleet, &start.node)?;
        let node = steps::read(host, Task::RestoreInPlace).await?;
        if node.state.has_data {
            if !node.state.copy.as_ref().is_some_and(|copy| order.matches(copy)) {
                return Err(ApplyError::changed_since_planning().into());
            }
            if !node.state.is_held {
                ensure_ready(fleet, host, node.is_leader(), order).await?;
            }
            if let Err(error) = stop_cluster(fleet, events).await {
                start_cluster(fleet, events).await?;
                return Err(error.before_any_change());
            }
            let title = phrase!("preparing the data directory for the restore");
            let taken = steps::perform(host, Task::RestoreInPlace, title, &RestoreStep::TakeData);
            events.step(host.name.as_str(), title.to_message(), taken).await?;
        }
        copy::prepare(events, host, None, phrase!("restoring over the leader's data"), order).await
    };
    apply::locked_and_recorded(operator, fleet, "cluster/postgresql/restore-in-place", BackupError::exit_code, work)
        .await?;
    copy::describe(steps::host(fleet, &start.node)?, order).await
}

/// Repeats the checks, because the confirmation may have taken long.
async fn ensure_ready(fleet: &Fleet, host: &Host, is_leader: bool, order: &Order) -> Result<(), BackupError> {
    if !is_leader {
        return Err(ApplyError::changed_since_planning().into());
    }
    steps::on_all(fleet, Task::Restore, CHECKING_DATA, &RestoreStep::CheckReplaceable).await?;
    steps::on_all(fleet, Task::Restore, CHECKING_DATA, &RestoreStep::CheckNoBackup).await?;
    steps::perform(host, Task::Restore, ARCHIVING, &RestoreStep::Mark { target: order.target.as_str().to_owned() })
        .await
}

/// Stops all members at once, so that no replica is promoted, and archives the last WAL.
async fn stop_cluster(fleet: &Fleet, events: &Events) -> Result<(), BackupError> {
    steps::on_all(fleet, Task::Restore, STOPPING, &RestoreStep::Hold).await?;
    patroni(fleet, events, STOPPING, UnitAction::Stop).await?;
    let title = phrase!("archiving the remaining WAL after the shutdown");
    events
        .step("", title.to_message(), steps::on_all(fleet, Task::Restore, title, &RestoreStep::ArchiveRemaining))
        .await
}

/// Ends the hold, and starts Patroni on all nodes.
pub(super) async fn start_cluster(fleet: &Fleet, events: &Events) -> Result<(), BackupError> {
    let title = phrase!("starting Patroni");
    // A node is started as soon as it is released, because the next run repeats this only while some node is held.
    let started = fleet.with_role(NodeRole::Database).map(async |host| {
        steps::perform(host, Task::CleanUp, title, &RestoreStep::Release).await?;
        Ok(unit(host, events, title, UnitAction::Start).await?)
    });
    join_all(started).await.into_iter().collect()
}

/// Waits until Patroni has promoted one of the nodes that `start_cluster` has started.
pub(super) async fn wait_for_leader(fleet: &Fleet, events: &Events) -> Result<(), BackupError> {
    let deadline = Instant::now() + LEADER_LIMIT;
    let elected = async {
        while !steps::read_all(fleet, Task::CleanUp).await?.values().any(Node::is_leader) {
            if Instant::now() > deadline {
                return Err(BackupError::NoLeader(Task::CleanUp));
            }
            tokio::time::sleep(Duration::from_secs(2)).await;
        }
        Ok(())
    };
    events.step("", msg!("waiting for a node to become the leader"), elected).await
}

async fn patroni(fleet: &Fleet, events: &Events, title: Phrase, action: UnitAction) -> Result<(), ApplyError> {
    join_all(fleet.with_role(NodeRole::Database).map(|host| unit(host, events, title, action)))
        .await
        .into_iter()
        .collect()
}

async fn unit(host: &Host, events: &Events, title: Phrase, action: UnitAction) -> Result<(), ApplyError> {
    let request = Request::Systemd { unit: ComponentName::Patroni.unit(), action };
    apply::call::perform(events, host, Call::new(title.to_message(), request).timeout(UNIT_LIMIT)).await
}
