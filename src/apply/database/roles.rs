//! Creates and updates roles and databases on the leader.

use std::collections::BTreeSet;

use futures_util::future::join_all;

use super::sql::CHECKPOINT_LIMIT;
use crate::apply::error::ApplyError;
use crate::apply::record;
use crate::apply::run::Run;
use crate::apply::step::step;
use crate::apply::wait::health;
use crate::component::postgresql;
use crate::host::{Command, Host};
use crate::message::msg;
use crate::plan::Begun;

/// Creates or updates the plan's roles and databases on the leader. The statements are idempotent.
pub(crate) async fn apply_roles(run: &Run<'_>) -> Result<(), ApplyError> {
    record::write_intent(
        run.fleet,
        run.events,
        &Begun { roles: run.observation.plan.roles.clone(), ..Begun::default() },
    )
    .await?;
    for _ in 0..3 {
        // The script runs on every host, and does nothing on a replica.
        let attempts = run.fleet.hosts().map(|host| apply_on_host(run, host, &run.observation.plan.roles));
        let applied: Vec<bool> = join_all(attempts).await.into_iter().collect::<Result<_, _>>()?;
        if applied.contains(&true) {
            return Ok(());
        }
        // The leader was changing.
        health::leader_elected(run).await?;
    }
    Err(ApplyError::Moved(msg!("could not create the roles and databases because the leader kept changing")))
}

/// Runs the statements for the named roles and databases on one host. Returns whether the host was the leader.
async fn apply_on_host(run: &Run<'_>, host: &Host, named: &BTreeSet<String>) -> Result<bool, ApplyError> {
    let Some(seen) = run.observation.hosts.get(&host.name) else { return Ok(false) };
    let sql = postgresql::roles_sql(&run.observation.desired.roles, named);
    let port = run.context.cluster.postgresql.port.to_string();
    let command = Command::new(
        "make-roles",
        msg!("creating or updating roles and databases"),
        include_str!("../database/roles.sh"),
    )
    .args([seen.programs.clone(), port])
    .stdin(sql.expose().to_owned())
    // Before PostgreSQL 15, each CREATE DATABASE waits for two checkpoints.
    .timeout(CHECKPOINT_LIMIT);
    step(run.events, host, command).await.map(|output| output.text().trim() == "made")
}
