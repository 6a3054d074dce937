//! What etcd reports as a daemon.

use super::{Etcd, findings};
use crate::cluster::{Cluster, Node, NodeRole};
use crate::component::checks::client::{LoginVerdict, Logins};
use crate::component::checks::runtime;
use crate::component::traits::ServiceStatus;
use crate::health::{
    Answers, ClusterState, Evidence, Finding, Probe, RuntimeDifference, ServiceState, Status, with_role,
};
use crate::message::{Phrase, phrase};

impl ServiceStatus for Etcd {
    fn serves_clients(&self, _: &Logins<'_>, _: &mut Status) -> Vec<LoginVerdict> {
        Vec::new()
    }

    fn limits(&self, evidence: &Evidence<'_>) -> Vec<Finding> {
        vec![findings::alarms(&evidence.answers_of(NodeRole::Voter))]
    }

    fn set_by_hand(&self, cluster: &Cluster, answers: &Answers<'_>) -> Vec<RuntimeDifference> {
        runtime::etcd::differences(cluster, answers)
    }

    fn runtime_finding(&self, _: &RuntimeDifference) -> &'static str {
        runtime::ETCD
    }

    fn status(&self, node: &Node, _: &Probe, cluster_state: &ClusterState) -> ServiceState {
        match &cluster_state.voters {
            // It may run well: alone, none of them serves.
            voters if voters.serving.is_empty() => {
                ServiceState { word: "no quorum".into(), ..ServiceState::DOWN }.labeled(phrase!("no quorum"))
            }
            voters if !voters.serving.contains(&node.name) => ServiceState::DOWN,
            voters if voters.leader.as_ref() == Some(&node.name) => {
                ServiceState::well("leader").labeled(phrase!("leader"))
            }
            _ => ServiceState::well("ok"),
        }
    }

    fn failure_tolerance(
        &self,
        cluster: &Cluster,
        answers: &Answers<'_>,
        state: &ClusterState,
    ) -> Option<(i64, Phrase)> {
        Some(findings::failures_left(cluster, &with_role(cluster, answers, NodeRole::Voter), state))
    }
}
