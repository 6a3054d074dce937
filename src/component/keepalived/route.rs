//! The test of the entry address: a row is written through the primary port and read through the replica port.

use std::net::{IpAddr, SocketAddr};

use crate::cluster::{Cluster, NodeName};
use crate::component::checks::client::hints;
use crate::component::haproxy;
use crate::health::{Evidence, Finding, QueryResult, Sql};
use crate::message::msg;

/// The id of the finding about the test write without a proxy.
pub const DIRECT_WRITE: &str = "direct.write";

/// Returns the tested hosts with a port, in the form of a libpq host list.
fn host_list(hosts: &[String], port: u16) -> String {
    let with_port = |host: &String| match host.parse() {
        Ok(address) => SocketAddr::new(address, port).to_string(),
        Err(_) => format!("{host}:{port}"),
    };
    hosts.iter().map(with_port).collect::<Vec<_>>().join(",")
}

pub(super) fn sql(evidence: &Evidence<'_>) -> Vec<Finding> {
    const ID: &str = "sql.write";
    let Evidence { cluster, answers, leader, is_standby, .. } = *evidence;
    let tried = || answers.iter().filter_map(|(name, probe)| Some((*name, probe.sql.as_ref()?)));
    let Some((_, told)) = tried().find(|(_, told)| told.ok().is_some()).or_else(|| tried().next()) else {
        let text = if cluster.proxy_vip().is_some() {
            msg!("writes through the VIP were not tested: the host that runs the test did not respond")
        } else {
            msg!("writes through HAProxy were not tested: the host that runs the test did not respond")
        };
        return vec![
            Finding::degraded(ID, "cluster", text)
                .remedy(msg!("Resolve the other reported problems, then run `quorate verify` again.")),
        ];
    };
    let address_of = |name: &NodeName| cluster.node(name).filter(|_| !is_standby).map(|node| node.address);
    let address = host_list(&cluster.entry_addresses(), cluster.haproxy.primary_port);
    let sql = match told {
        QueryResult::Ok(sql) => sql,
        QueryResult::Error(error) => {
            let text = msg!("could not write through {address}: {error}");
            return vec![Finding::down(ID, "cluster", text).remedy(hints::failure(cluster, error))];
        }
    };
    let node = name_of(cluster, &sql.primary.address);
    let write = if sql.primary.in_recovery
        || leader.and_then(address_of).is_some_and(|leader| sql.primary.address.parse::<IpAddr>() != Ok(leader))
    {
        Finding::down(ID, "cluster", msg!("{address} routes to {node}, which is not the leader"))
            .remedy(hints::routes(cluster))
    } else if let Some((name, QueryResult::Error(error))) = tried().find(|(_, told)| told.ok().is_none()) {
        let text = msg!("{address} routes to {node}, but the test write from {name} failed: {error}");
        let hint = hints::refusal(error).unwrap_or_else(|| msg!("Check `ip -br addr` and `ip route` on {name}."));
        Finding::degraded(ID, name, text).remedy(hint)
    } else {
        let took = sql.write_ms.unwrap_or_default();
        Finding::ok(ID, "cluster", msg!("{address} routes to the leader {node}; a test row was written in {took} ms"))
    };
    [write, read(cluster, sql, leader)].into_iter().chain(haproxy::route_logins(evidence, sql)).collect()
}

/// Reports the test write to PostgreSQL's own port. `sql.write` reports a test that has not run.
pub(super) fn direct(evidence: &Evidence<'_>) -> Option<Finding> {
    let cluster = evidence.cluster;
    let results = evidence.answers.values().filter_map(|probe| probe.direct_sql.as_ref());
    let address = host_list(&cluster.direct_addresses(), cluster.postgresql.port);
    Some(match results.min_by_key(|result| result.ok().is_none())? {
        QueryResult::Ok(sql) => {
            let took = sql.write_ms.unwrap_or_default();
            Finding::ok(DIRECT_WRITE, "cluster", msg!("a test row was written directly to {address} in {took} ms"))
        }
        QueryResult::Error(error) => {
            let hint = hints::refusal(error).unwrap_or_else(|| {
                msg!("Resolve the other reported problems first. If there are none, check the firewalls between the nodes.")
            });
            Finding::down(DIRECT_WRITE, "cluster", msg!("could not write directly to {address}: {error}")).remedy(hint)
        }
    })
}

/// Returns the name of the node with that address, or the address if there is none.
fn name_of(cluster: &Cluster, address: &str) -> String {
    let node =
        cluster.nodes.iter().chain(cluster.remote_nodes()).find(|node| address.parse::<IpAddr>() == Ok(node.address));
    node.map_or_else(|| address.to_owned(), |node| node.name.to_string())
}

fn read(cluster: &Cluster, sql: &Sql, leader: Option<&NodeName>) -> Finding {
    const ID: &str = "sql.read";
    let address = host_list(&cluster.entry_addresses(), cluster.haproxy.replica_port);
    let degraded =
        |fault: &str, text| Finding::degraded(ID, "cluster", text).with_faults([fault]).remedy(hints::routes(cluster));
    let replicas: Vec<&NodeName> =
        cluster.replica_route().candidates().map(|node| &node.name).filter(|name| Some(*name) != leader).collect();
    if replicas.is_empty() {
        return Finding::ok(
            ID,
            "cluster",
            msg!(
                "{address} routes to no replica, because all replicas have the tag `noloadbalance` or are exclusive to a route"
            ),
        );
    }
    if let Some(error) = &sql.read_error {
        return degraded("error", msg!("could not read through {address}: {error}"))
            .explained_by(replicas)
            .remedy(hints::failure(cluster, error));
    }
    let Some(server) = &sql.replica else {
        let text = if cluster.proxy_vip().is_some() {
            msg!("reads through the VIP were not tested, because the test write failed")
        } else {
            msg!("reads through HAProxy were not tested, because the test write failed")
        };
        return degraded("untested", text);
    };
    let node = name_of(cluster, &server.address);
    if server.in_recovery && sql.seen {
        let took = sql.read_ms.unwrap_or_default();
        Finding::ok(
            ID,
            "cluster",
            msg!("{address} routes to the replica {node}; the test row was read after {took} ms"),
        )
    } else if server.in_recovery {
        degraded("stale", msg!("the test row that was written on the leader is not visible on the replica {node}"))
            .explained_by([&node])
            .remedy(msg!("Check the replica's lag with `quorate status`. WAL replay may be slow or paused."))
    } else if cluster.haproxy.replica_fallback && server.address == sql.primary.address {
        degraded("fallback", msg!("{address} routes to the leader {node}, because no replica is available"))
            .explained_by(replicas)
            .remedy(msg!("Resolve the reported problems of the replicas first."))
    } else {
        degraded("misrouted", msg!("{address} routes to {node}, which is not a replica"))
    }
}
