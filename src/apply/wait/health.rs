//! Waits until the cluster is as wanted: asks it again and again, says what is missing, gives up at a limit.

use std::sync::LazyLock;
use std::time::Duration;

use tokio::time::Instant;

use super::progress::Patience;
use crate::apply::call::CALL;
use crate::apply::{ApplyError, Run};
use crate::cluster::{ComponentName, Endpoint, NodeName};
use crate::component::{self, Ends, Gate, Names, patroni};
use crate::health::{Finding, Level, Scope};
use crate::host::{Command, Fleet, Host, HostError};
use crate::message::{Message, ToMessage, msg, phrase};
use crate::observe::probe::{self, Depth};
use crate::observe::{Event, Events, Observation, RunContext, millis, pause_after};
use crate::plan::{Action, Verb};
use crate::verify;

/// The least time between two requests that make Patroni run its loop at once: each costs every host such a run.
const NUDGE: Duration = Duration::from_millis(500);
/// How long a wait hopes that what was not well before the run gets well by what it has changed.
const HOPE: Duration = Duration::from_secs(5);
/// How often a wait says that it still waits.
const HEARTBEAT: Duration = Duration::from_secs(5);

/// A gate that a run waits at.
pub(crate) struct Wait<'a> {
    /// What has to be well, and how long that may take.
    pub(crate) gate: Gate,
    /// Findings that this wait ignores, though the gate names them.
    pub(crate) excused: &'a [&'a str],
    /// What was not well before, and is no fault of what was changed.
    pub(crate) known: &'a [Finding],
    /// Whose journals to show if it takes too long; none if empty.
    pub(crate) unit: &'a str,
    /// Whether Patroni is asked to run its loop at once; by itself it does every `loop_wait` seconds.
    pub(crate) nudge: bool,
    /// The changed node, for a gate that needs no other answer.
    pub(crate) node: Option<&'a NodeName>,
}

impl Wait<'_> {
    /// Waits; returns the last judgement.
    pub(crate) async fn wait(
        &self,
        context: &RunContext<'_>,
        fleet: &Fleet,
        observation: &Observation,
        events: &Events,
    ) -> Result<Vec<Finding>, ApplyError> {
        let began = Instant::now();
        let mut patience = Patience::new(began);
        let mut told = began;
        let mut nudged = None;
        let until = self.gate.until.to_message();
        events
            .step("", crate::apply::waiting_for(&until), async {
                loop {
                    let asked = Instant::now();
                    // Only where that is judged, a row is written through the VIP and PostgreSQL asked what it knows of itself. New connections
                    // between the nodes are tried along with it.
                    let findings = self.gate.findings;
                    let of_database = |id: &&str| id.starts_with("sql") || id.starts_with("backup");
                    let sql = findings.is_empty() || findings.iter().any(of_database);
                    let whole = self.gate.scope == Scope::Everything && sql;
                    let depth = if whole { Depth::Everything } else { Depth::Health };
                    let mut probes = if let Some(node) = self.node.filter(|_| self.gate.own_answer) {
                        probe::ask_one(context, fleet, &observation.hosts, node).await
                    } else {
                        probe::ask(context, fleet, &observation.hosts, depth).await
                    };
                    let outside = outside(context, observation, events);
                    for name in &outside {
                        probes.insert(
                            (*name).clone(),
                            Err(msg!("the node is not a member of the cluster at this step").into()),
                        );
                    }
                    if whole && !outside.is_empty() {
                        probe::write_elsewhere(context, fleet, &observation.hosts, &mut probes).await;
                    }
                    let findings = observation.judge(context, &probes, self.gate.scope);
                    // Reads fail or are stale while replicas lag. That is caused by the workload, and is reported at the end.
                    let lags = findings.iter().any(|finding| finding.id == patroni::LAG);
                    let missing: Vec<Finding> = observation
                        .unexcused(context, findings.clone(), &outside)
                        .into_iter()
                        .filter(|finding| finding.level != Level::Ok && self.asks(finding))
                        .filter(|finding| !(lags && finding.id == "sql.read"))
                        .collect();
                    // The last look at everything is the last chance.
                    let hope = if whole { HOPE * 3 } else { HOPE };
                    if missing.is_empty()
                        || (began.elapsed() > hope && missing.iter().all(|finding| self.knows(finding)))
                    {
                        return Ok(findings);
                    }
                    if let Some(lost) = lost(fleet, &until) {
                        return Err(lost);
                    }
                    // Only who is waited for stops the clock.
                    let waits = |name: &NodeName| {
                        let mut missing = missing.iter().filter(|finding| !self.knows(finding));
                        missing.any(|finding| finding.nodes.is_empty() || finding.nodes.contains(name.as_str()))
                    };
                    let now = verify::cluster_state(context.cluster, &probes);
                    let moves = !self.gate.hurries && patience.look(&now, waits);
                    let spent = if self.gate.hurries { began.elapsed() } else { patience.spent() };
                    if spent > Duration::from_secs(self.gate.seconds) {
                        let (until, seconds) = (until.clone(), self.gate.seconds);
                        let journal = journals(fleet, self.unit).await;
                        return Err(ApplyError::Gate { until, seconds, missing, journal });
                    }
                    if told.elapsed() > HEARTBEAT {
                        told = Instant::now();
                        let missing = missing.iter().map(|finding| finding.text.clone()).collect();
                        events.send(Event::Waiting { until: until.clone(), missing, ms: millis(began.elapsed()) });
                    }
                    // A member whose copy has failed is seen stopped only until the next turn.
                    if self.nudge && !moves && nudged.is_none_or(|at: Instant| at.elapsed() >= NUDGE) {
                        nudged = Some(Instant::now());
                        nudge(context, fleet, observation, None).await;
                    }
                    pause_after(asked).await;
                }
            })
            .await
    }

    /// Whether it was so before. What is said of a replica changes its words with its state.
    fn knows(&self, finding: &Finding) -> bool {
        let replicas = patroni::OF_REPLICAS.contains(&finding.id) && !finding.nodes.is_empty();
        // Replicas that wait for a new password recover one at a time, as each gets its file.
        let same =
            |one: &Finding| one.id == finding.id && one.nodes.is_superset(&finding.nodes) && one.level == finding.level;
        // Two findings of one check on one subject can describe different faults, such as two different parameters. Only an identical
        // finding is excused, so that a change cannot add a fault unnoticed. The remedy changes once the cause is repaired.
        let equal = |one: &Finding| *one == Finding { remedy: one.remedy.clone(), ..finding.clone() };
        self.known.iter().any(|one| equal(one) || (replicas && same(one)))
    }

    fn asks(&self, finding: &Finding) -> bool {
        let names = |ids: &[&str]| ids.iter().any(|id| finding.id.starts_with(id));
        match self.gate.findings {
            [] => component::finding_kind(finding.id).ends != Ends::Never,
            ids => names(ids) && !names(self.excused),
        }
    }
}

