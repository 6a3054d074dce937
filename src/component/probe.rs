//! Builds the request for the health queries of one node.

use std::collections::BTreeMap;

use super::{checks, etcd, haproxy, nftables, patroni, postgresql};
use crate::cluster::{
    Cluster, Endpoint, FirewallMode, Node, NodeRole, PROBE_ROLE, Pooler, Repository, SecretName, Secrets, Tls,
};
use crate::health::{Asked, OfDatabase};
use crate::platform::POSTGRES_HOMES;
use crate::protocol::{
    BackupQuery, EtcdQuery, HaproxyQuery, Login, NetworkTests, PoolerQuery, PresentedCertificate, ProbeRequest,
    RepositoryCheck, SetAsideQuery, WriteTest,
};

/// The default timeout of a single query, in seconds.
const QUERY_SECONDS: u32 = 3;
/// The timeout of each program that a complete check starts. A busy host needs many times longer for it than an idle one. With the
/// node program's margin of a quarter, it must stay below the timeout of the whole request.
const PROGRAM_SECONDS: u32 = 20;

/// Returns the queries that `asked` selects, for the node's own services. Those that need a missing secret are left out.
pub fn probe_request(cluster: &Cluster, node: &Node, secrets: &Secrets, asked: Asked<'_>) -> ProbeRequest {
    let is_full = asked.database == OfDatabase::Everything;
    let (is_voter, has_database) = (node.has_role(NodeRole::Voter), node.has_role(NodeRole::Database));
    let login = secrets.get(&SecretName::Dcs).filter(|_| is_full && tests_etcd_login(cluster, node));
    let peers = cluster.voters().filter(|other| is_voter && other.name != node.name);
    let data = super::all().filter(|component| node.runs(component.name)).filter_map(|component| component.data);
    let storage = if has_database { cluster.postgresql.storage_directories() } else { Vec::new() };
    let checks_certificates = is_full && asked.network && cluster.tls != Tls::Off;
    let checks_repository = has_database && asked.database != OfDatabase::Nothing && !asked.only_plan;
    let write_test = asked.token.filter(|_| has_database).and_then(|token| write_test(cluster, secrets, token));
    let pooler = |pooler: Pooler| PoolerQuery {
        service: pooler.component().to_string(),
        login_user: (asked.login || (is_full && !asked.only_plan)).then(|| PROBE_ROLE.to_owned()),
    };
    let program_seconds = match (asked.contents, asked.is_urgent) {
        // A wait repeats these queries, and needs their answers soon.
        (false, _) => QUERY_SECONDS,
        (true, true) => 2 * QUERY_SECONDS,
        (true, false) => PROGRAM_SECONDS,
    };
    ProbeRequest {
        seconds: asked.limit.unwrap_or(QUERY_SECONDS),
        program_seconds: asked.limit.unwrap_or(program_seconds),
        etcd: is_voter.then(|| EtcdQuery {
            url: cluster.url(Endpoint::EtcdClient, node),
            socket: Endpoint::ETCD_SOCKET.to_owned(),
            data_directory: etcd::folder(cluster),
            login: login.map(|password| Login { name: patroni::DCS_USER.to_owned(), password: password.into() }),
        }),
        patroni_url: has_database.then(|| cluster.url(Endpoint::Patroni, node)),
        haproxy: node.has_role(NodeRole::Proxy).then(|| HaproxyQuery {
            admin_socket: haproxy::SOCKET.to_owned(),
            master_socket: haproxy::MASTER_SOCKET.to_owned(),
            address: node.address.to_string(),
            // Only `status` needs this, because it does not compare the files.
            ports: cluster
                .routes()
                .iter()
                .map(|route| route.port)
                .filter(|_| asked.database == OfDatabase::Backups)
                .collect(),
        }),
        poolers: cluster.poolers().filter(|_| node.has_pooler).map(pooler).collect(),
        // A node that has lost the role keepalived in the inventory can hold the VIP until `apply` stops the service.
        vip: cluster.vip().map(|vip| vip.address),
        data_directories: data.flat_map(|data| (data.search_paths)(cluster)).chain(storage).collect(),
        units: super::services()
            .filter(|(name, _)| asked.units && node.runs(*name))
            .map(|(name, _)| name.unit())
            .collect(),
        tcp_retries: is_full && (has_database || node.has_role(NodeRole::Proxy)),
        database: (is_full && has_database).then(|| postgresql::probe_query(cluster, asked.contents)),
        // Without backups, this query still shows whether PostgreSQL accepts connections.
        backups: (asked.database == OfDatabase::Backups && has_database)
            .then(|| BackupQuery { port: cluster.port(Endpoint::Postgresql), sql: postgresql::state_query(cluster) }),
        repository: cluster.backup.as_ref().filter(|_| checks_repository).map(|backup| {
            // A bucket or an SFTP server needs several connections, for which `verify` does not wait.
            let is_cheap = matches!(backup.repository, Repository::Folder(_));
            if asked.network && is_cheap { RepositoryCheck::Always } else { RepositoryCheck::IfSuspect }
        }),
        network: asked.network.then(|| NetworkTests {
            vip_port: cluster.vip_of(node).map(|_| cluster.vip_port()),
            etcd_peers: peers.map(|other| cluster.address(Endpoint::EtcdPeer, other)).collect(),
            firewall_rules: cluster
                .firewall
                .mode
                .is_none_or(|mode| mode == FirewallMode::Close)
                .then(|| nftables::TABLE.to_owned()),
        }),
        certificates: if checks_certificates { certificates(cluster, node) } else { BTreeMap::new() },
        client: checks::client::query(cluster, node, asked),
        logins: checks::logins::query(cluster, node, secrets, asked),
        startup: checks::startup::query(cluster, node, asked),
        programs: (asked.contents || asked.programs).then(|| checks::startup::programs_query(node, asked.contents)),
        runtime: checks::runtime::query(cluster, node, asked),
        logs: checks::logs::query(cluster, node, asked).filter(|_| !asked.only_plan),
        site: checks::site::query(cluster, node, asked),
        set_aside: asked.set_aside.then(|| SetAsideQuery {
            cluster: cluster.name.as_str().to_owned(),
            data_directory: cluster.postgresql.data_dir.as_ref().map(|directory| directory.display().to_string()),
            postgres_homes: POSTGRES_HOMES.map(str::to_owned).to_vec(),
            wal_directory: cluster.postgresql.wal_directory(),
            tablespaces: cluster.postgresql.tablespace_locations(),
            etcd_directory: etcd::folder(cluster),
        }),
        pooled_write_test: write_test.clone().filter(|_| cluster.has_pooler()).map(|test| WriteTest {
            primary_port: cluster.port(Endpoint::PooledPrimary),
            replica_port: cluster.port(Endpoint::PooledReplicas),
            routes: std::collections::BTreeMap::new(),
            certificate: None,
            ..test
        }),
        direct_write_test: write_test.clone().filter(|_| cluster.has_direct_clients()).map(|test| WriteTest {
            hosts: cluster.direct_addresses(),
            primary_port: cluster.port(Endpoint::Postgresql),
            ..test
        }),
        write_test,
    }
}

