//! What a change of HAProxy costs: a reload keeps sessions, a restart ends those through its node.

use super::{AUTHORITY, CONFIGURATION, LIFECYCLE_DROP_IN, WATCHER, allowlist};
use crate::component::rules::Cost::{Reload, ReloadTogether, Restart, Write};
use crate::component::rules::Place::{File, Program};
use crate::component::rules::{CLIENTS_PORTS, ClientEffect, Effect, NOTHING, Rule, noticed, rule, unnoticed};
use crate::message::phrase;

/// The rule for a newer version that a reload can start.
pub(super) const UPDATE: &str = "haproxy.update";
/// Where the unit lies.
const UNIT: &str = "/etc/systemd/system/haproxy.service";
/// The effect of a restart.
const RESTARTS: Effect =
    noticed(phrase!("the VIP moves to another node first, and sessions through this node are terminated"));

/// The rows, the narrow ones before the wide ones.
pub(super) const RULES: &[Rule] = &[
    rule(
        CLIENTS_PORTS,
        File(CONFIGURATION),
        &["listen primary bind", "listen replicas bind", "route port"],
        ReloadTogether,
        noticed(phrase!("the previous port accepts no new connections, so its clients must use another one")),
    )
    .clients(ClientEffect::MustChange),
    rule(
        "haproxy.allow_from",
        File(CONFIGURATION),
        &allowlist::KEYS,
        Reload,
        noticed(phrase!(
            "the new `haproxy.allow_from` applies to new connections only; existing sessions stay connected, even from an address that is no longer allowed"
        )),
    ),
    rule(
        "haproxy.health_port",
        File(CONFIGURATION),
        &["frontend health bind"],
        Reload,
        noticed(phrase!(
            "a load balancer that checks the previous `haproxy.health_port` stops sending clients to this proxy until you update its health check"
        )),
    ),
    rule(
        "haproxy.configuration",
        File(CONFIGURATION),
        &[],
        Reload,
        unnoticed(phrase!("clients are not affected: the old HAProxy process keeps serving existing sessions")),
    ),
    rule("haproxy.trusted", File(AUTHORITY), &[], Reload, NOTHING),
    rule("haproxy.watcher", File(WATCHER), &[], Reload, NOTHING),
    rule("haproxy.lifecycle", File(LIFECYCLE_DROP_IN), &[], Reload, NOTHING),
    rule("haproxy.unit", File(UNIT), &[], Restart, RESTARTS),
    rule("haproxy.program", Program, &[], Restart, RESTARTS),
    rule(
        UPDATE,
        Program,
        &[],
        Reload,
        unnoticed(phrase!("an update from HAProxy 2.6 or later is a reload, which keeps all sessions")),
    ),
    // It asks HAProxy, so it goes live with HAProxy's files: with another statistics port either alone would cost the VIP.
    rule("haproxy.question", File("/usr/libexec/keepalived/quorate-check"), &[], Write, NOTHING),
    rule("haproxy.leader_check", File("/usr/libexec/keepalived/quorate-check-leader"), &[], Write, NOTHING),
    rule("haproxy.release", File("/usr/libexec/keepalived/quorate-release"), &[], Write, NOTHING),
];
