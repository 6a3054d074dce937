//! One stage of a workflow.

use futures_util::future::LocalBoxFuture;

use super::{Session, Workflow};
use crate::message::Phrase;
use crate::observe::Event;

/// How a stage relates to the record and to the point of no return.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum StageKind {
    /// It only reads or waits, so the record is not written for it.
    Check,
    /// It changes the hosts. The record is written before it runs.
    Change,
    /// A change that lasts while the following stages run, up to and including the point of no return. See [`Stage::enclose`].
    Enclosing,
    /// A change after which no stage is undone. Once it is complete, a repeated command skips all changes before it.
    PointOfNoReturn,
    /// The cluster completes this work even without quorate, so the record is deleted before it runs.
    Closing,
}

/// Why a stage is undone.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Cause {
    /// The stage itself has failed.
    OwnFailure,
    /// A later stage has failed, or a signal has stopped the run.
    LaterFailure,
    /// The point of no return has failed. It may have taken effect all the same.
    PointOfNoReturnFailed,
    /// The user has declined a confirmation.
    Declined,
}

/// One stage of the workflow `W`. Running it twice must be harmless.
#[allow(async_fn_in_trait, reason = "workflows run on one thread")]
pub trait Stage<W: Workflow> {
    /// The name in the record and in `quorate status`.
    const NAME: &'static str;
    /// See [`StageKind`].
    const KIND: StageKind = StageKind::Change;
    /// The step that is shown while it runs. A stage that reports its own steps has none.
    const TITLE: Option<Phrase> = None;

    /// Returns whether the stage can be skipped, by what the hosts report now or have reported to an earlier stage of this run.
    async fn is_complete(&self, _workflow: &W, _session: &Session<'_>) -> Result<bool, W::Error> {
        Ok(false)
    }

    /// Performs the stage.
    async fn run(&self, workflow: &mut W, session: &Session<'_>) -> Result<(), W::Error>;

    /// Runs the stages that a [`StageKind::Enclosing`] stage encloses, after [`Self::run`].
    async fn enclose(
        &self,
        workflow: &mut W,
        _session: &Session<'_>,
        stages: &dyn Enclosed<W>,
    ) -> Result<(), W::Error> {
        stages.run(workflow).await
    }

    /// Reverses the stage. It must do nothing if no run has begun the stage.
    async fn undo(&self, _workflow: &mut W, _session: &Session<'_>, _cause: Cause) -> Result<(), W::Error> {
        Ok(())
    }
}

/// The stages that another one encloses.
pub trait Enclosed<W: Workflow> {
    /// Runs them, and undoes them after a failure.
    fn run<'a>(&'a self, workflow: &'a mut W) -> Step<'a, W>;
}

/// Lets a signal take effect only after the point of no return, because clients cannot write meanwhile.
pub(super) struct DeferSignals;

impl<W: Workflow> Stage<W> for DeferSignals {
    const NAME: &'static str = "switch";
    const KIND: StageKind = StageKind::Enclosing;

    async fn run(&self, _: &mut W, session: &Session<'_>) -> Result<(), W::Error> {
        session.events.send(Event::Phase { name: "activate" });
        Ok(())
    }

    async fn enclose(&self, workflow: &mut W, session: &Session<'_>, stages: &dyn Enclosed<W>) -> Result<(), W::Error> {
        session.events.set_serving(true);
        let result = stages.run(workflow).await;
        session.events.set_serving(false);
        result
    }
}

pub(super) type Step<'a, W, T = ()> = LocalBoxFuture<'a, Result<T, <W as Workflow>::Error>>;

/// [`Stage`] as a trait object.
pub(super) trait AnyStage<W: Workflow> {
    fn describe(&self) -> (&'static str, StageKind, Option<Phrase>);
    fn is_complete<'a>(&'a self, workflow: &'a W, session: &'a Session<'a>) -> Step<'a, W, bool>;
    fn run<'a>(&'a self, workflow: &'a mut W, session: &'a Session<'a>) -> Step<'a, W>;
    fn undo<'a>(&'a self, workflow: &'a mut W, session: &'a Session<'a>, cause: Cause) -> Step<'a, W>;
    fn enclose<'a>(&'a self, workflow: &'a mut W, session: &'a Session<'a>, stages: &'a dyn Enclosed<W>)
    -> Step<'a, W>;
}

impl<W: Workflow, S: Stage<W>> AnyStage<W> for S {
    fn describe(&self) -> (&'static str, StageKind, Option<Phrase>) {
        (S::NAME, S::KIND, S::TITLE)
    }

    fn is_complete<'a>(&'a self, workflow: &'a W, session: &'a Session<'a>) -> Step<'a, W, bool> {
        Box::pin(Stage::is_complete(self, workflow, session))
    }

    fn run<'a>(&'a self, workflow: &'a mut W, session: &'a Session<'a>) -> Step<'a, W> {
        Box::pin(Stage::run(self, workflow, session))
    }

    fn undo<'a>(&'a self, workflow: &'a mut W, session: &'a Session<'a>, cause: Cause) -> Step<'a, W> {
        Box::pin(Stage::undo(self, workflow, session, cause))
    }

    fn enclose<'a>(
        &'a self,
        workflow: &'a mut W,
        session: &'a Session<'a>,
        stages: &'a dyn Enclosed<W>,
    ) -> Step<'a, W> {
        Box::pin(Stage::enclose(self, workflow, session, stages))
    }
}

/// A list of stages. `stages![First, Second]` creates one.
pub struct Stages<W: Workflow>(pub(super) Vec<Box<dyn AnyStage<W>>>);

impl<W: Workflow> Stages<W> {
    /// Appends further stages.
    pub(super) fn then(mut self, later: Self) -> Self {
        self.0.extend(later.0);
        self
    }
}

macro_rules! stages {
    ($($stage:expr),* $(,)?) => { $crate::workflow::Stages(vec![$(Box::new($stage)),*]) };
}
pub(super) use stages;
