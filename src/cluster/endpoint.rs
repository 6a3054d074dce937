//! Where the services of a cluster listen: which port, scheme and URL each has. The port's number is a key of the inventory.

use std::net::{IpAddr, SocketAddr};

use super::{Cluster, ComponentName, Node, Pooler, Tls};
use crate::message::{Phrase, phrase};

/// The folder of PostgreSQL's socket.
pub const POSTGRESQL_SOCKET_FOLDER: &str = "/var/run/postgresql";

/// How far a running cluster is on its way to own roles that must show PostgreSQL a certificate of the cluster, or away from that.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum OwnRoles {
    /// They show one that nobody demands.
    Shown,
    /// They show none, and no PostgreSQL asks for one.
    Unasked,
    /// It is as the inventory says.
    Settled,
}

/// A port that a service listens on, the same on every node that runs the service.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Endpoint {
    /// etcd, for Patroni and for questions.
    EtcdClient,
    /// etcd, for its other members.
    EtcdPeer,
    /// PostgreSQL itself.
    Postgresql,
    /// Patroni's REST API.
    Patroni,
    /// HAProxy's way to the leader.
    Primary,
    /// HAProxy's way to the replicas.
    Replicas,
    /// HAProxy's statistics.
    Statistics,
    /// PgBouncer's port for the leader.
    PooledPrimary,
    /// PgBouncer's port for the replicas.
    PooledReplicas,
}

impl Endpoint {
    /// Where root of a node asks the node's own etcd without a certificate, once others need one.
    pub const ETCD_SOCKET: &str = "/run/etcd/client.sock";

    /// The ports that every cluster has. [`Cluster::endpoints`] adds those of PgBouncer.
    pub const ALL: [Self; 7] = [
        Self::EtcdClient,
        Self::EtcdPeer,
        Self::Postgresql,
        Self::Patroni,
        Self::Primary,
        Self::Replicas,
        Self::Statistics,
    ];

    /// Those that the other nodes must reach; clients need [`Endpoint::Primary`] and [`Endpoint::Replicas`] alone.
    pub const BETWEEN_NODES: [Self; 4] = [Self::EtcdClient, Self::EtcdPeer, Self::Patroni, Self::Postgresql];

    /// Returns the system whose service listens. PostgreSQL's is started by Patroni.
    pub const fn component(self) -> ComponentName {
        match self {
            Self::EtcdClient | Self::EtcdPeer => ComponentName::Etcd,
            Self::Postgresql | Self::Patroni => ComponentName::Patroni,
            Self::Primary | Self::Replicas | Self::Statistics => ComponentName::Haproxy,
            Self::PooledPrimary => ComponentName::PgbouncerRw,
            Self::PooledReplicas => ComponentName::PgbouncerRo,
        }
    }

    /// Returns the key of the inventory that sets the port.
    pub const fn key(self) -> &'static str {
        match self {
            Self::EtcdClient => "etcd.client_port",
            Self::EtcdPeer => "etcd.peer_port",
            Self::Postgresql => "postgresql.port",
            Self::Patroni => "patroni.port",
            Self::Primary => "haproxy.primary_port",
            Self::Replicas => "haproxy.replica_port",
            Self::Statistics => "haproxy.stats_port",
            Self::PooledPrimary => "pgbouncer.primary_port",
            Self::PooledReplicas => "pgbouncer.replica_port",
        }
    }

    /// Returns the name of the port in messages.
    pub const fn title(self) -> Phrase {
        match self {
            Self::EtcdClient => phrase!("the etcd client port"),
            Self::EtcdPeer => phrase!("the etcd peer port"),
            Self::Postgresql => phrase!("the PostgreSQL port"),
            Self::Patroni => phrase!("the Patroni REST API port"),
            Self::Primary => phrase!("the HAProxy primary port"),
            Self::Replicas => phrase!("the HAProxy replica port"),
            Self::Statistics => phrase!("the HAProxy statistics port"),
            Self::PooledPrimary => phrase!("the PgBouncer primary port"),
            Self::PooledReplicas => phrase!("the PgBouncer replica port"),
        }
    }
}

/// A port that the inventory sets, and the service that listens on it.
#[derive(Debug, Clone, Copy)]
pub struct ServicePort {
    /// The endpoint, or `None` for HAProxy's further routes, its health endpoint, and the metrics ports.
    pub endpoint: Option<Endpoint>,
    /// The inventory key that sets the port.
    pub key: &'static str,
    /// The port number.
    pub number: u16,
    /// The component whose service listens.
    pub component: ComponentName,
}

impl Cluster {
    /// Returns the endpoints that this cluster has.
    pub fn endpoints(&self) -> impl Iterator<Item = Endpoint> {
        Endpoint::ALL.into_iter().chain(self.poolers().map(Pooler::endpoint))
    }

    /// Returns whether a service of this cluster listens on an endpoint.
    pub fn has_endpoint(&self, endpoint: Endpoint) -> bool {
        self.endpoints().any(|own| own == endpoint)
    }

