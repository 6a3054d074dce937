//! Finds out from the replicas whether a primary that `--skip-unreachable` leaves out is still running.

use std::net::IpAddr;

use super::hosts::{Statuses, WAIT_LIMIT};
use super::pause::has_running_server;
use crate::apply::ApplyError;
use crate::apply::poll::{Attempt, Pace, poll};
use crate::apply::step::waiting_for;
use crate::cluster::NodeName;
use crate::message::msg;
use crate::protocol::{AdoptionStep, Sessions};
use crate::workflow::{Session, task};

/// Longer than the default `wal_receiver_timeout`. Each query reloads the replica, which restarts that timer in PostgreSQL 16 and later.
const QUERY_PACE: Pace = Pace::Millis(65_000);

/// Returns a reachable replica that streams from a host that is not reachable, and that host as the replica names it.
pub(super) async fn stream_from_outside(
    hosts: &Statuses,
    session: &Session<'_>,
) -> Result<Option<(NodeName, String)>, ApplyError> {
    let is_reachable = |source: IpAddr| {
        session.cluster.nodes.iter().any(|node| node.address == source && session.fleet.host(&node.name).is_some())
    };
    for host in hosts.select(session, has_running_server) {
        let sessions: Sessions = task::send(host, &msg!("checking the sessions"), &AdoptionStep::Sessions).await?;
        if let Some(source) = sessions.source.filter(|source| !source.parse().is_ok_and(is_reachable)) {
            return Ok(Some((host.name.clone(), source)));
        }
    }
    Ok(None)
}

/// If the primary is on a skipped host, waits until the replicas have noticed that it is off. Fails if they still stream from it.
pub(super) async fn await_end_of_streams(hosts: &mut Statuses, session: &Session<'_>) -> Result<(), ApplyError> {
    let primaries = hosts.select(session, |status| status.server.is_some_and(|server| server.is_primary));
    if session.fleet.left_out().is_empty() || !primaries.is_empty() {
        return Ok(());
    }
    let polling = async {
        let attempt = async |_: &mut _| {
            let stream = stream_from_outside(hosts, session).await?;
            Ok(Attempt::done_if(stream.is_none(), stream))
        };
        let Some((replica, source)) = poll(WAIT_LIMIT, QUERY_PACE, attempt).await? else { return Ok(()) };
        Err(ApplyError::ServiceDefect {
            problem: msg!("{replica} still streams from {source}, so the skipped primary may be running"),
            hint: msg!(
                "Power off the skipped hosts, or restore SSH access and omit `--skip-unreachable`. Only if they are certainly off, restart PostgreSQL on {replica}."
            ),
        })
    };
    session.events.step("", waiting_for(&msg!("the skipped hosts to stop sending WAL")), Box::pin(polling)).await?;
    // A replica may have been promoted meanwhile.
    *hosts = Statuses::read(session).await?;
    Ok(())
}
