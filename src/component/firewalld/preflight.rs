//! Whether a host's firewall lets the nodes reach each other.

use super::OLDEST;
use crate::cluster::{Endpoint, FirewallMode};
use crate::component::Candidate;
use crate::health::Finding;
use crate::message::{Message, msg};

/// What the hosts' firewall lets through is tried by nothing here: it is opened, or said what to open.
pub(super) fn firewall(host: &Candidate<'_>) -> Finding {
    const ID: &str = "net.firewall";
    let Candidate { cluster, node, survey, .. } = *host;
    let [client, peer, patroni, postgresql] = Endpoint::BETWEEN_NODES.map(|endpoint| cluster.port(endpoint));
    let [primary, replicas] = [Endpoint::Primary, Endpoint::Replicas].map(|endpoint| cluster.port(endpoint));
    let needed = msg!(
        "TCP {client}, {peer}, {patroni}, {postgresql} and VRRP (IP protocol 112) from the other nodes, and TCP {primary}, {replicas} from clients"
    );
    let unmanaged = |firewall: &str| {
        Finding::ok(ID, &node.name, msg!("quorate does not manage {firewall}; your rules must allow {needed}"))
    };
    match &survey.firewall.firewalld {
        Some(_) if cluster.firewall.mode == FirewallMode::Leave => unmanaged("firewalld"),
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
        None if survey.firewall.ufw && cluster.firewall.mode == FirewallMode::Leave => unmanaged("ufw"),
        None if survey.firewall.ufw => Finding::ok(ID, &node.name, msg!("ufw: quorate's rules allow {needed}")),
        None if cluster.firewall.mode == FirewallMode::Close => {
            let text = msg!(
                "firewalld is not running; quorate's nftables rules restrict TCP {client}, {peer}, {patroni}, {postgresql} to the nodes and `firewall.allow_from`"
            );
            Finding::ok(ID, &node.name, text)
        }
        None => Finding::ok(ID, &node.name, msg!("neither firewalld nor ufw is active")),
    }
}
