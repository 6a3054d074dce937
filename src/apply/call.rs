//! Requests to the cluster's own HTTP services, made by a host of it: Patroni's REST API and etcd's gateway.

use std::time::Duration;

use serde_json::{Value, json};

use super::database::switchover::LIMIT;
use super::{ApplyError, FailureKind, Run, step};
use crate::cluster::{Endpoint, NodeName};
use crate::component::{Aside, haproxy};
use crate::host::{Command, Host};
use crate::message::{Message, ToMessage, msg};

/// The program that asks.
pub(super) const CALL: &str = concat!(
    include_str!("../health/http.py"),
    include_str!("call.py"),
    "json.dump(call(json.load(sys.stdin)), sys.stdout)\n"
);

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

impl Run<'_> {
    /// Asks Patroni on a node, as one who may change things; any status other than 2xx fails the step.
    pub(super) async fn patroni(
        &self,
        node: &NodeName,
        title: Message,
        method: &str,
        path: &str,
        body: Option<Value>,
        limit: Duration,
    ) -> Result<Answer, ApplyError> {
        let host = self.on(node)?;
        let url = self.url(Endpoint::Patroni, node)? + path;
        let asked = json!({"method": method, "url": url, "body": body, "login": true, "timeout": limit.as_secs()});
        self.call(host, title, &asked, limit).await
    }

    /// One request from a host.
    pub(super) async fn call(
        &self,
        host: &Host,
        title: Message,
        asked: &Value,
        limit: Duration,
    ) -> Result<Answer, ApplyError> {
        self.answered(host, self.python("http", host, title, CALL, &[]), asked, limit).await
    }

    /// The same by another program that answers in that way.
    pub(super) async fn answered(
        &self,
        host: &Host,
        program: Command,
        asked: &Value,
        limit: Duration,
    ) -> Result<Answer, ApplyError> {
        let command = program.stdin(asked.to_string()).timeout(limit + Duration::from_secs(5));
        self.events.step(host.name.as_str(), command.step.clone(), answer(host, &command)).await
    }

    /// One request of several that are one step.
    pub(super) async fn tried(
        &self,
        host: &Host,
        title: Message,
        asked: &Value,
        limit: Duration,
    ) -> Result<Answer, ApplyError> {
        let command = self.python("http", host, title, CALL, &[]).stdin(asked.to_string()).timeout(limit);
        answer(host, &command).await
    }

    /// A Python program under Patroni's own interpreter.
    pub(super) fn python(
        &self,
        id: &'static str,
        host: &Host,
        title: Message,
        program: &str,
        args: &[&str],
    ) -> Command {
        let interpreter = self.observation.python(&host.name);
        Command::new(id, title, r#"interpreter=$1 program=$2; shift 2; exec "$interpreter" -I -c "$program" "$@""#)
            .args([interpreter, program.to_owned()])
            .args(args.iter().copied())
    }

    /// A program of a component beside a step.
    pub(super) fn aside(&self, host: &Host, aside: Aside) -> Command {
        self.python("aside", host, aside.title.to_message(), aside.program, &[aside.argument])
    }

    /// Leads clients to a new leader as soon as its Patroni says that it leads, and away from the former one as soon as that stops.
    pub(super) async fn follow(&self, leader: &NodeName, former: Option<&NodeName>) -> Result<(), ApplyError> {
        let names = self.context.cluster.nodes.iter().map(|node| &node.name);
        let others: Vec<&NodeName> = names.filter(|name| *name != leader).collect();
        let mut asked =
            json!({"url": self.leads_at(leader)?, "leader": leader, "others": others, "seconds": LIMIT.as_secs()});
        if let Some(former) = former {
            let url = self.url(Endpoint::Patroni, former)? + "/health";
            asked["former"] = json!({"name": former, "url": url});
        }
        self.guide(&asked, haproxy::FOLLOW_LEADER).await
    }

    /// Leads clients to the leader on while its Patroni restarts and PostgreSQL runs on.
    pub(super) async fn hold_up(&self, leader: &NodeName) -> Result<(), ApplyError> {
        let asked = json!({"url": self.leads_at(leader)?, "leader": leader, "seconds": 40, "patience": 8});
        self.guide(&asked, haproxy::HOLD_LEADER).await
    }

    /// Where a member says whether it leads.
    fn leads_at(&self, node: &NodeName) -> Result<String, ApplyError> {
        Ok(self.url(Endpoint::Patroni, node)? + "/primary")
    }

    /// Runs an HAProxy control program on all nodes at once.
    async fn guide(&self, asked: &Value, program: Aside) -> Result<(), ApplyError> {
        super::on_all(self.fleet, |host| {
            let command = self.aside(host, program).stdin(asked.to_string()).timeout(LIMIT + Duration::from_secs(5));
            async move { step(self.events, host, command).await.map(drop) }
        })
        .await
    }

    /// A connected host.
    pub(super) fn on(&self, node: &NodeName) -> Result<&Host, ApplyError> {
        self.fleet.host(node).ok_or_else(|| ApplyError::not_connected(node))
    }

    /// The URL of a node's service.
    pub(super) fn url(&self, endpoint: Endpoint, node: &NodeName) -> Result<String, ApplyError> {
        let cluster = self.context.cluster;
        let found = cluster.node(node).map(|node| cluster.url(endpoint, node));
        found.ok_or_else(|| ApplyError::Bug(msg!("{node} is not in the inventory")))
    }
}

/// Runs a program that asks a service; any status other than 2xx is a failure of the step.
async fn answer(host: &Host, command: &Command) -> Result<Answer, ApplyError> {
    let output = host.run(command).await.map_err(ApplyError::Lost)?;
    let failed = || Box::new(super::failure(host, command, &output));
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
