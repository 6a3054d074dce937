//! The look that `diff` and `plan` share: all hosts asked, nothing changed.

use quorate::apply;
use quorate::message::{Phrase, phrase};
use quorate::observe::{Events, Observation, VipWrite};

use super::context::Context;
use super::failure::Failure;
use super::run_input::RunInput;

/// The step that is shown while a command collects the state of the hosts.
pub(super) const CHECKING_HOSTS: Phrase = phrase!("checking all hosts");

/// Observes the inventory's cluster.
pub(crate) fn run(context: &Context, input: &RunInput) -> Result<Observation, Failure> {
    let run = input.run_context();
    let look = async {
        let fleet = input.skip.fleet(&input.cluster).await?;
        let (events, _received) = Events::channel();
        let observation = apply::preview(&run, &fleet, &events, VipWrite::Untested).await;
        fleet.close().await;
        Ok(observation?)
    };
    Context::block_on(context.watched(CHECKING_HOSTS, look))
}
