//! Lines of a systemd unit that an inventory may have: those that open or close something for its processes.

use super::advice::did_you_mean;
use super::closest;
use super::words::{Refusal, not_allowed, refuse};
use crate::inventory::diagnostic::Code;
use crate::message::msg;

/// What systemd.exec(5), systemd.resource-control(5) and their like let a process do or not; not what it is, or when it runs.
const PROTECTIONS: &[&str] = &[
    "AmbientCapabilities",
    "BindPaths",
    "BindReadOnlyPaths",
    "CapabilityBoundingSet",
    "DeviceAllow",
    "DevicePolicy",
    "InaccessiblePaths",
    "LimitCORE",
    "LimitMEMLOCK",
    "LimitNOFILE",
    "LimitNPROC",
    "LimitRTPRIO",
    "LimitSTACK",
    "LockPersonality",
    "MemoryDenyWriteExecute",
    "NoNewPrivileges",
    "PrivateDevices",
    "PrivateMounts",
    "PrivateTmp",
    "ProtectClock",
    "ProtectControlGroups",
    "ProtectHome",
    "ProtectHostname",
    "ProtectKernelLogs",
    "ProtectKernelModules",
    "ProtectKernelTunables",
    "ProtectProc",
    "ProtectSystem",
    "ReadOnlyPaths",
    "ReadWritePaths",
    "RestrictAddressFamilies",
    "RestrictNamespaces",
    "RestrictRealtime",
    "RestrictSUIDSGID",
    "SupplementaryGroups",
    "SystemCallArchitectures",
    "SystemCallErrorNumber",
    "SystemCallFilter",
    "UMask",
];

/// A line that opens or closes something of a unit. systemd itself judges its value, before it goes live.
pub(super) fn protection(text: &str) -> Result<(), Refusal> {
    let help = msg!("Write the line as in a systemd unit, such as `ReadWritePaths=/usr/data`.");
    let Some((key, value)) = text.split_once('=') else {
        return refuse(Code::TEXT, msg!("the directive has no `=`"), help);
    };
    if !PROTECTIONS.contains(&key) {
        let help = closest(key, PROTECTIONS).map_or_else(
            || msg!("Use a sandboxing or limit directive from `systemd.exec(5)`, such as ReadWritePaths, NoNewPrivileges or SystemCallFilter."),
            did_you_mean,
        );
        return refuse(Code::CHOICE, msg!("the directive `{key}` cannot be set in the inventory"), help);
    }
    match value.chars().find(|c| !matches!(c, ' '..='~')).or(value.ends_with('\\').then_some('\\')) {
        Some(bad) => refuse(Code::TEXT, not_allowed(bad), help),
        None => Ok(()),
    }
}
