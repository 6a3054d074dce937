//! The findings from the daemons' logs: the cause of a failure, and the messages that PostgreSQL keeps repeating.

mod failure;
mod hint;
mod streak;

pub use failure::{
    explain_symptoms, failure_finding, failure_of_unit, failures, is_rejected_replica, is_symptom, symptoms,
};
pub use hint::hint;
pub use streak::{Streaks, is_persistent};

use crate::cluster::{Cluster, ComponentName, Node, NodeName, NodeRole};
use crate::component::{self, ClearedBy, FindingKind};
use crate::health::{Asked, Cause, Evidence, Finding, Logs, OfDatabase, OfLogs, Probe, RepeatedMessage, age};
use crate::message::{Message, msg};
use crate::protocol::LogQuery;

/// The id of the finding that quotes why a daemon fails.
pub const FAILURE: &str = "service.failure";
const MESSAGES: &str = "postgresql.log";
const CANCELED: &str = "postgresql.canceled_commit";

/// How long a canceled commit is reported on a node that is still the leader, and therefore has it.
const CANCELED_ON_LEADER_SECONDS: u64 = 3600;

// The health checks of a run wait for the symptoms of a failure instead.
pub(super) const KINDS: &[FindingKind] = &[
    FindingKind::new(FAILURE).ends(ClearedBy::Never),
    FindingKind::new(MESSAGES).ends(ClearedBy::Never),
    FindingKind::new(CANCELED).advice(),
];

/// Returns the query for a node, if `asked` selects it.
pub(in crate::component) fn query(_: &Cluster, node: &Node, asked: Asked<'_>) -> Option<LogQuery> {
    let services = component::services().map(|(name, _)| name).filter(|name| node.runs(*name));
    (asked.logs != OfLogs::Nothing || asked.database != OfDatabase::Nothing).then(|| LogQuery {
        services: services.map(|name| name.to_string()).collect(),
        messages: asked.logs == OfLogs::Everything && node.has_role(NodeRole::Database),
    })
}

pub(super) fn findings(evidence: &Evidence<'_>) -> Vec<Finding> {
    let messages = evidence.answers.iter().filter_map(|(name, probe)| messages(evidence.cluster, name, logs(probe)?));
    let canceled = evidence.answers.iter().filter_map(|(name, probe)| {
        canceled_commit(name, logs(probe)?.canceled_commit?, evidence.leader == Some(name))
    });
    failure::findings(evidence).into_iter().chain(messages).chain(canceled).collect()
}

/// Reports a commit that PostgreSQL has acknowledged without a standby.
fn canceled_commit(node: &NodeName, seconds: u64, is_leader: bool) -> Option<Finding> {
    let happened = msg!(
        "{age} ago, a client of {node} canceled a commit that was waiting for a standby, and was told that it had succeeded",
        age = age(seconds)
    );
    let (text, clears) = if is_leader {
        (seconds < CANCELED_ON_LEADER_SECONDS).then_some(())?;
        (happened, msg!("This warning clears after an hour."))
    } else {
        let lost = msg!("{node} is no longer the leader, so that commit may be lost");
        (Message::clauses([happened, lost]), msg!("Check the application's data. This warning clears after a day."))
    };
    let remedy = msg!("In the client, use `statement_timeout` instead of a timeout that sends a cancel request.");
    Some(Finding::degraded(CANCELED, node, text).remedy(Message::sentences([remedy, clears])))
}

fn logs(probe: &Probe) -> Option<&Logs> {
    probe.logs.as_ref()?.ok()
}

/// Reports the messages that one server keeps repeating.
fn messages(cluster: &Cluster, node: &NodeName, logs: &Logs) -> Option<Finding> {
    // `backup.archive` has the current state of archiving, and the finding of a failure has its line.
    let is_reported_elsewhere = |message: &&RepeatedMessage| {
        (message.quote.cause == Cause::Archive && cluster.backup.is_some())
            || logs.failures.iter().any(|failure| {
                failure.service == ComponentName::Postgresql && failure.quote.cause == message.quote.cause
            })
    };
    // Without PgBouncer, a prepared statement belongs to one client, which can prepare it again.
    let is_of_client =
        |message: &&RepeatedMessage| message.quote.cause == Cause::PreparedStatement && !cluster.has_pooler();
    let messages: Vec<&RepeatedMessage> =
        logs.messages.iter().filter(|one| !is_reported_elsewhere(one) && !is_of_client(one)).collect();
    let describe = |message: &&RepeatedMessage| {
        msg!(
            "{line} ({times} times, last {age} ago)",
            line = message.quote.line,
            times = message.count,
            age = age(message.quote.age_ms / 1000)
        )
    };
    let known = messages.iter().find_map(|message| match message.quote.cause {
        Cause::Diverged => Some(msg!(
            "A replication client needs WAL that {node} has removed. Find it in the details of the message, and give it a new copy."
        )),
        // That hint is for the cluster's own roles. Here the login is that of a subscription or an extension.
        Cause::Authentication => None,
        _ => hint(ComponentName::Postgresql, node, &message.quote),
    });
    let remedy = known.unwrap_or_else(|| {
        msg!("Run `quorate logs {node} postgresql --level warning` to see the details of the message.")
    });
    let clears = msg!("This warning clears within 4 minutes after the last message.");
    let lines = Message::clauses(messages.iter().map(describe));
    (!messages.is_empty()).then(|| {
        Finding::degraded(MESSAGES, node, msg!("PostgreSQL on {node} keeps logging: {lines}"))
            .remedy(Message::sentences([remedy, clears]))
    })
}
