//! What a stage receives from the driver.

use crate::apply::ApplyError;
use crate::apply::run::Run;
use crate::cluster::Cluster;
use crate::health::UnfinishedWorkflow;
use crate::host::Fleet;
use crate::message::msg;
use crate::observe::{Events, Observation, RunContext};

/// The connections and inputs of one section.
#[derive(Clone, Copy)]
pub struct Session<'a> {
    /// The inventory.
    pub cluster: &'a Cluster,
    /// The connected hosts.
    pub fleet: &'a Fleet,
    /// Receives the progress.
    pub events: &'a Events,
    /// The record of this workflow that the hosts had when the section began.
    pub earlier: Option<&'a UnfinishedWorkflow>,
    pub(super) context: Option<&'a RunContext<'a>>,
    pub(super) observation: Option<&'a Observation>,
}

impl<'a> Session<'a> {
    /// Returns the secrets and templates, which only a workflow with a planned section has.
    pub(super) fn context(&self) -> Result<&'a RunContext<'a>, ApplyError> {
        self.context.ok_or_else(out_of_order)
    }

    /// Returns the inputs of `apply`'s steps for a stage that has observed the cluster itself.
    pub(super) fn run_with<'o>(&self, observation: Option<&'o Observation>) -> Result<Run<'o>, ApplyError>
    where
        'a: 'o,
    {
        let observation = observation.ok_or_else(out_of_order)?;
        Ok(Run { context: self.context()?, fleet: self.fleet, events: self.events, observation })
    }

    /// Returns the inputs of `apply`'s steps, which only a stage of a planned section has.
    pub(super) fn run(&self) -> Result<Run<'a>, ApplyError> {
        self.run_with(self.observation)
    }
}

/// Returns the error for a stage that lacks the result of an earlier one.
pub(super) fn out_of_order() -> ApplyError {
    ApplyError::Bug(msg!("a stage of the workflow has run before its inputs were collected"))
}
