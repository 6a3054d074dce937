//! The keys of the section `pgbouncer`.

use super::Word;
use super::components::{UNIT, UNIT_DOC};
use super::fields::{DAY, PORT};
use super::kind::{Kind, choice, keys, optional, required};
use crate::cluster::{Pgbouncer, PoolMode, PooledDatabase};
use crate::message::phrase;

const POOL_SIZE: Kind = Kind::Integer(1, 100_000);

keys!(Pgbouncer {
    enabled: optional(
        Kind::Bool,
        "on",
        "off",
        "With `off`, the proxies do not run PgBouncer, and the other keys have no effect."
    ),
    mode: optional(
        choice!(PoolMode),
        "transaction",
        "session",
        "How long a client keeps a server connection. `transaction`: until the transaction ends, so a switchover only delays the client. `session`: until the client disconnects, so session state works, but a switchover disconnects the client.",
    ),
    reset: optional(
        Kind::Bool,
        "on",
        "off",
        "Resets the session state after each transaction. With `off`, the settings, the role, the temporary tables and the advisory locks of one client [reach the next client](../guides/pooling.md#session-state) of the same role and database.",
    ),
    primary_port: optional(PORT, "6432", "16432", "The pooled port that routes to the leader."),
    replica_port: optional(PORT, "6433", "16433", "The pooled port that routes to the replicas."),
    pool_size: optional(
        POOL_SIZE,
        "(half of HAProxy's connections for the port, divided among the databases)",
        "20",
        "The maximum number of server connections from one proxy to one database, for each of the two ports. All roles of the database share them. It is limited to the port's share of `haproxy.server_max_connections`. With a load balancer, the default is also divided among the proxies.",
    ),
    max_clients: optional(
        Kind::Integer(10, 100_000),
        "2000",
        "5000",
        "The maximum number of client connections to one proxy, for each of the two ports. PgBouncer rejects further clients.",
    ),
    query_wait_timeout: optional(
        Kind::Seconds(10, DAY),
        "2min",
        "5min",
        "How long a client waits for a server connection before PgBouncer disconnects it. The time also runs while the pools are paused.",
    ),
    databases: optional(
        Kind::List(&Kind::Section(PooledDatabase::KEYS)),
        "[]",
        "[{name: legacy, mode: session}]",
        "The databases that need their own mode or pool size. All other databases are pooled too.",
    ),
    unit: optional(UNIT, "[]", "[NoNewPrivileges=no]", UNIT_DOC),
});

keys!(PooledDatabase {
    name: required(
        Kind::Text(Word::Object),
        "legacy",
        phrase!("The name of the database: ASCII letters, digits, `_`, `-` and `.`."),
    ),
    mode: optional(choice!(PoolMode), "(`pgbouncer.mode`)", "session", "The pool mode of this database."),
    pool_size: optional(POOL_SIZE, "(`pgbouncer.pool_size`)", "10", "The pool size of this database."),
});
