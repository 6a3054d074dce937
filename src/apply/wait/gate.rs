//! The health check between two actions: polls the cluster until the findings that a [`HealthWait`] names are good.

use std::time::Duration;

use tokio::time::Instant;

use super::causes::{self, FailureWatch};
use super::progress::Progress;
use super::{logs, rejoin, state};
use crate::apply::error::ApplyError;
use crate::apply::poll::{Attempt, Pace, ensure_hosts_held, poll};
use crate::apply::run::Run;
use crate::apply::step::waiting_for;
use crate::cluster::{ComponentName, NodeName, NodeRole};
use crate::component::{self, ClearedBy, HealthWait, patroni};
use crate::health::{Finding, Level, Probes, Scope};
use crate::message::{Message, ToMessage, msg};
use crate::observe::probe::{self, Depth};
use crate::observe::{Events, Observation, RunContext};
use crate::plan::{Action, Verb};
use crate::verify;

/// The minimum time between two requests that trigger Patroni's HA loop.
const WAKE_INTERVAL: Duration = Duration::from_millis(500);
/// How long a wait gives the change to repair a fault that existed before the run.
const REPAIR_GRACE: Duration = Duration::from_secs(5);
/// The interval between progress messages.
const REPORT_INTERVAL: Duration = Duration::from_secs(5);

/// The longest time between two complete attempts of a check that needs the expensive probes.
const COMPLETE_ATTEMPT_INTERVAL: Duration = Duration::from_secs(15);

/// The queries of one attempt.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Queries {
    /// The state of the daemons.
    Members,
    /// SQL queries, a write through the entry address, and connections between the nodes, too.
    Clients,
    /// The scan of each database, and the tests of the programs and of a start, too.
    Everything,
}

/// The result of one attempt.
struct Answer {
    probes: Probes,
    findings: Vec<Finding>,
    /// The findings that keep the check from passing.
    missing: Vec<Finding>,
    /// Those of them that the run may have caused.
    new: Vec<Finding>,
}

/// One health check, with its exceptions.
pub(super) struct Check<'a> {
    /// The findings that must be good, and the time limit.
    pub(super) gate: HealthWait,
    /// Prefixes of finding ids that are ignored although the gate names them.
    pub(super) ignored: &'a [&'a str],
    /// Faults that existed before the run. They do not fail the check.
    pub(super) preexisting: &'a [Finding],
    /// The unit whose journal is shown on timeout; none if empty.
    pub(super) unit: &'a str,
    /// Whether to trigger Patroni's HA loop, which otherwise runs every `loop_wait` seconds.
    pub(super) wake: bool,
    /// Whether the run reports all findings of this check as its result.
    pub(super) ends_run: bool,
    /// The changed node, for a gate that concerns only that node.
    pub(super) node: Option<&'a NodeName>,
}

