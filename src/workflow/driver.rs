//! Runs a workflow: the connections, the admission, the confirmation, the lock and the history. `sequence.rs` runs its stages.

use super::{
    Cause, Confirmation, Frontend, Hosts, RunState, Section, Session, Stages, Workflow, WorkflowError, record,
    sequence, session,
};
use crate::apply::operate::{approve_and_lock, plan_operation, remaining_findings};
use crate::apply::record::{in_history, locked_and_recorded};
use crate::apply::rollout::activate;
use crate::apply::run::Run;
use crate::apply::step::{label, stop_if_requested};
use crate::apply::{ApplyError, Outcome, other_runs};
use crate::cluster::Cluster;
use crate::health::{ClusterState, Finding, UnfinishedWorkflow, WorkflowKind};
use crate::host::Fleet;
use crate::observe::{Events, Observation, ObserveError, Operator, RunContext, admit_in, brief_state};
use crate::plan::Action;
use crate::plan::admission::{Condition, Conditions, Decision, WORKFLOW, decide};
use crate::plan::site::about_other_site;

/// Runs one workflow once.
pub struct Driver<'a, F> {
    cluster: &'a Cluster,
    operator: &'a Operator,
    context: Option<&'a RunContext<'a>>,
    events: &'a Events,
    frontend: &'a F,
    state: &'a RunState,
}

impl<'a, F> Driver<'a, F> {
    /// Creates a driver. Only a workflow with a planned section needs `context`, so the others work without the secrets.
    pub fn new(
        cluster: &'a Cluster,
        operator: &'a Operator,
        context: Option<&'a RunContext<'a>>,
        events: &'a Events,
        frontend: &'a F,
        state: &'a RunState,
    ) -> Self {
        Self { cluster, operator, context, events, frontend, state }
    }

    /// Runs the stages that are not complete. Returns the outcome of the planned section, if there is one.
    pub async fn run<W: Workflow>(&self, workflow: &mut W) -> Result<Outcome, W::Error>
    where
        F: Frontend<W>,
    {
        let (sections, mut outcome) = (workflow.sections(), Outcome::UNCHANGED);
        for (index, section) in sections.iter().enumerate() {
            let ends_record = index + 1 == sections.len() && !workflow.keeps_record();
            match Box::pin(self.run_section(workflow, section, ends_record)).await {
                Ok(result) => outcome = result.unwrap_or(outcome),
                Err(error) => {
                    if index > 0 || self.state.has_written_record.get() {
                        Box::pin(self.abandon(workflow)).await;
                    }
                    return Err(error);
                }
            }
        }
        Ok(outcome)
    }

    /// Undoes the unlocked stages of a run that has failed or was stopped, and deletes its record unless work remains. Errors are
    /// ignored, because the command that cancels the workflow repeats this work.
    pub async fn abandon<W: Workflow>(&self, workflow: &mut W)
    where
        F: Frontend<W>,
    {
        let Ok(fleet) = self.frontend.connect(Hosts::Reachable).await else { return };
        let earlier = record::read(&fleet, false).await.ok().flatten().filter(|found| found.kind() == Some(W::KIND));
        let session = self.session(&fleet, earlier.as_ref());
        let cause = if self.state.is_declined.get() { Cause::Declined } else { Cause::LaterFailure };
        for section in workflow.sections().iter().rev().filter(|_| !self.state.has_passed_point_of_no_return.get()) {
            let Section::Unlocked(_, stages) = section else { continue };
            for stage in stages.0.iter().rev() {
                let _ = stage.undo(workflow, &session, cause).await;
            }
        }
        let is_own = earlier.as_ref().is_some_and(|found| found.record.sequence <= self.state.sequence.get());
        let may_delete = is_own && self.state.has_written_record.get();
        if may_delete && fleet.left_out().is_empty() && !workflow.is_unfinished(&session).await {
            let _ = record::delete(&fleet).await;
        }
        fleet.close().await;
    }

