//! Changes a service on all its nodes at once, so that all of them keep the change or none does.
//!
//! A confirmation cannot reach several hosts atomically. So one write to Patroni's dynamic configuration decides, and a host that misses
//! its confirmation reads that decision before it rolls back.

use std::time::Duration;

use futures_util::future::join_all;
use serde_json::json;
use tokio::time::Instant;

use super::update::Update;
use super::{change, rollback};
use crate::apply::error::ApplyError;
use crate::apply::run::Run;
use crate::apply::step::{on_hosts, step};
use crate::apply::wait::{health, state};
use crate::apply::{call, routing};
use crate::cluster::{Cluster, Endpoint, NodeName, shell_word};
use crate::component::routing::{Routing, Step};
use crate::component::{self, haproxy};
use crate::host::{self, Host, UnitChange};
use crate::message::msg;
use crate::plan::ActionKind;
use crate::protocol::PatroniOperation;

/// The key of the decision. Patroni ignores it.
const KEY: &str = "quorate_confirmed";

/// The time limit for writing the decision.
const WRITE_LIMIT: Duration = Duration::from_secs(10);

/// Updates a running service on all its nodes at the same time. The components that forward to it follow in the same step, because
/// their clients would have no route if the run ended in between.
pub(super) async fn change_all_nodes(run: &Run<'_>, update: &Update<'_>) -> Result<(), ApplyError> {
    let actions = || {
        run.observation.plan.actions.iter().filter_map(|action| match action.kind {
            ActionKind::ReloadTogether { component, .. } => Some((component, action)),
            _ => None,
        })
    };
    let upstream = |component| component::routing::of(component).and_then(Routing::upstream);
    if actions().any(|(component, _)| upstream(update.component) == Some(component)) {
        return Ok(());
    }
    let followers: Vec<Update<'_>> = actions()
        .filter(|(component, _)| upstream(*component) == Some(update.component))
        .map(|(component, action)| Update { component, parts: action.parts(), ..*update })
        .collect();
    let unit = &update.component.unit();
    let decision = format!("{}/{unit}", update.run_id);
    let mut changes = Vec::new();
    for one in [update].into_iter().chain(&followers) {
        changes.extend(one.unit_changes(run)?.into_iter().map(|(host, change)| (host, one, change)));
    }
    let limit = changes.iter().map(|(.., change)| change.undo_after).max().unwrap_or_default();
    // Patroni can repeat its write for as long as it holds the leader lock.
    let timer = limit + state::ttl(run);
    for (.., change) in &mut changes {
        change.undo_after = timer;
        change.is_confirmed = Some(query(run.context.cluster, &decision));
    }
    let (pending, seconds) =
        (|outcome, cause| ApplyError::LeftToHosts { outcome, cause: Box::new(cause) }, timer.as_secs());
    let leader = match Box::pin(try_out(run, update, &changes, limit)).await {
        Ok(leader) => leader,
        Err(error) => {
            let is_lost = matches!(error, ApplyError::Lost(_));
            // The clients of a previous port need it back at once. The holders of the entry address would conflict with the lost host, so they
            // wait for the timers.
            let undone_now = changes.iter().filter(|(_, one, _)| {
                if is_lost {
                    !component::routing::of(one.component).is_some_and(Routing::holds_entry_address)
                } else {
                    one.component != update.component
                }
            });
            let undone =
                join_all(undone_now.map(|(host, _, change)| step(run.events, host, host::undo_now(&change.unit))))
                    .await;
            if is_lost {
                return Err(pending(msg!("all hosts roll back the change to {unit} within {seconds} s"), error));
            }
            let hosts: Vec<&Host> = update.parts.keys().map(|node| run.host(node)).collect::<Result<_, _>>()?;
            let error = rollback::roll_back(run, &hosts, unit, update, error).await;
            return Err(match (error, undone.into_iter().find_map(Result::err)) {
                (ApplyError::RolledBack { action, place, cause }, Some(again)) => {
                    ApplyError::RollbackFailed { action, place, cause, again: Box::new(again) }
                }
                (error, _) => error,
            });
        }
    };
    let record = async |title, value: Option<&str>| {
        let operation = PatroniOperation::PatchConfig { patch: json!({ KEY: value }) };
        call::patroni(run, &leader, title, operation, WRITE_LIMIT).await
    };
    record(msg!("recording that all hosts keep the change"), Some(&decision)).await.map_err(|error| {
        pending(msg!("within {seconds} s, either all hosts keep the change to {unit}, or all roll it back"), error)
    })?;
    let confirm = async |host: &Host| {
        for one in [update]
            .into_iter()
            .chain(&followers)
            .filter(|one| run.context.cluster.node(&host.name).is_some_and(|node| node.runs(one.component)))
        {
            step(run.events, host, host::confirm(&one.component.unit())).await?;
        }
        Ok(())
    };
    on_hosts(run.hosts_running(update.component), confirm)
        .await
        .map_err(|error| pending(msg!("all hosts keep the change to {unit}"), error))?;
    record(msg!("removing that record"), None).await
}

/// Applies the changes, and checks the result within `limit`. Returns the leader.
async fn try_out(
    run: &Run<'_>,
    update: &Update<'_>,
    changes: &[(&Host, &Update<'_>, UnitChange)],
    limit: Duration,
) -> Result<NodeName, ApplyError> {
    let started = Instant::now();
    // A host that is lost must not keep another one from completing its changes.
    on_hosts(run.hosts_running(update.component), |host| async move {
        for (_, one, change) in changes.iter().filter(|(at, ..)| at.name == host.name) {
            change::apply_change(run, one, host, change).await?;
        }
        Ok(())
    })
    .await?;
    health::wait_without_logs(run, update.health_check()).await?;
    let logins = changes.iter().map(|(host, one, _)| routing::perform(run, host, one.component, Step::TestLogin));
    join_all(logins).await.into_iter().collect::<Result<Vec<_>, _>>()?;
    let leader = health::current_leader(run).await?;
    if started.elapsed() > limit {
        let (until, seconds) = (msg!("all hosts to load the change"), limit.as_secs());
        return Err(ApplyError::HealthWait { until, seconds, missing: Vec::new(), journal: String::new() });
    }
    Ok(leader)
}

/// Returns the shell command with which a host reads the decision. As for the node program, any Python will do.
fn query(cluster: &Cluster, decision: &str) -> String {
    let members = cluster.database_nodes().map(|node| cluster.url(Endpoint::Patroni, node));
    let arguments = [KEY, decision, haproxy::AUTHORITY].map(str::to_owned).into_iter().chain(members);
    format!(
        "for python in /usr/bin/python3 /usr/bin/python3.*[0-9]; do [ ! -x \"$python\" ] || break; done\n\
         \"$python\" -IS - {} <<'END'\n{}END",
        arguments.map(shell_word).collect::<Vec<_>>().join(" "),
        include_str!("decision.py")
    )
}
