//! Whether hosts can hold the cluster, by what they are themselves.

use std::collections::BTreeMap;

use super::surveys::read_survey;
use super::{Observation, ObserveError, RunContext};
use crate::artifact::{Recipe, system};
use crate::cluster::{ComponentName, Daemon, Facts, Node, NodeName, NodeRole, Version};
use crate::component::{self, Desired, DesiredNode, rules};
use crate::health::{Finding, Survey};
use crate::host::Output;
use crate::message::{Message, ToMessage};
use crate::plan::{Hosts, Preflight, Refusal};
use crate::platform;

/// The hosts that answered nothing that can be read, as one whose disk fails.
pub(super) fn unreadable<'a>(
    hosts: &'a Hosts,
    answers: &'a BTreeMap<NodeName, Output>,
) -> impl Iterator<Item = (NodeName, ObserveError)> + 'a {
    let odd = answers.iter().filter(|(name, _)| hosts.get(*name).is_none_or(|host| host.survey.is_none()));
    odd.filter_map(|(name, answer)| Some((name.clone(), read_survey(name, answer).err()?)))
}

/// The facts of all hosts that answered; one that can't hold the cluster ends the look here, with every finding so far.
pub(super) fn facts(
    context: &RunContext<'_>,
    hosts: &Hosts,
    answers: &BTreeMap<NodeName, Output>,
) -> Result<BTreeMap<NodeName, Facts>, ObserveError> {
    if let Some((_, error)) = unreadable(hosts, answers).next() {
        return Err(error);
    }
    let preflight = by_what_they_are(context, hosts);
    if !preflight.unfit().is_empty() {
        return Err(ObserveError::Refused(preflight.evaluate()));
    }
    Ok(each_facts(context, hosts).filter_map(|(name, facts)| Some((name, facts.ok()?))).collect())
}

/// Ends the look if the hosts are of two systems. What those have in common, such as a version of PostgreSQL, is not worked out: the reason given
/// would be another one.
pub(super) fn one_system(context: &RunContext<'_>, hosts: &Hosts) -> Result<(), ObserveError> {
    let preflight = by_what_they_are(context, hosts);
    if preflight.mixed().is_empty() { Ok(()) } else { Err(ObserveError::Refused(preflight.evaluate())) }
}

/// Returns the versions that hosts lack and that nobody can bring, each once: to be told before the first step towards them.
pub(super) fn unknown_versions(context: &RunContext<'_>, observation: &Observation) -> Vec<Finding> {
    let lacking = observation.plan.nodes.iter().filter(|_| context.bundle.is_none());
    let lacking = lacking.filter_map(|(name, plan)| Some((observation.facts_of(name)?, &plan.programs)));
    let unknown = lacking.flat_map(|(facts, programs)| {
        programs.iter().filter_map(|program| Recipe::of(program, &facts.os, facts.arch, context.catalogue).err())
    });
    let unknown: BTreeMap<Message, Message> = unknown.map(|error| (error.to_message(), error.hint())).collect();
    unknown.into_iter().map(|(text, hint)| Finding::down("version.unknown", "cluster", text).remedy(hint)).collect()
}

/// Refuses a change that would query Patroni with the wrong protocol, or require a client certificate that is not presented.
pub(super) fn older_template(desired: &Desired) -> Option<Refusal> {
    let refusal = |fits: &dyn Fn(&DesiredNode) -> bool, rule, instead| {
        let (node, _) = desired.nodes.iter().find(|(_, node)| !fits(node))?;
        Some(Refusal { node: node.clone(), key: Message::verbatim("templates"), rule, instead, by_way_of: None })
    };
    refusal(&|node| component::asks_as_patroni_speaks(desired, node), rules::TURNS_API, rules::OLDER_TEMPLATE)
        .or_else(|| refusal(&component::patroni::shows_what_it_demands, rules::CLIENTS, rules::OLDER_LOGINS))
}

/// Returns the facts of the suitable hosts. If the database nodes run systems that cannot be mixed, only those with the most common one count.
pub(super) fn facts_of_the_fit(
    context: &RunContext<'_>,
    hosts: &Hosts,
) -> Result<BTreeMap<NodeName, Facts>, ObserveError> {
    let mut systems: BTreeMap<String, BTreeMap<NodeName, Facts>> = BTreeMap::new();
    let (mut fit, is_refused) = (BTreeMap::new(), !by_what_they_are(context, hosts).mixed().is_empty());
    for (name, facts) in each_facts(context, hosts) {
        let Ok(facts) = facts else { continue };
        if is_refused && context.cluster.has_role(&name, NodeRole::Database) {
            systems.entry(system(&facts.os, facts.arch)).or_default().insert(name, facts);
        } else {
            fit.insert(name, facts);
        }
    }
    fit.extend(systems.into_values().max_by_key(BTreeMap::len).into_iter().flatten());
    if fit.is_empty() { Err(ObserveError::Refused(by_what_they_are(context, hosts).evaluate())) } else { Ok(fit) }
}

/// What each host is that said so, or why it can't hold the cluster.
fn each_facts<'a>(
    context: &'a RunContext<'_>,
    hosts: &'a Hosts,
) -> impl Iterator<Item = (NodeName, Result<Facts, Message>)> + 'a {
    context.cluster.nodes.iter().filter_map(move |node| {
        let survey = hosts.get(&node.name)?.survey.as_ref()?;
        let facts = survey.facts(context.cluster.client_network(node));
        Some((node.name.clone(), facts.map(|facts| Facts { python: python(context, node, survey), ..facts })))
    })
}

/// Returns the Python that the host's installation or the offline bundle prescribes.
fn python(context: &RunContext<'_>, node: &Node, survey: &Survey) -> Option<Version> {
    let os = survey.os.as_ref()?;
    let version =
        context.cluster.asked(Daemon::Patroni).1.unwrap_or(platform::of(os).ok()?.proven_version(Daemon::Patroni));
    let root =
        node.runs(ComponentName::Patroni).then(|| component::parts::program_root(ComponentName::Patroni, version));
    let bundled = context.bundle.map_or_default(|bundle| bundle.manifest.packages.as_slice());
    platform::prescribed_python(os, &survey.pythons, root.as_deref(), bundled)
}

/// The checks by what the hosts are alone.
pub(super) const fn by_what_they_are<'a>(context: &RunContext<'a>, hosts: &'a Hosts) -> Preflight<'a> {
    Preflight { cluster: context.cluster, hosts, desired: None, plan: None, cluster_state: None }
}
