//! How HAProxy follows a change of leader, a restart of Patroni and its own reload, without waiting for its health checks.

use std::time::Duration;

use super::Haproxy;
use crate::cluster::{Cluster, Endpoint, Node};
use crate::component::routing::{Routing, Step, StepRequest};
use crate::message::msg;
use crate::protocol::{FormerLeader, HaproxyOperation, Request};

/// How long a host waits for the new leader in one request. The request continues on the host if the switchover is abandoned.
const FOLLOW_SECONDS: u64 = 20;

/// How long the health checks may take to remove a node.
const CHECK_SECONDS: u64 = 45;

impl Routing for Haproxy {
    fn ports(&self, cluster: &Cluster) -> Vec<u16> {
        cluster.routes().iter().map(|route| route.port).collect()
    }

    fn request(&self, cluster: &Cluster, step: Step<'_>) -> Option<StepRequest> {
        let url = |node: &Node, path: &str| cluster.url(Endpoint::Patroni, node) + path;
        let (title, operation) = match step {
            Step::FollowLeader { leader, former } => {
                let others = cluster.database_nodes().filter(|node| node.name != leader.name);
                let operation = HaproxyOperation::FollowLeader {
                    leader: leader.name.to_string(),
                    primary_url: url(leader, "/primary"),
                    others: others.map(|node| node.name.to_string()).collect(),
                    former: former
                        .map(|node| FormerLeader { name: node.name.to_string(), health_url: url(node, "/health") }),
                    seconds: FOLLOW_SECONDS,
                };
                (msg!("updating HAProxy backends"), operation)
            }
            Step::KeepRouting { node, is_primary } => {
                let (server, url) = (node.name.to_string(), url(node, if is_primary { "/primary" } else { "/health" }));
                (
                    msg!("keeping {node} in HAProxy's backends while Patroni restarts", node = node.name),
                    HaproxyOperation::HoldServer { server, is_primary, url, seconds: 90, stop_seconds: 30 },
                )
            }
            Step::AwaitRemoval { node, routes } => (
                msg!("waiting for HAProxy to stop routing readers to {node}"),
                HaproxyOperation::WaitUntilDown {
                    server: node.to_string(),
                    backends: routes.to_vec(),
                    seconds: CHECK_SECONDS,
                },
            ),
            Step::CloseSessions { node, routes } => (
                msg!("closing the sessions of readers on {node}"),
                HaproxyOperation::CloseSessions { server: node.to_string(), backends: routes.to_vec() },
            ),
            // The new process starts with the results of the previous health checks.
            Step::BeforeReload => (msg!("saving HAProxy server state"), HaproxyOperation::SaveState),
            Step::AfterReload => (msg!("waiting for the new HAProxy process"), HaproxyOperation::WaitForReload),
            Step::ListBusySessions
            | Step::Pause { .. }
            | Step::Drain(_)
            | Step::ExtendHold(_)
            | Step::Resume { .. }
            | Step::Reconnect
            | Step::TestLogin => return None,
        };
        let seconds = if matches!(step, Step::BeforeReload | Step::AfterReload) { 30 } else { 65 };
        Some(StepRequest { title, request: Request::Haproxy(operation), timeout: Duration::from_secs(seconds) })
    }
}
