//! What HAProxy reports as a daemon.

use super::{Haproxy, health};
use crate::cluster::{Cluster, Node, NodeRole};
use crate::component::checks::client::{LoginVerdict, Logins};
use crate::component::checks::runtime;
use crate::component::traits::ServiceStatus;
use crate::health::{
    Answers, ClusterState, Evidence, Finding, Probe, RuntimeDifference, ServiceState, Status, with_role,
};
use crate::message::{Phrase, phrase};

impl ServiceStatus for Haproxy {
    /// A login is judged only if HAProxy has a server for it. Other findings report the rest.
    fn serves_clients(&self, logins: &Logins<'_>, status: &mut Status) -> Vec<LoginVerdict> {
        let has_leader = status.routes_to_leader().map(|is_routed| is_routed && status.blocked_commits.is_none());
        let write = LoginVerdict::if_routed(has_leader, || logins.write(&status.writes));
        let has_replica = status.reads.nodes.as_ref().map(|nodes| !nodes.is_empty());
        let read = LoginVerdict::if_routed(has_replica, || logins.read(&status.reads));
        (status.writes.served, status.reads.served) = (write.served, read.served);
        if has_leader == Some(true) && write.served == Some(false) {
            status.lets_in = Some(false);
        }
        let named = status.routes.iter_mut().map(|named| {
            let has_server = named.route.nodes.as_ref().map(|nodes| !nodes.is_empty());
            let verdict = LoginVerdict::if_routed(has_server, || logins.named(named));
            named.route.served = verdict.served;
            verdict
        });
        [write, read].into_iter().chain(named).collect()
    }

    fn limits(&self, evidence: &Evidence<'_>) -> Vec<Finding> {
        health::limits(evidence)
    }

    fn set_by_hand(&self, cluster: &Cluster, answers: &Answers<'_>) -> Vec<RuntimeDifference> {
        runtime::haproxy::differences(cluster, answers)
    }

    fn runtime_finding(&self, _: &RuntimeDifference) -> &'static str {
        runtime::HAPROXY
    }

    fn status(&self, _: &Node, probe: &Probe, _: &ClusterState) -> ServiceState {
        if probe.haproxy.ok().is_some() { ServiceState::well("ok") } else { ServiceState::DOWN }
    }

    fn failure_tolerance(&self, cluster: &Cluster, answers: &Answers<'_>, _: &ClusterState) -> Option<(i64, Phrase)> {
        // With a VIP, clients also need keepalived, whose count includes the state of HAProxy.
        if cluster.proxy_vip().is_some() {
            return None;
        }
        let proxies = with_role(cluster, answers, NodeRole::Proxy);
        let running = proxies.values().filter(|probe| probe.haproxy.ok().is_some()).count();
        let spare = i64::try_from(running).unwrap_or(i64::MAX) - 1;
        Some((spare, if spare < 0 { phrase!("no proxy is running") } else { phrase!("no other proxy is running") }))
    }
}
