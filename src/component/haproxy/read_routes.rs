//! The ports for reads as sections of `haproxy.cfg`.

use serde::Serialize;

use super::limits::{self, Port};
use super::servers::{Server, servers};
use crate::cluster::{ClientRoute, Cluster, Readers};
use crate::component::NodeInputs;
use crate::component::templates::TemplateError;

/// An entry of the template variable `read_routes`.
#[derive(Serialize)]
pub(super) struct ReadRoute<'a> {
    name: Option<&'a str>,
    section: String,
    /// The backend for cancel requests.
    cancel: String,
    /// The backend that takes the clients while the route has no server.
    fallback: Option<String>,
    port: u16,
    uri: String,
    connections: Port,
    servers: Vec<Server<'a>>,
}

/// Returns the replica port, and then the ports of `haproxy.routes`.
pub(super) fn read_routes<'a>(node: &NodeInputs<'a>) -> Vec<ReadRoute<'a>> {
    let cluster = node.inputs.cluster;
    let describe = |route: ClientRoute<'a>| ReadRoute {
        name: route.name,
        // The name of a route has no hyphen, so that these names cannot collide with another route's.
        cancel: format!("{}{}cancel", route.section, if route.name.is_some() { '-' } else { '_' }),
        fallback: route.fallback.then(|| route.leader_backend().unwrap_or_else(|| ClientRoute::PRIMARY.to_owned())),
        port: route.port,
        uri: health_uri(cluster, &route),
        connections: limits::of_read_route(cluster, &route),
        servers: servers(cluster, &route),
        section: route.section,
    };
    cluster.read_routes().map(describe).collect()
}

/// Returns the endpoint of Patroni that answers 200 on the nodes of a route.
pub(super) fn health_uri(cluster: &Cluster, route: &ClientRoute<'_>) -> String {
    let path = match route.readers {
        None => return "/primary".to_owned(),
        Some(Readers::Sync) if cluster.durability.is_quorum() => "quorum",
        Some(Readers::Sync) => "sync",
        Some(Readers::Async) => "async",
        Some(Readers::Replicas) => "replica",
        Some(Readers::Any) => "read-only",
    };
    format!("/{path}?lag={}", route.max_lag)
}

/// Returns whether the text of an earlier `haproxy.cfg` checks another role for a route than the inventory does.
pub fn has_new_role(cluster: &Cluster, route: &ClientRoute<'_>, earlier: &str) -> bool {
    let head = format!("listen {}", route.section);
    let mut section = earlier.lines().skip_while(|line| *line != head).skip(1).take_while(|line| line.starts_with(' '));
    let uri = section.find_map(|line| line.split_once(" uri ")?.1.split_once("?lag="));
    uri.is_some_and(|(path, _)| !health_uri(cluster, route).starts_with(&format!("{path}?")))
}

/// Checks that a custom template has used `variable`, which has the ports of `haproxy.routes`.
///
/// # Errors
/// [`TemplateError::Ignores`] if `text` lacks a port.
pub fn check_route_ports(
    cluster: &Cluster,
    name: &'static str,
    variable: &'static str,
    text: &str,
) -> Result<(), TemplateError> {
    let has =
        |port: &u16| text.split(|letter: char| !letter.is_ascii_digit()).any(|number| number.parse() == Ok(*port));
    if cluster.route_ports().iter().all(has) {
        return Ok(());
    }
    Err(TemplateError::Ignores { name, key: "haproxy.routes", variable })
}
