//! The nodes among each other: their names, their priority for the VIP, and which of them may take over.

use std::net::IpAddr;

use super::Context;
use crate::cluster::{Durability, NodeName, NodeRole, member_slot};
use crate::inventory::diagnostic::{Code, Diagnostic};
use crate::inventory::tree::Span;
use crate::inventory::value::{Value, get, list, read, text};
use crate::message::{Message, msg, phrase, plural};

pub(super) fn check(context: &mut Context<'_>) {
    let nodes = list(Some(context.root), "nodes");
    let field = |key: &str, value: fn(Option<&Value>) -> Option<String>| -> Vec<(String, Span)> {
        nodes.iter().filter_map(|node| Some((value(Some(node))?, get(Some(node), key)?.span))).collect()
    };
    let names = field("name", |node| text(node, "name").map(str::to_owned));
    let addresses = field("address", |node| read::<IpAddr>(node, "address").map(|address| address.to_string()));
    distinct_names(context, &names);
    context.twice(
        &addresses,
        Code::DUPLICATE_ADDRESS,
        |address| msg!("two nodes have the address {address}"),
        phrase!("Each node must be a separate host."),
        phrase!("Correct the address of one of the two nodes."),
    );
    hosts(context);
    order(context, &names);
    candidates(context);
    watchdog(context);
    priorities(context);
}

/// Refuses a `failover_priority` that contradicts `nofailover`.
fn priorities(context: &mut Context<'_>) {
    for node in list(Some(context.root), "nodes") {
        let tags = get(Some(node), "tags");
        let Some(priority) = get(tags, "failover_priority") else { continue };
        if read::<bool>(tags, "nofailover") == Some(true) {
            let title = msg!("`failover_priority` cannot be combined with `nofailover: yes`");
            let problem = Diagnostic::new(Code::CHOICE, priority.span, title)
                .why(msg!("Patroni never promotes a node with `nofailover`, so it would ignore the priority."))
                .help(msg!("Remove one of the two tags."));
            context.report(problem);
        }
    }
}

/// Patroni and PostgreSQL ignore case in member names, and Patroni derives a slot name from each.
fn distinct_names(context: &mut Context<'_>, names: &[(String, Span)]) {
    let mut seen = std::collections::BTreeMap::new();
    for (name, span) in names {
        let Ok(slot) = NodeName::new(name).map(|name| member_slot(&name)) else { continue };
        let Some(&(first, first_span)) = seen.get(&slot) else {
            seen.insert(slot, (name, *span));
            continue;
        };
        let (title, why) = if first == name {
            (msg!("two nodes are named `{name}`"), msg!("etcd, Patroni and HAProxy identify each node by its name."))
        } else if first.eq_ignore_ascii_case(name) {
            let why = msg!("Patroni and `synchronous_standby_names` ignore case.");
            (msg!("the node names `{first}` and `{name}` differ only in case"), why)
        } else {
            let why = msg!(
                "Patroni derives the slot name from the node name: it converts the name to lower case and replaces `-` and `.` with `_`."
            );
            (msg!("the nodes `{first}` and `{name}` would share the replication slot `{slot}`"), why)
        };
        context.report(
            Diagnostic::new(Code::DUPLICATE_NAME, *span, title)
                .label(msg!("repeated here"))
                .also(first_span, msg!("first used here"))
                .why(why)
                .help(msg!("Rename one of the two nodes.")),
        );
    }
}

/// Two nodes that ssh would reach on the same host.
fn hosts(context: &mut Context<'_>) {
    let hosts: Vec<(String, Span)> = list(Some(context.root), "nodes")
        .iter()
        .filter_map(|node| {
            let ssh = get(Some(node), "ssh");
            let host = text(ssh, "host")?;
            let host = host.parse::<IpAddr>().map_or_else(|_| host.to_ascii_lowercase(), |address| address.to_string());
            // The same name on different ports is a host behind a forwarder.
            let port = text(ssh, "port").unwrap_or_default();
            Some((format!("{host} {port}"), get(ssh, "host")?.span))
        })
        .collect();
    context.twice(
        &hosts,
        Code::SAME_HOST,
        |host| msg!("two nodes have the SSH host {host}", host = host.trim()),
        phrase!("Both nodes would be installed on the same host."),
        phrase!("Correct `ssh.host` of one of the two nodes. If you connect through port forwarding, set a different `ssh.port` for each node."),
    );
}

