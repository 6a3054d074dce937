//! Refuses the changes of roles that would lose a member, leave clients without a proxy, or give the VIP to two hosts.

use std::collections::BTreeSet;
use std::net::IpAddr;

use super::names;
use crate::cluster::{Node, NodeName, NodeRole};
use crate::component::keepalived;
use crate::health::{ClusterState, Finding};
use crate::message::{Message, msg};
use crate::plan::{HostView, Preflight, shape};

const ID: &str = "change.refused";

impl Preflight<'_> {
    /// Returns the findings about roles and hosts that the inventory adds or removes.
    pub(super) fn shape(&self) -> Vec<Finding> {
        let Some(state) = self.cluster_state else { return Vec::new() };
        let mut findings = self.dropped_members(state);
        findings.extend(
            self.leader_without_vip(state).or_else(|| self.replaced_candidates()).or_else(|| self.no_remaining_proxy()),
        );
        findings.extend(self.unreachable_peers(state));
        findings.extend(self.dropped_peers(state));
        findings.extend(self.replaced_databases());
        findings
    }

    fn nodes_where(&self, test: impl Fn(&Node, &HostView) -> bool) -> Vec<&NodeName> {
        let matches = |node: &&Node| self.hosts.get(&node.name).is_some_and(|host| test(node, host));
        self.cluster.nodes.iter().filter(matches).map(|node| &node.name).collect()
    }

    fn losing(&self, role: NodeRole) -> Vec<&NodeName> {
        self.nodes_where(|node, host| shape::loses(node, host, role))
    }

    /// Returns whether a node that keeps a role is running its service and HAProxy.
    fn is_served(&self, role: NodeRole) -> bool {
        let is_active = |host: &HostView, role| {
            let unit = host.state.as_ref().and_then(|state| state.units.get(&shape::service(role).unit()));
            unit.is_some_and(|unit| unit.active == "active")
        };
        let serves = |node: &Node, host: &HostView| {
            node.has_role(role) && is_active(host, role) && is_active(host, NodeRole::Proxy)
        };
        !self.nodes_where(serves).is_empty()
    }

    /// Refuses to drop a role that holds data from a node that is, or may be, still a member.
    fn dropped_members(&self, state: &ClusterState) -> Vec<Finding> {
        let voters = &state.voters;
        let finding = |node: &Node, role: NodeRole| {
            let name = node.name.as_str();
            let host = self.hosts.get(&node.name).filter(|host| shape::loses(node, host, role));
            let (is_member, is_known) = if role == NodeRole::Voter {
                let mut lists = voters.serving.iter().filter_map(|member| voters.lists.get(member));
                (voters.others.contains(name) || lists.any(|list| list.contains(name)), !voters.serving.is_empty())
            } else {
                // A stopped Patroni drops out of the member list. Only `node remove` also disables its unit.
                let is_enabled = host.is_some_and(shape::starts_patroni_at_boot);
                (is_enabled || state.listed.contains_key(name), !state.listed.is_empty())
            };
            let role = role.as_str();
            let text = if is_member {
                msg!("the inventory removes the role `{role}` from {name}, which is still a member of the cluster")
            } else if host.is_some() && !is_known {
                msg!(
                    "the inventory removes the role `{role}` from {name}, but the cluster's members could not be listed"
                )
            } else {
                return None;
            };
            Some(Finding::down(ID, &node.name, text).remedy(msg!(
                "Restore the role in the inventory and run `quorate node remove {name} --role {role}`. Then remove the role from the inventory and run `quorate apply`."
            )))
        };
        let roles = self.cluster.nodes.iter().flat_map(|node| NodeRole::ALL.map(|role| (node, role)));
        let dropped = roles.filter(|(node, role)| role.holds_data() && !node.has_role(*role));
        dropped.filter_map(|(node, role)| finding(node, role)).collect()
    }

    /// Refuses a run in which a VIP that follows the leader could be left without a holder.
    fn leader_without_vip(&self, state: &ClusterState) -> Option<Finding> {
        self.cluster.leader_vip()?;
        if let Some(leader) = state.leader.as_ref().filter(|name| !self.cluster.has_role(name, NodeRole::VipCandidate))
        {
            let text = msg!("the leader {leader} could not hold the VIP without the role `keepalived`");
            let hint = msg!("Run `quorate switchover` with the previous inventory, and then make the change again.");
            return Some(Finding::down(ID, leader, text).remedy(hint));
        }
        let mut files = self.hosts.values().filter_map(|host| host.live.get(keepalived::CONFIGURATION));
        let new = self.nodes_where(|node, host| shape::gains(node, host, NodeRole::VipCandidate));
        (!new.is_empty() && files.any(|text| !text.contains(keepalived::LEADER_SCRIPT))).then(|| {
            let text = msg!("cannot add keepalived to {new} and let the VIP follow the leader in one run", new = names(new));
            Finding::down(ID, "cluster", text).remedy(msg!(
                "Add the role without `vip.follows` and `postgresql.direct_from`, and run `quorate apply`. Then set these keys, and run it again."
            ))
        })
    }

    /// Refuses to add and retire VIP candidates in one run. The old and the new ones would not be each other's peers.
    fn replaced_candidates(&self) -> Option<Finding> {
        let old = self.losing(NodeRole::VipCandidate);
        let new = self.nodes_where(|node, host| shape::gains(node, host, NodeRole::VipCandidate));
        if old.is_empty() || new.is_empty() {
            return None;
        }
        let (old, new) = (names(old), names(new));
        let text = msg!("cannot add keepalived to {new} and remove it from {old} in one run");
        Some(Finding::down(ID, "cluster", text).remedy(msg!(
            "Keep the roles of {old} in the inventory and run `quorate apply` to add {new}. Then remove the roles and run `quorate apply` again."
        )))
    }

    /// Refuses to retire proxies unless another one is already running, because they stop before other services start.
    fn no_remaining_proxy(&self) -> Option<Finding> {
        let role = self.cluster.entry_role();
        let old: BTreeSet<&NodeName> =
            self.losing(NodeRole::Proxy).into_iter().chain(self.losing(NodeRole::VipCandidate)).collect();
        if old.is_empty() || self.is_served(role) {
            return None;
        }
        let (old, new) = (names(old), names(self.cluster.with_role(role).map(|node| &node.name)));
        let text = msg!("cannot remove proxy roles from {old}: no remaining proxy ({new}) is ready for clients");
        Some(Finding::down(ID, "cluster", text).remedy(msg!(
            "Keep the roles of {old} and the entry address in the inventory, and run `quorate apply` to start the services on {new}. Then make the change again."
        )))
    }

    /// Returns the VRRP peers of each host whose `keepalived.conf` is outdated.
    fn peer_lists(&self) -> impl Iterator<Item = BTreeSet<IpAddr>> {
        self.hosts.values().filter_map(HostView::outdated_vrrp_peers)
    }

    /// Refuses to change the VRRP peers without a host whose keepalived would then take the VIP.
    fn unreachable_peers(&self, state: &ClusterState) -> Vec<Finding> {
        let adds_peer = !self.nodes_where(|node, host| shape::gains(node, host, NodeRole::VipCandidate)).is_empty();
        // The addition of a voter has its own check for unreachable members.
        let adds_voter = !self.nodes_where(|node, host| shape::gains(node, host, NodeRole::Voter)).is_empty();
        // Without a list of peers, any absent node may be running keepalived. Without a leader, another check requires all hosts.
        let has_list = self.hosts.values().any(|host| shape::is_configured(host, NodeRole::VipCandidate));
        let needs_all = adds_peer && !has_list && state.leader.is_some();
        let is_needed = |node: &&Node| {
            let was_peer = self.peer_lists().any(|peers| peers.contains(&node.address));
            if needs_all {
                true
            } else if node.has_role(NodeRole::VipCandidate) {
                let is_covered = adds_voter && node.has_role(NodeRole::Voter);
                adds_peer && was_peer && !is_covered && !state.voters.removed.contains(&node.name)
            } else {
                was_peer
            }
        };
        let finding = |node: &Node| {
            let text = msg!(
                "{name} is unreachable and cannot be skipped: {why}",
                name = node.name,
                why = msg!("with its old list of VRRP peers, its keepalived could take the VIP as well")
            );
            Finding::down("host.answers", &node.name, text).remedy(msg!("Make the host reachable first."))
        };
        let away = crate::plan::left_out(self.cluster, self.hosts).filter_map(|name| self.cluster.node(name));
        away.filter(is_needed).map(finding).collect()
    }

    /// Refuses to drop a dedicated proxy from the VRRP peers. quorate does not contact the host, so it cannot tell whether keepalived
    /// is still running there. Other dropped nodes are found in the member lists of etcd and Patroni.
    fn dropped_peers(&self, state: &ClusterState) -> Option<Finding> {
        let is_node = |address: &IpAddr| self.cluster.nodes.iter().any(|node| node.address == *address);
        let peers = self.hosts.values().flat_map(shape::outdated_dedicated_peers);
        let dropped: BTreeSet<IpAddr> = peers.filter(|address| !is_node(address)).collect();
        if dropped.is_empty() {
            return None;
        }
        let addresses = Message::list(dropped.iter().map(Message::verbatim));
        let may_hold =
            self.cluster.vip().is_some() && state.vip_holder.is_none() && self.is_served(NodeRole::VipCandidate);
        let text = if may_hold {
            msg!("no node holds the VIP, so it may be on a host that is missing from the inventory: {addresses}")
        } else {
            msg!("quorate does not stop keepalived on hosts that are missing from the inventory: {addresses}")
        };
        Some(Finding::down("change.dropped_proxy", "cluster", text).remedy(msg!(
            "Add each host that is still running to the inventory again, and remove it with `quorate node remove`. If all of them are removed or permanently lost, add `--ignore change.dropped_proxy`."
        )))
    }

    /// Refuses to create an empty database in an installed cluster whose database nodes were all replaced. An interrupted first
    /// installation is not affected, because no host records a generation before the database exists.
    fn replaced_databases(&self) -> Option<Finding> {
        self.plan?.bootstrap.as_ref()?;
        let installed = self.nodes_where(|_, host| {
            let cluster = Some(self.cluster.name.as_str());
            host.state.as_ref().is_some_and(|state| state.applied.is_some() && state.owner.as_deref() == cluster)
        });
        let kept = self.nodes_where(|node, host| {
            let last = host.state.as_ref().and_then(|state| state.applied.as_ref());
            node.has_role(NodeRole::Database) && last.is_some_and(|last| shape::includes_role(last, NodeRole::Database))
        });
        if installed.is_empty() || !kept.is_empty() {
            return None;
        }
        let nodes = names(installed);
        let text =
            msg!("the cluster is already installed on {nodes}, but no database node in the inventory has its data");
        Some(Finding::down(ID, "cluster", text).remedy(msg!(
            "Restore the previous database nodes in the inventory, and add the new ones before you remove them. To start again with an empty database or from a backup, run `quorate destroy` first."
        )))
    }
}
