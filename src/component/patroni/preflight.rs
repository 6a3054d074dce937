//! Whether a host has the watchdog that the inventory asks for.

use crate::cluster::Watchdog;
use crate::component::Candidate;
use crate::health::{Finding, Level};
use crate::message::{Message, msg};

pub(super) fn watchdog(host: &Candidate<'_>) -> Option<Finding> {
    const ID: &str = "host.watchdog";
    let name = &host.node.name;
    let (level, then) = match host.cluster.patroni.watchdog {
        Watchdog::Off => return None,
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
