//! The behaviour that several components share, with one trait for each concern.
//!
//! Behaviour that only one component has is a function or constant in that component's module.

use super::checks::client::{LoginVerdict, Logins};
use super::{
    Build, ChangeKind, DesiredNode, HealthWait, KernelFault, LeftoverFile, NodeInputs, PreflightHost, RenderError,
    Sensitive, Templates,
};
use crate::cluster::{Cluster, InstallMethod, Node, NodeName};
use crate::health::{Answers, ClusterState, Evidence, Finding, Probe, RuntimeDifference, ServiceState, Status};
use crate::message::Phrase;
use crate::platform::Platform;

/// The packages, files and services of a component.
pub trait Render: Sync {
    /// Returns the component's packages, accounts, files and services on a node.
    ///
    /// # Errors
    /// [`RenderError`] if a secret is missing or a template fails.
    fn desired(&self, node: &NodeInputs<'_>, templates: &Templates) -> Result<DesiredNode, RenderError>;

    /// Returns how to build its program, or `None` if the program comes only from packages.
    fn build(&self, _method: InstallMethod) -> Option<Build> {
        None
    }

    /// Returns the files that its programs create outside its own directories. `quorate destroy` removes them.
    fn traces(&self, _platform: &dyn Platform) -> Vec<LeftoverFile> {
        Vec::new()
    }
}

/// How a component is changed in a running cluster.
pub trait Rollout: Sync {
    /// Returns the risks of a changed setting that need a separate confirmation. The values are text from a file, or JSON from the DCS.
    fn sensitive(&self, _key: &str, _from: &str, _to: &str) -> Vec<Sensitive> {
        Vec::new()
    }

    /// Returns the rule for replacing the program at the path `running`, if a reload is enough for that.
    fn version_reload(&self, _running: &str, _wanted: &super::Program) -> Option<&'static super::rules::Rule> {
        None
    }

    /// Returns the node to change last: the leader, or the node that holds the VIP.
    fn changed_last<'a>(&self, _cluster_state: &'a ClusterState) -> Option<&'a NodeName> {
        None
    }

    /// Returns the health check that must pass after the services have started, before the next component starts.
    fn gate_after_start(&self) -> Option<HealthWait> {
        None
    }

    /// Returns the health check that must pass after a change on one node, before the next node is changed.
    fn gate_after_change(&self, moment: ChangeKind) -> HealthWait;
}

/// The health checks of a component.
pub trait Health: Sync {
    /// Fills in the component's part of the cluster state, such as the leader, from the responses of all nodes.
    fn fill_state(&self, _cluster: &Cluster, _answers: &Answers<'_>, _cluster_state: &mut ClusterState) {}

    /// Returns the part of the cluster state that a saved plan depends on. Saved plans store the keys, so they must not be reworded.
    fn summary(&self, _cluster_state: &ClusterState) -> Vec<(&'static str, String)> {
        Vec::new()
    }

    /// Returns the results of its health checks.
    fn findings(&self, evidence: &Evidence<'_>) -> Vec<Finding>;
}

/// The duties of a component that runs a daemon. Only one method has a default, so a new daemon must decide each of the others.
pub trait ServiceStatus: Sync {
    /// Records in `status` whether its ports of the entry address serve a new client, and returns the verdicts. It is called in the
    /// order of installation, so the ports behind it are already decided.
    fn serves_clients(&self, logins: &Logins<'_>, status: &mut Status) -> Vec<LoginVerdict>;

    /// Returns the findings about the limits at which the daemon refuses work.
    fn limits(&self, evidence: &Evidence<'_>) -> Vec<Finding>;

    /// Returns the state of the running daemons that no file shows.
    fn set_by_hand(&self, cluster: &Cluster, answers: &Answers<'_>) -> Vec<RuntimeDifference>;

    /// Returns the id of the finding that reports such a state.
    fn runtime_finding(&self, difference: &RuntimeDifference) -> &'static str;

    /// Returns the state of the running service on a node that has its role, in one word.
    fn status(&self, node: &Node, probe: &Probe, cluster_state: &ClusterState) -> ServiceState;

    /// Returns how many more nodes may fail before clients cannot write, and what limits that number. The number is negative if clients
    /// already cannot write.
    fn failure_tolerance(
        &self,
        _cluster: &Cluster,
        _answers: &Answers<'_>,
        _cluster_state: &ClusterState,
    ) -> Option<(i64, Phrase)> {
        None
    }
}

/// The requirements of a component for a host, which are checked before anything is installed or changed.
pub trait HostChecks: Sync {
    /// Returns the results of its preflight checks. A finding of level `down` stops the run.
    fn preflight(&self, _host: &PreflightHost<'_>) -> Vec<Finding> {
        Vec::new()
    }

    /// Returns the kernel settings of the host that are unsuitable for it.
    fn kernel_faults(&self, _host: &PreflightHost<'_>) -> Vec<KernelFault> {
        Vec::new()
    }
}