/// Says for which host a run waits in vain: neither a line nor a lock that is lost comes back within it.
pub(crate) fn lost(fleet: &Fleet, until: &Message) -> Option<ApplyError> {
    let host = fleet.hosts().find(|host| host.is_fenced() || host.is_gone())?;
    let (name, step) = (host.name.to_string(), crate::apply::waiting_for(until));
    Some(ApplyError::Lost(if host.is_fenced() {
        HostError::Fenced { host: name, step }
    } else {
        HostError::Lost { host: name, step }
    }))
}

/// Returns the nodes that do not belong to the cluster at this moment: those that leave it, and those to which the component under way comes only
/// after it has told the others. What is said of them is no fault.
pub(crate) fn outside<'a>(
    context: &RunContext<'_>,
    observation: &'a Observation,
    events: &Events,
) -> Vec<&'a NodeName> {
    let (actions, states) = (&observation.plan.actions, events.actions());
    let mut leaving = actions.iter().filter(|action| action.verb == Verb::Leave).peekable();
    if leaving.peek().is_some() {
        let leaving = leaving.filter_map(|action| action.node.as_ref());
        let out = leaving.chain(&observation.cluster_state.voters.removed);
        return out.filter(|name| context.cluster.node(name).is_some()).collect();
    }
    let under_way = states.last().and_then(|(id, _)| actions.iter().find(|action| action.id == *id));
    let starts_later = |action: &&Action| {
        // Before a firewall lets newcomers in, nothing of them runs.
        let comes = action.node.as_ref().is_some_and(|name| !observation.cluster_state.members.contains(name));
        let waits = |one: &Action| one.component == action.component || (comes && one.component.is_firewall());
        action.verb == Verb::Start && under_way.is_some_and(waits) && !states.iter().any(|(id, _)| *id == action.id)
    };
    actions.iter().filter(starts_later).filter_map(|action| action.node.as_ref()).collect()
}

/// Findings that the cluster fixes by itself: a replica that is being copied, a route that no check has seen yet.
static FIXED_BY_ITSELF: LazyLock<Vec<&str>> = LazyLock::new(|| {
    let fixes = component::finding_kinds().filter(|kind| kind.ends == Ends::ByItself);
    fixes.map(|kind| kind.id).collect()
});

/// Waits for what the cluster fixes by itself.
///
/// # Errors
/// [`ApplyError::Gate`] with what is still missing at the limit.
pub(crate) async fn healed(
    context: &RunContext<'_>,
    fleet: &Fleet,
    observation: &Observation,
    events: &Events,
) -> Result<Vec<Finding>, ApplyError> {
    let gate = Gate::new(phrase!("replication and routing to settle"), Scope::Everything, &FIXED_BY_ITSELF, 60);
    Wait { gate, excused: &[], known: &[], unit: "", nudge: true, node: None }
        .wait(context, fleet, observation, events)
        .await
}

/// Where there is nothing to do but the cluster is not well, waits for what it fixes by itself, and takes its last answers over.
pub(crate) async fn fixed(context: &RunContext<'_>, fleet: &Fleet, observation: &mut Observation, events: &Events) {
    let ill =
        |finding: &Finding| finding.level != Level::Ok && FIXED_BY_ITSELF.iter().any(|id| finding.id.starts_with(id));
    if !observation.health.iter().any(ill) {
        return;
    }
    // If it does not, the findings say so.
    let _ = healed(context, fleet, observation, events).await;
    let probes = probe::ask(context, fleet, &observation.hosts, Depth::Everything).await;
    observation.health = observation.judge(context, &probes, Scope::Everything);
}

