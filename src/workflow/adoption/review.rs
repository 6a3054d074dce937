//! Compares the old cluster with the inventory before anything is changed.

use std::rc::Rc;

use super::conclusion::discard;
use super::hosts::effects;
use super::{Adoption, Report};
use crate::apply::install::forecast;
use crate::apply::{ApplyError, other_runs};
use crate::health::{Finding, Level};
use crate::message::{Message, ToMessage, msg};
use crate::observe::{self, Extent, Observation, RunContext};
use crate::plan::{self, Verb};
use crate::workflow::{Session, Stage, StageKind, left_out, task};

/// The groups of preflight checks that concern the hosts themselves. The others would report the old cluster as an obstacle.
const HOST_CHECKS: [&str; 9] = ["os", "disk", "memory", "clock", "kernel", "host", "package", "version", "tls"];

/// The same for single checks.
const NETWORK_CHECKS: [&str; 3] = ["net.interface", "net.address", "net.firewall"];

fn host_refusals(context: &RunContext<'_>, observation: &Observation) -> impl Iterator<Item = Finding> {
    observation.preflight(context).into_iter().filter(|finding| {
        let group = finding.id.split('.').next().unwrap_or_default();
        finding.level == Level::Down && (HOST_CHECKS.contains(&group) || NETWORK_CHECKS.contains(&finding.id))
    })
}

/// Runs before the confirmation, and again under the lock.
pub(super) struct Review;

impl Stage<Adoption> for Review {
    const NAME: &'static str = "review";
    const KIND: StageKind = StageKind::Check;

    async fn is_complete(&self, adoption: &Adoption, _: &Session<'_>) -> Result<bool, ApplyError> {
        Ok(adoption.takeover.is_prepared)
    }

    async fn run(&self, adoption: &mut Adoption, session: &Session<'_>) -> Result<(), ApplyError> {
        let (context, fleet, events) = (session.context()?, session.fleet, session.events);
        left_out::require_hosts(fleet, &[].into())?;
        // The traces of an interrupted preparation would look like an installation.
        if adoption.has_traces {
            if let Some(holder) = other_runs::lock_holder(fleet).await.filter(|_| !fleet.is_locked()) {
                return Err(holder);
            }
            discard(adoption, session).await?;
        }
        let reading = Box::pin(observe::existing::read(fleet, context.cluster, context.secrets));
        let existing = events.step("", msg!("reading the old cluster"), reading).await?;
        let findings = plan::adoption::findings(&existing, context.cluster);
        task::permit(session, findings.iter().filter(|finding| finding.level == Level::Down).cloned().collect())?;
        let observation = match &adoption.reviewed {
            Some((_, earlier)) => Box::pin(forecast::refresh(context, fleet, events, earlier)).await?,
            None => Box::pin(forecast::preview(context, fleet, events, Extent::Plan)).await?,
        };
        task::permit(session, host_refusals(context, &observation).collect())?;
        if adoption.reviewed.is_none() {
            let preparations = observation.plan.actions.iter().filter(|action| action.verb() == Verb::Prepare);
            let preparations = preparations.filter_map(|action| {
                let reason = Message::clauses(action.why.iter().map(ToMessage::to_message));
                Some(msg!("{node}: {reason}", node = action.node()?))
            });
            // The losses that remain here have been accepted.
            let accepted = findings.into_iter().map(|one| Finding { level: one.level.min(Level::Degraded), ..one });
            adoption.reports.push(Report::Findings(accepted.collect()));
            adoption.reports.extend(preparations.chain(effects(adoption.goal)).map(Report::Effect));
        }
        adoption.reviewed = Some((existing, Rc::new(observation)));
        Ok(())
    }
}
