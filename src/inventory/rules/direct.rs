//! Direct connections: `postgresql.direct_from` and `vip.follows: leader`.

use super::Context;
use crate::cluster::{Node, NodeRole, Watchdog};
use crate::inventory::diagnostic::Code;
use crate::message::{Message, msg};

const NETWORKS: &str = "postgresql.direct_from";
const FOLLOWS: &str = "vip.follows";

pub(super) fn check(context: &mut Context<'_>) {
    if !context.known(&[NETWORKS, "vip", "nodes", "site", "patroni.watchdog"]) {
        return;
    }
    let cluster = context.cluster;
    let mut refuse = |keys: &[&str], title: Message, why: Message, help: Message| {
        let problem = context.about(Code::DIRECT, keys, title).why(why).help(help);
        context.report(problem);
    };
    if cluster.leader_vip().is_some() {
        if !cluster.has_direct_clients() {
            refuse(
                &[FOLLOWS],
                msg!("the VIP follows the leader, but no client may connect to PostgreSQL directly"),
                msg!("PostgreSQL's own port accepts only the nodes and the networks in `postgresql.direct_from`."),
                msg!("List the networks of your applications in `postgresql.direct_from`."),
            );
        }
        let is_misplaced =
            |node: &&Node| match (node.has_role(NodeRole::Database), node.has_role(NodeRole::VipCandidate)) {
                (true, false) => !node.tags.nofailover,
                (has_database, has_keepalived) => has_keepalived && !has_database,
            };
        let nodes = Message::list(cluster.nodes.iter().filter(is_misplaced).map(|node| Message::verbatim(&node.name)));
        if !nodes.is_empty() {
            refuse(
                &[FOLLOWS],
                msg!("the role `keepalived` does not match the role `postgresql` on {nodes}"),
                msg!("The leader holds the VIP, and any database node can become the leader."),
                msg!(
                    "Give the roles `haproxy` and `keepalived` to every database node, and `keepalived` to no other node."
                ),
            );
        }
    } else if cluster.has_direct_clients() && cluster.patroni.watchdog != Watchdog::Required {
        refuse(
            &[NETWORKS, "patroni.watchdog"],
            msg!("direct clients could keep writing to a former leader"),
            msg!(
                "If Patroni hangs, its PostgreSQL stays a primary while a replica is promoted, and no proxy closes these sessions."
            ),
            msg!("Set `vip.follows: leader`, or `patroni.watchdog: required`."),
        );
    }
    if cluster.has_direct_clients() && cluster.site.is_some() {
        refuse(
            &[NETWORKS, "site"],
            msg!("a cluster with two sites cannot have direct connections"),
            msg!("Only HAProxy forwards the clients of a standby site to the active one."),
            msg!("Delete `postgresql.direct_from`, and connect through HAProxy."),
        );
    }
    if let Some(network) = cluster.postgresql.direct_from.iter().find(|text| text.contains(':') != cluster.is_ipv6()) {
        refuse(
            &[NETWORKS],
            msg!("the clients in {network} could not connect directly"),
            msg!("PostgreSQL listens only in the address family of the nodes."),
            msg!("Remove this network from `postgresql.direct_from`."),
        );
    }
}
