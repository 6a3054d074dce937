//! Changes to the roles of the nodes: which roles a node gains or loses, and the order in which retired proxies stop.

use std::collections::BTreeSet;
use std::net::IpAddr;

use super::{Action, ActionKind, Applied, HostView, Impact, ObservedNode, Origin, PlanInputs, retired};
use crate::cluster::{Cluster, ComponentName, Node, NodeName, NodeRole};
use crate::component::rules::VIP_MOVES;
use crate::component::{etcd, haproxy, keepalived, patroni};
use crate::message::{Phrase, ToMessage, msg, phrase};

/// The effect of stopping or restarting a proxy in a cluster without a VIP.
pub(super) const PROXY_STOPS: Phrase = phrase!("sessions through this proxy are terminated and must reconnect");

/// Returns the main service of a role.
pub(super) const fn service(role: NodeRole) -> ComponentName {
    match role {
        NodeRole::Database => ComponentName::Patroni,
        NodeRole::Voter | NodeRole::Proxy | NodeRole::VipCandidate => role.component(),
    }
}

/// Returns the configuration file of that service.
const fn configuration(role: NodeRole) -> &'static str {
    match role {
        NodeRole::Voter => etcd::CONFIGURATION,
        NodeRole::Database => patroni::CONFIGURATION,
        NodeRole::Proxy => haproxy::CONFIGURATION,
        NodeRole::VipCandidate => keepalived::CONFIGURATION,
    }
}

/// Returns whether a generation includes a role. One whose checksums could not be read may include any role.
pub(super) fn includes_role(generation: &Applied, role: NodeRole) -> bool {
    generation.sums.is_empty() || generation.sums.contains_key(configuration(role))
}

/// Returns whether a component's data and services on a host belong to the cluster. On a host that gains the component's role, they
/// do only after a run has staged the role's configuration, which precedes the start of its services.
pub(super) fn owns(cluster: &Cluster, state: &ObservedNode, component: ComponentName) -> bool {
    let is_managed = |role: NodeRole| {
        state.applied.as_ref().is_none_or(|last| includes_role(last, role))
            || state.written.contains(configuration(role))
    };
    state.owner.as_deref() == Some(cluster.name.as_str()) && component.role().is_none_or(is_managed)
}

/// Returns whether a host has the configuration file of a role, whether or not its node keeps the role.
pub(super) fn is_configured(host: &HostView, role: NodeRole) -> bool {
    let file = configuration(role);
    host.live.contains_key(file) || host.state.as_ref().is_some_and(|state| state.sums.contains_key(file))
}

/// Returns whether the inventory gives a node a role for which its host has never been configured.
pub(super) fn gains(node: &Node, host: &HostView, role: NodeRole) -> bool {
    let file = configuration(role);
    host.state.as_ref().is_some_and(|state| {
        let was_applied = state.applied.as_ref().is_some_and(|last| last.sums.contains_key(file));
        node.has_role(role) && !state.sums.contains_key(file) && !was_applied
    })
}

/// Returns whether a host still has the configuration or the unit of a role that its node no longer has. The files of such a role
/// are read only if quorate wrote them.
pub(super) fn loses(node: &Node, host: &HostView, role: NodeRole) -> bool {
    let unit = format!("{}{}", retired::UNITS, service(role).unit());
    !node.has_role(role) && (host.live.contains_key(configuration(role)) || host.live.contains_key(&unit))
}

/// Returns whether Patroni's unit is enabled on a host whose node does not have the role `postgresql`.
pub(super) fn starts_patroni_at_boot(host: &HostView) -> bool {
    host.state.as_ref().is_some_and(|state| state.entries.contains_key(patroni::ENABLED_LINK))
}

/// Returns the addresses of the servers in a host's `haproxy.cfg`. The file is read only if it differs from the target state.
pub(super) fn outdated_servers(host: &HostView) -> Vec<IpAddr> {
    let Some(text) = host.live.get(haproxy::CONFIGURATION) else { return Vec::new() };
    haproxy::server_addresses(text)
}

