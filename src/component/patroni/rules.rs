//! What a change of Patroni costs: PostgreSQL runs on, whatever happens to its manager.

use super::CONFIGURATION;
use super::scripts::{
    API_GUARD, API_GUARD_UNIT, CHECK_POSITION, CLIENT_ENCODING, CONTROL, COPY, FETCH_WAL, HANDOVER, PREPARE_STOP,
    RELEASE_TIMELINES, RESERVE_TIMELINES, RUNTIME, SLOTS, SLOTS_UNIT, SYSCTL,
};
use crate::cluster::SERVER_CERTIFICATE;
use crate::component::rules::Cost::{Patch, Refused, Reload, RestartAlone, Write};
use crate::component::rules::Place::{File, Program, Settings};
use crate::component::rules::{
    CLIENTS, ClientEffect, Effect, LOGS_IN, NEW_LIMIT, NOTHING, OTHER_AUTHORITY_FOR_PATRONI, Rule, SHOWN, TURNS_API,
    hint, noticed, rule, unnoticed,
};
use crate::message::phrase;

/// The id of the rule for the change to the wildcard address.
pub const LISTENS_EVERYWHERE: &str = "patroni.wildcard";

/// Where the unit lies.
const UNIT: &str = "/etc/systemd/system/patroni.service";
/// The effect of a restart of Patroni.
const ALONE: Effect =
    unnoticed(phrase!("clients are not affected: PostgreSQL keeps running, and automatic failover stays enabled"));

