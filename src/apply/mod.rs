//! Carries out a plan on hosts: prepares everything, then activates in order behind gates. Emits events, prints nothing.
//!
//! Everything that can fail without harm comes first, on all hosts at once: downloads, builds, packages, staged and checked
//! files. Only then do files go live and services start, each stage behind a gate that asks the cluster itself.

mod call;
mod database;
mod destroy;
mod error;
mod install;
mod members;
mod operate;
mod other_runs;
mod packages_error;
mod record;
mod restore;
mod rollout;
mod wait;

pub use destroy::{Destroyed, destroy};
pub use error::{ApplyError, FailureKind, StepFailure};
pub use install::bundle::{BundleOrder, create_bundle};
pub use install::check::check;
pub use install::forecast::preview;
pub use operate::operate;
pub use packages_error::PackageFailure;
pub use record::forget_old;

use install::supply::Supplies;
use install::{build, forecast, supply};
use wait::health;

// Work on all hosts at once, on this task: it borrows the run, which tasks of their own could not.
use futures_util::future::join_all as all;
use tokio::time::Instant;

use crate::health::{Finding, Level, Verdict};
use crate::host::{Command, Fleet, Host, HostError, Output};
use crate::message::{Message, msg};
use crate::observe::{Event, Events, Observation, ObserveError, RunContext, VipWrite, millis};

/// What a run ended with.
#[derive(Debug)]
pub struct Outcome {
    /// Whether anything was changed.
    pub changed: bool,
    /// The generation that was proven and kept, if anything was changed.
    pub generation: Option<u32>,
    /// The final judgement.
    pub findings: Vec<Finding>,
    /// Whether this was only the first part of the way to a version: another run brings the next one.
    pub goes_on: bool,
}

impl Outcome {
    /// Returns whether the hosts' current generation is all that the inventory asks for.
    pub fn is_complete(&self) -> bool {
        !self.goes_on && (self.generation.is_some() || Verdict::of(&self.findings).level() == Level::Ok)
    }
}

/// Brings a cluster to what the inventory says, or says why not. `approve` sees what was observed and planned before anything
/// is changed, and may refuse it.
///
/// # Errors
/// [`ApplyError`]: its exit code tells whether anything was changed.
pub async fn apply(
    context: &RunContext<'_>,
    fleet: &mut Fleet,
    events: &Events,
    approve: impl AsyncFnOnce(&Observation) -> Result<(), ApplyError>,
) -> Result<Outcome, ApplyError> {
    // The part before this one may have been asked to stop.
    stop_here(events)?;
    events.send(Event::Phase { name: "observe" });
    let observation = look(context, fleet, events, None).await?;
    let part = observation.part.clone();
    let context = &RunContext { cluster: part.as_ref().unwrap_or(context.cluster), ..*context };
    supply::fits(context, &observation)?;
    if let Err(refused) = observation.permitted(context) {
        // What another run is just restarting looks like a fault, and is none.
        return Err(other_runs::at_work(fleet).await.unwrap_or_else(|| refused.into()));
    }
    if observation.plan.is_empty() {
        events.send(Event::Phase { name: "verify" });
        let mut observation = observation;
        health::fixed(context, fleet, &mut observation, events).await;
        let findings = observation.findings(context);
        events.send(Event::Judged { findings: findings.clone() });
        let proven = Verdict::of(&findings).level() == Level::Ok && !observation.is_kept();
        let generation = if proven { Some(keep(context, fleet, events, &observation).await?) } else { None };
        return Ok(Outcome { changed: false, generation, findings, goes_on: observation.detour.is_some() });
    }
    let asked = Instant::now();
    tokio::select! {
        approved = approve(&observation) => approved?,
        () = stay_connected(fleet) => {}
    }
    events.send(Event::Approved { actions: observation.plan.actions.len(), ms: millis(asked.elapsed()) });
    let holder = record::holder(context.operator)?;
    fleet.lock(&holder).await.map_err(locked)?;
    let outcome = locked_apply(context, fleet, events, &observation, &holder.run).await;
    fleet.unlock().await;
    outcome
}

/// Looks at the cluster. A member that a dead run has restarted may run and not serve yet, which looks like a fault: it gets some seconds.
/// `approved` is the observation before the lock was taken; without it, the lock is not ours yet.
async fn look(
    context: &RunContext<'_>,
    fleet: &Fleet,
    events: &Events,
    approved: Option<&Observation>,
) -> Result<Observation, ApplyError> {
    let until = Instant::now() + other_runs::PATIENCE;
    loop {
        let observation = match approved {
            Some(approved) => Box::pin(forecast::refresh(context, fleet, events, approved)).await?,
            None => Box::pin(preview(context, fleet, events, VipWrite::Tested)).await?,
        };
        let cluster = observation.part.as_ref().unwrap_or(context.cluster);
        let refused = observation.permitted(&RunContext { cluster, ..*context }).is_err();
        if !refused || observation.states().all(|node| node.undo.is_empty()) || Instant::now() > until {
            return Ok(observation);
        }
        // What another run is just restarting looks like that too.
        if approved.is_none()
            && let Some(working) = other_runs::at_work(fleet).await
        {
            return Err(working);
        }
        tokio::time::sleep(std::time::Duration::from_secs(2)).await;
    }
}

