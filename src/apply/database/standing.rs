//! Gives one node another [`Standing`], outside a plan of `apply`.

use serde::de::DeserializeOwned;

use super::sessions;
use crate::apply::call;
use crate::apply::error::ApplyError;
use crate::apply::run::Run;
use crate::apply::step::failure;
use crate::apply::wait::state;
use crate::cluster::{Duty, NodeName, Standing};
use crate::component::{Inputs, patroni};
use crate::health::{CROSSOVER, Finding};
use crate::host::{Host, task_command};
use crate::message::{Message, ToMessage, msg};
use crate::observe::ObserveError;
use crate::protocol::{ReleaseStep, TaskRequest, TaskResult};

async fn send<T: DeserializeOwned>(host: &Host, title: &Message, step: ReleaseStep) -> Result<T, ApplyError> {
    let command = task_command(&host.name, title.clone(), &TaskRequest::Release(step));
    let output = host.run(&command).await.map_err(ApplyError::Lost)?;
    if !output.success() {
        return Err(ApplyError::Step(Box::new(failure(host, &command, &output))));
    }
    let (reason, hint) =
        match serde_json::from_slice(&output.stdout).map_err(|error| call::unreadable(title, &error.to_string()))? {
            TaskResult::Done(result) => return Ok(result),
            TaskResult::Refused(notice) => (notice.to_message(), notice.hint().unwrap_or_default()),
            TaskResult::Failed(error) => (Message::verbatim(error), Message::default()),
        };
    Err(ApplyError::ServiceDefect { problem: msg!("{node}: {reason}", node = host.name), hint })
}

/// Changes the node's `patroni.yml`, and waits until Patroni and PostgreSQL follow it. Stopped ones read it when they start.
pub(crate) async fn set(run: &Run<'_>, node: &NodeName, standing: &Standing) -> Result<(), ApplyError> {
    let (context, host, mut facts) = (run.context, run.host(node)?, run.observation.facts());
    facts.entry(node.clone()).and_modify(|facts| facts.standing = standing.clone());
    let inputs = Inputs { cluster: context.cluster, facts: &facts, secrets: context.secrets };
    let [tags, closing_rules] = patroni::standing_lines(inputs, context.templates, node).map_err(ObserveError::from)?;
    let is_closed = standing.is_closed();
    let title = &match standing.duty {
        Duty::Full => msg!("letting the node serve clients"),
        Duty::Prepared(_) | Duty::Restricted => msg!("excluding the node from clients and from automatic failover"),
        Duty::Closed => msg!("closing the node to clients"),
        Duty::Outgoing => msg!("excluding the node from reads"),
    };
    let change = async {
        send::<()>(host, title, ReleaseStep::SetStanding { tags, closing_rules }).await?;
        state::wake_patroni(run, Some(node)).await;
        let until = msg!("{node} to reload its configuration");
        state::wait_until_clear(run, until, Some(node), async || {
            let pending = |text| Err(vec![Finding::degraded(CROSSOVER, node, text)]);
            let running = state::query(run).await.releases.running.remove(node);
            if running.is_some_and(|running| running != *standing) {
                return pending(msg!("Patroni on {node} still has its former tags"));
            }
            match send(host, title, ReleaseStep::Enforce { is_closed }).await {
                Ok(true) => Ok(()),
                Ok(false) => pending(msg!("PostgreSQL on {node} still has its former pg_hba.conf")),
                Err(error) => pending(error.to_message()),
            }
        })
        .await
    };
    run.events.step(node.as_str(), title.clone(), Box::pin(change)).await
}

/// Like [`set`]. If that closes a replica which serves reads, its readers move to other servers first.
pub(crate) async fn set_after_draining(run: &Run<'_>, node: &NodeName, standing: &Standing) -> Result<(), ApplyError> {
    let now = state::query(run).await;
    let is_open = now.releases.running.get(node).is_some_and(|running| running.duty == Duty::Full);
    if standing.is_closed() && is_open && now.streaming.contains(node) {
        set(run, node, &standing.with_duty(Duty::Outgoing)).await?;
        let routes = run.context.cluster.read_routes().filter(|route| route.offers(node));
        let backends: Vec<String> = routes.map(|route| route.section).collect();
        Box::pin(sessions::close(run, node, &backends, false)).await?;
    }
    set(run, node, standing).await
}

/// Lifts the restriction of a node, if it has one, and runs `promote`. If that fails because Patroni has already promoted the node
/// automatically, `await_writes` decides the result.
pub(super) async fn promote_with_full_duty(
    run: &Run<'_>,
    node: &NodeName,
    promote: impl Future<Output = Result<(), ApplyError>>,
    await_writes: impl Future<Output = Result<(), ApplyError>>,
) -> Result<(), ApplyError> {
    let releases = &run.observation.cluster_state.releases;
    let is_changing = |wanted: &&Standing| wanted.is_restricted() || releases.running.get(node) != Some(wanted);
    let Some(restricted) = releases.decided.get(node).filter(is_changing) else { return promote.await };
    // Patroni refuses a candidate with `nofailover`.
    set(run, node, &restricted.with_duty(Duty::Full)).await?;
    let promoted = promote.await;
    if promoted.is_err() {
        if state::query(run).await.leader.as_ref() == Some(node) {
            return await_writes.await;
        }
        // If this fails too, the next `apply` restricts the node.
        let _ = set(run, node, restricted).await;
    }
    promoted
}