impl Check<'_> {
    /// Waits until the check passes, as one step. Returns all findings of the last attempt.
    pub(super) async fn wait(&self, run: &Run<'_>) -> Result<Vec<Finding>, ApplyError> {
        let until = self.gate.until.to_message();
        run.events.step("", waiting_for(&until), Box::pin(self.poll_until_passed(run, &until))).await
    }

    async fn poll_until_passed(&self, run: &Run<'_>, until: &Message) -> Result<Vec<Finding>, ApplyError> {
        let mut progress = Progress::new();
        let mut failures = FailureWatch::new();
        let mut woken = None;
        // Only the first attempt queries a single node. Its response cannot show that HAProxy is right to exclude a lagging
        // replica, because the lag is calculated from the responses of the leader and the replica.
        let mut single_node = self.only_node(run);
        // A full check is the last chance to see a repair take effect.
        let grace = if self.queries() > Queries::Members { REPAIR_GRACE * 3 } else { REPAIR_GRACE };
        let limit = Duration::from_secs(self.gate.seconds);
        let (mut last_complete, mut faults) = (Instant::now(), Vec::new());
        let last = poll(limit, Pace::Adaptive, async |timer| {
            // The attempts before a timeout are complete, because its error reports their findings.
            let is_late = timer.spent() + COMPLETE_ATTEMPT_INTERVAL > limit;
            let known = if is_late || last_complete.elapsed() > COMPLETE_ATTEMPT_INTERVAL { &[][..] } else { &faults };
            let Answer { probes, findings, missing, new } = if let Some(answer) = self.still_failing(run, known).await {
                answer
            } else {
                let answer = self.attempt(run, single_node.take(), self.queries()).await;
                (last_complete, faults) = (Instant::now(), answer.new.iter().map(|finding| finding.id).collect());
                answer
            };
            if missing.is_empty() || (new.is_empty() && timer.elapsed() > grace) {
                return Ok(Attempt::Done(Ok(findings)));
            }
            ensure_hosts_held(run.fleet, until)?;
            Box::pin(failures.check(run, until, &new)).await?;
            let awaited = |name: &NodeName| {
                new.iter().any(|finding| finding.nodes.is_empty() || finding.nodes.contains(name.as_str()))
            };
            let progressing =
                !self.gate.hurries && progress.update(&verify::cluster_state(run.context.cluster, &probes), awaited);
            if progressing {
                timer.extend();
            }
            if timer.report_due(REPORT_INTERVAL) {
                timer.report(run.events, until, &missing);
            }
            // Patroni reports a failed copy as stopped only until its next cycle, so it is not woken during a copy.
            if self.wake && !progressing && woken.is_none_or(|at: Instant| at.elapsed() >= WAKE_INTERVAL) {
                woken = Some(Instant::now());
                state::wake_patroni(run, None).await;
            }
            Ok(Attempt::Pending(Err(missing)))
        });
        match last.await? {
            Ok(findings) => Ok(findings),
            Err(missing) => {
                let missing = rejoin::with_reasons(run, missing).await;
                let journal = logs::of_all_hosts(run, self.unit).await;
                let error =
                    ApplyError::HealthWait { until: until.clone(), seconds: self.gate.seconds, missing, journal };
                Err(Box::pin(causes::explain(run, error)).await)
            }
        }
    }

    /// Returns the queries that the gate's findings need.
    fn queries(&self) -> Queries {
        let ids = self.gate.findings;
        let needs = |prefix| ids.iter().any(|id| id.starts_with(prefix));
        if self.gate.scope < Scope::Everything {
            Queries::Members
        } else if self.ends_run || ids.is_empty() || needs("backup") {
            Queries::Everything
        } else if needs("sql") {
            Queries::Clients
        } else {
            Queries::Members
        }
    }

    /// Runs the queries, and evaluates them.
    async fn attempt(&self, run: &Run<'_>, node: Option<&NodeName>, queries: Queries) -> Answer {
        let (probes, non_members) = Box::pin(self.probe(run, node, queries)).await;
        let findings = run.observation.evaluate(run.context, &probes, self.gate.scope);
        let missing = self.failing(run, &findings, &non_members);
        let is_new = |finding: &&Finding| {
            !self.is_preexisting(finding) && !self.is_caused_by_unhealthy_replicas(finding, &findings)
        };
        let new = missing.iter().filter(is_new).cloned().collect();
        Answer { probes, findings, missing, new }
    }

    /// Returns the result of cheaper queries if they still show one of these faults. It can only make the wait continue.
    async fn still_failing(&self, run: &Run<'_>, faults: &[&str]) -> Option<Answer> {
        if faults.is_empty() || self.queries() < Queries::Everything {
            return None;
        }
        let answer = self.attempt(run, None, Queries::Clients).await;
        answer.new.iter().any(|finding| faults.contains(&finding.id)).then_some(answer)
    }

    /// Returns the changed node if the check concerns no other node, and its own response can suffice.
    fn only_node(&self, run: &Run<'_>) -> Option<&NodeName> {
        // A node without Patroni cannot tell which member is the leader.
        self.node.filter(|node| self.gate.own_answer && run.context.cluster.has_role(node, NodeRole::Database))
    }

    /// Probes one node or all. Also returns the nodes that are not members at this step, whose responses are discarded.
    async fn probe<'r>(&self, run: &Run<'r>, node: Option<&NodeName>, queries: Queries) -> (Probes, Vec<&'r NodeName>) {
        let Run { context, fleet, events, observation } = *run;
        let units = self.gate.scope == Scope::Everything;
        let mut probes = match (node, queries) {
            (Some(node), _) => probe::ask_one(context, fleet, node, units).await,
            (None, Queries::Members) => probe::ask_all(context, fleet, Depth::Health, units).await,
            (None, Queries::Clients) => probe::ask_as_client(context, fleet).await,
            (None, Queries::Everything) => probe::ask(context, fleet, Depth::Everything).await,
        };
        let non_members = non_members(context, observation, events);
        for name in &non_members {
            probes.insert((*name).clone(), Err(msg!("the node is not a member of the cluster at this step").into()));
        }
        if queries > Queries::Members && !non_members.is_empty() {
            probe::write_elsewhere(context, fleet, &mut probes).await;
        }
        (probes, non_members)
    }

    /// Returns the findings that keep the check from passing.
    fn failing(&self, run: &Run<'_>, findings: &[Finding], non_members: &[&NodeName]) -> Vec<Finding> {
        // Reads fail or are stale while replicas lag. That is caused by the workload, and is reported at the end.
        let lags = findings.iter().any(|finding| finding.id == patroni::LAG);
        let mut failing = run.observation.without_skipped_hosts(run.context, findings.to_vec(), non_members);
        failing.retain(|finding| {
            finding.level != Level::Ok && self.requires(finding) && !(lags && finding.id == "sql.read")
        });
        if let Some(node) = self.node.filter(|_| self.gate.own_answer) {
            failing.retain(|finding| finding.subject == node.as_str());
        }
        failing
    }

    fn requires(&self, finding: &Finding) -> bool {
        let matches = |ids: &[&str]| ids.iter().any(|id| finding.id.starts_with(id));
        match self.gate.findings {
            [] => component::finding_kind(finding.id).ends != ClearedBy::Never,
            ids => matches(ids) && !matches(self.ignored),
        }
    }

    /// Returns whether a finding reports only faults that existed before the run.
    fn is_preexisting(&self, finding: &Finding) -> bool {
        let about_replicas = patroni::OF_REPLICAS.contains(&finding.id) && !finding.nodes.is_empty();
        // Replicas that wait for a new password recover one at a time, as each gets its file.
        let fewer_replicas =
            |old: &Finding| old.id == finding.id && old.level == finding.level && old.nodes.is_superset(&finding.nodes);
        self.preexisting.iter().any(|old| old.has_same_faults(finding) || (about_replicas && fewer_replicas(old)))
    }

    /// Returns whether a finding is explained by replicas that were not streaming before the run and still are not. Such a
    /// finding can appear at any time: HAProxy excludes a replica when its lag exceeds the limit, and the test read can go to
    /// any replica until then.
    fn is_caused_by_unhealthy_replicas(&self, finding: &Finding, current: &[Finding]) -> bool {
        let replicas = &finding.explaining_replicas;
        let reports_them = |other: &Finding| other.id == patroni::REPLICAS && other.nodes.is_superset(replicas);
        !replicas.is_empty() && self.preexisting.iter().any(reports_them) && current.iter().any(reports_them)
    }
}

