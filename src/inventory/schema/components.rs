//! The rows of the table for etcd, Patroni, HAProxy and keepalived.

use super::Word;
use super::fields::{DAY, PORT};
use super::kind::{Kind, choice, keys, optional};
use crate::cluster::settings::{Etcd, Haproxy, Keepalived, Patroni};
use crate::cluster::{InstallMethod, ReplicaBalance, Watchdog};

const TB: i64 = 1 << 40;

const INSTALL: Kind = choice!(InstallMethod);
const INSTALL_DOC: &str = "How it is installed: `source` builds upstream's source once and ships the result, `release` takes upstream's own binaries, `package` the operating system's package.";

const UNIT: Kind = Kind::List(&Kind::Text(Word::Protection));
const UNIT_DOC: &str = "Opens what its systemd unit closes: lines of `systemd.exec(5)`, such as `ReadWritePaths=/usr/data` or `NoNewPrivileges=no` (for `sudo`). They stand behind ours, so they count; for PostgreSQL from its next restart.";

keys!(Etcd {
    install: optional(INSTALL, "(source, on every system)", "release", INSTALL_DOC),
    version: optional(
        Kind::Text(Word::Version),
        "(the one proven on the operating system)",
        "3.6.16",
        "The version; 3.4 or later.",
    ),
    client_port: optional(PORT, "2379", "12379", "The port for clients."),
    peer_port: optional(PORT, "2380", "12380", "The port for the other members."),
    data_dir: optional(
        Kind::Text(Word::DataDir),
        "/var/lib/etcd/data",
        "/srv/etcd/data",
        "The data folder. A disk of its own keeps elections away from a busy database.",
    ),
    heartbeat_ms: optional(Kind::Integer(10, 10_000), "100", "200", "Heartbeat between members, in milliseconds."),
    election_ms: optional(
        Kind::Integer(100, 50_000),
        "1000",
        "2000",
        "Silence after which an election begins, in milliseconds; at least 5 heartbeats, better 10.",
    ),
    quota: optional(Kind::Bytes(64 << 20, 8 << 30), "2GB", "4GB", "Size at which the database refuses writes."),
    auth: optional(
        Kind::Bool,
        "on",
        "off",
        "Whether etcd demands a login besides a certificate, so that Patroni can change its own keys and nothing else. It needs `tls`, etcd 3.5.33 or 3.6.14 and Patroni 4.1.1, or later ones; without them it is off.",
    ),
    unit: optional(UNIT, "[]", "[NoNewPrivileges=no]", UNIT_DOC),
});

keys!(Patroni {
    install: optional(
        INSTALL,
        "(source, on every system)",
        "package",
        "How it is installed: `source` and `release` both mean a virtual environment with pinned packages, `package` the operating system's package.",
    ),
    version: optional(Kind::Text(Word::Version), "(the newest that is pinned)", "4.1.4", "The version; 3.3 or later.",),
    port: optional(PORT, "8008", "18008", "The port of the REST API."),
    namespace: optional(Kind::Text(Word::Namespace), "service", "db", "The prefix of Patroni's keys in etcd."),
    maximum_lag_on_failover: optional(
        Kind::Bytes(0, TB),
        "1MB",
        "2MB",
        "With `durability: async`, a replica that is further behind is not promoted. The other modes have no limit, because a synchronous standby has every acknowledged commit.",
    ),
    copy_rate: optional(
        Kind::Bytes(32 << 10, 1 << 30),
        "(no limit)",
        "100MB",
        "The amount of data per second that a new or reinitialized replica copies (`pg_basebackup --max-rate`).",
    ),
    failsafe_mode: optional(
        Kind::Bool,
        "on",
        "off",
        "Keep the leader when etcd is lost, as long as all members answer each other.",
    ),
    synchronous_node_count: optional(Kind::Integer(1, 4), "1", "2", "How many synchronous standbys."),
    watchdog: optional(
        choice!(Watchdog),
        "off",
        "automatic",
        "Whether the kernel resets the leader's host when Patroni stalls there for `timings.ttl` less 5 s, as it does in a virtual machine that is halted for so long. `automatic`: where the host has a watchdog device, or can load `softdog`. `required`: a node without one does not lead.",
    ),
    unit: optional(UNIT, "[]", "[NoNewPrivileges=no]", UNIT_DOC),
});

