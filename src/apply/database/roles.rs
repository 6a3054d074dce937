//! Creates and updates roles and databases on the leader.

use std::collections::BTreeMap;

use futures_util::future::join_all;

use super::{sql, termination};
use crate::apply::error::ApplyError;
use crate::apply::run::Run;
use crate::apply::wait::health;
use crate::apply::{call, record};
use crate::cluster::{NodeRole, POOLER_ROLE, REPLICATION_ROLE, REWIND_ROLE, Secret, SecretName, UNKNOWN_PASSWORD};
use crate::component::postgresql::{self, Object};
use crate::component::{Content, Inputs, Sensitive, routing};
use crate::host::Host;
use crate::message::{Message, ToMessage, msg};
use crate::observe::Observation;
use crate::plan::{Impact, PendingPatch, Verb, applied};
use crate::protocol::{Password, PostgresqlOperation, Response};

/// An asynchronous commit can lie beyond the WAL position that `termination.rs` waits for.
const FLUSH_COMMITS: &str = "SELECT pg_catalog.set_config('synchronous_commit', 'local', false) \
    WHERE pg_catalog.current_setting('synchronous_commit') = 'off';\n";

/// Creates or updates the plan's roles and databases on the leader. The statements are idempotent.
pub(crate) async fn apply_roles(run: &Run<'_>) -> Result<(), ApplyError> {
    record::write_intent(run, &PendingPatch { roles: run.observation.plan.roles.clone(), ..PendingPatch::default() })
        .await?;
    let script = postgresql::roles_sql(run.context.cluster, &statements(run)?, &run.observation.plan.roles);
    let state = &run.observation.cluster_state;
    let leader = state.leader.as_ref().and_then(|leader| state.databases.get(leader));
    let grants = postgresql::grants_sql(run.context.cluster, &run.observation.plan.roles, leader);
    let script = [&former_databases_exist(run.observation), script.expose(), &grants].concat();
    run_on_leader(run, msg!("creating or updating roles and databases"), &script).await
}

/// Returns SQL that fails if a database of the last generation is missing, unless the approved plan says so. A plan cannot know that
/// while the cluster is stopped.
fn former_databases_exist(observation: &Observation) -> String {
    let plan = &observation.plan;
    let last = applied(&observation.hosts).filter(|_| plan.bootstrap.is_none());
    let former = plan.roles.iter().filter(|key| last.is_some_and(|last| last.roles.contains_key(*key)));
    let is_approved = |object: &Object<'_>| {
        plan.risks().any(|risk| matches!(risk, Sensitive::DroppedDatabase(name) if Object::Database(name) == *object))
    };
    former
        .filter_map(|key| Object::from_key(key))
        .filter(|object| !is_approved(object))
        .map(Object::assert_exists)
        .collect()
}

/// Creates or updates all roles and databases of the inventory, on a cluster that was a standby up to now.
pub(crate) async fn apply_all_roles(run: &Run<'_>) -> Result<(), ApplyError> {
    let statements = statements(run)?;
    let all = statements.keys().cloned().collect();
    let script = postgresql::roles_sql(run.context.cluster, &statements, &all);
    let grants = postgresql::grants_sql(run.context.cluster, &all, None);
    run_on_leader(run, msg!("creating or updating roles and databases"), &[script.expose(), &grants].concat()).await
}

/// Creates or updates some roles on a primary that no Patroni of quorate manages yet.
pub(crate) async fn apply_on(run: &Run<'_>, primary: &Host, roles: &[&str]) -> Result<(), ApplyError> {
    let keys = roles.iter().map(|role| Object::Role(role).key()).collect();
    let script = postgresql::roles_sql(run.context.cluster, &run.observation.desired.roles, &keys);
    let title = msg!("creating or updating roles and databases");
    if run_on_host(run, primary, title, script.expose()).await? {
        Ok(())
    } else {
        Err(ApplyError::changed_since_planning())
    }
}

/// Returns the SQL of each role and database. With PgBouncer, it leaves the correct passwords of the application roles alone: setting
/// one again changes its salt, and PgBouncer could then not open server connections for the clients that are logged in.
fn statements(run: &Run<'_>) -> Result<BTreeMap<String, Content>, ApplyError> {
    let (cluster, observation) = (run.context.cluster, run.observation);
    let state = &observation.cluster_state;
    let Some(leader) = state
        .leader
        .as_ref()
        .and_then(|leader| state.databases.get(leader))
        .filter(|_| routing::shares_connections(cluster))
    else {
        return Ok(observation.desired.roles.clone());
    };
    let mut secrets = run.context.secrets.clone();
    for name in cluster.postgresql.roles.iter().map(|role| role.name.as_str()) {
        let has_password = matches!(leader.roles.get(name).map(Vec::as_slice), Some([_, true, ..]));
        if has_password && !leader.wrong_passwords.contains(name) {
            secrets.insert(SecretName::Role(name.to_owned()), Secret::new(UNKNOWN_PASSWORD.to_owned()));
        }
    }
    postgresql::roles(Inputs { cluster, facts: &BTreeMap::new(), secrets: &secrets })
        .map_err(|error| ApplyError::Bug(error.to_message()))
}

