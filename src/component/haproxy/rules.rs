//! What a change of HAProxy costs: a reload keeps sessions, a restart ends those through its node.

use super::{AUTHORITY, CONFIGURATION, allowlist};
use crate::cluster::ComponentName;
use crate::component::rules::Cost::{Reload, ReloadTogether, Restart, Write};
use crate::component::rules::Place::{File, Program};
use crate::component::rules::{CLIENTS_PORTS, ClientEffect, NOTHING, Rule, rule};

const HAPROXY: ComponentName = ComponentName::Haproxy;
/// Where the unit lies.
const UNIT: &str = "/etc/systemd/system/haproxy.service";

/// The rows, the narrow ones before the wide ones.
pub(super) const RULES: &[Rule] = &[
    rule(
        CLIENTS_PORTS,
        HAPROXY,
        File(CONFIGURATION),
        &["listen primary bind", "listen replicas bind"],
        ReloadTogether,
        "clients must come by the new port",
    )
    .clients(ClientEffect::MustChange),
    rule(
        "haproxy.allow_from",
        HAPROXY,
        File(CONFIGURATION),
        &allowlist::KEYS,
        Reload,
        "the new `haproxy.allow_from` applies to new connections only; open sessions continue, even from an address that is no longer allowed",
    ),
    rule(
        "haproxy.configuration",
        HAPROXY,
        File(CONFIGURATION),
        &[],
        Reload,
        "no client notices: open sessions stay with the process that began them",
    ),
    rule("haproxy.trusted", HAPROXY, File(AUTHORITY), &[], Reload, NOTHING),
    rule("haproxy.unit", HAPROXY, File(UNIT), &[], Restart, "the VIP moves away first; sessions through this node end"),
    rule("haproxy.program", HAPROXY, Program, &[], Restart, "the VIP moves away first; sessions through this node end"),
    // It asks HAProxy, so it goes live with HAProxy's files: with another statistics port either alone would cost the VIP.
    rule("haproxy.question", HAPROXY, File("/usr/libexec/keepalived/quorate-check"), &[], Write, NOTHING),
    rule("haproxy.release", HAPROXY, File("/usr/libexec/keepalived/quorate-release"), &[], Write, NOTHING),
];