/// Returns the test write through HAProxy.
fn write_test(cluster: &Cluster, secrets: &Secrets, token: &str) -> Option<WriteTest> {
    Some(WriteTest {
        hosts: cluster.entry_addresses(),
        primary_port: cluster.port(Endpoint::Primary),
        replica_port: cluster.port(Endpoint::Replicas),
        routes: cluster.named_routes().map(|(name, route)| (name.to_owned(), route.port)).collect(),
        user: PROBE_ROLE.to_owned(),
        password: secrets.get(&SecretName::Probe)?.into(),
        certificate: cluster.own_roles_show_certificates().then(|| patroni::CLIENT_CERTIFICATE.to_owned()),
        token: token.to_owned(),
    })
}

/// Returns whether a voter is sent Patroni's etcd password to test it. Database nodes already store that password. Other voters get
/// it only if fewer than two voters are database nodes, because the test must survive the loss of one host.
fn tests_etcd_login(cluster: &Cluster, node: &Node) -> bool {
    let has_database = |node: &Node| node.has_role(NodeRole::Database);
    has_database(node) || cluster.voters().filter(|voter| has_database(voter)).count() < 2
}

/// Returns the services of a node that use TLS. Clients reach PostgreSQL through the entry address, so its certificate must name that.
fn certificates(cluster: &Cluster, node: &Node) -> BTreeMap<String, PresentedCertificate> {
    let entry = cluster.entry_addresses().into_iter().next().filter(|_| node.has_role(NodeRole::Database));
    let server = entry.map(|name| PresentedCertificate {
        address: cluster.address(Endpoint::Postgresql, node),
        name,
        postgresql: true,
        file: postgresql::foreign_certificate(cluster, node),
    });
    let apis = [("etcd", Endpoint::EtcdClient, NodeRole::Voter), ("Patroni", Endpoint::Patroni, NodeRole::Database)];
    let apis = apis.into_iter().filter(|(.., role)| node.has_role(*role)).filter_map(|(service, endpoint, _)| {
        let address = cluster.url(endpoint, node).strip_prefix("https://")?.to_owned();
        let name = node.address.to_string();
        Some((service.to_owned(), PresentedCertificate { address, name, postgresql: false, file: None }))
    });
    apis.chain(server.map(|server| ("PostgreSQL".to_owned(), server))).collect()
}