/// The rows, the narrow ones before the wide ones.
pub(super) const RULES: &[Rule] = &[
    rule(
        "patroni.identity",
        File(CONFIGURATION),
        &["scope", "namespace", "name", "postgresql.data_dir", "postgresql.bin_dir"],
        Refused,
        hint(phrase!(
            "The cluster name, namespace, member name, PostgreSQL major version and data directory are fixed when the database is created."
        )),
    ),
    rule(
        "patroni.loopback",
        File(CONFIGURATION),
        &["postgresql.listen loopback"],
        Reload,
        noticed(phrase!(
            "local tools that connect to 127.0.0.1 must use the node's address or the Unix socket instead"
        )),
    ),
    rule(LISTENS_EVERYWHERE, File(CONFIGURATION), &["postgresql.listen everywhere"], Reload, noticed(phrase!("PostgreSQL listens on all addresses of each host; the firewall and pg_hba.conf decide which clients can connect"))),
    rule(
        "patroni.own_address",
        File(CONFIGURATION),
        &["postgresql.listen own-address"],
        Reload,
        noticed(phrase!("PostgreSQL listens only on each node's own address, so direct clients of the VIP need a new connection string")),
    )
    .clients(ClientEffect::MustChange),
    rule(
        "patroni.addresses",
        File(CONFIGURATION),
        &["restapi.listen", "restapi.connect_address", "postgresql.listen", "postgresql.connect_address"],
        Refused,
        hint(phrase!(
            "The addresses and ports of Patroni and PostgreSQL are fixed, because the other members, HAProxy and clients connect to them."
        )),
    ),
    rule(
        TURNS_API,
        File(CONFIGURATION),
        &["restapi.certfile"],
        Reload,
        unnoticed(phrase!(
            "clients are not affected, but monitoring that queries Patroni's REST API must switch to https (or to http, if you set `tls: off`)"
        )),
    ),
    // Never wanted: an installation that died, or somebody, left what could create a second database. Nothing reads it now.
    rule("patroni.bootstrap", File(CONFIGURATION), &["bootstrap"], Write, NOTHING),
    // It asks etcd itself who its members are, and needs this list to find one of them when it starts.
    rule("patroni.members", File(CONFIGURATION), &["etcd3.hosts members", "etcd.hosts members"], Write, NOTHING),
    rule(LOGS_IN, File(CONFIGURATION), &["etcd3.username", "etcd3.password"], Reload, NOTHING),
    rule("patroni.store", File(CONFIGURATION), &["etcd3", "etcd"], RestartAlone, ALONE),
    rule("patroni.trusted", File("/etc/patroni/tls/ca.pem"), &["second certificate"], Reload, NOTHING),
    rule(
        OTHER_AUTHORITY_FOR_PATRONI,
        File("/etc/patroni/tls/ca.pem"),
        &[],
        Refused,
        hint(phrase!(
            "Add the previous value of `certificates` to the secrets file under the name `certificates_former`. Otherwise etcd would reject Patroni's certificate from the new CA. If that value is lost, run `quorate secrets recover`."
        )),
    ),
    rule("patroni.client", File("/etc/patroni/tls/etcd.pem"), &[], Reload, NOTHING),
    rule("patroni.server", File("/etc/patroni/tls/postgresql.pem"), &[], Reload, NOTHING),
    rule(
        "patroni.signed",
        File(SERVER_CERTIFICATE),
        &[],
        Reload,
        noticed(phrase!(
            "clients that verify the server certificate must already trust its new CA; replicas do not verify the certificate"
        )),
    ),
    rule("patroni.handover", File(HANDOVER), &[], Write, NOTHING),
    rule("patroni.prepare_stop", File(PREPARE_STOP), &[], Write, NOTHING),
    rule("patroni.check_position", File(CHECK_POSITION), &[], Write, NOTHING),
    rule("patroni.reserve_timelines", File(RESERVE_TIMELINES), &[], Write, NOTHING),
    rule("patroni.release_timelines", File(RELEASE_TIMELINES), &[], Write, NOTHING),
    rule("patroni.copy", File(COPY), &[], Write, NOTHING),
    rule("patroni.fetch_wal", File(FETCH_WAL), &[], Write, NOTHING),
    rule("patroni.site_guard", File(super::site::GUARD), &[], Write, NOTHING),
    rule("patroni.site_condition", File(super::site::GUARD_DROP_IN), &[], Reload, NOTHING),
    rule("patroni.site_guard_unit", File(super::site::GUARD_UNIT), &[], Reload, NOTHING),
    rule("patroni.rewind", File(super::scripts::REWIND), &[], Write, NOTHING),
    rule("patroni.storage", File(super::storage::SCRIPT), &[], Write, NOTHING),
    rule("patroni.mounts", File(super::STORAGE_DROP_IN), &[], Write, NOTHING),
    rule(
        "patroni.threads",
        File(CONFIGURATION),
        &["restapi.thread_pool_size", "restapi.request_queue_size"],
        RestartAlone,
        ALONE,
    ),
    rule("patroni.runtime", File(RUNTIME), &[], RestartAlone, ALONE),
    rule("patroni.sysctl", File(SYSCTL), &[], RestartAlone, ALONE),
    rule("patroni.slots", File(SLOTS), &[], RestartAlone, ALONE),
    rule("patroni.slots_unit", File(SLOTS_UNIT), &[], RestartAlone, ALONE),
    rule("patroni.client_encoding", File(CLIENT_ENCODING), &[], RestartAlone, ALONE),
    rule("patroni.api_guard", File(API_GUARD), &[], RestartAlone, ALONE),
    rule("patroni.api_guard_unit", File(API_GUARD_UNIT), &[], RestartAlone, ALONE),
    rule("patroni.control", File(CONTROL), &[], Write, NOTHING),
    rule("patroni.member", File("/etc/systemd/system/patroni.service.d/quorate-member.conf"), &[], Write, NOTHING),
    // Before Patroni 4.0.6, a reload does not write this file.
    rule("patroni.ident", File(CONFIGURATION), &["postgresql.pg_ident"], RestartAlone, ALONE),
    rule(
        "patroni.hba",
        File(CONFIGURATION),
        &["postgresql.pg_hba"],
        Reload,
        noticed(phrase!("existing sessions stay connected; new connections use the new pg_hba.conf rules")),
    ),
    rule(
        CLIENTS,
        File(CONFIGURATION),
        &["postgresql.parameters.ssl_ca_file"],
        Reload,
        noticed(phrase!(
            "clients that present a certificate from another CA are rejected; they must connect without a client certificate (sslcertmode=disable)"
        )),
    ),
    rule(SHOWN, File(CONFIGURATION), &["postgresql.authentication.replication.sslcert"], Reload, NOTHING),
    // Those that a node has of its own: `settings.limits` are the cluster's.
    rule(
        "patroni.limits",
        File(CONFIGURATION),
        &[
            "postgresql.parameters.idle_in_transaction_session_timeout",
            "postgresql.parameters.idle_session_timeout",
            "postgresql.parameters.lock_timeout",
            "postgresql.parameters.max_standby_archive_delay",
            "postgresql.parameters.max_standby_streaming_delay",
            "postgresql.parameters.statement_timeout",
            "postgresql.parameters.temp_file_limit",
            "postgresql.parameters.transaction_timeout",
        ],
        Reload,
        NEW_LIMIT,
    )
    .clients(ClientEffect::SessionsEnd),
    rule("patroni.parameters", File(CONFIGURATION), &["postgresql.parameters"], Reload, NOTHING),
    rule("patroni.reload", File(CONFIGURATION), &[], Reload, NOTHING),
    rule("patroni.unit", File(UNIT), &[], RestartAlone, ALONE),
    rule("patroni.program", Program, &[], RestartAlone, ALONE),
    rule(
        "settings.durability",
        Settings,
        &["synchronous_mode", "synchronous_mode_strict", "synchronous_node_count"],
        Patch,
        unnoticed(phrase!(
            "clients are not interrupted, but the number of synchronous standbys determines which commits a failover can lose and when writes block"
        )),
    ),
    rule("settings.dynamic", Settings, &[], Patch, NOTHING),
];
