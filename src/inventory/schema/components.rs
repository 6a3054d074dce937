//! The rows of the table for etcd, Patroni, HAProxy and keepalived.

use super::Word;
use super::fields::{DAY, PORT};
use super::kind::{Kind, choice, keys, optional};
use crate::cluster::settings::{Etcd, Haproxy, Keepalived, Patroni};
use crate::cluster::{InstallMethod, ReplicaBalance, RouteSettings, Watchdog};

const TB: i64 = 1 << 40;

const INSTALL: Kind = choice!(InstallMethod);
const INSTALL_DOC: &str = "The installation method. `source` builds the upstream source on one host and distributes the result. `release` uses the upstream binaries of etcd; HAProxy and keepalived have none, and are built as with `source`. `package` uses the package of the operating system.";

pub(super) const UNIT: Kind = Kind::List(&Kind::Text(Word::Protection));
pub(super) const UNIT_DOC: &str = "Directives from `systemd.exec(5)` that override the sandbox of the service's systemd unit. Examples are `ReadWritePaths=/usr/data`, and `NoNewPrivileges=no` for a command that uses `sudo`. Each directive that relaxes the sandbox gives a compromised service more access to the host. The systemd directives in `patroni.unit` affect PostgreSQL only after PostgreSQL is restarted.";

keys!(Etcd {
    install: optional(INSTALL, "(`source` on every system)", "release", INSTALL_DOC),
    version: optional(
        Kind::Text(Word::Version),
        "(the version tested on the operating system)",
        "3.6.16",
        "The etcd version, 3.4 or later. With `install: package`, the version of the package is used instead.",
    ),
    client_port: optional(PORT, "2379", "12379", "The port for etcd clients, such as Patroni."),
    peer_port: optional(PORT, "2380", "12380", "The port for traffic between etcd members."),
    data_dir: optional(
        Kind::Text(Word::DataDir),
        "/var/lib/etcd/data",
        "/srv/etcd/data",
        "The etcd data directory. If it shares a disk with a busy database, slow writes can trigger etcd leader elections.",
    ),
    heartbeat_ms: optional(
        Kind::Integer(10, 10_000),
        "100",
        "200",
        "The interval between heartbeats of the etcd leader, in milliseconds."
    ),
    election_ms: optional(
        Kind::Integer(100, 50_000),
        "1000",
        "2000",
        "The etcd election timeout, in milliseconds. It must be at least 5 times `heartbeat_ms`, and 10 times is recommended. A short timeout causes needless elections on a slow network or disk.",
    ),
    quota: optional(
        Kind::Bytes(64 << 20, 8 << 30),
        "2GB",
        "4GB",
        "The maximum size of the etcd database. At this size etcd rejects writes, so Patroni cannot renew the leader lock."
    ),
    auth: optional(
        Kind::Bool,
        "on",
        "off",
        "Enables etcd authentication in addition to client certificates, so that Patroni can change only its own keys. etcd authentication requires `tls`, Patroni 4.1.1 or later, and etcd 3.5.33, 3.6.14 or later. If one of these requirements is not met, authentication stays off.",
    ),
    unit: optional(UNIT, "[]", "[NoNewPrivileges=no]", UNIT_DOC),
});

keys!(Patroni {
    install: optional(
        INSTALL,
        "(`source` on every system)",
        "package",
        "The installation method. `source` and `release` both install Python packages with pinned checksums into a virtual environment. `package` uses the package of the operating system.",
    ),
    version: optional(
        Kind::Text(Word::Version),
        "(the newest version in quorate's catalog)",
        "4.1.4",
        "The Patroni version, 3.3 or later. With `install: package`, the version of the package is used instead.",
    ),
    port: optional(PORT, "8008", "18008", "The port of Patroni's REST API."),
    namespace: optional(Kind::Text(Word::Namespace), "service", "db", "The prefix of Patroni's keys in etcd."),
    maximum_lag_on_failover: optional(
        Kind::Bytes(0, TB),
        "1MB",
        "2MB",
        "With `durability: async`, a replica that lags by more than this amount of WAL is not promoted. A higher value lets a failover lose more commits. The other `durability` modes have no lag limit, because a synchronous standby has every acknowledged commit.",
    ),
    copy_rate: optional(
        Kind::Bytes(32 << 10, 1 << 30),
        "(no limit)",
        "100MB",
        "The maximum amount of data per second that a new or reinitialized replica copies (`pg_basebackup --max-rate`). A limit reduces the load on the source node, but the copy takes longer.",
    ),
    failsafe_mode: optional(
        Kind::Bool,
        "on",
        "off",
        "Keeps the leader running while etcd is unavailable, as long as the leader can reach all other members. With `off`, an etcd outage demotes the leader and stops writes.",
    ),
    synchronous_node_count: optional(
        Kind::Integer(1, 8),
        "1",
        "2",
        "The number of standbys that must confirm each commit. A higher number keeps commits on more nodes, but each commit waits for the slowest of them."
    ),
    watchdog: optional(
        choice!(Watchdog),
        "off",
        "automatic",
        "Lets the kernel watchdog reset the leader's host if Patroni hangs for `timings.ttl` minus 5 s. A virtual machine that is paused for as long as the watchdog timeout is also reset. `automatic`: use the watchdog if the host has a watchdog device or can load `softdog`. `required`: a node without a watchdog cannot become the leader.",
    ),
    unit: optional(UNIT, "[]", "[NoNewPrivileges=no]", UNIT_DOC),
});

