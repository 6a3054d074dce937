//! Replaces the data of all nodes with the copy that was restored next to the leader's data directory.

use std::time::Duration;

use futures_util::future::join_all;
use serde::de::DeserializeOwned;

use super::sql;
use crate::apply::call;
use crate::apply::error::ApplyError;
use crate::apply::members::client;
use crate::apply::run::Run;
use crate::apply::step::step;
use crate::apply::wait::health;
use crate::cluster::{ComponentName, NodeName, NodeRole};
use crate::component::pgbackrest::CONFIGURATION;
use crate::component::{Gate, patroni, postgresql};
use crate::health::Scope;
use crate::host::{Call, Command, restore_command};
use crate::message::{Phrase, ToMessage, msg, phrase};
use crate::protocol::{Request, RestoreStep, UnitAction, Verified};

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

const CHECKING: Phrase = phrase!("checking that the data directory can be replaced");

const STARTING: Phrase = phrase!("starting Patroni");

/// Replaces the data of all nodes. Until the leader's directories are swapped, starting Patroni brings the previous data back, unless
/// the copy was restored in place.
pub(crate) async fn replace_data(run: &Run<'_>, leader: &NodeName, moment: &str) -> Result<(), ApplyError> {
    let all: Vec<&NodeName> = run.hosts_with(NodeRole::Database).map(|host| &host.name).collect();
    let replicas: Vec<&NodeName> = all.iter().copied().filter(|name| *name != leader).collect();
    let time = moment.to_owned();
    // Another restore may have run since the copy was made. No service is stopped yet.
    perform(run, &all, CHECKING, &RestoreStep::CheckReplaceable).await?;
    let verify = RestoreStep::Verify { time: time.clone() };
    let verified: Verified = query(run, leader, phrase!("checking the new data and WAL archiving"), &verify).await?;
    if !verified.is_in_place {
        sql::checkpoint(run, leader).await?;
    }
    let replaced = async {
        let unit = ComponentName::Patroni.unit();
        on_each(run, &all, |_| {
            let title = msg!("scheduling a start of Patroni in case this run is interrupted");
            Command::new("afterwards", title, START_AFTERWARDS).args([unit.as_str(), CONFIGURATION])
        })
        .await?;
        // Stop all members at once, so that no replica is promoted.
        patroni_unit(run, &all, phrase!("stopping Patroni"), UnitAction::Stop).await?;
        if !verified.is_other_cluster {
            let title = phrase!("archiving the remaining WAL after the shutdown");
            perform(run, &all, title, &RestoreStep::ArchiveRemaining).await?;
        }
        // The copy has the passwords of the recovery target, but Patroni and the replicas log in with the current ones.
        let roles = &run.observation.desired.roles;
        let pending = postgresql::pending_tablespaces(run.context.cluster, &run.observation.cluster_state);
        let named = roles.keys().filter(|key| !pending.contains(*key)).cloned().collect();
        let roles_sql = postgresql::roles_sql(roles, &named).expose().to_owned().into();
        perform(run, &[leader], phrase!("ending recovery of the new data"), &RestoreStep::Promote { time, roles_sql })
            .await?;
        // After this step only the leader has data, so an interrupted run cannot leave a mix of previous and restored data.
        perform(run, &replicas, phrase!("moving the replica's data directory aside"), &RestoreStep::Empty).await?;
        client::delete_keys(run, &client::voter(run, Some(leader))?.name, &STALE_KEYS).await?;
        perform(run, &[leader], phrase!("switching to the new data directory"), &RestoreStep::Swap).await
    };
    if let Err(error) = replaced.await {
        patroni_unit(run, &all, STARTING, UnitAction::Start).await?;
        return Err(error);
    }
    if verified.is_in_place {
        perform(run, &all, phrase!("allowing Patroni to start"), &RestoreStep::Release).await?;
    }
    patroni_unit(run, &[leader], STARTING, UnitAction::Start).await?;
    let leads =
        Gate::new(phrase!("the node with the new data to become the leader"), Scope::Leader, &["patroni.leader"], 300);
    health::wait_for(run, leads, ComponentName::Patroni.as_str()).await?;
    // Each replica copies the whole database, and may lack the free space for two copies.
    perform(run, &replicas, phrase!("deleting the replica's previous data"), &RestoreStep::Forget).await?;
    patroni_unit(run, &replicas, STARTING, UnitAction::Start).await?;
    health::wait_for(run, patroni::all_well(24 * 3600), ComponentName::Patroni.as_str()).await?;
    super::extensions::create_after_restore(run).await;
    Ok(())
}

/// Starts the first backup of the restored data, and waits until it has begun, so that `verify` does not report it as missing.
pub(crate) async fn start_backup(run: &Run<'_>, leader: &NodeName) -> Result<(), ApplyError> {
    let request = Request::Systemd { unit: "quorate-backup.service".to_owned(), action: UnitAction::StartInBackground };
    call::perform(run.events, run.host(leader)?, Call::new(msg!("starting a backup in the background"), request))
        .await?;
    let begun = Gate::new(phrase!("a backup of the new data to start"), Scope::Everything, &["backup.last"], 30);
    health::wait_for(run, begun, "").await
}

/// Performs a step on several nodes at once.
async fn perform(run: &Run<'_>, nodes: &[&NodeName], title: Phrase, request: &RestoreStep) -> Result<(), ApplyError> {
    on_each(run, nodes, |node| restore_command(node, title.to_message(), request)).await
}

/// Performs a step on one node, and parses its result.
async fn query<T: DeserializeOwned>(
    run: &Run<'_>,
    node: &NodeName,
    title: Phrase,
    request: &RestoreStep,
) -> Result<T, ApplyError> {
    let output = step(run.events, run.host(node)?, restore_command(node, title.to_message(), request)).await?;
    serde_json::from_slice(&output.stdout).map_err(|error| call::unreadable(&title.to_message(), &error.to_string()))
}

/// Starts or stops Patroni, and PostgreSQL with it, on several nodes at once.
async fn patroni_unit(run: &Run<'_>, nodes: &[&NodeName], title: Phrase, action: UnitAction) -> Result<(), ApplyError> {
    let request = Request::Systemd { unit: ComponentName::Patroni.unit(), action };
    let call = &Call::new(title.to_message(), request).timeout(UNIT_LIMIT);
    let done = nodes.iter().map(|name| async move { call::perform(run.events, run.host(name)?, call.clone()).await });
    join_all(done).await.into_iter().collect()
}

async fn on_each(run: &Run<'_>, nodes: &[&NodeName], command: impl Fn(&NodeName) -> Command) -> Result<(), ApplyError> {
    let done = nodes.iter().map(|name| {
        let command = command(name);
        async move { step(run.events, run.host(name)?, command).await.map(drop) }
    });
    join_all(done).await.into_iter().collect()
}
