//! The changes that were made through HAProxy's runtime API. A reload clears all of them.

use super::{difference, runtime};
use crate::cluster::{Cluster, ComponentName, NodeName};
use crate::component::haproxy::PRIMARY;
use crate::health::{HaproxySetting, Prevented, Probe, RuntimeDifference, RuntimeRepair};
use crate::message::msg;

pub(super) fn differences(cluster: &Cluster, node: &NodeName, probe: &Probe) -> Vec<RuntimeDifference> {
    let compared = runtime(probe).and_then(|runtime| runtime.haproxy.clone());
    let settings = compared.unwrap_or_else(|| in_maintenance(cluster, probe));
    settings.iter().map(|setting| describe(node, setting)).collect()
}

/// Returns the nodes that `show stat` lists in maintenance on the write port. `status` has no other information.
fn in_maintenance(cluster: &Cluster, probe: &Probe) -> Vec<HaproxySetting> {
    let rows = probe.haproxy.ok().into_iter().flatten().filter(|row| {
        row.pxname == PRIMARY
            && matches!(row.status.as_str(), "MAINT" | "DRAIN")
            && cluster.database_nodes().any(|node| node.name.as_str() == row.svname)
    });
    rows.map(|row| HaproxySetting {
        proxy: Some(row.pxname.clone()),
        server: Some(row.svname.clone()),
        name: "state".to_owned(),
        found: row.status.clone(),
        wanted: "READY".to_owned(),
    })
    .collect()
}

fn describe(node: &NodeName, setting: &HaproxySetting) -> RuntimeDifference {
    let HaproxySetting { proxy, server, name, found, wanted } = setting;
    let object = match (proxy, server) {
        (Some(proxy), Some(server)) => format!("server {proxy}/{server}"),
        (Some(proxy), None) => format!("frontend {proxy}"),
        (None, _) => "global".to_owned(),
    };
    let key = format!("{object} {name}");
    let text = match (name.as_str(), found.as_str()) {
        ("state", "MAINT") => msg!("HAProxy on {node} has the {object} in maintenance (MAINT)"),
        ("state", "PAUSED" | "STOP") => msg!("HAProxy on {node} has the {object} disabled"),
        ("state", "added") => msg!("HAProxy on {node} has the {object}, which is not in its configuration file"),
        ("state", "deleted") => msg!("HAProxy on {node} lacks the {object} of its configuration file"),
        ("health", _) => msg!("HAProxy on {node} has the health check of the {object} disabled"),
        _ => msg!("HAProxy on {node} has `{key}` set to {found} instead of {wanted}"),
    };
    let found = difference(node, ComponentName::Haproxy, [&key, found, wanted], text, RuntimeRepair::Reload);
    RuntimeDifference { prevents: prevents(setting), ..found }
}

/// Returns which writes the proxy would not route. A different limit or weight still routes them, unless it is 0.
fn prevents(setting: &HaproxySetting) -> Option<Prevented> {
    setting.proxy.as_ref().filter(|proxy| *proxy == PRIMARY)?;
    match (&setting.server, setting.name.as_str(), setting.found.as_str()) {
        (None, "state", _) | (None, "maxconn", "0") => Some(Prevented::Routing),
        (None, ..) | (_, "maxconn", _) => None,
        (_, "weight", weight) if weight != "0" => None,
        (Some(server), ..) => Some(Prevented::RoutingTo(server.clone())),
    }
}
