//! What a change of PostgreSQL costs: its parameters come through the settings in the DCS, its roles by SQL.

use crate::component::rules::Cost::{Patch, PatchRestart, PatchRestartOrdered, Sql};
use crate::component::rules::Place::{Parameter, Roles};
use crate::component::rules::{ClientEffect, Effect, NEW_LIMIT, Rule, noticed, rule, unnoticed};
use crate::message::phrase;

/// The effect of restarting PostgreSQL on all nodes.
const RESTARTS: Effect =
    noticed(phrase!("writes stop for a few seconds, and sessions are terminated when their server restarts"));

/// The parameters that a standby must not have smaller than its leader had: their order is mandatory.
pub const ORDERED: &[&str] = &[
    "max_connections",
    "max_prepared_transactions",
    "max_locks_per_transaction",
    "max_wal_senders",
    "max_worker_processes",
];

/// The parameters that end sessions or statements by themselves, or let a replica fall behind for good.
const LIMITS: &[&str] = &[
    "idle_in_transaction_session_timeout",
    "idle_session_timeout",
    "lock_timeout",
    "max_slot_wal_keep_size",
    "max_standby_archive_delay",
    "max_standby_streaming_delay",
    "statement_timeout",
    "temp_file_limit",
    "transaction_timeout",
];

/// The rows, the narrow ones before the wide ones.
pub(super) const RULES: &[Rule] = &[
    rule(
        "roles",
        Roles,
        &[],
        Sql,
        noticed(phrase!("existing sessions stay connected; a new password applies to new connections")),
    ),
    rule("settings.ordered", Parameter { postmaster: true }, ORDERED, PatchRestartOrdered, RESTARTS),
    rule("settings.restart", Parameter { postmaster: true }, &[], PatchRestart, RESTARTS),
    rule("settings.limits", Parameter { postmaster: false }, LIMITS, Patch, NEW_LIMIT)
        .clients(ClientEffect::SessionsEnd),
    rule(
        "settings.certificate",
        Parameter { postmaster: false },
        &["ssl_cert_file"],
        Patch,
        noticed(phrase!("clients that verify the server certificate must already trust its new CA")),
    ),
    rule(
        "settings.parameter",
        Parameter { postmaster: false },
        &[],
        Patch,
        unnoticed(phrase!("PostgreSQL applies the new value with a reload")),
    ),
];
