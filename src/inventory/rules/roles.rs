//! The roles of the nodes: which of them can be combined, and how many nodes must have each.

use super::{Context, WrittenNode};
use crate::cluster::NodeRole;
use crate::inventory::diagnostic::{Code, Diagnostic};
use crate::inventory::value::{get, key_span, list, parameters};
use crate::message::{Message, msg, phrase, plural};

pub(super) fn check(context: &mut Context<'_>) {
    let nodes = context.written_nodes();
    let count = |role| nodes.iter().filter(|node| node.has_role(role)).count();
    if nodes.iter().all(|node| get(Some(node.value), "roles").is_none()) {
        // Every node has every role, so the number of voters decides alone. An invalid entry can only lower it.
        if context.known(&["nodes"]) || nodes.len() >= 3 {
            voters(context, nodes.len());
        }
    } else if context.known(&["nodes"]) {
        voters(context, count(NodeRole::Voter));
        database_nodes(context, count(NodeRole::Database));
        proxies(context, &nodes);
        default_roles_beside_proxies(context, &nodes);
    }
    for node in &nodes {
        combination(context, node);
        if node.has_known_roles {
            unused_keys(context, node);
        }
    }
}

fn voters(context: &mut Context<'_>, count: usize) {
    let (why, help) = match count {
        3 | 5 => return,
        0 | 1 => (
            msg!("etcd needs at least three members to keep its quorum when one node fails."),
            msg!("List three nodes with the role `etcd`. A node without `roles` has all roles."),
        ),
        2 => (
            msg!("The quorum of two etcd members is two, so etcd stops when either node fails."),
            msg!("Add a third node. A small host with `roles: [etcd]` is enough as a witness."),
        ),
        4 => (
            msg!(
                "Four etcd members tolerate only one failure, the same as three members, and each write to etcd needs one more acknowledgment."
            ),
            msg!("Give one of these nodes a `roles` list without `etcd`, or add a fifth voter."),
        ),
        _ => {
            let slower = msg!(
                "Each write to etcd waits for a majority of its members, so more than five members make etcd slower."
            );
            let even = count
                .is_multiple_of(2)
                .then(|| msg!("An even number of members tolerates no more failures than the odd number below it."));
            (
                Message::sentences(even.into_iter().chain([slower])),
                msg!("Keep the role `etcd` on five nodes, and give the other nodes a `roles` list without it."),
            )
        }
    };
    let title = plural!(
        count,
        "the cluster has {count} etcd voter, but must have 3 or 5",
        "the cluster has {count} etcd voters, but must have 3 or 5"
    );
    context.report(context.about(Code::VOTERS, &["nodes"], title).why(why).help(help));
}

fn database_nodes(context: &mut Context<'_>, count: usize) {
    let (why, help) = match count {
        2..=9 => return,
        0 | 1 => (
            msg!("A failover needs a leader and at least one replica."),
            msg!("Give the role `postgresql` to at least two nodes."),
        ),
        _ => (
            msg!("Every replica streams from the leader, and quorate supports at most eight replicas."),
            msg!("Keep the role `postgresql` on at most nine nodes."),
        ),
    };
    let title = plural!(
        count,
        "the cluster has {count} database node, but must have 2 to 9",
        "the cluster has {count} database nodes, but must have 2 to 9"
    );
    context.report(context.about(Code::DATABASE_NODES, &["nodes"], title).why(why).help(help));
}

fn proxies(context: &mut Context<'_>, nodes: &[WrittenNode<'_>]) {
    let with = |role| nodes.iter().filter(|node| node.has_role(role)).collect::<Vec<_>>();
    let (proxies, candidates) = (with(NodeRole::Proxy), with(NodeRole::VipCandidate));
    let has_vip = context.cluster.vip().is_some() && context.known(&["vip"]);
    let single =
        |node: &WrittenNode<'_>, title| Diagnostic::new(Code::SINGLE_ENTRY, node.roles_span(), title).warning();
    let problem = match (proxies.as_slice(), candidates.as_slice()) {
        ([], _) => context
            .about(Code::MISSING_ROLE, &["nodes"], msg!("no node has the role `haproxy`"))
            .why(msg!("Clients connect through HAProxy, which routes them to the current leader."))
            .help(add_proxy(has_vip)),
        (_, []) if has_vip => context
            .about(
                Code::MISSING_ROLE,
                &["vip", "nodes"],
                msg!("the cluster has a VIP, but no node has the role `keepalived`"),
            )
            .why(msg!("Only keepalived assigns the VIP to a node."))
            .help(msg!("Add the role `keepalived` to the proxies, or set `vip: none`.")),
        ([node], _) => single(node, msg!("{node} is the only proxy", node = node.name))
            .why(msg!("While this node is down, clients cannot connect, even if the leader is running."))
            .help(add_proxy(has_vip)),
        (_, [node]) if has_vip => single(node, msg!("{node} is the only node that can hold the VIP", node = node.name))
            .why(msg!("While this node is down, the VIP is unreachable, even if another proxy is running."))
            .help(msg!("Add the role `keepalived` to a second proxy in the VIP's subnet.")),
        _ => return,
    };
    context.report(problem);
}

