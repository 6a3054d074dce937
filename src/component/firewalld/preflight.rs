//! Whether a host's firewall lets the nodes reach each other.

use super::OLDEST;
use crate::cluster::FirewallMode;
use crate::component::PreflightHost;
use crate::component::firewall::Openings;
use crate::health::Finding;
use crate::message::{Message, msg};

/// What the hosts' firewall lets through is tried by nothing here: it is opened, or said what to open.
pub(super) fn firewall(host: &PreflightHost<'_>) -> Finding {
    const ID: &str = "net.firewall";
    let PreflightHost { cluster, node, survey, firewall, .. } = *host;
    let openings = Openings::of(cluster, node);
    let needed = describe(&openings);
    let unmanaged = |firewall: &str| {
        Finding::ok(ID, &node.name, msg!("quorate does not manage {firewall}; your rules must allow {needed}"))
    };
    match &survey.firewall.firewalld {
        Some(_) if firewall == FirewallMode::Leave => unmanaged("firewalld"),
        Some(said) if survey.firewall.version() < Some(OLDEST) => {
            let version = if said.is_empty() { msg!("(unknown version)") } else { Message::verbatim(said) };
            let text = msg!(
                "firewalld {version} does not support policies; version {oldest} or later is required",
                oldest = OLDEST
            );
            Finding::down(ID, &node.name, text).remedy(msg!(
                "Upgrade firewalld with `dnf upgrade firewalld`. Alternatively, set `firewall: leave` and add your own rules that allow {needed}."
            ))
        }
        Some(_) if survey.firewall.runtime_rules => {
            Finding::degraded(ID, &node.name, msg!("firewalld has runtime rules that are lost when quorate reloads it"))
                .remedy(msg!(
                    "Run `firewall-cmd --runtime-to-permanent` on that host to keep the runtime firewall rules."
                ))
        }
        Some(version) => Finding::ok(ID, &node.name, msg!("firewalld {version}: quorate's policy allows {needed}")),
        None if survey.firewall.ufw && firewall == FirewallMode::Leave => unmanaged("ufw"),
        None if survey.firewall.ufw => Finding::ok(ID, &node.name, msg!("ufw: quorate's rules allow {needed}")),
        None if firewall == FirewallMode::Close && !openings.ports.is_empty() => {
            let text = msg!(
                "firewalld is not running; quorate's nftables rules restrict TCP {ports} to the nodes and `firewall.allow_from`",
                ports = listed(&openings.ports)
            );
            Finding::ok(ID, &node.name, text)
        }
        None if firewall == FirewallMode::Manage && openings.etcd_metrics_port.is_some() => {
            let text = msg!("no firewall is active, so any machine can read the metrics of etcd");
            Finding::degraded(ID, &node.name, text).remedy(msg!(
                "Set `firewall: close` to restrict the metrics to `monitoring.allow_from`, or `firewall: leave` if another firewall protects the host."
            ))
        }
        None => Finding::ok(ID, &node.name, msg!("neither firewalld nor ufw is active")),
    }
}

/// Returns the traffic that a node must accept, as a part of a sentence.
fn describe(openings: &Openings<'_>) -> Message {
    let ports = listed(&openings.ports);
    let from_nodes = match (openings.ports.is_empty(), openings.vrrp) {
        (false, true) => Some(msg!("TCP {ports} and VRRP (IP protocol 112) from the other nodes")),
        (false, false) => Some(msg!("TCP {ports} from the other nodes")),
        (true, true) => Some(msg!("VRRP (IP protocol 112) from the other nodes")),
        (true, false) => None,
    };
    let from_clients = msg!("TCP {ports} from clients", ports = listed(&openings.client_ports));
    let needed = match from_nodes {
        Some(from_nodes) if openings.client_ports.is_empty() => from_nodes,
        Some(from_nodes) => msg!("{from_nodes}, and {from_clients}"),
        None => from_clients,
    };
    if openings.monitors.is_empty() {
        return needed;
    }
    msg!("{needed}, and TCP {ports} from `monitoring.allow_from`", ports = listed(&openings.metrics_ports))
}

fn listed(ports: &[u16]) -> Message {
    Message::list(ports.iter().map(Message::verbatim))
}
