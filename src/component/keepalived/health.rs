//! Whether one node alone holds the VIP.

use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr};

use super::{leader, route};
use crate::cluster::{Cluster, Node, NodeName, NodeRole};
use crate::component::{ClearedBy, FindingKind, Names, parts};
use crate::health::{Answers, Claimants, Evidence, Finding, Probe, QueryResult, Scope};
use crate::message::msg;

/// The id of the finding about connections to the VIP from other nodes.
const REACHABLE: &str = "vip.reachable";

pub(super) const KINDS: &[FindingKind] = &[
    FindingKind::new("vip.holder").shows_silence().names(Names::Nobody).ends(ClearedBy::ByItself),
    FindingKind::new(leader::HOLDS_VIP).ends(ClearedBy::ByItself),
    FindingKind::new("vip.claimants").ends(ClearedBy::Never),
    FindingKind::new(REACHABLE).ends(ClearedBy::ByItself).external(),
    FindingKind::new("sql.write").ends(ClearedBy::ByItself),
    FindingKind::new("sql.read").ends(ClearedBy::ByItself),
    FindingKind::new(route::DIRECT_WRITE).ends(ClearedBy::ByItself),
];

pub(super) fn findings(evidence: &Evidence<'_>) -> Vec<Finding> {
    if evidence.scope < Scope::Everything {
        return Vec::new();
    }
    let Evidence { cluster, answers, .. } = *evidence;
    let mut findings = Vec::new();
    if let Some(vip) = cluster.vip() {
        findings.push(holder(cluster, answers, vip.address));
        findings.extend(leader::finding(evidence));
        findings.extend(claimants(cluster, answers, vip.address));
        findings.extend(reachable(cluster, answers, vip.address));
    }
    findings.extend(route::sql(evidence));
    findings.extend(route::direct(evidence));
    findings
}

fn holder(cluster: &Cluster, answers: &Answers<'_>, address: IpAddr) -> Finding {
    // Any node counts as a holder, because it can still have the VIP while its role `keepalived` is being removed.
    let holders: Vec<&str> =
        answers.iter().filter(|(_, probe)| probe.vip.ok() == Some(&true)).map(|(name, _)| name.as_str()).collect();
    // Who can't say may hold it too, or alone.
    let says = |name: &NodeName| answers.get(name).is_some_and(|probe| probe.vip.ok().is_some());
    let unknown: Vec<&str> =
        cluster.vip_candidates().map(|node| &node.name).filter(|name| !says(name)).map(NodeName::as_str).collect();
    let ask = if cluster.leader_vip().is_some() {
        msg!(
            "Only the leader can hold the VIP. Run `quorate status` to see the leader, and whether keepalived is running on it."
        )
    } else if cluster.vip_candidates().count() == cluster.nodes.len() {
        msg!(
            "Run `systemctl status keepalived haproxy --no-pager` on each node. A node can hold the VIP only while both services are running."
        )
    } else {
        msg!(
            "Run `systemctl status keepalived haproxy --no-pager` on {nodes}. A node can hold the VIP only while both services are running.",
            nodes = parts::listed(cluster.vip_candidates().map(|node| &node.name))
        )
    };
    match holders.as_slice() {
        [holder] if unknown.is_empty() => Finding::ok("vip.holder", holder, msg!("only {holder} holds the VIP {address}")),
        [holder] => {
            let text = msg!("{holder} holds the VIP {address}; {nodes} did not respond and may also hold it", nodes = unknown.join(", "));
            Finding::degraded("vip.holder", "cluster", text)
                .naming(unknown)
                .remedy(msg!("Bring the unreachable host back online, or make sure that it is powered off."))
        }
        [] if unknown.is_empty() => {
            Finding::down("vip.holder", "cluster", msg!("no node holds the VIP {address}")).remedy(ask)
        }
        [] => {
            let text = msg!("no responding node holds the VIP {address}; {nodes} did not respond", nodes = unknown.join(", "));
            Finding::degraded("vip.holder", "cluster", text).naming(unknown).remedy(ask)
        }
        many => Finding::down("vip.holder", "cluster", msg!("several nodes hold the VIP {address} at the same time: {nodes}", nodes = many.join(", ")))
            .naming(many)
            .remedy(if answers.values().any(|probe| keeps_vip_without_keepalived(probe)) {
                msg!("See the finding `vip.runtime` for the node that keeps the VIP without keepalived.")
            } else {
                msg!("Allow VRRP (IP protocol 112) in the firewalls between the nodes. The nodes are not receiving each other's VRRP advertisements.")
            }),
    }
}

