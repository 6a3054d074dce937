//! Clears the state that was set by hand in a running daemon.

use crate::apply::error::ApplyError;
use crate::apply::run::Run;
use crate::apply::step::step;
use crate::apply::{call, routing, service};
use crate::cluster::{ComponentName, NodeName};
use crate::component::routing::Step;
use crate::host::Command;
use crate::message::msg;
use crate::protocol::UnitAction;

/// Runs the commands on a node, and reloads a service that keeps its state across a reload, with the file that it has already loaded.
/// No health check follows, because the
/// routes may differ from the inventory until later actions have run.
pub(super) async fn clear(
    run: &Run<'_>,
    node: &NodeName,
    component: ComponentName,
    commands: &[Vec<String>],
) -> Result<(), ApplyError> {
    let host = run.host(node)?;
    for words in commands {
        let title = msg!("running `{command}`", command = words.join(" "));
        step(run.events, host, Command::new("clear", title, r#""$@""#).args(words)).await?;
    }
    if routing::perform(run, host, component, Step::BeforeReload).await? {
        call::perform(run.events, host, service::control(component, UnitAction::Reload)).await?;
        routing::perform(run, host, component, Step::AfterReload).await?;
    }
    Ok(())
}
