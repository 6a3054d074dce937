//! Closes the sessions on a node that has left a port for reads.

use crate::apply::error::ApplyError;
use crate::apply::run::Run;
use crate::apply::{call, client_hold, routing};
use crate::cluster::{ClientRoute, NodeName};
use crate::component::checks::sessions::TERMINATE_READERS;
use crate::component::routing::Step;
use crate::message::msg;
use crate::protocol::{Password, PostgresqlOperation};

/// Closes them as soon as no proxy would route a reconnecting client to the node again. Pooled readers move away first.
pub(crate) async fn close(
    run: &Run<'_>,
    node: &NodeName,
    backends: &[String],
    is_delayed: bool,
) -> Result<(), ApplyError> {
    routing::complete(run, Step::AwaitRemoval { node, routes: backends }).await?;
    if backends.iter().any(|backend| backend == ClientRoute::REPLICAS) {
        client_hold::drained(run, node, async { Ok(()) }).await?;
    }
    // PostgreSQL also knows the sessions that bypass HAProxy, and tells each client the reason.
    if is_delayed {
        let title = msg!("closing the sessions of readers on {node}");
        let script = Password(format!("{TERMINATE_READERS};\n"));
        let terminate = PostgresqlOperation::Execute { script, primary_only: false };
        call::perform(run.events, run.host(node)?, call::postgresql(run, node, title, terminate)?).await?;
    }
    routing::complete(run, Step::CloseSessions { node, routes: backends }).await
}