keys!(Haproxy {
    install: optional(INSTALL, "(`source` on every system)", "package", INSTALL_DOC),
    version: optional(
        Kind::Text(Word::Version),
        "(3.0.11 with Debian's security fixes)",
        "3.2.26",
        "The upstream release of HAProxy, 2.2 or later. With `install: package`, the version of the package is used instead.",
    ),
    primary_port: optional(PORT, "5000", "15000", "The port that routes to the leader, for read-write connections."),
    replica_port: optional(PORT, "5001", "15001", "The port that routes to the replicas, for read-only connections."),
    stats_port: optional(PORT, "7000", "17000", "The port of the statistics page, which listens on 127.0.0.1."),
    health_port: optional(
        PORT,
        "(8404 without a VIP; no port with a VIP)",
        "18404",
        "The port of the HTTP health endpoint for a load balancer. `GET /primary` and `GET /replica` return 200 if that HAProxy port has a usable server, and 503 otherwise. `GET /alive` returns 200 while HAProxy is running. `allow_from` also applies to this port, so it must include the addresses of the balancer's health checks.",
    ),
    allow_from: optional(
        Kind::List(&Kind::Text(Word::Network)),
        "[]",
        "[192.168.13.10, 10.1.0.0/16]",
        "The client addresses and networks that may connect to HAProxy. The nodes are always allowed. An empty list allows all clients.",
    ),
    max_connections: optional(
        Kind::Integer(10, 1_000_000),
        "(enough for all ports)",
        "500",
        "The maximum total number of client connections to HAProxy. Further connections are queued.",
    ),
    server_max_connections: optional(
        Kind::Integer(1, 100_000),
        "(the part of PostgreSQL's `max_connections` that is available to clients)",
        "80",
        "The maximum number of connections from one proxy to one PostgreSQL server. The primary port gets three quarters of these connections, and the replica port shares one quarter with `routes`, so that a newly promoted replica can serve all ports. Further connections are queued for up to `timeout_queue`.",
    ),
    replica_balance: optional(
        choice!(ReplicaBalance),
        "source",
        "leastconn",
        "How connections are distributed among the replicas. `source`: by client address, so that a cancel request reaches the replica that runs the query. `leastconn`: evenly, but a cancel request usually reaches the wrong replica.",
    ),
    replica_fallback: optional(
        Kind::Bool,
        "no",
        "yes",
        "Routes the replica port to the leader while no replica is available, which adds the read load to the leader. With `no`, HAProxy rejects connections to the replica port during that time.",
    ),
    replica_max_lag: optional(
        Kind::Bytes(0, TB),
        "16MB",
        "64MB",
        "The maximum replication lag of a replica to which HAProxy routes new connections. A higher value lets clients read older data.",
    ),
    routes: optional(
        Kind::List(&Kind::Section(RouteSettings::KEYS)),
        "[]",
        "[{name: reports, port: 5002, to: replicas}]",
        "Up to eight further ports for reads. They share the connections of the replica port, and are not pooled.",
    ),
    timeout_client: optional(
        Kind::Seconds(1, 30 * DAY),
        "8h",
        "1h",
        "HAProxy closes a connection after this period of inactivity on the client side. This also closes idle connections of a connection pool."
    ),
    timeout_server: optional(
        Kind::Seconds(1, 30 * DAY),
        "8h",
        "1h",
        "HAProxy closes a connection after this period of inactivity on the server side. This also disconnects a query that returns nothing for that long."
    ),
    timeout_connect: optional(
        Kind::Seconds(1, 3600),
        "1s",
        "2s",
        "The timeout for a connection from HAProxy to PostgreSQL. If a host is down, a client waits this long before HAProxy routes it to the new leader.",
    ),
    timeout_queue: optional(
        Kind::Seconds(1, 3600),
        "10s",
        "20s",
        "How long a queued client waits for a free server connection before HAProxy disconnects it."
    ),
    unit: optional(UNIT, "[]", "[NoNewPrivileges=no]", UNIT_DOC),
});

keys!(Keepalived {
    install: optional(INSTALL, "(`source` on every system)", "package", INSTALL_DOC),
    version: optional(
        Kind::Text(Word::Version),
        "(the version tested on the operating system)",
        "2.2.8",
        "The keepalived version, 2.2 or later. With `install: package`, the version of the package is used instead.",
    ),
    router_id: optional(
        Kind::Integer(1, 255),
        "(the last byte of the VIP, or 51 if that byte is 0)",
        "51",
        "The VRRP virtual router ID. It must differ from the ID of every other VRRP instance on the same network.",
    ),
    order: optional(
        Kind::List(&Kind::Text(Word::Node)),
        "(the order of `nodes`)",
        "[db02, db01, db03]",
        "All nodes with the role `keepalived`, in order of their priority for holding the VIP. The first node has the highest priority.",
    ),
    unit: optional(UNIT, "[]", "[NoNewPrivileges=no]", UNIT_DOC),
});
