//! The states in which keepalived could not take the VIP, or in which a node has the VIP without keepalived's consent.

use super::{ABSENT, command, difference, runtime};
use crate::cluster::{Cluster, ComponentName, NodeName};
use crate::component::haproxy::STOP_FILE;
use crate::component::keepalived::{LEADER_SCRIPT, SCRIPT_USER};
use crate::health::{Answers, Prevented, Probe, RuntimeDifference, RuntimeRepair, Vrrp};
use crate::message::{Message, msg};

const MASTER: &str = "MASTER";

pub(in crate::component) fn differences(cluster: &Cluster, answers: &Answers<'_>) -> Vec<RuntimeDifference> {
    answers.keys().flat_map(|node| of_node(cluster, node, answers)).collect()
}

fn of_node(cluster: &Cluster, node: &NodeName, answers: &Answers<'_>) -> Vec<RuntimeDifference> {
    let Some(probe) = answers.get(node) else { return Vec::new() };
    let (Some(state), Some(vip)) = (vrrp(probe), cluster.vip()) else { return Vec::new() };
    // If the VIP follows the leader, the failing check is the normal state of a replica.
    let is_expected = cluster.leader_vip().is_some() && state.script_fails;
    let mut found = Vec::from_iter(fault(node, probe, state).filter(|_| !is_expected));
    if let Some(error) = state.leader_check_error.as_ref().filter(|_| probe.patroni.ok().is_some()) {
        let text = msg!("keepalived on {node} cannot query Patroni, so the node could not hold the VIP: {error}");
        let hint = msg!(
            "Run `sudo -u {user} {script} test` on {node} to see the whole error.",
            user = SCRIPT_USER,
            script = LEADER_SCRIPT
        );
        let broken = of_keepalived(
            node,
            [&format!("script {LEADER_SCRIPT}"), "failing", "working"],
            text,
            RuntimeRepair::Manual(hint),
        );
        found.push(RuntimeDifference { prevents: Some(Prevented::RoutingTo(node.to_string())), ..broken });
    }
    if state.has_vip && state.state != MASTER {
        let vip = vip.address.to_string();
        let mut others = answers.values().filter_map(|probe| vrrp(probe));
        // Without another holder, this address is all that serves the clients.
        let repair = if others.any(|other| other.has_vip && other.state == MASTER) {
            RuntimeRepair::ReleaseVip(command(&["ip", "address", "flush", "to", &vip]))
        } else {
            RuntimeRepair::Manual(msg!(
                "When keepalived can hold the VIP again, run `ip address flush to {vip}` on {node}."
            ))
        };
        let text = msg!("{node} has the VIP {vip}, but keepalived did not add it and would not remove it");
        found.push(of_keepalived(node, [&format!("address {vip}"), "present", ABSENT], text, repair));
    }
    if let Some(wanted) = state.configured_priority.filter(|wanted| *wanted != state.priority) {
        let priority = state.priority;
        let text = msg!("keepalived on {node} is running with priority {priority} instead of {wanted}");
        let setting = ["priority", &priority.to_string(), &wanted.to_string()];
        found.push(of_keepalived(node, setting, text, RuntimeRepair::Reload));
    }
    for script in &state.disabled_scripts {
        let text = msg!("keepalived on {node} has disabled {script}, because its permissions were unsafe");
        found.push(of_keepalived(
            node,
            [&format!("script {script}"), "disabled", "enabled"],
            text,
            RuntimeRepair::Reload,
        ));
    }
    found
}

fn vrrp(probe: &Probe) -> Option<&Vrrp> {
    runtime(probe)?.vrrp.as_ref()
}

fn of_keepalived(node: &NodeName, setting: [&str; 3], text: Message, repair: RuntimeRepair) -> RuntimeDifference {
    difference(node, ComponentName::Keepalived, setting, text, repair)
}

/// Reports the state FAULT with its cause. It is the right state while HAProxy is down or has just started.
fn fault(node: &NodeName, probe: &Probe, state: &Vrrp) -> Option<RuntimeDifference> {
    if state.state != "FAULT" || probe.haproxy.ok().is_none() || !runtime(probe)?.haproxy_has_settled {
        return None;
    }
    let (cause, repair) = if state.raised_files.iter().any(|file| file == STOP_FILE) {
        let remove = RuntimeRepair::Command(command(&["rm", "-f", STOP_FILE]));
        (msg!("the tracked file {file} marks the running HAProxy as stopped", file = STOP_FILE), remove)
    } else if let Some(file) = state.raised_files.first() {
        let hint = msg!("Write 0 to {file} on {node}.");
        (msg!("the tracked file {file} has a value other than 0"), RuntimeRepair::Manual(hint))
    } else if state.lacks_leader {
        let hint = msg!("Check the firewall rules of {node}, and its network connections to the other nodes.");
        (msg!("its HAProxy cannot reach the leader"), RuntimeRepair::Manual(hint))
    } else if state.script_fails {
        let hint = msg!(
            "Run `sudo -u {user} bash -x /usr/libexec/keepalived/quorate-check` on {node} to see which step fails.",
            user = SCRIPT_USER
        );
        (msg!("its check of HAProxy fails"), RuntimeRepair::Manual(hint))
    } else {
        let hint = msg!("Run `ip -br address` and `journalctl -u keepalived -n 20 --no-pager` on {node}.");
        (msg!("a tracked interface or address is down"), RuntimeRepair::Manual(hint))
    };
    let text = msg!("keepalived on {node} is in the state FAULT and cannot take the VIP: {cause}");
    let found = of_keepalived(node, ["state", "FAULT", "BACKUP"], text, repair);
    Some(RuntimeDifference { prevents: Some(Prevented::HoldingVip), ..found })
}
