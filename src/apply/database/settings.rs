//! Changes Patroni's dynamic configuration, verifies it on every member, and rolls it back after a failure.

use std::time::Duration;

use futures_util::future::join_all;

use super::{extensions, server};
use crate::apply::error::ApplyError;
use crate::apply::run::Run;
use crate::apply::step::{last_lines, step, waiting_for};
use crate::apply::wait::{causes, health, state};
use crate::apply::{call, record, service};
use crate::cluster::{ComponentName, NodeName, NodeRole};
use crate::component::checks::startup;
use crate::component::{HealthWait, patroni, postgresql, rules};
use crate::health::{Finding, Scope};
use crate::host::journal::ActionState;
use crate::host::{Command, Host, HostError};
use crate::message::{Message, ToMessage, msg, phrase};
use crate::observe::probe::{self, Depth};
use crate::plan::{Action, PendingPatch, Verb};
use crate::protocol::{PatroniOperation, PostgresqlOperation, Response, UnitAction};
use crate::verify;

/// Restores a file from the last verified generation, and reloads Patroni. Argument: the file.
const RESTORE_PREVIOUS_FILE: &str = r#"
kept=/var/lib/quorate/generations/current/files$1 new=${1%/*}/.quorate-new-${1##*/}~ mark=/run/quorate/reloaded/patroni.service
cp -p "$kept" "$new" && flush "$new" && touch "$new" && mv -fT "$new" "$1" && flush "${1%/*}" &&
    touch "$mark.new" && systemctl reload patroni && mv -f "$mark.new" "$mark""#;

/// Changes the dynamic configuration, and waits until every member has applied it.
pub(crate) async fn patch(run: &Run<'_>) -> Result<(), ApplyError> {
    let change = &run.observation.plan.settings;
    copy_slots_to_mirrors(run).await?;
    record::write_intent(
        run,
        &PendingPatch { patch: change.patch.clone(), undo: change.undo.clone(), ..PendingPatch::default() },
    )
    .await?;
    let leader = health::current_leader(run).await?;
    let limit = Duration::from_secs(10);
    let title = msg!("updating Patroni's dynamic configuration");
    call::patroni(run, &leader, title, PatroniOperation::PatchConfig { patch: change.patch.clone() }, limit).await?;
    // Members read the change only in their next cycle, and a harmful setting shows only then.
    state::wake_patroni(run, None).await;
    let patroni = ComponentName::Patroni.as_str();
    let verified = async {
        health::wait_ignoring(run, patroni::HAS_SETTINGS, &[], patroni).await?;
        wait_for_parameters(run).await?;
        // A parameter can block new sessions while open ones keep working, so a new session is tested. The test is
        // skipped if the client port changes, because HAProxy does not listen on the new one yet.
        let changes_port = |action: &Action| action.rules.contains(&rules::CLIENTS_PORTS);
        let changes_port = run.observation.plan.actions.iter().any(changes_port);
        if had_entry(run) && !changes_port {
            let until = match run.context.cluster.proxy_vip() {
                Some(_) => phrase!("a new session to write through the VIP"),
                None => phrase!("a new session to write through HAProxy"),
            };
            health::wait_for(run, HealthWait::new(until, Scope::Everything, &["sql.write"], 30), patroni).await?;
        }
        Ok(())
    };
    match verified.await {
        Ok(()) => Ok(()),
        Err(error) => Err(roll_back_patch(run, "cluster/patroni/patch", error).await),
    }
}

/// Creates the mirrors of the existing slots that become permanent. Patroni would create them at the end of the WAL, and a failover
/// would then lose the changes that the clients have not read.
async fn copy_slots_to_mirrors(run: &Run<'_>) -> Result<(), ApplyError> {
    let databases = &run.observation.cluster_state.databases;
    for (name, entry) in run.observation.plan.settings.added_slots() {
        let exists = databases.values().any(|database| database.replication.slots.contains_key(name));
        if let Some(database) = entry["database"].as_str().filter(|_| exists && entry.get("mirror_of").is_some()) {
            let title = msg!("copying the position of the replication slot {name}");
            extensions::on_leader(run, title, postgresql::copy_to_mirror_sql(name, database)).await?;
        }
    }
    Ok(())
}

