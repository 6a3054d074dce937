//! The cost of each change of PgBouncer. A reload keeps the clients connected, and a restart disconnects them.

use crate::component::rules::Cost::{Reload, Restart};
use crate::component::rules::Place::{self, File};
use crate::component::rules::{ClientEffect, Effect, NOTHING, Rule, noticed, rule, unnoticed};
use crate::message::phrase;

/// The rule for the ports on which PgBouncer listens.
pub const PORTS: &str = "pgbouncer.ports";
/// The rule for the ports of HAProxy to which PgBouncer connects.
pub const UPSTREAM: &str = "pgbouncer.upstream";
/// The rule for the password with which PgBouncer logs in to PostgreSQL.
pub const PASSWORD: &str = "pgbouncer.password";
/// The rule for the encryption between PgBouncer and PostgreSQL.
pub const SERVER_TLS: &str = "pgbouncer.server_tls";

const CONFIGURATION: Place = File("/etc/pgbouncer-*/pgbouncer.ini");

/// The rules of both processes. The first match applies.
pub(super) const RULES: &[Rule] = &[
    rule(
        PORTS,
        CONFIGURATION,
        &["[pgbouncer] listen_port"],
        Restart,
        noticed(phrase!("pooled clients must connect to the new port")),
    )
    .clients(ClientEffect::MustChange),
    rule(
        "pgbouncer.sockets",
        CONFIGURATION,
        &["[pgbouncer] listen_", "[pgbouncer] unix_socket_", "[pgbouncer] pkt_buf", "[pgbouncer] so_reuseport"],
        Restart,
        RESTARTS,
    ),
    rule(
        UPSTREAM,
        CONFIGURATION,
        &["[databases] quorate_auth"],
        Reload,
        noticed(phrase!(
            "pooled clients stay connected, but their queries can fail until PgBouncer uses HAProxy's new port"
        )),
    ),
    rule(
        "pgbouncer.pools",
        CONFIGURATION,
        &["[databases]", "[pgbouncer] pool_mode"],
        Reload,
        noticed(phrase!(
            "pooled clients stay connected; if their database changes from session mode to transaction mode, they lose their session state"
        )),
    ),
    rule(
        "pgbouncer.client_tls",
        CONFIGURATION,
        &["[pgbouncer] client_tls_"],
        Reload,
        noticed(phrase!("pooled clients stay connected; the new TLS settings apply to new connections")),
    ),
    rule(SERVER_TLS, CONFIGURATION, &["[pgbouncer] server_tls_"], Reload, NOTHING),
    rule(
        "pgbouncer.configuration",
        CONFIGURATION,
        &[],
        Reload,
        unnoticed(phrase!("clients are not affected: PgBouncer keeps its connections during a reload")),
    ),
    rule(PASSWORD, File("/etc/pgbouncer-*/userlist"), &[], Reload, NOTHING),
    rule(
        "pgbouncer.allow_from",
        File("/etc/pgbouncer-*/hba"),
        &[],
        Reload,
        noticed(phrase!("the new list of allowed addresses applies to new pooled connections only")),
    ),
    rule("pgbouncer.admin", File("/etc/pgbouncer-*/ident"), &[], Reload, NOTHING),
    rule("pgbouncer.certificates", File("/etc/pgbouncer-*.pem"), &[], Reload, NOTHING),
    rule("pgbouncer.unit", File("/etc/systemd/system/pgbouncer-*.service"), &[], Restart, RESTARTS),
];

const RESTARTS: Effect = noticed(phrase!(
    "the VIP moves to another node first, which disconnects the pooled and the direct clients of this node"
));
