//! The observed state of all hosts, and the plan that was computed from it.

use std::collections::{BTreeMap, BTreeSet};

use tokio::time::Instant;

use super::release::OtherRelease;
use super::{ObserveError, RunContext};
use crate::cluster::{Cluster, ComponentName, Facts, NodeName};
use crate::component::{Desired, Inputs};
use crate::health::{ClusterState, ExpectedState, Finding, Level, Probes, Scope};
use crate::plan::admission::{Command, Conditions};
use crate::plan::{
    self, Forecasts, HostView, Hosts, IntermediateStage, ObservedNode, Operation, PackageVersions, Plan, PlanInputs,
    Preflight,
};
use crate::{platform, verify};

/// The responses of all hosts, their findings, and the plan.
pub struct Observation {
    /// The state of each host.
    pub hosts: Hosts,
    /// Their target state.
    pub desired: Desired,
    /// The leader and the standbys, as the cluster reports them.
    pub cluster_state: ClusterState,
    /// The results of the health checks.
    pub(crate) health: Vec<Finding>,
    /// The actions.
    pub plan: Plan,
    /// The command that they belong to.
    pub(crate) command: Command,
    /// Set if this plan leads only to an intermediate state.
    pub detour: Option<IntermediateStage>,
    /// The configuration of that intermediate state.
    pub(crate) part: Option<Cluster>,
    /// Set if the cluster is exactly as another release of quorate left it.
    pub(super) other_release: Option<OtherRelease>,
    /// When the observation began.
    pub(crate) began: Instant,
}

impl Observation {
    /// Plans `apply` for the state of the hosts.
    pub(super) fn planned(
        context: &RunContext<'_>,
        hosts: Hosts,
        desired: Desired,
        cluster_state: ClusterState,
        health: Vec<Finding>,
        began: Instant,
    ) -> Self {
        let plan = Plan::make(PlanInputs {
            cluster: context.cluster,
            desired: &desired,
            hosts: &hosts,
            cluster_state: &cluster_state,
        });
        let command = Command::Apply;
        Self {
            hosts,
            desired,
            cluster_state,
            health,
            plan,
            command,
            detour: None,
            part: None,
            other_release: None,
            began,
        }
    }

    /// As [`Observation::permitted`], for the checks that need no host.
    pub fn permitted_change(&self, context: &RunContext<'_>) -> Result<(), ObserveError> {
        refuse(context, self.checks(context).of_change())
    }

    /// Whether the preflight permits to go on.
    ///
    /// # Errors
    /// [`ObserveError::Refused`] with all that forbids it.
    pub fn permitted(&self, context: &RunContext<'_>) -> Result<(), ObserveError> {
        super::tls::check_omitted_key(context.cluster, &self.hosts)?;
        self.refuse_with_way_out(context, self.preflight(context))
    }

    /// As [`Observation::permitted`], for the checks of the packages alone.
    pub(crate) fn permitted_packages(&self, context: &RunContext<'_>) -> Result<(), ObserveError> {
        refuse(context, self.checks(context).packages())
    }

    /// Returns the versions that each node's files are rendered for, of the daemons with `install: package`.
    pub(crate) fn package_versions(&self, context: &RunContext<'_>) -> PackageVersions {
        let facts = self.facts();
        let inputs = Inputs { cluster: context.cluster, facts: &facts, secrets: context.secrets };
        let nodes = inputs.nodes().unwrap_or_default().into_iter();
        nodes
            .map(|node| {
                (
                    node.node.name.clone(),
                    platform::packaged(context.cluster).map(|one| (one, node.version(one))).collect(),
                )
            })
            .collect()
    }

    /// Records that the hosts are offered these versions, which must be the ones that the files are rendered for.
    pub(crate) fn set_package_versions(&mut self, offered: &PackageVersions) {
        for (name, daemons) in offered {
            if let Some(facts) = self.facts_mut(name) {
                facts.packages.extend(daemons);
            }
        }
    }

    /// Records the version of OpenSSL that each host's programs are built against.
    pub(crate) fn set_openssl(&mut self, forecasts: &Forecasts) {
        for (name, forecast) in forecasts {
            if let Some(facts) = self.facts_mut(name) {
                facts.openssl = forecast.openssl;
            }
        }
    }

    /// Adds the results of the simulated installations to the hosts and to the plan.
    pub(crate) fn set_forecasts(&mut self, forecasts: &Forecasts) {
        self.set_openssl(forecasts);
        for (name, forecast) in forecasts {
            self.plan.add_forecast(name, forecast);
            self.hosts.entry(name.clone()).or_default().forecast = Some(forecast.clone());
        }
    }

    fn facts_mut(&mut self, name: &NodeName) -> Option<&mut Facts> {
        self.hosts.get_mut(name)?.facts.as_mut()
    }

