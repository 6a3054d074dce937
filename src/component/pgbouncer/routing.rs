//! How PgBouncer keeps its clients connected during a planned stop of PostgreSQL, and the effects on them. `design/pooler.md` has the steps.

use std::time::Duration;

use super::{Instance, PASSWORD, port_file};
use crate::cluster::{Cluster, ComponentName, Endpoint, POOLER_ROLE, PROBE_ROLE, PoolMode, Pooler};
use crate::component::routing::{Event, HOLD_SECONDS, Login, Routing, Step, StepRequest, StopOf};
use crate::message::{Message, msg};
use crate::protocol::{PoolerOperation, PoolerRequest, Request};

/// How long a drain waits for the transactions of pooled clients.
const DRAIN_SECONDS: u64 = 15;
const LOGIN_SECONDS: u64 = 20;
const TIMEOUT: Duration = Duration::from_secs(LOGIN_SECONDS + 10);

impl Instance {
    /// Returns the server whose stop concerns this process.
    const fn serves(&self) -> StopOf {
        match self.0 {
            Pooler::Primary => StopOf::Leader,
            Pooler::Replicas => StopOf::Replica,
        }
    }
}

impl Routing for Instance {
    fn ports(&self, cluster: &Cluster) -> Vec<u16> {
        vec![cluster.port(self.0.endpoint())]
    }

    fn request(&self, cluster: &Cluster, step: Step<'_>) -> Option<StepRequest> {
        let (service, own) = (self.0.component(), self.serves());
        let (title, operation) = match step {
            Step::ListBusySessions if own == StopOf::Leader => {
                (msg!("listing the transactions of pooled clients"), PoolerOperation::ListBusyServers)
            }
            Step::Pause { stop: server, seconds } if server == own => {
                (msg!("pausing {service}"), PoolerOperation::Pause { seconds, timer_seconds: HOLD_SECONDS })
            }
            Step::Drain(node) if own == StopOf::Replica => (
                msg!("moving the pooled readers away from {node}"),
                PoolerOperation::Drain {
                    server: node.to_string(),
                    has_fallback: cluster.reads_fall_back_to_leader(),
                    seconds: DRAIN_SECONDS,
                    timer_seconds: HOLD_SECONDS,
                },
            ),
            Step::ExtendHold(server) if server == own => {
                (msg!("extending the pause of PgBouncer"), PoolerOperation::Renew)
            }
            Step::Resume { stop: server, drained, seconds } if server == own => (
                msg!("resuming {service}"),
                PoolerOperation::Resume { server: drained.map(ToString::to_string), seconds },
            ),
            // It then also forgets its prepared statements, and the server's version that it sends to each new client.
            Step::Reconnect => (msg!("replacing the server connections of {service}"), PoolerOperation::Reconnect),
            Step::TestLogin => (
                msg!("testing a login through {service}"),
                PoolerOperation::Verify { user: PROBE_ROLE.to_owned(), seconds: LOGIN_SECONDS },
            ),
            _ => return None,
        };
        let request = Request::Pgbouncer(PoolerRequest { service: service.to_string(), operation });
        Some(StepRequest { title, request, timeout: TIMEOUT })
    }

    fn effects(&self, cluster: &Cluster, event: Event) -> Vec<Message> {
        match (self.0, event) {
            (Pooler::Primary, Event::Stop(StopOf::Leader)) => on_leader(cluster).collect(),
            (Pooler::Replicas, Event::Stop(StopOf::Replica)) => on_replica(cluster).collect(),
            (Pooler::Replicas, Event::ReplicaLeaves) if cluster.pgbouncer.uses(PoolMode::Transaction) => vec![msg!(
                "pooled clients in transaction mode stay connected, and leave this node after their transaction, unless it takes longer than 15 s"
            )],
            (Pooler::Primary, Event::NewPassword) => vec![msg!(
                "PgBouncer cannot open server connections for a role with a new password until one client has logged in with that password"
            )],
            _ => Vec::new(),
        }
    }

    fn upstream(&self) -> Option<ComponentName> {
        Some(self.0.upstream().component())
    }

    fn login(&self) -> Option<Login> {
        Some(Login { role: POOLER_ROLE, password_rule: PASSWORD })
    }

    fn turned_off(&self) -> Option<(Message, Message)> {
        Some((msg!("`pgbouncer` is off"), msg!("pooled clients are disconnected, and must use the ports of HAProxy")))
    }

    fn address_check_file(&self) -> Option<String> {
        Some(port_file(self.0))
    }
}

/// Returns the effects of a change of leader, or of its restart, on pooled clients.
fn on_leader(cluster: &Cluster) -> impl Iterator<Item = Message> {
    let port = cluster.port(Endpoint::PooledPrimary);
    let waits = cluster.pgbouncer.uses(PoolMode::Transaction);
    let waits = waits.then(|| msg!("pooled clients in transaction mode (port {port}) wait and stay connected"));
    let ends = cluster.pgbouncer.uses(PoolMode::Session);
    waits.into_iter().chain(ends.then(|| msg!("pooled clients in session mode (port {port}) are disconnected")))
}

/// Returns the effects of stopping a replica on pooled clients.
fn on_replica(cluster: &Cluster) -> impl Iterator<Item = Message> {
    let port = cluster.port(Endpoint::PooledReplicas);
    let has_other_server = cluster.replica_route().candidates().count() > 2 || cluster.reads_fall_back_to_leader();
    let moves = (cluster.pgbouncer.uses(PoolMode::Transaction) && has_other_server)
        .then(|| msg!("pooled clients in transaction mode (port {port}) move to another server and stay connected"));
    let waits = (cluster.pgbouncer.uses(PoolMode::Transaction) && !has_other_server)
        .then(|| msg!("pooled clients (port {port}) have no other replica, so their queries wait or fail"));
    let ends = cluster.pgbouncer.uses(PoolMode::Session);
    let ends = ends.then(|| msg!("pooled clients in session mode (port {port}) on the replica are disconnected"));
    moves.into_iter().chain(waits).chain(ends)
}
