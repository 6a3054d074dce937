//! Restarts Patroni in maintenance mode, so that PostgreSQL keeps running and no failover starts.

use futures_util::future::join_all;

use super::rollback;
use super::update::Update;
use crate::apply::call;
use crate::apply::database::pause;
use crate::apply::error::ApplyError;
use crate::apply::run::Run;
use crate::apply::step::{on_all, step};
use crate::apply::wait::health;
use crate::cluster::ComponentName;
use crate::component::patroni;
use crate::host::{self, Host};

/// Restarts Patroni on all nodes named while the cluster is paused: PostgreSQL runs on.
pub(super) async fn restart_patroni(run: &Run<'_>, update: &Update<'_>) -> Result<(), ApplyError> {
    let mut changes = update.unit_changes(run)?;
    let hosts: Vec<&Host> = changes.iter().map(|(host, _)| *host).collect();
    // A member may not stream for want of what this brings it: a password that was changed while it was away.
    let well = |host: &Host| run.observation.cluster_state.is_well(&host.name);
    let excused = if hosts.iter().all(|host| well(host)) {
        health::pending_findings(run.observation)
    } else {
        patroni::OF_REPLICAS
    };
    health::wait_ignoring(run, patroni::all_well(60), excused, ComponentName::Patroni.as_str()).await?;
    let leader = health::current_leader(run).await?;
    pause::pause_with_timer(run, &leader).await?;
    let unit = &ComponentName::Patroni.unit();
    let result = async {
        // Replicas first, those that do not stream first of all, each until it answers again; a bad one stops the rest.
        changes.sort_by_key(|(host, _)| (host.name == leader, well(host)));
        for (host, change) in changes {
            let restart = async {
                step(run.events, host, change.command()).await?;
                health::wait_ignoring(run, update.health_check(), excused, update.component.as_str()).await
            };
            if host.name == leader {
                let (restarted, held) = tokio::join!(restart, call::hold_up(run, &leader));
                restarted.and(held)?;
            } else {
                restart.await?;
            }
        }
        Ok::<_, ApplyError>(())
    }
    .await;
    let outcome = match result {
        Ok(()) => {
            let confirm = |host| async move { step(run.events, host, host::confirm(unit)).await.map(drop) };
            match on_all(run.fleet, confirm).await {
                Err(lost @ ApplyError::Lost(_)) => return Err(lost),
                confirmed => confirmed,
            }
        }
        Err(lost @ ApplyError::Lost(_)) => {
            // That host takes its change back by itself, and needs the pause for it: the hosts end that later. The others do it now.
            join_all(hosts.iter().map(|host| step(run.events, host, host::undo_now(unit)))).await;
            return Err(lost);
        }
        Err(error) => Err(rollback::roll_back(run, &hosts, unit, update, error).await),
    };
    match (outcome, pause::resume(run).await) {
        (Err(ApplyError::RolledBack { action, place, cause }), Err(again)) => {
            Err(ApplyError::RollbackFailed { action, place, cause, again: Box::new(again) })
        }
        // Why the change failed says more than what that does to the end of the pause.
        (outcome, resumed) => outcome.and(resumed),
    }
}