    /// Replaces the plan with that of an operator's request.
    ///
    /// # Errors
    /// [`ObserveError::Refused`] with all that forbids it.
    pub(crate) fn plan_operation(
        &mut self,
        context: &RunContext<'_>,
        operation: &Operation,
    ) -> Result<(), ObserveError> {
        // A run's own pause ends by itself within minutes: it is none that an operator could rely on.
        let ends = self.states().any(|node| node.undo.contains("pause"));
        self.cluster_state.paused &= !(ends && *operation == Operation::Pause);
        let actions = operation.actions(context.cluster, &self.cluster_state);
        self.plan = Plan { actions, ..Plan::default() };
        self.command = operation.command();
        if let Operation::Upgrade(upgrade) = operation {
            for (name, host) in &mut self.hosts {
                host.offered_server = upgrade.offers.get(name).map(|offer| offer.offered.clone());
            }
        }
        let admission = self.checks(context).admission(self.command);
        let mut findings = admission.refusals.clone();
        if !admission.is_refused_by_workflow() {
            // A restore in place has stopped all members.
            if self.command != Command::RestoreInPlace {
                findings.extend(self.checks(context).moment());
            }
            let health = self.without_skipped_hosts(context, self.health.clone(), &[]);
            findings.extend(operation.refusals(context.cluster, &self.cluster_state, &health));
        }
        self.refuse_with_way_out(context, findings)
    }

    /// Returns the warnings of the admission table for the plan.
    pub fn warnings(&self, context: &RunContext<'_>) -> Vec<Finding> {
        let mut warnings = self.checks(context).admission(self.command).warnings;
        if self.command == Command::Apply {
            warnings.extend(plan::releases::restriction_warning(context.cluster, &self.cluster_state));
            warnings.extend(crate::component::pgbackrest::missing_backups(context.cluster));
        }
        if matches!(self.command, Command::Apply | Command::MinorUpgrade) {
            warnings.extend(plan::untested_versions(context.cluster, &self.desired, &self.hosts));
        }
        warnings
    }

    /// As [`refuse`], with the command that restores writes after an unfinished workflow.
    fn refuse_with_way_out(&self, context: &RunContext<'_>, findings: Vec<Finding>) -> Result<(), ObserveError> {
        let mut result = refuse(context, findings);
        if let Err(ObserveError::Refused(refusals)) = &mut result {
            Conditions::of(context.cluster, &self.cluster_state, None).name_way_out(refusals);
        }
        result
    }

    /// Returns whether every host has recorded its live state as the current generation, so that a rollback would find it.
    pub(crate) fn is_recorded(&self) -> bool {
        let newest = self.states().filter_map(|node| node.applied.as_ref()).map(|one| one.generation).max();
        self.desired.nodes.iter().all(|(name, wanted)| {
            let applied = self.state(name).and_then(|node| Some((node, node.applied.as_ref()?)));
            applied.is_some_and(|(node, applied)| {
                Some(applied.generation) == newest
                    && node.begun.is_empty()
                    && applied.extensions == self.desired.extensions
                    // Only database nodes store the settings.
                    && (applied.settings == self.desired.dcs || self.cluster_state.without_database.contains(name))
                    && wanted.files.iter().all(|file| node.sums.get(&file.path) == applied.sums.get(&file.path))
            })
        })
    }

    /// Everything that can be said of the cluster: what its hosts answered, and in what they are not as the inventory says.
    pub fn findings(&self, context: &RunContext<'_>) -> Vec<Finding> {
        let mut findings = self.health.clone();
        findings.extend(plan::drift_findings(&self.plan, &self.hosts));
        // The usual hint of these findings is `quorate apply`, which would hide the loss.
        if let Some(hint) = self.plan.recovery_hint(context.cluster) {
            let names_loss = |one: &&mut Finding| ["postgresql.roles", "host.configuration"].contains(&one.id);
            let faults = findings.iter_mut().filter(names_loss).filter(|one| one.level != Level::Ok);
            faults.for_each(|one| one.remedy = hint.clone());
        }
        verify::fold(context.cluster, findings)
    }

    /// Returns what is known to be bad of the versions that the inventory asks for.
    pub fn bad_versions(&self, cluster: &Cluster) -> Vec<Finding> {
        plan::bad_versions_planned(cluster, &self.desired, &self.hosts, Some(&self.cluster_state))
    }

    /// All preflight findings.
    pub fn preflight(&self, context: &RunContext<'_>) -> Vec<Finding> {
        self.checks(context).evaluate()
    }

    fn checks<'a>(&'a self, context: &RunContext<'a>) -> Preflight<'a> {
        Preflight {
            cluster: context.cluster,
            hosts: &self.hosts,
            desired: Some(&self.desired),
            plan: Some(&self.plan),
            cluster_state: Some(&self.cluster_state),
        }
    }

