//! Selects what each node records during a failure drill.

use super::inputs::RenderError;
use super::{haproxy, patroni};
use crate::cluster::{Cluster, Endpoint, Node, NodeRole, POSTGRESQL_SOCKET_FOLDER, PROBE_ROLE, SecretName, Secrets};
use crate::protocol::{MeasureClient, MeasureDatabase, MeasureSources};

/// Returns the services that a node samples. `python` is Patroni's interpreter, and `row_id` is the node's row in the probe table.
pub fn measure_sources(cluster: &Cluster, node: &Node, python: String, row_id: i64) -> MeasureSources {
    let has_database = node.has_role(NodeRole::Database);
    MeasureSources {
        python,
        client: None,
        database: has_database.then(|| MeasureDatabase {
            socket_directory: POSTGRESQL_SOCKET_FOLDER.to_owned(),
            port: cluster.port(Endpoint::Postgresql),
            row_id,
        }),
        patroni_url: has_database.then(|| cluster.url(Endpoint::Patroni, node)),
        haproxy_socket: node.has_role(NodeRole::Proxy).then(|| haproxy::SOCKET.to_owned()),
        vip: cluster.proxy_vip().and(cluster.vip_of(node)).map(|vip| vip.address),
    }
}

/// Returns the client of a drill. It reads only if the replica port has a server whichever node is the leader.
///
/// # Errors
/// [`RenderError::SecretMissing`].
pub fn measure_client(cluster: &Cluster, secrets: &Secrets, first_id: i64) -> Result<MeasureClient, RenderError> {
    let secret = SecretName::Probe;
    let password = secrets.get(&secret).ok_or_else(|| RenderError::SecretMissing { key: secret.key() })?;
    let offered = cluster.replica_route().candidates().count();
    Ok(MeasureClient {
        hosts: cluster.entry_addresses(),
        primary_port: cluster.port(Endpoint::Primary),
        replica_port: (cluster.haproxy.replica_fallback || offered > 1).then(|| cluster.port(Endpoint::Replicas)),
        pooled_port: cluster.has_pooler().then(|| cluster.port(Endpoint::PooledPrimary)),
        direct: cluster.has_direct_clients().then(|| (cluster.direct_addresses(), cluster.port(Endpoint::Postgresql))),
        user: PROBE_ROLE.to_owned(),
        password: password.into(),
        certificate: cluster.own_roles_show_certificates().then(|| patroni::CLIENT_CERTIFICATE.to_owned()),
        first_id,
    })
}