/// Returns the nodes that are not members at this step: those that leave the cluster, and those on which the current
/// action's component starts later in the plan. Findings about them are not faults.
pub(crate) fn non_members<'a>(
    context: &RunContext<'_>,
    observation: &'a Observation,
    events: &Events,
) -> Vec<&'a NodeName> {
    let (actions, states) = (&observation.plan.actions, events.actions());
    let mut leaving = actions.iter().filter(|action| action.verb() == Verb::Leave).peekable();
    if leaving.peek().is_some() {
        let leaving = leaving.filter_map(Action::node);
        let out = leaving.chain(&observation.cluster_state.voters.removed);
        return out.filter(|name| context.cluster.node(name).is_some()).collect();
    }
    let under_way = states.last().and_then(|(id, _)| actions.iter().find(|action| action.id == *id));
    let starts_later = |action: &&Action| {
        // No service runs on a new node until the firewalls of the other nodes accept it.
        let comes = action.node().is_some_and(|name| !observation.cluster_state.members.contains(name));
        let waits = |one: &Action| {
            one.component() == action.component() || (comes && one.component().is_some_and(ComponentName::is_firewall))
        };
        action.verb() == Verb::Start && under_way.is_some_and(waits) && !states.iter().any(|(id, _)| *id == action.id)
    };
    actions.iter().filter(starts_later).filter_map(Action::node).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_fault_from_before_the_run_is_recognized_by_its_fields_and_not_by_its_text() {
        let finding = |text: &str| {
            Finding::degraded("postgresql.parameters", "cluster", Message::verbatim(text))
                .with_faults(["db01/work_mem"])
        };
        let gate = patroni::all_well(1);
        let check = Check {
            gate,
            ignored: &[],
            preexisting: &[finding("for 5 s")],
            unit: "",
            wake: false,
            ends_run: false,
            node: None,
        };
        assert!(check.is_preexisting(&finding("for 9 s")));
        let old = || finding("for 5 s");
        for new in [
            old().with_faults(["db01/jit"]),
            old().naming(["db02"]),
            Finding { level: Level::Down, ..old() },
            Finding { subject: "db01".to_owned(), ..old() },
            Finding { id: "postgresql.hba", ..old() },
        ] {
            assert!(!check.is_preexisting(&new), "{new:?}");
        }
    }

    #[test]
    fn an_unhealthy_replica_does_not_explain_a_fault_of_another_replica() {
        let finding = |id| Finding::degraded(id, "cluster", Message::default());
        let preexisting = &[finding(patroni::REPLICAS).naming(["db03"]), finding("host.room").naming(["db02"])];
        let check = Check {
            gate: patroni::all_well(1),
            ignored: &[],
            preexisting,
            unit: "",
            wake: false,
            ends_run: false,
            node: None,
        };
        let current = [finding(patroni::REPLICAS).naming(["db02", "db03"])];
        let is_explained = |replicas: &[&str]| {
            check.is_caused_by_unhealthy_replicas(&finding("haproxy.routes").explained_by(replicas), &current)
        };
        assert!(is_explained(&["db03"]));
        for replicas in [&[][..], &["db02"], &["db02", "db03"]] {
            assert!(!is_explained(replicas), "{replicas:?}");
        }
    }
}