    /// Removes the findings that concern only skipped hosts, or hosts that are `outside` the cluster at this moment.
    pub(crate) fn without_skipped_hosts(
        &self,
        context: &RunContext<'_>,
        findings: Vec<Finding>,
        outside: &[&NodeName],
    ) -> Vec<Finding> {
        let away = plan::left_out(context.cluster, &self.hosts).chain(outside.iter().copied());
        let away: BTreeSet<String> = away.map(|name| format!("host.answers {name}")).collect();
        if away.is_empty() {
            return findings;
        }
        let of_it = |finding: &Finding| {
            let own = format!("{} {}", finding.id, finding.subject);
            let replicas = &finding.explaining_replicas;
            away.contains(finding.follows.as_ref().unwrap_or(&own))
                || (!replicas.is_empty() && replicas.iter().all(|name| away.contains(&format!("host.answers {name}"))))
        };
        verify::fold(context.cluster, findings).into_iter().filter(|finding| !of_it(finding)).collect()
    }

    /// What a plan is made from.
    pub fn situation<'a>(&'a self, context: &RunContext<'a>) -> PlanInputs<'a> {
        PlanInputs {
            cluster: context.cluster,
            desired: &self.desired,
            hosts: &self.hosts,
            cluster_state: &self.cluster_state,
        }
    }

    /// Evaluates new results of the health queries.
    pub(crate) fn evaluate(&self, context: &RunContext<'_>, probes: &Probes, scope: Scope) -> Vec<Finding> {
        let mut findings = evaluate(context, &self.desired, probes, scope);
        // A run that applies this release's configuration must wait for it.
        let keeps_configuration = self.plan.nodes.is_empty() && self.plan.settings.changes.is_empty();
        if let Some(release) = self.other_release.as_ref().filter(|_| keeps_configuration) {
            release.accept_settings(context.cluster, probes, scope, &mut findings);
        }
        findings
    }

    /// Returns a host's state, if it could be asked.
    pub(crate) fn state(&self, name: &NodeName) -> Option<&ObservedNode> {
        self.hosts.get(name)?.state.as_ref()
    }

    /// Returns the states of all hosts.
    pub(crate) fn states(&self) -> impl Iterator<Item = &ObservedNode> {
        self.hosts.values().filter_map(|host| host.state.as_ref())
    }

    /// Returns a host's facts.
    pub(crate) fn facts_of(&self, name: &NodeName) -> Option<&Facts> {
        self.hosts.get(name)?.facts.as_ref()
    }

    /// Returns the facts of all hosts, as files are made from them.
    pub(crate) fn facts(&self) -> BTreeMap<NodeName, Facts> {
        let facts = |(name, host): (&NodeName, &HostView)| Some((name.clone(), host.facts.clone()?));
        self.hosts.iter().filter_map(facts).collect()
    }

    /// Returns the data directory of PostgreSQL on a host.
    pub(crate) fn data_dir(&self, name: &NodeName) -> &str {
        self.hosts.get(name).map_or("", |host| host.folder(ComponentName::Postgresql))
    }

    /// Returns the interpreter with Patroni's libraries on a host. It is that of the running Patroni if the target version is neither
    /// installed nor part of the plan, as in an operator's command between an upgrade of quorate and the next `apply`.
    pub(crate) fn python(&self, name: &NodeName) -> String {
        let target = self.hosts.get(name).map_or_default(|host| host.python.clone());
        let running = self.state(name).and_then(|state| {
            let is_installed = state.programs.keys().any(|root| target.starts_with(&format!("{root}/")));
            let is_planned = self.plan.nodes.contains_key(name);
            let program = &state.units.get(&ComponentName::Patroni.unit())?.program;
            (!is_installed && !is_planned && program.contains("/python")).then_some(program)
        });
        running.cloned().unwrap_or(target)
    }
}

/// Refuses to go on if any finding forbids it that is not to be ignored.
fn refuse(context: &RunContext<'_>, findings: Vec<Finding>) -> Result<(), ObserveError> {
    let forbids = |finding: &Finding| finding.level == Level::Down && !context.ignored.contains(finding.id);
    let refusals: Vec<Finding> = findings.into_iter().filter(forbids).collect();
    if refusals.is_empty() { Ok(()) } else { Err(ObserveError::Refused(refusals)) }
}

/// Evaluates the results of the health queries.
pub(super) fn evaluate(context: &RunContext<'_>, desired: &Desired, probes: &Probes, scope: Scope) -> Vec<Finding> {
    let wanted = ExpectedState { dcs: &desired.dcs, hba: desired.hba.as_slice() };
    verify::evaluate(context.cluster, wanted, probes, scope)
}
