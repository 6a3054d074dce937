//! Observes all hosts: a survey, then the state of files and services, then the content of the files that differ. The health queries
//! run at the same time. Nothing is changed except one row of the probe table.

use std::collections::BTreeMap;

use tokio::time::Instant;

use super::fitness::{by_what_they_are, facts, facts_of_the_fit, one_system, unreadable};
use super::observation::evaluate;
use super::probe::{self, Depth};
use super::release::OtherRelease;
use super::surveys::ask_first;
use super::{Events, Observation, ObserveError, RunContext, archive_mode, damage, detours, startup};
use crate::cluster::{Cluster, Facts, NodeName, NodeRole, Standing};
use crate::component::{self, Desired, DesiredNode, Inputs, postgresql};
use crate::health::{Asked, ClusterState, Finding, Level, Probes, QueryResult, Scope, Unit};
use crate::host::{Command, Fleet, HostError, Output, split_answers};
use crate::message::{ToMessage, msg};
use crate::plan::{self, HostView, Hosts, PackageVersions};
use crate::verify;

/// The hosts that did not respond, each with its error. Their state is unknown.
pub(super) type Unreachable = BTreeMap<NodeName, HostError>;

/// Selects the queries of an observation by what the command does with it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Extent {
    /// The plan and its refusals. The observation has no health findings.
    Plan,
    /// The health findings too, except those that need a write or a test of the network.
    WithoutWrite,
    /// All findings of a run. It writes a row through the entry address and reads it back, which is the slowest query.
    Everything,
    /// As `Everything`, for a command that ends an outage. It does not wait for a host that is slow to run its checks.
    Urgent,
    /// As `WithoutWrite`, for such a command.
    UrgentWithoutWrite,
}

/// How an observation treats a host that is unsuitable for the cluster, or whose response cannot be parsed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Unfit {
    /// It fails, so nothing is changed.
    Refused,
    /// It continues without that host.
    Skipped,
}

/// Observes all hosts. Where a change needs an intermediate step (a version
/// that can't be reached at once, for instance), the plan covers the first step alone.
///
/// # Errors
/// [`ObserveError::Hosts`] when any of them does not respond, [`ObserveError::Refused`] when a host is unsuitable.
pub async fn observe(
    context: &RunContext<'_>,
    fleet: &Fleet,
    events: &Events,
    extent: Extent,
) -> Result<Observation, ObserveError> {
    observe_with(context, fleet, events, extent, &PackageVersions::new()).await
}

/// As [`observe`], with the files rendered for the package versions that the hosts are about to install.
pub(crate) async fn observe_with(
    context: &RunContext<'_>,
    fleet: &Fleet,
    events: &Events,
    extent: Extent,
    offered: &PackageVersions,
) -> Result<Observation, ObserveError> {
    let depth = match extent {
        Extent::Plan => Depth::Plan,
        Extent::WithoutWrite | Extent::UrgentWithoutWrite => Depth::Contents,
        Extent::Everything | Extent::Urgent => Depth::Everything,
    };
    let is_urgent = matches!(extent, Extent::Urgent | Extent::UrgentWithoutWrite);
    let look = async |context: &RunContext<'_>| {
        observe_hosts(context, fleet, events, depth, is_urgent, Unfit::Refused, offered).await
    };
    Box::pin(detours::first_stage(context, fleet.left_out().is_empty(), look)).await
}

/// Observes the hosts that respond, and returns all findings. A host that does not respond is a finding and not an error.
///
/// # Errors
/// [`ObserveError::Hosts`] when no host responds.
pub async fn verify(context: &RunContext<'_>, fleet: &Fleet) -> Result<Vec<Finding>, ObserveError> {
    Ok(verify_hosts(context, fleet).await?.1)
}

/// As [`verify`], with the observation that the findings come from.
pub(super) async fn verify_hosts(
    context: &RunContext<'_>,
    fleet: &Fleet,
) -> Result<(Observation, Vec<Finding>), ObserveError> {
    let (events, _received) = Events::channel();
    let (observation, _) =
        observe_hosts(context, fleet, &events, Depth::Messages, false, Unfit::Skipped, &PackageVersions::new()).await?;
    let mut findings = observation.findings(context);
    if let Some(release) = &observation.other_release {
        release.accept_files(&mut findings);
    }
    // Only `verify` reports this: it is no fault of the running cluster, so it must not change the result of `apply`.
    findings.extend(component::pgbackrest::restore_space(&observation.cluster_state));
    let checks = by_what_they_are(context, &observation.hosts);
    // Whose clock is years ahead takes all certificates for expired.
    let clocks = checks.clocks().into_iter().filter(|finding| finding.level != Level::Ok);
    findings.extend(checks.unfit().into_iter().chain(checks.mixed()).chain(clocks).map(|finding| {
        let finding = Finding { level: Level::Degraded, ..finding };
        // It had an interface for the VIP when it was installed.
        let lost = finding.id == "net.interface";
        let remedy = msg!("Run `ip -br addr` on the node to check its network interfaces.");
        if lost { finding.remedy(remedy) } else { finding }
    }));
    let state = &observation.cluster_state;
    if checks.mixed().is_empty() {
        let mixed = || state.releases.are_mixed().then(|| plan::admission::mixed_releases(state));
        let restricted = plan::releases::restriction_warning(context.cluster, state);
        findings.extend(restricted.map(|warning| warning.remedy(plan::releases::next_step(state))).or_else(mixed));
    }
    // Not for the gates of a run, nor for its end: an old version that was asked for is no reason to hold a change up.
    findings.extend(plan::bad_versions_running(context.cluster, &observation.hosts, &observation.cluster_state));
    findings.extend(plan::unmaintained_server(context.cluster, &observation.hosts));
    findings.extend(component::haproxy::missing_workaround(&observation.desired));
    Ok((observation, findings))
}

