//! Runs one list of stages. It decides where a run continues, and what is undone after a failure.

use std::cell::Cell;
use std::ops::Range;

use super::stage::{AnyStage, Enclosed, Step};
use super::{Cause, Frontend, RunState, Session, StageKind, Stages, Workflow, record};
use crate::message::ToMessage;

/// A list of stages, or the part of it that a stage encloses.
pub(super) struct Sequence<'a, W: Workflow, F> {
    stages: &'a [Box<dyn AnyStage<W>>],
    range: Range<usize>,
    session: &'a Session<'a>,
    frontend: &'a F,
    state: &'a RunState,
    /// A failure is undone once, inside the enclosing stages. So pooled clients still wait during a rollback.
    is_undone: &'a Cell<bool>,
    is_enclosed: bool,
}

/// Runs the stages that are not complete.
pub(super) async fn run<W: Workflow>(
    workflow: &mut W,
    stages: &Stages<W>,
    session: &Session<'_>,
    frontend: &impl Frontend<W>,
    state: &RunState,
) -> Result<(), W::Error> {
    let (stages, is_undone) = (stages.0.as_slice(), &Cell::new(false));
    Sequence { stages, range: 0..stages.len(), session, frontend, state, is_undone, is_enclosed: false }
        .run(workflow)
        .await
}

impl<W: Workflow, F: Frontend<W>> Enclosed<W> for Sequence<'_, W, F> {
    fn run<'a>(&'a self, workflow: &'a mut W) -> Step<'a, W> {
        Box::pin(async move {
            let mut index = self.range.start;
            while let Some(stage) = self.stages.get(index).filter(|_| index < self.range.end) {
                let next = self.run_stage(workflow, index, stage.as_ref()).await;
                for report in workflow.take_reports() {
                    self.frontend.show(report).await;
                }
                match next {
                    Ok(next) => index = next,
                    Err(cause) => return Err(self.undo(workflow, index, cause).await),
                }
            }
            Ok(())
        })
    }
}

impl<W: Workflow, F: Frontend<W>> Sequence<'_, W, F> {
    /// Returns the point of no return with its index, if it comes after a stage.
    fn point_after(&self, index: usize) -> Option<(usize, &dyn AnyStage<W>)> {
        let mut later = self.stages.iter().map(Box::as_ref).enumerate().skip(index + 1);
        later.find(|(_, stage)| stage.describe().1 == StageKind::PointOfNoReturn)
    }

    /// Returns the index of the next stage to run.
    async fn run_stage(&self, workflow: &mut W, index: usize, stage: &dyn AnyStage<W>) -> Result<usize, W::Error> {
        let (Self { session, frontend, state, .. }, (name, kind, title)) = (self, stage.describe());
        let point = self.point_after(index);
        // An earlier run has completed the point of no return, so no change before it may be repeated.
        if let Some((place, point)) = point.filter(|_| kind != StageKind::Check)
            && point.is_complete(workflow, session).await?
        {
            return Ok(place);
        }
        let mut next = index + 1;
        if !stage.is_complete(workflow, session).await? {
            state.enter::<W>(kind, session.fleet.is_locked());
            // Clients wait for the enclosed stages, so only the outermost one is recorded.
            if !self.is_enclosed {
                record::begin_stage(workflow, session.fleet, state, name, kind).await?;
            }
            frontend.at_boundary(name);
            match title {
                Some(title) => session.events.step("", title.to_message(), stage.run(workflow, session)).await?,
                None => stage.run(workflow, session).await?,
            }
            frontend.at_boundary(name);
            if let Some((place, _)) = point.filter(|_| kind == StageKind::Enclosing) {
                stage
                    .enclose(workflow, session, &Sequence { range: next..place + 1, is_enclosed: true, ..*self })
                    .await?;
                next = place + 1;
            }
        }
        if kind == StageKind::PointOfNoReturn {
            state.has_passed_point_of_no_return.set(true);
        }
        Ok(next)
    }

    /// Undoes the failed stage and those before it, the last one first. It undoes none after the point of no return.
    async fn undo(&self, workflow: &mut W, failed: usize, error: W::Error) -> W::Error {
        if self.is_undone.replace(true) || self.state.has_passed_point_of_no_return.get() {
            return error;
        }
        let (mut cause, mut undone) = (Cause::OwnFailure, Ok(()));
        for stage in self.stages.iter().take(failed + 1).rev() {
            undone = stage.undo(workflow, self.session, cause).await;
            if undone.is_err() {
                break;
            }
            if cause == Cause::OwnFailure {
                let is_point = stage.describe().1 == StageKind::PointOfNoReturn;
                cause = if is_point { Cause::PointOfNoReturnFailed } else { Cause::LaterFailure };
            }
        }
        workflow.error_after_undo(error, undone)
    }
}
