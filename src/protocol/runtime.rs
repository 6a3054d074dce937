//! The request for `runtime.py`.

use std::net::IpAddr;

use serde::{Deserialize, Serialize};

/// The query for the state of the running daemons that no file shows.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RuntimeQuery {
    /// The names of the services that the host runs.
    pub services: Vec<String>,
    /// HAProxy's admin socket, if the host is a proxy.
    pub haproxy_socket: Option<String>,
    /// The addresses of the PostgreSQL servers, if the host is a proxy.
    pub servers: Vec<String>,
    /// The VIP, if the host can hold it.
    pub vip: Option<IpAddr>,
    /// The query for etcd's users.
    pub etcd: Option<EtcdUsersQuery>,
}

/// The query for etcd's users and roles.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct EtcdUsersQuery {
    /// The client URL of the host's member.
    pub url: String,
    /// Its Unix socket.
    pub socket: String,
    /// The name of Patroni's user and role.
    pub name: String,
}