fn order(context: &mut Context<'_>, names: &[(String, Span)]) {
    let Some(list_span) = context.value("keepalived.order").map(|value| value.span) else { return };
    if !context.known(&["keepalived.order", "nodes"]) || context.cluster.vip().is_none() {
        return;
    }
    let keepalived = get(Some(context.root), "keepalived");
    let known: Vec<&str> = names.iter().map(|(name, _)| name.as_str()).collect();
    let spelling =
        |name: &str| known.iter().find(|known| known.eq_ignore_ascii_case(name)).map_or(name, |known| known).to_owned();
    let order: Vec<(String, Span)> =
        list(keepalived, "order").iter().filter_map(|name| Some((spelling(name.text()?), name.span))).collect();
    let nodes = context.written_nodes();
    let candidates: Vec<&str> =
        nodes.iter().filter(|node| node.has_role(NodeRole::VipCandidate)).map(|node| node.name.as_str()).collect();
    let all = candidates.join(", ");
    for (name, span) in order.iter().filter(|(name, _)| !candidates.contains(&name.as_str())) {
        context.report(if known.contains(&name.as_str()) {
            Diagnostic::new(
                Code::ORDER,
                *span,
                msg!("`keepalived.order` lists {name}, which does not have the role `keepalived`"),
            )
            .why(msg!("Only a node with the role `keepalived` can hold the VIP."))
            .help(msg!("Remove {name} from the list, or add the role to the node."))
        } else {
            let unlisted = candidates.iter().copied().filter(|one| order.iter().all(|(listed, _)| listed != one));
            Diagnostic::new(Code::ORDER, *span, msg!("`keepalived.order` lists the unknown node `{name}`"))
                .help(context.with_nearest(name, unlisted, msg!("Use the node names of the inventory: {all}.")))
        });
    }
    context.twice(
        &order,
        Code::ORDER,
        |name| msg!("`keepalived.order` lists `{name}` twice"),
        phrase!("Each node has one priority for holding the VIP."),
        phrase!("List each node once."),
    );
    let missing: Vec<&str> =
        candidates.iter().copied().filter(|name| !order.iter().any(|(listed, _)| listed == name)).collect();
    if !missing.is_empty() {
        context.report(
            Diagnostic::new(
                Code::ORDER,
                list_span,
                msg!("`keepalived.order` does not list {nodes}", nodes = missing.join(", ")),
            )
            .why(msg!("Each node with the role `keepalived` needs a priority, so that it can hold the VIP when the other nodes fail."))
            .help(msg!("List each of these nodes once, beginning with the preferred holder of the VIP.")),
        );
    }
}

/// Without a standby to wait for, only the watchdog keeps a leader whose Patroni hangs from acknowledging commits.
fn watchdog(context: &mut Context<'_>) {
    let is_open = context.known(&["durability", "patroni"]) && context.value("patroni.watchdog").is_none();
    if context.cluster.durability == Durability::Async && is_open {
        let problem = context
            .about(Code::WATCHDOG, &["durability"], msg!("`durability: async` requires a value for `patroni.watchdog`"))
            .why(msg!("If Patroni hangs, the former leader keeps acknowledging commits, which are then lost."))
            .help(msg!(
                "Set `patroni: {{watchdog: required}}` to reset such a host, or `watchdog: off` to accept the loss."
            ));
        context.report(problem);
    }
}