/// Warns if the cluster has dedicated proxies, but other nodes are proxies too because they have no `roles`.
fn default_roles_beside_proxies(context: &mut Context<'_>, nodes: &[WrittenNode<'_>]) {
    let is_dedicated = |node: &&WrittenNode<'_>| {
        node.has_role(NodeRole::Proxy) && !node.has_role(NodeRole::Database) && !node.has_role(NodeRole::Voter)
    };
    let defaults: Vec<_> = nodes.iter().filter(|node| get(Some(node.value), "roles").is_none()).collect();
    let (Some(proxy), Some(first)) = (nodes.iter().find(is_dedicated), defaults.first()) else { return };
    let names: Vec<&str> = defaults.iter().map(|node| node.name.as_str()).collect();
    let title = msg!("HAProxy also runs on the nodes without `roles`: {names}", names = names.join(", "));
    let problem = Diagnostic::new(Code::MISREAD, first.roles_span(), title)
        .also(proxy.roles_span(), msg!("a dedicated proxy"))
        .why(msg!("A node without `roles` has all roles. If the cluster has a VIP, such a node can also hold it, and by default the first node has the highest priority."))
        .help(msg!("To use only the dedicated proxies, give these nodes `roles: [etcd, postgresql]`. To keep HAProxy on them, list all of their roles."));
    context.report(problem.warning());
}

fn add_proxy(has_vip: bool) -> Message {
    if has_vip {
        msg!("Give the roles `haproxy` and `keepalived` to at least two nodes.")
    } else {
        msg!("Give the role `haproxy` to at least two nodes.")
    }
}

fn combination(context: &mut Context<'_>, node: &WrittenNode<'_>) {
    let Some(written) = get(Some(node.value), "roles") else { return };
    let items = list(Some(node.value), "roles").iter();
    let roles: Vec<_> = items.filter_map(|role| Some((role.text()?.to_ascii_lowercase(), role.span))).collect();
    context.twice(
        &roles,
        Code::DUPLICATE_ENTRY,
        |role| msg!("{node} has the role `{role}` twice", node = node.name),
        phrase!("A node runs each service once."),
        phrase!("List each role once."),
    );
    if !node.has_known_roles {
        return;
    }
    let listed_candidate =
        roles.iter().find(|(role, _)| role == NodeRole::VipCandidate.as_str()).map(|(_, span)| *span);
    let problem = match listed_candidate {
        None if roles.is_empty() => {
            Diagnostic::new(Code::ROLES, written.span, msg!("{node} has no role", node = node.name))
                .why(msg!("quorate would install no service on this node."))
                .help(msg!("List at least one role, or remove the node. A node without `roles` has all roles."))
        }
        Some(span) if context.cluster.vip().is_none() => {
            let title = msg!("{node} has the role `keepalived`, but the cluster has no VIP", node = node.name);
            Diagnostic::new(Code::ROLES, span, title)
                .why(msg!("keepalived is used only to assign the VIP."))
                .help(msg!("Remove `keepalived` from the node's roles."))
        }
        Some(span) if !node.has_role(NodeRole::Proxy) => Diagnostic::new(
            Code::ROLES,
            span,
            msg!("{node} has the role `keepalived` without `haproxy`", node = node.name),
        )
        .why(msg!("Clients of the VIP connect to HAProxy on the node that holds the VIP."))
        .help(msg!("Add `haproxy` to the node's roles, or remove `keepalived`.")),
        _ => return,
    };
    context.report(problem);
}

/// Warns about the keys of a node that only a role which it lacks would use.
fn unused_keys(context: &mut Context<'_>, node: &WrittenNode<'_>) {
    let value = Some(node.value);
    let keys = [
        ("tags", NodeRole::Database, true),
        ("delay", NodeRole::Database, true),
        ("parameters", NodeRole::Database, !parameters(value).is_empty()),
        ("interface", NodeRole::VipCandidate, true),
    ];
    for (key, role, is_set) in keys {
        let Some(span) = key_span(value, key).filter(|_| is_set && !node.has_role(role)) else { continue };
        let problem = Diagnostic::new(Code::NO_EFFECT, span, msg!("`{key}` has no effect on {node}", node = node.name))
            .why(msg!("This key applies only to a node with the role `{role}`.", role = role.as_str()))
            .help(msg!("Delete the key, or move it to a node that has the role."));
        context.report(problem.warning());
    }
}
