//! Builds the questions for the hosts and judges the answers, by what each component knows; `observe` sends them. Pure. The gates inside
//! `apply` use it too.
//!
//! [`evaluate`] turns the results of the health queries into findings. A host that did not answer is a finding
//! of its own and never counts as "absent".

mod cause;
mod loss;
mod servers;
mod status;
mod units;

use std::collections::BTreeMap;

pub use cause::fold;
pub use status::{entry_address, status};

use crate::cluster::{Cluster, ComponentName, Node, NodeName, NodeRole};
use crate::component;
use crate::health::{
    ClusterState, Evidence, ExpectedState, Finding, Probes, Scope, Silence, UnfinishedWorkflow, Unit, answers,
};
use crate::message::msg;

/// The id of the finding for a host that could not be queried.
pub const NO_ANSWER: &str = "host.answers";

/// Returns a finding for each host that could not be asked.
pub fn silent(probes: &Probes) -> Vec<Finding> {
    let silent = probes.iter().filter_map(|(name, probe)| Some((name, probe.as_ref().err()?)));
    let finding = |(name, silence): (&NodeName, &Silence)| {
        let reason = &silence.reason;
        let text = if silence.names_host { reason.clone() } else { msg!("could not query {name}: {reason}") };
        Finding::degraded(NO_ANSWER, name, text).remedy(silence.remedy.clone())
    };
    silent.map(finding).collect()
}

/// Returns the options with which a command does without some hosts, each behind a blank.
fn without(silent: impl Iterator<Item = impl AsRef<str>>) -> String {
    silent.fold(String::new(), |text, name| text + " --skip-unreachable " + name.as_ref())
}

/// Works out from all answers who leads and who stands by.
pub fn cluster_state(cluster: &Cluster, probes: &Probes) -> ClusterState {
    let others = cluster.nodes.iter().filter(|node| !node.has_role(NodeRole::Database));
    let without_database = others.map(|node| node.name.clone()).collect();
    let (answers, mut cluster_state) = (answers(probes), ClusterState { without_database, ..ClusterState::default() });
    for health in component::health() {
        health.fill_state(cluster, &answers, &mut cluster_state);
    }
    let records = answers.values().filter_map(|probe| probe.workflow.ok()?.as_ref());
    let is_streaming = || component::checks::site::own_state(cluster, &answers).is_streaming;
    cluster_state.workflow = UnfinishedWorkflow::newest(records)
        .filter(|workflow| workflow.applies_to(cluster) && !(workflow.is_promotion() && is_streaming()));
    let held =
        answers.iter().filter(|(_, probe)| probe.units.ok().is_some_and(|all| all.values().any(|unit| unit.is_held)));
    cluster_state.held = held.map(|(name, _)| (*name).clone()).collect();
    component::checks::startup::fill_state(&answers, &mut cluster_state);
    component::checks::runtime::fill_state(cluster, &answers, &mut cluster_state);
    cluster_state.sites = component::checks::site::sites(cluster, &answers);
    cluster_state
}

/// Returns the states of a node's services, by the names of their units.
pub fn units(node: &Node, state: impl Fn(&str) -> Unit) -> BTreeMap<String, Unit> {
    services()
        .filter(|component| node.runs(*component))
        .map(|component| {
            let unit = component.unit();
            let state = state(&unit);
            (unit, state)
        })
        .collect()
}

/// Returns the components that run as services of their own.
fn services() -> impl Iterator<Item = ComponentName> {
    component::services().map(|(name, _)| name)
}

/// Judges all answers.
pub fn evaluate(cluster: &Cluster, wanted: ExpectedState<'_>, probes: &Probes, scope: Scope) -> Vec<Finding> {
    let (answers, state, inventory) = (answers(probes), cluster_state(cluster, probes), cluster);
    let (cluster, leader, is_standby) = (&*state.releases.applied_to(cluster), state.leader.as_ref(), state.is_standby);
    let standby_settings = is_standby.then(|| component::patroni::site::as_standby(cluster, wanted.dcs));
    let wanted = ExpectedState { dcs: standby_settings.as_ref().unwrap_or(wanted.dcs), ..wanted };
    let silenced = probes.iter().filter(|(_, probe)| probe.is_err()).map(|(name, _)| name).collect();
    let evidence = Evidence { cluster, wanted, answers: &answers, silent: &silenced, leader, is_standby, scope };
    let mut findings = silent(probes);
    for component in component::all() {
        findings.extend(component.health.into_iter().flat_map(|health| health.findings(&evidence)));
        findings.extend(component.service.into_iter().flat_map(|service| service.limits(&evidence)));
    }
    if scope >= Scope::Everything {
        findings.extend(component::checks::findings(&evidence));
        if let Some(closed) = component::haproxy::restricted_reads(inventory, &evidence) {
            findings.retain(|finding| finding.id != "sql.read");
            findings.push(closed);
        }
        findings.extend(units::findings(cluster, &answers, &silenced));
        servers::report_split_brain(&evidence, &mut findings);
        servers::report_failed_statements(&evidence, &mut findings);
        component::checks::logs::explain_symptoms(&evidence, &mut findings);
        component::postgresql::explain_symptoms(&evidence, &mut findings);
    }
    if is_standby && cluster.migrate.is_some() {
        findings.retain(|finding| !component::checks::migration::NEED_A_PRIMARY.contains(&finding.id));
    }
    findings
}