keys!(Haproxy {
    install: optional(INSTALL, "(source, on every system)", "package", INSTALL_DOC),
    version: optional(
        Kind::Text(Word::Version),
        "(the one proven on the operating system)",
        "3.2.26",
        "The version; 2.2 or later.",
    ),
    primary_port: optional(PORT, "5000", "15000", "The port that leads to the leader."),
    replica_port: optional(PORT, "5001", "15001", "The port that leads to the replicas."),
    stats_port: optional(PORT, "7000", "17000", "The port of the statistics page, on 127.0.0.1."),
    allow_from: optional(
        Kind::List(&Kind::Text(Word::Network)),
        "[]",
        "[192.168.13.10, 10.1.0.0/16]",
        "The client addresses and networks that may connect to HAProxy. The nodes are always allowed. An empty list allows all clients.",
    ),
    max_connections: optional(
        Kind::Integer(10, 1_000_000),
        "(enough for both ports)",
        "500",
        "Client connections in all.",
    ),
    server_max_connections: optional(
        Kind::Integer(1, 100_000),
        "(what PostgreSQL's max_connections leaves to clients)",
        "80",
        "Connections to one PostgreSQL: three quarters of them by the leader's port, a quarter by the replicas'. Together they fit when a replica becomes the leader.",
    ),
    replica_balance: optional(
        choice!(ReplicaBalance),
        "source",
        "leastconn",
        "How connections are distributed among the replicas. `source`: by client address, so that queries can be cancelled. `leastconn`: evenly, but a cancel request usually reaches the wrong replica.",
    ),
    replica_fallback: optional(
        Kind::Bool,
        "no",
        "yes",
        "While no replica can be read, the replicas' port leads to the leader instead of refusing.",
    ),
    replica_max_lag: optional(
        Kind::Bytes(0, TB),
        "16MB",
        "64MB",
        "How far behind a replica may be and still be offered.",
    ),
    timeout_client: optional(Kind::Seconds(1, 30 * DAY), "8h", "1h", "When an idle client is cut."),
    timeout_server: optional(Kind::Seconds(1, 30 * DAY), "8h", "1h", "When an idle server is cut."),
    timeout_connect: optional(
        Kind::Seconds(1, 3600),
        "1s",
        "2s",
        "How long connecting to a server may take. So long a client waits for a host that vanished, before it is sent to the new leader.",
    ),
    timeout_queue: optional(Kind::Seconds(1, 3600), "10s", "20s", "How long a client waits for a free slot."),
    unit: optional(UNIT, "[]", "[NoNewPrivileges=no]", UNIT_DOC),
});

keys!(Keepalived {
    install: optional(INSTALL, "(source, on every system)", "package", INSTALL_DOC),
    version: optional(
        Kind::Text(Word::Version),
        "(the one proven on the operating system)",
        "2.2.8",
        "The version; 2.2 or later.",
    ),
    router_id: optional(
        Kind::Integer(1, 255),
        "(the last byte of the VIP; 51 if that is 0)",
        "51",
        "The VRRP router id; no other VRRP on the same network may have it.",
    ),
    order: optional(
        Kind::List(&Kind::Text(Word::Node)),
        "(the order of `nodes`)",
        "[db02, db01, db03]",
        "The nodes in the order in which they are preferred as holder of the VIP; all of them.",
    ),
    unit: optional(UNIT, "[]", "[NoNewPrivileges=no]", UNIT_DOC),
});