fn candidates(context: &mut Context<'_>) {
    let nodes: Vec<_> = context.cluster.database_nodes().collect();
    if nodes.len() < 2 || !context.known(&["nodes"]) {
        return;
    }
    let wanted = context.cluster.patroni.synchronous_node_count as usize;
    let can_lead = nodes.iter().filter(|node| !node.tags.nofailover).count();
    let can_sync = nodes.iter().filter(|node| !node.tags.nosync).count();
    let total = nodes.len();
    let durable = context.cluster.durability != Durability::Async && context.known(&["durability", "patroni"]);
    let mode = context.cluster.durability;
    // Patroni's strict mode waits for only one standby, for which the default has a spare.
    let is_strict = mode.is_strict() && durable && !context.cluster.has_default_durability;
    // The user may never have written the tags.
    let with_implied_tags = |help: Message| {
        let implied = nodes.iter().any(|node| node.is_special_replica()).then(|| {
            msg!("`delay` implies `nofailover` and `nosync`, and `replicatefrom` implies `nosync`. Put such a replica on an additional node.")
        });
        Message::sentences(implied.into_iter().chain([help]))
    };
    if can_lead < 2 {
        let title = msg!("`nofailover` allows only {can_lead} of {total} database nodes to be the leader");
        let problem = context
            .about(Code::NO_CANDIDATE, &["nodes"], title)
            .why(msg!("If the leader fails, Patroni cannot promote any replica."))
            .help(with_implied_tags(msg!("Leave at least two database nodes without `nofailover`.")));
        context.report(problem);
    }
    if durable && wanted >= total {
        let replicas = total - 1;
        let title = plural!(
            replicas,
            "`synchronous_node_count` is {wanted}, but the cluster has only {count} replica",
            "`synchronous_node_count` is {wanted}, but the cluster has only {count} replicas"
        );
        let problem = context
            .about(Code::SYNC_COUNT, &["patroni.synchronous_node_count", "nodes"], title)
            .why(msg!("One of the {total} database nodes is the leader, which cannot be a synchronous standby."))
            .help(msg!("Set `synchronous_node_count` to at most {replicas}, or add database nodes."));
        context.report(problem);
    } else if durable && can_sync <= wanted {
        let title = msg!(
            "only {can_sync} of {total} database nodes can be a synchronous standby because of `nosync`, but `synchronous_node_count: {wanted}` requires {required}",
            required = wanted + 1
        );
        let problem = context
            .about(Code::NO_CANDIDATE, &["nodes", "patroni.synchronous_node_count"], title)
            .why(msg!("If a node without `nosync` is the leader, too few nodes remain to confirm commits as synchronous standbys."))
            .help(with_implied_tags(msg!("Remove `nosync` from some nodes, or set `durability: async`.")));
        context.report(problem);
    } else if is_strict && total == 2 {
        // With two database nodes, this is the only way to keep every commit on two nodes, so it is allowed.
        let title = msg!("with `durability: {mode}` and two database nodes, writes stop when either node is down");
        let problem = context
            .about(Code::NO_SPARE, &["durability", "nodes"], title)
            .why(msg!("Each commit waits for the only standby. Writes also wait while that standby restarts, and after a failover until the former leader is a standby again."))
            .help(msg!("Add a third database node, or set `durability: sync` to let the leader continue alone."));
        context.report(problem.warning());
    } else if is_strict && can_sync == wanted + 1 {
        let title =
            msg!("`durability: {mode}` with `synchronous_node_count: {wanted}` leaves no spare synchronous standby");
        let problem = context
            .about(Code::NO_SPARE, &["patroni.synchronous_node_count", "durability", "nodes"], title)
            .why(msg!("If one synchronous standby fails, writes can stop until it is running again."))
            .help(if wanted > 1 {
                msg!("Set `synchronous_node_count: {fewer}` or `durability: sync`.", fewer = wanted - 1)
            } else {
                msg!("Remove `nosync` from a node, or set `durability: sync`.")
            });
        context.report(problem);
    }
}
