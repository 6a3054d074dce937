//! Checks that a host has the watchdog that the inventory asks for, and recommends an unused one.

use crate::cluster::Watchdog;
use crate::component::PreflightHost;
use crate::health::{Finding, Level};
use crate::message::{Message, msg};

pub(super) fn watchdog(host: &PreflightHost<'_>) -> Option<Finding> {
    const ID: &str = "host.watchdog";
    let name = &host.node.name;
    let (level, then) = match host.cluster.patroni.watchdog {
        Watchdog::Off => {
            let text = msg!(
                "the host has a watchdog, but Patroni does not use it; if Patroni hangs on the leader, direct sessions can keep writing there after a failover"
            );
            let remedy = msg!(
                "Set `patroni: {{watchdog: automatic}}`. The kernel then resets the host before another node is promoted."
            );
            return host.survey.has_watchdog.then(|| Finding::degraded(ID, name, text).remedy(remedy));
        }
        Watchdog::Automatic => (Level::Degraded, msg!("the host would not be reset if Patroni hangs")),
        Watchdog::Required => (Level::Down, msg!("this node could never become the leader")),
    };
    if !host.survey.no_watchdog {
        return Some(Finding::ok(ID, name, msg!("a watchdog device or the softdog module is available")));
    }
    let text = Message::clauses([msg!("the host has neither a watchdog device nor the softdog module"), then]);
    let remedy = msg!("Add a watchdog device to the host, or set `patroni: {{watchdog: off}}`.");
    Some(Finding { level, ..Finding::ok(ID, name, text) }.remedy(remedy))
}
