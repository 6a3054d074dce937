//! Replaces the data of all nodes with the copy that was restored next to the leader's data directory.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::time::Duration;

use futures_util::future::join_all;
use serde::de::DeserializeOwned;

use super::steps::CHECKING_DATA;
use super::{Restore, passwords};
use crate::apply::database::{extensions, sql};
use crate::apply::members::client;
use crate::apply::step::step;
use crate::apply::wait::health;
use crate::apply::{ApplyError, call};
use crate::backup::{BackupError, Task, nodes};
use crate::cluster::{ComponentName, NodeRole};
use crate::component::pgbackrest::CONFIGURATION;
use crate::component::{HealthWait, Inputs, patroni, postgresql};
use crate::health::Scope;
use crate::host::{Call, Command, Host};
use crate::message::{Phrase, ToMessage, msg, phrase};
use crate::observe::Events;
use crate::protocol::{Request, RestoreStep, TaskRequest, UnitAction};
use crate::workflow::{Cause, Session, Stage, StageKind};

/// Patroni's keys that describe the previous data. With them, no node would be eligible as the leader. Patroni reads the new system
/// identifier from the only node that has data. The dynamic configuration is kept.
const STALE_KEYS: [&str; 6] = ["status", "sync", "failover", "leader", "history", "initialize"];

/// The time limit for starting or stopping Patroni. Stopping PostgreSQL includes a checkpoint.
const UNIT_LIMIT: Duration = Duration::from_secs(600);

/// Starts Patroni in case quorate is killed. It waits for the cluster lock, for the requests that are still running, which may stop
/// Patroni, and for the steps of the restore. It has no effect if Patroni is already running, or if a restore in place holds it.
/// Arguments: Patroni's unit, pgBackRest's configuration file.
const START_AFTERWARDS: &str = r#"data=$(sed -n 's/^pg1-path=//p' "$2")
systemd-run --quiet --collect /bin/sh -c \
    'flock /run/quorate/lock true; flock /run/quorate true; flock "$2" true; systemctl start "$1"' sh "$1" "${data%/*}""#;

pub(super) const STARTING: Phrase = phrase!("starting Patroni");
pub(super) const STOPPING: Phrase = phrase!("stopping Patroni");

/// Checks the copy again, because another restore may have run since it was made. It also writes the dirty buffers of all servers, which
/// would otherwise prolong the outage. No service is stopped yet.
pub(super) struct VerifyCopy;

impl Stage<Restore> for VerifyCopy {
    const NAME: &'static str = "verify-copy";
    const KIND: StageKind = StageKind::Check;

    async fn run(&self, restore: &mut Restore, session: &Session<'_>) -> Result<(), BackupError> {
        perform(session, databases(session), CHECKING_DATA, &RestoreStep::CheckReplaceable).await?;
        let (leader, verify) = (leader(restore, session)?, RestoreStep::Verify { time: restore.copy()?.time.clone() });
        if !restore.is_in_place() {
            // A replica can write its buffers only when it has replayed a checkpoint.
            sql::checkpoint(&session.run()?, &leader.name).await?;
            perform(session, databases(session), phrase!("writing dirty buffers to disk"), &RestoreStep::Flush).await?;
        }
        restore.verified =
            Some(query(session, leader, phrase!("checking the new data and WAL archiving"), &verify).await?);
        if !restore.is_in_place() {
            sql::checkpoint(&session.run()?, &leader.name).await?;
        }
        Ok(())
    }
}

/// Stops all members at once, so that no replica is promoted.
pub(super) struct StopCluster;

impl Stage<Restore> for StopCluster {
    const NAME: &'static str = "stop-cluster";

    async fn run(&self, restore: &mut Restore, session: &Session<'_>) -> Result<(), BackupError> {
        let (title, unit) =
            (msg!("scheduling a start of Patroni in case this run is interrupted"), ComponentName::Patroni.unit());
        let command = Command::new("afterwards", title, START_AFTERWARDS).args([unit.as_str(), CONFIGURATION]);
        for scheduled in join_all(databases(session).map(|host| step(session.events, host, command.clone()))).await {
            scheduled?;
        }
        let (leader, replicas) = (leader(restore, session)?, replicas(restore, session)?);
        let stop = async |host| control_patroni(session.events, [host], STOPPING, UnitAction::Stop).await;
        let stopping = RefCell::new(replicas.clone());
        let stop_replicas = join_all(replicas.iter().map(async |host| {
            let stopped = stop(host).await;
            stopping.borrow_mut().retain(|other| other.name != host.name);
            stopped
        }));
        let stop_leader = async {
            stop(leader).await?;
            // The outage does not wait for the dirty buffers of a replica. After a failure here, its shutdown merely takes longer.
            let title = phrase!("requesting an immediate shutdown of the replica");
            let _ = perform(session, stopping.take(), title, &RestoreStep::AbortShutdown).await;
            Ok(())
        };
        let (leader, replicas) = tokio::join!(Box::pin(stop_leader), stop_replicas);
        replicas.into_iter().chain([leader]).collect()
    }

