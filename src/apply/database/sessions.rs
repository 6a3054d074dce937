//! Closes the sessions on a node that has left a port for reads.

use crate::apply::error::ApplyError;
use crate::apply::run::Run;
use crate::apply::{call, pooler};
use crate::cluster::{ClientRoute, NodeName};
use crate::component::checks::sessions::TERMINATE_READERS;
use crate::message::msg;
use crate::protocol::{HaproxyOperation, Password, PostgresqlOperation};

/// How long HAProxy's health checks may take to remove the node.
const CHECK_SECONDS: u64 = 45;

/// Closes them as soon as no proxy would route a reconnecting client to the node again. Pooled readers move away first.
pub(crate) async fn close(
    run: &Run<'_>,
    node: &NodeName,
    backends: &[String],
    is_delayed: bool,
) -> Result<(), ApplyError> {
    let server = node.to_string();
    let wait =
        HaproxyOperation::WaitUntilDown { server: server.clone(), backends: backends.to_vec(), seconds: CHECK_SECONDS };
    call::control_haproxy(run, msg!("waiting for HAProxy to stop routing readers to {node}"), wait).await?;
    if backends.iter().any(|backend| backend == ClientRoute::REPLICAS) {
        pooler::drained(run, node, async { Ok(()) }).await?;
    }
    let title = msg!("closing the sessions of readers on {node}");
    // PostgreSQL also knows the sessions that bypass HAProxy, and tells each client the reason.
    if is_delayed {
        let script = Password(format!("{TERMINATE_READERS};\n"));
        let terminate = PostgresqlOperation::Execute { script, primary_only: false };
        call::perform(run.events, run.host(node)?, call::postgresql(run, node, title.clone(), terminate)?).await?;
    }
    call::control_haproxy(run, title, HaproxyOperation::CloseSessions { server, backends: backends.to_vec() }).await
}
