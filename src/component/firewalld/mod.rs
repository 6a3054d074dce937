//! firewalld, where it runs: one policy of ours that lets in what the cluster needs. Everything else of it is the host's own.

mod preflight;
mod rules;

use serde::Serialize;

use crate::cluster::{ComponentName, Endpoint, FirewallMode, Version};
use crate::component::desired::{Activation, Check, DesiredNode, File, Service};
use crate::component::firewall::Openings;
use crate::component::inputs::{NodeInputs, RenderError};
use crate::component::templates::{Templates, embedded};
use crate::component::traits::{HostChecks, Render, Rollout};
use crate::component::{ChangeKind, Component, HealthWait, PreflightHost, parts, pgbouncer};
use crate::health::{Finding, Scope};
use crate::message::phrase;

/// Where the policy lies.
pub const POLICY: &str = "/etc/firewalld/policies/quorate.xml";

/// firewalld knows policies from this version on.
const OLDEST: Version = Version::new(0, 9, 0);

/// Judges the candidate (`$1`) within a copy of the host's own configuration; the running firewall is not asked. A protocol that
/// /etc/protocols lacks is only warned of, and its rule left out: the VIP would then be on two nodes.
/// One line: a host reads checks line by line.
const CHECK: &str = concat!(
    r#"copy=$(mktemp -d -p /run) && cp -R /etc/firewalld/. "$copy" && mkdir -p "$copy/policies" && cp "$1" "$copy/policies/quorate.xml" || exit 1; "#,
    r#"said=$(firewall-offline-cmd --system-config "$copy" --check-config 2>&1); code=$?; rm -rf "$copy"; "#,
    r#"case $said in *"INVALID_PROTOCOL: vrrp"*) code=1 ;; esac; "#,
    r#"[ "$code" = 0 ] || printf "%s\\n" "$said"; exit "$code""#
);

/// The host's firewalld.
pub(super) static COMPONENT: Component = Component {
    host_checks: Some(&Firewalld),
    templates: embedded!["firewalld/quorate.xml"],
    // `firewall: leave` keeps the policy, because the nodes need it to connect to each other.
    retained_files: &[POLICY],
    rules: rules::RULES,
    // `systemctl reload` only sends a signal. `firewall-cmd` waits for the reload and reports errors.
    reload_command: Some("firewall-cmd -q --reload"),
    ..Component::new(ComponentName::Firewalld, &Firewalld)
};

struct Firewalld;

impl Render for Firewalld {
    /// Installs nothing if quorate does not manage firewalld on the node.
    fn desired(&self, node: &NodeInputs<'_>, templates: &Templates) -> Result<DesiredNode, RenderError> {
        if !ours(node) {
            return Ok(DesiredNode::default());
        }
        let cluster = node.inputs.cluster;
        let openings = Openings::of(cluster, node.node);
        let policy = Policy {
            cluster: cluster.name.as_str(),
            all_roles: openings.vrrp && openings.ports.len() == Endpoint::BETWEEN_NODES.len(),
            openings,
            primary_port: cluster.haproxy.primary_port,
            replica_port: cluster.haproxy.replica_port,
            route_ports: cluster.route_ports(),
            health_port: cluster.haproxy.health_port,
            pooler_ports: if node.node.has_pooler { pgbouncer::ports(cluster) } else { Vec::new() },
        };
        let text = templates.render("firewalld/quorate.xml", &policy)?;
        policy.openings.check_sources("firewalld/quorate.xml", &text)?;
        pgbouncer::check_template("firewalld/quorate.xml", "pooler_ports", &text, &policy.pooler_ports)?;
        if node.node.runs(ComponentName::Haproxy) {
            super::haproxy::check_route_ports(cluster, "firewalld/quorate.xml", "route_ports", &text)?;
        }
        let check = Check {
            argv: ["/bin/sh", "-c", CHECK, "quorate", "{}"].map(str::to_owned).to_vec(),
            user: None,
            keep_name: false,
        };
        Ok(DesiredNode {
            files: vec![File {
                mode: 0o644,
                ..parts::file(ComponentName::Firewalld, POLICY, text, Some(check), Activation::Reload)
            }],
            reload_only_services: vec![Service::of(ComponentName::Firewalld)],
            ..DesiredNode::default()
        })
    }
}

impl Rollout for Firewalld {
    fn gate_after_change(&self, _: ChangeKind) -> HealthWait {
        nodes_reach_each_other()
    }
}

impl HostChecks for Firewalld {
    fn preflight(&self, host: &PreflightHost<'_>) -> Vec<Finding> {
        vec![preflight::firewall(host)]
    }
}

/// What must be well after a change of any firewall between the nodes.
pub(super) fn nodes_reach_each_other() -> HealthWait {
    let findings = &[
        "etcd.health",
        "etcd.leader",
        "etcd.peers",
        "patroni.leader",
        "patroni.replicas",
        "haproxy",
        "vip.holder",
        "sql",
    ];
    HealthWait::new(phrase!("all nodes to be able to connect to each other"), Scope::Everything, findings, 30)
}

#[derive(Serialize)]
struct Policy<'a> {
    cluster: &'a str,
    all_roles: bool,
    #[serde(flatten)]
    openings: Openings<'a>,
    primary_port: u16,
    replica_port: u16,
    route_ports: Vec<u16>,
    health_port: Option<u16>,
    pooler_ports: Vec<u16>,
}

/// Whether the node's firewalld is ours to tell, and can hold a policy.
fn ours(node: &NodeInputs) -> bool {
    node.inputs.access().firewall != FirewallMode::Leave
        && node.facts.firewalld.is_some_and(|version| version >= OLDEST)
}