/// Returns whether a node has the VIP although its keepalived is stopped by a signal, or is not the master.
fn keeps_vip_without_keepalived(probe: &Probe) -> bool {
    let Some(QueryResult::Ok(runtime)) = &probe.runtime else { return false };
    let is_stopped = leader::is_frozen(probe);
    probe.vip.ok() == Some(&true) && (is_stopped || runtime.vrrp.as_ref().is_some_and(|vrrp| vrrp.state != "MASTER"))
}

/// Whether somebody who is none of the nodes answers for the VIP: some clients end there, and neither the holder nor anybody who only asks
/// the nodes notices.
fn claimants(cluster: &Cluster, answers: &Answers<'_>, address: IpAddr) -> Option<Finding> {
    const ID: &str = "vip.claimants";
    let heard: Vec<&Claimants> = answers.values().filter_map(|probe| probe.vip_claimants.ok()).collect();
    let own: BTreeSet<&String> = heard.iter().flat_map(|told| &told.own).collect();
    let strangers: BTreeSet<&String> =
        heard.iter().flat_map(|told| &told.heard).filter(|address| !own.contains(address)).collect();
    if heard.is_empty() {
        return None;
    }
    // A node that could not be asked may be the holder: its own address is not known then.
    let may_be_holder = |node: &&Node| {
        let probe = answers.get(&node.name);
        let has_vip = probe.is_some_and(|probe| probe.vip.ok() == Some(&true));
        (has_vip || node.has_role(NodeRole::VipCandidate))
            && probe.is_none_or(|probe| probe.vip_claimants.ok().is_none())
    };
    Some(if strangers.len() <= cluster.nodes.iter().filter(may_be_holder).count() {
        Finding::ok(ID, "cluster", msg!("no machine outside the cluster uses the VIP {address}"))
    } else {
        let strangers = strangers.into_iter().map(String::as_str).collect::<Vec<_>>().join(", ");
        let text = if address.is_ipv6() {
            msg!(
                "a machine outside the cluster also answers neighbor solicitations for the VIP {address} (MAC address {strangers})"
            )
        } else {
            msg!(
                "a machine outside the cluster also answers ARP requests for the VIP {address} (MAC address {strangers})"
            )
        };
        Finding::down(ID, "cluster", text)
            .remedy(msg!("Remove {address} from the machine outside the cluster. Some clients connect to that machine instead of the cluster."))
    })
}

/// Checks that the network delivers the VIP's packets. A connection from the holder itself never leaves that host, so it proves nothing.
fn reachable(cluster: &Cluster, answers: &Answers<'_>, vip: IpAddr) -> Option<Finding> {
    let mut holders = answers.iter().filter(|(_, probe)| probe.vip.ok() == Some(&true));
    // Other findings report a missing holder, a second holder, and a stopped HAProxy.
    let listens = |probe: &Probe| cluster.leader_vip().is_some() || probe.haproxy.ok().is_some();
    let (holder, _) = holders.next().filter(|(_, probe)| listens(probe) && holders.next().is_none())?;
    let (mut reached, mut failed, mut reason) = (Vec::new(), Vec::new(), "");
    for (name, probe) in answers {
        match &probe.vip_reached {
            Some(QueryResult::Ok(true)) => reached.push(*name),
            Some(QueryResult::Error(error)) => {
                failed.push(*name);
                reason = error;
            }
            _ => {}
        }
    }
    let address = SocketAddr::new(vip, cluster.vip_port());
    if failed.is_empty() {
        let text = msg!(
            "the VIP {address} on {holder} is reachable from {nodes}",
            nodes = parts::listed(reached.iter().copied())
        );
        return (!reached.is_empty()).then(|| Finding::ok(REACHABLE, "cluster", text));
    }
    let text = msg!(
        "the VIP {address} on {holder} is not reachable from {nodes}: {reason}",
        nodes = parts::listed(failed.iter().copied())
    );
    let finding = if reached.is_empty() && failed.len() > 1 { Finding::down } else { Finding::degraded };
    Some(finding(REACHABLE, "cluster", text).naming(failed).remedy(
        msg!("Check the firewalls between these nodes. Most cloud networks deliver packets only to addresses that the provider assigned to the host, so in a cloud the VIP needs an allowed address pair or a route."),
    ))
}
