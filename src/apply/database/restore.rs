//! Replaces the data of all nodes with the copy that was restored next to the leader's data directory.

use std::time::Duration;

use futures_util::future::join_all;

use super::sql;
use crate::apply::call;
use crate::apply::error::ApplyError;
use crate::apply::members::client;
use crate::apply::run::Run;
use crate::apply::step::step;
use crate::apply::wait::health;
use crate::cluster::{ComponentName, NodeName};
use crate::component::pgbackrest::RESTORE;
use crate::component::{Gate, patroni, postgresql};
use crate::health::Scope;
use crate::host::{Call, Command};
use crate::message::{Phrase, ToMessage, msg, phrase};
use crate::protocol::{Request, UnitAction};

/// Patroni's keys that describe the previous data. With them, no node would be eligible as the leader. Patroni reads the new system
/// identifier from the only node that has data. The dynamic configuration is kept.
const STALE_KEYS: [&str; 6] = ["status", "sync", "failover", "leader", "history", "initialize"];

/// The time limit of a step. Stopping PostgreSQL includes a checkpoint.
const STOP_LIMIT: Duration = Duration::from_secs(600);

/// Starts Patroni once the cluster lock is released and the restore script is idle, in case quorate is killed. It has no effect if
/// Patroni is already running. Arguments: Patroni's unit, the restore script.
const START_AFTERWARDS: &str = r#"
systemd-run --quiet --collect /bin/sh -c 'flock /run/quorate/lock true; until "$2" idle; do sleep 1; done; systemctl start "$1"' sh "$@""#;

/// Runs a program as `postgres`.
const AS_POSTGRES: &str = r#"setpriv --reuid=postgres --regid=postgres --init-groups "$@""#;

const CHECKING: Phrase = phrase!("checking that the data directory can be replaced");

const STARTING: Phrase = phrase!("starting Patroni");

/// Returns the command for one step of the restore script.
fn script(title: Phrase, words: &[&str]) -> Command {
    Command::new("restore", title.to_message(), AS_POSTGRES)
        .args([RESTORE])
        .args(words.iter().copied())
        .timeout(STOP_LIMIT)
}

/// Replaces the data of all nodes. Until the leader's directories are swapped, starting Patroni brings the previous data back.
pub(crate) async fn replace_data(run: &Run<'_>, leader: &NodeName, moment: &str) -> Result<(), ApplyError> {
    let all: Vec<&NodeName> = run.fleet.hosts().map(|host| &host.name).collect();
    let replicas: Vec<&NodeName> = all.iter().copied().filter(|name| *name != leader).collect();
    // Another restore may have run since the copy was made. No service is stopped yet.
    run_script(run, &all, CHECKING, &["possible"]).await?;
    run_script(run, &[leader], phrase!("checking the restored copy and WAL archiving"), &["there", moment]).await?;
    sql::checkpoint(run, leader).await?;
    let replaced = async {
        let unit = ComponentName::Patroni.unit();
        on_each(run, &all, || {
            Command::new(
                "afterwards",
                msg!("scheduling a start of Patroni in case this run is interrupted"),
                START_AFTERWARDS,
            )
            .args([unit.as_str(), RESTORE])
        })
        .await?;
        // Stop all members at once, so that no replica is promoted.
        patroni_unit(run, &all, phrase!("stopping Patroni"), UnitAction::Stop).await?;
        run_script(run, &all, phrase!("archiving the remaining WAL after the shutdown"), &["ready"]).await?;
        // The copy has the passwords of the recovery target, but Patroni and the replicas log in with the current ones.
        let roles = &run.observation.desired.roles;
        let roles = postgresql::roles_sql(roles, &roles.keys().cloned().collect()).expose().to_owned();
        let promote = script(phrase!("promoting the restored copy"), &["promote", moment]).stdin(roles);
        step(run.events, run.host(leader)?, promote).await?;
        // After this step only the leader has data, so an interrupted run cannot leave a mix of previous and restored data.
        run_script(run, &replicas, phrase!("moving the replica's data directory aside"), &["empty"]).await?;
        client::delete_keys(run, leader, &STALE_KEYS).await?;
        run_script(run, &[leader], phrase!("replacing the data directory with the restored copy"), &["swap"]).await
    };
    if let Err(error) = replaced.await {
        patroni_unit(run, &all, STARTING, UnitAction::Start).await?;
        return Err(error);
    }
    patroni_unit(run, &[leader], STARTING, UnitAction::Start).await?;
    let leads = Gate::new(phrase!("the restored node to become the leader"), Scope::Leader, &["patroni.leader"], 300);
    health::wait_for(run, leads, ComponentName::Patroni.as_str()).await?;
    // Each replica copies the whole database, and may lack the free space for two copies.
    run_script(run, &replicas, phrase!("deleting the replica's previous data"), &["forget"]).await?;
    patroni_unit(run, &replicas, STARTING, UnitAction::Start).await?;
    health::wait_for(run, patroni::all_well(24 * 3600), ComponentName::Patroni.as_str()).await
}

/// Starts the first backup of the restored data, and waits until it has begun, so that `verify` does not report it as missing.
pub(crate) async fn start_backup(run: &Run<'_>, leader: &NodeName) -> Result<(), ApplyError> {
    let request = Request::Systemd { unit: "quorate-backup.service".to_owned(), action: UnitAction::StartInBackground };
    call::perform(run.events, run.host(leader)?, Call::new(msg!("starting a backup in the background"), request))
        .await?;
    let begun = Gate::new(phrase!("the first backup to start"), Scope::Everything, &["backup.last"], 30);
    health::wait_for(run, begun, "").await
}

/// Runs one step of the restore script on several nodes at once.
async fn run_script(run: &Run<'_>, nodes: &[&NodeName], title: Phrase, words: &[&str]) -> Result<(), ApplyError> {
    on_each(run, nodes, || script(title, words)).await
}

/// Starts or stops Patroni, and PostgreSQL with it, on several nodes at once.
async fn patroni_unit(run: &Run<'_>, nodes: &[&NodeName], title: Phrase, action: UnitAction) -> Result<(), ApplyError> {
    let request = Request::Systemd { unit: ComponentName::Patroni.unit(), action };
    let call = &Call::new(title.to_message(), request).timeout(STOP_LIMIT);
    let done = nodes.iter().map(|name| async move { call::perform(run.events, run.host(name)?, call.clone()).await });
    join_all(done).await.into_iter().collect()
}

async fn on_each(run: &Run<'_>, nodes: &[&NodeName], command: impl Fn() -> Command) -> Result<(), ApplyError> {
    let done = nodes.iter().map(|name| {
        let command = command();
        async move { step(run.events, run.host(name)?, command).await.map(drop) }
    });
    join_all(done).await.into_iter().collect()
}