/// The state of the hosts, without the health of their services.
struct Inspection {
    hosts: Hosts,
    desired: Desired,
    /// Whether the facts of all hosts are known.
    complete: bool,
    absent: Unreachable,
    /// The hosts whose survey could not be parsed.
    unreadable: Probes,
}

/// Surveys the hosts, computes their target state, and queries how much of it they have.
async fn inspect(
    context: &RunContext<'_>,
    fleet: &Fleet,
    events: &Events,
    unfit: Unfit,
    offered: &PackageVersions,
) -> Result<Inspection, ObserveError> {
    let surveys = events.step("", msg!("collecting system information from all hosts"), ask_first(context, fleet));
    let (surveys, access) = tokio::join!(surveys, Box::pin(super::access::current(context.cluster, fleet)));
    let (mut hosts, answers, mut absent) = surveys?;
    let mut facts = match unfit {
        Unfit::Refused => {
            let facts = facts(context, &hosts, &answers)?;
            one_system(context, &hosts)?;
            facts
        }
        Unfit::Skipped => facts_of_the_fit(context, &hosts)?,
    };
    for (name, facts) in &mut facts {
        facts.packages.extend(offered.get(name).into_iter().flatten());
        facts.access = access;
    }
    let complete = facts.len() == context.cluster.nodes.len();
    let mut desired = wanted(context, facts, &mut hosts)?;
    if context.bundle.is_some() {
        // It stands for all archives.
        desired.nodes.values_mut().for_each(|node| node.repositories.clear());
    }
    let unreadable = unreadable(&hosts, &answers).map(|(name, error)| (name, Err(error.to_message().into()))).collect();
    // With many hosts, these outputs are most of the memory.
    drop(answers);
    let states = super::state::collect(fleet, &desired, &mut hosts);
    absent.extend(events.step("", msg!("checking files and services on all hosts"), states).await?);
    super::tls::check_missing_secret(context.cluster, &hosts)?;
    Ok(Inspection { hosts, desired, complete, absent, unreadable })
}

/// Observes the hosts that respond, and makes the plan.
async fn observe_hosts(
    context: &RunContext<'_>,
    fleet: &Fleet,
    events: &Events,
    depth: Depth,
    is_urgent: bool,
    unfit: Unfit,
    offered: &PackageVersions,
) -> Result<(Observation, Unreachable), ObserveError> {
    let began = Instant::now();
    let health = async { Ok(probe::ask_at(context, fleet, depth, Asked { is_urgent, ..Asked::default() }).await) };
    let (inspection, mut probes) = tokio::try_join!(Box::pin(inspect(context, fleet, events, unfit, offered)), health)?;
    let Inspection { mut hosts, mut desired, complete, mut absent, unreadable } = inspection;
    with_units(context.cluster, &mut probes, &hosts);
    probes.extend(unreadable);
    probes.extend(absent.iter().map(|(name, error)| (name.clone(), Err(probe::silence(error)))));
    if depth >= Depth::Everything {
        probe::write_elsewhere(context, fleet, &mut probes).await;
    }
    if depth > Depth::Plan && !is_urgent {
        Box::pin(startup::follow_up(context, fleet, &hosts, &desired, &mut probes)).await;
    }
    let mut cluster_state = verify::cluster_state(context.cluster, &probes);
    cluster_state.sites =
        Box::pin(super::site::before_installation(context.cluster, &hosts)).await.or(cluster_state.sites);
    cluster_state.migration =
        Box::pin(super::source::before_installation(context.cluster, fleet, &hosts)).await.map(Box::new);
    Box::pin(super::releases::decide(context, fleet, events, &mut hosts, &mut cluster_state, &mut desired)).await?;
    adjust_to_cluster(context, &hosts, &cluster_state, complete, &mut desired)?;
    absent.extend(read_differing(fleet, events, &desired, &mut hosts).await?);
    damage::replace(context.cluster, &desired, &mut hosts);
    let health = if depth > Depth::Plan { evaluate(context, &desired, &probes, Scope::Everything) } else { Vec::new() };
    let mut observation = Observation::planned(context, hosts, desired, cluster_state, health, began);
    if depth > Depth::Plan
        && let Some(release) = Box::pin(OtherRelease::find(context, fleet, &observation)).await
    {
        release.accept_settings(context.cluster, &probes, Scope::Everything, &mut observation.health);
        observation.other_release = Some(release);
    }
    Ok((observation, absent))
}

