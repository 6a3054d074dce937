//! Reports why a daemon fails, and relates that failure to its symptoms in other findings.

use super::{FAILURE, hint, logs};
use crate::cluster::{ComponentName, NodeName};
use crate::component::{self, patroni};
use crate::health::{Answers, Cause, DaemonFailure, Evidence, FailureMode, Finding, Level, Probe, Role, age};
use crate::message::{Message, msg};

/// The findings that a PostgreSQL causes if it is down or does not stream, while its Patroni runs.
const OF_POSTGRESQL: &[&str] = &[
    "patroni.replicas",
    "patroni.sync",
    "patroni.system",
    "patroni.timeline",
    "postgresql.sessions",
    "haproxy.routes",
];

/// Returns the ids of the findings that the failure of a daemon causes.
pub fn symptoms(service: ComponentName) -> &'static [&'static str] {
    if service == ComponentName::Postgresql { OF_POSTGRESQL } else { component::of(service).symptoms }
}

/// Returns the unit of a daemon. PostgreSQL has none of its own.
fn unit_of(service: ComponentName) -> Option<String> {
    (service != ComponentName::Postgresql).then(|| service.unit())
}

/// Returns whether a finding shows the failure of a daemon on this very node.
pub fn is_symptom(finding: &Finding, node: &NodeName, service: ComponentName) -> bool {
    let is_of_service =
        symptoms(service).contains(&finding.id) || (finding.unit.is_some() && finding.unit == unit_of(service));
    // The routes of a proxy are wrong whenever any database node is down.
    let is_about_others = finding.id == "haproxy.routes" && service != ComponentName::Haproxy;
    is_of_service && !is_about_others && (finding.subject == node.as_str() || finding.nodes.contains(node.as_str()))
}

/// Returns the failures on all nodes. Without a working leader, it is no fault of a replica that it does not stream.
pub fn failures<'a>(answers: &Answers<'a>) -> Vec<(&'a NodeName, &'a DaemonFailure)> {
    let has_leader =
        answers.values().filter_map(|probe| patroni::own(probe)).any(|own| own.role == Role::Leader && own.works());
    let of_node = |(name, probe): (&&'a NodeName, &&'a Probe)| {
        let name = *name;
        logs(probe).into_iter().flat_map(|logs| &logs.failures).map(move |failure| (name, failure))
    };
    let all = answers.iter().flat_map(of_node);
    all.filter(|(_, failure)| has_leader || failure.kind != FailureMode::NotStreaming).collect()
}

/// Returns whether a finding reports that the leader rejects the login of a replica.
pub fn is_rejected_replica(evidence: &Evidence<'_>, finding: &Finding) -> bool {
    let is_rejected = |(node, failure): (&NodeName, &DaemonFailure)| {
        finding.subject == node.as_str()
            && (failure.service, failure.quote.cause) == (ComponentName::Postgresql, Cause::Authentication)
    };
    finding.id == FAILURE && failures(evidence.answers).into_iter().any(is_rejected)
}

/// Returns why the daemon of a unit has stopped or exited, if its log says so.
pub fn failure_of_unit<'a>(probe: &'a Probe, unit: &str) -> Option<&'a DaemonFailure> {
    logs(probe)?.failures.iter().find(|failure| unit_of(failure.service).as_deref() == Some(unit))
}

/// Returns the finding for one failure.
pub fn failure_finding(node: &NodeName, failure: &DaemonFailure) -> Finding {
    let (service, line) = (failure.service, &failure.quote.line);
    let daemon = match service {
        ComponentName::Postgresql => "PostgreSQL",
        ComponentName::Patroni => "Patroni",
        ComponentName::Haproxy => "HAProxy",
        other => other.as_str(),
    };
    let text = match failure.kind {
        FailureMode::Stopped => {
            msg!("{daemon} on {node} was stopped on request {age} ago", age = age(failure.quote.age_ms / 1000))
        }
        FailureMode::Exited if service == ComponentName::Postgresql => msg!("{daemon} is down on {node}: {line}"),
        FailureMode::Exited => msg!("{daemon} has failed on {node}: {line}"),
        FailureMode::Stuck => msg!("{daemon} is running on {node}, but does not work: {line}"),
        FailureMode::NotStreaming => msg!("{node} cannot stream from the leader: {line}"),
    };
    let logged_by = if service == ComponentName::Postgresql { ComponentName::Patroni } else { service };
    let remedy = hint(service, node, &failure.quote).unwrap_or_else(|| {
        msg!("Correct the cause of this message. `quorate logs {node} {logged_by}` shows its context.")
    });
    Finding { unit: unit_of(service), ..Finding::degraded(FAILURE, node, text).naming([node]).remedy(remedy) }
}

/// Reports the failures of daemons whose unit is running, or is between two crashes. `units` reports the others.
pub(super) fn findings(evidence: &Evidence<'_>) -> Vec<Finding> {
    let is_in_units = |node: &NodeName, failure: &DaemonFailure| {
        let unit = evidence.answers.get(node).and_then(|probe| probe.units.ok()?.get(&unit_of(failure.service)?));
        failure.kind == FailureMode::Stopped || unit.is_some_and(|unit| unit.active != "active")
    };
    let failures = failures(evidence.answers).into_iter().filter(|(node, failure)| !is_in_units(node, failure));
    failures.map(|(node, failure)| failure_finding(node, failure)).collect()
}

/// Gives the symptoms of a failure of PostgreSQL the hint for its cause. A refusal shows only the symptoms, and their own hints are
/// the journal and `reinit`.
pub fn explain_symptoms(evidence: &Evidence<'_>, findings: &mut Vec<Finding>) {
    for (node, failure) in failures(evidence.answers) {
        if failure.service != ComponentName::Postgresql {
            continue;
        }
        let known = hint(failure.service, node, &failure.quote);
        let is_about_node = |finding: &Finding, id| finding.id == id && finding.subject == node.as_str();
        if let Some(rejoin) = findings.iter_mut().find(|finding| is_about_node(finding, patroni::REJOIN)) {
            // That finding has the reason already. A new copy would fail as well while the host is at fault.
            let is_of_host = matches!(
                failure.quote.cause,
                Cause::NoSpace | Cause::Disk | Cause::Mount | Cause::Permission | Cause::Memory | Cause::Authentication
            );
            rejoin.remedy = Message::sentences(known.filter(|_| is_of_host).into_iter().chain([rejoin.remedy.clone()]));
            findings.retain(|finding| !(is_about_node(finding, FAILURE) && finding.unit.is_none()));
        } else if let Some(known) = known {
            let is_explained =
                |finding: &&mut Finding| finding.level != Level::Ok && is_symptom(finding, node, failure.service);
            findings.iter_mut().filter(is_explained).for_each(|finding| finding.remedy = known.clone());
        }
    }
}