/// Returns what was not well before the run, if that only reloads: it may have nothing to do with it, and go on for hours.
pub(crate) fn known(observation: &Observation) -> &[Finding] {
    let reloads = observation
        .plan
        .actions
        .iter()
        .all(|action| matches!(action.verb, Verb::Sql | Verb::Write | Verb::Reload | Verb::Unmanage));
    if reloads { &observation.health } else { &[] }
}

/// Waits until everything is well after a change.
///
/// # Errors
/// [`ApplyError::Gate`] with what is still missing at the limit.
pub(crate) async fn settled(
    context: &RunContext<'_>,
    fleet: &Fleet,
    observation: &Observation,
    events: &Events,
) -> Result<Vec<Finding>, ApplyError> {
    let gate = Gate::new(phrase!("the cluster to pass all health checks"), Scope::Everything, &[], 60).patient();
    // A replica may copy for hours, whatever this run was about; and no route leads to it until it has.
    let copying = &observation.cluster_state.copying;
    let copies = |name: &String| copying.iter().any(|one| one.as_str() == name);
    let of_routes = |one: &Finding| component::finding_kind(one.id).names == Names::All && !copying.is_empty();
    let of_copies = |one: &&Finding| (!one.nodes.is_empty() && one.nodes.iter().all(copies)) || of_routes(one);
    let mut known = known(observation).to_vec();
    known.extend(observation.health.iter().filter(of_copies).cloned());
    known.extend(observation.health.iter().filter(|one| component::finding_kind(one.id).external).cloned());
    Wait { gate, excused: &[], known: &known, unit: ComponentName::Patroni.as_str(), nudge: true, node: None }
        .wait(context, fleet, observation, events)
        .await
        .map(|findings| verify::fold(context.cluster, findings))
}

/// Wakes every Patroni, or `only` one; one that does not listen yet is no failure. The request takes out a setting that nobody has: Patroni
/// compares, writes nothing, and looks at its cluster at once (api.py, `do_PATCH_config`).
async fn nudge(context: &RunContext<'_>, fleet: &Fleet, observation: &Observation, only: Option<&NodeName>) {
    let cluster = context.cluster;
    let question = |host: &Host| {
        let node = cluster.node(&host.name);
        let url = node.map(|node| cluster.url(Endpoint::Patroni, node) + "/config").unwrap_or_default();
        let asked = serde_json::json!({"method": "PATCH", "url": url, "body": {"quorate-wake": null}, "login": true, "timeout": 2});
        let python = observation.python(&host.name);
        Command::new("wake", msg!("triggering Patroni's HA loop"), r#"exec "$1" -I -c "$2""#)
            .args([python, CALL.to_owned()])
            .stdin(asked.to_string())
    };
    fleet.ask_some(|host| only.is_none_or(|name| *name == host.name).then(|| question(host))).await;
}

impl Run<'_> {
    /// Has every Patroni, or `only` one, look at its cluster at once.
    pub(crate) async fn nudge(&self, only: Option<&NodeName>) {
        nudge(self.context, self.fleet, self.observation, only).await;
    }

    /// Asks again and again until the answer is that nothing is missing, and has every Patroni, or `only` one, look at its cluster meanwhile.
    pub(crate) async fn poll(
        &self,
        until: Message,
        limit: Duration,
        only: Option<&NodeName>,
        mut ask: impl AsyncFnMut() -> Result<(), Vec<Finding>>,
    ) -> Result<(), ApplyError> {
        let began = Instant::now();
        loop {
            let asked = Instant::now();
            let Err(missing) = ask().await else { return Ok(()) };
            if began.elapsed() > limit {
                let (seconds, journal) = (limit.as_secs(), String::new());
                return Err(ApplyError::Gate { until, seconds, missing, journal });
            }
            self.nudge(only).await;
            pause_after(asked).await;
        }
    }
}

/// The last lines of a unit's journal on every host.
async fn journals(fleet: &Fleet, unit: &str) -> String {
    if unit.is_empty() {
        return String::new();
    }
    let mut text = String::new();
    for (name, answer) in fleet.ask_all(|_| last_lines(unit)).await {
        for line in answer.map(|output| output.text()).unwrap_or_default().lines() {
            text.extend([name.as_str(), " ", unit, ": ", line, "\n"]);
        }
    }
    text
}

/// The last lines of a unit's journal on one host; none if it can't be asked.
pub(crate) async fn journal(host: &Host, unit: &str) -> String {
    host.run(&last_lines(unit)).await.map(|output| output.text()).unwrap_or_default()
}

fn last_lines(unit: &str) -> Command {
    let script = r#"journalctl -u "$1" -n 12 --no-pager -o cat 2>/dev/null || systemctl status --no-pager -n 12 "$1""#;
    Command::new("log", msg!("reading the service log"), script).arg(unit)
}