/// Keeps the parts of the target state that depend on what the cluster already has. `complete`: the facts of all hosts are known.
pub(super) fn adjust_to_cluster(
    context: &RunContext<'_>,
    hosts: &Hosts,
    state: &ClusterState,
    complete: bool,
    desired: &mut Desired,
) -> Result<(), ObserveError> {
    archive_mode::keep(context, hosts, state, desired)?;
    // Some parameters follow the smallest host, which may be the absent one: they stay as they are.
    desired.dcs = match plan::applied(hosts) {
        Some(applied) => postgresql::as_applied(context.cluster, desired.dcs.take(), &applied.settings, complete),
        None if complete => desired.dcs.take(),
        None => serde_json::Value::Null,
    };
    super::retained::extensions(context.cluster, hosts, state, desired);
    Ok(())
}

/// Returns all answers, or all failures.
///
/// # Errors
/// [`ObserveError::Hosts`] with every host that gave none.
pub fn all_or_error(
    answers: BTreeMap<NodeName, Result<Output, HostError>>,
) -> Result<BTreeMap<NodeName, Output>, ObserveError> {
    let (good, bad) = split_answers(answers);
    if bad.is_empty() { Ok(good) } else { Err(ObserveError::Hosts(bad.into_values().collect())) }
}

/// Computes the target state of all nodes, and records each host's paths. A host that did not respond gets the facts of another one.
pub(super) fn wanted(
    context: &RunContext<'_>,
    mut facts: BTreeMap<NodeName, Facts>,
    hosts: &mut Hosts,
) -> Result<Desired, ObserveError> {
    // Only the database nodes must share a system, so one of them is the model.
    let like = facts.iter().min_by_key(|(name, _)| !context.cluster.has_role(name, NodeRole::Database));
    if let Some(like) = like.map(|(_, facts)| Facts { standing: Standing::default(), ..facts.clone() }) {
        for node in &context.cluster.nodes {
            facts.entry(node.name.clone()).or_insert_with(|| like.clone());
        }
    }
    let inputs = Inputs { cluster: context.cluster, facts: &facts, secrets: context.secrets };
    let desired = component::desired(&inputs, context.templates)?;
    for node in inputs.nodes()? {
        let host = hosts.entry(node.node.name.clone()).or_default();
        host.facts = Some(node.facts.clone());
        host.folders = node.data_folders();
        host.postgresql = node.postgresql;
        host.programs = node.postgresql_bin_dir();
        host.python = node.patroni_python();
    }
    Ok(desired)
}

/// Adds the units of the state query to the results of the health queries.
fn with_units(cluster: &Cluster, probes: &mut Probes, hosts: &Hosts) {
    for (name, probe) in probes {
        let observed = hosts.get(name).and_then(|host| host.state.as_ref());
        if let (Ok(probe), Some(node), Some(observed)) = (probe, cluster.node(name), observed) {
            probe.units = QueryResult::Ok(verify::units(node, |unit| {
                let state = observed.units.get(unit).cloned().unwrap_or_default();
                Unit { active: state.active, enabled: state.enabled, restarts: state.restarts, is_held: state.is_held }
            }));
        }
    }
}

/// Reads the files that differ from their target state. Returns the hosts that did not respond.
async fn read_differing(
    fleet: &Fleet,
    events: &Events,
    desired: &Desired,
    hosts: &mut Hosts,
) -> Result<Unreachable, ObserveError> {
    let unclear = |(name, host): (&NodeName, &HostView)| {
        let wanted: &DesiredNode = desired.nodes.get(name)?;
        let node = host.state.as_ref()?;
        let paths = [plan::unclear(wanted, node), damage::copies(wanted, node)].concat();
        (!paths.is_empty()).then(|| (name.clone(), paths))
    };
    let paths: BTreeMap<NodeName, Vec<String>> = hosts.iter().filter_map(unclear).collect();
    if paths.is_empty() {
        return Ok(Unreachable::new());
    }
    let title = msg!("reading the files that differ from the inventory");
    let question = |paths: &Vec<String>| Command::new("live-files", title.clone(), plan::live_script()).args(paths);
    let answers = async { Ok::<_, ObserveError>(fleet.ask_some(|host| paths.get(&host.name).map(question)).await) };
    let (answers, absent) = split_answers(events.step("", title.clone(), answers).await?);
    for (name, output) in answers {
        let files = plan::live_files(&output.stdout).ok_or_else(|| {
            ObserveError::Unreadable(msg!(
                "could not parse the file contents from {name}: {error}",
                error = output.errors()
            ))
        })?;
        hosts.entry(name).or_default().live = files;
    }
    Ok(absent)
}
