//! What a change of keepalived costs: the VIP may move.

use super::CONFIGURATION;
use crate::component::rules::Cost::{Reload, ReloadTogether, Restart, Write};
use crate::component::rules::Place::{File, Program};
use crate::component::rules::{ClientEffect, NOTHING, Rule, VIP_MOVES, noticed, rule, unnoticed};
use crate::message::phrase;

/// Where the unit lies.
const UNIT: &str = "/etc/systemd/system/keepalived.service";

/// The rows, the narrow ones before the wide ones.
pub(super) const RULES: &[Rule] = &[
    rule(
        "keepalived.address",
        File(CONFIGURATION),
        &["vrrp_instance virtual_ipaddress"],
        ReloadTogether,
        noticed(phrase!("the VIP's address, interface or prefix changes, so clients must reconnect to the new VIP")),
    )
    .clients(ClientEffect::MustChange),
    rule(
        "keepalived.together",
        File(CONFIGURATION),
        &[
            "vrrp_instance virtual_router_id",
            "vrrp_instance advert_int",
            "vrrp_instance authentication",
            "vrrp_instance version",
        ],
        ReloadTogether,
        noticed(phrase!("the VIP may move to another node once, which terminates the sessions through it")),
    ),
    // With it, keepalived 2.3.4 reads its former configuration again at a reload: what checks the new one can't hand it over.
    rule("keepalived.reload_check", File(CONFIGURATION), &["global_defs reload_check_config"], Restart, VIP_MOVES),
    rule(
        "keepalived.scripts",
        File(CONFIGURATION),
        &["vrrp_instance track_script"],
        Reload,
        noticed(phrase!("with keepalived before 2.2.5, the VIP moves once, which terminates the sessions through it")),
    ),
    rule(
        "keepalived.configuration",
        File(CONFIGURATION),
        &[],
        Reload,
        unnoticed(phrase!("clients are not affected: the VIP does not move")),
    ),
    rule(
        "keepalived.member",
        File("/etc/systemd/system/keepalived.service.d/quorate-member.conf"),
        &[],
        Write,
        NOTHING,
    ),
    rule("keepalived.unit", File(UNIT), &[], Restart, VIP_MOVES),
    rule("keepalived.program", Program, &[], Restart, VIP_MOVES),
];
