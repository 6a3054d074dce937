//! Compares the old HAProxy and keepalived with the inventory, port by port.

use std::collections::BTreeSet;

use super::{CLUSTER, HAPROXY, PROXY, Review, listed};
use crate::cluster::{ClientRoute, NodeName, ReplicaBalance};
use crate::existing::{ExistingHost, NO_LAG_LIMIT, OldRoute, Target, size};
use crate::message::msg;

pub(super) fn check(review: &mut Review<'_>) {
    let existing = review.existing;
    for host in &existing.hosts {
        for route in host.haproxy.iter().flat_map(|haproxy| &haproxy.routes) {
            port(review, host, route);
        }
        let Some(keepalived) = &host.keepalived else { continue };
        if keepalived.instances != 1 || keepalived.addresses.len() != 1 {
            let text = msg!("keepalived does not have exactly one VRRP instance with one address");
            review.refuse(PROXY, &host.name, text, msg!("quorate replaces its whole configuration. Move the other addresses and virtual servers to other hosts."));
        }
        if host.haproxy.is_none() {
            let text = msg!("keepalived runs without HAProxy, so its clients may connect directly to PostgreSQL");
            review.refuse(
                PROXY,
                &host.name,
                text,
                msg!("Move the clients to HAProxy first, or use `quorate migrate`."),
            );
        }
        if keepalived.peers.is_empty() {
            let text = msg!("keepalived uses multicast, so quorate cannot see whether further hosts take part");
            review.note(
                CLUSTER,
                text,
                msg!("If another host can hold the VIP, add it to `nodes`. Its keepalived would take the VIP as well."),
            );
        }
    }
    if review.cluster.leader_vip().is_some() {
        let hint = msg!("Delete `vip.follows` from the inventory, and set it again after the adoption.");
        review.refuse(PROXY, CLUSTER, msg!("an adoption cannot make the VIP follow the leader"), hint);
    }
    let name_them = || {
        msg!(
            "If HAProxy or keepalived runs on other hosts, name those as further hosts of `quorate adopt inspect`, or add them to `nodes`."
        )
    };
    if let Some((vip, _)) =
        existing.vip().filter(|(vip, _)| existing.hosts.iter().filter(|host| host.has_address(*vip)).count() != 1)
    {
        review.refuse(PROXY, CLUSTER, msg!("the VIP {vip} is on none of these hosts, or on several"), name_them());
    } else if existing.has_members() && existing.hosts.iter().all(|host| host.haproxy.is_none()) {
        review.note(CLUSTER, msg!("none of these hosts runs HAProxy, so quorate adds its own"), name_them());
    } else if existing.has_members() && existing.vip().is_none() {
        review.note(CLUSTER, msg!("none of these hosts has a VIP of keepalived"), name_them());
    }
}

fn port(review: &mut Review<'_>, host: &ExistingHost, old: &OldRoute) {
    let (cluster, name, port) = (review.cluster, &host.name, old.port);
    let (nodes, strangers) = review.existing.route_servers(host, old);
    if nodes.is_empty() {
        let text = msg!("HAProxy's section `{section}` leads to no server of this cluster", section = old.section);
        return review.refuse(
            PROXY,
            name,
            text,
            msg!("quorate replaces its whole configuration. Move other services to another HAProxy."),
        );
    }
    if let Some((_, other)) = old.servers.iter().find(|(_, own)| *own != cluster.postgresql.port) {
        let text =
            msg!("HAProxy's port {port} leads to the port {other}, such as that of a PgBouncer, and not to PostgreSQL");
        let hint = msg!(
            "Route it to PostgreSQL first, and add `pgbouncer` to the inventory after `quorate adopt --finish`. Otherwise, use `quorate migrate`."
        );
        return review.refuse(PROXY, name, text, hint);
    }
    if old.target == Target::Unknown {
        let text = msg!("HAProxy's port {port} has no health check of Patroni that quorate can reproduce");
        return review.refuse(
            PROXY,
            name,
            text,
            msg!("Check /primary, /replica, /read-only, /sync or /async with `option httpchk`, or remove the port."),
        );
    }
    let routes = cluster.routes();
    let is_same =
        |new: &&ClientRoute<'_>| new.port == port && new.readers.map_or(Target::Primary, Target::Readers) == old.target;
    let Some(new) = routes.iter().find(is_same) else {
        let text = msg!(
            "the inventory has no port {port} that leads to the same servers as HAProxy's section `{section}`",
            section = old.section
        );
        let hint = msg!(
            "Set it in `haproxy.primary_port`, `haproxy.replica_port` or `haproxy.routes`. If the inventory rejects it, move its clients to another port and remove it."
        );
        return review.refuse(PROXY, name, text, hint);
    };
    if let Some(servers) = listed(strangers) {
        let text = msg!("HAProxy's port {port} would no longer lead to {servers}");
        review.lose(
            HAPROXY,
            name,
            text,
            msg!("quorate routes only to its database nodes. Remove servers that no longer exist from the old file."),
        );
    }
    // A new node is meant to get clients, and Patroni keeps reads away from a node with `noloadbalance`.
    let is_member = |name: &&NodeName| review.existing.host(name).is_some_and(|host| host.member.is_some());
    let is_offered =
        |name: &&NodeName| new.readers.is_none() || cluster.node(name).is_some_and(|node| !node.tags.noloadbalance);
    let after: BTreeSet<&NodeName> = new.servers.iter().map(|node| &node.name).collect();
    if let Some(nodes) = listed(after.symmetric_difference(&nodes).copied().filter(is_member).filter(is_offered)) {
        let text = msg!("HAProxy's port {port} and the inventory differ in these servers: {nodes}");
        let hint = msg!(
            "The tag `noloadbalance` keeps reads away from a node, and `nodes` limits a route. The primary port always follows the leader."
        );
        review.lose(HAPROXY, name, text, hint);
    }
    let limit = cluster.server_connections(new);
    let before = old.max_connections.unwrap_or(u32::MAX).min(cluster.postgresql.client_connections());
    if limit != before {
        let text = msg!(
            "HAProxy's port {port} will open up to {limit} connections to a server instead of {before}, and queue further clients"
        );
        let hint = msg!(
            "quorate divides a server's connections among the ports, so each limit grows with `max_connections` in `postgresql.parameters`. That takes a restart."
        );
        review.note(CLUSTER, text, hint);
    }
    if new.readers.is_some() {
        reads(review, name, old, new);
    }
}

fn reads(review: &mut Review<'_>, name: &NodeName, old: &OldRoute, new: &ClientRoute<'_>) {
    let port = old.port;
    if new.max_lag != old.max_lag.unwrap_or(NO_LAG_LIMIT) {
        let before = size(old.max_lag.unwrap_or(NO_LAG_LIMIT));
        let text = msg!("HAProxy's port {port} would get another lag limit: {limit}", limit = size(new.max_lag));
        let hint = msg!(
            "To keep the same replicas in use, set `haproxy.replica_max_lag` or the route's `max_lag` to {before}."
        );
        review.lose(HAPROXY, name, text, hint);
    }
    let balance = match review.cluster.haproxy.replica_balance {
        ReplicaBalance::Source => "source",
        ReplicaBalance::Leastconn => "leastconn",
    };
    if old.balance != balance {
        let text =
            msg!("HAProxy's port {port} will balance by `{balance}` instead of `{before}`", before = old.balance);
        review.note(CLUSTER, text, msg!("`haproxy.replica_balance` offers `leastconn` and `source`."));
    }
}
