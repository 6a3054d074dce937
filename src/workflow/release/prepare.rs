//! `quorate os prepare`: restricts a replica before the user upgrades its host.

use super::survey::observe;
use crate::apply::ApplyError;
use crate::apply::database::standing;
use crate::cluster::{Duty, NodeName, Standing, TextRules};
use crate::health::{Finding, WorkflowKind};
use crate::message::{Message, msg};
use crate::observe::Observation;
use crate::plan::admission::Command;
use crate::plan::{self, releases};
use crate::workflow::session::out_of_order;
use crate::workflow::stage::stages;
use crate::workflow::{Hosts, Remark, Section, Session, Stage, StageKind, Workflow, task};

/// The id of its refusals.
const PREPARATION: &str = "os.prepare";

/// One run of `os prepare`. It needs no record, because it is one change of one file.
pub struct Preparation {
    node: NodeName,
    is_canceled: bool,
    /// The state of the cluster, and the standing to set.
    decided: Option<(Observation, Standing)>,
    reports: Vec<Remark>,
    /// Whether the node had another standing.
    pub is_changed: bool,
}

impl Preparation {
    /// Creates the run.
    pub const fn new(node: NodeName, is_canceled: bool) -> Self {
        Self { node, is_canceled, decided: None, reports: Vec::new(), is_changed: false }
    }

    fn question(&self) -> Option<Message> {
        (self.is_changed && !self.is_canceled).then(|| msg!("To continue, type the cluster name:"))
    }

    fn refusals(&self, observation: &Observation) -> Vec<Finding> {
        let (node, state) = (&self.node, &observation.cluster_state);
        let mut refusals = plan::blocking_findings(&observation.health);
        if state.leader.as_ref() == Some(node) {
            refusals.push(Finding::down("change.leader", node, msg!("cannot prepare {node}: it is the leader")).remedy(msg!(
                "Run `quorate switchover` first. If the upgraded nodes are restricted, run `quorate os crossover` instead."
            )));
        }
        let others = observation.hosts.iter().filter(|(name, _)| *name != node);
        for (other, survey) in others.filter_map(|(name, host)| Some((name, host.survey.as_ref()?))) {
            if matches!(survey.standing.duty, Duty::Prepared(_)) {
                refusals.push(
                    Finding::down(PREPARATION, other, msg!("the upgrade of {other} is not finished")).remedy(msg!(
                        "Upgrade its host and run `quorate apply`, or run `quorate os prepare {other} --cancel`."
                    )),
                );
            }
        }
        refusals
    }

    fn effects(&self, session: &Session<'_>, observation: &Observation, wanted: &Standing) -> Vec<Remark> {
        let (node, state) = (&self.node, &observation.cluster_state);
        let mut standings = releases::stored(session.cluster, &observation.hosts);
        let warnings = releases::last_reader_warnings(session.cluster, state.leader.as_ref(), &standings, node);
        standings.insert(node.clone(), wanted.clone());
        let cost = releases::redundancy(session.cluster, state.leader.as_ref(), &standings);
        let found = &state.releases;
        // Every release so far has changed these rules.
        let usual = [TextRules::Libc, TextRules::Icu, TextRules::Utf8Classes].into();
        let leaves_leader =
            state.leader.as_ref().is_some_and(|leader| found.systems.get(leader) == found.systems.get(node));
        let stays = leaves_leader && found.dependents.as_ref().is_some_and(|dependents| dependents.depend_on(&usual));
        let effects = [
            Some(msg!("{node} loses its client sessions, rejects new ones and is not promoted automatically; {cost}.")),
            stays.then(|| {
                msg!("The databases depend on the host's collations, so expect this to last until `quorate os crossover`, which stops clients while it rebuilds indexes.")
            }),
        ];
        effects.into_iter().flatten().map(Remark::Effect).chain(warnings.into_iter().map(Remark::Warning)).collect()
    }
}

impl Workflow for Preparation {
    type Error = ApplyError;
    type Report = Remark;

    const KIND: WorkflowKind = WorkflowKind::Crossover;

    fn command(&self) -> Command {
        if self.is_canceled { Command::CancelPreparation } else { Command::PrepareHost }
    }

    #[inline]
    fn sections(&self) -> Vec<Section<Self>> {
        let action = if self.is_canceled { "cluster/cancel-os-preparation" } else { "cluster/prepare-os-upgrade" };
        let change =
            Section::Locked { hosts: Hosts::All, action, question: Self::question, stages: stages![Decide, Set] };
        vec![Section::Unlocked(Hosts::All, stages![Decide]), change]
    }

    fn take_reports(&mut self) -> Vec<Remark> {
        std::mem::take(&mut self.reports)
    }
}

/// Runs before the confirmation, and again under the lock.
struct Decide;

impl Stage<Preparation> for Decide {
    const NAME: &'static str = "decide";
    const KIND: StageKind = StageKind::Check;

    async fn run(&self, preparation: &mut Preparation, session: &Session<'_>) -> Result<(), ApplyError> {
        let (mut observation, node) = (observe(session).await?, &preparation.node);
        let survey = observation.hosts.get_mut(node).and_then(|host| host.survey.as_mut()).ok_or_else(out_of_order)?;
        let stored = survey.standing.clone();
        let wanted = if preparation.is_canceled {
            // The node gets what `apply` would give it without the preparation.
            survey.standing.duty = Duty::Restricted;
            let mut standings = releases::standings(session.cluster, &observation.hosts, &observation.cluster_state);
            standings.remove(node).ok_or_else(out_of_order)?
        } else {
            let release = survey.os.as_ref().ok_or_else(out_of_order)?.to_string();
            if survey.former_release().is_some() {
                let text = msg!("{node} still has the programs of its former release");
                return Err(task::refuse(
                    Finding::down(PREPARATION, node, text).remedy(msg!("Run `quorate apply` first.")),
                ));
            }
            task::permit(session, preparation.refusals(&observation))?;
            stored.with_duty(Duty::Prepared(release))
        };
        preparation.is_changed = wanted != stored;
        if preparation.decided.is_none() && preparation.question().is_some() {
            preparation.reports = preparation.effects(session, &observation, &wanted);
        }
        preparation.decided = Some((observation, wanted));
        Ok(())
    }
}

struct Set;

impl Stage<Preparation> for Set {
    const NAME: &'static str = "set-standing";

    async fn run(&self, preparation: &mut Preparation, session: &Session<'_>) -> Result<(), ApplyError> {
        let (observation, wanted) = preparation.decided.as_ref().ok_or_else(out_of_order)?;
        let (run, node) = (&session.run_with(Some(observation))?, &preparation.node);
        Box::pin(standing::set_after_draining(run, node, wanted)).await
    }
}
