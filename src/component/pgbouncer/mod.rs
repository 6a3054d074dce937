//! PgBouncer: two processes on each proxy, in front of HAProxy's two ports. `design/pooler.md` gives the reasons.

mod files;
mod health;
mod limits;
mod releases;
mod routing;
mod rules;
mod runtime;

use std::fmt::Display;

use serde::Serialize;

pub(super) use files::port_file;
pub use files::{PACKAGE, PACKAGE_UNIT, is_foreign_certificate};
pub use health::{
    CONNECTIONS, LOGIN, PAUSED, RUNNING, WAITING, WRITE, blocking_transactions, cannot_pause, see_other_findings,
    wait_or_terminate,
};
pub use releases::judge_package;
pub use rules::{PASSWORD, PORTS, SERVER_TLS, UPSTREAM};

use crate::cluster::{Cluster, Node, NodeName, Pooler};
use crate::component::checks::client::{LoginVerdict, Logins};
use crate::component::desired::{DesiredNode, LeftoverFile};
use crate::component::firewall::Traffic;
use crate::component::inputs::{NodeInputs, RenderError};
use crate::component::templates::{TemplateError, Templates, embedded};
use crate::component::traits::{Health, Render, Rollout, ServiceStatus};
use crate::component::{ChangeKind, Component, HealthWait, Package, Sensitive};
use crate::health::{
    Answers, ClusterState, Evidence, Finding, PoolerLoad, Probe, RuntimeDifference, Scope, ServiceState, Status,
};
use crate::message::phrase;
use crate::platform::Platform;

/// The process for the leader. Its entry also has everything that the two processes share.
pub(super) static PRIMARY: Component = Component {
    health: Some(&Instance(Pooler::Primary)),
    traffic: |cluster| ports(cluster).into_iter().map(Traffic::FromClients).collect(),
    package: Some(Package { name: PACKAGE, check: releases::judge_package }),
    known_bugs: releases::FAULTS,
    recommended_releases: releases::RECOMMENDED,
    templates: embedded![
        "pgbouncer/hba",
        "pgbouncer/ident",
        "pgbouncer/needrestart.conf",
        "pgbouncer/pgbouncer.ini",
        "pgbouncer/pgbouncer.service"
    ],
    rules: rules::RULES,
    finding_kinds: health::KINDS,
    ..component(&Instance(Pooler::Primary))
};

/// The process for the replicas.
pub(super) static REPLICAS: Component = component(&Instance(Pooler::Replicas));

const fn component(instance: &'static Instance) -> Component {
    Component {
        service: Some(instance),
        routing: Some(instance),
        version_option: Some("--version"),
        symptoms: &[RUNNING],
        ..Component::new(instance.0.component(), instance)
    }
}

struct Instance(Pooler);

impl Render for Instance {
    fn desired(&self, node: &NodeInputs<'_>, templates: &Templates) -> Result<DesiredNode, RenderError> {
        files::desired(self.0, node, templates)
    }

    fn traces(&self, _: &dyn Platform) -> Vec<LeftoverFile> {
        vec![LeftoverFile::File(port_file(self.0))]
    }
}

impl Rollout for Instance {
    fn sensitive(&self, key: &str, _: &str, to: &str) -> Vec<Sensitive> {
        let starts_reset = key == "[pgbouncer] server_reset_query_always" && to.ends_with('1');
        starts_reset.then_some(Sensitive::PoolReset).into_iter().collect()
    }

    fn changed_last<'a>(&self, cluster_state: &'a ClusterState) -> Option<&'a NodeName> {
        cluster_state.vip_holder.as_ref()
    }

    fn gate_after_change(&self, _: ChangeKind) -> HealthWait {
        // The other process may not be installed yet, so `apply` tests the changed process itself.
        let gate = HealthWait::new(
            phrase!("HAProxy to route to the leader and the replicas"),
            Scope::Routes,
            &["haproxy"],
            30,
        );
        HealthWait { own_answer: true, ..gate }
    }
}

