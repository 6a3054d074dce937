//! The inputs that the steps of a run share.

use super::error::ApplyError;
use crate::cluster::{ComponentName, Endpoint, Node, NodeName, NodeRole};
use crate::health::{Finding, Level, Verdict};
use crate::host::{Fleet, Host};
use crate::message::msg;
use crate::observe::{Events, Observation, RunContext};
use crate::plan::NodePlan;

/// Returns the current time as RFC 3339 in UTC.
pub(super) fn now() -> String {
    format!("{:.0}", jiff::Timestamp::now())
}

/// The result of a successful run.
#[derive(Debug)]
pub struct Outcome {
    /// Whether anything was changed.
    pub changed: bool,
    /// The generation that the run recorded, if any.
    pub generation: Option<u32>,
    /// The findings of the final health check.
    pub findings: Vec<Finding>,
    /// Whether this run was one part of a longer change, so another run must follow.
    pub has_next_stage: bool,
}

impl Outcome {
    /// The result of a run that had nothing to do.
    pub const UNCHANGED: Self = Self { changed: false, generation: None, findings: Vec::new(), has_next_stage: false };

    /// Returns whether the hosts' current generation matches the whole inventory.
    pub fn is_complete(&self) -> bool {
        !self.has_next_stage && (self.generation.is_some() || Verdict::of(&self.findings).level() == Level::Ok)
    }
}

/// The read-only inputs of the steps that perform a plan. A function that needs only one or two of them takes those instead.
#[derive(Clone, Copy)]
pub(crate) struct Run<'a> {
    /// The inventory, the secrets and the options of the command.
    pub(crate) context: &'a RunContext<'a>,
    /// The connected hosts.
    pub(crate) fleet: &'a Fleet,
    /// Receives the progress.
    pub(crate) events: &'a Events,
    /// The plan, and the state of the cluster when the plan was made.
    pub(crate) observation: &'a Observation,
}

impl<'a> Run<'a> {
    /// Returns the connection to a node.
    pub(crate) fn host(&self, node: &NodeName) -> Result<&'a Host, ApplyError> {
        self.fleet.host(node).ok_or_else(|| ApplyError::not_connected(node))
    }

    /// Returns the connected hosts that have a role.
    pub(crate) fn hosts_with(&self, role: NodeRole) -> impl Iterator<Item = &'a Host> + Clone + use<'a> {
        let cluster = self.context.cluster;
        self.fleet.hosts().filter(move |host| cluster.has_role(&host.name, role))
    }

    /// Returns the connected hosts on which a component belongs.
    pub(crate) fn hosts_running(&self, component: ComponentName) -> impl Iterator<Item = &'a Host> + use<'a> {
        let cluster = self.context.cluster;
        self.fleet.hosts().filter(move |host| cluster.node(&host.name).is_some_and(|node| node.runs(component)))
    }

    /// Returns the URL of a service on a node.
    pub(crate) fn url(&self, endpoint: Endpoint, node: &NodeName) -> Result<String, ApplyError> {
        Ok(self.context.cluster.url(endpoint, self.node(node)?))
    }

    /// Returns a node of the inventory.
    pub(crate) fn node(&self, node: &NodeName) -> Result<&'a Node, ApplyError> {
        self.context.cluster.node(node).ok_or_else(|| ApplyError::Bug(msg!("{node} is not in the inventory")))
    }

    /// Returns whether the cluster had a leader when the plan was made.
    pub(crate) const fn had_leader(&self) -> bool {
        self.observation.cluster_state.leader.is_some()
    }

    /// Returns the packages, programs and files that the plan installs on a host.
    pub(crate) fn node_plan(&self, host: &Host) -> NodePlan {
        self.observation.plan.nodes.get(&host.name).cloned().unwrap_or_default()
    }
}
