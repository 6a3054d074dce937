//! ufw, where it is on: rules that let in what the cluster needs. ufw reads no files of others, so a script of ours tells it; that script is
//! compared, made live and put back like any file.

mod rules;

use std::collections::BTreeSet;
use std::net::IpAddr;

use serde::Serialize;

use crate::cluster::{Cluster, ComponentName, FirewallMode, Node};
use crate::component::desired::{Activation, DesiredNode, File, Service};
use crate::component::firewall::{Openings, Traffic};
use crate::component::inputs::{NodeInputs, RenderError};
use crate::component::parts::{self, directory};
use crate::component::templates::{Templates, embedded};
use crate::component::traits::{Render, Rollout};
use crate::component::{ChangeKind, Component, HealthWait, firewalld};

/// The script with the rules.
const SCRIPT: &str = "/etc/quorate/ufw";
/// What runs it, and takes the rules out when it is stopped.
const UNIT: &str = "/etc/systemd/system/quorate-ufw.service";
/// What starts that at every boot.
const WANTED: &str = "/etc/systemd/system/multi-user.target.d/quorate-ufw.conf";

/// Where a change is undone, the files may be gone: the script has left a copy of itself for that.
const RELOAD: &str = concat!(
    "if [ -e /etc/quorate/ufw ]; then systemctl daemon-reload && systemctl reload-or-restart quorate-ufw.service; ",
    "else [ ! -e /run/quorate-ufw ] || sh /run/quorate-ufw remove; systemctl stop quorate-ufw.service 2>/dev/null || true; fi"
);

/// The host's ufw.
pub(super) static COMPONENT: Component = Component {
    templates: embedded!["ufw/quorate-ufw.service", "ufw/ufw", "ufw/wanted.conf"],
    // `firewall: leave` keeps the rules, because the nodes need them to connect to each other.
    retained_files: &[SCRIPT, UNIT, WANTED],
    rules: rules::RULES,
    reload_command: Some(RELOAD),
    ..Component::new(ComponentName::Ufw, &Ufw)
};

struct Ufw;

impl Render for Ufw {
    /// Installs nothing where ufw is off, or left to the operator.
    fn desired(&self, node: &NodeInputs<'_>, templates: &Templates) -> Result<DesiredNode, RenderError> {
        let cluster = node.inputs.cluster;
        if !node.facts.ufw || node.inputs.access().firewall == FirewallMode::Leave {
            return Ok(DesiredNode::default());
        }
        let mut openings = Openings::of(cluster, node.node);
        // ufw lists ports in ascending order.
        openings.ports.sort_unstable();
        let all_ports = openings.ports.iter().chain(&openings.client_ports).copied().collect();
        let destinations = destinations(cluster, node.node);
        let context = Context { cluster: cluster.name.as_str(), openings, all_ports, destinations };
        let file = |path: &str, template: &str| {
            let text = templates.render(template, &context)?;
            Ok::<_, RenderError>(File {
                mode: 0o644,
                ..parts::file(ComponentName::Ufw, path, text, None, Activation::Reload)
            })
        };
        let script = file(SCRIPT, "ufw/ufw")?;
        context.openings.check_sources("ufw/ufw", script.content.expose())?;
        Ok(DesiredNode {
            directories: ["/etc/quorate", "/etc/systemd/system/multi-user.target.d"]
                .map(|path| directory(path, "root", "root", 0o755))
                .into(),
            files: vec![file(UNIT, "ufw/quorate-ufw.service")?, file(WANTED, "ufw/wanted.conf")?, script],
            reload_only_services: vec![Service::of(ComponentName::Ufw)],
            ..DesiredNode::default()
        })
    }
}

impl Rollout for Ufw {
    fn gate_after_change(&self, _: ChangeKind) -> HealthWait {
        firewalld::nodes_reach_each_other()
    }
}

#[derive(Serialize)]
struct Context<'a> {
    cluster: &'a str,
    #[serde(flatten)]
    openings: Openings<'a>,
    all_ports: Vec<u16>,
    destinations: Vec<Destination>,
}

/// An address that a node connects to, with at most as many ports as one rule can have.
#[derive(Serialize)]
struct Destination {
    address: IpAddr,
    ports: Vec<u16>,
}

/// Returns the other nodes and the VIPs of both sites. The ports do not depend on roles, so a change of roles affects only one firewall.
fn destinations(cluster: &Cluster, own: &Node) -> Vec<Destination> {
    const PORTS_IN_A_RULE: usize = 15;
    let mut destinations = Vec::new();
    for site in [Some(cluster), cluster.other_site()].into_iter().flatten() {
        let traffic = super::all().flat_map(|component| (component.traffic)(site));
        let ports: BTreeSet<u16> = traffic.filter_map(Traffic::port).collect();
        let ports = Vec::from_iter(ports);
        let addresses = site.nodes.iter().map(|node| node.address).chain(site.vip().map(|vip| vip.address));
        for address in addresses.filter(|address| *address != own.address) {
            destinations
                .extend(ports.chunks(PORTS_IN_A_RULE).map(|ports| Destination { address, ports: ports.to_vec() }));
        }
    }
    destinations
}