impl Health for Instance {
    fn fill_state(&self, _: &Cluster, answers: &Answers<'_>, cluster_state: &mut ClusterState) {
        let pools = answers.iter().filter_map(|(name, probe)| Some(((*name).clone(), probe.pools(self.0)?.clone())));
        cluster_state.pools = pools.collect();
    }

    fn findings(&self, evidence: &Evidence<'_>) -> Vec<Finding> {
        health::findings(evidence)
    }
}

impl ServiceStatus for Instance {
    fn serves_clients(&self, logins: &Logins<'_>, status: &mut Status) -> Vec<LoginVerdict> {
        let Some(ports) = &mut status.pooled else { return Vec::new() };
        let (upstream, address, served) = match self.0 {
            Pooler::Primary => (status.writes.served, &ports.writes, &mut ports.writes_served),
            Pooler::Replicas => (status.reads.served, &ports.reads, &mut ports.reads_served),
        };
        let verdict = LoginVerdict::if_routed(upstream, || logins.pooled(self.0, address));
        *served = verdict.served;
        vec![verdict]
    }

    fn limits(&self, evidence: &Evidence<'_>) -> Vec<Finding> {
        limits::findings(self.0, evidence)
    }

    fn set_by_hand(&self, cluster: &Cluster, answers: &Answers<'_>) -> Vec<RuntimeDifference> {
        runtime::differences(self.0, cluster, answers)
    }

    fn runtime_finding(&self, difference: &RuntimeDifference) -> &'static str {
        runtime::finding_id(difference)
    }

    fn status(&self, _: &Node, probe: &Probe, _: &ClusterState) -> ServiceState {
        match probe.pools(self.0) {
            None => ServiceState::DOWN,
            Some(pools) if pools.is_paused => {
                ServiceState { word: "paused".into(), ..ServiceState::DOWN }.labeled(phrase!("paused"))
            }
            Some(_) => ServiceState::well("ok"),
        }
    }
}

/// Returns the load of each process that has responded.
pub fn loads(cluster: &Cluster, answers: &Answers<'_>) -> Vec<PoolerLoad> {
    let processes = cluster.proxies().flat_map(|node| cluster.poolers().map(move |pooler| (&node.name, pooler)));
    let load = |(node, pooler): (&NodeName, Pooler)| {
        let pools = answers.get(node)?.pools(pooler)?;
        Some(PoolerLoad {
            node: node.clone(),
            service: pooler.component(),
            paused: pools.is_paused,
            clients: pools.clients,
            waiting: pools.waiting,
            longest_wait_ms: pools.longest_wait_ms,
            servers: pools.servers,
        })
    };
    processes.filter_map(load).collect()
}

/// A process and its port, as other templates get them.
#[derive(Serialize)]
pub(super) struct Listener {
    service: &'static str,
    port: u16,
}

/// Returns the processes of each proxy.
pub(super) fn listeners(cluster: &Cluster) -> Vec<Listener> {
    let listener =
        |pooler: Pooler| Listener { service: pooler.component().as_str(), port: cluster.port(pooler.endpoint()) };
    cluster.poolers().map(listener).collect()
}

/// Returns the ports of PgBouncer, or none if it is off.
pub fn ports(cluster: &Cluster) -> Vec<u16> {
    cluster.poolers().map(|pooler| cluster.port(pooler.endpoint())).collect()
}

/// Checks that the text of the template `name` has all values of a variable. A custom template may be older than the variable.
pub(super) fn check_template(
    name: &'static str,
    variable: &'static str,
    text: &str,
    values: &[impl Display],
) -> Result<(), TemplateError> {
    if values.iter().all(|value| text.contains(&value.to_string())) {
        return Ok(());
    }
    Err(TemplateError::Ignores { name, key: "pgbouncer", variable })
}