    /// Returns the ports of all services: those of [`Cluster::endpoints`], the further routes, the health endpoint and the metrics ports.
    pub fn service_ports(&self) -> Vec<ServicePort> {
        let endpoints = self.endpoints().map(|endpoint| ServicePort {
            endpoint: Some(endpoint),
            key: endpoint.key(),
            number: self.port(endpoint),
            component: endpoint.component(),
        });
        let health = self.haproxy.health_port.map(|number| ServicePort {
            endpoint: None,
            key: "haproxy.health_port",
            number,
            component: ComponentName::Haproxy,
        });
        let routes = self.route_ports().into_iter().map(|number| ServicePort {
            endpoint: None,
            key: "haproxy.routes",
            number,
            component: ComponentName::Haproxy,
        });
        endpoints.chain(routes).chain(health).chain(self.dedicated_metrics_ports()).collect()
    }

    /// Returns the port of a service.
    pub fn port(&self, endpoint: Endpoint) -> u16 {
        match endpoint {
            Endpoint::EtcdClient => self.etcd.client_port,
            Endpoint::EtcdPeer => self.etcd.peer_port,
            Endpoint::Postgresql => self.postgresql.port,
            Endpoint::Patroni => self.patroni.port,
            Endpoint::Primary => self.haproxy.primary_port,
            Endpoint::Replicas => self.haproxy.replica_port,
            Endpoint::Statistics => self.haproxy.stats_port,
            Endpoint::PooledPrimary => self.pgbouncer.primary_port,
            Endpoint::PooledReplicas => self.pgbouncer.replica_port,
        }
    }

    /// Returns `address:port` of a service on a node. An IPv6 address is in brackets.
    pub fn address(&self, endpoint: Endpoint, node: &Node) -> String {
        SocketAddr::new(node.address, self.port(endpoint)).to_string()
    }

    /// Returns whether every Patroni shows a certificate to whoever asks its REST API.
    pub fn patroni_is_certified(&self) -> bool {
        self.tls != Tls::Off && !self.transition.api_keeps_scheme
    }

    /// Returns whether every PostgreSQL shows a certificate of the cluster. Not while the cluster turns to them, nor where the inventory names another
    /// one.
    pub fn postgresql_is_certified(&self) -> bool {
        self.tls != Tls::Off
            && !self.transition.etcd_accepts_both
            && !self.transition.has_former_server_certificate
            && !self.gives("ssl_cert_file")
    }

    /// Returns whether PostgreSQL lets the cluster's own roles in from the network only with a certificate of the cluster. Not while the cluster turns
    /// to certificates, nor where the inventory says whose certificates PostgreSQL takes.
    pub fn own_roles_are_certified(&self) -> bool {
        self.tls != Tls::Off
            && !self.transition.etcd_accepts_both
            && self.transition.own_roles == OwnRoles::Settled
            && !self.gives("ssl_ca_file")
    }

    /// Returns the addresses and networks that may connect to the client ports. An empty list allows all.
    pub fn allowed_clients(&self) -> &[String] {
        &self.haproxy.allow_from
    }

    /// Returns whether the replica port routes to the leader while no replica is available.
    pub const fn reads_fall_back_to_leader(&self) -> bool {
        self.haproxy.replica_fallback
    }

    /// Returns whether the cluster's own roles show PostgreSQL a certificate: one that knows another authority would refuse them for it.
    pub fn own_roles_show_certificates(&self) -> bool {
        let shown = match self.transition.own_roles {
            OwnRoles::Settled => !self.gives("ssl_ca_file"),
            OwnRoles::Shown => true,
            OwnRoles::Unasked => false,
        };
        (self.tls != Tls::Off || self.transition.etcd_accepts_both) && shown
    }

    /// Returns whether the inventory gives all nodes, or one, a value of its own for a parameter.
    pub fn gives(&self, parameter: &str) -> bool {
        let shared = self.postgresql.parameters.keys().any(|name| name.as_str() == parameter);
        shared || self.database_nodes().any(|node| node.has_own(parameter))
    }

    /// Returns the URL of a node's service that speaks HTTP.
    pub fn url(&self, endpoint: Endpoint, node: &Node) -> String {
        self.url_at(endpoint, node.address)
    }

    /// Returns the URL of such a service at any address, the local one for instance.
    pub fn url_at(&self, endpoint: Endpoint, address: IpAddr) -> String {
        let encrypted = match endpoint {
            Endpoint::EtcdClient | Endpoint::EtcdPeer => self.tls != Tls::Off && !self.transition.etcd_accepts_both,
            Endpoint::Patroni => (self.tls != Tls::Off) != self.transition.api_keeps_scheme,
            _ => false,
        };
        let scheme = if encrypted { "https" } else { "http" };
        format!("{scheme}://{}", SocketAddr::new(address, self.port(endpoint)))
    }
}
