//! A VIP that follows the leader: keepalived's check of Patroni, and the findings about it.

use std::collections::BTreeSet;
use std::net::IpAddr;

use serde::Serialize;

use crate::cluster::{Cluster, ComponentName, NodeName, Timings};
use crate::component::{Activation, File, NodeInputs, RenderError, Templates, haproxy, parts};
use crate::health::{Answers, Evidence, Finding, Probe, QueryResult};
use crate::message::msg;

/// The check that succeeds only on the leader.
pub const SCRIPT: &str = "/usr/libexec/keepalived/quorate-follow-leader.py";

/// The id of the finding that compares the holder of the VIP with the leader.
pub(super) const HOLDS_VIP: &str = "vip.leader";

#[derive(Serialize)]
struct Script {
    python: &'static str,
    address: IpAddr,
    patroni_port: u16,
    postgresql_port: u16,
    /// The schemes of Patroni's REST API, separated by commas. It may have either one while TLS is being enabled or disabled.
    schemes: &'static str,
    /// The CA that signed Patroni's certificate, if that can be verified.
    authority: Option<&'static str>,
    silence_seconds: u32,
}

/// Returns the check. It belongs to HAProxy, because it must query Patroni in the same way as HAProxy's health checks.
pub(super) fn check_script(node: &NodeInputs<'_>, templates: &Templates) -> Result<File, RenderError> {
    let cluster = node.inputs.cluster;
    let script = Script {
        python: node.system_python(),
        address: node.node.address,
        patroni_port: cluster.patroni.port,
        postgresql_port: cluster.postgresql.port,
        schemes: match (cluster.transition.api_keeps_scheme, cluster.patroni_is_certified()) {
            (true, _) => "https,http",
            (false, true) => "https",
            (false, false) => "http",
        },
        authority: cluster.patroni_is_certified().then_some(haproxy::AUTHORITY),
        silence_seconds: silence_seconds(&cluster.timings),
    };
    let text = templates.render("keepalived/quorate-follow-leader.py", &script)?;
    Ok(File { mode: 0o755, ..parts::file(ComponentName::Haproxy, SCRIPT, text, None, Activation::None) })
}

/// Returns how long a leader keeps the VIP while its Patroni is silent. The VIP must be gone before the leader lock expires. The last
/// renewal can be `loop_wait` and `retry_timeout` old, and the check starts up to a second late.
fn silence_seconds(timings: &Timings) -> u32 {
    timings.ttl.saturating_sub(timings.loop_wait + timings.retry_timeout + 2).clamp(1, 60)
}

/// Returns the nodes on which keepalived is stopped or frozen.
pub(super) fn without_keepalived(cluster: &Cluster, answers: &Answers<'_>) -> BTreeSet<NodeName> {
    let is_stopped = |probe: &Probe| {
        let unit = probe.units.ok().and_then(|units| units.get(&ComponentName::Keepalived.unit()));
        unit.is_some_and(|unit| unit.active != "active") || is_frozen(probe)
    };
    let stopped = answers.iter().filter(|(_, probe)| cluster.leader_vip().is_some() && is_stopped(probe));
    stopped.map(|(name, _)| (*name).clone()).collect()
}

/// Returns whether a signal has stopped a process of keepalived.
pub(super) fn is_frozen(probe: &Probe) -> bool {
    let mut stopped = probe.runtime.as_ref().and_then(QueryResult::ok).into_iter().flat_map(|runtime| &runtime.stopped);
    stopped.any(|process| process.service == ComponentName::Keepalived.as_str())
}

/// Checks that the leader has the VIP. Other findings report a missing leader, and a second holder.
pub(super) fn finding(evidence: &Evidence<'_>) -> Option<Finding> {
    let (address, leader) = (evidence.cluster.leader_vip()?.address, evidence.leader?);
    Some(if *evidence.answers.get(leader)?.vip.ok()? {
        Finding::ok(HOLDS_VIP, leader, msg!("the VIP {address} is on the leader {leader}"))
    } else {
        Finding::down(HOLDS_VIP, leader, msg!("the leader {leader} does not hold the VIP {address}")).remedy(msg!(
            "Run `quorate apply`, which starts a stopped keepalived. If keepalived is running, run `journalctl -u keepalived -n 20 --no-pager` on {leader}."
        ))
    })
}
