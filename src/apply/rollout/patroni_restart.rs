//! Restarts Patroni while PostgreSQL keeps running and automatic failover stays enabled.

use super::rollback;
use super::update::Update;
use crate::apply::error::ApplyError;
use crate::apply::routing;
use crate::apply::run::Run;
use crate::apply::step::step;
use crate::apply::wait::health;
use crate::component::patroni;
use crate::host::{self, Host, UnitChange};

/// Restarts Patroni on the nodes of the update, one at a time. The first failure stops the rest.
pub(super) async fn restart_patroni(run: &Run<'_>, update: &Update<'_>) -> Result<(), ApplyError> {
    let mut changes = update.unit_changes(run)?;
    // A replica may need this change to stream again, such as a password that changed while it was unreachable.
    let is_healthy = |host: &Host| run.observation.cluster_state.is_well(&host.name);
    let ignored = if changes.iter().all(|(host, _)| is_healthy(host)) {
        health::pending_findings(run.observation)
    } else {
        patroni::OF_REPLICAS
    };
    health::wait_ignoring(run, patroni::all_well(60), ignored, update.component.as_str()).await?;
    let leader = health::current_leader(run).await?;
    // Unhealthy replicas come first, and the leader last.
    changes.sort_by_key(|(host, _)| (host.name == leader, is_healthy(host)));
    for (host, change) in &changes {
        let restart = Box::pin(restart_node(run, update, host, change, ignored));
        let (restarted, held) = tokio::join!(restart, routing::keep_routing(run, &host.name, &leader));
        restarted.and(held)?;
    }
    health::all_members_healthy(run, 60).await
}

async fn restart_node(
    run: &Run<'_>,
    update: &Update<'_>,
    host: &Host,
    change: &UnitChange,
    ignored: &[&str],
) -> Result<(), ApplyError> {
    let restart = async {
        step(run.events, host, change.command()).await?;
        health::wait_ignoring(run, update.health_check(), ignored, update.component.as_str()).await
    };
    match restart.await {
        Ok(()) => step(run.events, host, host::confirm(&change.unit)).await.map(drop),
        Err(lost @ ApplyError::Lost(_)) => {
            // The lost host may be the leader. A failover may then need this Patroni before its rollback timer fires.
            let _ = step(run.events, host, host::undo_now(&change.unit)).await;
            Err(lost)
        }
        Err(error) => Err(rollback::roll_back(run, &[host], &change.unit, update, error).await),
    }
}
