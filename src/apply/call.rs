//! Requests to the node program as steps, and the requests to Patroni and PostgreSQL.

use std::time::Duration;

use super::error::ApplyError;
use super::failure::{FailureKind, StepFailure};
use super::run::Run;
use super::step::last_lines;
use crate::cluster::{Endpoint, NodeName};
use crate::host::{Call, Host};
use crate::message::{Message, msg};
use crate::observe::{Events, Observation};
use crate::protocol::{
    HttpResponse, PatroniOperation, PatroniRequest, PostgresqlOperation, PostgresqlRequest, Request, Response,
};

/// How long a switchover or failover may take, apart from the time in which PostgreSQL is busy.
pub(super) const SWITCHOVER_LIMIT: Duration = Duration::from_secs(60);

/// Added to a service's time limit, so that the node program reports the timeout first.
pub(super) const MARGIN: Duration = Duration::from_secs(5);

/// Sends a request without a step of its own. An HTTP status other than 2xx is a failure.
pub(super) async fn send(host: &Host, call: &Call) -> Result<Response, ApplyError> {
    let (kind, code, said) = match host.call(call).await.map_err(ApplyError::Lost)? {
        Response::Failed { message } => (FailureKind::Exit, 1, last_lines(&message)),
        Response::Http(http) if !(200..300).contains(&http.status) => {
            (FailureKind::Http, http.status.into(), http.body)
        }
        response => return Ok(response),
    };
    Err(ApplyError::Step(Box::new(StepFailure {
        host: host.name.to_string(),
        step: call.step.clone(),
        kind,
        code,
        said,
    })))
}

/// Sends a request that has no result, as a step.
pub(crate) async fn perform(events: &Events, host: &Host, call: Call) -> Result<(), ApplyError> {
    request(events, host, &call).await.map(drop)
}

/// Sends a request as a step.
pub(super) async fn request(events: &Events, host: &Host, call: &Call) -> Result<Response, ApplyError> {
    events.step(host.name.as_str(), call.step.clone(), Box::pin(send(host, call))).await
}

/// Sends a request as a step, and returns the response of Patroni or etcd.
pub(super) async fn http(events: &Events, host: &Host, call: Call) -> Result<HttpResponse, ApplyError> {
    match request(events, host, &call).await? {
        Response::Http(response) => Ok(response),
        other => Err(unreadable(&call.step, &format!("{other:?}"))),
    }
}

/// Returns the error for a response that does not have the expected form.
pub(crate) fn unreadable(step: &Message, error: &str) -> ApplyError {
    ApplyError::Bug(msg!("could not parse the response while {step}: {error}"))
}

/// Returns the call for an operation of a node's PostgreSQL.
pub(super) fn postgresql(
    run: &Run<'_>,
    node: &NodeName,
    title: Message,
    operation: PostgresqlOperation,
) -> Result<Call, ApplyError> {
    let seen =
        run.observation.hosts.get(node).ok_or_else(|| ApplyError::Bug(msg!("{node} is not in the inventory")))?;
    let (programs, port) = (seen.programs.clone(), run.context.cluster.postgresql.port);
    Ok(Call::new(title, Request::Postgresql(PostgresqlRequest { programs, port, operation })))
}

/// Sends a request to the Patroni of a node, as a step on that node.
pub(super) async fn patroni(
    run: &Run<'_>,
    node: &NodeName,
    title: Message,
    operation: PatroniOperation,
    limit: Duration,
) -> Result<(), ApplyError> {
    let host = run.host(node)?;
    let request = patroni_request(run.observation, host, run.url(Endpoint::Patroni, node)?, operation, limit);
    perform(run.events, host, Call::new(title, request).timeout(limit + MARGIN)).await
}

/// Returns a request that `host` sends to the Patroni at `url`.
pub(super) fn patroni_request(
    observation: &Observation,
    host: &Host,
    url: String,
    operation: PatroniOperation,
    limit: Duration,
) -> Request {
    Request::Patroni(PatroniRequest {
        url,
        python: observation.python(&host.name),
        seconds: limit.as_secs(),
        operation,
    })
}
