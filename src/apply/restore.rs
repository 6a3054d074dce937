//! Puts a state that was restored beside the leader's data in its place, on all nodes.

use std::time::Duration;

use futures_util::future::join_all;

use super::database::sql;
use super::error::ApplyError;
use super::members::client;
use super::run::Run;
use super::step::step;
use super::wait::health;
use crate::cluster::{ComponentName, NodeName};
use crate::component::pgbackrest::RESTORE;
use crate::component::{Gate, patroni, postgresql};
use crate::health::Scope;
use crate::host::Command;
use crate::message::{Phrase, ToMessage, msg, phrase};
use crate::plan::Action;

/// Patroni's keys that speak of the former data: with them nobody would be found fit to lead. Whose data it is, it reads from the only node that has
/// some then. Its settings stay.
const FORMER: [&str; 6] = ["status", "sync", "failover", "leader", "history", "initialize"];

/// A stop writes a checkpoint before.
const STOP_LIMIT: Duration = Duration::from_secs(600);

/// Starts Patroni when this run has ended and nobody moves the data any more: if this program dies, nobody else would. Where Patroni runs by
/// then, nothing happens. Arguments: its unit, the program that moves the data.
const START_AFTERWARDS: &str = r#"
systemd-run --quiet --collect /bin/sh -c 'flock /run/quorate/lock true; until "$2" idle; do sleep 1; done; systemctl start "$1"' sh "$@""#;

/// Runs a program as `postgres`, whose the data is.
const AS_POSTGRES: &str = r#"setpriv --reuid=postgres --regid=postgres --init-groups "$@""#;

const CHECKING: Phrase = phrase!("checking that the data directory can be replaced");

const STARTING: Phrase = phrase!("starting Patroni");

/// A part of the program that restores.
fn restore(title: Phrase, words: &[&str]) -> Command {
    Command::new("restore", title.to_message(), AS_POSTGRES)
        .args([RESTORE])
        .args(words.iter().copied())
        .timeout(STOP_LIMIT)
}

/// Changes the data of all nodes. Until the leader's is exchanged, the former state comes back by starting Patroni again.
pub(super) async fn replace_data(run: &Run<'_>, action: &Action) -> Result<(), ApplyError> {
    let (Some(leader), Some(moment)) = (&action.node, &action.moment) else { return Ok(()) };
    let all: Vec<&NodeName> = run.fleet.hosts().map(|host| &host.name).collect();
    let others: Vec<&NodeName> = all.iter().copied().filter(|name| *name != leader).collect();
    // Somebody else may have restored something meanwhile; nothing has stopped yet.
    restoring(run, &all, CHECKING, &["possible"]).await?;
    restoring(run, &[leader], phrase!("checking the restored copy and WAL archiving"), &["there", moment]).await?;
    sql::checkpoint(run, leader).await?;
    let exchanged = async {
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
        // All at the same moment: whoever ends takes nothing over.
        patroni_unit(run, &all, phrase!("stopping Patroni"), "stop").await?;
        restoring(run, &all, phrase!("archiving the remaining WAL after the shutdown"), &["ready"]).await?;
        // It has the passwords of that moment, and Patroni, which comes with today's, would lead nobody.
        let roles = &run.observation.desired.roles;
        let roles = postgresql::roles_sql(roles, &roles.keys().cloned().collect()).expose().to_owned();
        let promote = restore(phrase!("promoting the restored copy"), &["promote", moment]).stdin(roles);
        step(run.events, run.host(leader)?, promote).await?;
        // From here on only the leader has data, the former or the restored, whatever breaks off.
        restoring(run, &others, phrase!("moving the replica's data directory aside"), &["empty"]).await?;
        client::delete_keys(run, leader, &FORMER).await?;
        restoring(run, &[leader], phrase!("replacing the data directory with the restored copy"), &["swap"]).await
    };
    if let Err(error) = exchanged.await {
        patroni_unit(run, &all, STARTING, "start").await?;
        return Err(error);
    }
    patroni_unit(run, &[leader], STARTING, "start").await?;
    let leads = Gate::new(phrase!("the restored node to become the leader"), Scope::Leader, &["patroni.leader"], 300);
    health::wait_for(run, leads, ComponentName::Patroni.as_str()).await?;
    // Each copies the whole database, and may lack the room for two.
    restoring(run, &others, phrase!("deleting the replica's previous data"), &["forget"]).await?;
    patroni_unit(run, &others, STARTING, "start").await?;
    health::wait_for(run, patroni::all_well(24 * 3600), ComponentName::Patroni.as_str()).await?;
    let backup = Command::new(
        "backup",
        msg!("starting a backup in the background"),
        "systemctl start --no-block quorate-backup.service",
    );
    step(run.events, run.host(leader)?, backup).await.map(drop)
}

/// Runs a part of the program that restores, on several nodes at once.
async fn restoring(run: &Run<'_>, nodes: &[&NodeName], title: Phrase, words: &[&str]) -> Result<(), ApplyError> {
    on_each(run, nodes, || restore(title, words)).await
}

/// Starts or stops Patroni, and PostgreSQL with it, on several nodes at once.
async fn patroni_unit(run: &Run<'_>, nodes: &[&NodeName], title: Phrase, verb: &str) -> Result<(), ApplyError> {
    let unit = ComponentName::Patroni.unit();
    on_each(run, nodes, || {
        Command::new("patroni", title.to_message(), r#"systemctl "$1" "$2""#).args([verb, &unit]).timeout(STOP_LIMIT)
    })
    .await
}

async fn on_each(run: &Run<'_>, nodes: &[&NodeName], command: impl Fn() -> Command) -> Result<(), ApplyError> {
    let done = nodes.iter().map(|name| {
        let command = command();
        async move { step(run.events, run.host(name)?, command).await.map(drop) }
    });
    join_all(done).await.into_iter().collect()
}