/// Returns whether clients could reach a proxy when the plan was made.
fn had_entry(run: &Run<'_>) -> bool {
    let (cluster, observation) = (run.context.cluster, run.observation);
    if cluster.proxy_vip().is_some() {
        return observation.cluster_state.vip_holder.is_some();
    }
    let unit = NodeRole::Proxy.component().unit();
    let mut units = cluster.proxies().filter_map(|node| observation.state(&node.name)?.units.get(&unit));
    units.any(|unit| unit.active == "active")
}

/// Waits until every member runs with the new parameters that need no restart.
async fn wait_for_parameters(run: &Run<'_>) -> Result<(), ApplyError> {
    let until = msg!("all members to apply the new PostgreSQL parameters");
    let live = state::wait_until_clear(run, until.clone(), None, async || {
        let missing = unapplied_parameters(run).await;
        if missing.is_empty() { Ok(()) } else { Err(missing) }
    });
    run.events.step("", waiting_for(&until), live).await
}

/// Returns a finding for each reloadable parameter that a member has not applied. A node's own parameters take
/// precedence.
async fn unapplied_parameters(run: &Run<'_>) -> Vec<Finding> {
    let wanted: Vec<(&str, &serde_json::Value)> = run.observation.plan.settings.parameters().collect();
    if wanted.is_empty() {
        return Vec::new();
    }
    let mut probes = probe::ask(run.context, run.fleet, Depth::Database).await;
    probes.retain(|name, _| {
        run.context.cluster.has_role(name, NodeRole::Database) && !run.fleet.left_out().contains_key(name)
    });
    let mut missing = verify::silent(&probes);
    for (node, database) in verify::cluster_state(run.context.cluster, &probes).databases {
        // A server that cannot reload applies no parameter at all.
        if let Some(configuration) = database.configuration.as_ref().filter(|one| !one.can_reload()) {
            missing.extend(startup::configuration_findings(&node, configuration));
            continue;
        }
        let own = |name: &str| run.context.cluster.node(&node).is_some_and(|node| node.has_own(name));
        for (name, value) in wanted.iter().filter(|(name, _)| !own(name) && !postgresql::is_in_nodes_files(name)) {
            let guc = database.parameters.get(*name).filter(|guc| !guc.postmaster && !guc.is_of_session());
            let Some(guc) = guc.filter(|guc| !guc.runs_with(value)) else { continue };
            let text = msg!("{node} is still running with {name} = {value}", value = guc.shown());
            let remedy = msg!(
                "Check whether ALTER SYSTEM overrides the parameter. The `source` and `sourcefile` columns of `pg_settings` show where the value comes from."
            );
            missing.push(Finding::degraded("postgresql.parameters", &node, text).remedy(remedy));
        }
    }
    missing
}

/// Removes parameters from `postgresql.conf` on the hosts whose server rejects new sessions, and returns those hosts. A failure is
/// ignored, because the rest of the rollback may still succeed.
pub(crate) async fn unlock_logins<'h>(
    run: &Run<'_>,
    hosts: impl Iterator<Item = &'h Host>,
    names: &[&str],
) -> Vec<&'h Host> {
    let unlock = |host: &'h Host| async move {
        let seen = run.observation.hosts.get(&host.name).filter(|_| !names.is_empty())?;
        let operation = PostgresqlOperation::UnlockLogins {
            data_directory: seen.folder(ComponentName::Postgresql).to_owned(),
            parameters: names.iter().map(ToString::to_string).collect(),
        };
        let call =
            call::postgresql(run, &host.name, msg!("checking that PostgreSQL accepts new sessions"), operation).ok()?;
        (call::request(run.events, host, &call).await.ok()? == Response::Done).then_some(host)
    };
    join_all(hosts.map(unlock)).await.into_iter().flatten().collect()
}