    /// Until the leader's directories are swapped, this brings the previous data back. A restore in place keeps Patroni stopped.
    async fn undo(&self, _: &mut Restore, session: &Session<'_>, _: Cause) -> Result<(), BackupError> {
        control_patroni(session.events, databases(session), STARTING, UnitAction::Start).await
    }
}

/// Archives the WAL up to the shutdown, so that a later restore can reach any time before it.
pub(super) struct ArchiveRemainingWal;

impl Stage<Restore> for ArchiveRemainingWal {
    const NAME: &'static str = "archive-wal";

    async fn run(&self, _: &mut Restore, session: &Session<'_>) -> Result<(), BackupError> {
        let title = phrase!("archiving the remaining WAL after the shutdown");
        perform(session, databases(session), title, &RestoreStep::ArchiveRemaining).await
    }

    /// The archive of another cluster accepts no WAL from this one.
    async fn is_complete(&self, restore: &Restore, _: &Session<'_>) -> Result<bool, BackupError> {
        Ok(restore.verified.as_ref().is_some_and(|verified| verified.is_other_cluster))
    }
}

/// Ends the recovery of the copy. The copy has the passwords of the recovery target, so it gets the current ones, and the current grants.
pub(super) struct PromoteCopy;

impl Stage<Restore> for PromoteCopy {
    const NAME: &'static str = "promote-copy";

    async fn run(&self, restore: &mut Restore, session: &Session<'_>) -> Result<(), BackupError> {
        let run = session.run()?;
        let verifiers = restore.verified.iter().flat_map(|verified| &verified.verifiers);
        let secrets = passwords::as_current_verifiers(run.context.secrets, verifiers);
        let inputs = Inputs { cluster: session.cluster, facts: &BTreeMap::new(), secrets: &secrets };
        let roles = &postgresql::roles(inputs).map_err(|error| ApplyError::Bug(error.to_message()))?;
        let pending = postgresql::pending_tablespaces(session.cluster, &run.observation.cluster_state);
        let named = roles.keys().filter(|key| !pending.contains(*key)).cloned().collect();
        let grants = postgresql::grants_sql(session.cluster, &named, None);
        // The restored data may be older than the removal of a role.
        let locks = postgresql::lock_sql(&run.observation.situation(run.context).disabled_roles());
        let roles_sql =
            [postgresql::roles_sql(session.cluster, roles, &named).expose(), &locks, &grants].concat().into();
        let promote = RestoreStep::Promote { time: restore.copy()?.time.clone(), roles_sql };
        query(session, leader(restore, session)?, phrase!("ending recovery of the new data"), &promote).await
    }
}

/// Afterwards only the leader has data, so an interrupted run cannot leave a mix of previous and restored data.
pub(super) struct EmptyReplicas;

impl Stage<Restore> for EmptyReplicas {
    const NAME: &'static str = "empty-replicas";

    async fn run(&self, restore: &mut Restore, session: &Session<'_>) -> Result<(), BackupError> {
        let title = phrase!("moving the replica's data directory aside");
        perform(session, replicas(restore, session)?, title, &RestoreStep::Empty).await?;
        let run = session.run()?;
        Ok(client::delete_keys(&run, &client::voter(&run, Some(&restore.copy()?.node))?.name, &STALE_KEYS).await?)
    }
}

/// Replaces the leader's data directory with the copy.
pub(super) struct SwapData;

impl Stage<Restore> for SwapData {
    const NAME: &'static str = "swap-data";
    const KIND: StageKind = StageKind::PointOfNoReturn;

    async fn run(&self, restore: &mut Restore, session: &Session<'_>) -> Result<(), BackupError> {
        query(session, leader(restore, session)?, phrase!("switching to the new data directory"), &RestoreStep::Swap)
            .await
    }
}

/// Starts the leader on the restored data.
pub(super) struct StartLeader;

impl Stage<Restore> for StartLeader {
    const NAME: &'static str = "start-leader";

