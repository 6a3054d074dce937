//! HTTP requests that a host sends to Patroni's REST API and etcd's gateway.

use std::time::Duration;

use serde_json::{Value, json};

use super::error::ApplyError;
use super::failure::FailureKind;
use super::run::Run;
use super::step::{failure, on_all, step};
use crate::cluster::{Endpoint, NodeName};
use crate::component::{Aside, haproxy};
use crate::host::{Command, Host};
use crate::message::{Message, ToMessage, msg};
use crate::observe::{Events, Observation};

/// The program that sends a request.
pub(super) const CALL: &str = concat!(
    include_str!("../health/http.py"),
    include_str!("call.py"),
    "json.dump(call(json.load(sys.stdin)), sys.stdout)\n"
);

/// How long a switchover or failover may take.
pub(super) const SWITCHOVER_LIMIT: Duration = Duration::from_secs(60);

/// The response of a service.
#[derive(Debug, serde::Deserialize)]
pub(super) struct Answer {
    /// The HTTP status.
    pub(super) status: u16,
    /// The raw body.
    pub(super) body: String,
    /// The write outage in milliseconds, if it was measured.
    #[serde(default)]
    pub(super) gap_ms: Option<u64>,
}

/// Sends an authenticated request to Patroni on a node. Any status other than 2xx fails the step.
pub(super) async fn patroni(
    run: &Run<'_>,
    node: &NodeName,
    title: Message,
    method: &str,
    path: &str,
    body: Option<Value>,
    limit: Duration,
) -> Result<Answer, ApplyError> {
    let host = run.host(node)?;
    let url = run.url(Endpoint::Patroni, node)? + path;
    let request = json!({"method": method, "url": url, "body": body, "login": true, "timeout": limit.as_secs()});
    call(run.events, run.observation, host, title, &request, limit).await
}

/// Sends one request from a host, as a step.
pub(super) async fn call(
    events: &Events,
    observation: &Observation,
    host: &Host,
    title: Message,
    request: &Value,
    limit: Duration,
) -> Result<Answer, ApplyError> {
    answered(events, host, python(observation, "http", host, title, CALL, &[]), request, limit).await
}

/// Like [`call`], with another program that has the same input and output.
pub(super) async fn answered(
    events: &Events,
    host: &Host,
    program: Command,
    request: &Value,
    limit: Duration,
) -> Result<Answer, ApplyError> {
    let command = program.stdin(request.to_string()).timeout(limit + Duration::from_secs(5));
    events.step(host.name.as_str(), command.step.clone(), answer(host, &command)).await
}

/// Sends one request without a step of its own, for a caller that retries.
pub(super) async fn tried(
    observation: &Observation,
    host: &Host,
    title: Message,
    request: &Value,
    limit: Duration,
) -> Result<Answer, ApplyError> {
    let command = python(observation, "http", host, title, CALL, &[]).stdin(request.to_string()).timeout(limit);
    answer(host, &command).await
}

/// Returns the command that runs a Python program with Patroni's interpreter.
pub(super) fn python(
    observation: &Observation,
    id: &'static str,
    host: &Host,
    title: Message,
    program: &str,
    args: &[&str],
) -> Command {
    let interpreter = observation.python(&host.name);
    Command::new(id, title, r#"interpreter=$1 program=$2; shift 2; exec "$interpreter" -I -c "$program" "$@""#)
        .args([interpreter, program.to_owned()])
        .args(args.iter().copied())
}

/// Returns the command that runs a component's helper program.
pub(super) fn aside(observation: &Observation, host: &Host, aside: Aside) -> Command {
    python(observation, "aside", host, aside.title.to_message(), aside.program, &[aside.argument])
}

/// Makes every HAProxy route to `leader` as soon as its Patroni reports the role, and no longer to `former` as soon as
/// that server stops.
pub(super) async fn follow(run: &Run<'_>, leader: &NodeName, former: Option<&NodeName>) -> Result<(), ApplyError> {
    let names = run.context.cluster.nodes.iter().map(|node| &node.name);
    let others: Vec<&NodeName> = names.filter(|name| *name != leader).collect();
    let mut request = json!({"url": primary_url(run, leader)?, "leader": leader, "others": others, "seconds": SWITCHOVER_LIMIT.as_secs()});
    if let Some(former) = former {
        let url = run.url(Endpoint::Patroni, former)? + "/health";
        request["former"] = json!({"name": former, "url": url});
    }
    control_haproxy(run, &request, haproxy::FOLLOW_LEADER).await
}

/// Makes every HAProxy keep routing to the leader while its Patroni restarts.
pub(super) async fn hold_up(run: &Run<'_>, leader: &NodeName) -> Result<(), ApplyError> {
    let request = json!({"url": primary_url(run, leader)?, "leader": leader, "seconds": 40, "patience": 8});
    control_haproxy(run, &request, haproxy::HOLD_LEADER).await
}

/// Returns the URL at which a member reports whether it is the leader.
fn primary_url(run: &Run<'_>, node: &NodeName) -> Result<String, ApplyError> {
    Ok(run.url(Endpoint::Patroni, node)? + "/primary")
}

/// Runs an HAProxy control program on all nodes at once.
async fn control_haproxy(run: &Run<'_>, request: &Value, program: Aside) -> Result<(), ApplyError> {
    on_all(run.fleet, |host| {
        let command = aside(run.observation, host, program)
            .stdin(request.to_string())
            .timeout(SWITCHOVER_LIMIT + Duration::from_secs(5));
        async move { step(run.events, host, command).await.map(drop) }
    })
    .await
}

/// Runs a program that sends a request. Any status other than 2xx is a failure.
async fn answer(host: &Host, command: &Command) -> Result<Answer, ApplyError> {
    let output = host.run(command).await.map_err(ApplyError::Lost)?;
    let failed = || Box::new(failure(host, command, &output));
    if !output.success() {
        return Err(ApplyError::Step(failed()));
    }
    let answer: Answer = serde_json::from_slice(&output.stdout).map_err(|error| {
        ApplyError::Bug(msg!("could not parse the response while {step}: {error}", step = command.step))
    })?;
    if (200..300).contains(&answer.status) {
        return Ok(answer);
    }
    let mut failure = failed();
    (failure.kind, failure.code, failure.said) = (FailureKind::Http, i32::from(answer.status), answer.body);
    Err(ApplyError::Step(failure))
}