/// Returns the dedicated proxies among the VRRP peers in a host's outdated `keepalived.conf`.
pub(super) fn outdated_dedicated_peers(host: &HostView) -> BTreeSet<IpAddr> {
    host.live.get(keepalived::CONFIGURATION).map(String::as_str).map_or_default(keepalived::dedicated_peers)
}

/// Returns the VIP in a host's outdated `keepalived.conf`. The inventory may have no VIP any more.
fn former_vip(host: &HostView) -> Option<IpAddr> {
    let lines = host.live.get(keepalived::CONFIGURATION)?.lines().filter_map(|line| line.split(['#', '!']).next());
    let block = lines.flat_map(str::split_whitespace).skip_while(|word| *word != "virtual_ipaddress");
    let mut addresses = block.take_while(|word| *word != "}").filter_map(|word| word.split('/').next()?.parse().ok());
    addresses.find(|address| !matches!(address, IpAddr::V6(address) if address.is_unicast_link_local()))
}

/// Returns the holder of the VIP. Without a VIP in the inventory, only the hosts' addresses identify it.
fn holder(situation: PlanInputs<'_>) -> Option<&NodeName> {
    let holds = |host: &HostView| {
        let mut addresses = host.survey.iter().flat_map(|survey| &survey.addresses);
        former_vip(host).is_some_and(|vip| addresses.any(|(_, address, _)| *address == vip))
    };
    let by_address = || situation.hosts.iter().find(|(_, host)| holds(host)).map(|(name, _)| name);
    situation.cluster_state.vip_holder.as_ref().or_else(by_address)
}

/// Returns the actions that stop the services of retired proxies. keepalived stops first and the holder of the VIP last, so that the
/// VIP moves once, to a node that keeps the role.
pub(super) fn stops(situation: PlanInputs<'_>) -> Vec<Action> {
    let cluster = situation.cluster;
    let holder = holder(situation);
    let losing = |role: NodeRole| {
        let hosts = cluster.nodes.iter().filter_map(move |node| Some((node, situation.hosts.get(&node.name)?)));
        hosts.filter(move |(node, host)| loses(node, host, role))
    };
    let stop = |node: &Node, role: NodeRole, vip: Option<IpAddr>, impact: Impact| {
        let kind = ActionKind::Stop { node: node.name.clone(), component: service(role), vip };
        Action::new(kind, Origin::Inventory, impact)
            .because(msg!("the node no longer has the role `{role}`", role = role.as_str()))
    };
    let elsewhere = || msg!("clients are not affected: the VIP is on another node");
    let mut keepaliveds: Vec<_> = losing(NodeRole::VipCandidate).collect();
    keepaliveds.sort_by_key(|(node, _)| holder == Some(&node.name));
    let keepaliveds = keepaliveds.into_iter().map(|(node, host)| {
        let stop = |impact| stop(node, NodeRole::VipCandidate, former_vip(host), impact);
        // If the holder is unknown, any node may be the holder.
        if holder.is_some_and(|holder| *holder != node.name) {
            stop(Impact::None).harmless_effect(elsewhere())
        } else if cluster.vip().is_some() {
            stop(Impact::Switchover).effect(VIP_MOVES.text.to_message())
        } else {
            stop(Impact::Outage).effect(msg!(
                "the VIP is removed, so clients must connect to {hosts}",
                hosts = cluster.entry_hosts().join(", ")
            ))
        }
    });
    let proxies = losing(NodeRole::Proxy).map(|(node, _)| {
        let stop = |impact| stop(node, NodeRole::Proxy, None, impact);
        if cluster.proxy_vip().is_some() {
            stop(Impact::RestartReplica).harmless_effect(elsewhere())
        } else {
            stop(Impact::Switchover).effect(PROXY_STOPS.to_message())
        }
    });
    keepaliveds.chain(super::routing::stops(situation)).chain(proxies).collect()
}

/// Returns the node that gets the VIP when its holder releases it: the other candidate with the highest priority.
pub(super) fn next_holder<'a>(cluster: &'a Cluster, holder: &NodeName) -> Option<&'a NodeName> {
    cluster.vip_candidates().map(|node| &node.name).find(|name| *name != holder)
}
