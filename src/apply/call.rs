//! Requests to the cluster's own HTTP services, made by a host of it: Patroni's REST API and etcd's gateway.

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

/// The program that asks.
pub(super) const CALL: &str = concat!(
    include_str!("../health/http.py"),
    include_str!("call.py"),
    "json.dump(call(json.load(sys.stdin)), sys.stdout)\n"
);

/// How long Patroni may take until the lead has moved.
pub(super) const SWITCHOVER_LIMIT: Duration = Duration::from_secs(60);

/// An answer of a service.
#[derive(Debug, serde::Deserialize)]
pub(super) struct Answer {
    /// The HTTP status.
    pub(super) status: u16,
    /// The body as it came.
    pub(super) body: String,
    /// For how many milliseconds a client could not write meanwhile, if one tried and that was measured.
    #[serde(default)]
    pub(super) gap_ms: Option<u64>,
}

/// Asks Patroni on a node, as one who may change things; any status other than 2xx fails the step.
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
    let asked = json!({"method": method, "url": url, "body": body, "login": true, "timeout": limit.as_secs()});
    call(run.events, run.observation, host, title, &asked, limit).await
}

/// One request from a host.
pub(super) async fn call(
    events: &Events,
    observation: &Observation,
    host: &Host,
    title: Message,
    asked: &Value,
    limit: Duration,
) -> Result<Answer, ApplyError> {
    answered(events, host, python(observation, "http", host, title, CALL, &[]), asked, limit).await
}

/// The same by another program that answers in that way.
pub(super) async fn answered(
    events: &Events,
    host: &Host,
    program: Command,
    asked: &Value,
    limit: Duration,
) -> Result<Answer, ApplyError> {
    let command = program.stdin(asked.to_string()).timeout(limit + Duration::from_secs(5));
    events.step(host.name.as_str(), command.step.clone(), answer(host, &command)).await
}

/// One request of several that are one step.
pub(super) async fn tried(
    observation: &Observation,
    host: &Host,
    title: Message,
    asked: &Value,
    limit: Duration,
) -> Result<Answer, ApplyError> {
    let command = python(observation, "http", host, title, CALL, &[]).stdin(asked.to_string()).timeout(limit);
    answer(host, &command).await
}

/// A Python program under Patroni's own interpreter.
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

/// A program of a component beside a step.
pub(super) fn aside(observation: &Observation, host: &Host, aside: Aside) -> Command {
    python(observation, "aside", host, aside.title.to_message(), aside.program, &[aside.argument])
}

/// Leads clients to a new leader as soon as its Patroni says that it leads, and away from the former one as soon as that stops.
pub(super) async fn follow(run: &Run<'_>, leader: &NodeName, former: Option<&NodeName>) -> Result<(), ApplyError> {
    let names = run.context.cluster.nodes.iter().map(|node| &node.name);
    let others: Vec<&NodeName> = names.filter(|name| *name != leader).collect();
    let mut asked = json!({"url": leads_at(run, leader)?, "leader": leader, "others": others, "seconds": SWITCHOVER_LIMIT.as_secs()});
    if let Some(former) = former {
        let url = run.url(Endpoint::Patroni, former)? + "/health";
        asked["former"] = json!({"name": former, "url": url});
    }
    guide(run, &asked, haproxy::FOLLOW_LEADER).await
}

/// Leads clients to the leader on while its Patroni restarts and PostgreSQL runs on.
pub(super) async fn hold_up(run: &Run<'_>, leader: &NodeName) -> Result<(), ApplyError> {
    let asked = json!({"url": leads_at(run, leader)?, "leader": leader, "seconds": 40, "patience": 8});
    guide(run, &asked, haproxy::HOLD_LEADER).await
}

/// Where a member says whether it leads.
fn leads_at(run: &Run<'_>, node: &NodeName) -> Result<String, ApplyError> {
    Ok(run.url(Endpoint::Patroni, node)? + "/primary")
}

/// Runs an HAProxy control program on all nodes at once.
async fn guide(run: &Run<'_>, asked: &Value, program: Aside) -> Result<(), ApplyError> {
    on_all(run.fleet, |host| {
        let command = aside(run.observation, host, program)
            .stdin(asked.to_string())
            .timeout(SWITCHOVER_LIMIT + Duration::from_secs(5));
        async move { step(run.events, host, command).await.map(drop) }
    })
    .await
}

/// Runs a program that asks a service; any status other than 2xx is a failure of the step.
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
