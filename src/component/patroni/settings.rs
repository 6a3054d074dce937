//! The settings that all members share, in the DCS: what they should be, and whether they are. And those that a node's own file names.

use std::collections::BTreeMap;

use serde::Serialize;
use serde_json::Value;

use super::CONFIGURATION;
use crate::cluster::{COMMAND_PARAMETERS, ComponentName, Daemon, Durability, REPLICATION_ROLE, Version};
use crate::component::inputs::{Inputs, NodeInputs, RenderError};
use crate::component::{DesiredNode, postgresql};
use crate::health::{Answers, Finding, plain};
use crate::message::msg;

/// The first release of Patroni that runs `postgresql.before_stop`.
const STOP_HOOK_SINCE: Version = Version::new(3, 0, 3);

/// Patroni's settings in the DCS. Values have the types in which `GET /config` gives them back.
///
/// # Errors
/// [`RenderError::TooOld`] if the chosen Patroni does not know a setting.
pub fn dcs(inputs: Inputs) -> Result<serde_json::Value, RenderError> {
    let cluster = inputs.cluster;
    let nodes = inputs.running(ComponentName::Patroni)?;
    for node in &nodes {
        let version = node.version(Daemon::Patroni);
        if !cluster.durability.is_known_to(version) {
            return Err(RenderError::TooOld {
                node: node.node.name.clone(),
                reason: msg!(
                    "`durability: quorum` requires Patroni 4.0 or later, but the selected version is {version}; change `patroni.version`, or set `durability: sync`"
                ),
            });
        }
    }
    let (mode, strict) = match cluster.durability {
        Durability::Async => (false.into(), false),
        Durability::Sync => (true.into(), false),
        Durability::SyncStrict => (true.into(), true),
        Durability::Quorum => ("quorum".into(), false),
        Durability::QuorumStrict => ("quorum".into(), true),
    };
    let mode: serde_json::Value = mode;
    let parameters: serde_json::Map<_, _> =
        postgresql::parameters(inputs)?.into_iter().map(|one| (one.name, one.value)).collect();
    let major = nodes.iter().map(|node| node.postgresql).min().unwrap_or_default();
    let mut settings = serde_json::json!({
        "ttl": cluster.timings.ttl,
        "loop_wait": cluster.timings.loop_wait,
        "retry_timeout": cluster.timings.retry_timeout,
        "primary_start_timeout": cluster.primary_start_timeout(),
        "maximum_lag_on_failover": super::failover::maximum_lag(cluster),
        // A replica on an older timeline than the leader's does not become leader.
        "check_timeline": true,
        "failsafe_mode": cluster.patroni.failsafe_mode,
        "synchronous_mode": mode,
        "synchronous_mode_strict": strict,
        "synchronous_node_count": cluster.patroni.synchronous_node_count,
        "slots": super::slots::permanent_slots(cluster, major),
        "ignore_slots": super::ignored_slots(),
        "postgresql": {
            "use_pg_rewind": true,
            "use_slots": true,
            "parameters": parameters,
        },
    });
    // Without the stop hook, only this fixed limit ends a shutdown that hangs. It must allow for the shutdown checkpoint.
    if nodes.iter().any(|node| node.version(Daemon::Patroni) < STOP_HOOK_SINCE) {
        settings["primary_stop_timeout"] = 120.into();
    }
    super::site::check_migration(inputs)?;
    super::site::add_settings(inputs, &mut settings)?;
    Ok(settings)
}