    async fn run(&self, restore: &mut Restore, session: &Session<'_>) -> Result<(), BackupError> {
        if restore.is_in_place() {
            perform(session, databases(session), phrase!("allowing Patroni to start"), &RestoreStep::Release).await?;
        }
        control_patroni(session.events, [leader(restore, session)?], STARTING, UnitAction::Start).await?;
        let until = phrase!("the node with the new data to become the leader");
        let is_leader = HealthWait::new(until, Scope::Leader, &["patroni.leader"], 300);
        Ok(health::wait_for(&session.run()?, is_leader, ComponentName::Patroni.as_str()).await?)
    }
}

/// Starts the replicas. Each rewinds its previous data, or deletes it and copies the whole database (`/etc/patroni/copy`).
pub(super) struct StartReplicas;

impl Stage<Restore> for StartReplicas {
    const NAME: &'static str = "start-replicas";
    const KIND: StageKind = StageKind::Closing;

    async fn run(&self, restore: &mut Restore, session: &Session<'_>) -> Result<(), BackupError> {
        let (run, title) = (session.run()?, phrase!("checking whether the replica can reuse its data"));
        perform(session, replicas(restore, session)?, title, &RestoreStep::ForgetUnlessRewound).await?;
        control_patroni(session.events, replicas(restore, session)?, STARTING, UnitAction::Start).await?;
        health::wait_for(&run, patroni::all_well(24 * 3600), ComponentName::Patroni.as_str()).await?;
        extensions::create_after_restore(&run).await;
        Ok(())
    }
}

/// Starts the first backup of the restored data. A backup makes the replicas lag, so it follows the verification.
pub(super) struct StartBackup;

impl Stage<Restore> for StartBackup {
    const NAME: &'static str = "start-backup";
    const KIND: StageKind = StageKind::Closing;

    async fn is_complete(&self, _: &Restore, session: &Session<'_>) -> Result<bool, BackupError> {
        Ok(session.cluster.backup.is_none())
    }

    async fn run(&self, restore: &mut Restore, session: &Session<'_>) -> Result<(), BackupError> {
        let request =
            Request::Systemd { unit: "quorate-backup.service".to_owned(), action: UnitAction::StartInBackground };
        let start = Call::new(msg!("starting a backup in the background"), request);
        // The restore has succeeded. If the backup does not start now, its timer starts it within two minutes.
        if call::perform(session.events, leader(restore, session)?, start).await.is_ok() {
            // `verify` would report a backup that has not begun as missing.
            let begun =
                HealthWait::new(phrase!("a backup of the new data to start"), Scope::Everything, &["backup.last"], 30);
            let _ = health::wait_for(&session.run()?, begun, "").await;
        }
        Ok(())
    }
}

fn databases<'a>(session: &Session<'a>) -> impl Iterator<Item = &'a Host> + use<'a> {
    session.fleet.with_role(NodeRole::Database)
}

fn leader<'a>(restore: &Restore, session: &Session<'a>) -> Result<&'a Host, ApplyError> {
    session.run()?.host(&restore.copy()?.node)
}

fn replicas<'a>(restore: &Restore, session: &Session<'a>) -> Result<Vec<&'a Host>, ApplyError> {
    let leader = &restore.copy()?.node;
    Ok(databases(session).filter(|host| host.name != *leader).collect())
}

/// Performs a step on one node, shows it, and returns its result.
async fn query<T: DeserializeOwned>(
    session: &Session<'_>,
    host: &Host,
    title: Phrase,
    step: &RestoreStep,
) -> Result<T, BackupError> {
    let request = TaskRequest::Restore(step.clone());
    // The exit code of a lost host must say that the cluster may have been changed.
    let work = async { Ok(nodes::perform(host, Task::Restore, title, &request).await.map_err(ApplyError::Lost)??) };
    session.events.step(host.name.as_str(), title.to_message(), work).await
}

/// Performs a step on several nodes at once.
async fn perform<'a>(
    session: &Session<'_>,
    hosts: impl IntoIterator<Item = &'a Host>,
    title: Phrase,
    step: &RestoreStep,
) -> Result<(), BackupError> {
    join_all(hosts.into_iter().map(|host| query::<()>(session, host, title, step))).await.into_iter().collect()
}

/// Starts or stops Patroni, and PostgreSQL with it, on several nodes at once.
pub(super) async fn control_patroni<'a>(
    events: &Events,
    hosts: impl IntoIterator<Item = &'a Host>,
    title: Phrase,
    action: UnitAction,
) -> Result<(), BackupError> {
    let request = Request::Systemd { unit: ComponentName::Patroni.unit(), action };
    let call = Call::new(title.to_message(), request).timeout(UNIT_LIMIT);
    let results = join_all(hosts.into_iter().map(|host| call::perform(events, host, call.clone()))).await;
    Ok(results.into_iter().collect::<Result<(), _>>()?)
}