/// Rolls back the dynamic configuration, and restarts the replicas that already run with the new values.
async fn roll_back_patch(run: &Run<'_>, action: &str, cause: ApplyError) -> ApplyError {
    let undo = run.observation.plan.settings.undo.clone();
    let result = async {
        if undo.as_object().is_some_and(|undo| !undo.is_empty()) {
            let names: Vec<&str> = run.observation.plan.settings.parameters().map(|(name, _)| name).collect();
            let unlocked = unlock_logins(run, run.hosts_with(NodeRole::Database), &names).await;
            let leader = health::current_leader(run).await?;
            let title = msg!("rolling back Patroni's dynamic configuration");
            let operation = PatroniOperation::PatchConfig { patch: undo };
            call::patroni(run, &leader, title, operation, Duration::from_secs(10)).await?;
            // Patroni rewrites postgresql.conf on a reload even if it missed the change that is rolled back.
            for host in unlocked {
                call::perform(run.events, host, service::control(ComponentName::Patroni, UnitAction::Reload)).await?;
            }
        }
        health::all_members_healthy(run, 120).await?;
        // Only the replicas that this run has restarted have the new values.
        let states = run.events.actions();
        let done = |action: &Action| states.contains(&(action.id.clone(), ActionState::Done));
        let restarted = |node: &NodeName| {
            let mut actions = run.observation.plan.actions.iter().filter(|one| one.node() == Some(node));
            actions.any(|action| action.verb() == Verb::RestartDatabase && done(action))
        };
        let leader = health::current_leader(run).await?;
        for node in run.context.cluster.database_nodes().map(|node| &node.name).filter(|node| **node != leader) {
            if !restarted(node) || !server::wait_for_pending_restart(run, node).await? {
                continue;
            }
            server::restart(run, node).await?;
            health::all_members_healthy(run, 120).await?;
        }
        Ok::<_, ApplyError>(())
    }
    .await;
    let (action, place, cause) = (action.to_owned(), msg!("Patroni's dynamic configuration"), Box::new(cause));
    match result {
        Ok(()) => ApplyError::RolledBack { action, place, cause },
        Err(again) => ApplyError::RollbackFailed { action, place, cause, again: Box::new(again) },
    }
}

/// Rolls back the parameters with which a node's PostgreSQL does not start.
pub(super) async fn roll_back_parameters(
    run: &Run<'_>,
    action: &Action,
    node: &NodeName,
    error: ApplyError,
) -> ApplyError {
    if matches!(error, ApplyError::Lost(_)) {
        return error;
    }
    let error = Box::pin(causes::explain(run, error)).await;
    match restore_node_parameters(run, node).await {
        Ok(()) => roll_back_patch(run, &action.id, error).await,
        Err(again) => ApplyError::RollbackFailed {
            action: action.id.clone(),
            place: Message::verbatim(node),
            cause: Box::new(error),
            again: Box::new(again),
        },
    }
}

/// Restores a node's previous patroni.yml if this run changed the node's own parameters. That change was already
/// confirmed, because the reload succeeded and only the restart failed.
async fn restore_node_parameters(run: &Run<'_>, node: &NodeName) -> Result<(), ApplyError> {
    let parameters = rules::of_file(patroni::CONFIGURATION, "postgresql.parameters").map(|rule| rule.id);
    let mut actions = run.observation.plan.actions.iter();
    let changed = actions.any(|action| {
        action.component() == Some(ComponentName::Patroni)
            && action.parts().contains_key(node)
            && action.rules.iter().any(|id| Some(*id) == parameters)
    });
    if !changed {
        return Ok(());
    }
    let command = Command::new("former-parameters", msg!("restoring the previous patroni.yml"), RESTORE_PREVIOUS_FILE)
        .arg(patroni::CONFIGURATION);
    step(run.events, run.host(node)?, command).await.map(drop)
}

/// Waits until Patroni has loaded its file after a reload. It does that between two cycles of its HA loop.
///
/// The REST API cannot tell: `dcs_last_seen` also advances with requests to the API. If PostgreSQL is not running or rejects the
/// connection, the wait ends, and the health check that follows decides. A query that fails or times out is repeated.
pub(crate) async fn wait_for_reload(run: &Run<'_>, node: &NodeName) -> Result<(), ApplyError> {
    let until = msg!("Patroni to reload its configuration");
    let (host, query) =
        (run.host(node)?, call::postgresql(run, node, until.clone(), PostgresqlOperation::FindPendingReload)?);
    state::wake_patroni(run, Some(node)).await;
    let wait = state::wait_until_clear(run, until.clone(), Some(node), async || {
        let text = match host.call(&query).await {
            Ok(Response::Done | Response::Skipped) => return Ok(()),
            Ok(Response::Failed { message }) => {
                msg!("could not query PostgreSQL after the reload: {error}", error = last_lines(&message))
            }
            Ok(_) => msg!("Patroni has not completed a cycle of its HA loop since the reload"),
            Err(HostError::Timeout { .. }) => msg!("PostgreSQL did not respond after the reload"),
            Err(error) => error.to_message(),
        };
        Err(vec![Finding::degraded("patroni.reload", node, text)])
    });
    run.events.step(node.as_str(), waiting_for(&until), wait).await
}
