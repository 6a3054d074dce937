//! The request that selects the health queries for one host.

use std::collections::BTreeMap;
use std::net::IpAddr;

use serde::{Deserialize, Serialize};

use super::Password;

/// The health queries for one host. A service that the host does not run is `None`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProbeRequest {
    /// The timeout of a single query.
    pub seconds: u32,
    /// The timeout of a query that starts programs on the host. Its duration grows with the host's load.
    pub program_seconds: u32,
    /// The host's etcd member.
    pub etcd: Option<EtcdQuery>,
    /// The URL of the host's Patroni.
    pub patroni_url: Option<String>,
    /// The host's HAProxy.
    pub haproxy: Option<HaproxyQuery>,
    /// The host's PgBouncer processes.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub poolers: Vec<super::PoolerQuery>,
    /// The VIP, if the cluster has one.
    pub vip: Option<IpAddr>,
    /// The directories whose free space is reported.
    pub data_directories: Vec<String>,
    /// The systemd units whose state is reported.
    pub units: Vec<String>,
    /// Whether `net.ipv4.tcp_retries2` is reported.
    pub tcp_retries: bool,
    /// The query for PostgreSQL's settings, roles and replication.
    pub database: Option<DatabaseQuery>,
    /// The query for the state of backups alone.
    pub backups: Option<BackupQuery>,
    /// When the backup repository is checked.
    pub repository: Option<RepositoryCheck>,
    /// The tests of the network between the hosts.
    pub network: Option<NetworkTests>,
    /// The certificates to check, by the name of the service.
    pub certificates: BTreeMap<String, PresentedCertificate>,
    /// A write and a read through the entry address.
    pub write_test: Option<WriteTest>,
    /// The same through PgBouncer.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pooled_write_test: Option<WriteTest>,
    /// A write to PostgreSQL's own port, on the host that is the primary.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub direct_write_test: Option<WriteTest>,
    /// The failures and repeated messages in the daemons' logs.
    pub logs: Option<super::LogQuery>,
    /// The state of the daemons that was set by hand.
    pub runtime: Option<super::RuntimeQuery>,
    /// Whether each node could reload its configuration, start again and become the leader.
    pub startup: Option<super::StartupQuery>,
    /// Whether the programs of the services would start again.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub programs: Option<super::ProgramsQuery>,
    /// Whether an ordinary client can log in and commit.
    pub client: Option<super::ClientQuery>,
    /// Whether the applications' roles can log in.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub logins: Option<super::LoginsQuery>,
    /// The data that quorate or Patroni has set aside.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub set_aside: Option<SetAsideQuery>,
    /// The members of the other site.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub site: Option<super::SiteQuery>,
}

/// The places where a host can have data of the cluster, whatever its roles are now.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SetAsideQuery {
    /// The name of the cluster.
    pub cluster: String,
    /// `postgresql.data_dir`, if the inventory sets it.
    pub data_directory: Option<String>,
    /// The directories that contain the default data directory on the supported operating systems.
    pub postgres_homes: Vec<String>,
    /// `postgresql.wal_dir`.
    pub wal_directory: Option<String>,
    /// The locations of the tablespaces in the inventory.
    pub tablespaces: Vec<String>,
    /// `etcd.data_dir`.
    pub etcd_directory: String,
}

/// The location of an etcd member.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct EtcdQuery {
    /// Its client URL.
    pub url: String,
    /// Its Unix socket, which is preferred if it exists.
    pub socket: String,
    /// Its data directory.
    pub data_directory: String,
    /// A login to test.
    pub login: Option<Login>,
}

/// A user of etcd.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Login {
    /// The user name.
    pub name: String,
    /// The password.
    pub password: Password,
}

/// The sockets of HAProxy.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct HaproxyQuery {
    /// The socket of the current worker.
    pub admin_socket: String,
    /// The socket of the master process.
    pub master_socket: String,
    /// The address of the node.
    pub address: String,
    /// The ports on which HAProxy must listen there.
    pub ports: Vec<u16>,
}

/// The queries for the host's PostgreSQL.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DatabaseQuery {
    /// The port.
    pub port: u16,
    /// The psql script for the database `postgres`.
    pub sql: String,
    /// The names of the parameters to report, separated by commas.
    pub parameters: String,
    /// The psql script for each database of a primary.
    pub contents: Option<String>,
}

/// The query for the state of backups.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct BackupQuery {
    /// The port of PostgreSQL.
    pub port: u16,
    /// The psql script.
    pub sql: String,
}

/// When a node checks the backup repository.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum RepositoryCheck {
    /// In every probe.
    Always,
    /// Only if the last check of the backup timer found a fault.
    IfSuspect,
}

/// Tests whether the VIP and the other etcd members are reachable, and which machines claim the VIP.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NetworkTests {
    /// The port to connect to on the VIP, if the host can hold the VIP.
    pub vip_port: Option<u16>,
    /// The peer addresses of the other etcd members, if the host runs etcd.
    pub etcd_peers: Vec<String>,
    /// The file with quorate's nftables rules, if they should be loaded.
    pub firewall_rules: Option<String>,
}

/// A service whose certificate is checked.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PresentedCertificate {
    /// `host:port`.
    pub address: String,
    /// The name that the certificate must have.
    pub name: String,
    /// Whether TLS is negotiated in PostgreSQL's protocol.
    pub postgresql: bool,
    /// The file of a certificate that the user provides. It is compared with the presented one, and its name is not checked.
    pub file: Option<String>,
}

/// Writes a row through the primary port, and reads it through the replica port.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct WriteTest {
    /// The entry hosts, in the order in which libpq tries them.
    pub hosts: Vec<String>,
    /// The port for writes.
    pub primary_port: u16,
    /// The port for reads.
    pub replica_port: u16,
    /// The ports of `haproxy.routes`, by their names.
    #[serde(default, skip_serializing_if = "std::collections::BTreeMap::is_empty")]
    pub routes: std::collections::BTreeMap<String, u16>,
    /// The role.
    pub user: String,
    /// Its password.
    pub password: Password,
    /// The file with the client certificate and its key, if the role needs one.
    pub certificate: Option<String>,
    /// The text of the row, in hexadecimal digits.
    pub token: String,
}
