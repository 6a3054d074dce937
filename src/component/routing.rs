//! The capability of the components that carry clients. The planner, `apply` and the workflows reach those daemons only through it.

use std::time::Duration;

use crate::cluster::{Cluster, ComponentName, Node, NodeName};
use crate::message::Message;
use crate::protocol::Request;

/// A timer on the host ends a pause or a drain this many seconds after the last [`Step::ExtendHold`].
pub const HOLD_SECONDS: u64 = 15;

/// A component that clients pass on their way to PostgreSQL.
pub trait Routing: Sync {
    /// Returns the ports on which it accepts clients.
    fn ports(&self, cluster: &Cluster) -> Vec<u16>;

    /// Returns the request that performs a step on one of its hosts, or `None` if the step does not concern it.
    fn request(&self, cluster: &Cluster, step: Step<'_>) -> Option<StepRequest>;

    /// Returns the effects of an event on its clients, if they differ from those on a direct connection to PostgreSQL.
    fn effects(&self, _cluster: &Cluster, _event: Event) -> Vec<Message> {
        Vec::new()
    }

    /// Returns the component on the same host to which it forwards its clients. It follows a new port of that one in the same step.
    fn upstream(&self) -> Option<ComponentName> {
        None
    }

    /// Returns the role with which it logs in to PostgreSQL.
    fn login(&self) -> Option<Login> {
        None
    }

    /// Returns the reason and the effect of its stop, if the inventory can turn it off for the whole cluster.
    fn turned_off(&self) -> Option<(Message, Message)> {
        None
    }

    /// Returns whether it holds the entry address. Suspending it moves the clients to another node.
    fn holds_entry_address(&self) -> bool {
        false
    }

    /// Returns the file that makes the entry address depend on it. The file must be removed before it stops for good.
    fn address_check_file(&self) -> Option<String> {
        None
    }
}

/// The server whose planned stop affects clients.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum StopOf {
    /// The leader, in a switchover or a restart.
    Leader,
    /// A replica.
    Replica,
}

/// A step before or after a change of leader, a restart or a change of login.
#[derive(Debug, Clone, Copy)]
#[allow(missing_docs, reason = "each variant explains its fields")]
pub enum Step<'a> {
    /// List the process ids of the sessions on the leader that would delay a pause.
    ListBusySessions,
    /// Let the clients of the stopping server wait. The response is `Pending` if a transaction is still open after `seconds`.
    Pause { stop: StopOf, seconds: u64 },
    /// Move the readers of a node to other servers.
    Drain(&'a NodeName),
    /// Restart the timer that ends a pause or a drain.
    ExtendHold(StopOf),
    /// End a pause, or the drain of a node, as soon as a server is reachable or `seconds` have passed.
    Resume { stop: StopOf, drained: Option<&'a NodeName>, seconds: u64 },
    /// Route to `leader` as soon as its Patroni reports the role, and no longer to `former` as soon as that server stops.
    FollowLeader { leader: &'a Node, former: Option<&'a Node> },
    /// Keep routing to a node while its Patroni restarts without PostgreSQL.
    KeepRouting { node: &'a Node, is_primary: bool },
    /// Wait until these routes send no new client to a node.
    AwaitRemoval { node: &'a NodeName, routes: &'a [String] },
    /// Close the sessions that these routes still have on a node.
    CloseSessions { node: &'a NodeName, routes: &'a [String] },
    /// Replace the connections to PostgreSQL that it shares among clients, because a login has changed.
    Reconnect,
    /// Prepare its own reload.
    BeforeReload,
    /// Wait until its own reload is complete.
    AfterReload,
    /// Test a login after its own start or change. This replaces its health check.
    TestLogin,
}

/// The request for one [`Step`].
#[derive(Debug, Clone)]
pub struct StepRequest {
    /// The step as it is shown to the user.
    pub title: Message,
    /// The request to the node program.
    pub request: Request,
    /// How long the response may take.
    pub timeout: Duration,
}

/// Something in a plan that clients may notice.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Event {
    /// PostgreSQL stops on a node.
    Stop(StopOf),
    /// A node leaves the replica port.
    ReplicaLeaves,
    /// A role gets a new password.
    NewPassword,
}

/// The login of a component to PostgreSQL.
#[derive(Debug, Clone, Copy)]
pub struct Login {
    /// The role.
    pub role: &'static str,
    /// The id of the rule that matches a change of its password.
    pub password_rule: &'static str,
}

/// Returns all components that carry clients, in the order of installation.
pub fn all() -> impl Iterator<Item = (ComponentName, &'static dyn Routing)> {
    super::all().filter_map(|component| Some((component.name, component.routing?)))
}

/// Returns those that a cluster runs.
pub fn of_cluster(cluster: &Cluster) -> impl Iterator<Item = (ComponentName, &'static dyn Routing)> {
    all().filter(|(name, _)| cluster.running(*name).next().is_some())
}

/// Returns the capability of a component, if it carries clients.
pub fn of(component: ComponentName) -> Option<&'static dyn Routing> {
    super::of(component).routing
}

/// Returns whether a node gives up the entry address while this component is down.
pub fn carries_clients(component: ComponentName) -> bool {
    of(component).is_some()
}

/// Returns the components of a cluster that take part in a step, with their requests.
pub fn requests(cluster: &Cluster, step: Step<'_>) -> Vec<(ComponentName, StepRequest)> {
    of_cluster(cluster).filter_map(|(name, routing)| Some((name, routing.request(cluster, step)?))).collect()
}

/// Returns whether some clients can wait, and stay connected, while the leader stops.
pub fn holds_clients(cluster: &Cluster) -> bool {
    !requests(cluster, Step::ExtendHold(StopOf::Leader)).is_empty()
}

/// Returns whether some clients share connections to PostgreSQL, which outlast a change of their login.
pub fn shares_connections(cluster: &Cluster) -> bool {
    !requests(cluster, Step::Reconnect).is_empty()
}

/// Returns the effects of an event on the clients of a cluster.
pub fn effects(cluster: &Cluster, event: Event) -> Vec<Message> {
    of_cluster(cluster).flat_map(|(_, routing)| routing.effects(cluster, event)).collect()
}