/// Disables the roles that the inventory no longer has, and terminates their sessions.
pub(crate) async fn disable_removed_roles(run: &Run<'_>) -> Result<(), ApplyError> {
    let roles = run.observation.situation(run.context).removed_roles();
    if !run.observation.cluster_state.is_standby {
        disable_pooler_role(run).await?;
        if !roles.is_empty() {
            run_on_leader(run, msg!("disabling the login of the removed roles"), &postgresql::lock_sql(&roles)).await?;
        }
    }
    if roles.is_empty() {
        return Ok(());
    }
    let title = msg!("terminating the sessions of the removed roles");
    if run.observation.cluster_state.is_standby {
        let leader = health::current_leader(run).await?;
        let error = msg!(
            "a removed role can still log in; apply the active site first, and wait until this site has replayed that"
        );
        let check = sql::execute(run, &leader, title.clone(), &postgresql::assert_locked_sql(&roles, error.english()))?;
        call::perform(run.events, run.host(&leader)?, check).await?;
    }
    termination::on_all_servers(run, &title, &postgresql::terminate_sql(&roles), true).await
}

/// Terminates the sessions that have lost `CONNECT` through the plan. PostgreSQL checks that privilege only at login.
pub(crate) async fn terminate_shut_out_sessions(run: &Run<'_>) -> Result<(), ApplyError> {
    let (cluster, changed) = (run.context.cluster, &run.observation.plan.roles);
    if changed.is_empty() || cluster.postgresql.databases.iter().all(|database| database.connect.is_none()) {
        return Ok(());
    }
    let title = msg!("terminating the sessions that `connect` no longer admits");
    let (plan, state) = (&run.observation.plan, &run.observation.cluster_state);
    // An interrupted run may have revoked the privilege already, and a plan without a leader could not compare the privileges.
    let revokes = plan.actions.iter().any(|action| action.verb() == Verb::Sql && action.impact > Impact::None)
        || run.observation.states().flat_map(|node| &node.begun).any(|begun| !begun.roles.is_empty())
        || (plan.bootstrap.is_none()
            && state.leader.as_ref().is_none_or(|leader| !state.databases.contains_key(leader)));
    termination::on_all_servers(run, &title, &postgresql::terminate_shut_out_sql(cluster, changed), revokes).await
}

/// Takes the access to the password verifiers away from PgBouncer's role, if the inventory no longer has PgBouncer.
async fn disable_pooler_role(run: &Run<'_>) -> Result<(), ApplyError> {
    let key = Object::Role(POOLER_ROLE).key();
    let mut generations = run.observation.states().filter_map(|node| node.applied.as_ref());
    if run.observation.desired.roles.contains_key(&key) || !generations.any(|last| last.roles.contains_key(&key)) {
        return Ok(());
    }
    let script = format!(
        "DROP FUNCTION IF EXISTS quorate.pooler_login(name);\nSELECT 'ALTER ROLE {POOLER_ROLE} NOLOGIN PASSWORD NULL' \
         FROM pg_catalog.pg_roles WHERE rolname = '{POOLER_ROLE}'\n\\gexec\n"
    );
    run_on_leader(run, msg!("disabling the role of PgBouncer"), &script).await
}

/// Runs a script on every database node. It does nothing on a replica, and is repeated if the leader was changing.
async fn run_on_leader(run: &Run<'_>, title: Message, script: &str) -> Result<(), ApplyError> {
    let script = &[FLUSH_COMMITS, script].concat();
    for _ in 0..3 {
        let attempts = run.hosts_with(NodeRole::Database).map(|host| run_on_host(run, host, title.clone(), script));
        let applied: Vec<bool> = join_all(attempts).await.into_iter().collect::<Result<_, _>>()?;
        if applied.contains(&true) {
            return Ok(());
        }
        health::leader_elected(run).await?;
    }
    Err(ApplyError::Moved(msg!("could not create the roles and databases because the leader kept changing")))
}

/// Updates the roles early if the replicas that were just started may have a password that the leader does not know yet. They could
/// not stream, and the run would never reach the roles.
pub(crate) async fn admit_started_replicas(run: &Run<'_>) -> Result<(), ApplyError> {
    let plan = &run.observation.plan;
    let changes = |role: &&str| plan.roles.contains(&Object::Role(role).key());
    if plan.bootstrap.is_some() || ![REPLICATION_ROLE, REWIND_ROLE].iter().any(changes) {
        return Ok(());
    }
    health::leader_elected(run).await?;
    apply_roles(run).await
}

/// Runs a script on one host. Returns whether the host was the leader.
async fn run_on_host(run: &Run<'_>, host: &Host, title: Message, script: &str) -> Result<bool, ApplyError> {
    let operation = PostgresqlOperation::Execute { script: Password(script.to_owned()), primary_only: true };
    let call = call::postgresql(run, &host.name, title, operation)?;
    // Before PostgreSQL 15, each CREATE DATABASE waits for two checkpoints.
    let response = call::request(run.events, host, &call.timeout(sql::CHECKPOINT_LIMIT)).await?;
    Ok(matches!(response, Response::Rows(_)))
}
