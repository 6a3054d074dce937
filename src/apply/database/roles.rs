//! Creates and updates roles and databases on the leader.

use std::collections::BTreeSet;

use futures_util::future::join_all;

use super::sql;
use crate::apply::error::ApplyError;
use crate::apply::run::Run;
use crate::apply::wait::health;
use crate::apply::{call, record};
use crate::cluster::{NodeRole, REPLICATION_ROLE, REWIND_ROLE};
use crate::component::postgresql;
use crate::host::Host;
use crate::message::msg;
use crate::plan::PendingPatch;
use crate::protocol::{Password, PostgresqlOperation, Response};

/// Creates or updates the plan's roles and databases on the leader. The statements are idempotent.
pub(crate) async fn apply_roles(run: &Run<'_>) -> Result<(), ApplyError> {
    record::write_intent(run, &PendingPatch { roles: run.observation.plan.roles.clone(), ..PendingPatch::default() })
        .await?;
    for _ in 0..3 {
        // The script runs on every database node, and does nothing on a replica.
        let attempts =
            run.hosts_with(NodeRole::Database).map(|host| apply_on_host(run, host, &run.observation.plan.roles));
        let applied: Vec<bool> = join_all(attempts).await.into_iter().collect::<Result<_, _>>()?;
        if applied.contains(&true) {
            return Ok(());
        }
        // The leader was changing.
        health::leader_elected(run).await?;
    }
    Err(ApplyError::Moved(msg!("could not create the roles and databases because the leader kept changing")))
}

/// Updates the roles early if the replicas that were just started may have a password that the leader does not know yet. They could
/// not stream, and the run would never reach the roles.
pub(crate) async fn admit_started_replicas(run: &Run<'_>) -> Result<(), ApplyError> {
    let plan = &run.observation.plan;
    let changes = |role: &&str| plan.roles.contains(&postgresql::Object::Role(role).key());
    if plan.bootstrap.is_some() || ![REPLICATION_ROLE, REWIND_ROLE].iter().any(changes) {
        return Ok(());
    }
    health::leader_elected(run).await?;
    apply_roles(run).await
}

/// Runs the statements for the named roles and databases on one host. Returns whether the host was the leader.
async fn apply_on_host(run: &Run<'_>, host: &Host, named: &BTreeSet<String>) -> Result<bool, ApplyError> {
    let script = Password(postgresql::roles_sql(&run.observation.desired.roles, named).expose().to_owned());
    let operation = PostgresqlOperation::Execute { script, primary_only: true };
    let call = sql::request(run, &host.name, msg!("creating or updating roles and databases"), operation)?;
    // Before PostgreSQL 15, each CREATE DATABASE waits for two checkpoints.
    let response = call::request(run.events, host, &call.timeout(sql::CHECKPOINT_LIMIT)).await?;
    Ok(matches!(response, Response::Rows(_)))
}
