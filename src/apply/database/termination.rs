//! Terminates the sessions of roles that have lost their access. A replica accepts such a role until it has replayed the change.

use std::time::Duration;

use futures_util::future::join_all;

use super::sql;
use crate::apply::call;
use crate::apply::error::ApplyError;
use crate::apply::poll::{Attempt, Pace, poll};
use crate::apply::run::Run;
use crate::apply::wait::{health, state};
use crate::cluster::{NodeName, NodeRole};
use crate::component::postgresql;
use crate::host::Host;
use crate::message::{Message, msg};
use crate::protocol::Response;

/// How long the replay on a replica may make no progress.
const STALL_LIMIT: Duration = Duration::from_mins(1);

/// Runs the script `terminate` on every running server. With `awaits_replay`, a streaming replica repeats it until it has replayed the
/// leader's WAL.
pub(super) async fn on_all_servers(
    run: &Run<'_>,
    title: &Message,
    terminate: &str,
    awaits_replay: bool,
) -> Result<(), ApplyError> {
    let leader = health::current_leader(run).await?;
    let position = rows(run, run.host(&leader)?, title, postgresql::POSITION_SQL).await?;
    let state = state::query(run).await;
    let on_server = async |host: &Host| {
        // A delayed or broken replica serves no clients, and must not fail the run that repairs it.
        if !awaits_replay || !state.streaming.contains(&host.name) {
            return rows(run, host, title, terminate).await.map(drop);
        }
        // One of the sessions may delay the replay, so each attempt terminates them.
        until_replayed(run, host, title, &(postgresql::unreplayed_sql(&position) + terminate)).await
    };
    // A server that does not run has no sessions. This run may have started some.
    let runs = |name: &NodeName| run.observation.cluster_state.databases.contains_key(name) || state.is_well(name);
    let servers = run.hosts_with(NodeRole::Database).filter(|host| runs(&host.name));
    let steps = servers.map(|host| run.events.step(host.name.as_str(), title.clone(), Box::pin(on_server(host))));
    join_all(steps).await.into_iter().collect()
}

/// Repeats a script while it prints the replay position, and fails if that position stops advancing.
async fn until_replayed(run: &Run<'_>, host: &Host, title: &Message, script: &str) -> Result<(), ApplyError> {
    let mut previous = String::new();
    let has_replayed = poll(STALL_LIMIT, Pace::Millis(200), async |timer| {
        let position = rows(run, host, title, script).await?;
        if position != previous {
            timer.reset();
        }
        previous = position;
        Ok(Attempt::done_if(previous.is_empty(), previous.is_empty()))
    });
    if has_replayed.await? {
        return Ok(());
    }
    Err(ApplyError::ServiceDefect {
        problem: msg!(
            "{node} has stopped replaying WAL, and still accepts the roles that lost their access",
            node = host.name
        ),
        hint: msg!(
            "Find the cause with `quorate status`. When the replay continues, run `quorate apply` again, and check pg_stat_activity on {node} for sessions of these roles.",
            node = host.name
        ),
    })
}

async fn rows(run: &Run<'_>, host: &Host, title: &Message, script: &str) -> Result<String, ApplyError> {
    match call::send(host, &sql::execute(run, &host.name, title.clone(), script)?).await? {
        Response::Rows(rows) => Ok(rows.trim().to_owned()),
        other => Err(call::unreadable(title, &format!("{other:?}"))),
    }
}