/// Keeps what is as wanted but is no generation: a run before this one ended before it could.
async fn keep(
    context: &RunContext<'_>,
    fleet: &mut Fleet,
    events: &Events,
    observation: &Observation,
) -> Result<u32, ApplyError> {
    let holder = record::holder(context.operator)?;
    fleet.lock(&holder).await.map_err(locked)?;
    let run = Run { id: holder.run, context, fleet, events, observation, supplies: Supplies::new() };
    let kept = async {
        other_runs::no_other_run(run.fleet, observation).await?;
        run.begins(Some(run.generation())).await?;
        let done = run.keep().await;
        run.ends(&done).await?;
        done
    }
    .await;
    fleet.unlock().await;
    kept
}

/// Keeps connections in use while somebody thinks about a question; never ends by itself.
async fn stay_connected(fleet: &Fleet) {
    loop {
        tokio::time::sleep(std::time::Duration::from_secs(20)).await;
        fleet.ask_all(|_| Command::new("stay-connected", msg!("keeping the SSH connection alive"), "true")).await;
    }
}

/// The part that changes something. What was approved is looked at once more: another run may have been here before the lock.
async fn locked_apply(
    context: &RunContext<'_>,
    fleet: &Fleet,
    events: &Events,
    approved: &Observation,
    id: &str,
) -> Result<Outcome, ApplyError> {
    other_runs::no_other_run(fleet, approved).await?;
    let again;
    let observation = if other_runs::fresh(approved) {
        approved
    } else {
        other_runs::hold_undo(fleet, events, approved).await?;
        again = look(context, fleet, events, Some(approved)).await?;
        again.permitted(context)?;
        if !again.plan.is_within(&approved.plan) {
            return Err(ApplyError::changed_since_planning());
        }
        &again
    };
    let mut run = Run { id: id.to_owned(), context, fleet, events, observation, supplies: Supplies::new() };
    events.send(Event::Phase { name: "fetch" });
    let order = run.order().await?;
    run.supplies = run.supplies().await?;
    run.begins(Some(run.generation())).await?;
    let done = run.carry_out(order).await;
    run.ends(&done).await?;
    let (findings, generation) = done?;
    events.send(Event::Judged { findings: findings.clone() });
    let changed = !observation.plan.is_empty();
    Ok(Outcome { changed, generation: Some(generation), findings, goes_on: approved.detour.is_some() })
}

/// A run under way.
pub(crate) struct Run<'a> {
    id: String,
    context: &'a RunContext<'a>,
    fleet: &'a Fleet,
    events: &'a Events,
    observation: &'a Observation,
    /// What each host is sent of a bundle's packages.
    supplies: Supplies,
}

impl Run<'_> {
    async fn carry_out(&self, order: build::Order<'_>) -> Result<(Vec<Finding>, u32), ApplyError> {
        self.events.send(Event::Phase { name: "install" });
        let programs = self.provide(order).await?;
        let again =
            Box::pin(forecast::with_installed_versions(self.context, self.fleet, self.events, self.observation))
                .await?;
        let observation = again.as_ref().unwrap_or(self.observation);
        let run = Run { id: self.id.clone(), observation, supplies: Supplies::new(), ..*self };
        run.install(&programs).await?;
        run.activate_and_verify().await
    }

    async fn activate_and_verify(&self) -> Result<(Vec<Finding>, u32), ApplyError> {
        self.events.send(Event::Phase { name: "activate" });
        self.events.set_serving(true);
        let activated = self.activate().await;
        self.events.set_serving(false);
        if activated.is_err() {
            // What did not go live must not lie about.
            let _ = on_all(self.fleet, |host| self.unstage(host)).await;
        }
        activated?;
        self.events.send(Event::Phase { name: "verify" });
        let findings = health::settled(self.context, self.fleet, self.observation, self.events).await?;
        Ok((findings, self.keep().await?))
    }
}

/// A lock that another run has is a refusal; anything else is a host that could not be asked.
fn locked(error: HostError) -> ApplyError {
    match error {
        HostError::Locked { .. } | HostError::LockedByUnknown { .. } => ApplyError::Locked(error),
        other => ObserveError::from(other).into(),
    }
}

/// Stops the run here if that was wished.
fn stop_here(events: &Events) -> Result<(), ApplyError> {
    events.wished_end().map_or(Ok(()), |code| Err(ApplyError::Stopped(code)))
}

/// Returns the step of a wait.
fn waiting_for(until: &Message) -> Message {
    msg!("waiting for {until}")
}

/// Runs one command on a host as a step; an exit code other than 0 is a failure of the step.
async fn step(events: &Events, host: &Host, command: Command) -> Result<Output, ApplyError> {
    events
        .step(host.name.as_str(), command.step.clone(), async {
            let output = host.run(&command).await.map_err(ApplyError::Lost)?;
            if output.success() {
                Ok(output)
            } else {
                Err(ApplyError::Step(Box::new(failure(host, &command, &output))))
            }
        })
        .await
}

/// What failed, and its last words: the last lines of both streams, standard error last.
fn failure(host: &Host, command: &Command, output: &Output) -> StepFailure {
    let text = format!("{}\n{}", output.text(), output.errors());
    let all: Vec<&str> = text.lines().filter(|line| !line.trim().is_empty()).collect();
    let said = all.get(all.len().saturating_sub(20)..).unwrap_or_default().join("\n");
    StepFailure {
        host: host.name.to_string(),
        step: command.step.clone(),
        kind: FailureKind::Exit,
        code: output.code,
        said,
    }
}

/// Runs the same work on all hosts at once, waits for all, and reports the first failure in the order of names.
async fn on_all<'a, F>(fleet: &'a Fleet, work: impl Fn(&'a Host) -> F) -> Result<(), ApplyError>
where
    F: Future<Output = Result<(), ApplyError>> + 'a,
{
    all(fleet.hosts().map(work)).await.into_iter().collect()
}