/// Judges the settings that any member tells.
pub(super) fn judge(wanted: &Value, answers: &Answers<'_>) -> Finding {
    if wanted.is_null() {
        return Finding::degraded(
            "patroni.settings",
            "cluster",
            msg!("Patroni's dynamic configuration was not checked: the expected values depend on an unreachable host"),
        );
    }
    let Some(live) = answers.values().filter_map(|probe| probe.patroni_config.ok()).find(|http| http.is_readable())
    else {
        return Finding::degraded(
            "patroni.settings",
            "cluster",
            msg!("no member returned Patroni's dynamic configuration"),
        );
    };
    let mut differing = Vec::new();
    differences("", wanted, &live.body, &mut differing);
    if differing.is_empty() {
        Finding::ok("patroni.settings", "cluster", msg!("Patroni's dynamic configuration matches the inventory"))
    } else {
        Finding::degraded(
            "patroni.settings",
            "cluster",
            msg!(
                "Patroni's dynamic configuration differs from the inventory: {settings}",
                settings = differing.join(", ")
            ),
        )
        .with_faults(differing)
        .remedy(msg!("Run `quorate diff` to see both values, and `quorate apply` to set the inventory's values."))
    }
}

/// The paths at which what is wanted is not what lives; keys that only live there are the operator's own.
fn differences(path: &str, wanted: &Value, live: &Value, found: &mut Vec<String>) {
    match (wanted, live) {
        (Value::Object(wanted), Value::Object(live)) => {
            for (key, value) in wanted {
                let path = if path.is_empty() { key.clone() } else { format!("{path}.{key}") };
                match live.get(key) {
                    Some(other) => differences(&path, value, other, found),
                    None if value.is_null() => {}
                    None => found.push(path),
                }
            }
        }
        _ if !same(wanted, live) => found.push(path.to_owned()),
        _ => {}
    }
}

/// Whether two settings are the same: Patroni itself compares them by their text, but lists as they are.
pub fn same(wanted: &Value, live: &Value) -> bool {
    match (wanted, live) {
        (Value::Array(_) | Value::Object(_) | Value::Null, _)
        | (_, Value::Array(_) | Value::Object(_) | Value::Null) => wanted == live,
        _ => plain(wanted) == plain(live),
    }
}

/// A parameter that a node's own file names.
#[derive(Serialize)]
pub(super) struct Setting<'a> {
    name: &'a str,
    value: serde_json::Value,
}

/// The parameters that a node's file names: its own, and all that PostgreSQL runs as commands.
pub(super) fn own_parameters<'a>(node: &NodeInputs<'a>) -> Vec<Setting<'a>> {
    let mut parameters: BTreeMap<&str, serde_json::Value> =
        COMMAND_PARAMETERS.into_iter().map(|name| (name, "".into())).collect();
    let archive = postgresql::archive_command(node.inputs.cluster);
    parameters.extend(archive.map(|command| ("archive_command", command.into())));
    // Patroni moves recovery parameters from here to `recovery_conf`, and replaces that section with them.
    parameters.extend(super::restore_command(node.inputs.cluster).map(|command| ("restore_command", command.into())));
    let shared = node.inputs.cluster.postgresql.parameters.iter();
    let shared = shared.filter(|(name, _)| postgresql::is_in_nodes_files(name.as_str()));
    let given = shared.chain(&node.node.parameters);
    parameters.extend(given.map(|(name, value)| (name.as_str(), value.clone().into())));
    parameters.extend(node.facts.holds_replay.then(|| (super::DELAY, super::HELD_DELAY.into())));
    parameters.extend(postgresql::clients_authority(node.inputs.cluster).map(|(name, value)| (name, value.into())));
    parameters.into_iter().map(|(name, value)| Setting { name, value }).collect()
}

/// Returns whether a node's own roles can show the certificate that its PostgreSQL demands of them. Not so with an operator's template that does not
/// know of it yet.
pub fn shows_what_it_demands(node: &DesiredNode) -> bool {
    let text = node.files.iter().find(|file| file.path == CONFIGURATION).map_or("", |file| file.content.expose());
    let shown = text.lines().filter(|line| line.trim_start().starts_with("sslcert:")).count();
    // The inventory's own lines may demand one of clients.
    !text.lines().any(|line| line.contains("clientcert=") && line.contains(REPLICATION_ROLE)) || shown == 2
}
