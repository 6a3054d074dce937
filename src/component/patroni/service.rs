//! What Patroni reports as a daemon.

use super::{Patroni, failover, own};
use crate::cluster::{Cluster, Node, NodeRole};
use crate::component::checks::client::{LoginVerdict, Logins};
use crate::component::checks::runtime;
use crate::component::traits::ServiceStatus;
use crate::health::{
    Answers, ClusterState, Evidence, Finding, Probe, RuntimeDifference, ServiceState, Status, with_role,
};
use crate::message::Phrase;

impl ServiceStatus for Patroni {
    fn serves_clients(&self, _: &Logins<'_>, _: &mut Status) -> Vec<LoginVerdict> {
        Vec::new()
    }

    fn limits(&self, evidence: &Evidence<'_>) -> Vec<Finding> {
        crate::component::checks::resources::connection_limits(evidence)
    }

    fn set_by_hand(&self, cluster: &Cluster, answers: &Answers<'_>) -> Vec<RuntimeDifference> {
        runtime::patroni::differences(cluster, answers)
    }

    fn runtime_finding(&self, _: &RuntimeDifference) -> &'static str {
        runtime::PATRONI
    }

    fn status(&self, _: &Node, probe: &Probe, _: &ClusterState) -> ServiceState {
        own::doing(probe)
    }

    fn failure_tolerance(
        &self,
        cluster: &Cluster,
        answers: &Answers<'_>,
        cluster_state: &ClusterState,
    ) -> Option<(i64, Phrase)> {
        Some(failover::failures_left(cluster, &with_role(cluster, answers, NodeRole::Database), cluster_state))
    }
}