    async fn run_section<W: Workflow>(
        &self,
        workflow: &mut W,
        section: &Section<W>,
        is_last: bool,
    ) -> Result<Option<Outcome>, W::Error>
    where
        F: Frontend<W>,
    {
        if let Section::Locked { question, .. } = section
            && let Some(question) = question(workflow)
        {
            self.confirm(Confirmation::Question(question)).await?;
        }
        let hosts = match section {
            Section::Unlocked(hosts, _) | Section::Locked { hosts, .. } => *hosts,
            Section::Planned { .. } => Hosts::All,
        };
        let mut fleet = self.frontend.connect(hosts).await?;
        let run_list = async |workflow: &mut W, fleet: &Fleet, stages: &Stages<W>| {
            let earlier = self.admit(workflow, fleet, hosts).await?;
            self.run_stages(workflow, &self.session(fleet, earlier.as_ref()), stages).await?;
            Ok(self.finish::<W>(fleet, is_last).await?)
        };
        let result = match section {
            Section::Unlocked(_, stages) => run_list(workflow, &fleet, stages).await.map(|()| None),
            Section::Locked { action, stages, .. } => {
                let work = async |fleet: &Fleet| run_list(workflow, fleet, stages).await;
                locked_and_recorded(self.operator, &mut fleet, action, W::Error::code, work).await.map(|()| None)
            }
            Section::Planned { operation, is_confirmed, stages, afterwards } => {
                let planned = async {
                    let (context, asked) = self.context.zip(operation(workflow)).ok_or_else(session::out_of_order)?;
                    let (operation, observation) =
                        Box::pin(plan_operation(context, &fleet, self.events, &asked)).await?;
                    let approve = async |observation: &Observation| {
                        self.confirm(Confirmation::Plan {
                            operation: &operation,
                            observation,
                            is_confirmed: *is_confirmed,
                        })
                        .await
                    };
                    let perform = async |run: &Run<'_>, run_id: &str| {
                        let outcome = self.perform_plan(workflow, run, run_id, *stages, afterwards).await?;
                        self.finish::<W>(run.fleet, is_last).await.map(|()| Some(outcome))
                    };
                    approve_and_lock(context, &mut fleet, self.events, &operation, observation, approve, perform).await
                };
                Box::pin(planned).await.map_err(W::Error::from)
            }
        };
        fleet.close().await;
        self.state.is_changing_under_lock.set(false);
        result
    }

    /// Performs the actions of an approved plan one at a time, and verifies the cluster.
    async fn perform_plan<W: Workflow>(
        &self,
        workflow: &mut W,
        run: &Run<'_>,
        run_id: &str,
        stages_of: fn(&Action) -> Stages<W>,
        afterwards: &Stages<W>,
    ) -> Result<Outcome, ApplyError>
    where
        F: Frontend<W>,
    {
        let earlier = self.admit(workflow, run.fleet, Hosts::All).await?;
        let session = Session { observation: Some(run.observation), ..self.session(run.fleet, earlier.as_ref()) };
        let actions = async {
            for action in &run.observation.plan.actions {
                stop_if_requested(self.events)?;
                let stages = stages_of(action);
                if stages.0.is_empty() {
                    Box::pin(activate::run_action(run, run_id, action)).await?;
                } else {
                    let work = self.run_stages(workflow, &session, &stages);
                    self.events.action(&action.id, label(action), work).await.map_err(W::Error::into_action_error)?;
                }
            }
            Ok(())
        };
        in_history(run, run_id, None, activate::activating(run, actions)).await?;
        let findings = remaining_findings(run).await?;
        self.run_stages(workflow, &session, afterwards).await.map_err(W::Error::into_action_error)?;
        Ok(Outcome { changed: true, findings, ..Outcome::UNCHANGED })
    }

    async fn run_stages<W: Workflow>(
        &self,
        workflow: &mut W,
        session: &Session<'_>,
        stages: &Stages<W>,
    ) -> Result<(), W::Error>
    where
        F: Frontend<W>,
    {
        sequence::run(workflow, stages, session, self.frontend, self.state).await
    }

    async fn confirm<W: Workflow>(&self, confirmation: Confirmation<'_>) -> Result<(), ApplyError>
    where
        F: Frontend<W>,
    {
        let answer = self.frontend.confirm(confirmation).await;
        self.state.is_declined.set(matches!(answer, Err(ApplyError::Declined)));
        answer
    }

    fn session<'s>(&'s self, fleet: &'s Fleet, earlier: Option<&'s UnfinishedWorkflow>) -> Session<'s> {
        Session { cluster: self.cluster, fleet, events: self.events, earlier, context: self.context, observation: None }
    }

    /// Consults the admission table at the beginning of a section. Returns the record of the workflow that this one continues or ends.
    async fn admit<W: Workflow>(
        &self,
        workflow: &W,
        fleet: &Fleet,
        hosts: Hosts,
    ) -> Result<Option<UnfinishedWorkflow>, ApplyError> {
        let (cluster, command) = (workflow.site().unwrap_or(self.cluster), workflow.command());
        let (copies, state) =
            tokio::join!(record::copies(fleet, hosts == Hosts::All), Box::pin(brief_state(cluster, fleet)));
        let copies = copies?;
        let found = UnfinishedWorkflow::newest(copies.values());
        let own_copies = copies.iter().filter(|(node, _)| cluster.node(node).is_some()).map(|(_, copy)| copy);
        let is_at_other_site = UnfinishedWorkflow::newest(own_copies).map(|own| own.record).as_ref()
            != found.as_ref().map(|found| &found.record);
        let sequence = found.as_ref().map_or(0, |found| found.record.sequence);
        self.state.sequence.set(sequence.max(self.state.sequence.get()));
        let state = ClusterState { workflow: found.filter(|found| found.applies_to(cluster)), ..state };
        // The other workflow may be running. This run's own lock says nothing about that.
        if !fleet.is_locked()
            && Conditions::of(cluster, &state, None).admit(command).is_refused_by_workflow()
            && let Some(holder) = other_runs::lock_holder(fleet).await
        {
            return Err(holder);
        }
        // The commands that continue or cancel a workflow need the inventory of its site.
        let addressed = |findings: Vec<Finding>| {
            let address = |finding: Finding| {
                if is_at_other_site && finding.id == WORKFLOW { about_other_site(cluster, finding) } else { finding }
            };
            findings.into_iter().map(address).collect()
        };
        let warnings = match admit_in(cluster, &state, command) {
            Ok(warnings) => addressed(warnings),
            Err(ObserveError::Refused(refusals)) => return Err(ObserveError::Refused(addressed(refusals)).into()),
            Err(error) => return Err(error.into()),
        };
        if !self.state.has_warned.replace(true) {
            self.events.warn(warnings);
        }
        let has_record = state.workflow.is_some();
        let ended = state.workflow.filter(|found| decide(command, Condition::of_workflow(found)) == Decision::End);
        self.state.owns_record.set(self.state.owns_record.get() || ended.is_some());
        // The record of these workflows only names their command, but that of a restore or a reboot has its progress.
        let needs_no_record = matches!(W::KIND, WorkflowKind::Promotion | WorkflowKind::Rejoin | WorkflowKind::Cutover);
        self.state.keeps_other_record.set(needs_no_record && has_record && ended.is_none());
        Ok(ended)
    }

    /// Deletes the record after the last section. If the command must not be repeated, an error would only invite the user to repeat it.
    async fn finish<W: Workflow>(&self, fleet: &Fleet, is_last: bool) -> Result<(), ApplyError> {
        let deleted = if is_last { record::end::<W>(fleet, self.state).await } else { Ok(()) };
        if !W::IS_REPEATABLE && self.state.has_passed_point_of_no_return.get() { Ok(()) } else { deleted }
    }
}
