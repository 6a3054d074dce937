//! What keepalived reports as a daemon.

use super::Keepalived;
use crate::cluster::{Cluster, ComponentName, Node, NodeRole};
use crate::component::checks::client::{LoginVerdict, Logins};
use crate::component::checks::runtime;
use crate::component::traits::ServiceStatus;
use crate::health::{
    Answers, ClusterState, Evidence, Finding, Probe, RuntimeDifference, ServiceState, Status, with_role,
};
use crate::message::{Phrase, phrase};

impl ServiceStatus for Keepalived {
    fn serves_clients(&self, _: &Logins<'_>, _: &mut Status) -> Vec<LoginVerdict> {
        Vec::new()
    }

    fn limits(&self, _: &Evidence<'_>) -> Vec<Finding> {
        Vec::new()
    }

    fn set_by_hand(&self, cluster: &Cluster, answers: &Answers<'_>) -> Vec<RuntimeDifference> {
        runtime::keepalived::differences(cluster, answers)
    }

    fn runtime_finding(&self, _: &RuntimeDifference) -> &'static str {
        runtime::VIP
    }

    fn status(&self, _: &Node, probe: &Probe, _: &ClusterState) -> ServiceState {
        ServiceState::well(if probe.vip.ok() == Some(&true) { "VIP" } else { "ok" })
    }

    fn failure_tolerance(
        &self,
        cluster: &Cluster,
        answers: &Answers<'_>,
        state: &ClusterState,
    ) -> Option<(i64, Phrase)> {
        if !state.cannot_take_vip.is_empty() {
            return Some((0, phrase!("a database node could not hold the VIP as the leader")));
        }
        cluster.proxy_vip()?;
        let answers = with_role(cluster, answers, NodeRole::VipCandidate);
        let holds = |probe: &&&Probe| {
            let unit = probe.units.ok().and_then(|units| units.get(&ComponentName::Keepalived.unit()));
            probe.haproxy.ok().is_some() && unit.is_some_and(|unit| unit.active == "active")
        };
        let spare = i64::try_from(answers.values().filter(holds).count()).unwrap_or(i64::MAX) - 1;
        Some((
            spare,
            if spare < 0 { phrase!("no node can hold the VIP") } else { phrase!("no other node can hold the VIP") },
        ))
    }
}
