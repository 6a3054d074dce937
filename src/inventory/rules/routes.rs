//! `haproxy.routes`: every port for reads must be able to have a server, and connections to it.

use super::Context;
use crate::cluster::{ClientRoute, Cluster, Durability, Node, Readers};
use crate::inventory::diagnostic::{Code, Diagnostic};
use crate::inventory::value::{Value, get, list, read};
use crate::message::{Message, msg, phrase};

/// Each route adds a health check per proxy to every Patroni.
const MAX_ROUTES: usize = 8;

pub(super) fn check(context: &mut Context<'_>) {
    let (cluster, written) = (context.cluster, list(get(Some(context.root), "haproxy"), "routes"));
    if written.is_empty() || !context.refused.is_empty() {
        return;
    }
    let before = context.problems.len();
    for key in ["name", "port"] {
        let values = written.iter().filter_map(|route| get(Some(route), key));
        let values: Vec<_> = values.filter_map(|value| Some((value.text()?.to_owned(), value.span))).collect();
        context.twice(
            &values,
            Code::ROUTE,
            |value| msg!("two routes have `{key}: {value}`"),
            phrase!("Each route needs a name and a port of its own."),
            phrase!("Change one of the two values."),
        );
    }
    if let Some(surplus) = written.get(MAX_ROUTES) {
        let title = msg!("`haproxy.routes` has more than {limit} entries", limit = MAX_ROUTES);
        context.report(Diagnostic::new(Code::ROUTE, surplus.span, title).help(msg!("Remove a route.")));
    }
    let wrong: Vec<Diagnostic> = written.iter().flat_map(|route| wrong_nodes(context, route)).collect();
    context.problems.extend(wrong);
    if context.problems.len() > before {
        return;
    }
    for ((name, route), value) in cluster.named_routes().zip(written) {
        if let Some((why, help)) = never_served(cluster, &route) {
            let title = msg!("the route `{name}` can never have a server");
            context.report(Diagnostic::new(Code::ROUTE, value.span, title).why(why).help(help));
        }
    }
    let exclusive = written.iter().find(|route| read(Some(route), "exclusive") == Some(true));
    if let Some((route, _)) = exclusive.zip(never_served(cluster, &cluster.replica_route())) {
        let title = msg!("`exclusive` leaves no replica for the replica port");
        context.report(Diagnostic::new(Code::ROUTE, route.span, title).help(msg!("Remove `exclusive`.")));
    }
    if cluster.read_routes().any(|route| cluster.server_connections(&route) == 0) {
        let reads = cluster.connection_shares().1;
        let title = msg!("a server has too few connections for all ports for reads: {reads}");
        let help = msg!(
            "Increase `postgresql.parameters.max_connections` or `haproxy.server_max_connections`, or remove a route."
        );
        let problem = context.about(Code::CONNECTIONS, &["haproxy.routes"], title).help(help);
        context.report(problem);
    }
}

/// Reports the entries of `nodes` that cannot serve a route.
fn wrong_nodes(context: &Context<'_>, route: &Value) -> Vec<Diagnostic> {
    let (cluster, names) = (context.cluster, list(Some(route), "nodes"));
    if names.is_empty() && read(Some(route), "exclusive") == Some(true) {
        let problem = Diagnostic::new(Code::ROUTE, route.span, msg!("`exclusive` requires `nodes`"));
        return vec![problem.help(msg!("List the nodes that only this route may read from."))];
    }
    let judge = |value: &Value| {
        let name = value.text()?;
        let title = match cluster.database_nodes().find(|node| node.name.as_str() == name) {
            None => msg!("{name} is not a database node of this inventory"),
            Some(node) if node.delay.is_some() => msg!("{name} is a delayed replica, which never gets clients"),
            Some(node) if node.tags.noloadbalance => {
                let title = msg!("{name} has the tag `noloadbalance`, which removes it from every route");
                let help =
                    msg!("Remove the tag. To keep the node off the replica port, add `exclusive: yes` to the route.");
                return Some(Diagnostic::new(Code::ROUTE, value.span, title).help(help));
            }
            Some(_) => return None,
        };
        Some(
            Diagnostic::new(Code::ROUTE, value.span, title)
                .help(context.with_nearest_node(name, msg!("Name another node."))),
        )
    };
    names.iter().filter_map(judge).collect()
}

/// Returns why none of a route's nodes can ever have its role, and what to do.
fn never_served(cluster: &Cluster, route: &ClientRoute<'_>) -> Option<(Message, Message)> {
    let can_follow =
        |node: &&Node| cluster.database_nodes().any(|other| other.name != node.name && cluster.can_promote(other));
    let replicas: Vec<&Node> = route.candidates().filter(can_follow).collect();
    let eligible = cluster.database_nodes().filter(|node| !node.tags.nosync).count();
    let all_are_synchronous = match cluster.durability {
        Durability::Async => false,
        // Patroni adds a node with `nofailover` to the quorum only if it lacks others.
        Durability::Quorum | Durability::QuorumStrict => replicas.iter().all(|node| !node.tags.nofailover),
        Durability::Sync | Durability::SyncStrict => {
            usize::try_from(cluster.patroni.synchronous_node_count).is_ok_and(|count| eligible <= count + 1)
        }
    };
    let other_nodes = msg!("Change `to` or `nodes` of the route.");
    match route.readers? {
        _ if route.candidates().next().is_none() => Some((
            msg!("Every node is delayed, has the tag `noloadbalance`, or is exclusive to another route."),
            other_nodes,
        )),
        Readers::Any => None,
        _ if replicas.is_empty() => Some((msg!("Its only node is always the leader."), other_nodes)),
        Readers::Sync if cluster.durability == Durability::Async => Some((
            msg!("With `durability: async`, no standby is synchronous."),
            msg!("Set `durability: sync`, or change `to` of the route."),
        )),
        Readers::Sync if replicas.iter().all(|node| node.tags.nosync) => {
            Some((msg!("A node with the tag `nosync` or `replicatefrom` is never synchronous."), other_nodes))
        }
        // The replicas of a standby site are all asynchronous.
        Readers::Async
            if all_are_synchronous && cluster.site.is_none() && replicas.iter().all(|node| !node.tags.nosync) =>
        {
            Some((
                msg!("All of its replicas are synchronous, or candidates for the quorum."),
                msg!("Give one of them the tag `nosync`, or change `to` of the route."),
            ))
        }
        Readers::Sync | Readers::Async | Readers::Replicas => None,
    }
}
