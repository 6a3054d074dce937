//! What an operator asks of a running cluster beside its inventory: the same look, lock, journal, steps and gates as a change of it.

use std::time::Instant;

use super::install::build::Workshop;
use super::{ApplyError, Outcome, Run, Supplies, health, locked, other_runs, record, stop_here};
use crate::cluster::ComponentName;
use crate::component::Gate;
use crate::health::{Finding, Level, Scope};
use crate::host::Fleet;
use crate::message::phrase;
use crate::observe::{Event, Events, Observation, RunContext, VipWrite, millis, observe};
use crate::plan::{Operation, Verb, not_well};
use crate::verify;

/// Does what an operator asks, if it is possible at this moment and approved. The outcome's findings are what is not well after it.
///
/// # Errors
/// [`ApplyError`]: its exit code tells whether anything was changed.
pub async fn operate(
    context: &RunContext<'_>,
    fleet: &mut Fleet,
    events: &Events,
    operation: &Operation,
    approve: impl AsyncFnOnce(&Observation) -> Result<(), ApplyError>,
) -> Result<Outcome, ApplyError> {
    stop_here(events)?;
    events.send(Event::Phase { name: "observe" });
    let mut observation = look(context, fleet, events, operation).await?;
    let offered;
    let operation = if let Operation::Upgrade(asked) = operation {
        let workshop = Workshop { context, fleet, events };
        offered = Operation::Upgrade(workshop.offers(&observation, asked).await?);
        &offered
    } else {
        operation
    };
    observation.turn_to(context, operation)?;
    if observation.plan.is_empty() {
        return Ok(Outcome { changed: false, generation: None, findings: Vec::new(), goes_on: false });
    }
    let asked = Instant::now();
    tokio::select! {
        approved = approve(&observation) => approved?,
        () = super::stay_connected(fleet) => {}
    }
    events.send(Event::Approved { actions: observation.plan.actions.len(), ms: millis(asked.elapsed()) });
    let holder = record::holder(context.operator)?;
    fleet.lock(&holder).await.map_err(locked)?;
    let done = async {
        other_runs::no_other_run(fleet, &observation).await?;
        if !other_runs::fresh(&observation) {
            look_again(context, fleet, events, operation, &mut observation).await?;
        }
        let run = Run { id: holder.run, context, fleet, events, observation: &observation, supplies: Supplies::new() };
        run.operated().await
    };
    let done = done.await;
    fleet.unlock().await;
    done
}

/// Looks at the cluster; what fixes itself within seconds is waited for.
async fn look(
    context: &RunContext<'_>,
    fleet: &Fleet,
    events: &Events,
    operation: &Operation,
) -> Result<Observation, ApplyError> {
    let mut observation = observe(context, fleet, events, VipWrite::Tested).await?;
    // Whoever asks for these does it because of what does not come back by itself.
    let waits =
        !matches!(operation, Operation::Remove(_) | Operation::Recover(_) | Operation::Failover(_) | Operation::Resume);
    if waits && !not_well(&observation.unexcused(context, observation.health.clone(), &[])).is_empty() {
        // A replica that has just restarted, a standby that is not chosen yet: both come by themselves.
        health::fixed(context, fleet, &mut observation, events).await;
        observation = observe(context, fleet, events, VipWrite::Tested).await?;
    }
    Ok(observation)
}

/// Whoever was asked may have thought for long: a node that has come to lead since then is not taken out, and no other's data is exchanged.
async fn look_again(
    context: &RunContext<'_>,
    fleet: &Fleet,
    events: &Events,
    operation: &Operation,
    approved: &mut Observation,
) -> Result<(), ApplyError> {
    let mut now = look(context, fleet, events, operation).await?;
    now.turn_to(context, operation)?;
    if now.plan.is_empty() || !now.plan.is_within(&approved.plan) {
        return Err(ApplyError::changed_since_planning());
    }
    *approved = now;
    Ok(())
}

impl Run<'_> {
    async fn operated(&self) -> Result<Outcome, ApplyError> {
        self.begins(None).await?;
        self.events.send(Event::Phase { name: "activate" });
        self.events.set_serving(true);
        let done = self.activate().await;
        self.events.set_serving(false);
        self.ends(&done).await?;
        done?;
        self.events.send(Event::Phase { name: "verify" });
        let does = |verbs: &[Verb]| self.observation.plan.actions.iter().any(|action| verbs.contains(&action.verb));
        // Who goes on alone stays so until others are added.
        let alone = does(&[Verb::Recover, Verb::Failover]);
        let healed = async {
            if alone {
                // The lease of a leader that is lost is among its data, and ends first.
                let until = phrase!("a leader to accept writes");
                let leads = Gate::new(until, Scope::Everything, &["patroni.leader", "sql.write"], 120);
                return self.wait(leads, ComponentName::Patroni.as_str()).await.map(|()| Vec::new());
            }
            health::healed(self.context, self.fleet, self.observation, self.events).await
        };
        // What follows from what was asked: a paused cluster, a node that is none of it any more, restored data whose first backup has just begun.
        let expected = |finding: &Finding| match finding.id {
            "patroni.flags" => does(&[Verb::Pause]),
            "backup.last" => does(&[Verb::Restore]),
            _ => does(&[Verb::Leave]),
        };
        let findings = match healed.await {
            Ok(findings) => {
                let findings = verify::fold(self.context.cluster, findings);
                findings.into_iter().filter(|finding| finding.level != Level::Ok && !expected(finding)).collect()
            }
            // It is done all the same; how the cluster stands is the answer.
            Err(ApplyError::Gate { missing, .. }) => missing,
            Err(error) => return Err(error),
        };
        Ok(Outcome { changed: true, generation: None, findings, goes_on: false })
    }
}
