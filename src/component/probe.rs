//! Builds the request for the health queries of one node.

use std::collections::BTreeMap;

use super::{etcd, haproxy, nftables, patroni, pgbackrest, postgresql};
use crate::cluster::{Cluster, Endpoint, FirewallMode, Node, PROBE_ROLE, SecretName, Secrets, Tls};
use crate::health::{Asked, OfDatabase};
use crate::protocol::{
    BackupQuery, EtcdQuery, HaproxyQuery, Login, NetworkTests, PresentedCertificate, ProbeRequest, WriteTest,
};

/// The default timeout of a single query, in seconds.
const QUERY_SECONDS: u32 = 3;

/// Returns the queries that `asked` selects. Those that need a missing secret are left out.
pub fn probe_request(cluster: &Cluster, node: &Node, secrets: &Secrets, asked: Asked<'_>) -> ProbeRequest {
    let is_full = asked.database == OfDatabase::Everything;
    let login = secrets.get(&SecretName::Dcs).filter(|_| is_full);
    let peers = cluster.nodes.iter().filter(|other| other.name != node.name);
    let data = super::all().filter_map(|component| component.data);
    let checks_certificates = is_full && asked.network && cluster.tls != Tls::Off;
    ProbeRequest {
        seconds: asked.limit.unwrap_or(QUERY_SECONDS),
        etcd: EtcdQuery {
            url: cluster.url(Endpoint::EtcdClient, node),
            socket: Endpoint::ETCD_SOCKET.to_owned(),
            data_directory: etcd::folder(cluster),
            login: login.map(|password| Login { name: patroni::DCS_USER.to_owned(), password: password.into() }),
        },
        patroni_url: cluster.url(Endpoint::Patroni, node),
        haproxy: HaproxyQuery {
            admin_socket: haproxy::SOCKET.to_owned(),
            master_socket: haproxy::MASTER_SOCKET.to_owned(),
        },
        vip: cluster.vip.address,
        data_directories: data.flat_map(|data| (data.search_paths)(cluster)).collect(),
        units: super::services().filter(|_| asked.units).map(|(name, _)| name.unit()).collect(),
        database: is_full.then(|| postgresql::probe_query(cluster, asked.contents)),
        // Without backups, this query still shows whether PostgreSQL accepts connections.
        backups: (asked.database == OfDatabase::Backups).then(|| BackupQuery {
            port: cluster.port(Endpoint::Postgresql),
            sql: pgbackrest::question(cluster).to_owned(),
        }),
        network: asked.network.then(|| NetworkTests {
            primary_port: cluster.port(Endpoint::Primary),
            etcd_peers: peers.map(|other| cluster.address(Endpoint::EtcdPeer, other)).collect(),
            firewall_rules: (cluster.firewall.mode == FirewallMode::Close).then(|| nftables::TABLE.to_owned()),
        }),
        certificates: if checks_certificates { certificates(cluster, node) } else { BTreeMap::new() },
        write_test: asked.token.zip(secrets.get(&SecretName::Probe)).map(|(token, password)| WriteTest {
            host: cluster.vip.address,
            primary_port: cluster.port(Endpoint::Primary),
            replica_port: cluster.port(Endpoint::Replicas),
            user: PROBE_ROLE.to_owned(),
            password: password.into(),
            certificate: cluster.own_roles_show_certificates().then(|| patroni::CLIENT_CERTIFICATE.to_owned()),
            token: token.to_owned(),
        }),
    }
}

/// Returns the services of a node that use TLS. Clients reach PostgreSQL through the VIP, so its certificate must name that.
fn certificates(cluster: &Cluster, node: &Node) -> BTreeMap<String, PresentedCertificate> {
    let server = PresentedCertificate {
        address: cluster.address(Endpoint::Postgresql, node),
        name: cluster.vip.address.to_string(),
        postgresql: true,
        file: postgresql::foreign_certificate(cluster, node),
    };
    let apis = [("etcd", Endpoint::EtcdClient), ("Patroni", Endpoint::Patroni)].into_iter().filter_map(
        |(service, endpoint)| {
            let address = cluster.url(endpoint, node).strip_prefix("https://")?.to_owned();
            let name = address.rsplit_once(':')?.0.to_owned();
            Some((service.to_owned(), PresentedCertificate { address, name, postgresql: false, file: None }))
        },
    );
    apis.chain([("PostgreSQL".to_owned(), server)]).collect()
}
